"""The last stage of `kubedev check-plugin`, which runs the user's commands to make a device fail and recover."""

from kubedev.api.messages import HEALTHY
from kubedev.deviceplugin.checks.observations import HealthChange
from kubedev.tools.check_plugin.observer import CannotRunError, PluginObserver
from kubedev.tools.check_plugin.supervisor import Supervisor

__all__ = ["HealthStage"]


class HealthStage(PluginObserver):
    """The part of `PluginCheck` that runs --health-command and --recover-command."""

    _health_target = ""
    """The value of $DEVICE_ID for the commands."""

    def _test_health(self, health_command: str, recover_command: str) -> None:
        """Run the user's commands, and record how the device list reacts to each."""
        if not self._open_stream or self._has_exited():
            return
        if not self._wait(lambda: bool(self._healthy_devices()), self._limits.list).reacted:
            return
        self._enter_stage("health")
        healthy_ids = [device.id for device in self._healthy_devices()]
        self._health_target = healthy_ids[0]

        def failed_devices() -> tuple[tuple[str, ...], tuple[str, ...]]:
            """Return the IDs of the devices that became unhealthy, and of those that the plugin stopped listing.

            The result comes from the first list that shows a change, so even a brief failure counts.
            """
            for listed in self.observed.listed:
                if listed.stage == "health":
                    health = {device.id: device.health for device in listed.devices}
                    changed = tuple(id_ for id_ in healthy_ids if health.get(id_, HEALTHY) != HEALTHY)
                    removed = tuple(id_ for id_ in healthy_ids if id_ not in health)
                    if changed or removed:
                        return changed, removed
            return (), ()

        self._run_command("--health-command", health_command, self._health_target)
        waited = self._wait(lambda: any(failed_devices()) or self._has_exited(), self._limits.health)
        changed, removed = failed_devices()
        self._record(health_changes=HealthChange(False, waited.seconds, changed, removed))
        if not recover_command:
            return

        def recovered_devices() -> tuple[str, ...]:
            return tuple(device.id for device in self._healthy_devices() if device.id in (*changed, *removed))

        # Always run the recovery command, because the device may have failed even if the plugin didn't report it.
        self._run_command("--recover-command", recover_command, self._health_target)
        if changed or removed:
            waited = self._wait(lambda: bool(recovered_devices()) or self._has_exited(), self._limits.health)
            self._record(health_changes=HealthChange(True, waited.seconds, recovered_devices()))

    def _run_command(self, option: str, command: str, device: str) -> None:
        """Run a shell command, and keep handling events meanwhile. Raises CannotRunError if the command fails.

        `option` is the flag that the command came from, and `device` becomes the value of $DEVICE_ID.
        """
        self._on_progress(f"running {option}")
        results: list[int | str] = []

        def on_event(_: str, result: int | str) -> None:
            results.append(result)
            self._events.put(())

        # The device ID comes from the plugin and can't be trusted. Pass it in the environment, so it can't run as code.
        variable = "DEVICE_ID=" + device.replace("\0", "")
        shell = Supervisor(["env", variable, "sh", "-c", command], "", on_event)
        try:
            shell.start()
            finished = self._wait(lambda: bool(results), self._limits.call).reacted
        finally:
            shell.close()
        if not finished:
            raise CannotRunError(
                f"{option} didn't finish within {self._limits.call:g} s. Use --timeout to wait longer."
            )
        if results[0] != 0:
            output = " / ".join(shell.output()[-3:]) or "no output"
            raise CannotRunError(f"{option} failed with exit status {results[0]}: {output}")
