"""Entry points: command-line options, the service tree, and the code that connects the other packages.

The memory of the process:

- Most of an empty server's memory is that of the interpreter and of Twisted's reactor.  Two modules that Twisted
  imports but a server seldom uses are executed at their first use (late_imports.py); pyOpenSSL, cryptography and the
  code of cluster mode are imported only if they are used.  `twistd` imports most of them itself, so the server is
  larger under it.  After the start the server releases the memory pages of files that only the start needed.
- The server keeps freed memory of large values for the next ones, because getting new pages from the system takes
  longer than copying the values.  It returns free memory to the system, in short steps, when `used_memory` has fallen
  by an eighth and 4 MB, or when more than 64 MB and a quarter of the process are free.
- It receives a large argument straight into the `bytes` that it stores.  Room for it grows with the bytes received, not
  with the length announced.
"""
