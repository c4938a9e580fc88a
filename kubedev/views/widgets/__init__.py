"""Pictures in a page: the stage, a picture that stands still, a question; their scripts and their style."""
