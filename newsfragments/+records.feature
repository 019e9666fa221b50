Keys need much less memory: a key, its expiry and a small value are one flat record.  ``used_memory`` is counted, with
or without ``maxmemory``, so the same limit holds more keys.  Expired keys are found by their time instead of by samples.
Small hashes and sets are flat too, with the expiries of fields inline, and load several times faster; so are short
bitmaps and HyperLogLogs.
