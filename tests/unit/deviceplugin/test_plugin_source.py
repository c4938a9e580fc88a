"""A plugin's file may be written by one Python and run by another, which evaluates annotations at another time."""

from fractions import Fraction
from typing import get_type_hints

from kubedev.deviceplugin.custom_plugin_source import plugin_source


class Annotated:
    Id = str

    def share(self, device: Id) -> Fraction:
        return 1


def test_the_file_defines_the_names_that_only_annotations_use():
    names = {}
    exec(plugin_source(Annotated), names)
    assert get_type_hints(names["Annotated"].share) == {"device": str, "return": Fraction}
