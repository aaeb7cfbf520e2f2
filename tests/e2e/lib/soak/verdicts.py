"""The invariants of the soak, and the record of a run."""
import collections
import dataclasses
import time
from collections.abc import Callable


@dataclasses.dataclass(frozen=True)
class Invariant:
    name: str
    text: str


SAFETY = Invariant("safety", "no VM is lost, doubled, stopped, or migrated against a user's restriction")
STABILITY = Invariant("stability", "no program crashes, and no sanitizer reports an error")
PROGRESS = Invariant("progress", "approved, feasible work starts within a minute")
TRUTH = Invariant("truth", "a command that reports success has had its effect, and the status is true")
RECOVERY = Invariant("recovery", "after the faults heal, the printed remedies lead to rest and health OK")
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
    def __init__(self, slack: float) -> None:
        self.slack = slack
        self.violations: list[tuple[int, Invariant, str]] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.seed = 0

    def violate(self, invariant: Invariant, text: str) -> None:
        if (self.seed, invariant, text) not in self.violations:
            self.violations.append((self.seed, invariant, text))
            log(f"VIOLATION of {invariant.name}: {text}")

    def expect(self, invariant: Invariant, seconds: float, find_problem: Callable[[], str | None]) -> bool:
        """Record a violation unless find_problem returns None within the time limit."""
        self.counts[f"checks of {invariant.name}"] += 1
        deadline = time.monotonic() + seconds * self.slack
        while problem := find_problem():
            if time.monotonic() >= deadline:
                self.violate(invariant, problem)
                return False
            time.sleep(3)
        return True

    def print_summary(self) -> None:
        print("Summary:", ", ".join(f"{name}: {count}" for name, count in sorted(self.counts.items())))
        for invariant in INVARIANTS:
            found = [f"  seed {seed}: {text}" for seed, violated, text in self.violations if violated is invariant]
            print(f"{len(found)} violations of {invariant.name}: {invariant.text}", *found, sep="\n")
