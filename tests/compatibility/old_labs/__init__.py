"""Tests of the helper functions that released notebooks use, driven by the frozen notebooks."""
