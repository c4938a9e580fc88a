"""The observations of a plugin under test, as plain values that the checks examine.

`kubedev check-plugin` collects them from sockets and processes, and a lab collects them in memory. A check is
reported as not tested if its observations are missing.

A test run is divided into stages, and many observations record the stage in which they were made:

- `start`: the plugin starts, registers and lists its devices.
- `calls`: the plugin receives valid calls.
- `unknown` and `empty`: the plugin receives invalid Allocate calls. One asks for an unknown device, and the other asks
  for no device at all.
- `own socket`: the plugin's socket file is deleted.
- `restart`: the kubelet restarts. That happens once more before the `health` stage.
- `silent`: the kubelet is replaced by one that never replies to Register, and then by a normal kubelet.
- `end`: the plugin receives SIGTERM.
- `again`: the plugin is started again. That also happens before a stage that finds it dead or unregistered.
- `health`: the user's --health-command makes a device fail. Finally, the kubelet restarts while a device is faulty.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from kubedev.api.messages import (
    HEALTHY,
    AllocateResponse,
    Answer,
    Call,
    ContainerAllocateResponse,
    Device,
    DevicePluginOptions,
    RegisterRequest,
    RpcError,
)

__all__ = [
    "DEFAULT_LIMITS",
    "INVALID_ALLOCATE_LABELS",
    "KUBELET_RESTART_STAGES",
    "CallResult",
    "HealthChange",
    "Limits",
    "MemorySize",
    "Observations",
    "PluginExit",
    "ReceivedList",
    "RegistrationAttempt",
    "StreamEnd",
    "WaitResult",
    "call_error",
]


@dataclass(frozen=True, slots=True)
class Limits:
    """The timeouts of a test run, in seconds, and the settings of the memory check.

    The memory check looks for leaks by calling Allocate many times and measuring the plugin's memory use.

    Each timeout applies separately, no matter how long the earlier steps took.

    Attributes:
        register: How long to wait for the plugin to register after it starts.
        list: How long to wait for a device list.
        call: How long to wait for the response to a call.
        pre_start: How long to wait for the response to PreStartContainer.
        own_socket: How long to wait for the plugin to notice that its socket was deleted.
        restart: How long to wait for the plugin to register after a kubelet restart.
        renamed: How long to wait for the plugin to notice a new socket that was renamed to kubelet.sock. It is also
            how long to wait for the plugin to register again after an error.
        held: In the `silent` stage, how long the kubelet leaves the plugin's Register call unanswered before exiting.
        end: How long to wait for the plugin to exit after SIGTERM.
        total: Has no effect. It remains so that code written for earlier releases still runs.
        allocations: The number of Allocate calls that the memory check makes.
        allocating: Has no effect, like `total`.
        health: How long to wait for a device's health to change after the user's command.
        slow_allocate: The memory check is skipped if even the fastest Allocate call took longer than this.
    """

    register: float = 25
    list: float = 20
    call: float = 20
    pre_start: float = 30
    own_socket: float = 8
    restart: float = 30
    renamed: float = 12
    held: float = 2
    end: float = 30
    total: float = 55
    allocations: int = 1000
    allocating: float = 8
    health: float = 30
    slow_allocate: float = 0.1

    def with_timeout(self, seconds: float) -> "Limits":
        """Return a copy in which every wait for the plugin times out after `seconds`.

        The timeouts for PreStartContainer and SIGTERM can only get shorter, because Kubernetes itself enforces them.
        """
        return replace(
            self,
            register=seconds,
            list=seconds,
            call=seconds,
            own_socket=seconds,
            restart=seconds,
            renamed=seconds,
            health=seconds,
            pre_start=min(seconds, self.pre_start),
            end=min(seconds, self.end),
        )


DEFAULT_LIMITS = Limits()

KUBELET_RESTART_STAGES = ("own socket", "restart", "silent")
"""The stages that simulate a kubelet restart. A plugin may exit during these, because its DaemonSet restarts it."""

CONNECTION_LOST_CODES = ("Unavailable", "Canceled")

INVALID_ALLOCATE_LABELS = ("unknown", "empty")
"""The labels of the Allocate calls that no real kubelet makes. These labels are also used as stage names.

An `unknown` call asks for a device that was never listed, and an `empty` call asks for no device at all.
"""


@dataclass(frozen=True, slots=True)
class RegistrationAttempt:
    """One attempt by the plugin to register.

    Attributes:
        request: The Register request.
        error: The kubelet's error message, or None if the kubelet accepted the plugin.
        serving: Whether the plugin's socket accepted connections when the request arrived.
        options: The plugin's response to GetDevicePluginOptions.
        answered: False if the kubelet deliberately didn't reply.
        stage: The stage of the test run.
        process: 1 for the plugin's first process, 2 after it was restarted, and so on.
        seconds: The time since the stage began.
        watcher: True if the kubelet found the plugin in plugins_registry, so there was no actual Register call.
    """

    request: RegisterRequest
    error: str | None = None
    serving: bool | None = None
    options: DevicePluginOptions | None = None
    answered: bool = True
    stage: str = "start"
    process: int = 1
    seconds: float = 0.0
    watcher: bool = False


@dataclass(frozen=True, slots=True)
class ReceivedList:
    """A device list that the plugin sent.

    `stream` is the number of the ListAndWatch call, counting from 1, and `seconds` is the time since that call.
    `process` is 1 for the plugin's first process, 2 after it was restarted, and so on.
    """

    devices: tuple[Device, ...]
    stream: int = 1
    seconds: float = 0.0
    stage: str = "start"
    process: int = 1


@dataclass(frozen=True, slots=True)
class StreamEnd:
    """A ListAndWatch stream that the plugin closed. `again` is true if the plugin then registered again."""

    error: str
    stage: str
    stream: int = 1
    again: bool = False


@dataclass(frozen=True, slots=True)
class CallResult:
    """A call that was made to the plugin, with its response and duration.

    `why` is a label that says what the call tested, such as `one` for allocating a single device.
    `calls.PlannedCall` lists the labels.
    """

    why: str
    call: Call
    answer: Answer
    seconds: float = 0.0


@dataclass(frozen=True, slots=True)
class PluginExit:
    """An unexpected exit of the plugin.

    `code` is the exit status, or the negated signal number. `last_output` holds the last lines that the plugin printed.
    """

    stage: str
    code: int
    last_output: str = ""

    def __str__(self) -> str:
        cause = (
            f"was killed by signal {-self.code}" if self.code < 0 else f"stopped with exit status {self.code}"
        )
        return f"the plugin {cause}" + (f" after printing: {self.last_output}" if self.last_output else "")


@dataclass(frozen=True, slots=True)
class MemorySize:
    """The resident memory of the plugin's process, in bytes, and the number of Allocate calls made so far."""

    allocations: int
    resident: int


@dataclass(frozen=True, slots=True)
class WaitResult:
    """The result of waiting for the plugin to react to something.

    `name` identifies the wait, such as `restart`, and `seconds` is how long it took. `reacted` is false if the wait
    timed out.
    """

    name: str
    seconds: float
    reacted: bool


@dataclass(frozen=True, slots=True)
class HealthChange:
    """The result of the user's --health-command, or of the --recover-command if `recovery` is true.

    `changed` holds the IDs of the devices whose health changed. `removed` holds the IDs of healthy devices that the
    plugin removed from its list instead of marking them as unhealthy.
    """

    recovery: bool
    seconds: float
    changed: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RestartDuringFault:
    """The IDs of the devices that were unhealthy when the kubelet restarted, and the lists that the new kubelet got."""

    faulty: tuple[str, ...]
    listed: tuple[ReceivedList, ...]


@dataclass(frozen=True, slots=True)
class Observations:
    """Everything that was observed about one plugin.

    Attributes:
        resource: The resource that the plugin is expected to register.
        directory: The socket directory.
        limits: The timeouts of the run.
        started: True if kubedev started the plugin, and false if it was already running.
        registered: The plugin's attempts to register, for any resource.
        listed: The device lists that it sent.
        stream_ends: The ListAndWatch streams that it closed.
        asked: The calls that were made to it.
        ended: Its unexpected exits.
        memory: The measurements of its memory use.
        waited: The results of waiting for it to react.
        left: The sockets that it left behind when it exited, or None if that wasn't tested.
        health_changes: The results of the user's health and recovery commands.
        watcher_errors: The errors that the kubelet logged about sockets in plugins_registry.
        invalid_text: If the plugin sent a string that wasn't valid UTF-8, this describes that string. Otherwise, it is
            "". It covers messages that the other fields don't store, such as the responses during the memory check.
        untestable: Why the plugin couldn't reach the test's kubelet, if that wasn't the plugin's fault.
        health_command: Whether the user gave a command that makes a device fail.
        restart_during_fault: The result of restarting the kubelet after that command, or None if that wasn't tested.
    """

    resource: str
    directory: str = "/var/lib/kubelet/device-plugins"
    limits: Limits = DEFAULT_LIMITS
    started: bool = False
    registered: tuple[RegistrationAttempt, ...] = ()
    listed: tuple[ReceivedList, ...] = ()
    stream_ends: tuple[StreamEnd, ...] = ()
    asked: tuple[CallResult, ...] = ()
    ended: tuple[PluginExit, ...] = ()
    memory: tuple[MemorySize, ...] = ()
    waited: tuple[WaitResult, ...] = ()
    left: tuple[str, ...] | None = None
    health_changes: tuple[HealthChange, ...] = ()
    watcher_errors: tuple[str, ...] = ()
    invalid_text: str = ""
    untestable: str = ""
    health_command: bool = False
    restart_during_fault: RestartDuringFault | None = None

    def registration_attempts(self) -> tuple[RegistrationAttempt, ...]:
        """Return the attempts to register the resource under test."""
        return tuple(r for r in self.registered if r.request.resource_name == self.resource)

    def accepted_registration(self) -> RegistrationAttempt | None:
        """Return the first registration that the kubelet accepted."""
        return next((r for r in self.registration_attempts() if r.answered and r.error is None), None)

    def uses_only_plugin_watcher(self) -> bool:
        """Return whether the plugin registers through plugins_registry and never calls Register."""
        return bool(self.registration_attempts()) and all(r.watcher for r in self.registration_attempts())

    def devices(self) -> tuple[Device, ...]:
        """Return the first device list that has a healthy device.

        If no list has a healthy device, return the first list, or an empty tuple if there are no lists.
        """
        lists = [listed.devices for listed in self.listed]
        healthy = (devices for devices in lists if any(device.health == HEALTHY for device in devices))
        return next(healthy, lists[0] if lists else ())

    def calls_labeled(self, *why: str) -> tuple[CallResult, ...]:
        """Return the calls that have one of the given labels."""
        return tuple(result for result in self.asked if result.why in why)

    def wait_result(self, what: str) -> WaitResult | None:
        """Return the result of the wait with this name, or None if the run didn't get that far."""
        return next((waited for waited in self.waited if waited.name == what), None)

    def answers(self) -> Iterator[tuple[CallResult, ContainerAllocateResponse]]:
        """Yield (call, container response) for every container in every successful Allocate call."""
        for result in self.asked:
            if isinstance(result.answer, AllocateResponse):
                for response in result.answer.container_responses:
                    yield result, response

    def allocated(self) -> bool:
        """Return whether the plugin allocated at least one of its listed devices."""
        return any(result.why not in INVALID_ALLOCATE_LABELS for result, _ in self.answers())

    # The names that these methods had in earlier releases.
    mine = registration_attempts
    let_in = accepted_registration
    about = calls_labeled
    wait = wait_result


def call_error(result: CallResult) -> RpcError | None:
    """Return the error of a call, or None if it succeeded."""
    return result.answer if isinstance(result.answer, RpcError) else None
