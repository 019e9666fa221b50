"""Who may connect and what they may run: users, their rules, and the log of denials."""
