"""The ipywidgets around a stage, and the links between any of them and an action."""
