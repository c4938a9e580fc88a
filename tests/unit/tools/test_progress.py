"""`kubedev progress` for a room of students."""

import json

from kubedev.lab.progress_file import FILE, PROGRESS_KEY
from kubedev.tools import progress


def test_a_folder_name_that_looks_like_markup_is_shown_as_it_is(tmp_path, monkeypatch, capsys):
    folder = tmp_path / "[bold]ada:smile:"
    folder.mkdir()
    (folder / FILE).write_text(json.dumps({PROGRESS_KEY: {"00:ask:one": True}}))
    monkeypatch.chdir(tmp_path)
    assert progress.main([folder.name]) == 0
    assert folder.name in capsys.readouterr().out
