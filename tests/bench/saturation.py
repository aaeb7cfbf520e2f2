#!/usr/bin/env -S python3 -B
"""Run real agents with power saving for days, and measure how long hosts stay saturated while others are in standby.

Only the simulator's ground truth is read. Agents need real time to observe and to plan, so the simulation slows down
while a host is saturated. The exit status is 1 if a saturation lasts too long, or if no host has entered standby.
"""
import argparse
import datetime
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from fleet import Json

SIM = pathlib.Path(__file__).resolve().parents[2] / "deploy/sim"
VMS_PER_HOST = 8
ROOMS = 3
SATURATED = 0.95  # of a host's cores
SLOW_SPEED = 20
LIMIT_MINUTES = 20  # to notice the load, to boot a host, and to migrate VMs to it
REPORT_MINUTES = 120


def sim(*arguments: object) -> str:
    return subprocess.run([SIM, *map(str, arguments)], check=True, stdout=subprocess.PIPE, text=True).stdout


def start_cluster(root: pathlib.Path, options: argparse.Namespace) -> None:
    cluster = root / "dc1"
    os.environ.update(SKEIN_SIM_ROOT=str(root), SKEIN_SIM=cluster.name, SKEIN_KEY=f"{cluster}/people/admin.key")
    sim("up", "--hosts", options.hosts, "--guests", VMS_PER_HOST * options.hosts, "--seed", options.seed,
        "--world", f"--rooms={ROOMS}", "--speed", options.speed, "--voters", 3, "--power")

    # All agents share this machine's CPUs, so the default timeout would cause elections.
    sim("agent", "stop")
    for path in cluster.glob("hosts/*/agent.conf"):
        path.write_text(path.read_text().replace("election_timeout_ms = 500;", "election_timeout_ms = 4000;"))
    sim("agent", "start")

    host = sample()[2][0]["name"]  # a voter, which never enters standby
    sim("skein", host, "roster", "set", "--directory", cluster / "pki", "--one-person", "yes")
    sim("skein", host, "cert", "publish", "--directory", cluster / "pki")
    subprocess.run([SIM, "skein", host, "power", "enable", "--yes", "--zone", "UTC"], check=True)


def sample() -> tuple[float, str, list[Json]]:
    """Return the simulated time in minutes and as text, and the hosts."""
    world = json.loads(sim("ctl", "status", "-o", "json"))
    return datetime.datetime.fromisoformat(world["at"]).timestamp() / 60, world["at"][:16], world["hosts"]


def load(host: Json) -> float:
    return float(host["used_cores"] / host["cores"])


def measure(options: argparse.Namespace) -> int:
    previous = next_report = sample()[0]
    end = previous + options.days * 24 * 60
    since: dict[str, float] = {}  # for each saturated host, the last sample in which it was not saturated
    durations: list[float] = []
    speed = most_in_standby = 0
    while previous < end:
        now, clock, hosts = sample()
        in_standby = sum(host["power"] == "standby" for host in hosts)
        most_in_standby = max(most_in_standby, in_standby)
        saturated = {host["name"] for host in hosts if load(host) >= SATURATED}
        # Any host in standby is assumed to be of help. Its wake-up does not end the saturation.
        if in_standby:
            since = dict.fromkeys(saturated, previous) | since
        for name in [name for name in since if name not in saturated or now >= end]:
            durations.append(now - since.pop(name))
            print(f"{clock}  {name} was saturated for {durations[-1]:.1f} min", flush=True)
        if now >= next_report:
            next_report += REPORT_MINUTES
            print(f"{clock}  {in_standby} hosts in standby, the busiest at {max(map(load, hosts)):.0%}", flush=True)

        # A saturation that has exceeded the limit must not prolong the run.
        is_measuring = any(now - began <= LIMIT_MINUTES for began in since.values())
        wanted_speed = SLOW_SPEED if is_measuring else options.speed
        if speed != wanted_speed:
            speed = wanted_speed
            sim("ctl", "speed", speed)
        previous = now
        time.sleep(0.5)

    longest = max(durations, default=0)
    print(f"{len(durations)} saturations, the longest {longest:.1f} min; up to {most_in_standby} hosts in standby")
    return 0 if most_in_standby > 0 and longest <= LIMIT_MINUTES else 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hosts", type=int, default=30)
    parser.add_argument("--days", type=float, default=4)
    parser.add_argument("--seed", type=int, default=1, help="selects the fleet and its load")
    parser.add_argument("--speed", type=int, default=200, help="simulated seconds per second, without saturation")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as root:
        try:
            start_cluster(pathlib.Path(root), options)
            return measure(options)
        finally:
            sim("down")


if __name__ == "__main__":
    sys.exit(main())
