"""Connects other libraries to the trials of a sweep."""
