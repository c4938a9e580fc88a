"""JupyterLab settings, kernel management and HTML export for the commands that run notebooks."""
