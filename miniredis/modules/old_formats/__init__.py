"""The commands and encodings of built-in modules in earlier releases.

data_folder/old_formats/__init__.py has the table of all steps, and says when each is taken.
"""
