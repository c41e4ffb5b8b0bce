"""Generates the documentation site, its references and the benchmark table."""

from pathlib import Path

TOP = Path(__file__).resolve().parents[3]


class ManualError(Exception):
    """A fault in the sources of the manual, or in a tool that builds it."""
