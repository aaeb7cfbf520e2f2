"""A real QEMU for a VM of the lab, controlled through QMP on its standard input and output.

The guest is the kernel of lab.d/guest, which writes heartbeats to STATE/consoles/NAME.
"""
import json
import subprocess
import time
from pathlib import Path
from typing import Any

MEMORY_MIB, WORKING_SET_MIB, DIRTY_MIB_PER_SECOND = 64, 32, 4
MIGRATION_SECONDS = 30


class QemuError(Exception):
    pass


class Qemu:
    def __init__(self, state: Path, name: str, incoming: bool) -> None:
        self.event_times: dict[str, float] = {}  # the latest of each QMP event
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-machine", "pc,accel=tcg", "-m", str(MEMORY_MIB),
             "-nodefaults", "-display", "none", "-qmp", "stdio", "-kernel", str(state / "guest"),
             "-append", f"name={name} wset={WORKING_SET_MIB} dirty={DIRTY_MIB_PER_SECOND}",
             "-chardev", f"file,id=console,path={name},append=on", "-serial", "chardev:console",
             *(["-incoming", "defer"] if incoming else [])],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=state / "consoles")
        self.name = name
        self.call("qmp_capabilities")

    def call(self, command: str, **arguments: object) -> Any:
        assert self.process.stdin is not None and self.process.stdout is not None
        self.process.stdin.write(json.dumps({"execute": command, "arguments": arguments}).encode() + b"\n")
        self.process.stdin.flush()
        for line in self.process.stdout:
            message = json.loads(line)
            if "event" in message:
                stamp = message["timestamp"]
                self.event_times[message["event"]] = stamp["seconds"] + stamp["microseconds"] / 1e6
            elif "error" in message:
                raise QemuError(message["error"]["desc"])
            elif "return" in message:
                return message["return"]
        raise QemuError("QEMU exited")

    def migrate_to(self, target: "Qemu") -> float:
        """Blocks, so that no abort can race with the switchover.

        Returns the downtime in milliseconds, from the source's STOP event to the target's RESUME event.
        """
        uri, deadline = f"unix:{self.name}.sock", time.monotonic() + MIGRATION_SECONDS
        target.call("migrate-incoming", uri=uri)
        self.call("migrate", uri=uri)
        while (status := self.call("query-migrate")["status"]) != "completed":
            if status in ("failed", "cancelled"):
                raise QemuError(f"the migration's status is {status}")
            if time.monotonic() > deadline:
                self.call("migrate_cancel")
            time.sleep(0.05)
        while not target.call("query-status")["running"] or "RESUME" not in target.event_times:
            time.sleep(0.05)
        return (target.event_times["RESUME"] - self.event_times["STOP"]) * 1000
