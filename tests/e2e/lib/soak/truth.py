"""Compare what Skein reports with the ground truth and with the orders that it has accepted."""
from cluster import Cluster
from verdicts import TRUTH


def find_wrong_host(cluster: Cluster) -> str | None:
    states = cluster.host_states()
    for host in cluster.members():
        state = states.get(host.name)
        is_wrong = (state == "up" and host.power != "on") or (state == "standby" and host.power != "standby")
        if state is None or is_wrong:
            return f"{host.name} is {host.power}, but the host list shows it as {state or 'absent'}"
    return None


def find_wrong_vm(cluster: Cluster) -> str | None:
    listed = {(vm["name"], vm["host"]) for vm in cluster.query("vm list").get("vms", [])}
    for name, vm in cluster.machines.vms.items():
        if vm["running"] and "moving_to" not in vm and (name, vm["host"]) not in listed:
            return f"{name} runs on {vm['host']}, but is not listed there"
    return None


def find_false_health(cluster: Cluster) -> str | None:
    failed = {host.name for host in cluster.members() if host.power == "off"} - cluster.subjects("maintenance")
    return f"the health is OK, although {sorted(failed)} lost power" if failed and not cluster.findings() else None


def find_ineffective_order(cluster: Cluster) -> str | None:
    for condition in cluster.conditions:
        if condition.is_in_effect is not None and not condition.is_in_effect():
            return f"the order '{condition.name}' for {condition.subjects} succeeded, but is not in effect"
    return None


def check_truth(cluster: Cluster) -> None:
    for find_problem in (find_wrong_host, find_wrong_vm, find_false_health, find_ineffective_order):
        if not cluster.verdicts.expect(TRUTH, 60, lambda: find_problem(cluster)):
            cluster.describe()
