#!/usr/bin/env -S python3 -B
"""Survey three hosts with local disks that are all needed on working days, and print the saving.

Each host has 16 cores, 128 GiB, a link of 1 Gbit/s and eight VMs with 2 to 6 vCPUs and a disk of 20 to 100 GiB.
From 08:00 to 18:00 on working days, the VMs use 68 % of all cores, which is more than two hosts have.
They use an eighth of that at other times. The power is what the survey assumes for a host without readings.
The same fleet is also replayed with shared storage, and with hosts that keep no copies of disks.
"""
import argparse
import json
import pathlib
import random
import subprocess
import tempfile

from fleet import Json

REPO = pathlib.Path(__file__).resolve().parents[2]
MONDAY = 1795392000  # 2026-11-23, 00:00 UTC
FIRST_HOUR = 22
STEP_SECONDS = 900
HOSTS, CORES, VMS = 3, 16, 24
BUSY_SHARE, QUIET_FACTOR, NOISE = 0.68, 1 / 8, 0.1
STORAGES = {"shared": "shared storage", "local": "local disks", "full": "local disks, no kept copies"}


def make_vms(rnd: random.Random, storage: str) -> list[Json]:
    vms: list[Json] = []
    for i in range(VMS):
        vcpus, disk_gib = rnd.choice((2, 4, 4, 6)), rnd.randrange(20, 101, 10)
        vm: Json = {"name": f"vm{i + 1:02}", "host": f"hv{i % HOSTS + 1}", "state": "running", "vcpus": vcpus,
                    "memory_mib": 1536 * vcpus, "cpu_used_cores": 0.2, "storage": ["nfs"]}
        if storage != "shared":
            vm.update(storage=["images"], local_disk_mib=1024 * disk_gib, by_difference=storage == "local")
        vms.append(vm)
    return vms


def make_snapshot(vms: list[Json], budget_gib: int | None) -> Json:
    pools = [{"name": "nfs", "shared": True}, {"name": "images", "shared": False, "free_mib": 2000000}]
    hosts = [{"name": f"hv{i + 1}", "state": "up", "migration_mbps": 1000, "memory": {"total_mib": 131072},
              "storage": pools, "cpu": {"cores": CORES, "overcommit": 4, "used_cores": 1.6}} for i in range(HOSTS)]
    limits = {} if budget_gib is None else {"write_budget_gib": budget_gib}
    return {"schema": "skein.snapshot/1", "taken_at": "2027-01-01T00:00:00Z", "storage_local": "power",
            "limits": limits, "hosts": hosts, "vms": vms}


def make_load(rnd: random.Random, vms: list[Json], days: int) -> str:
    share = BUSY_SHARE * HOSTS * CORES / sum(vm["vcpus"] for vm in vms)
    lines = ["time," + ",".join(f"{vm['name']} (cores)" for vm in vms)]
    for second in range(FIRST_HOUR * 3600, FIRST_HOUR * 3600 + days * 86400, STEP_SECONDS):
        day, hour = divmod(second // 3600, 24)
        factor = 1 if day % 7 < 5 and 8 <= hour < 18 else QUIET_FACTOR
        cores = [vm["vcpus"] * share * factor * rnd.uniform(1 - NOISE, 1 + NOISE) for vm in vms]
        lines.append(f"{MONDAY + second}," + ",".join(f"{value:.3f}" for value in cores))
    return "\n".join(lines) + "\n"


def survey(args: argparse.Namespace, storage: str) -> Json:
    rnd = random.Random(args.seed)
    vms = make_vms(rnd, storage)
    with tempfile.NamedTemporaryFile("w", suffix=".csv") as load:
        load.write(make_load(rnd, vms, args.days))
        load.flush()
        command = [args.skein, "survey", "--snapshot", "-", "--trace", load.name, "--zone", "UTC", "-o", "advice",
                   "--param", "reserve=standby"]
        done = subprocess.run(command, input=json.dumps(make_snapshot(vms, args.budget)), stdout=subprocess.PIPE,
                              text=True, check=True)
    history: Json = json.loads(done.stdout)["history"]
    return history


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--skein", default=str(REPO / "build/bin/skein"))
    parser.add_argument("--days", type=int, default=28)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--budget", type=int, metavar="GIB", help="the setting power.write_budget_gib")
    parser.add_argument("--json", choices=STORAGES, help="replay only this storage, and print the survey's history")
    args = parser.parse_args()
    if args.json:
        print(json.dumps(survey(args, args.json)))
        return
    for storage, title in STORAGES.items():
        h = survey(args, storage)
        nights = sum(night["standby_hosts"] > 0 for night in h["nights"])
        saved, total = h["kwh"], h["without"]["kwh"]
        print(f"{title}: {saved:.1f} of {total:.1f} kWh saved ({100 * saved / total:.1f} %), "
              f"a standby in {nights} of {len(h['nights'])} nights, {h['migrations']} migrations, "
              f"{h['gib_written']:.0f} GiB written, unmet CPU demand {h['with']['unmet_pct']} % "
              f"({h['without']['unmet_pct']} % without Skein)", flush=True)


if __name__ == "__main__":
    main()
