"""The server's side of `miniredis.open`: a process that serves one folder as long as others have it open."""
