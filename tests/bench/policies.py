#!/usr/bin/env -S python3 -B
"""Measure every shipped policy and `skein survey` on generated fleets (see fleet.py).

Each policy runs on a uniform fleet with the one condition that it handles, and on mixed fleets that have rules, hot
hosts and a drain at once. A policy may take 1 CPU second plus five times as long as reading the same snapshot, and the
survey twice that. Each run must also do its job within 1 GiB. The exit status is 1 if any run misses a target.
"""
import argparse
import collections
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Callable

from fleet import SCENARIOS, Json, fleet

REPO = pathlib.Path(__file__).resolve().parents[2]
MEMORY_LIMIT_MIB = 1024
# A policy that never triggers, to measure how long it takes to read a snapshot.
IDLE_POLICY = '''local P = policy { name = "idle", api = 1, goal = "balance" }
function P.trigger() return false, "idle" end
return P
'''
Outcome = tuple[bool, str]  # whether the job is done, and what was done


def actions(plan: Json, kind: str = "migrate") -> list[Json]:
    return [a for step in plan["body"]["steps"] for a in step["actions"] if a["type"] == kind]


def placement(snapshot: Json, plan: Json) -> dict[str, str]:
    return {vm["name"]: vm["host"] for vm in snapshot["vms"]} | {a["vm"]: a["to"] for a in actions(plan)}


def relieved(plan: Json, hosts: list[Json], what: str) -> Outcome:
    sources = {a["from"] for a in actions(plan)}
    served = sum(host["name"] in sources for host in hosts)
    return served == len(hosts), f"{served} of {len(hosts)} {what} hosts relieved"


def cooled(snapshot: Json, plan: Json) -> Outcome:
    return relieved(plan, [h for h in snapshot["hosts"] if h["temperature"]["cpu_celsius"] >= 90], "hot")


def answered(snapshot: Json, plan: Json) -> Outcome:
    return relieved(plan, [h for h in snapshot["hosts"] if "alerts" in h], "alerting")


def balanced(snapshot: Json, plan: Json) -> Outcome:
    """A plan has a move limit, so the job is to start with the busiest host."""
    hosts = sorted(snapshot["hosts"], key=lambda h: -float(h["cpu"]["used_cores"] / h["cpu"]["cores"]))
    busy = [h for h in hosts if h["cpu"]["used_cores"] > 0.9 * h["cpu"]["cores"]]
    return relieved(plan, busy[:1], "busy")[0], relieved(plan, busy, "busy")[1]


def drained(snapshot: Json, plan: Json) -> Outcome:
    draining = {h["name"] for h in snapshot["hosts"] if h["state"] == "draining"}
    left = draining & set(placement(snapshot, plan).values())
    return not left, f"{len(draining) - len(left)} of {len(draining)} hosts drained"


def packed(snapshot: Json, plan: Json) -> Outcome:
    """The job is to empty hosts with few moves beyond their own VMs."""
    emptied = len(snapshot["hosts"]) - len(set(placement(snapshot, plan).values()))
    return emptied > 0 and len(actions(plan)) <= 18 * emptied, f"{emptied} hosts emptied"


def separated(snapshot: Json, plan: Json) -> Outcome:
    at = placement(snapshot, plan)
    replicas = collections.Counter((vm["tags"]["ha"], at[vm["name"]]) for vm in snapshot["vms"] if "tags" in vm)
    left = sum(n - 1 for n in replicas.values())
    return left == 0, f"{left} replicas still share a host"


def repaired(_: Json, plan: Json) -> Outcome:
    """Each move must repair a rule, and the plan may stop only at its default limit of 20 moves."""
    before, after = (plan["body"]["predicted"]["violations"][key] for key in ("before", "after"))
    return before - after == len(actions(plan)) >= min(before, 20), f"{before - after} of {before} rules repaired"


def advised(snapshot: Json, advice: Json) -> Outcome:
    moves, covered = len(advice["balance"]["moves"]), sum("loss" in h and "works" in h for h in advice["hosts"])
    return moves > 0 and covered == len(snapshot["hosts"]), f"{covered} hosts assessed, {moves} moves advised"


JOBS: dict[str, tuple[str, Callable[[Json, Json], Outcome]]] = {
    "thermal_relief": ("hot", cooled),
    "alert_relief": ("alert", answered),
    "maintenance_drain": ("drain", drained),
    "balance": ("busy", balanced),
    "survey": ("busy", advised),
    "consolidation": ("night", packed),
    "night_consolidation": ("night", packed),
    "spread_ha": ("replicas", separated),
    "enforce_rules": ("rules", repaired),
}


def acted(_: Json, plan: Json) -> Outcome:
    """A mixed fleet has VMs that cannot move, so the job is to act without running out of time."""
    standby, stopped_by = len(actions(plan, "standby")), plan["body"]["stopped_by"]
    done = stopped_by != "clock" and len(actions(plan)) > 0
    return done, f"search ended ({stopped_by}), {standby} hosts put in standby"


def concluded(snapshot: Json, plan: Json) -> Outcome:
    """A busy fleet may have no host to spare, so an empty plan is a valid result."""
    return plan["body"]["stopped_by"] != "clock", acted(snapshot, plan)[1]


def surveyed(snapshot: Json, advice: Json) -> Outcome:
    covered = sum("loss" in h and "works" in h for h in advice["hosts"])
    return covered == sum(h["state"] == "up" for h in snapshot["hosts"]), f"{covered} hosts assessed"


Job = tuple[str, Callable[[Json, Json], Outcome]]  # a policy or the survey, and the judge of its result
MIXED_JOBS: dict[str, list[Job]] = {
    "mixed": [("thermal_relief", acted), ("alert_relief", acted), ("maintenance_drain", acted), ("spread_ha", acted),
              ("enforce_rules", acted), ("survey", surveyed)],
    "mixed-busy": [("balance", acted), ("consolidation", concluded)],
    "mixed-room": [("thermal_relief", acted)],
    "mixed-night": [("consolidation", acted), ("night_consolidation", acted)],
}


def measure(command: list[str], work: pathlib.Path) -> tuple[int, float, int]:
    """Return the exit status, the CPU seconds, and the peak MiB of the largest process."""
    usage = work / "usage"
    with open(work / "out", "w") as out, open(work / "err", "w") as err:
        status = subprocess.run(["/usr/bin/time", "-o", str(usage), "-f", "%U %S %M", *command],
                                stdout=out, stderr=err).returncode
    user, system, kib = usage.read_text().splitlines()[-1].split()
    return status, float(user) + float(system), int(kib) // 1024


def run(args: argparse.Namespace, job: Job, snapshot: Json, read_seconds: float, work: pathlib.Path) -> bool:
    name, judge = job
    words = ["survey", "-o", "advice"] if name == "survey" else \
        ["plan", "make", "-o", "json", "--policy", f"{args.policies}/{name}.lua"]
    status, seconds, mib = measure([args.skein, *words, "--snapshot", str(work / "snapshot.json")], work)
    if status == 0:
        result = json.loads((work / "out").read_text())
        done, what = judge(snapshot, result)
        what += f" by {len(actions(result))} moves" if name != "survey" else ""
    else:
        done, what = False, (work / "err").read_text().strip()[-120:]
    limit = (1 + 5 * read_seconds) * (2 if name == "survey" else 1)
    ok = done and seconds <= limit and mib <= MEMORY_LIMIT_MIB
    print(f"  {name:20} {seconds:7.2f} {limit:7.2f} {mib:5}  {'ok' if ok else 'MISSED':6}  {what}", flush=True)
    return ok


def run_fleet(args: argparse.Namespace, n_hosts: int, scenario: str, seed: int, work: pathlib.Path) -> bool:
    uniform = [(name, judge) for name, (needed, judge) in JOBS.items() if needed == scenario]
    jobs = [job for job in MIXED_JOBS.get(scenario, uniform) if job[0] in args.only]
    if not jobs:
        return True
    snapshot = fleet(n_hosts, scenario, seed, args.n_plus)
    (work / "snapshot.json").write_text(json.dumps(snapshot))
    (work / "idle.lua").write_text(IDLE_POLICY)
    status, seconds, _ = measure([args.skein, "plan", "make", "-o", "json", "--policy", str(work / "idle.lua"),
                                  "--snapshot", str(work / "snapshot.json")], work)
    if status != 0:
        sys.exit(f"cannot read the generated snapshot: {(work / 'err').read_text().strip()}")
    print(f"{n_hosts} hosts, {scenario}, seed {seed}: read in {seconds:.2f} s", flush=True)
    results = [run(args, job, snapshot, seconds, work) for job in jobs]
    return all(results)


def main() -> None:
    build = os.environ.get("SKEIN_BUILD", REPO / "build")
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--skein", default=f"{build}/bin/skein")
    parser.add_argument("--policies", default=str(REPO / "policies"), help="directory of the shipped policies")
    parser.add_argument("--hosts", type=int, nargs="+", default=[300, 3000, 10000])
    parser.add_argument("--only", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--scenarios", nargs="+", choices=SCENARIOS, default=list(SCENARIOS))
    parser.add_argument("--seed", type=int, nargs="+", default=[1, 2, 3], help="uniform fleets use only the first")
    parser.add_argument("--n-plus", type=int, default=0)
    args = parser.parse_args()
    print(f"{'':22} {'CPU S':>7} {'LIMIT':>7} {'MIB':>5}")
    with tempfile.TemporaryDirectory() as work:
        results = [run_fleet(args, n, scenario, seed, pathlib.Path(work))
                   for n in args.hosts for scenario in args.scenarios
                   for seed in (args.seed if scenario in MIXED_JOBS else args.seed[:1])]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
