"""The root of kubedev's exceptions."""


class KubedevError(Exception):
    """The base class of every exception that kubedev defines. Most also derive from a built-in such as ValueError."""
