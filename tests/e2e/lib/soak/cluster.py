"""The cluster as its operator knows it: the skein command, and the conditions that the soak has brought about."""
import dataclasses
import enum
import json
import os
import random
import re
import shlex
import subprocess
import time
from collections.abc import Callable, Iterable
from typing import TypeVar

from machines import SANITIZER_REPORT, Host, Json, Machines
from verdicts import STABILITY, log, wait_for

T = TypeVar("T")
OPEN_STATES = ("PENDING_APPROVAL", "APPROVED", "ONGOING", "PAUSED", "CANCELLING", "ROLLING_BACK")
TEMPORARY_ERROR = re.compile(r"leader|quorum|timed? ?out|respon|connect|try again|clock|envelope|UNAVAILABLE", re.I)


class NotApplicable(Exception):
    """The step that was drawn has nothing to act on."""


class Kind(enum.Enum):
    DISTURBANCE = enum.auto()  # a fault that can rightly delay any work; it ends before progress is judged
    DAMAGE = enum.auto()  # a fault that Skein has to work around
    STOP = enum.auto()  # an order that can rightly delay any work; it ends before progress is judged
    ORDER = enum.auto()  # an order that concerns only its subjects


@dataclasses.dataclass(eq=False)
class Condition:
    """A fault or an order that lasts until the soak ends it."""
    kind: Kind
    name: str
    subjects: list[str]
    end: Callable[[], object]
    since: float = dataclasses.field(default_factory=time.monotonic)
    # An order has the following only if its command reported success.
    forbids_migration: Callable[[Json], bool] | None = None
    forbids_wake: bool = False
    is_in_effect: Callable[[], bool] | None = None


class Cluster:
    def __init__(self, machines: Machines, features: set[str]) -> None:
        self.machines = machines
        self.verdicts = machines.verdicts
        self.directory = machines.directory
        self.features = features
        self.random = random.Random(0)  # the soak seeds it for each step
        self.last_host = machines.hosts["hv1"]
        self.wants_overlap = False  # the current step must not wait for its work
        self.conditions: list[Condition] = []
        self.may_be_down: set[str] = set()  # the VMs that a fault or a user has stopped
        self.shut_off: set[str] = set()  # those that a user has stopped, and has yet to start
        self.deleted: set[str] = set()
        self.hot_rooms: set[str] = set()  # those that were hot in this round, and which Skein may still avoid
        self.resumed_at = 0.0  # when a stalled agent or hypervisor last continued

    def pick(self, candidates: Iterable[T]) -> T:
        items = list(candidates)
        if not items:
            raise NotApplicable
        return self.random.choice(items)

    def pick_host(self, candidates: Iterable[Host]) -> Host:
        """Prefer the host of the previous step, because features collide when they concern the same host."""
        hosts = list(candidates)
        if self.last_host not in hosts or self.random.random() < 0.4:
            self.last_host = self.pick(hosts)
        return self.last_host

    def subjects(self, *selectors: Kind | str) -> set[str]:
        """Return the subjects of the conditions with one of these kinds or names."""
        return {subject for condition in self.conditions for subject in condition.subjects
                if condition.kind in selectors or condition.name in selectors}

    def begin(self, kind: Kind, name: str, subjects: list[str], end: Callable[[], object]) -> Condition:
        log(f"begin {name}: {' '.join(subjects)}")
        self.conditions.append(Condition(kind, name, subjects, end))
        return self.conditions[-1]

    def end(self, condition: Condition) -> None:
        log(f"end {condition.name}: {' '.join(condition.subjects)}")
        self.conditions.remove(condition)
        if condition.name in ("agent stall", "hang on"):
            self.resumed_at = time.monotonic()
        condition.end()

    def end_all(self, *selectors: Kind | str) -> None:
        for condition in self.conditions[::-1]:
            if condition.kind in selectors or condition.name in selectors:
                self.end(condition)

    def members(self) -> list[Host]:
        return [host for host in self.machines.hosts.values() if host.name not in self.subjects("removal")]

    def stopped_vms(self) -> list[str]:
        return [name for name, vm in self.machines.vms.items() if not vm["running"] and name not in self.deleted]

    def execute(self, command: str, timeout: float) -> subprocess.CompletedProcess[str]:
        """Run skein on a host that works, if there is one."""
        disturbed = self.subjects(Kind.DISTURBANCE)
        host = min(self.members(), key=lambda h: (not (h.directory / "agent.sock").exists(), h.name in disturbed))
        environment = dict(os.environ, SKEIN_CONFIG="/dev/null", SKEIN_SOCKET=f"{host.directory}/agent.sock",
                           SKEIN_KEY=f"{self.directory}/pki/people/admin.key")
        try:
            result = subprocess.run([f"{self.machines.programs}/skein", *shlex.split(command)], env=environment,
                                    cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                    timeout=timeout)
        except subprocess.TimeoutExpired:
            return subprocess.CompletedProcess(command, 124, "", "timed out")
        if result.returncode < 0 or SANITIZER_REPORT.search(result.stderr):
            self.verdicts.violate(STABILITY, f"skein crashed: {command}: {result.stderr[:4000]}")
        return result

    def run(self, command: str, timeout: float = 60) -> subprocess.CompletedProcess[str]:
        result = self.execute(command, timeout)
        output = " ".join((result.stdout + result.stderr).split())
        log(f"skein {command}" + (f" -> {result.returncode}: {output[-240:]}" if result.returncode else ""))
        self.verdicts.counts["commands that failed" if result.returncode else "commands that succeeded"] += 1
        return result

    def succeeds(self, command: str, timeout: float = 60) -> bool:
        return self.run(command, timeout).returncode == 0

    def insist(self, command: str) -> None:
        """Repeat a command until it succeeds or is refused for a lasting reason."""
        def is_answered() -> bool:
            result = self.run(command)
            return result.returncode == 0 or not TEMPORARY_ERROR.search(result.stderr)
        wait_for(60 * self.verdicts.slack, is_answered, pause=4)

    def query(self, command: str) -> Json:
        """Return the JSON output of a command, or {} if there is none."""
        document: Json = json.loads(self.execute(f"{command} -o json", 30).stdout or "{}")
        return document

    def leader(self) -> str | None:
        name: str | None = (self.query("status").get("planner") or {}).get("host")
        return name

    def voters(self) -> list[str]:
        return [voter["host"] for voter in self.query("status").get("voters", [])]

    def host_states(self) -> dict[str, str]:
        return {host["name"]: host["state"] for host in self.query("host list").get("hosts", [])}

    def plans(self, *states: str) -> list[Json]:
        return [plan for plan in self.query("plan list -n 500").get("plans", []) if plan["state"] in states]

    def findings(self) -> list[Json]:
        silence = {"code": "NO_STATUS", "severity": "error", "message": "skein status failed", "remedy": ""}
        status = self.query("status")
        election = [finding for finding in status.get("expected", []) if "PLANNER" in finding["code"]]
        return [finding for finding in status.get("health", [silence]) + election if finding["severity"] != "info"]

    def approve_waiting_plans(self) -> None:
        for plan in self.plans("PENDING_APPROVAL"):
            if not plan["approvals"]:
                self.run(f"plan approve --yes {plan['id']}")

    def describe(self) -> None:
        """Print what a reader needs to explain a violation."""
        details = [f"plan show {plan['id']}" for plan in self.plans(*OPEN_STATES)[:3]]
        for command in ["status", "host list", "policy list", "plan list -n 8", *details]:
            log(f"skein {command}\n{self.execute(command, 30).stdout}")
        log(f"ground truth\n{self.machines.control('status')}")
