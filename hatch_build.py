"""Save the original labs when a downloaded ZIP is installed, so that `kubedev reset` can restore them."""

import runpy
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class KeepOriginals(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":  # an ordinary wheel contains its own copy of the labs
            root = Path(self.root)
            runpy.run_path(str(root / "kubedev" / "tools" / "originals.py"))["keep_originals"](root)
