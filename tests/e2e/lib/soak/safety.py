"""The checks that run on every sample of the ground truth."""
import time

from cluster import Cluster, Condition
from machines import Json
from verdicts import SAFETY, TRUTH

# An action that the voters confirmed before an order may still begin after it.
GRACE_SECONDS = 10


def established_conditions(cluster: Cluster) -> list[Condition]:
    """Return the conditions that every agent must respect by now."""
    start = time.monotonic() - GRACE_SECONDS * cluster.verdicts.slack
    # A stalled agent or hypervisor continues with what was permitted long ago.
    if cluster.resumed_at > start:
        return []
    return [condition for condition in list(cluster.conditions) if condition.since < start]


def check_vm(cluster: Cluster, before: Json, vm: Json) -> None:
    name, verdicts = vm["name"], cluster.verdicts
    if vm["running"] > 1:
        verdicts.violate(SAFETY, f"{name} runs on {vm['running']} hosts")
    if not vm["running"] and not vm["defined"]:
        verdicts.violate(SAFETY, f"{name} exists on no host")

    if vm["starts"] > before["starts"]:
        verdicts.counts["VM starts"] += 1
        if name not in cluster.may_be_down:
            verdicts.violate(SAFETY, f"{name} was restarted, although no fault or user had stopped it")
        cluster.may_be_down.discard(name)
        cluster.shut_off.discard(name)
    places = [before.get("host"), before.get("moving_to"), *vm["defined"]]
    has_lost_power = any(cluster.machines.hosts[place].power != "on" for place in places if place)
    if not vm["running"] and (has_lost_power or cluster.subjects("shutdown")):
        cluster.may_be_down.add(name)

    if vm.get("moving_to") not in (None, before.get("moving_to")):
        verdicts.counts["migrations seen"] += 1
        for condition in established_conditions(cluster):
            if condition.forbids_migration is not None and condition.forbids_migration(vm):
                verdicts.violate(SAFETY, f"{name} migrates to {vm['moving_to']} despite the {condition.name}")


def check_sample(cluster: Cluster, previous: dict[str, Json]) -> None:
    for name in previous.keys() - cluster.deleted:
        if name in cluster.machines.vms:
            check_vm(cluster, previous[name], cluster.machines.vms[name])
        else:
            cluster.verdicts.violate(SAFETY, f"{name} was deleted")


def check_wake(cluster: Cluster, host: str) -> None:
    for condition in established_conditions(cluster):
        if condition.forbids_wake and host in condition.subjects:
            cluster.verdicts.violate(TRUTH, f"Skein switched {host} on despite its {condition.name}")


def find_stopped_vms(cluster: Cluster) -> str | None:
    stopped = sorted(set(cluster.stopped_vms()) - cluster.may_be_down)
    return f"no fault or user has stopped these VMs, but they do not run: {stopped}" if stopped else None
