"""An operator who knows only the printed remedies."""
import re
import time

from cluster import OPEN_STATES, Cluster
from machines import SPEED, Json
from verdicts import RECOVERY, log

RECOVERY_SECONDS = 180
REST_SECONDS = 10  # longer than the interval between the policies' evaluations
REACTION_SECONDS = 15  # most findings end by themselves
HOT_AIR = ("SKEIN_COOLING_FAILURE", "SKEIN_HOT_INLET")
COMMAND = re.compile(r"\bskein ([a-z].*?)(?=[,;:()]| or | and |$)")
# These remedies are for a host that is meant to be off, VMs that are meant to stay down, and a wrong sensor.
INAPPLICABLE = ("host maintenance", "ha acknowledge", "ha forget", "drain", "recover", "host tag")


def follow_remedy(cluster: Cluster, finding: Json) -> None:
    remedy = finding["remedy"]
    log(f"{finding['code']}: {finding['message']}; remedy: {remedy}")
    host = cluster.machines.hosts.get(finding.get("about", ""))
    if host is not None and re.search(f"on {host.name}, run|check the host|start the agent", remedy):
        cluster.machines.set_power(host, "on")
    if "start the VMs" in remedy:
        for vm in cluster.stopped_vms():
            if host is not None and host.name not in cluster.machines.vms[vm]["defined"]:
                continue
            if not cluster.succeeds(f"vm start --yes {vm}") and "ha" in cluster.features:
                cluster.run(f"ha restart --yes {vm}")
    for command in COMMAND.findall(remedy):
        # A confirmation for a host that runs would be the operator's error.
        is_false_confirmation = command.startswith("ha confirm") and (host is None or host.power in ("on", "booting"))
        if command.startswith(INAPPLICABLE) or is_false_confirmation:
            continue
        if "--yes" in cluster.execute(f"{command} --help", 30).stdout:
            command += " --yes"
        refusal = cluster.run(command).stderr
        if host is not None and f"try: skein drain {host.name}" in refusal:
            cluster.run(f"drain --yes --wait=50 {host.name}")
            cluster.run(f"{command} --wait=50")
            cluster.insist(f"restore --yes {host.name}")


def confirm_lost_hosts(cluster: Cluster) -> None:
    for finding in cluster.findings():
        if finding["code"] == "SKEIN_HOST_LOST":
            follow_remedy(cluster, finding)


def check_recovery(cluster: Cluster) -> bool:
    due: dict[tuple[str, str], float] = {}
    last_problem, last_problem_at = "", time.monotonic()

    def find_problem() -> str | None:
        nonlocal last_problem, last_problem_at
        findings, plans, now = cluster.findings(), cluster.plans(*OPEN_STATES), time.monotonic()
        # A room counts as hot for a long time after its air has cooled.
        is_cooling_down = bool(findings) and not plans and all(finding["code"] in HOT_AIR for finding in findings)
        cluster.machines.control(f"speed {6 * SPEED if is_cooling_down else SPEED}")
        if plans:
            cluster.approve_waiting_plans()
        for finding in findings:
            key = finding["code"], finding["remedy"]
            if now >= due.setdefault(key, now + REACTION_SECONDS):
                due[key] = now + 4 * REACTION_SECONDS
                follow_remedy(cluster, finding)
        problems = list({f["code"]: f"{f['code']} ({f['message']})" for f in findings}.values())
        problems += [f"the {plan['class']} plan {plan['id']} is {plan['state']}" for plan in plans]
        if down := sorted(set(cluster.stopped_vms()) - cluster.shut_off):
            problems.append(f"these VMs are down: {down}")
        if problems:
            last_problem, last_problem_at = "; ".join(problems), now
        return None if now - last_problem_at >= REST_SECONDS else f"no rest: {last_problem}"

    return cluster.verdicts.expect(RECOVERY, RECOVERY_SECONDS, find_problem)
