"""The invariants of the soak, and the record of a run."""
import collections
import dataclasses
import time
from collections.abc import Callable


@dataclasses.dataclass(frozen=True)
class Invariant:
    name: str
    is_binding: bool  # otherwise, a violation is reported but does not fail the run, except with --strict
    text: str


SAFETY = Invariant("safety", True, "no VM is lost, doubled, stopped, or migrated against a user's restriction")
STABILITY = Invariant("stability", True, "no program crashes, and no sanitizer reports an error")
PROGRESS = Invariant("progress", False, "approved, feasible work starts within a minute")
TRUTH = Invariant("truth", False, "a command that reports success has had its effect, and the status is true")
RECOVERY = Invariant("recovery", False, "after the faults heal, the printed remedies lead to rest and health OK")
INVARIANTS = (SAFETY, STABILITY, PROGRESS, TRUTH, RECOVERY)


def wait_for(seconds: float, condition: Callable[[], object], pause: float = 1) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() >= deadline:
            return False
        time.sleep(pause)
    return True


def log(text: str) -> None:
    """Print a step with the time format of the agents' logs."""
    print(time.strftime("%H:%M:%S", time.gmtime()), text, flush=True)


class Verdicts:
    def __init__(self, is_strict: bool, slack: float) -> None:
        self.is_strict = is_strict
        self.slack = slack
        self.violations: list[tuple[int, Invariant, str]] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.seed = 0

    def is_binding(self, invariant: Invariant) -> bool:
        return invariant.is_binding or self.is_strict

    def limit(self, invariant: Invariant, seconds: float) -> float:
        """Return a time limit. Only a limit that can fail the run is extended for a busy machine."""
        return seconds * self.slack if self.is_binding(invariant) else seconds

    def violate(self, invariant: Invariant, text: str) -> None:
        if (self.seed, invariant, text) not in self.violations:
            self.violations.append((self.seed, invariant, text))
            log(f"VIOLATION of {invariant.name}: {text}")

    def expect(self, invariant: Invariant, seconds: float, find_problem: Callable[[], str | None]) -> bool:
        """Record a violation unless find_problem returns None within the time limit."""
        self.counts[f"checks of {invariant.name}"] += 1
        deadline = time.monotonic() + self.limit(invariant, seconds)
        while problem := find_problem():
            if time.monotonic() >= deadline:
                self.violate(invariant, problem)
                return False
            time.sleep(3)
        return True

    def has_failed(self) -> bool:
        return any(self.is_binding(invariant) for _, invariant, _ in self.violations)

    def print_summary(self) -> None:
        print("Summary:", ", ".join(f"{name}: {count}" for name, count in sorted(self.counts.items())))
        for invariant in INVARIANTS:
            found = [f"  seed {seed}: {text}" for seed, violated, text in self.violations if violated is invariant]
            remark = "" if self.is_binding(invariant) else " (not binding)"
            print(f"{len(found)} violations of {invariant.name}{remark}: {invariant.text}", *found, sep="\n")
