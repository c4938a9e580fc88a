"""Every name that a release exported is still there, and no other module is public."""

import gzip
import json
import re

import pytest

from tests.compatibility import exports
from tests.compatibility.releases import COMMITS, RELEASED


def exported_by(commit):
    return json.loads(gzip.decompress((RELEASED / commit / "exports.json.gz").read_bytes()))


def losses(commit):
    return [line for key, entry in exported_by(commit).items() for line in exports.problems(key, entry)]


@pytest.mark.parametrize("commit", ["4bed72e7"])
def test_exported_names_keep_their_members_and_parameters(commit):
    lost = losses(commit)
    assert not lost, "\n".join(["See labs/docs/compatibility.md for how to keep these working:", *lost])


def test_a_module_that_no_release_had_is_private():
    released = (RELEASED / COMMITS[-1] / "modules.txt").read_text("utf-8").split()
    public = [
        name
        for name, file in exports.module_files().items()
        if name not in released and not re.fullmatch(r"kubedev\.(compat\..*|course\.lab\d\d)", name)
        if "._" not in name or re.search(r"^__all__\b", file.read_text("utf-8"), re.M)
    ]
    assert not public, f"start these modules' names with an underscore, and give them no __all__: {public}"
