"""Files that people and tools commonly write are read without a false error or doubt."""

import json
import re
from itertools import product

import pytest
import yaml

from kubedev import Cluster
from kubedev.__main__ import main
from kubedev.api.manifests import ManifestError, load
from kubedev.tools.dump.node_files import read_node_file
from kubedev.tools.dump.sources import DumpError
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.test_leftover_text import JSON_FORMS, as_list, read
from tests.unit.tools.why.test_shared_uids import changed


def assert_all_read(tmp_path, text):
    cluster = read(tmp_path, text)
    assert cluster.pods == ("default/a", "default/b", "default/c"), text
    assert cluster.why()["certain"], text
    assert [one.name for one in load(text).pods] == ["a", "b", "c"]


@pytest.mark.parametrize("write", [json.dumps, yaml.safe_dump])
@pytest.mark.parametrize("end", ["...", "# done\n... # really\n\n# next", "...\n%YAML 1.2", "%YAML 1.1"])
def test_closing_dots_and_directives_between_documents(tmp_path, write, end):
    assert_all_read(tmp_path, f"\n{end}\n---\n".join(write(pod(name)) for name in "abc") + "\n...")


def test_dots_between_two_objects_may_stand_for_omitted_text(tmp_path):
    assert not read(tmp_path, "\n...\n".join(json.dumps(pod(name)) for name in "ab")).why()["certain"]


@pytest.mark.parametrize("space", ["", " "])
def test_joined_files_with_byte_order_marks(tmp_path, space):
    for forms in product(JSON_FORMS[2:], repeat=3):
        texts = (form(pod(name)).strip() for form, name in zip(forms, "abc", strict=True))
        assert_all_read(tmp_path, "".join(f"\ufeff{text}{space}" for text in texts))


@pytest.mark.parametrize("form", JSON_FORMS)
def test_escaped_characters_are_read_as_go_reads_them(form):
    written = {"pair": "😀", "halves": "\ude00\ud83d😀", "text": "\\ud83d", "both": "\\\ud83d"}
    (loaded,) = load(form(changed(pod("web"), annotations=written))).pods
    assert loaded.annotations == written | {"halves": "\ufffd\ufffd😀", "both": "\\\ufffd"}


@pytest.mark.parametrize("command", ["why", "place"])
@pytest.mark.parametrize("wrap", [as_list, lambda one: [one]])
def test_half_of_a_pair_is_an_invalid_label(tmp_path, capsys, command, wrap):
    path = tmp_path / "new.json"
    path.write_text(json.dumps(wrap(pod("web", spec={"nodeSelector": {"team": "\ud83d"}}))), "utf-8")
    assert main([command, dump(tmp_path, node("n1")), "-f", str(path)]) == 2
    assert "nodeSelector" in capsys.readouterr().err


@pytest.mark.parametrize(("value", "expected"), [("a", "line 3: key"), ("😀", "already set in map")])
def test_a_repeated_key_in_an_array_is_rejected(value, expected):
    with pytest.raises(ManifestError, match=expected):
        load(f'# pods\n[{{"kind": {json.dumps(value)},\n "kind": "Pod"}}]')


@pytest.fixture(scope="module")
def checkpoint():
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin("nvidia.com/gpu", devices=2)
        cluster.apply("one-gpu")
        return cluster.checkpoint().strip()


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("[root@n1 ~]# cat file\n", "[root@n1 ~]# echo ${HOSTNAME}\n"),
        ("$ sudo cat file\r\n[sudo] password for ops: \r\n", "\r\n$\r\n"),
        ("# cat file\n", "# "),
        ("", "\x1b[32mops@n1\x1b[0m:~$ "),
    ],
)
def test_a_checkpoint_with_prompts(checkpoint, before, after):
    def read_pasted(text):
        return read_node_file(f"{before}{text}{after}".encode(), "saved")

    assert read_pasted(checkpoint) == read_node_file(checkpoint.encode(), "saved")
    assert read_pasted(checkpoint.replace("main", "side")).problem
    for damaged in (checkpoint[:-1], checkpoint + "7}", checkpoint * 2):
        with pytest.raises(DumpError):
            read_pasted(damaged)


@pytest.mark.parametrize(
    "around", [b"/ # ", b"n1 {~} > cat file\r\n", b"\n```\n", b"caf\xe9> ", b"Welcome to the node.\n" * 20]
)
def test_the_user_is_told_to_remove_other_text_around_a_checkpoint(checkpoint, around):
    for text in (checkpoint, json.dumps(json.loads(checkpoint), indent=2, sort_keys=True)):
        with pytest.raises(DumpError, match="Remove"):
            read_node_file(around + text.encode() + around, "saved")


def test_a_truncated_checkpoint_or_a_dump_isnt_blamed_on_other_text(checkpoint):
    with pytest.raises(DumpError, match="truncated"):
        read_node_file(f"/ # {checkpoint[:-9]}/ # ".encode(), "saved")
    nodes = "apiVersion: v1\nkind: Node\n---\n" * 10
    assert read_node_file(f"{nodes}{checkpoint}".encode(), "saved") is None


def logs(checkpoint):
    container = "container main of pod default/web"
    return f"==== START logs for {container} ====\n{checkpoint}\n==== END logs for {container} ====\n"


DUMP_FORMS = {
    "json": lambda items: json.dumps(items, indent=4) + "\n",
    "yaml": yaml.safe_dump,
    "colored json": lambda items: re.sub(r'("\w+"):', "\x1b[34m\\1\x1b[0m:", json.dumps(items)) + "\n",
    "colored yaml": lambda items: re.sub(r"(\w+):", "\x1b[36m\\1\x1b[0m:", yaml.safe_dump(items)),
    "flow style": lambda items: yaml.safe_dump(items, default_flow_style=True, width=10**6),
    "single quotes": lambda items: yaml.safe_dump(items, default_style="'"),
    "carriage returns": lambda items: yaml.safe_dump(items).replace("\n", "\r"),
}


@pytest.mark.parametrize("form", DUMP_FORMS)
def test_a_dump_whose_logs_hold_a_checkpoint_is_a_dump(tmp_path, checkpoint, form):
    text = DUMP_FORMS[form](as_list(pod("web"), pod("trainer"))) + logs(checkpoint)
    assert set(read(tmp_path, text).pods) == {"default/web", "default/trainer"}


def test_cut_off_checkpoints_dont_hide_a_whole_one_and_are_only_decoded_once(checkpoint, monkeypatch):
    lengths, decode = [], json.JSONDecoder.raw_decode

    def measuring(decoder, text, idx=0):
        lengths.append(len(text))  # An error can cost a pass over this much text.
        return decode(decoder, text, idx)

    monkeypatch.setattr(json.JSONDecoder, "raw_decode", measuring)
    text = "ops@kind:/var/log> cat saved\n" * 10 + f"read {checkpoint[:80]}...\n" * 200 + checkpoint
    with pytest.raises(DumpError, match="Remove"):
        read_node_file(text.encode(), "saved")
    assert sum(lengths) < 5 * len(text)
