"""Create the cluster of a seed."""
import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster
from machines import Host, Json
from verdicts import wait_for

POLICY_DIRECTORY = Path(__file__).resolve().parents[4] / "policies"
POLICIES = ("maintenance_drain", "thermal_relief", "balance", "enforce_rules", "night_consolidation")
FEATURES = ("ha", "standby", *POLICIES)
FIRST_VOTERS = ["hv1", "hv2", "hv3"]
VMS_PER_HOST = 3


def make_snapshot(cluster: Cluster) -> Json:
    """Any two hosts can hold all VMs, so capacity is never a reason to wait.

    The VMs begin on the voters, because the other hosts must be empty for their wake tests.
    """
    n_vms = VMS_PER_HOST * len(cluster.members())
    hosts = [{"name": host.name, "state": "up", "failure_domain": f"{host.room}/{host.name}",
              "cpu": {"cores": n_vms, "overcommit": 16}, "memory": {"total_mib": 8192 * n_vms},
              "migration_mbps": 2000, "power": {"wake_seconds": 30},
              "temperature": {"inlet_celsius": 22, "inlet_max_celsius": 42}}
             for host in cluster.members()]
    vms = [{"name": f"vm{n}", "uuid": f"50a40000-0000-4000-8000-{n:012}", "host": cluster.pick(FIRST_VOTERS),
            "state": "running", "persistent": True, "vcpus": 4, "cpu_used_cores": 0.4, "dirty_mib_s": 1,
            "memory_mib": cluster.pick([1024, 2048, 4096])} for n in range(1, n_vms + 1)]
    night = time.strftime("%Y-%m-%dT22:30:00Z", time.gmtime())
    return {"schema": "skein.snapshot/1", "taken_at": night, "hosts": hosts, "vms": vms}


def require(what: str, condition: Callable[[], object]) -> None:
    if not wait_for(300, condition, pause=2):
        raise RuntimeError(f"the set-up timed out: {what}")


def require_success(cluster: Cluster, command: str) -> None:
    require(command, lambda: cluster.succeeds(command, timeout=150))


def install_host(cluster: Cluster, host: Host, voters: list[str]) -> None:
    host.directory.mkdir(exist_ok=True)
    require_success(cluster, f"cert issue --directory pki --host {host.name} --agent-only --out {host.name}/pki")
    seeds = [f"{other.address}:7440" for other in cluster.machines.hosts.values()]
    (host.directory / "agent.conf").write_text(f"""
cluster = "soak";
host = "{host.name}";
failure_domain = "{host.room}/{host.name}";
state_dir = "{host.directory}/state";
hypervisor = "sim:{cluster.directory}/world.sock";
mesh = {{ listen = "{host.address}:7440"; seeds = {json.dumps(seeds)}; }};
api = {{ socket = "{host.directory}/agent.sock"; }};
tls = {{ directory = "{host.directory}/pki/skein"; }};
raft = {{ voters = {json.dumps(voters)}; wanted = 3; election_timeout_ms = 2000; replace_after_s = 60; }};
sensors = {{ source = "none"; bmc = "off"; }};
fence = {{ directory = "{host.directory}/fence"; }};
capacity = {{ cpu_overcommit = 16; }};
migration = {{ link_mbps = 2000; }};
limits = {{ moves_per_hour = 1000; min_up_s = 300; }};
policies = {{ directory = "{POLICY_DIRECTORY}"; active = []; evaluate_interval_s = 8; }};
power = {{ driver = "command"; command = "{cluster.directory}/power"; }};
gates = {{ hooks = "{cluster.directory}/hooks"; }};
""")


def write_script(path: Path, *lines: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(["#!/bin/sh -e", *lines, ""]))
    path.chmod(0o755)


def install(cluster: Cluster) -> None:
    directory = cluster.directory
    write_script(directory / "power", f'cd "{directory}/$2"',
                 '[ "$1" != wake ] || [ ! -e bmc.fails ]',
                 '[ "$1" = wake ] && [ -e bmc.ignores ] || : >"request.$1"')
    write_script(directory / "hooks/roll/update", "sleep 1")
    write_script(directory / "hooks/roll/reboot", f'"{directory}/power" reboot "$SKEIN_HOST"')
    snapshot = directory / "snapshot.json"
    snapshot.write_text(json.dumps(make_snapshot(cluster)))
    require_success(cluster, "init --cluster soak --directory pki")
    require_success(cluster, "roster set --directory pki --one-person yes")
    for host in cluster.members():
        install_host(cluster, host, FIRST_VOTERS)
    cluster.machines.start(snapshot)
    require("a leader", cluster.leader)
    require("all hosts", lambda: list(cluster.host_states().values()).count("up") == len(cluster.members()))
    require("all VMs", lambda: len(cluster.query("vm list").get("vms", [])) == len(cluster.machines.vms))

    if "standby" in cluster.features:
        drills = [f"host drill --yes --wait=120 {host.name}" for host in cluster.members()[len(FIRST_VOTERS):]]
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda drill: cluster.run(drill, timeout=150), drills))
    if "ha" in cluster.features:
        require_success(cluster, "ha enable --yes")
    for policy in POLICIES:
        if policy in cluster.features:
            require_success(cluster, f"policy auto --yes --moves-per-hour 1000 {policy}")
