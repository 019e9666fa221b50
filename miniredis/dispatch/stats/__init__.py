"""What commands cost: their times, the slow log, hot keys and MONITOR."""
