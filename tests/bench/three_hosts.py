#!/usr/bin/env -S python3 -B
"""Survey a week of three equal hosts, and print the saving with and without a sleeping reserve.

Each host has 32 cores, 128 GiB and seven VMs of 8 GiB, so 44 % of the memory is allocated.
The load comes from PlanetLab traces, one directory per day.
The power is what the survey assumes for a host without readings.
With --against, the script also compares the survey's CPU time with that of another build.
"""
import argparse
import json
import pathlib
import random
import resource
import subprocess
import tempfile

from fleet import Json
from week import REPO, planetlab

START = 1795471200  # Monday, 2026-11-23, 22:00 UTC
STEP_SECONDS = 300
HOSTS, VMS = 3, 21


def snapshot() -> Json:
    hosts = [{"name": f"hv{i + 1}", "state": "up", "migration_mbps": 10000, "memory": {"total_mib": 131072},
              "cpu": {"cores": 32, "overcommit": 4, "used_cores": 2}} for i in range(HOSTS)]
    vms = [{"name": f"vm{i + 1}", "host": f"hv{i % HOSTS + 1}", "state": "running", "vcpus": 4, "memory_mib": 8192,
            "cpu_used_cores": 0.3} for i in range(VMS)]
    return {"schema": "skein.snapshot/1", "taken_at": "2026-12-01T00:00:00Z", "hosts": hosts, "vms": vms}


def table(days: list[str]) -> str:
    loads = planetlab(days, VMS, random.Random(1))
    rows = [",".join(["time", *(f"vm{i + 1}" for i in range(VMS))])]
    for sample, values in enumerate(zip(*loads)):
        rows.append(",".join([str(START + sample * STEP_SECONDS), *(f"{100 * value:.0f}%" for value in values)]))
    return "\n".join(rows)


def survey(build: pathlib.Path, trace: str, *options: str) -> tuple[Json, float]:
    """Return the survey's member "history", and its CPU seconds."""
    def cpu_seconds() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    before = cpu_seconds()
    command = [str(build / "bin/skein"), "survey", "--snapshot", "-", "--trace", trace, "--zone", "UTC", "-o", "advice"]
    done = subprocess.run([*command, *options], input=json.dumps(snapshot()), text=True, capture_output=True,
                          check=True)
    return json.loads(done.stdout)["history"], cpu_seconds() - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default=REPO / "build")
    parser.add_argument("--against", type=pathlib.Path, metavar="BUILD")
    parser.add_argument("days", nargs="+", metavar="DAY")
    arguments = parser.parse_args()
    with tempfile.NamedTemporaryFile("w", suffix=".csv") as trace:
        trace.write(table(arguments.days))
        trace.flush()
        for reserve in "awake", "standby":
            history, _ = survey(arguments.build, trace.name, "--param", f"reserve={reserve}")
            print(f"reserve={reserve}: {history['kwh']:.1f} of {history['without']['kwh']:.1f} kWh saved "
                  f"({100 * history['kwh'] / history['without']['kwh']:.0f} %), {history['migrations']} migrations, "
                  f"{history['wake_ups']} wake-ups, unmet CPU demand {history['with']['unmet_pct']} %")
        if arguments.against:
            ours, theirs = (survey(build, trace.name)[1] for build in (arguments.build, arguments.against))
            print(f"CPU time: {ours:.2f} s against {theirs:.2f} s, a ratio of {ours / theirs:.2f}")


if __name__ == "__main__":
    main()
