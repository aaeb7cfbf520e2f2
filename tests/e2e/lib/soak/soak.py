"""Run random commands and faults against real agents, and judge the cluster only from outside.

Each seed creates a cluster with a random set of features, and runs rounds of three phases:

1. Commands and faults overlap at random.
2. Passing faults end. Dead hosts, paused plans and other orders remain, while truth and progress are judged.
3. All faults heal, the orders are taken back, and the remedies must lead to rest.

A seed fixes the draws, but not the agents' timing, so a violation may need several runs to recur.
"""
import argparse
import itertools
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import commands
import faults
import safety
from cluster import Cluster, Kind, NotApplicable
from install import FEATURES, install
from machines import Machines
from progress import check_progress
from recovery import check_recovery, confirm_lost_hosts
from truth import check_truth
from verdicts import SAFETY, Verdicts, log, wait_for

Step = Callable[[Cluster], None]
DEFAULT_BUILD = Path(__file__).resolve().parents[4] / "build"
FEATURE_PROBABILITY = 0.75
HEALING_PROBABILITY = 0.25  # of each disturbance, after each step
GROUP_STEPS = 5
WORK: dict[Step, int] = {commands.drain: 10, commands.standby: 3, commands.wake: 2, commands.migrate: 1}
INTERRUPTIONS: dict[Step, int] = {
    commands.pause_plan: 5, commands.cancel_plan: 1, commands.change_vm_with_virsh: 1, commands.maintenance: 1,
    commands.remove_host: 1, faults.power_failure: 5, faults.reset: 2, faults.power_button: 2, faults.partition: 1,
    faults.clock_step: 2, faults.agent_outage: 1, faults.restart_agents: 2}


def take_step(cluster: Cluster, weights: dict[Step, int]) -> None:
    """Draw steps until one applies."""
    remaining = dict(weights)
    while remaining:
        step = cluster.random.choices(list(remaining), list(remaining.values()))[0]
        try:
            step(cluster)
        except NotApplicable:
            del remaining[step]
        else:
            cluster.verdicts.counts[step.__name__] += 1
            return


def is_work_under_way(cluster: Cluster) -> bool:
    return bool(cluster.machines.migrations()) or cluster.last_host.power != "on"


def mix(cluster: Cluster, seed: str, n_steps: int, has_faults: bool) -> None:
    # A round favours a few kinds of steps, so that rare combinations occur more often than with fixed weights.
    bias = random.Random(seed)
    table = commands.COMMANDS | faults.FAULTS if has_faults else commands.COMMANDS
    weights: dict[Step, int] = {step: weight * bias.choice([1, 1, 4]) for step, weight in table.items()}
    interruptions = {step: weight for step, weight in INTERRUPTIONS.items() if step in table}
    # Each group of steps ends with work that is interrupted, so that the checks meet unfinished plans.
    draws = [weights] * n_steps
    for end in range(n_steps, 0, -GROUP_STEPS):
        draws[end:end] = [WORK, interruptions]
    if has_faults and not cluster.verdicts.counts["partition"]:  # even the shortest run has one
        draws.insert(bias.randint(0, min(n_steps, 2)), {faults.partition: 1})
    for number, draw in enumerate(draws):
        cluster.random.seed(f"{seed}/{number}")  # a step's draws do not depend on the timing of earlier steps
        cluster.wants_overlap = draw is WORK or cluster.random.random() < 0.5
        take_step(cluster, draw)
        if draw is WORK:
            wait_for(10, lambda: is_work_under_way(cluster), pause=0.2)
        else:
            time.sleep(cluster.pick([0, 1, 3]))
        for condition in list(cluster.conditions):
            if condition.kind is Kind.DISTURBANCE and cluster.random.random() < HEALING_PROBABILITY:
                cluster.end(condition)


def run_round(cluster: Cluster, seed: str, options: argparse.Namespace) -> bool:
    """Return whether the cluster has come to rest."""
    verdicts = cluster.verdicts
    log(f"== round {seed}")
    cluster.hot_rooms.clear()
    mix(cluster, seed, options.steps, not options.no_faults)

    log("== truth and progress")
    cluster.random.seed(f"{seed}/checks")
    cluster.end_all(Kind.DISTURBANCE)
    if not options.no_faults and cluster.random.random() < 0.3:
        faults.restart_agents(cluster)  # no verdict may depend on an agent's memory
    if wait_for(60, cluster.leader, pause=3):
        cluster.end_all(Kind.STOP)
        check_truth(cluster)
        confirm_lost_hosts(cluster)
        check_progress(cluster)

    log("== recovery")
    cluster.end_all(Kind.DAMAGE)
    wait_for(30, lambda: all(host.agent or host.power == "standby" for host in cluster.members()))
    cluster.end_all(Kind.STOP, Kind.ORDER)
    is_at_rest = check_recovery(cluster)
    if not cluster.machines.supervisor.is_alive():
        raise RuntimeError("the supervisor of the machines has failed")
    verdicts.expect(SAFETY, 30, lambda: safety.find_stopped_vms(cluster))
    verdicts.counts["rounds"] += 1
    if not is_at_rest:
        cluster.describe()
    return is_at_rest


def run_seed(seed: int, directory: Path, options: argparse.Namespace, verdicts: Verdicts) -> None:
    generator = random.Random(seed)
    features = {feature for feature in FEATURES if generator.random() < FEATURE_PROBABILITY}
    n_rooms = max(2, options.hosts // 2)
    rooms = [f"dc/room{n % n_rooms + 1}" for n in range(options.hosts)]
    generator.shuffle(rooms)
    log(f"== seed {seed}: {', '.join(sorted(features))}")
    verdicts.seed = seed
    machines = Machines(options.build.resolve() / "bin", directory, rooms, verdicts)
    cluster = Cluster(machines, features)
    cluster.random.seed(seed)
    machines.on_sample = lambda previous: safety.check_sample(cluster, previous)
    machines.on_wake = lambda host: safety.check_wake(cluster, host)
    try:
        install(cluster)
        for number in range(options.rounds):
            if not run_round(cluster, f"{seed}.{number}", options):
                break  # later rounds would report the same problem
    finally:
        machines.close()
        if options.logs is not None:
            options.logs.mkdir(parents=True, exist_ok=True)
            for path in directory.glob("*.log"):
                shutil.copy(path, options.logs / f"{seed}-{path.name}")


def positive_integer(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="44-soak.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=os.environ.get("SKEIN_BUILD", DEFAULT_BUILD),
                        help="the build directory (default: SKEIN_BUILD, or else build)")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--minutes", type=float, default=0, help="start further seeds for this long")
    parser.add_argument("--hosts", type=int, default=7, choices=range(4, 31), metavar="N", help="4 to 30 (default: 7)")
    parser.add_argument("--rounds", type=positive_integer, default=3, help="rounds for each seed (default: 3)")
    parser.add_argument("--steps", type=positive_integer, default=10, help="random steps in each round (default: 10)")
    parser.add_argument("--no-faults", action="store_true", help="draw only users' commands")
    parser.add_argument("--slack", type=float, default=1, help="multiply the time limits, for a busy machine")
    parser.add_argument("--logs", type=Path, help="keep the agents' logs in this directory")
    options = parser.parse_args()
    if not options.slack > 0:
        parser.error("--slack must be greater than 0")
    if not (options.build / "bin/skein-agent").is_file():
        parser.error(f"{options.build}/bin/skein-agent does not exist; build it, or pass another directory to --build")
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o077)
    verdicts = Verdicts(options.slack)
    deadline = time.monotonic() + 60 * options.minutes
    try:
        for seed in itertools.count(options.seed):
            with tempfile.TemporaryDirectory(prefix="soak.", dir="/run") as directory:
                run_seed(seed, Path(directory), options, verdicts)
            if time.monotonic() >= deadline:
                break
    except KeyboardInterrupt:
        log("interrupted")
        return 130
    finally:
        verdicts.print_summary()
    return 1 if verdicts.violations else 0


if __name__ == "__main__":
    sys.exit(main())
