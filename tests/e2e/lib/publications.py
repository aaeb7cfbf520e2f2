"""The property test of security/45-publications.sh.

usage: publications.py SIM CLUSTER_DIRECTORY SEED

Each command that succeeds states facts, such as a user's roles or a revoked certificate. They are pending for its
copy of the identity directory until a publication from that copy succeeds. From then on the hosts must show them,
unless a later success has replaced them.
"""
import base64
import concurrent.futures
import hashlib
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import time
from typing import Any, Callable

SIM, CLUSTER, SEED = sys.argv[1], pathlib.Path(sys.argv[2]), int(sys.argv[3])
SKEIN = os.environ["SKEIN_BUILD"] + "/bin/skein"
WORK = CLUSTER / "publications"
HOSTS = ["hv1", "hv2", "hv3"]
ROLES = ["viewer", "operator", "approver"]
SIGNER = ["--key", str(CLUSTER / "people/admin.key")]

Facts = dict[tuple[str, str], Any]


class Copy:
    def __init__(self, name: str) -> None:
        self.path = WORK / name
        self.pending: Facts = {}
        shutil.copytree(CLUSTER / "pki", self.path)

    def roster(self) -> Any:
        return json.loads((self.path / "roster.json").read_text())["body"]

    def user(self) -> str:
        """Return a user of this test whom the copy knows, and whom the cluster may have removed."""
        users: list[str] = [p["name"] for p in self.roster()["people"] if re.fullmatch(r"u\d+", p["name"])]
        return rng.choice(users or ["u0"])


rng = random.Random(SEED)
in_force: Facts = {}
online = list(HOSTS)
names = iter(range(1, 10000))
counts = {"published": 0, "refused as outdated": 0}


def command_line(copy: Copy, words: list[str], host: str | None) -> dict[str, Any]:
    socket = CLUSTER / "hosts" / host / "agent.sock" if host else "/nonexistent"
    environment = dict(os.environ, SKEIN_SOCKET=str(socket), SKEIN_CONFIG=str(WORK / "config"))
    return {"args": [SKEIN, *words, "--directory", str(copy.path)], "env": environment, "cwd": WORK, "text": True,
            "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}


def log(copy: Copy, words: list[str], host: str | None, status: int, output: str) -> None:
    print(f"{copy.path.name} via {host}: skein {' '.join(words[:4])}: {status}: {output.strip()[-300:]!r}", flush=True)


def run(copy: Copy, words: list[str], host: str | None) -> tuple[bool, str]:
    result = subprocess.run(**command_line(copy, words, host), stdin=subprocess.DEVNULL, timeout=200, check=False)
    log(copy, words, host, result.returncode, result.stdout)
    return result.returncode == 0, result.stdout


def account(copy: Copy, facts: Facts, publishes: bool, succeeded: bool, output: str) -> None:
    """Record the outcome of a command. One that only waited in vain for the offline host has published too."""
    succeeded = succeeded or "timed out after" in output
    if succeeded or "the change is saved" in output:
        copy.pending.update(facts)
    if succeeded and publishes:
        in_force.update(copy.pending)
        copy.pending.clear()
        counts["published"] += 1
    if not succeeded and re.search("not derived|holds another", output):
        counts["refused as outdated"] += 1


def change(copy: Copy, words: list[str], facts: Facts, publishes: bool) -> str:
    """Run a command. Half of those that need no agent run without one."""
    is_connected = publishes or rng.random() < 0.5
    succeeded, output = run(copy, words, rng.choice(online) if is_connected else None)
    account(copy, facts, publishes, succeeded, output)
    return output


def follow_advice(copy: Copy, output: str) -> None:
    if "skein roster reset" in output and run(copy, ["roster", "reset"], rng.choice(online))[0]:
        copy.pending = {fact: value for fact, value in copy.pending.items() if fact[0] == "revoked"}
    if "skein cert renew-crl" in output:
        run(copy, ["cert", "renew-crl"], rng.choice(online))


def new_passkey(user: str) -> dict[str, str]:
    key = subprocess.run("openssl ecparam -genkey -name prime256v1 | openssl pkey -pubout -outform DER", shell=True,
                         capture_output=True, check=True).stdout
    return {"person": user, "id": f"A{next(names):021d}", "key": base64.b64encode(key).decode(), "rp": "localhost"}


def write_json(document: Any) -> str:
    path = WORK / f"{next(names)}.json"
    path.write_text(json.dumps(document))
    return str(path)


# ---- the commands; each returns its output


def user_add(copy: Copy) -> str:
    name, role = f"u{next(names)}", rng.choice(ROLES)
    return change(copy, ["user", "add", name, "--roles", role, *SIGNER], {("user", name): [role]}, True)


def user_set(copy: Copy) -> str:
    name, role = copy.user(), rng.choice(ROLES)
    return change(copy, ["user", "set", name, "--roles", role, *SIGNER], {("user", name): [role]}, True)


def user_remove(copy: Copy) -> str:
    name = copy.user()
    return change(copy, ["user", "remove", name, *SIGNER], {("user", name): None}, True)


def user_renew(copy: Copy) -> str:
    return change(copy, ["user", "renew", "admin", "--out", str(WORK / "renewed"), *SIGNER], {}, True)


def user_recover(copy: Copy) -> str:
    """Replace the key of an admin who signs nothing else."""
    output = change(copy, ["user", "recover", "lost"], {}, True)
    shutil.rmtree(WORK / "config", ignore_errors=True)
    return output


def user_invite(copy: Copy) -> str:
    name, host = f"u{next(names)}", rng.choice(online)
    passkey = new_passkey(name)
    line = command_line(copy, ["user", "invite", name, "--console", "http://localhost", *SIGNER], host)
    with subprocess.Popen(**line, stdin=subprocess.PIPE) as process:
        assert process.stdout is not None
        output, code = "", ""
        for text in process.stdout:
            output += text
            link = re.search(r"#/invite/.*/([0-9a-f]{32})", text)
            if link:
                code = claim(link[1], passkey, line["env"])
                break
        output += process.communicate(code + "\n", timeout=200)[0]
    log(copy, ["user", "invite", name], host, process.returncode, output)
    facts: Facts = {("user", name): ["viewer"], ("passkey", passkey["id"]): name}
    account(copy, facts, True, process.returncode == 0, output)
    return output


def claim(invitation: str, passkey: dict[str, str], environment: dict[str, str]) -> str:
    """Do what the invited user's browser does, and return the code that it shows."""
    body = json.dumps({"id": invitation, "passkey": passkey})
    for _ in range(60):
        answer = subprocess.run([SKEIN, "api", "POST", "/v1/invitations/claim", body],
                                env=environment, capture_output=True, text=True, check=False).stdout
        nonce = json.loads(answer or "{}").get("nonce")
        if nonce:
            text = json.dumps({"nonce": nonce, "passkey": passkey}, sort_keys=True, separators=(",", ":"))
            digest = hashlib.sha256(b"skein.invitation-code/1\0" + text.encode()).hexdigest()
            return f"{int(digest[:12], 16) % 10**8:08d}"
        time.sleep(0.5)
    raise SystemExit("the invitation shows no code")


def issue_words(name: str, role: str) -> list[str]:
    return ["cert", "issue", "--person", name, "--roles", role, "--out", str(WORK), "--admin", "admin"]


def cert_issue(copy: Copy) -> str:
    name = f"u{next(names)}"
    return change(copy, issue_words(name, "viewer"), {("user", name): ["viewer"]}, False)


def roster_remove(copy: Copy) -> str:
    name = copy.user()
    return change(copy, ["roster", "set", "--remove", name, *SIGNER], {("user", name): None}, False)


def roster_rules(copy: Copy) -> str:
    name = f"r{next(names)}"
    return change(copy, ["roster", "set", "--gates", write_json([{"name": name, "approvers": 1}]), *SIGNER],
                  {("rule", ""): name}, False)


def roster_add_passkey(copy: Copy) -> str:
    passkey = new_passkey("admin")
    return change(copy, ["roster", "set", "--passkey", write_json(passkey), *SIGNER],
                  {("passkey", passkey["id"]): "admin"}, False)


def roster_remove_passkey(copy: Copy) -> str:
    passkey = rng.choice([p["id"] for p in copy.roster().get("passkeys", [])] or ["none"])
    return change(copy, ["roster", "set", "--remove-passkey", passkey, *SIGNER], {("passkey", passkey): None}, False)


def roster_sign(copy: Copy) -> str:
    """Raise the threshold and lower it again, which both need a second signature."""
    for threshold in ("2", "1"):
        succeeded, output = run(copy, ["roster", "set", "--threshold", threshold, *SIGNER], rng.choice(online))
        if not succeeded:
            return output
        if not run(copy, ["roster", "sign", "--key", str(WORK / "boss.key")], rng.choice(online))[0]:
            raise SystemExit("the second admin cannot sign")
    return ""


def issue_host(copy: Copy) -> tuple[str, Facts]:
    name = f"h{next(names)}"
    run(copy, ["cert", "issue", "--host", name, "--agent-only", "--out", str(WORK / name)], None)
    serial = subprocess.check_output(["openssl", "x509", "-noout", "-serial", "-in", WORK / name / "skein/host.pem"],
                                     text=True)
    return name, {("revoked", serial.strip().removeprefix("serial=")): True}


def cert_revoke(copy: Copy) -> str:
    name, facts = issue_host(copy)
    return change(copy, ["cert", "revoke", "--host", name], facts, False)


def host_remove(copy: Copy) -> str:
    name, facts = issue_host(copy)
    return change(copy, ["host", "remove", name, "--yes", *SIGNER], facts, True)


def cert_renew_crl(copy: Copy) -> str:
    return change(copy, ["cert", "renew-crl"], {}, False)


def cert_publish(copy: Copy) -> str:
    return change(copy, ["cert", "publish", "--wait", "60" if online == HOSTS else "1"], {}, True)


def race(copy: Copy) -> str:
    """Add two users at the same moment, through different hosts, from this copy and from either."""
    jobs = [(c, f"u{next(names)}", host) for c, host in zip((copy, rng.choice(copies)), rng.sample(online, 2))]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda job: run(job[0], ["user", "add", job[1], *SIGNER], job[2]), jobs))
    for (c, name, _), (succeeded, output) in zip(jobs, results):
        account(c, {("user", name): ["viewer"]}, True, succeeded, output)
    return results[0][1]


COMMANDS: list[Callable[[Copy], str]] = [
    user_add, user_set, user_remove, user_remove, user_renew, user_recover, user_invite, cert_issue, roster_remove,
    roster_rules, roster_add_passkey, roster_remove_passkey, roster_sign, cert_revoke, cert_revoke, host_remove,
    cert_renew_crl, cert_publish, cert_publish, cert_publish, race, race]


# ---- the property


def violations(host: str) -> list[str]:
    files = CLUSTER / "hosts" / host / "pki/skein"
    roster = json.loads((files / "roster.json").read_text())["body"]
    revoked = subprocess.check_output(["openssl", "crl", "-noout", "-text", "-in", files / "crl.pem"], text=True)
    held: Facts = {("user", p["name"]): p["roles"] for p in roster["people"]}
    held.update({("passkey", p["id"]): p["person"] for p in roster.get("passkeys", [])})
    held.update({("rule", ""): rule["name"] for rule in roster.get("gates", [])})
    held.update({("revoked", serial): True for serial in re.findall(r"Serial Number: (\w+)", revoked)})
    # Passkeys end with their user.
    expected = {fact: value for fact, value in in_force.items()
                if fact[0] != "passkey" or in_force.get(("user", value), 1)}
    return [f"{host} has {held.get(fact)} for {fact}, not {value}"
            for fact, value in expected.items() if held.get(fact) != value]


def check(hosts: list[str]) -> None:
    deadline = time.monotonic() + 60
    while problems := [problem for host in hosts for problem in violations(host)]:
        if time.monotonic() > deadline:
            raise SystemExit("\n".join(problems))
        time.sleep(0.2)


def set_offline(host: str | None) -> None:
    global online
    for stopped in set(HOSTS) - set(online):
        subprocess.run([SIM, "agent", "start", stopped], check=True)
    check(HOSTS)
    if host:
        subprocess.run([SIM, "agent", "stop", host], check=True)
    online = [h for h in HOSTS if h != host]
    print(f"offline: {host}")


def rotate_root(current: Copy, other: Copy) -> None:
    """The simulated hosts have no issuer, so the command publishes and then waits in vain for their renewals."""
    for _ in range(3):
        follow_advice(current, cert_publish(current))
    output = change(current, ["cert", "rotate-root", "--wait", "1", *SIGNER], {}, True)
    if "timed out after" not in output:
        raise SystemExit("the root CAs were not replaced")
    if "does not have the root CAs" not in user_add(other):
        raise SystemExit("a copy with the old root CAs was not refused")


WORK.mkdir()
copies = [Copy("a")]
for admin in ("boss", "lost"):
    run(copies[0], issue_words(admin, "admin"), "hv1")
for _ in range(3):
    user_add(copies[0])
shutil.copytree(copies[0].path, CLUSTER / "pki", dirs_exist_ok=True)
copies.append(Copy("b"))
for offline in (None, rng.choice(HOSTS)):
    set_offline(offline)
    for command in rng.sample(COMMANDS, len(COMMANDS)):
        chosen = rng.choice(copies)
        said = command(chosen)
        if rng.random() < 0.8:
            follow_advice(chosen, said)
        check(online)
set_offline(None)
rotate_root(*rng.sample(copies, 2))
check(HOSTS)
print(counts)
if counts["published"] < 10 or counts["refused as outdated"] == 0:
    raise SystemExit("the run has tested too little")
