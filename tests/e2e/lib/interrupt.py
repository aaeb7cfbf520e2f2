"""Kills a skein command after each of its requests in turn, and checks that its change is whole or absent.
A command with steps outside the replicated log must instead leave a harmless state, and finish when it is repeated.

usage: interrupt.py SKEIN SOCKET KEY changes      The cluster has hv1 to hv4, and vm0 to vm5. Three VMs run.
       interrupt.py SKEIN SOCKET KEY restore      The same cluster, after the changes.
       interrupt.py SKEIN SOCKET KEY steps DIRECTORY   The same cluster, in which the key may now approve its own plans.
       interrupt.py SKEIN SOCKET KEY wake         Several hosts are in standby, and the key may approve its own plans.
       interrupt.py SKEIN SOCKET KEY drain HOST   The host has two shut-off VMs.
       interrupt.py SKEIN SOCKET KEY handover USER DIRECTORY
"""
import collections
import http.client
import itertools
import json
import os
import random
import re
import socket
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, NamedTuple, Optional

SKEIN, SOCKET, KEY, SUBJECT, *OPERANDS = sys.argv[1:]
RUNNING = ["vm0", "vm1", "vm2"]
MANY_KEYS = [f"key{i}" for i in range(40)]  # on all running VMs, more than one command holds
QUESTIONS = ("/check", "/compare", "/preview", "/previews")  # the POST routes that change nothing
ESTIMATE_KEY = "energy.estimate_kwh"
NEW_UUID = "00000000-0000-4000-8000-000000000099"
NEW_VM = f"""<domain type='kvm'><name>new</name><uuid>{NEW_UUID}</uuid><memory unit='MiB'>64</memory>
<vcpu>1</vcpu><os><type>hvm</type></os></domain>"""
CONFIGURATION = """
settings: {limits.total: 9}
tags: {vms: {vm0: {tier: gold}}}
rules: {stay: {type: keep, vms: [vm0]}}
policies: {thermal_relief: {mode: auto, params: {limit: 72}}}
ha: {enabled: yes, tags: [tier=gold]}
"""


class Change(NamedTuple):
    words: list[str]
    parts: Callable[[], list[bool]]  # which parts of the change the cluster has
    signatures: int = 1  # at most
    plans: bool = False  # the leader makes the plans a moment after the voters have stored the requests


def forward(method: str, path: str, body: bytes = b"") -> tuple[int, bytes]:
    connection = http.client.HTTPConnection("agent")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(SOCKET)
    connection.request(method, path, body or None, {"Content-Type": "application/json"})
    response = connection.getresponse()
    content = response.read()
    connection.close()
    return response.status, content


def get(path: str) -> Any:
    status, content = forward("GET", path)
    assert status == 200, content
    return json.loads(content)


Judge = Callable[[str, str, bytes], str]  # method, path, body -> "answer", "kill before" or "kill after"


def relay(client: socket.socket, judge: Judge) -> tuple[bool, int]:
    """Passes one request on. Returns whether it was answered, and its number of signatures."""
    with client.makefile("rb") as request:
        method, path, _ = request.readline().decode().split()
        headers = http.client.parse_headers(request)
        body = request.read(int(headers.get("Content-Length", "0")))
    verdict = judge(method, path, body)
    if verdict == "kill before":
        return False, 0
    status, content = forward(method, path, body)
    if verdict == "answer":
        head = f"HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {len(content)}\r\n\r\n"
        client.sendall(head.encode() + content)
    return verdict == "answer", len(set(re.findall(rb'"signature": ?"([^"]+)"', body)))


def run_judged(words: list[str], judge: Judge, is_done: Callable[[], bool] = lambda: False) -> tuple[bool, int]:
    """Returns whether the command has ended by itself, and its signatures."""
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{directory}/socket")
        listener.listen()
        listener.settimeout(0.02)
        environment = {**os.environ, "SKEIN_SOCKET": f"{directory}/socket", "SKEIN_KEY": KEY}
        null = subprocess.DEVNULL
        with subprocess.Popen([SKEIN, *words], env=environment, stdin=null, stdout=null) as command:
            signatures = 0
            while command.poll() is None:
                try:
                    client, _ = listener.accept()
                except TimeoutError:
                    continue
                with client:
                    is_answered, n_signatures = relay(client, judge)
                    signatures += n_signatures
                    if not is_answered:
                        command.kill()
                        return False, signatures
            assert command.returncode == 0 or is_done(), words
            return True, signatures


def run(words: list[str], last: int) -> tuple[bool, int]:
    """Lets the agent serve `last` requests."""
    requests = itertools.count(1)
    return run_judged(words, lambda *_: "answer" if next(requests) < last else "kill after")


def run_whole(*words: str) -> None:
    assert run(list(words), sys.maxsize)[0]


def wait_for(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 20
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.1)


def interrupt(change: Change) -> None:
    """Once the change is whole, the remaining requests only read."""
    assert not any(change.parts()), change.words
    last = 0
    while not any(parts := change.parts()):
        last += 1
        has_ended, signatures = run(change.words, last)
        assert signatures <= change.signatures, f"{change.words} needs {signatures} signatures"
        if change.plans and signatures > 0:
            wait_for(lambda: all(change.parts()))
        assert not has_ended or any(change.parts()), f"{change.words} has no effect"
    assert all(parts), f"after request {last}, {change.words} is applied in part: {parts}"
    print(f"whole after request {last}: {' '.join(change.words[:2])}")


def has_running_plan() -> bool:
    return any(plan["state"] in ("APPROVED", "ONGOING") for plan in get("/v1/plans")["plans"])


def resume(words: list[str], is_harmless: Callable[[], bool], is_done: Callable[[], bool] = lambda: False) -> None:
    """Repeats the command until it ends. Kills it once before and once after each kind of change that it sends.

    The command may refuse a repetition once is_done() holds.
    """
    seen: collections.Counter[tuple[str, ...]] = collections.Counter()

    def judge(method: str, path: str, body: bytes) -> str:
        if method == "GET" or path.endswith(QUESTIONS):
            return "answer"
        kind = (re.sub("[0-9a-f]{12}", "ID", path), *re.findall(r'"type": ?"([^"]+)"', body.decode()))
        seen[kind] += 1
        if seen[kind] > 2:
            return "answer"
        print(f"{' '.join(words[:2])} is killed {'before' if seen[kind] == 1 else 'after'} {kind}", flush=True)
        return "kill before" if seen[kind] == 1 else "kill after"

    while not run_judged(words, judge, is_done)[0]:
        wait_for(lambda: not has_running_plan())
        assert is_harmless(), words
    assert seen, f"{words} has sent no change"


def held() -> list[bool]:
    names = [hold["vm"] for hold in get("/v1/holds")["holds"]]
    return [vm in names for vm in RUNNING]


def tagged() -> list[bool]:
    keys = [tag["key"] for tag in get("/v1/tags")["tags"]]
    return [keys.count(key) > i for key in ("role", "env") for i in range(len(RUNNING))]


def hosts_are(state: str) -> list[bool]:
    states = {host["host"]: host["state"] for host in get("/v1/maintenance")["hosts"]}
    return [states.get(host, "up") == state for host in ("hv2", "hv3")]


def configured() -> list[bool]:
    values = {setting["key"]: setting["value"] for setting in get("/v1/config")["settings"]}
    return [values.get("limits.total") == "7", values.get("notices.console") == "https://skein.example.org"]


def policy_is(mode: str, limit: int) -> list[bool]:
    policy = get("/v1/policies/thermal_relief")
    return [policy["mode"] == mode, (policy["active"].get("params") or {}).get("limit") == limit]


def has_many_tags() -> list[bool]:
    keys = [tag["key"] for tag in get("/v1/tags")["tags"]]
    return [keys.count(key) == len(RUNNING) for key in MANY_KEYS]


def interrupt_apply() -> None:
    def applied() -> list[bool]:
        values = {setting["key"]: setting["value"] for setting in get("/v1/config")["settings"]}
        rules = [rule["name"] for rule in get("/v1/rules")["rules"]]
        has_tag = any(tag["key"] == "tier" for tag in get("/v1/tags")["tags"])
        has_ha = get("/v1/ha")["enabled"]
        return [values.get("limits.total") == "9", has_tag, "stay" in rules, has_ha, *policy_is("auto", 72)]

    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        file.write(CONFIGURATION)
        file.flush()
        interrupt(Change(["config", "apply", "--yes", file.name], applied))


def interrupt_new_vm() -> None:
    def requested() -> list[bool]:
        plans = [get(f"/v1/plans/{plan['id']}")["body"] for plan in get("/v1/plans")["plans"]]
        has_tag = any(tag["id"] == NEW_UUID for tag in get("/v1/tags")["tags"])
        return [has_tag, NEW_UUID in json.dumps(plans)]

    with tempfile.NamedTemporaryFile("w", suffix=".xml") as file:
        file.write(NEW_VM)
        file.flush()
        interrupt(Change(["vm", "start", "--xml", file.name, "--tag", "role=web"], requested, plans=True))


def interrupt_start() -> None:
    vms = {vm["name"]: vm["uuid"] for vm in get("/v1/vms")["vms"]}
    moves = [{"uuid": vms[f"vm{i + 2}"], "to": f"hv{i}"} for i in (1, 2, 3)]
    command = json.dumps({"type": "spread", "start": True, "moves": moves})

    def planned() -> list[bool]:
        plans = [get(f"/v1/plans/{plan['id']}")["body"] for plan in get("/v1/plans")["plans"]]
        actions = [action for plan in plans for step in plan["steps"] for action in step["actions"]]
        started = [action["uuid"] for action in actions if action["type"] == "start"]
        return [move["uuid"] in started for move in moves]

    interrupt(Change(["api", "POST", "/v1/migrations", command], planned))


def list_requested_plans() -> list[Any]:
    return [plan for plan in get("/v1/plans")["plans"] if plan["class"] == "user"]


def cancel_waiting_plans() -> None:
    for plan in list_requested_plans():
        if plan["state"] == "PENDING_APPROVAL":
            run_whole("plan", "cancel", "--yes", plan["id"])


def interrupt_restore() -> None:
    """Random values do not shrink, so the backup is sent in several parts."""
    def restored() -> list[bool]:
        values = {setting["key"]: setting["value"] for setting in get("/v1/config")["settings"]}
        return [values.get("limits.total") == "9", any(tag["key"] == "tier" for tag in get("/v1/tags")["tags"])]

    for vm in ("vm1", "vm2", "vm3", "vm4"):
        run_whole("vm", "tag", vm, *(f"noise{i}={random.randbytes(125).hex()}" for i in range(200)))
    with tempfile.TemporaryDirectory() as directory:
        run_whole("cluster", "backup", f"{directory}/backup")
        run_whole("config", "set", "limits.total", "8")
        run_whole("vm", "tag", "vm0", "--remove", "tier")
        n_parts = os.path.getsize(f"{directory}/backup") // (96 << 10) + 1
        assert n_parts > 1
        interrupt(Change(["cluster", "restore", "--yes", "--replace", f"{directory}/backup"], restored, n_parts))


def interrupt_wake() -> None:
    """The requests are one signature, and the approvals another."""
    n_hosts = sum(host["state"] == "standby" for host in get("/v1/hosts")["hosts"])
    n_before = len(list_requested_plans())
    assert n_hosts > 1

    def list_new_plans() -> list[Any]:
        plans = list_requested_plans()
        return plans[:len(plans) - n_before]

    words = ["host", "wake", "--all", "--yes", "--wait"]
    interrupt(Change(words, lambda: [len(list_new_plans()) > i for i in range(n_hosts)], plans=True))

    def approved() -> list[bool]:
        n_approved = sum(plan["state"] in ("APPROVED", "ONGOING", "SUCCEEDED") for plan in list_new_plans())
        return [n_approved > i for i in range(n_hosts)]

    interrupt(Change(words, approved, signatures=2))
    cancel_waiting_plans()


def interrupt_drain(host: str) -> None:
    def ordered() -> list[bool]:
        drains = any(one["host"] == host and one["state"] == "draining" for one in get("/v1/maintenance")["hosts"])
        return [drains, *(len(list_requested_plans()) > i for i in range(2))]

    interrupt(Change(["drain", "--include-shut-off", host], ordered, plans=True))
    cancel_waiting_plans()
    run_whole("restore", "--no-return", host)


def interrupt_handover(user: str, directory: str) -> None:
    """The other signature requests the backup that has the secrets."""
    def taken_over() -> list[bool]:
        routes = ("ha", "orders", "config", "tags", "holds", "freezes")
        return [f'"person": "{user}"' not in json.dumps(get(f"/v1/{route}")) for route in routes]

    interrupt(Change(["user", "remove", "--directory", directory, "--take-over", user], taken_over, signatures=2))


def interrupt_shadow() -> None:
    def tried() -> list[bool]:
        policy = get("/v1/policies/thermal_relief")
        return [policy["mode"] == "shadow", ((policy.get("shadow") or {}).get("params") or {}).get("limit") == 77]

    run_whole("policy", "off", "thermal_relief")
    interrupt(Change(["policy", "shadow", "--param", "limit=77", "thermal_relief"], tried))


def list_stored_settings() -> list[str]:
    return [setting["key"] for setting in get("/v1/config")["settings"] if setting["source"] == "cluster"]


def get_host_state(name: str) -> Optional[str]:
    return next((host["state"] for host in get("/v1/hosts")["hosts"] if host["name"] == name), None)


def get_running_vms() -> dict[str, str]:
    return {vm["name"]: vm["host"] for vm in get("/v1/vms")["vms"] if vm["state"] == "running"}


def interrupt_power_enable() -> None:
    def enabled() -> list[bool]:
        modes = {policy["name"]: policy["mode"] for policy in get("/v1/policies")["policies"]}
        return [modes.get("night_consolidation") == "auto", ESTIMATE_KEY in list_stored_settings()]

    start, end = (time.strftime("%H:00", time.gmtime(time.time() + hours * 3600)) for hours in (6, 14))
    assert not any(enabled())
    words = ["power", "enable", "--yes", "--zone", "UTC", "--from", start, "--to", end, "--param", "n_plus=0"]
    resume(words, lambda: len(set(enabled())) == 1)
    assert all(enabled()) and get_host_state("hv4") == "up"
    assert any(host["last_wake_proof"] for host in get("/v1/power")["hosts"] if host["host"] == "hv4")


def interrupt_power_disable() -> None:
    def disabled() -> list[bool]:
        stored = list_stored_settings()
        is_off = get("/v1/policies/night_consolidation")["mode"] == "off"
        return [is_off, ESTIMATE_KEY not in stored, "raft.wanted" not in stored]

    run_whole("config", "set", "raft.wanted", "3")
    run_whole("host", "standby", "--yes", "--wait", "hv4")
    resume(["power", "disable", "--yes"], lambda: len(set(disabled())) == 1)
    assert all(disabled()) and get_host_state("hv4") == "up"


def interrupt_tune() -> None:
    home = get_running_vms()["vm1"]
    resume(["vm", "tune", "--yes", "--try", "precopy", "vm1", "hv4"], lambda: "vm1" in get_running_vms())
    assert get_running_vms()["vm1"] == home


def interrupt_host_removal(directory: str) -> None:
    run_whole("migrate", "--yes", "--wait", "vm2", "hv4")
    names = get_running_vms().keys()
    resume(["host", "remove", "--yes", "--directory", directory, "hv4"], lambda: get_running_vms().keys() == names)
    wait_for(lambda: get_host_state("hv4") is None)
    assert get_host_state("hv4") is None and "hv4" not in get_running_vms().values()
    assert not get("/v1/maintenance")["hosts"]


def interrupt_user_removal(directory: str) -> None:
    def has_user() -> bool:
        return any(user["name"] == "operator" for user in get("/v1/users")["users"])

    def list_holders() -> list[str]:
        return [hold["person"] for hold in get("/v1/holds")["holds"] if hold["vm"] == "vm1"]

    run_whole("vm", "hold", "--for", "1h", "vm1", "--key", KEY.replace("admin.key", "operator.key"))
    words = ["user", "remove", "--directory", directory, "--take-over", "operator"]
    resume(words, lambda: len(list_holders()) == 1, lambda: not has_user())
    assert not has_user() and list_holders() == ["admin"]


def interrupt_steps(directory: str) -> None:
    interrupt_power_enable()
    interrupt_power_disable()
    interrupt_tune()
    interrupt_host_removal(directory)
    interrupt_user_removal(directory)


def interrupt_changes() -> None:
    for each in [
        Change(["vm", "hold", "--for", "1h", *RUNNING], held),
        Change(["vm", "release", *RUNNING], lambda: [not part for part in held()]),
        Change(["vm", "tag", *RUNNING, "role=db", "env=prod"], tagged),
        Change(["vm", "tag", *RUNNING, *(f"{key}=1" for key in MANY_KEYS)], has_many_tags),
        Change(["host", "cordon", "hv2", "hv3"], lambda: hosts_are("cordoned")),
        Change(["host", "uncordon", "hv2", "hv3"], lambda: hosts_are("up")),
        Change(["config", "set", "limits.total", "7", "notices.console", "https://skein.example.org"], configured),
        Change(["policy", "auto", "--yes", "--param", "limit=70", "thermal_relief"], lambda: policy_is("auto", 70)),
        Change(["policy", "manual", "--yes", "--param", "limit=75", "thermal_relief"], lambda: policy_is("manual", 75)),
    ]:
        interrupt(each)
    interrupt_shadow()
    interrupt_apply()
    interrupt_new_vm()
    interrupt_start()


globals()[f"interrupt_{SUBJECT}"](*OPERANDS)
