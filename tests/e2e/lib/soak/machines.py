"""The machines below the agents: their network, power, clocks and service manager.

Each host has its own network namespace and boot ID. skein-sim provides the hypervisors and the ground truth.
The caller must be in private network and mount namespaces.
"""
import dataclasses
import glob
import json
import os
import re
import signal
import subprocess
import threading
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

from verdicts import SAFETY, STABILITY, Verdicts, log, wait_for

Json = dict[str, Any]
SANITIZER_REPORT = re.compile(r"(ERROR|WARNING): \w+Sanitizer.*|.*:\d+: runtime error: .*")
SPEED = 10
UNUSED_MAC = "02:00:00:00:00:00"


def ip(arguments: str) -> None:
    subprocess.run(["ip", *arguments.split()], check=True)


@dataclasses.dataclass
class Host:
    name: str
    address: str
    room: str
    directory: Path
    power: str = "on"  # as skein-sim names it: on, booting, standby or off
    boots: int = 0
    agent: subprocess.Popen[bytes] | None = None
    is_agent_enabled: bool = True


class Machines:
    def __init__(self, programs: Path, directory: Path, rooms: list[str], verdicts: Verdicts) -> None:
        self.programs = programs
        self.directory = directory
        self.verdicts = verdicts
        self.hosts = {f"hv{n}": Host(f"hv{n}", f"192.0.2.{n}", room, directory / f"hv{n}")
                      for n, room in enumerate(rooms, 1)}
        self.vms: dict[str, Json] = {}
        self.on_sample: Callable[[dict[str, Json]], None] = lambda previous: None
        self.on_wake: Callable[[str], None] = lambda host: None
        self.lock = threading.RLock()
        self.closing = threading.Event()
        self.supervisor = threading.Thread(target=self.supervise, daemon=True)
        self.simulator: subprocess.Popen[bytes] | None = None
        # AddressSanitizer must be the first library of a process, so it excludes libfaketime.
        is_sanitized = b"__asan_init" in (programs / "skein-agent").read_bytes()
        self.faketime = [] if is_sanitized else glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")

    def start(self, snapshot: Path) -> None:
        ip("link add switch up type bridge")
        for host in self.hosts.values():
            ip(f"netns add {host.name}")
            ip(f"link add {host.name} up master switch type veth peer name eth0 netns {host.name}")
            ip(f"-n {host.name} address add {host.address}/24 dev eth0")
            ip(f"-n {host.name} link set eth0 up")
            ip(f"-n {host.name} link set lo up")
            self.set_clock(host, 0)
            self.renew_boot_id(host)
        socket = self.directory / "world.sock"
        with open(self.directory / "world.log", "ab") as output:
            self.simulator = subprocess.Popen(
                [self.programs / "skein-sim", f"--socket={socket}", f"--snapshot={snapshot}", f"--speed={SPEED}"],
                stdout=output, stderr=output)
        wait_for(60, lambda: self.control("status"))
        self.sample()
        self.supervisor.start()

    def close(self) -> None:
        self.closing.set()
        if self.simulator is None:
            return
        if self.supervisor.is_alive():
            self.supervisor.join()
        for host in self.hosts.values():
            self.stop_agent(host, signal.SIGTERM)  # LeakSanitizer runs only at a regular exit
            ip(f"link delete {host.name}")
            ip(f"netns delete {host.name}")
        ip("link delete switch")
        self.simulator.kill()
        self.simulator.wait()
        for path in self.directory.glob("*.log"):
            text = path.read_text(errors="replace")
            if report := SANITIZER_REPORT.search(text):
                self.verdicts.violate(STABILITY, f"{path.name}: {text[report.start():][:4000]}")

    def control(self, command: str) -> str | None:
        """Return the output of a command of skein-sim, or None if it failed."""
        result = subprocess.run(
            [self.programs / "skein-sim", "ctl", f"--socket={self.directory}/world.sock", *command.split()],
            capture_output=True, text=True, env={"ASAN_OPTIONS": "detect_leaks=0"})  # too slow for every sample
        if result.returncode == 2:
            raise RuntimeError(result.stderr)
        return result.stdout if result.returncode == 0 else None

    def sample(self) -> None:
        """Read the ground truth."""
        with self.lock:
            output = self.control("status -o json")
            if output is None:
                raise RuntimeError("the simulator does not respond")
            world = json.loads(output)
            for seen in world["hosts"]:
                host = self.hosts[seen["name"]]
                if host.power == "on" and seen["power"] != "on":
                    self.stop_agent(host, signal.SIGKILL)
                    self.renew_boot_id(host)
                host.power = seen["power"]
            previous, self.vms = self.vms, {vm["name"]: vm for vm in world["guests"]}
            self.on_sample(previous)

    def vms_on(self, *hosts: Host) -> list[str]:
        return [name for name, vm in self.vms.items() if any(vm.get("host") == host.name for host in hosts)]

    def migrations(self) -> list[Json]:
        return [vm for vm in self.vms.values() if "moving_to" in vm]

    def hosts_with_power(self, power: str) -> list[Host]:
        return [host for host in self.hosts.values() if host.power == power]

    def set_power(self, host: Host, power: str) -> None:
        with self.lock:
            if power != "on":
                self.stop_agent(host, signal.SIGKILL)  # the agent must not outlive its VMs
            self.control(f"power {host.name} {power}")
            self.sample()

    def set_path(self, source: Host, destination: Host, is_open: bool) -> None:
        """Drop the packets of one direction silently, or deliver them again."""
        neighbour = f"{destination.address} dev eth0"
        ip(f"-n {source.name} neighbour replace {neighbour} lladdr {UNUSED_MAC} nud permanent")
        if is_open:
            ip(f"-n {source.name} neighbour delete {neighbour}")

    def set_clock(self, host: Host, offset_seconds: int) -> None:
        new = host.directory / "clock.new"
        new.write_text(f"{offset_seconds:+}\n")
        new.replace(host.directory / "clock")

    def renew_boot_id(self, host: Host) -> None:
        host.boots += 1
        (host.directory / "boot_id").write_text(f"{uuid.uuid4()}\n")

    def start_agent(self, host: Host) -> None:
        command = ["ip", "netns", "exec", host.name, "sh", "-ec",
                   'mount --bind boot_id /proc/sys/kernel/random/boot_id; exec env "$@"', "agent"]
        if self.faketime:
            command += [f"LD_PRELOAD={self.faketime[0]}", f"FAKETIME_TIMESTAMP_FILE={host.directory}/clock",
                        "FAKETIME_NO_CACHE=1", "FAKETIME_DONT_FAKE_MONOTONIC=1"]
        command += [f"{self.programs}/skein-agent", "-c", f"{host.directory}/agent.conf"]
        with open(self.directory / f"{host.name}.log", "ab") as output:
            host.agent = subprocess.Popen(command, cwd=host.directory, stdin=subprocess.DEVNULL, stdout=output,
                                          stderr=output, start_new_session=True)

    def signal_agent(self, host: Host, number: int) -> None:
        with self.lock:
            if host.agent is not None:
                host.agent.send_signal(number)

    def stop_agent(self, host: Host, number: int) -> None:
        """End the agent. The supervisor restarts it if it is enabled and the host is on."""
        with self.lock:
            agent, host.agent = host.agent, None
            if agent is None:
                return
            agent.send_signal(number)
            agent.send_signal(signal.SIGCONT)
            try:
                agent.wait(20)
            except subprocess.TimeoutExpired:
                agent.kill()
            status = agent.wait()
            (host.directory / "agent.sock").unlink(missing_ok=True)
            if status < 0 and -status not in (signal.SIGTERM, signal.SIGKILL):
                ending = (self.directory / f"{host.name}.log").read_text(errors="replace")[-1000:]
                self.verdicts.violate(STABILITY, f"the agent of {host.name} died of signal {-status}:\n{ending}")

    def serve_power_request(self, verb: str, host: Host) -> None:
        log(f"Skein runs its power command: {verb} {host.name}")
        if verb == "wake":
            if host.power in ("off", "standby"):
                self.on_wake(host.name)
                self.set_power(host, "on")
        elif host.power == "on":
            self.stop_agent(host, signal.SIGTERM)
            self.sample()
            if self.vms_on(host):
                self.verdicts.violate(SAFETY, f"Skein powered {host.name} down while it ran {self.vms_on(host)}")
            self.set_power(host, "standby" if verb == "standby" else "off")
            if verb == "reboot":
                self.set_power(host, "on")

    def supervise(self) -> None:
        while not self.closing.wait(1):
            with self.lock:
                self.sample()
                for request in sorted(self.directory.glob("*/request.*"), key=os.path.getmtime):
                    request.unlink()
                    self.serve_power_request(request.suffix[1:], self.hosts[request.parent.name])
                for host in self.hosts_with_power("on"):
                    if host.agent is None and host.is_agent_enabled:
                        self.start_agent(host)
                    elif host.agent is not None and host.agent.poll() is not None:
                        log(f"the agent of {host.name} has exited with status {host.agent.returncode}")
                        self.stop_agent(host, signal.SIGKILL)
