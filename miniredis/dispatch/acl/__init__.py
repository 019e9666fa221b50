"""Access control: users, their rules, protected mode, and the log of denials."""
