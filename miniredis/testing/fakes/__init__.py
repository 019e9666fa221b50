"""The classes that replace those of fakeredis."""
