"""Tests for reading and writing the device manager's checkpoint file."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from kubedev.api.gocompat.json import JSONError
from kubedev.api.messages import ContainerAllocateResponse, Device, DeviceSpec, Mount
from kubedev.core.checkpoint import (
    CORRUPTED,
    CheckpointData,
    PodDevicesEntry,
    checkpoint_text,
    checksum,
    marshal_checkpoint,
    read_checkpoint,
    unmarshal_checkpoint,
)
from kubedev.core.device_manager import restart
from kubedev.core.device_state import DeviceAllocateInfo, DeviceManagerState, insert, write_checkpoint
from kubedev.core.list_and_watch import list_and_watch

EMPTY = CheckpointData(None, {})
ANSWER = ContainerAllocateResponse(
    envs=(("A", "1"), ("B", "")),
    mounts=(Mount("/m", "/host/m", True),),
    devices=(DeviceSpec("/dev/a", "/dev/b", "rw"),),
    annotations=(("k", "v"),),
    cdi_devices=("vendor.com/gpu=0",),
)


def state_with_records() -> DeviceManagerState:
    devices = (Device("d0", numa_nodes=(0, 1)), Device("d1"), Device("d2"))
    state = list_and_watch(DeviceManagerState(), "example.com/gpu", devices)
    info = DeviceAllocateInfo({0: ("d0",), 1: ("d0",), -1: ("d1",)}, ANSWER)
    records = insert(state.pod_devices, "pod-1", "c", "example.com/gpu", info)
    return write_checkpoint(replace(state, pod_devices=records))


def test_restart_restores_allocations_and_resource_names_but_no_devices() -> None:
    state = state_with_records()
    after = restart(checkpoint_text(state), now=5.0)
    assert after.pod_devices == state.pod_devices
    assert after.allocated_devices == {"example.com/gpu": {"d0", "d1"}}
    assert after.healthy_devices == after.unhealthy_devices == {"example.com/gpu": frozenset()}
    assert after.all_devices == {}
    endpoint = after.endpoint("example.com/gpu")
    assert endpoint is not None
    assert (endpoint.stopped, endpoint.stop_time, endpoint.options) == (True, 5.0, None)
    assert checkpoint_text(after) == checkpoint_text(state), "the file is left alone"


def test_missing_checkpoint_is_not_an_error() -> None:
    assert restart(None, now=0.0).read_error is None


def test_checkpoint_round_trips() -> None:
    text = checkpoint_text(state_with_records())
    assert text is not None
    data = unmarshal_checkpoint(text)
    assert data is not None
    assert marshal_checkpoint(data) == text


def with_checksum(data: str, sum_of: CheckpointData = EMPTY) -> str:
    return f'{{"Data":{data},"Checksum":{checksum(sum_of)}}}'


def test_null_and_empty_have_different_checksums() -> None:
    forms = [CheckpointData(e, r) for e in (None, ()) for r in (None, {})]
    assert len({checksum(data) for data in forms}) == 4


@pytest.mark.parametrize(
    "text",
    [
        with_checksum('{"PodDeviceEntries":null,"RegisteredDevices":{}}'),
        with_checksum('{"poddeviceentries":null}'),
        with_checksum('{"PodDeviceEntries":[],"PodDeviceEntries":null,"Unknown":[{}, 1.5e3, null]}'),
        " \n" + with_checksum('{"PodDeviceEntries":null}') + "\t",
        with_checksum('{"PodDeviceEntries":null}').replace(
            '"Data"', '"DATA":{"RegisteredDevices":{}},"Data"'
        ),
        f'{{"Checksum":{checksum(CheckpointData((), {}))}}}',
        f'{{"Data":null,"Checksum":{checksum(CheckpointData((), {}))}}}',
    ],
    ids=["plain", "any case", "last of two keys", "white space", "two objects", "no data", "null data"],
)
def test_json_that_go_accepts_is_accepted(text: str) -> None:
    assert read_checkpoint(text) == ({}, (), None)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", "unexpected end of JSON input"),
        ("[]", "cannot unmarshal array"),
        ('"text"', "cannot unmarshal string"),
        ('{"Checksum":-1}', "number -1"),
        ('{"Checksum":1e3}', "number 1e3"),
        ('{"Checksum":18446744073709551616}', "number 18446744073709551616"),
        ('{"Checksum":NaN}', "invalid JSON"),
        (f'{{"Checksum":{"9" * 5000}}}', "number 999"),
        ("[" * 100_000, "invalid JSON"),
        (
            '{"Data":{"PodDeviceEntries":[{"DeviceIDs":["d0"]}]}}',
            "PodDeviceEntries.0.DeviceIDs, expected object",
        ),
        ('{"Data":{"PodDeviceEntries":[{"DeviceIDs":{"0x1":[]}}]}}', 'key "0x1"'),
        ('{"Data":{"PodDeviceEntries":[{"DeviceIDs":{"9223372036854775808":[]}}]}}', "key"),
        ('{"Data":{"PodDeviceEntries":[{"DeviceIDs":{"\uff11":[]}}]}}', "key"),
        ('{"Data":{"PodDeviceEntries":[{"DeviceIDs":{"--1":[]}}]}}', "key"),
        ('{"Data":{"PodDeviceEntries":[{"AllocResp":"QUI"}]}}', "illegal base64"),
        ('{"Data":{"PodDeviceEntries":[{"AllocResp":"QUI*"}]}}', "illegal base64"),
        ('{"Data":{"PodDeviceEntries":[{"PodUID":7}]}}', "cannot unmarshal number"),
        ('{"Data":{"PodDeviceEntries":[{"PodUID":true}]}}', "cannot unmarshal bool"),
    ],
)
def test_json_that_go_rejects_is_rejected(text: str, expected: str) -> None:
    with pytest.raises(JSONError, match=r".") as caught:
        unmarshal_checkpoint(text)
    assert expected in str(caught.value)
    pods, registered, error = read_checkpoint(text)
    assert (pods, registered, error) == ({}, (), str(caught.value))


def test_invalid_unicode_becomes_the_replacement_character() -> None:
    written = CheckpointData((PodDevicesEntry("\ufffd", "c", "r", {}, b""),), {})
    good = marshal_checkpoint(written)
    for bad in ("\\ud800", "\udcff"):
        pods, _, error = read_checkpoint(good.replace("\ufffd", bad))
        assert (list(pods), error) == (["\ufffd"], None)


def test_entry_with_an_unreadable_response_is_skipped() -> None:
    entries = tuple(
        PodDevicesEntry(uid, "c", "r", {0: ("d",)}, resp) for uid, resp in (("a", b"\x08"), ("b", b""))
    )
    pods, _, error = read_checkpoint(marshal_checkpoint(CheckpointData(entries, {})))
    assert (list(pods), error) == (["b"], None)


REAL = os.environ.get("KUBEDEV_REAL_MANIFESTS", "")
REAL_FILES = sorted(Path(REAL).glob("kubelet_internal_checkpoint*")) if REAL else []


@pytest.mark.skipif(not REAL_FILES, reason="KUBEDEV_REAL_MANIFESTS names no folder with checkpoints")
@pytest.mark.parametrize("path", REAL_FILES, ids=lambda path: path.stem)
def test_real_checkpoints_load_or_fail_for_the_expected_reason(path: Path) -> None:
    rows = (line.split("\t") for line in (path.parent / "MANIFEST.tsv").read_text("utf-8").splitlines())
    description = {row[0]: row[2] for row in rows}[path.name]
    text = path.read_text("utf-8")
    pods, registered, error = read_checkpoint(text)
    if "half-written" in description:
        assert error is not None
        assert error != CORRUPTED
    elif "v1 layout" in description:
        assert error is not None
        assert "cannot unmarshal array" in error
    elif "off by one" in description:
        assert error == CORRUPTED
    else:
        assert "checksum OK" in description or "recomputed OK" in description
        assert error is None
        assert registered == ("nvidia.com/gpu",)
        assert bool(pods) == ("PodDeviceEntries is null" not in description)
        data = unmarshal_checkpoint(text)
        assert data is not None
        assert marshal_checkpoint(data) == text.strip()


def test_non_utf8_device_ids_corrupt_the_checkpoint_like_in_go() -> None:
    """The JSON contains U+FFFD but the checksum covers the original bytes, so the two don't match."""
    state = list_and_watch(DeviceManagerState(), "example.com/gpu", (Device("x\udcff\udcfe"), Device("d1")))
    text = checkpoint_text(state)
    assert text is not None
    assert r'"RegisteredDevices":{"example.com/gpu":["d1","x\ufffd\ufffd"]}' in text
    assert read_checkpoint(text) == ({}, (), CORRUPTED)
    assert text.isascii()
