"""What servers, `miniredis.open` and all programs share about a data folder: names, format, settings, copies."""
