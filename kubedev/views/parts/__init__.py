"""Reusable building blocks for diagrams. None of them is specific to one lab.

The basic ones, which are rows, columns and cards, are in `kubedev.views.layout`.
"""
