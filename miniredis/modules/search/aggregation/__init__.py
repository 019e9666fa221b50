"""The pipeline of FT.AGGREGATE: its steps and reducers."""
