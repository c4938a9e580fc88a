"""Tests that everything a released version offered or stored still works."""
