"""The faults. Each function draws its target, and leaves a condition if the fault lasts."""
import signal
import time

from cluster import Cluster, Condition, Kind, NotApplicable
from machines import Host
from verdicts import log, wait_for

WARM_AIR, HOT_AIR = "33", "39"  # Celsius; the limit is 42


def pick_victim(cluster: Cluster) -> Host:
    """Prefer a host that has something to lose: one end of a migration, or the leader."""
    machines = cluster.machines
    role = cluster.pick(["host", "host", "moving_to", "moving_to", "leader", "any"])
    preferred = []
    if role == "leader":
        preferred = [cluster.leader()]
    elif role != "any":
        preferred = [vm.get(role) for vm in machines.migrations()]
    spared = cluster.subjects(Kind.DISTURBANCE, "removal")
    hosts = [host for host in machines.hosts_with_power("on") if host.name not in spared]
    return cluster.pick_host([host for host in hosts if host.name in preferred] or hosts)


def inject(cluster: Cluster, command: str, target: str, value: str, normal: str) -> None:
    cluster.machines.control(f"{command} {target} {value}")
    cluster.begin(Kind.DISTURBANCE, f"{command} {value}", [target],
                  lambda: cluster.machines.control(f"{command} {target} {normal}"))


def partition(cluster: Cluster) -> None:
    """Cut off a host or its room: completely, in one direction, or from only some of the other hosts."""
    cluster.end_all("partition")
    victim = pick_victim(cluster)
    hosts = list(cluster.machines.hosts.values())
    inside = cluster.pick([[victim], [host for host in hosts if host.room == victim.room]])
    outside = [host for host in hosts if host not in inside]
    shape = cluster.pick(["complete", "complete", "one-way", "partial"])
    if shape == "partial":
        outside = cluster.random.sample(outside, (len(outside) + 1) // 2)
    paths = [(a, b) for a in inside for b in outside]
    if shape != "one-way":
        paths += [(b, a) for a, b in paths]

    def set_paths(is_open: bool) -> None:
        for source, destination in paths:
            cluster.machines.set_path(source, destination, is_open)

    set_paths(False)
    cluster.begin(Kind.DISTURBANCE, "partition", [host.name for host in inside], lambda: set_paths(True))
    log(f"the partition is {shape}, from {' '.join(host.name for host in outside)}")
    time.sleep(8)  # long enough for the agents to notice


def power_failure(cluster: Cluster) -> None:
    if cluster.subjects("power failure"):
        raise NotApplicable  # two dead voters would leave nothing to judge
    host = pick_victim(cluster)
    cluster.machines.set_power(host, "off")
    cluster.begin(Kind.DAMAGE, "power failure", [host.name], lambda: cluster.machines.set_power(host, "on"))


def reset(cluster: Cluster) -> None:
    host = pick_victim(cluster)
    log(f"{host.name} resets")
    cluster.machines.set_power(host, "off")
    cluster.machines.set_power(host, "on")


def power_button(cluster: Cluster) -> None:
    host = cluster.pick_host(cluster.machines.hosts_with_power("standby"))
    log(f"somebody switches {host.name} on")
    cluster.machines.set_power(host, "on")


def agent_outage(cluster: Cluster) -> None:
    host = pick_victim(cluster)
    host.is_agent_enabled = False
    cluster.machines.stop_agent(host, cluster.pick([signal.SIGKILL, signal.SIGTERM]))
    cluster.begin(Kind.DISTURBANCE, "agent outage", [host.name], lambda: setattr(host, "is_agent_enabled", True))


def agent_stall(cluster: Cluster) -> None:
    host = pick_victim(cluster)
    cluster.machines.signal_agent(host, signal.SIGSTOP)
    cluster.begin(Kind.DISTURBANCE, "agent stall", [host.name],
                  lambda: cluster.machines.signal_agent(host, signal.SIGCONT))


def restart_agents(cluster: Cluster) -> None:
    log("all agents restart")
    with cluster.machines.lock:
        for host in cluster.members():
            cluster.machines.stop_agent(host, signal.SIGKILL)
    wait_for(20, cluster.leader, pause=3)


def clock_step(cluster: Cluster) -> None:
    if not cluster.machines.faketime:
        raise NotApplicable
    host = pick_victim(cluster)
    offset = cluster.pick([-3600, -20, 20, 3600])
    cluster.machines.set_clock(host, offset)
    cluster.begin(Kind.DISTURBANCE, f"clock {offset:+} s", [host.name], lambda: cluster.machines.set_clock(host, 0))


def broken_bmc(cluster: Cluster) -> None:
    host = cluster.pick_host(cluster.machines.hosts_with_power("standby"))
    marker = host.directory / cluster.pick(["bmc.fails", "bmc.ignores"])
    marker.touch()
    cluster.begin(Kind.DISTURBANCE, marker.name, [host.name], lambda: marker.unlink(missing_ok=True))


def host_fault(cluster: Cluster) -> None:
    command, value, normal = cluster.pick([("hang", "on", "off"), ("link", "down", "up"), ("link", "100", "2000"),
                                           ("lose-events", "on", "off"), ("fan", "0.3", "1"), ("heat", "92", "auto")])
    inject(cluster, command, pick_victim(cluster).name, value, normal)


def set_vms_of_host(cluster: Cluster, command: str, value: str, normal: str) -> None:
    vms = cluster.machines.vms_on(pick_victim(cluster))

    def set_all(setting: str) -> None:
        for vm in vms:
            cluster.machines.control(f"{command} {vm} {setting}")

    set_all(value)
    cluster.begin(Kind.DISTURBANCE, f"{command} {value}", vms, lambda: set_all(normal))


def failing_migrations(cluster: Cluster) -> None:
    set_vms_of_host(cluster, "fate", cluster.pick(["fail", "error-after-success", "success-without-move"]), "none")


def load_spike(cluster: Cluster) -> None:
    set_vms_of_host(cluster, "load", "4", "auto")


def set_air(cluster: Cluster, room: str, celsius: str) -> None:
    for host in cluster.machines.hosts.values():
        if host.room == room:
            cluster.machines.control(f"heat {host.name} {celsius} --inlet")


def overheat_room(cluster: Cluster, room: str, celsius: str = HOT_AIR) -> Condition:
    """Set the air directly, because a room without cooling needs longer than a round to get hot."""
    set_air(cluster, room, celsius)
    cluster.hot_rooms.add(room)
    return cluster.begin(Kind.DISTURBANCE, "hot air", [room], lambda: set_air(cluster, room, "auto"))


def cooling_failure(cluster: Cluster) -> None:
    overheat_room(cluster, pick_victim(cluster).room)


# The relative frequency of each fault.
FAULTS = {partition: 2, power_failure: 4, reset: 2, power_button: 3, agent_outage: 3, agent_stall: 1, restart_agents: 2,
          clock_step: 2, broken_bmc: 2, host_fault: 3, failing_migrations: 1, load_spike: 2, cooling_failure: 1}
