#!/usr/bin/env python3
"""Generate a fleet without agents and its past load, for skein survey.

usage: history.py HOSTS VMS DAYS DIRECTORY [--metrics]

Writes fleet.json and load.csv. --metrics adds metrics.txt, for `promtool tsdb create-blocks-from openmetrics`.
The period ends at the last midnight in UTC. The load follows office hours, with a burst per VM about every three days.
A host draws 150 W when idle, and 350 W at full load.
"""
import json
import math
import random
import sys
import time
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path
from typing import Iterable, TextIO

STEP = 300
PER_DAY = 86400 // STEP
CORES = 32


@dataclass
class VM:
    name: str
    host: str
    vcpus: int
    loads: list[float]


def draw_vm(number: int, host: str, days: int) -> VM:
    rng = random.Random(number)
    vcpus, peak, burst_end = rng.choice([1, 2, 2, 4, 8]), rng.uniform(0.1, 0.45), 0
    loads = []
    for sample in range(days * PER_DAY):
        day, hour = divmod(sample * 24 / PER_DAY, 24)
        office = math.sin((hour - 6) / 14 * math.pi) if 6 < hour < 20 and day % 7 < 5 else 0
        if rng.random() < 1 / (3 * PER_DAY):
            burst_end = sample + rng.randint(2, 12)
        share = 0.9 if sample < burst_end else (0.04 + peak * office) * rng.uniform(0.8, 1.2)
        loads.append(round(vcpus * share, 3))
    return VM(f"vm{number}", host, vcpus, loads)


def write_series(out: TextIO, series: str, start: int, values: Iterable[float]) -> None:
    out.writelines(f"{series} {value:.3f} {start + i * STEP}\n" for i, value in enumerate(values))


def write_metrics(out: TextIO, hosts: list[str], vms: list[VM], start: int) -> None:
    """The hosts take turns with the two power exporters, and with a name or an address as the instance."""
    for number, host in enumerate(hosts):
        address = f"{host}.example.org" if number % 2 else f"10.0.{number // 256}.{number % 256}"
        own = [vm for vm in vms if vm.host == host]
        for vm in own:
            labels = f'{{domain="{vm.name}",instance="{address}:9177"}}'
            write_series(out, "libvirt_domain_info_cpu_time_seconds_total" + labels, start,
                         accumulate((load * STEP for load in vm.loads), initial=1.0))
            if vm is vms[-1]:  # the test removes this VM from the snapshot
                for metric, value in (("info_virtual_cpus", vm.vcpus), ("info_maximum_memory_bytes", vm.vcpus << 31),
                                      ("memory_stats_rss_bytes", vm.vcpus << 31)):
                    write_series(out, f"libvirt_domain_{metric}{labels}", start + STEP, [value] * len(vm.loads))
        sensor = f'node_hwmon_power_average_watt{{chip="lnxsybus:00_acpi000d:00",instance="{address}:9100"}}'
        if number % 2:
            sensor = f'ipmi_dcmi_power_consumption_watts{{instance="{host}-bmc.example.org"}}'
        shares = (min(sum(loads) / CORES, 1) for loads in zip(*(vm.loads for vm in own)))
        write_series(out, sensor, start + STEP, (150 + 200 * share for share in shares))
    out.write("# EOF\n")


def main() -> None:
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    n_hosts, n_vms, days = map(int, sys.argv[1:4])
    directory, start = Path(sys.argv[4]), (int(time.time()) // 86400 - days) * 86400
    hosts = [f"hv{number + 1:02}" for number in range(n_hosts)]
    vms = [draw_vm(number, hosts[number % n_hosts], days) for number in range(n_vms)]
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "fleet.json").write_text(json.dumps({
        "schema": "skein.snapshot/1", "seed": 1,
        "taken_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start + days * 86400)),
        "hosts": [{"name": host, "state": "up", "migration_mbps": 10000, "memory": {"total_mib": 262144},
                   "cpu": {"cores": CORES, "overcommit": 4,
                           "used_cores": round(sum(vm.loads[-1] for vm in vms if vm.host == host), 3)}}
                  for host in hosts],
        "vms": [{"name": vm.name, "host": vm.host, "state": "running", "vcpus": vm.vcpus,
                 "memory_mib": 2048 * vm.vcpus, "cpu_used_cores": vm.loads[-1]} for vm in vms]}))
    with open(directory / "load.csv", "w") as out:
        print("time", *(f"{vm.name} (cores)" for vm in vms), sep=",", file=out)
        for sample, loads in enumerate(zip(*(vm.loads for vm in vms))):
            out.write(",".join(map(str, (start + sample * STEP, *loads))) + "\n")
    if "--metrics" in sys.argv:
        with open(directory / "metrics.txt", "w") as out:
            write_metrics(out, hosts, vms, start)


if __name__ == "__main__":
    main()
