"""What happens on the nodes, with or without the API server: pods' cgroups, a process for each QEMU, memory copied.

Nodes take turns in the three layouts that kubelets make: cgroup v2 by systemd, v2 by cgroupfs, v1 by cgroupfs.
"""
import json
import shutil
import subprocess
import time
import uuid
from dataclasses import dataclass, field
from pathlib import Path

from qemu import Qemu, QemuError

COPY_SECONDS = 2.0
CORES, MEMORY = 16, 16 << 30  # of a node


def fate_of(state: Path, name: str) -> str:
    try:
        return (state / "fates" / name).read_text().strip()
    except FileNotFoundError:
        return "none"


def put(file: Path, text: str) -> None:
    """In one act, as a reader may come at any time."""
    file.parent.mkdir(parents=True, exist_ok=True)
    fresh = file.with_name(f".{file.name}")
    fresh.write_text(text)
    fresh.replace(file)


@dataclass
class Pod:
    node: str
    qos: str
    launcher: subprocess.Popen[bytes]
    uid: str = field(default_factory=lambda: str(uuid.uuid4()))
    qemu: subprocess.Popen[bytes] | None = None
    real: Qemu | None = None  # set if `qemu` is a real QEMU
    cpu_seconds: float = 0


@dataclass
class Guest:
    name: str
    cores: float  # that it keeps busy
    memory: int  # bytes
    pod: Pod
    target: Pod | None = None
    copy_began: float | None = None
    moves: int = 0
    migrations: int = 0  # objects that were made for it
    downtime_ms: float | None = None  # of its last migration, if it runs in a real QEMU


class Tree:
    """A node's /sys/fs/cgroup."""

    def __init__(self, root: Path, number: int) -> None:
        self.systemd, self.v2 = number % 3 == 0, number % 3 != 2
        self.roots = [root] if self.v2 else [root / "cpu,cpuacct", root / "memory"]
        self.top = "kubepods.slice" if self.systemd else "kubepods"
        self.cpu_seconds = 0.0
        if self.v2:
            put(root / "cgroup.controllers", "cpuset cpu io memory pids\n")
        put(root / ("cpuset.cpus.effective" if self.v2 else "cpuset/cpuset.cpus"), f"0-{CORES - 1}\n")
        put(self.roots[-1] / self.top / ("memory.max" if self.v2 else "memory.limit_in_bytes"), f"{MEMORY}\n")
        self.account(self.top, 0, 0)

    def folder(self, pod: Pod) -> str:
        qos = [] if pod.qos == "Guaranteed" else [pod.qos.lower()]
        if not self.systemd:
            return "/".join([self.top, *qos, f"pod{pod.uid}"])
        parts = ["kubepods", *qos, "pod" + pod.uid.replace("-", "_")]
        return "/".join("-".join(parts[:i + 1]) + ".slice" for i in range(len(parts)))

    def account(self, folder: str, cpu_seconds: float, memory: int) -> None:
        cpu, mem, cache = self.roots[0] / folder, self.roots[-1] / folder, 64 << 20
        if self.v2:
            put(cpu / "cpu.stat", f"usage_usec {int(cpu_seconds * 1e6)}\nuser_usec 0\nsystem_usec 0\n")
            put(mem / "memory.current", f"{memory + cache}\n")
            put(mem / "memory.stat", f"anon {memory}\nfile {cache}\ninactive_file {cache}\n")
        else:
            put(cpu / "cpuacct.usage", f"{int(cpu_seconds * 1e9)}\n")
            put(mem / "memory.usage_in_bytes", f"{memory + cache}\n")
            put(mem / "memory.stat", f"inactive_file 0\ntotal_inactive_file {cache}\n")

    def populate(self, pod: Pod) -> None:
        pids = "".join(f"{process.pid}\n" for process in (pod.launcher, pod.qemu) if process is not None)
        container = pod.uid.replace("-", "") * 2
        name = f"cri-containerd-{container}.scope" if self.systemd else container
        for root in self.roots:
            put(root / self.folder(pod) / name / "cgroup.procs", pids)


class Machines:
    def __init__(self, state: Path) -> None:
        self.state = state
        names = (state / "names").read_text().split()
        self.trees = {name: Tree(state / "hosts" / name / "cgroup", i) for i, name in enumerate(names)}
        self.guests: dict[str, Guest] = {}  # by the UID of their instance
        self.counted = time.monotonic()
        for program in ("virt-launcher", "qemu-kvm"):
            (state / program).symlink_to(shutil.which("cat") or "/bin/cat")

    def run(self, program: str) -> subprocess.Popen[bytes]:
        """A process of that name, which ends with its input: when we do, at the latest."""
        return subprocess.Popen([self.state / program], stdin=subprocess.PIPE)

    def pod_start(self, node: str, qos: str) -> Pod:
        pod = Pod(node, qos, self.run("virt-launcher"))
        self.trees[node].account(self.trees[node].folder(pod), 0, 0)
        self.trees[node].populate(pod)
        return pod

    def qemu_start(self, pod: Pod, real_guest: str | None = None, incoming: bool = False) -> None:
        """Without the name of a real guest, a placeholder process stands for QEMU."""
        if pod.qemu is None:
            pod.real = Qemu(self.state, real_guest, incoming) if real_guest else None
            pod.qemu = pod.real.process if pod.real else self.run("qemu-kvm")
            self.trees[pod.node].populate(pod)

    def pod_end(self, pod: Pod) -> None:
        if pod.real is not None:
            pod.real.process.kill()
        for process in (pod.qemu, pod.launcher):
            if process is not None:
                process.communicate()
        for root in self.trees[pod.node].roots:
            shutil.rmtree(root / self.trees[pod.node].folder(pod))

    def target_end(self, guest: Guest) -> None:
        if guest.target is not None:
            self.pod_end(guest.target)
        guest.target = guest.copy_began = None

    def copy(self, guest: Guest, now: float) -> None:
        if guest.target is None or guest.copy_began is None or now - guest.copy_began < COPY_SECONDS:
            return
        if fate_of(self.state, guest.name) not in ("stuck", "fail", "lie"):
            if guest.pod.real is not None and guest.target.real is not None:
                try:
                    guest.downtime_ms = round(guest.pod.real.migrate_to(guest.target.real), 1)
                except (QemuError, OSError) as error:
                    print(guest.name, error, flush=True)
                    put(self.state / "fates" / guest.name, "fail")
                    return
            guest.pod, guest.target = guest.target, guest.pod
            guest.moves += 1
            self.target_end(guest)

    def count(self, now: float) -> None:
        passed, self.counted = now - self.counted, now
        for node, tree in self.trees.items():
            here = [guest for guest in self.guests.values() if guest.pod.node == node]
            for guest in here:
                guest.pod.cpu_seconds += guest.cores * passed
                tree.cpu_seconds += guest.cores * passed
                tree.account(tree.folder(guest.pod), guest.pod.cpu_seconds, guest.memory // 2)
            tree.account(tree.top, tree.cpu_seconds, sum(guest.memory // 2 for guest in here))

    def tick(self) -> None:
        now = time.monotonic()
        for guest in self.guests.values():
            self.copy(guest, now)
        self.count(now)
        put(self.state / "guests.json", json.dumps({"guests": [
            {"name": guest.name, "node": guest.pod.node, "moves": guest.moves, "migrations": guest.migrations,
             "downtime_ms": guest.downtime_ms,
             "moving_to": guest.target.node if guest.target and guest.copy_began else None}
            for guest in self.guests.values()]}))
