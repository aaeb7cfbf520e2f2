"""Judge progress: give the cluster feasible work amid whatever the random steps have left behind."""
import json
import time

from cluster import OPEN_STATES, Cluster, Kind, NotApplicable
from faults import HOT_AIR, WARM_AIR, overheat_room, set_air
from machines import SPEED, Host
from verdicts import PROGRESS, log

STALL_SECONDS = 60
WARMING_SECONDS = 90 / SPEED  # longer than one sample of the history
WITHOUT_LEADER = {"SKEIN_NO_PLANNER", "SKEIN_PLANNER_SILENT", "NO_STATUS"}
AFTER_FAILURES = {"SKEIN_BREAKER_OPEN", "SKEIN_BACKING_OFF"}  # these may delay anything but an emergency


def destinations(cluster: Cluster, sources: list[Host]) -> list[Host]:
    restricted = cluster.subjects(Kind.ORDER)
    return [host for host in cluster.members() if host.power in ("on", "standby")
            and host not in sources and host.name not in restricted and host.room not in cluster.hot_rooms]


def movable_vms(cluster: Cluster, sources: list[Host]) -> set[str]:
    vms = set(cluster.machines.vms_on(*sources))
    if vms & cluster.subjects("approval rule") or len(destinations(cluster, sources)) < 2:
        return set()  # an approval rule delays the whole plan
    return vms - cluster.subjects(Kind.ORDER)


def watch(cluster: Cluster, work: str, sources: list[Host], excuses: set[str]) -> None:
    """Wait until the VMs have left. Time counts only while no migration runs, so no other work holds a link."""
    cluster.verdicts.counts["checks of progress"] += 1
    limit = STALL_SECONDS * cluster.verdicts.slack
    began = last_progress = time.monotonic()
    migrations = 0
    while remaining := movable_vms(cluster, sources):
        cluster.approve_waiting_plans()
        codes = {finding["code"] for finding in cluster.findings()}
        now, seen = time.monotonic(), cluster.verdicts.counts["migrations seen"]
        if seen > migrations or cluster.machines.migrations() or codes & excuses:
            last_progress, migrations = now, seen
        if now - last_progress > limit or now - began > 4 * limit:
            plans = [f"{plan['class']} {plan['state']}" for plan in cluster.plans(*OPEN_STATES)]
            cluster.verdicts.violate(PROGRESS, f"{work} stands still with {len(remaining)} VMs left; "
                                               f"open plans: {plans}; health: {sorted(codes) or 'OK'}")
            cluster.describe()
            return
        time.sleep(3)
    log(f"{work} took {time.monotonic() - began:.0f} s")


def pick_source(cluster: Cluster, hosts: list[Host]) -> Host:
    """Prefer a host with VMs that another plan has named."""
    planned = {vm for plan in cluster.plans(*OPEN_STATES) for vm in plan["vms"]}
    return cluster.pick([host for host in hosts if planned.intersection(cluster.machines.vms_on(host))] or hosts)


def probe_drain(cluster: Cluster) -> None:
    # A user who pauses a drain's plan wants that drain to wait.
    excluded = cluster.subjects("cordon", "maintenance")
    if cluster.subjects("pause"):
        excluded |= cluster.subjects("drain")
    # The paused plan also outlives a restore that a new drain follows at once.
    paused = {vm for plan in cluster.plans("PAUSED") if plan["class"] == "drain" for vm in plan["vms"]}
    excluded |= {host.name for host in cluster.members() if paused.intersection(cluster.machines.vms_on(host))}
    host = pick_source(cluster, [host for host in cluster.members()
                                 if host.name not in excluded and movable_vms(cluster, [host])])
    cluster.begin(Kind.ORDER, "drain", [host.name], lambda: cluster.insist(f"restore --yes {host.name}"))
    cluster.run(f"drain --yes {host.name}", timeout=10)  # the command also waits for the first plan
    if f'"{host.name}"' in json.dumps(cluster.query("drain --list")):
        watch(cluster, f"the drain of {host.name}", [host], WITHOUT_LEADER | AFTER_FAILURES)


def probe_evacuation(cluster: Cluster) -> None:
    if "thermal_relief" not in cluster.features:
        raise NotApplicable
    rooms: dict[str, list[Host]] = {}
    for host in cluster.members():
        rooms.setdefault(host.room, []).append(host)
    # One sensor alone does not prove a cooling failure.
    feasible = [room for room, hosts in rooms.items()
                if sum(host.power == "on" for host in hosts) > 1 and movable_vms(cluster, hosts)]
    room = pick_source(cluster, [host for room in feasible for host in rooms[room]]).room
    # Air below its limit is hot only if it has risen, and the leader's history may have begun a moment ago.
    failure = overheat_room(cluster, room, WARM_AIR)
    time.sleep(WARMING_SECONDS)
    set_air(cluster, room, HOT_AIR)
    watch(cluster, f"the evacuation of {room}", rooms[room], WITHOUT_LEADER)
    cluster.end(failure)


def check_progress(cluster: Cluster) -> None:
    # Users' orders must leave a source and two destinations.
    for condition in list(cluster.conditions):
        if condition.name in ("drain", "cordon", "maintenance") and len(destinations(cluster, [])) < 3:
            cluster.end(condition)
    for probe in cluster.random.sample([probe_drain, probe_evacuation], 2):
        try:
            probe(cluster)
        except NotApplicable:
            log(f"{probe.__name__} is not feasible")
