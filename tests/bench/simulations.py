#!/usr/bin/env -S python3 -B
"""Compare the CPU time of `skein policy check` and of a day's backtest with that of another build.

Both programs run in turn on the same three hosts, with 30 and with 900 VMs. Other load only adds CPU time, so the
fastest run of each counts. The exit status is 1 if their results differ, or if the first program needs more than a
third of the other's CPU time.
"""
import argparse
import datetime
import json
import pathlib
import random
import resource
import subprocess
import sys
import tempfile
from typing import Any

TARGET = 1 / 3
SAMPLES = 288
ACTIVE = ("balance", "night_consolidation", "thermal_relief")
Json = dict[str, Any]


def make_host(number: int, n_vms: int) -> Json:
    return {"name": f"hv{number}", "state": "up", "voter": True, "arch": "x86_64", "qemu": "7.2.22", "libvirt": "9.0.0",
            "machines": ["pc-q35-7.2"], "networks": ["br0"], "storage": [{"name": "nfs", "shared": True}],
            "cpu": {"cores": max(16, n_vms), "overcommit": 8, "model": "EPYC-Rome", "usable_models": ["EPYC-Rome"]},
            "memory": {"total_mib": 8192 * n_vms, "reserved_mib": 2048}, "migration_mbps": 10000,
            "temperature": {"cpu_celsius": 50, "cpu_max_celsius": 90, "inlet_celsius": 24},
            "power": {"can_wake": True, "standby_allowed": True, "curve_watts": list(range(120, 281, 16))}}


def make_vm(number: int) -> Json:
    return {"name": f"vm{number}", "uuid": f"00000000-0000-4000-8000-{number:012}", "host": f"hv{number % 3 + 1}",
            "state": "running", "tags": {"role": "web"}, "vcpus": 2, "memory_mib": 4096, "memory_used_mib": 3000,
            "dirty_mib_s": 5, "wset_mib": 100, "storage": ["nfs"], "networks": ["br0"], "machine": "pc-q35-7.2",
            "cpu_model": "EPYC-Rome", "persistent": True, "autostart": False}


def write_trace(directory: pathlib.Path, n_vms: int) -> None:
    rng = random.Random(n_vms)
    hosts = [make_host(number, n_vms // 3) for number in (1, 2, 3)]
    vms = [make_vm(number) for number in range(n_vms)]
    for sample in range(SAMPLES):
        for vm in vms:
            vm["cpu_used_cores"] = round(rng.uniform(0.1, 0.6), 3)
        for host in hosts:
            host["cpu"]["used_cores"] = round(sum(vm["cpu_used_cores"] for vm in vms if vm["host"] == host["name"]), 3)
        at = datetime.datetime(2026, 11, 24, 12) + datetime.timedelta(minutes=5 * sample)
        snapshot = {"schema": "skein.snapshot/1", "taken_at": at.strftime("%Y-%m-%dT%H:%M:%SZ"), "seed": 1,
                    "hosts": hosts, "vms": vms, "decision_state": {"active": [{"name": name} for name in ACTIVE]}}
        (directory / f"{sample:04}.json").write_text(json.dumps(snapshot, separators=(",", ":"), sort_keys=True))


def children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def includes(new: Any, old: Any) -> bool:
    """Returns true if the new result equals the old one, apart from members that it has gained."""
    if isinstance(new, dict) and isinstance(old, dict):
        return all(key in new and includes(new[key], value) for key, value in old.items())
    if isinstance(new, list) and isinstance(old, list):
        return len(new) == len(old) and all(map(includes, new, old))
    return bool(new == old)


def measure(program: str, arguments: list[str]) -> tuple[float, Json]:
    """Returns the CPU time and the result."""
    before = children_seconds()
    done = subprocess.run([program, "policy", *arguments, "balance", "-o", "json"], capture_output=True, check=True)
    seconds = children_seconds() - before
    result = json.loads(done.stdout)
    if arguments[0] == "check":
        return seconds, {key: result[0]["settling"][key] for key in ("settles", "moves", "standbys", "errors")}
    return seconds, {key: value for key, value in result.items() if key != "cpu_seconds"}


def compare(programs: tuple[str, str], arguments: list[str], n_vms: int, rounds: int) -> bool:
    """Prints one line, and returns true if the first program meets the target."""
    runs = [[measure(program, arguments) for program in programs] for _ in range(rounds)]
    seconds, old_seconds = (min(pair[i][0] for pair in runs) for i in (0, 1))
    ratios = [new[0] / old[0] for new, old in runs]
    is_equal = all(includes(new[1], old[1]) for new, old in runs)
    print(f"{arguments[0]:8} {n_vms:3} VMs: {seconds:.2f} s instead of {old_seconds:.2f} s, "
          f"ratio {seconds / old_seconds:.2f} ({min(ratios):.2f} to {max(ratios):.2f} in single rounds), "
          f"{'equal' if is_equal else 'DIFFERENT'} results", flush=True)
    return seconds / old_seconds <= TARGET and is_equal


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("skein")
    parser.add_argument("baseline", help="the program skein of the other build")
    parser.add_argument("--rounds", type=int, default=3, help="runs of each program for each figure (default: 3)")
    parser.add_argument("--vms", type=int, nargs="+", default=[30, 900], help="numbers of VMs (default: 30 900)")
    args = parser.parse_args()
    status = 0
    for n_vms in args.vms:
        with tempfile.TemporaryDirectory() as trace:
            write_trace(pathlib.Path(trace), n_vms)
            for arguments in (["check", "--snapshot", f"{trace}/0000.json"], ["backtest", "--trace", trace]):
                if not compare((args.skein, args.baseline), arguments, n_vms, args.rounds):
                    status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
