"""Each example runs for a day beside the shipped policies, on a fleet that gives it something to do.

It must settle, raise no error, and harm no host. Usage: examples.py SKEIN DIRECTORY [NAME]...
"""
import json
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

Record = dict[str, Any]

SHIPPED = ["balance", "night_consolidation", "thermal_relief", "maintenance_drain", "enforce_rules"]
CORES, MIB, HARMED = 16, 131072, 0.97
FRIDAY_NOON = "2026-11-27T12:00:00Z"


def make_vm(n: int, host: int) -> Record:
    tags = [dict(tier="gold", disk="nvme", home="h4,h2"), dict(tier="batch", kind="batch", power_policy="shed_load"),
            dict(os="windows", mbps="3000", peer="v0"), dict(backup="21-03", kind="batch")][n % 4]
    return dict(name=f"v{n}", uuid=f"00000000-0000-4000-8000-{n:012}", host=f"h{host}", state="running", vcpus=4,
                persistent=True, cpu_used_cores=1.9 if host == 0 else 0.6, memory_mib=8192, memory_used_mib=7000,
                dirty_mib_s=5, net_mbps=600, io_mib_s=n, cpu_steal_percent=30 if n == 0 else 0, tags=tags)


def make_host(n: int, vms: list[Record]) -> Record:
    own = [vm for vm in vms if vm["host"] == f"h{n}"]
    cores = sum(vm["cpu_used_cores"] for vm in own)
    watts = 120 + 10 * cores
    tags = {1: dict(successor="h5"), 2: dict(disk="nvme"), 3: dict(role="backup"), 4: dict(disk="nvme")}
    return dict(name=f"h{n}", state="up", voter=n in (0, 2, 4), failure_domain=f"dc/r{n // 2}", tags=tags.get(n, {}),
                cpu=dict(cores=CORES, overcommit=8, used_cores=round(cores, 3)), migration_mbps=10000,
                memory=dict(total_mib=MIB, used_mib=sum(vm["memory_used_mib"] for vm in own)),
                pressure=dict(cpu=0, memory=0, io=30 if n == 1 else 0),
                temperature=dict(inlet_celsius=22, cpu_celsius=round(22 + 0.225 * watts, 1), cpu_max_celsius=95),
                power=dict(watts=round(watts), idle_watts=120, curve_watts=list(range(120, 281, 16)), can_wake=True,
                           wake_seconds=20, standby_allowed=True, last_wake_proof="2026-11-20T00:00:00Z"),
                external=dict(on_battery=int(n == 1), carbon=300 if n < 3 else 100))


def make_fleet() -> Record:
    hosts = [host for host, count in enumerate([7, 4, 3, 3, 3, 2]) for _ in range(count)]
    vms = [make_vm(n, host) for n, host in enumerate(hosts)]
    return dict(schema="skein.snapshot/1", taken_at=FRIDAY_NOON, seed=1, vms=vms, external=dict(grid=2),
                hosts=[make_host(n, vms) for n in range(6)], limits=dict(n_plus=1),
                decision_state=dict(active=[dict(name=name) for name in SHIPPED]))


def find_harm(fleet: Record, moves: list[Record]) -> list[str]:
    vms = {vm["name"]: dict(vm) for vm in fleet["vms"]}
    for move in moves:
        vms[move["vm"]]["host"] = move["to"]
        own = [vm for vm in vms.values() if vm["host"] == move["to"]]
        share = max(sum(vm["cpu_used_cores"] for vm in own) / CORES, sum(vm["memory_used_mib"] for vm in own) / MIB)
        if share > HARMED:
            return [f"{move['to']} is {share:.0%} full after {move}"]
    return []


def find_faults(skein: str, example: pathlib.Path) -> list[str]:
    fleet = make_fleet()
    with tempfile.NamedTemporaryFile("w") as snapshot:
        json.dump(fleet, snapshot)
        snapshot.flush()
        done = subprocess.run([skein, "policy", "check", "--snapshot", snapshot.name, "--at", FRIDAY_NOON, "-o", "json",
                               str(example)], capture_output=True, text=True, check=False)
    manifests = json.loads(done.stdout or "[]")
    if not manifests or "settling" not in manifests[0]:
        return [done.stderr + done.stdout]
    report = manifests[0]["settling"]
    faults: list[str] = report["errors"] + report["conflicts"] + find_harm(fleet, report["moves"])
    return faults + [text for text in report["warnings"] if "overloaded" in text]


def main() -> int:
    skein, directory, *names = sys.argv[1:]
    failed = False
    for example in sorted(pathlib.Path(directory).glob("*.lua")):
        if example.stem.endswith("_test") or (names and example.stem not in names):
            continue
        for fault in find_faults(skein, example):
            print(f"FAILED {example.stem}: {fault}")
            failed = True
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
