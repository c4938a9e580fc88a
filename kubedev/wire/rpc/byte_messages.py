"""Copies of the device plugin API's protobuf classes (v1beta1), with `bytes` in place of every `string` field.

Plugins and kubelets written in Go don't check that strings are valid UTF-8, but Python's protobuf rejects invalid
ones. Using `bytes` avoids that check and looks the same on the wire. Map keys can't be `bytes`, so each map becomes
a list of entries.
"""

from types import SimpleNamespace
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from kubedev.wire.proto import v1beta1_pb2

__all__ = ["pb"]

_FIELD = descriptor_pb2.FieldDescriptorProto


def _build_message_classes() -> Any:
    proto = descriptor_pb2.FileDescriptorProto()
    v1beta1_pb2.DESCRIPTOR.CopyToProto(proto)
    del proto.service[:]
    remaining = list(proto.message_type)
    while remaining:
        message = remaining.pop()
        message.options.ClearField("map_entry")
        remaining.extend(message.nested_type)
        for field in message.field:
            if field.type == _FIELD.TYPE_STRING:
                field.type = _FIELD.TYPE_BYTES
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(proto.SerializeToString())
    file = pool.FindFileByName(proto.name)
    return SimpleNamespace(
        **{
            name: message_factory.GetMessageClass(message)
            for name, message in file.message_types_by_name.items()
        }
    )


pb = _build_message_classes()
"""The message classes, as in `pb.Device(ID=b"d0")`. The entries of the `envs` map use the nested class `EnvsEntry`."""
