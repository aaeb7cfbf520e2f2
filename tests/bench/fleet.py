#!/usr/bin/env python3
"""Generate a snapshot of a fleet with 12 VMs per host. The same arguments give the same snapshot.

Hosts have three sizes and stand in racks of 20. The first three hosts are voters. Every scenario has
replicas (tag "ha") and anti-affinity rules; only the scenario of that name and the mixed ones violate them.
"""
import argparse
import json
import random
import sys
from typing import Any

Json = dict[str, Any]

VMS_PER_HOST = 12
HOST_SIZES = ((32, 192, 90), (48, 256, 110), (64, 384, 140))  # cores, GiB, idle watts
INLET_CELSIUS = 22
MAX_CELSIUS = 90
FULL_LOAD_RISE = 46  # °C above the inlet with a working fan
SCENARIOS = {
    "calm": "nothing to do",
    "hot": "3 % of the hosts have a failing fan, and a third of those are above their maximum temperature",
    "alert": "an alert fires for 1 % of the hosts",
    "drain": "one host in 250 is draining",
    "busy": "3 % of the hosts are above 90 % CPU",
    "night": "low load at 01:30 UTC",
    "replicas": "3 % of the hosts run two replicas of one service",
    "rules": "a tenth of the anti-affinity rules are violated",
    "mixed": "hot, alert, drain, replicas and rules at once, with six rule types and dissimilar hosts and VMs",
    "mixed-busy": "mixed, and 3 % of the hosts are above 90 % CPU",
    "mixed-room": "mixed, and a fifth of the hosts have lost their cooling",
    "mixed-night": "mixed at 01:30 UTC with low load, and without the drain, which would suspend standby",
}


def watts(host: Json) -> float:
    curve = host["power"]["curve_watts"]
    return float(curve[0] + (curve[-1] - curve[0]) * host["cpu"]["used_cores"] / host["cpu"]["cores"])


def set_load(host: Json, used_cores: float, cooling: float = 1.0) -> None:
    """Set the CPU use, and the power and temperature that follow from it. A failing fan has cooling > 1."""
    host["cpu"]["used_cores"] = round(min(used_cores, host["cpu"]["cores"]), 3)
    host["power"]["watts"] = round(watts(host), 1)
    rise = FULL_LOAD_RISE * cooling * watts(host) / host["power"]["curve_watts"][-1]
    host["temperature"]["cpu_celsius"] = round(INLET_CELSIUS + rise, 1)


def make_host(number: int, rng: random.Random) -> Json:
    cores, gib, idle = rng.choice(HOST_SIZES)
    return {
        "name": f"hv{number:05}", "state": "up", "failure_domain": f"dc1/rack{number // 20}", "voter": number < 3,
        "cpu": {"cores": cores, "overcommit": 4}, "memory": {"total_mib": gib * 1024}, "migration_mbps": 10000,
        "temperature": {"inlet_celsius": INLET_CELSIUS, "cpu_max_celsius": MAX_CELSIUS},
        "power": {"curve_watts": [idle + cores * i // 2 for i in range(11)], "can_wake": True,
                  "standby_allowed": True, "last_wake_proof": "2026-11-15T02:00:00Z"},
    }


def make_vms(host: Json, number: int, load: float, rng: random.Random) -> list[Json]:
    """Return VMs that together use the share `load` of the host's CPU."""
    sizes = [rng.choice((4, 8, 8)) for _ in range(VMS_PER_HOST)]
    shares = [vcpus * rng.uniform(0.6, 1.0) for vcpus in sizes]
    scale = load * host["cpu"]["cores"] / sum(shares)
    return [{"name": f"vm{number}-{i}", "uuid": f"00000000-0000-4000-8000-{number:08}{i:04}", "host": host["name"],
             "state": "running", "vcpus": vcpus, "memory_mib": rng.choice((4, 8, 8, 16)) * 1024,
             "cpu_used_cores": round(min(share * scale, vcpus), 3)}
            for i, (vcpus, share) in enumerate(zip(sizes, shares))]


def load_of(scenario: str, affected: bool, rng: random.Random) -> float:
    if scenario == "night":
        return rng.uniform(0.05, 0.2)
    if scenario == "busy" and affected:
        return rng.uniform(0.93, 0.99)
    if scenario == "hot" and affected:
        return rng.uniform(0.7, 0.8)
    return rng.uniform(0.25, 0.5)


def mixed_host(number: int, scenario: str, rng: random.Random) -> tuple[Json, list[Json]]:
    """Return a host and its VMs. Of every 25 hosts, one is empty and one has a single VM."""
    host = make_host(number, rng)
    host["cpu"]["model"] = "EPYC-Rome" if number % 10 > 6 else "EPYC-Milan"
    host |= {"storage": ["ceph"], "networks": ["br0"], "arch": "x86_64", "qemu": "7.2.22"}
    is_hot = number % 33 == 6
    load = load_of("hot" if is_hot else scenario.removeprefix("mixed-"), is_hot or number % 33 == 20, rng)
    vms = make_vms(host, number, load, rng)[:{23: 0, 24: 1}.get(number % 25)]
    for vm in vms:
        vm |= {"cpu_model": rng.choice(("EPYC-Rome", host["cpu"]["model"])), "storage": ["ceph"], "networks": ["br0"]}
        oddity = rng.randrange(100)
        if oddity == 0:
            vm["devices"] = ["pci:0000:3b:00.0"]
        elif oddity == 1:
            vm["hold_until"] = "2026-11-25T00:00:00Z"
        elif oddity == 2:
            vm["local_disk_mib"] = 20480
        elif oddity < 7 and sum(v["memory_mib"] for v in vms) + 65536 < host["memory"]["total_mib"]:
            vm["memory_mib"] = 65536
    for vm in vms[:2 if number % 33 == 12 else 1]:
        vm["tags"] = {"ha": f"service{number // 3}"}
    set_load(host, sum(vm["cpu_used_cores"] for vm in vms), rng.choice((1.5, 1.5, 1.85)) if is_hot else 1.0)
    host["memory"]["used_mib"] = sum(vm["memory_mib"] for vm in vms)
    if number % 250 == 5 and scenario != "mixed-night":
        host["state"] = "draining"
    if number % 100 == 15:
        host["alerts"] = [{"name": "DiskSlow", "since": "2026-11-24T01:20:00Z", "labels": {}}]
    return host, vms


def mixed_rule(own: list[Json], hosts: list[Json], vms: list[Json], rng: random.Random) -> Json:
    """Return a rule about a VM of one host. Some of these rules are violated, and some leave a VM no other host."""
    if len(own) == 1:
        return {"type": "exclusive", "vms": [own[0]["name"]]}
    first, second = (vm["name"] for vm in rng.sample(own[2:], 2))
    group = sorted({first, *(vm["name"] for vm in rng.sample(vms, 3))})
    some_hosts = sorted({own[0]["host"], *(host["name"] for host in rng.sample(hosts, min(8, len(hosts))))})
    choices: list[Json] = [
        {"type": "anti-affinity", "vms": group},
        {"type": "anti-affinity", "vms": [first, second]},
        {"type": "anti-affinity", "vms": group, "scope": "failure_domain", "enforcement": "should"},
        {"type": "spread", "vms": group, "scope": "failure_domain", "minimum": 3},
        {"type": "affinity", "vms": [first, second]},
        {"type": "run-on", "vms": [first], "hosts": some_hosts},
        {"type": "not-on", "vms": group, "hosts": some_hosts[1:]},
        {"type": "keep", "vms": [first]},
    ]
    return rng.choice(choices)


def mixed_fleet(n_hosts: int, scenario: str, rng: random.Random) -> Json:
    made = [mixed_host(number, scenario, rng) for number in range(n_hosts)]
    hosts, vms = [host for host, _ in made], [vm for _, own in made for vm in own]
    if scenario == "mixed-room":
        for host in hosts[:n_hosts // 5]:
            host["temperature"]["inlet_celsius"] = 42
    rules = [mixed_rule(own, hosts, vms, rng) | {"name": f"rule{number}"}
             for number, (_, own) in enumerate(made) if len(own) == 1 or (own and number % 5 == 0)]
    return {"hosts": hosts, "vms": vms, "rules": rules}


def uniform_fleet(n_hosts: int, scenario: str, rng: random.Random) -> Json:
    hosts: list[Json] = []
    vms: list[Json] = []
    rules: list[Json] = []
    for h in range(n_hosts):
        affected = h % 33 == 5
        host = make_host(h, rng)
        mine = make_vms(host, h, load_of(scenario, affected, rng), rng)
        cooling = (1.85 if h % 99 == 5 else 1.5) if scenario == "hot" and affected else 1.0
        set_load(host, sum(vm["cpu_used_cores"] for vm in mine), cooling)
        host["memory"]["used_mib"] = sum(vm["memory_mib"] for vm in mine)
        if scenario == "drain" and h % 250 == 5:
            host["state"] = "draining"
        if scenario == "alert" and h % 100 == 5:
            host["alerts"] = [{"name": "DiskSlow", "since": "2026-11-24T11:50:00Z", "labels": {}}]
        mine[0]["tags"] = {"ha": f"service{h // 3}"}
        if scenario == "replicas" and affected:
            mine[1]["tags"] = mine[0]["tags"]
        if h % 4 == 0 and h + 1 < n_hosts:
            other = h if scenario == "rules" and h % 40 == 0 else h + 1
            rules.append({"name": f"apart{h}", "type": "anti-affinity", "vms": [f"vm{h}-2", f"vm{other}-3"]})
        hosts.append(host)
        vms += mine
    return {"hosts": hosts, "vms": vms, "rules": rules}


def fleet(n_hosts: int, scenario: str = "calm", seed: int = 1, n_plus: int = 0) -> Json:
    make = mixed_fleet if scenario.startswith("mixed") else uniform_fleet
    return {"schema": "skein.snapshot/1", "seed": seed, **make(n_hosts, scenario, random.Random(seed)),
            "taken_at": "2026-11-24T01:30:00Z" if scenario.endswith("night") else "2026-11-24T12:00:00Z",
            "limits": {"n_plus": n_plus}}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="\n".join(f"  {name:11} {what}" for name, what in SCENARIOS.items()))
    parser.add_argument("hosts", type=int)
    parser.add_argument("scenario", nargs="?", choices=SCENARIOS, default="calm")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--n-plus", type=int, default=0)
    args = parser.parse_args()
    sys.stdout.write(json.dumps(fleet(args.hosts, args.scenario, args.seed, args.n_plus)))


if __name__ == "__main__":
    main()
