"""`python -m kubedev.views.images` draws the files of `images/` (`samples`) and the labs' first screens (`firsts`)."""
