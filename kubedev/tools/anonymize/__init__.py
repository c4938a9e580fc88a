"""`kubedev anonymize`: make a cluster dump safe to share, without changing what `kubedev why` says about it.

- `allow_list` lists the fields to keep, and `public_names` lists the strings that don't need to be renamed.
- `rules` says how to anonymize each kind of string, such as a node name or a label value.
- `copier` copies each object, and applies the right rule to each field.
- `names` chooses the made-up names that replace the private ones.
- `cel_selectors` and `messages` handle longer strings that have names inside them.
- `anonymizer` ties these together, and `command` is the command line.
"""

from kubedev.tools.anonymize.anonymizer import Anonymizer, anonymized
from kubedev.tools.anonymize.command import main

__all__ = ["Anonymizer", "anonymized", "main"]
