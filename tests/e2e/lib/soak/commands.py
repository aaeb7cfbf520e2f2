"""What users do. Skein may refuse any command, but a command that succeeds must have its effect.

An order is taken back even if its command failed, because a command that times out may have been applied.
"""
import json
import shutil
import signal
import time
from collections.abc import Callable

from cluster import OPEN_STATES, Cluster, Condition, Kind, NotApplicable
from install import POLICIES, install_host
from machines import Host, Json
from verdicts import TRUTH, log, wait_for


def free_hosts(cluster: Cluster, *powers: str) -> list[Host]:
    """Return the hosts without an order, so that no order replaces another."""
    taken = cluster.subjects(Kind.ORDER, Kind.STOP)
    return [host for host in cluster.members() if host.power in powers and host.name not in taken]


def pick_vm(cluster: Cluster) -> str:
    taken = cluster.subjects(Kind.ORDER)
    return cluster.pick(name for name, vm in cluster.machines.vms.items() if vm["running"] and name not in taken)


def give_order(cluster: Cluster, kind: Kind, name: str, subjects: list[str], command: str,
               undo: str) -> Condition | None:
    """Return the order's condition if the command succeeded."""
    has_succeeded = cluster.succeeds(command)
    condition = cluster.begin(kind, name, subjects, lambda: cluster.insist(undo))
    return condition if has_succeeded else None


def check_effect(cluster: Cluster, command: str, has_effect: Callable[[], object]) -> None:
    def find_problem() -> str | None:
        cluster.machines.sample()
        return None if has_effect() else f"'skein {command}' succeeded without its effect"
    cluster.verdicts.expect(TRUTH, 3, find_problem)


def request(cluster: Cluster, command: str, has_effect: Callable[[], object]) -> None:
    """Either wait for the work and check it, or let it overlap with the next steps."""
    if cluster.wants_overlap:
        cluster.run(f"{command} --yes", timeout=20)
        cluster.approve_waiting_plans()
    elif cluster.succeeds(f"{command} --yes --wait=25"):
        check_effect(cluster, command, has_effect)


def migrate(cluster: Cluster) -> None:
    vm = pick_vm(cluster)
    host = cluster.pick_host(host for host in cluster.machines.hosts_with_power("on")
                             if vm not in cluster.machines.vms_on(host))
    request(cluster, f"migrate {vm} {host.name}", lambda: vm in cluster.machines.vms_on(host))


def drain(cluster: Cluster) -> None:
    if len(free_hosts(cluster, "on")) < 3:
        raise NotApplicable
    host = cluster.pick_host(host for host in free_hosts(cluster, "on") if cluster.machines.vms_on(host))
    undo = f"restore --yes {cluster.pick(['', '--no-return '])}{host.name}"
    cluster.begin(Kind.ORDER, "drain", [host.name], lambda: cluster.insist(undo))
    options = cluster.pick(["", "--concurrency 1 "])
    request(cluster, f"drain {options}{host.name}", lambda: not cluster.machines.vms_on(host))


def cordon(cluster: Cluster) -> None:
    name = cluster.pick_host(free_hosts(cluster, "on")).name
    if order := give_order(cluster, Kind.ORDER, "cordon", [name], f"cordon --yes {name}", f"uncordon --yes {name}"):
        order.forbids_migration = lambda vm: bool(vm["moving_to"] == name)
        order.is_in_effect = lambda: f'"{name}"' in json.dumps(cluster.query("drain --list"))


def maintenance(cluster: Cluster) -> None:
    hosts = free_hosts(cluster, "on", "standby", "off")
    name = cluster.pick_host(host for host in hosts if not cluster.machines.vms_on(host)).name
    if order := give_order(cluster, Kind.ORDER, "maintenance", [name], f"host maintenance --force --yes {name}",
                           f"restore --yes {name}"):
        order.forbids_migration = lambda vm: bool(vm["moving_to"] == name)
        order.forbids_wake = True


def freeze(cluster: Cluster) -> None:
    if cluster.subjects("freeze"):
        raise NotApplicable
    command = "freeze --yes --for 1d --reason soak" + cluster.pick(["", " --keep-ha"])
    if order := give_order(cluster, Kind.STOP, "freeze", ["cluster"], command, "unfreeze --yes"):
        order.forbids_migration = lambda vm: True


def hold(cluster: Cluster) -> None:
    vm = pick_vm(cluster)
    if order := give_order(cluster, Kind.ORDER, "hold", [vm], f"vm hold --yes --for 1d --reason soak {vm}",
                           f"vm release --yes {vm}"):
        order.is_in_effect = lambda: f'"{vm}"' in json.dumps(cluster.query("vm hold --list"))


def placement_rule(cluster: Cluster) -> None:
    name = pick_vm(cluster)
    hosts = [host.name for host in cluster.random.sample(cluster.members(), 2)]
    command = f"rule add --yes --type run-on --vms {name} --hosts {','.join(hosts)} pin-{name}"
    if order := give_order(cluster, Kind.ORDER, "rule", [name], command, f"rule remove --yes pin-{name}"):
        order.forbids_migration = lambda vm: vm["name"] == name and vm["moving_to"] not in hosts
        order.is_in_effect = lambda: f'"pin-{name}"' in json.dumps(cluster.query("rule list"))


def approval_rule(cluster: Cluster) -> None:
    """Make the plans of one class, or those with one VM, wait for a window or rest after a canary."""
    if cluster.subjects("approval rule"):
        raise NotApplicable
    vm = pick_vm(cluster)
    hour = (time.gmtime().tm_hour + 12) % 24
    delays: list[Json] = [{"windows": [f"mon-sun {hour:02}:00-{hour:02}:30"]}, {"canary": 1, "soak_seconds": 3600}]
    subject = cluster.pick([vm, vm, "optimise", "restore"])
    scope: Json = {"classes": [subject]}
    if subject == vm:
        cluster.run(f"vm tag --yes {vm} name={vm}")
        cluster.last_host = cluster.machines.hosts.get(cluster.machines.vms[vm].get("host", ""), cluster.last_host)
        scope = {"tags": {"name": vm}}

    def publish(*rules: object) -> None:
        (cluster.directory / "gates.json").write_text(json.dumps(rules))
        cluster.run("roster set --directory pki --gates gates.json")
        # The command times out while a host is off, but the hosts that have the roster pass it on.
        wait_for(30, lambda: "UNAVAILABLE" not in cluster.run("cert publish --directory pki --wait 1").stderr, pause=3)

    publish(dict(scope, name="careful", **cluster.pick(delays)))
    cluster.begin(Kind.ORDER, "approval rule", [subject], publish)


def approve(cluster: Cluster) -> None:
    cluster.run(f"plan approve --yes {cluster.pick(cluster.plans('PENDING_APPROVAL'))['id']}")


def pause_plan(cluster: Cluster) -> None:
    plan = cluster.pick(plan for plan in cluster.plans("ONGOING") if plan["vms"])["id"]
    give_order(cluster, Kind.ORDER, "pause", [plan], f"plan pause --yes {plan}", f"plan resume --yes {plan}")


def cancel_plan(cluster: Cluster) -> None:
    plan = cluster.pick(cluster.plans(*OPEN_STATES))["id"]
    command = f"plan cancel --yes {plan}"
    if cluster.succeeds(command):
        check_effect(cluster, command, lambda: all(p["id"] != plan for p in cluster.plans("APPROVED", "ONGOING")))


def roll_back(cluster: Cluster) -> None:
    plans = [plan for plan in cluster.plans("SUCCEEDED", "PARTIAL") if plan["vms"]]
    cluster.run(f"plan rollback --yes {cluster.pick(plans[:3])['id']}")


def suspend_automation(cluster: Cluster) -> None:
    policy = cluster.pick(policy for policy in POLICIES if policy in cluster.features)
    command, undo = cluster.pick([("pause", "resume"), (f"manual {policy}", f"auto --moves-per-hour 1000 {policy}")])
    give_order(cluster, Kind.STOP, "no automation", [], f"policy {command} --yes", f"policy {undo} --yes")


def standby(cluster: Cluster) -> None:
    if "standby" not in cluster.features:
        raise NotApplicable
    voters = cluster.voters()
    host = cluster.pick_host(host for host in free_hosts(cluster, "on")
                             if host.name not in voters and not cluster.machines.vms_on(host))
    boots = host.boots
    request(cluster, f"host standby {host.name}", lambda: host.boots > boots)


def wake(cluster: Cluster) -> None:
    host = cluster.pick_host(free_hosts(cluster, "standby"))
    request(cluster, f"host wake {host.name}", lambda: host.power == "on")


def more_voters(cluster: Cluster) -> None:
    if len(cluster.members()) < 6 or cluster.subjects("five voters"):
        raise NotApplicable
    if order := give_order(cluster, Kind.ORDER, "five voters", ["voters"], "config set --yes raft.wanted 5",
                           "config set --yes raft.wanted 3"):
        # Skein may be unable to comply, but not silently.
        order.is_in_effect = lambda: len(cluster.voters()) == 5 or bool(cluster.findings())


def rolling_update(cluster: Cluster) -> None:
    if cluster.subjects("roll"):
        raise NotApplicable
    names = sorted({cluster.pick_host(free_hosts(cluster, "on", "standby")).name for _ in range(2)})

    def cancel() -> None:
        cluster.insist("roll cancel --yes")
        for name in names:
            cluster.insist(f"restore --force --yes {name}")

    cluster.run(f"roll start --yes --program {cluster.pick(['update', 'reboot'])} {' '.join(names)}")
    cluster.begin(Kind.STOP, "roll", names, cancel)


def remove_host(cluster: Cluster) -> None:
    """Remove an empty host, and later install it again."""
    # An interrupted removal would leave the soak without knowledge of the cluster's members.
    if len(cluster.members()) < 6 or cluster.subjects(Kind.DISTURBANCE, Kind.DAMAGE, "removal"):
        raise NotApplicable
    machines, voters = cluster.machines, cluster.voters()
    host = cluster.pick_host(host for host in free_hosts(cluster, "on", "standby")
                             if host.name not in voters and not machines.vms_on(host))

    def reinstall() -> None:
        for name in ("state", "pki"):
            shutil.rmtree(host.directory / name)
        install_host(cluster, host, cluster.voters() or voters)
        host.is_agent_enabled = True
        machines.set_power(host, "on")

    if not cluster.succeeds(f"host remove --yes --directory pki {host.name}", timeout=180):
        cluster.insist(f"restore --yes {host.name}")
        return
    host.is_agent_enabled = False
    machines.stop_agent(host, signal.SIGTERM)
    order = cluster.begin(Kind.ORDER, "removal", [host.name], reinstall)
    order.forbids_wake = True
    order.is_in_effect = lambda: host.name not in cluster.host_states()


def shut_down_cluster(cluster: Cluster) -> None:
    machines = cluster.machines

    def start() -> None:
        for host in machines.hosts_with_power("off"):
            machines.set_power(host, "on")
        wait_for(60, cluster.leader, pause=3)
        cluster.insist("cluster start --yes --force --timeout 30s --no-wait")

    shutdown = cluster.begin(Kind.STOP, "shutdown", ["cluster"], start)
    command = "cluster shutdown --yes --timeout 30s" + cluster.pick(["", " --keep-hosts-on"])
    if cluster.succeeds(command):
        check_effect(cluster, command, lambda: not machines.vms_on(*cluster.members()))
    cluster.end_all(Kind.DISTURBANCE, Kind.DAMAGE)
    if "--keep-hosts-on" not in command:
        wait_for(20, lambda: not machines.hosts_with_power("on"))
    cluster.may_be_down.update(machines.vms)  # a request to shut down may still be on its way
    cluster.end(shutdown)


def change_vm_with_virsh(cluster: Cluster) -> None:
    """Shut down or delete a VM, preferably one that a plan is about."""
    machines = cluster.machines
    planned = json.dumps([plan["vms"] for plan in cluster.plans(*OPEN_STATES)])
    names = [pick_vm(cluster) for _ in range(4)]
    name = max(names, key=lambda candidate: f'"{candidate}"' in planned)
    verb = cluster.pick(["shutdown", "delete"]) if len(cluster.deleted) < 3 else "shutdown"
    with machines.lock:
        vm = machines.vms[name]
        if machines.control(f"vm {vm.get('host')} {verb} {vm['uuid']}") is None:
            raise NotApplicable
        log(f"virsh {verb} {name}")
        cluster.may_be_down.add(name)
        if verb == "delete":
            cluster.deleted.add(name)
        else:
            cluster.shut_off.add(name)


def start_vm(cluster: Cluster) -> None:
    name = cluster.pick(cluster.stopped_vms())
    request(cluster, f"vm start {name}", lambda: cluster.machines.vms[name]["running"])


def inspect(cluster: Cluster) -> None:
    vm, host = pick_vm(cluster), cluster.pick(cluster.members()).name
    cluster.run(cluster.pick([f"why {vm}", f"why {host}", f"drain --dry-run {host}", f"vm place --like {vm} --dry-run",
                              "history", "summary", "cooling", "ha status", "power status", "config export"]))


def take_back_order(cluster: Cluster) -> None:
    if cluster.subjects(Kind.DISTURBANCE):
        raise NotApplicable  # the command might not get through
    cluster.end(cluster.pick(c for c in cluster.conditions if c.kind in (Kind.ORDER, Kind.STOP)))


# The relative frequency of each command. Those that seldom apply are drawn more often.
COMMANDS = {migrate: 5, drain: 6, cordon: 1, maintenance: 2, freeze: 1, hold: 2, placement_rule: 2, approval_rule: 4,
            approve: 12, pause_plan: 8, cancel_plan: 2, roll_back: 1, suspend_automation: 1, standby: 5, wake: 5,
            more_voters: 1, rolling_update: 1, remove_host: 2, shut_down_cluster: 2, change_vm_with_virsh: 2,
            start_vm: 3, inspect: 2, take_back_order: 8}
