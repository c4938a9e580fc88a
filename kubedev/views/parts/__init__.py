"""Reusable diagram parts, in addition to the rows, columns and cards in `layout.py`. None of them depends on a lab."""
