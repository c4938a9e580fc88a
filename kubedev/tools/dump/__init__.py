"""Read a cluster dump for `kubedev why`, `place` and `anonymize`.

A dump is a saved copy of a cluster's objects, such as the output of `kubectl get nodes,pods -A -o json`. It passes
through these modules in order:

- `sources` reads the bytes of files, and `live` gets them from kubectl.
- `documents` splits the bytes into objects.
- `dump` parses the objects and collects them in a `Dump`.
- `what_if` adds the objects from the manifests that were passed with -f.
- `scheduler_view` builds a scheduler from the result.

A verdict is kubedev's prediction of whether a pod fits. When kubedev skips or guesses something that could change a
verdict, it records a doubt, which is a sentence that the report shows as a warning.
"""
