"""`python -m miniredis` is the same as the command `miniredis`."""

from miniredis.app.main import main

if __name__ == "__main__":
    main()
