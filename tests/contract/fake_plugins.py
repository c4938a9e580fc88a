"""Plugins for testing `kubedev check-plugin`: a correct one, and subclasses that each have one quirk or bug.

Usage: `python -m tests.contract.fake_plugins DIR [CLASS]`. They use only gRPC and the generated messages, so they share
no logic with the code under test.
"""

import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

os.environ.setdefault("GRPC_VERBOSITY", "NONE")

import grpc

from kubedev.wire.proto import pluginregistration_v1_pb2 as registration_pb
from kubedev.wire.proto import v1beta1_pb2 as pb

RESOURCE = "example.com/gpu"
SERVICE = "v1beta1.DevicePlugin"


class Plugin:
    """A correct plugin. Ten times a second, it looks for a new kubelet.sock and checks its own socket."""

    version, resource, endpoint = "v1beta1", RESOURCE, "plugin.sock"
    prefers = starts = False
    registers_again = ends = watches_own = True
    period: float | None = None

    def __init__(self, directory):
        self.directory = directory
        self.socket = os.path.join(directory, self.endpoint)
        self.kubelet = os.path.join(directory, "kubelet.sock")
        self.server = None
        self.lock = threading.Lock()

    def devices(self):
        return [self.device(f"g{number}") for number in range(3)]

    def device(self, id_, health="Healthy", *nodes):
        topology = pb.TopologyInfo(nodes=[pb.NUMANode(ID=node) for node in nodes]) if nodes else None
        return pb.Device(ID=id_, health=health, topology=topology)

    def options(self):
        return pb.DevicePluginOptions(
            pre_start_required=self.starts, get_preferred_allocation_available=self.prefers
        )

    def container(self, ids):
        nodes = [
            pb.DeviceSpec(host_path=f"/dev/{i}", container_path=f"/dev/{i}", permissions="rw") for i in ids
        ]
        return pb.ContainerAllocateResponse(envs={"GPUS": ",".join(ids)}, devices=nodes)

    def allocate(self, request, context):
        ids = [id_ for container in request.container_requests for id_ in container.devices_ids]
        if any(id_ not in {device.ID for device in self.devices()} for id_ in ids):
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "unknown device")
        answers = [self.container(list(each.devices_ids)) for each in request.container_requests]
        return pb.AllocateResponse(container_responses=answers)

    def prefer(self, request, context):
        asked = request.container_requests[0]
        ids = list(dict.fromkeys([*asked.must_include_deviceIDs, *asked.available_deviceIDs]))
        chosen = pb.ContainerPreferredAllocationResponse(deviceIDs=ids[: asked.allocation_size])
        return pb.PreferredAllocationResponse(container_responses=[chosen])

    def pre_start(self, request, context):
        return pb.PreStartContainerResponse()

    def list_and_watch(self, request, context):
        yield pb.ListAndWatchResponse(devices=self.devices())
        while context.is_active():
            time.sleep(self.period or 0.2)
            if self.period:
                yield pb.ListAndWatchResponse(devices=self.devices())

    def methods(self):
        def unary(call, kind):
            return grpc.unary_unary_rpc_method_handler(call, kind.FromString, self.serialize)

        return {
            "GetDevicePluginOptions": unary(lambda *_: self.options(), pb.Empty),
            "Allocate": unary(self.allocate, pb.AllocateRequest),
            "GetPreferredAllocation": unary(self.prefer, pb.PreferredAllocationRequest),
            "PreStartContainer": unary(self.pre_start, pb.PreStartContainerRequest),
            "ListAndWatch": grpc.unary_stream_rpc_method_handler(
                self.list_and_watch, pb.Empty.FromString, self.serialize
            ),
        }

    def serialize(self, message):
        return message.SerializeToString()

    def services(self):
        return {SERVICE: self.methods()}

    def serve(self):
        if self.server:
            self.server.stop(0).wait()
        self.server = grpc.server(ThreadPoolExecutor(16))
        for name, methods in self.services().items():
            self.server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(name, methods),))
        self.server.add_insecure_port(f"unix:{quote(self.socket)}")
        self.server.start()

    def register(self):
        request = pb.RegisterRequest(
            version=self.version,
            endpoint=self.endpoint,
            resource_name=self.resource,
            options=self.options(),
        )
        local = [("grpc.use_local_subchannel_pool", 1)]
        with grpc.insecure_channel(f"unix:{self.kubelet}", options=local) as channel:
            call = channel.unary_unary(
                "/v1beta1.Registration/Register", lambda message: message.SerializeToString(), None
            )
            try:
                call(request, timeout=15)
            except grpc.RpcError as error:
                print(error.details(), flush=True)  # type: ignore[attr-defined]
                return False
        return True

    def begin(self):
        self.serve()
        return self.register()

    def run(self):
        signal.signal(signal.SIGTERM, lambda *_: self.end())
        known = self.identity() if self.begin() else None
        while True:
            time.sleep(0.1)
            new = self.identity()
            if self.registers_again and new and (new != known or self.lost()):
                known = new if self.begin() else None

    def lost(self):
        return self.watches_own and not os.path.exists(self.socket)

    def identity(self):
        try:
            status = os.stat(self.kubelet)
        except OSError:
            return None
        return status.st_ino, status.st_mtime_ns

    def end(self):
        if self.ends:
            with suppress(FileNotFoundError):
                os.unlink(self.socket)
            os._exit(0)


class Sample(Plugin):
    """Sends its list on a timer, ignores its own socket, leaves it behind, and allocates any ID."""

    period, watches_own = 0.5, False

    def allocate(self, request, context):
        answers = [self.container(list(each.devices_ids)) for each in request.container_requests]
        return pb.AllocateResponse(container_responses=answers)

    def end(self):
        os._exit(0)


class RegistersFirst(Plugin):
    def begin(self):
        return self.register()


class OldVersion(Plugin):
    version = "v1alpha"


class PercentEndpoint(Plugin):
    endpoint = "a%20b.sock"


class NoOptions(Plugin):
    def methods(self):
        return {name: call for name, call in super().methods().items() if name != "GetDevicePluginOptions"}


class NoList(Plugin):
    def list_and_watch(self, request, context):
        while context.is_active():
            time.sleep(0.1)
        yield from ()


class ReturnsFromList(Plugin):
    def list_and_watch(self, request, context):
        yield pb.ListAndWatchResponse(devices=self.devices())


class RejectsConcurrentCalls(Plugin):
    def allocate(self, request, context):
        if not self.lock.acquire(blocking=False):
            context.abort(grpc.StatusCode.INTERNAL, "busy")
        time.sleep(0.5)
        self.lock.release()
        return super().allocate(request, context)


class LargeList(Plugin):
    def devices(self):
        return [self.device(f"{number:06d}{'x' * 57}") for number in range(70_000)]


class ForgetsIds(Plugin):
    def __init__(self, directory):
        super().__init__(directory)
        self.mark = os.urandom(4).hex()

    def devices(self):
        return [self.device(f"{self.mark}-{number}") for number in range(3)]


class AnswersEachDevice(Plugin):
    def allocate(self, request, context):
        ids = [id_ for container in request.container_requests for id_ in container.devices_ids]
        return pb.AllocateResponse(container_responses=[self.container([id_]) for id_ in ids])


class RemembersAllocations(Plugin):
    taken: tuple[str, ...] = ()

    def allocate(self, request, context):
        ids = tuple(id_ for container in request.container_requests for id_ in container.devices_ids)
        if set(ids) & set(self.taken):
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, "in use")
        self.taken += ids
        return super().allocate(request, context)


class CrashesOnAllocate(Plugin):
    def allocate(self, request, context):
        print("cannot go on", flush=True)
        os._exit(3)


class CrashesOnEmptyRequest(Plugin):
    """Assumes that each container has a first device, as some real plugins do."""

    def allocate(self, request, context):
        if any(not container.devices_ids for container in request.container_requests):
            print("panic: runtime error: index out of range [0] with length 0", flush=True)
            os._exit(2)
        return super().allocate(request, context)


class ExitsWithKubelet(Plugin):
    """Exits when the kubelet does, and relies on its DaemonSet to restart it."""

    watches_own = False

    def list_and_watch(self, request, context):
        yield from super().list_and_watch(request, context)
        os._exit(1)


class OnlyExits(ExitsWithKubelet):
    """Watches nothing, and also exits if it can't register."""

    registers_again = False

    def begin(self):
        return super().begin() or os._exit(1)


class EmptyFirstAndLast(Plugin):
    """Starts and ends its stream with an empty list."""

    def list_and_watch(self, request, context):
        yield pb.ListAndWatchResponse()
        yield from super().list_and_watch(request, context)
        yield pb.ListAndWatchResponse()


class RejectedOnSecondStart(Plugin):
    def run(self):
        marker = Path(self.directory, "started")
        self.version = "v0" if marker.exists() else self.version
        marker.touch()
        super().run()


class IgnoresRestarts(Plugin):
    registers_again = False


class GivesUp(Plugin):
    """Never registers again after one Register call has failed."""

    def begin(self):
        self.serve()
        self.registers_again = self.register()
        return True


class NeverCleansUp(IgnoresRestarts):
    """Registers once, leaves its socket behind, and can't start while that socket exists."""

    def serve(self):
        if os.path.exists(self.socket):
            sys.exit("bind: address already in use")
        super().serve()

    def end(self):
        os._exit(0)


class CrashesAndStaysDown(NeverCleansUp):
    def allocate(self, request, context):
        if not request.container_requests:
            os._exit(2)
        return super().allocate(request, context)


class WaitsForItsStream(IgnoresRestarts):
    """On SIGTERM, waits for ListAndWatch to finish, like Go's GracefulStop."""

    def list_and_watch(self, request, context):
        with self.lock:
            yield from super().list_and_watch(request, context)

    def end(self):
        with self.lock:
            super().end()


class StartsUnhealthy(Plugin):
    """Begins each stream with unhealthy devices, and never reports a failure."""

    def list_and_watch(self, request, context):
        yield pb.ListAndWatchResponse(devices=[self.device(each.ID, "Unhealthy") for each in self.devices()])
        yield from super().list_and_watch(request, context)


class CrashesOnUnknownDevice(Plugin):
    def allocate(self, request, context):
        ids = {id_ for container in request.container_requests for id_ in container.devices_ids}
        if ids - {device.ID for device in self.devices()}:
            os._exit(2)
        return super().allocate(request, context)


class IgnoresSigterm(Plugin):
    ends = False


class Leaks(Plugin):
    def __init__(self, directory):
        super().__init__(directory)
        self.kept: list[bytes] = []

    def allocate(self, request, context):
        self.kept.append(b"x" * 200_000)
        return super().allocate(request, context)


class PreStartFails(Plugin):
    starts = True

    def pre_start(self, request, context):
        context.abort(grpc.StatusCode.INTERNAL, "the reset failed")


class UnhealthyAndFailing(Plugin):
    def devices(self):
        return [self.device("g0", "Unhealthy")]

    def allocate(self, request, context):
        context.abort(grpc.StatusCode.INTERNAL, "the driver is missing")


class OneDevicePerContainer(Plugin):
    """Rejects larger requests on purpose, as plugins for time-shared GPUs can."""

    def container(self, ids):
        if len(ids) > 1:
            raise ValueError("request at most one device")
        return super().container(ids)


class InvalidId(Plugin):
    """Protobuf for Python refuses to send invalid UTF-8, so this plugin patches the serialized bytes."""

    def devices(self):
        return [*super().devices(), self.device("x~", "Unhealthy")]

    def serialize(self, message):
        return super().serialize(message).replace(b"x~", b"x\xff")


class InvalidTextLater(InvalidId):
    """Sends an invalid environment variable only once, in the middle of the memory check."""

    calls = 0
    devices = Plugin.devices

    def container(self, ids):
        self.calls += 1
        return super().container(["x~"] if self.calls == 30 else ids)


class WatchesHealth(Plugin):
    """Reports a device as unhealthy while a file with its name exists in the folder $FAULTS."""

    def devices(self):
        failed = os.listdir(os.environ["FAULTS"])
        return [
            self.device(each.ID, "Unhealthy") if each.ID in failed else each for each in super().devices()
        ]

    def list_and_watch(self, request, context):
        sent = None
        while context.is_active():
            if (devices := self.devices()) != sent:
                yield pb.ListAndWatchResponse(devices=devices)
                sent = devices
            time.sleep(0.05)


class SendsOnlyChanges(WatchesHealth):
    def list_and_watch(self, request, context):
        known = []
        for response in super().list_and_watch(request, context):
            yield pb.ListAndWatchResponse(devices=[each for each in response.devices if each not in known])
            known = list(response.devices)


class StopsWatchingHealth(WatchesHealth):
    """Only reports failures to the first kubelet that it meets."""

    streams = 0

    def list_and_watch(self, request, context):
        self.streams += 1
        plugin = WatchesHealth if self.streams == 1 else Plugin
        return plugin.list_and_watch(self, request, context)


class ForgetsFaults(WatchesHealth):
    """Only reports the failures that happen after a kubelet has connected."""

    known: frozenset[str] = frozenset()

    def devices(self):
        return [self.device(each.ID) if each.ID in self.known else each for each in super().devices()]

    def list_and_watch(self, request, context):
        self.known = frozenset(os.listdir(os.environ["FAULTS"]))
        return super().list_and_watch(request, context)


class RepeatsDevicesAfterRestart(Plugin):
    streams = 0

    def devices(self):
        return super().devices() * min(self.streams, 2)

    def list_and_watch(self, request, context):
        self.streams += 1
        return super().list_and_watch(request, context)


class DropsFailedDevices(WatchesHealth):
    def devices(self):
        return [each for each in super().devices() if each.health == "Healthy"]


class UsesWatcher(Plugin):
    """Serves in the plugins_registry directory that it is given, and never calls Register."""

    registers_again = False

    def endpoint_for_get_info(self):
        return self.socket

    def before_get_info(self):
        pass

    def services(self):
        info = registration_pb.PluginInfo(
            type=b"DevicePlugin",
            name=self.resource.encode(),
            endpoint=self.endpoint_for_get_info().encode(),
            supported_versions=[self.version.encode()],
        )

        def get_info(*_):
            self.before_get_info()
            return info.SerializeToString()

        registration = {
            "GetInfo": grpc.unary_unary_rpc_method_handler(get_info),
            "NotifyRegistrationStatus": grpc.unary_unary_rpc_method_handler(lambda *_: b""),
        }
        return {**super().services(), "pluginregistration.Registration": registration}

    def register(self):
        return True


class SlowGetInfo(UsesWatcher):
    def before_get_info(self):
        time.sleep(5)


class UsesWatcherWithFileName(UsesWatcher):
    def endpoint_for_get_info(self):
        return os.path.basename(self.socket)


class UsesWatcherWithOldVersion(UsesWatcher):
    version = "v1alpha"


if __name__ == "__main__":
    kind = globals()[sys.argv[2]] if len(sys.argv) > 2 else Plugin
    kind(sys.argv[1]).run()
