"""Adapters for what commit 9a68219 offered under another signature, or in a module that no longer exists.

Nothing imports these modules directly. The tables in `kubedev.compat.modules` and `kubedev.compat.names` map the old
import paths to them, and supply the names that only moved.
"""
