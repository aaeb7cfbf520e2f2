"""Random basic policies run beside the shipped ones on random fleets, at a constant load.

They must settle or be reported, and must harm no host if a permitted alternative exists. The test applies the
migrations to a model of its own. Usage: settling.py SKEIN [FIRST_SEED LAST_SEED]
"""
import collections
import copy
import json
import random
import subprocess
import sys
import tempfile
from typing import Any

Record = dict[str, Any]

HOURS = 10
QUIET_AFTER_HOURS = 7
MAX_CELSIUS = 95
PREFERENCES = [
    'host.tags.kind == vm.tags.kind',
    'host.name == "h0" and 50',
    '#host.vms',
    '-host.vms:count{ tags = { kind = vm.tags.kind } }',
    'host.vms:count{ tags = { kind = vm.tags.kind } }',
    '(host.temp.cpu or 0) / 5',
    '-(host:history("cpu.util"):avg("30m") or 50) / 10',
    'host.external.missing + 1',
]


class Fleet:
    def __init__(self, seed: int) -> None:
        dice = random.Random(seed)
        self.seed = seed
        self.hosts: dict[str, Record] = {
            f"h{i}": dict(cores=dice.choice([16, 16, 24]), mib=dice.choice([65536, 131072]), kind=dice.choice("ab"),
                          celsius_per_watt=dice.choice([0.15, 0.15, 0.34])) for i in range(dice.randint(4, 6))}
        self.vms: dict[str, Record] = {}
        for host in self.hosts:
            for _ in range(dice.randint(2, 5)):
                self.vms[f"v{len(self.vms)}"] = dict(host=host, cores=dice.choice([0.5, 1, 2, 3]),
                                                     kind=dice.choice("ab"), mib=dice.choice([4096, 8192, 12288]))
        self.hooks = [f"function P.prefer(c, vm, host) return {text} end"
                      for text in dice.sample(PREFERENCES, dice.randint(1, 2))]
        self.refused = dice.choice([None, "h0", "h2"])
        self.most_vms = dice.choice([6, 99, 99])
        self.hooks[0] += '\nfunction P.allow(c, vm, host) '
        self.hooks[0] += f'return vm.tags.kind ~= "a" or host.name ~= "{self.refused}" end'
        self.hooks[-1] += f"\nfunction P.limits() return {{ max = {self.most_vms} }} end"
        if dice.random() < 0.4:
            self.hooks.append('function P.plan(c) for _, vm in ipairs(c.vms:where{ tags = { kind = "b" } }) do '
                              'c:move(vm, "h3") end end')
        self.shipped = ["balance", "thermal_relief"] + dice.choice([[], [], ["night_consolidation"]])

    def on(self, host: str) -> list[Record]:
        return [vm for vm in self.vms.values() if vm["host"] == host]

    def measure(self, name: str, *arrivals: Record) -> tuple[float, float, float, float]:
        """Returns the shares of CPU and memory in use, the power and the temperature."""
        host, vms = self.hosts[name], self.on(name) + list(arrivals)
        cpu = sum(vm["cores"] for vm in vms) / host["cores"]
        watts = 120 + 160 * min(cpu, 1)
        return cpu, sum(vm["mib"] for vm in vms) / host["mib"], watts, 22 + watts * host["celsius_per_watt"]

    def is_harmed(self, host: str) -> bool:
        cpu, memory, _, celsius = self.measure(host)
        return cpu > 1 or memory > 1 or celsius > MAX_CELSIUS

    def has_alternative(self, vm: Record, lost: str = "") -> bool:
        for host in self.hosts.keys() - {vm["host"], lost}:
            cpu, memory, _, celsius = self.measure(host, vm)
            is_permitted = (vm["kind"], host) != ("a", self.refused) and len(self.on(host)) < self.most_vms
            if is_permitted and cpu <= 0.8 and memory <= 0.85 and celsius <= MAX_CELSIUS - 20:
                return True
        return False

    def snapshot(self) -> Record:
        hosts = []
        for name, host in self.hosts.items():
            cpu, memory, watts, celsius = self.measure(name)
            hosts.append(dict(
                name=name, state="up", tags=dict(kind=host["kind"]), migration_mbps=10000,
                cpu=dict(cores=host["cores"], overcommit=8, used_cores=round(cpu * host["cores"], 3)),
                memory=dict(total_mib=host["mib"], used_mib=round(memory * host["mib"])),
                power=dict(watts=round(watts, 3), curve_watts=list(range(120, 281, 16)),
                           can_wake=True, standby_allowed=True),
                temperature=dict(inlet_celsius=22, cpu_celsius=round(celsius, 3), cpu_max_celsius=MAX_CELSIUS)))
        vms = [dict(name=name, host=vm["host"], state="running", vcpus=4, cpu_used_cores=vm["cores"],
                    memory_mib=vm["mib"], memory_used_mib=vm["mib"], dirty_mib_s=1, tags=dict(kind=vm["kind"]))
               for name, vm in self.vms.items()]
        guards = [dict(name=f"p{i}", source=f'local P = policy {{ name = "p{i}", api = 2 }}\n{text}')
                  for i, text in enumerate(self.hooks)]
        return dict(schema="skein.snapshot/1", taken_at="2026-11-24T19:00:00Z", seed=self.seed,
                    hosts=hosts, vms=vms, guards=guards)

    def ask(self, *arguments: str) -> Any:
        with tempfile.NamedTemporaryFile("w") as file:
            json.dump(self.snapshot(), file)
            file.flush()
            done = subprocess.run([sys.argv[1], *arguments, "--snapshot", file.name, "-o", "json"],
                                  capture_output=True, text=True)
        assert done.returncode in (0, 1) and done.stdout, done.stderr
        return json.loads(done.stdout)

    def apply(self, moves: list[Record], lost: str = "") -> None:
        for move in moves:
            self.vms[move["vm"]]["host"] = move["to"]
        for move in moves:
            vm = self.vms[move["vm"]]
            assert not (self.is_harmed(vm["host"]) and self.has_alternative(vm, lost)), f"{move} harms its destination"


def check_evacuation(fleet: Fleet, option: str) -> None:
    body = fleet.ask("plan", "make", option, "h1")["body"]
    fleet.apply([action for step in body["steps"] for action in step["actions"]], lost="h1")
    assert not any(fleet.has_alternative(vm) for vm in fleet.on("h1")), f"{option} leaves a VM behind"


def check_settling(fleet: Fleet) -> Any:
    report = fleet.ask("policy", "check", "--duration", f"{HOURS}h", *fleet.shipped)[0]["settling"]
    rounds = collections.defaultdict(list)
    for move in report["moves"]:
        rounds[move["minute"] // 10].append(move)
    for moves in rounds.values():
        fleet.apply(moves)
    for host in filter(fleet.is_harmed, fleet.hosts):
        assert not any(map(fleet.has_alternative, fleet.on(host))), f"{host} stays harmed"
    late = [move for move in report["moves"] if move["minute"] >= QUIET_AFTER_HOURS * 60]
    assert not (report["settles"] and late), f"unreported migrations: {late}"
    return report


def main() -> bool:
    first, last = map(int, sys.argv[2:] or ["1", "8"])
    counts: collections.Counter[str] = collections.Counter()
    for seed in range(first, last + 1):
        fleet = Fleet(seed)
        try:
            for option in "--drain", "--fail":
                check_evacuation(copy.deepcopy(fleet), option)
            report = check_settling(fleet)
            counts["settled" if report["settles"] else "reported"] += 1
            counts["migrations"] += len(report["moves"])
            print(f"seed {seed}: {len(report['moves'])} migrations", *report["conflicts"], sep="; ")
        except AssertionError as error:
            print(f"FAILED: seed {seed}: {error}", *fleet.hooks, sep="\n  ")
            counts["failed"] += 1
    print(dict(counts))
    return counts["failed"] > 0 or counts["settled"] <= counts["reported"] or counts["migrations"] == 0


if __name__ == "__main__":
    sys.exit(main())
