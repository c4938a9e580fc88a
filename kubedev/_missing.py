"""Say what to install when a feature needs a library that is missing, as after `pip install --no-deps`."""

import sys
from types import FrameType

_PACKAGES = {
    "IPython": "ipython",
    "bs4": "beautifulsoup4",
    "google": "protobuf",
    "grpc": "grpcio protobuf watchfiles",
    "pptx": "python-pptx",
    "yaml": "PyYAML",
    "zmq": "pyzmq",
}
"""What pip calls a library, if that isn't the name of its module."""


def install_advice(module: str) -> str:
    """Return a sentence that says how to get a module."""
    package = _PACKAGES.get(module, module)
    if sys.prefix == sys.base_prefix:
        return (
            "If you installed kubedev in a virtual environment, activate that first. "
            f"Otherwise, run `pip install {package}`."
        )
    return f"To get it, run `pip install {package}` in the virtual environment at {sys.prefix}."


class MissingLibraryFinder:
    """An import hook that comes after Python's own. It only rewords the error when an import in kubedev fails."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        importer: FrameType | None = sys._getframe(1)
        while importer and importer.f_code.co_filename == "<frozen importlib._bootstrap>":
            importer = importer.f_back
        is_ours = importer and str(importer.f_globals.get("__name__")).startswith("kubedev.")
        if not is_ours or "." in name or name in sys.stdlib_module_names:
            return
        later_hooks = sys.meta_path[sys.meta_path.index(self) + 1 :]
        if not any(hook.find_spec(name, None) for hook in later_hooks if hasattr(hook, "find_spec")):
            message = f"This feature needs {name}, which isn't installed. {install_advice(name)}"
            raise ModuleNotFoundError(message, name=name)
