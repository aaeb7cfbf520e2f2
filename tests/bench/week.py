#!/usr/bin/env -S python3 -B
"""Run all shipped policies together over days of load, with a failed fan and a drain.

The load comes from PlanetLab traces (--planetlab, one directory per day) or from a seeded generator.
Both get a daily cycle. The exit status is 1 unless all of these hold:
- There is less unmet CPU demand than without any move.
- No move is reversed within six hours, except by night_consolidation when it spreads the VMs in the morning.
- The host with the failed fan is above its maximum temperature no longer than it takes to notice and react.
- The draining host is emptied, and no policy fails.
"""
import argparse
import datetime
import json
import math
import os
import pathlib
import random
import subprocess
import sys
import tempfile

from fleet import Json, fleet, set_load

REPO = pathlib.Path(__file__).resolve().parents[2]
START = datetime.datetime(2026, 11, 23, 6, tzinfo=datetime.timezone.utc)
SAMPLES_PER_DAY = 288
FAILED_FAN = 2.1  # times the temperature rise with a working fan
FAN_HOST, DRAIN_HOST = 0, 1  # voters, which never enter standby


def planetlab(days: list[str], n_vms: int, rng: random.Random) -> list[list[float]]:
    """Return each VM's CPU use from 0 to 1. The traces are ranked per day, so that a busy VM stays busy."""
    series: list[list[float]] = [[] for _ in range(n_vms)]
    ranks = [rng.uniform(0.3, 1) for _ in range(n_vms)]
    for day in days:
        files = sorted(pathlib.Path(day).iterdir())
        traces = sorted(([int(word) / 100 for word in file.read_text().split()] for file in files), key=sum)
        for vm, rank in enumerate(ranks):
            series[vm] += traces[int(rank * (len(traces) - 1))]
    return series


def synthetic(days: int, n_vms: int, rng: random.Random) -> list[list[float]]:
    series = []
    for _ in range(n_vms):
        mean, drift, use = rng.uniform(0.05, 0.3), 0.0, []
        for _ in range(days * SAMPLES_PER_DAY):
            drift = 0.9 * drift + rng.gauss(0, 0.03)
            use.append(max(mean + drift, 0))
        series.append(use)
    return series


def write_trace(directory: pathlib.Path, snapshot: Json, series: list[list[float]], every: int) -> None:
    """The fan fails for a quarter of the time, and the drain follows. Load starts uneven, as in a grown fleet."""
    n = len(series[0])
    series.sort(key=sum, reverse=True)
    for sample in range(0, n, every):
        now = START + datetime.timedelta(minutes=5 * sample)
        daytime = 1.15 + 0.75 * math.cos((now.hour + now.minute / 60 - 14) * math.pi / 12)
        used = {host["name"]: 0.0 for host in snapshot["hosts"]}
        for vm, use in zip(snapshot["vms"], series):
            vm["cpu_used_cores"] = round(vm["vcpus"] * min(use[sample] * daytime, 1), 3)
            used[vm["host"]] += vm["cpu_used_cores"]
        for h, host in enumerate(snapshot["hosts"]):
            set_load(host, used[host["name"]], FAILED_FAN if h == FAN_HOST and 0.2 <= sample / n < 0.45 else 1)
            host["state"] = "draining" if h == DRAIN_HOST and 0.5 <= sample / n < 0.6 else "up"
        snapshot["taken_at"] = now.strftime("%Y-%m-%dT%H:%M:%SZ")
        (directory / f"{sample:05}.json").write_text(json.dumps(snapshot))


def time_of(move: Json) -> datetime.datetime:
    return datetime.datetime.fromisoformat(move["at"])


def early_reversals(moves: list[Json]) -> list[tuple[Json, Json]]:
    last: dict[str, Json] = {}
    found = []
    for move in moves:
        before = last.get(move["vm"])
        last[move["vm"]] = move
        if before is None or before["from"] != move["to"]:
            continue
        spreads = move["policy"] == "night_consolidation" and 3 <= time_of(move).hour < 9
        if time_of(move) - time_of(before) < datetime.timedelta(hours=6) and not spreads:
            found.append((before, move))
    return found


def left_by_drain(snapshot: Json, moves: list[Json], samples: int) -> int:
    end = START + datetime.timedelta(minutes=5 * 0.6 * samples)
    at = {vm["name"]: vm["host"] for vm in snapshot["vms"]} | {m["vm"]: m["to"] for m in moves if time_of(m) < end}
    return list(at.values()).count(snapshot["hosts"][DRAIN_HOST]["name"])


def judge(result: Json, undrained: int, every: int) -> bool:
    idle, reversals = result["no_moves"], early_reversals(result["moves"])
    for policy in result["policies"]:
        print(f"{policy['name']:20} {policy['migrations']:6} moves {policy['gib_moved']:8.0f} GiB")
    for before, move in reversals[:20]:
        print(f"{move['vm']}: {before['policy']} {before['from']} -> {before['to']} at {before['at']},"
              f" reversed by {move['policy']} at {move['at']}")
    print(f"energy: {result['kwh']:.0f} kWh, {idle['kwh']:.0f} kWh without moves")
    checks = [
        (result["unmet_pct"] < idle["unmet_pct"],
         f"unmet demand: {result['unmet_pct']:.4f} %, {idle['unmet_pct']:.4f} % without moves"),
        (not reversals, f"moves reversed within six hours: {len(reversals)} of {result['migrations']}"),
        (result["overheated_minutes"] <= 2 * 5 * every < idle["overheated_minutes"],
         f"overheated: {result['overheated_minutes']:.0f} minutes, {idle['overheated_minutes']:.0f} without moves"),
        (undrained == 0, f"VMs left on the draining host: {undrained}"),
        (result["policy_errors"] == 0, f"failed evaluations: {result['policy_errors']}"),
    ]
    for ok, text in checks:
        print(f"{'ok' if ok else 'MISSED':6}  {text}")
    return all(ok for ok, _ in checks)


def main() -> None:
    build = os.environ.get("SKEIN_BUILD", REPO / "build")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--skein", default=f"{build}/bin/skein")
    parser.add_argument("--policies", type=pathlib.Path, default=REPO / "policies", metavar="DIR")
    parser.add_argument("--planetlab", nargs="+", metavar="DAY")
    parser.add_argument("--days", type=int, default=7, help="of generated load")
    parser.add_argument("--hosts", type=int, default=12)
    parser.add_argument("--minutes", type=int, default=5, help="between two samples, a multiple of 5")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--without", nargs="+", default=[], metavar="POLICY")
    parser.add_argument("--keep", metavar="DIR", help="write the trace to this new directory, and keep it")
    args = parser.parse_args()
    rng, snapshot, every = random.Random(args.seed), fleet(args.hosts, seed=args.seed), max(args.minutes // 5, 1)
    n_vms = len(snapshot["vms"])
    series = planetlab(args.planetlab, n_vms, rng) if args.planetlab else synthetic(args.days, n_vms, rng)
    policies = [str(test).replace("_test.lua", ".lua") for test in sorted(args.policies.glob("*_test.lua"))
                if test.name.removesuffix("_test.lua") not in args.without]
    with tempfile.TemporaryDirectory() as work:
        trace = pathlib.Path(args.keep or f"{work}/trace")
        trace.mkdir()
        write_trace(trace, snapshot, series, every)
        result = json.loads(subprocess.run([args.skein, "policy", "backtest", *policies, "--trace", str(trace),
                                            "--moves", "-o", "json"], stdout=subprocess.PIPE, check=True).stdout)
    sys.exit(0 if judge(result, left_by_drain(snapshot, result["moves"], len(series[0])), every) else 1)


if __name__ == "__main__":
    main()
