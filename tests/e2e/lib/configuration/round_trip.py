"""Configure one cluster at random, and reproduce it in another with skein config export and apply.

Usage: round_trip.py SKEIN OPENAPI SOURCE TARGET SEED...
SOURCE and TARGET are the directories of simulated clusters with the hosts hv1 to hv3 and the same VM names.
The settings come from the agent's list, and the commands and their members from the OpenAPI document.
"""
import hashlib
import json
import os
import pathlib
import random
import re
import socket
import subprocess
import sys
from typing import Any

SKEIN, OPENAPI, SOURCE, TARGET, *SEEDS = sys.argv[1:]
DOCUMENT = json.loads(pathlib.Path(OPENAPI).read_text(encoding="utf-8"))
ROUTES = ["/v1/config", "/v1/rules", "/v1/policies", "/v1/orders", "/v1/ha"]
OPERATIONS = {"site-drain", "drain-schedule", "policy-pause", "policy-resume",
              "ha-drill", "ha-confirm", "ha-restart", "ha-acknowledge"}
HOSTS = ["hv1", "hv2", "hv3"]
TEXTS = ["no", "22:00", "1.10", "007", "null", "a: b", "#x", "größe", "it's \"so\"", "[x]", "a,b", "~", "*", "!a"]
WINDOWS = ["mon-fri 22:00-06:00", "sat,sun 00:00-24:00 Europe/Berlin (CET-1CEST,M3.5.0,M10.5.0/3)"]

# Every address in a setting is this port, which refuses connections.
PORT = socket.socket()
PORT.bind(("127.0.0.1", 0))
ADDRESS = f"127.0.0.1:{PORT.getsockname()[1]}"
EXAMPLES = {
    "notices.to": f"slack:http://{ADDRESS}/s3cret", "notices.to.oncall": f"http://{ADDRESS}/s3cret2",
    "report.export": f"http://{ADDRESS}/s3cret3", "notices.smtp": f"smtp://{ADDRESS}",
    "notices.proxy": f"http://{ADDRESS}", "notices.console": f"https://{ADDRESS}", "issuer.from": ADDRESS,
    "notices.smtp_password": "s3cret4", "notices.from": "skein@example.org", "notices.ignore": "SKEIN_FROZEN",
    "sites.a.hosts": "hv[1:2]", "sites.b.domains": "dc2", "links.a.b.mbps": "1000", "links.a.b.windows": WINDOWS[1],
    "raft.wanted": "3", "energy.price": "0.30 EUR", "summary.night": "20:00-07:00 Europe/Berlin",
}
CANDIDATES = ["3", "30", "2h", "0.5", "yes", "no", "all"]

Object = dict[str, Any]


class Cluster:
    def __init__(self, directory: str) -> None:
        self.variables = {"SKEIN_SOCKET": f"{directory}/hosts/hv1/agent.sock", "SKEIN_CONFIG": "/dev/null",
                          "SKEIN_KEY": f"{directory}/people/admin.key"}

    def run(self, *words: str, statuses: tuple[int, ...] = (0,)) -> Any:
        done = subprocess.run([SKEIN, *words, "-o", "json"], env=os.environ | self.variables,
                              capture_output=True, text=True)
        assert done.returncode in statuses, (words, done.stdout, done.stderr)
        assert "s3cret" not in done.stdout + done.stderr, words
        return json.loads(done.stdout)

    def get(self, path: str) -> Any:
        return self.run("api", "GET", path)

    def post(self, path: str, body: Object) -> Any:
        return self.run("api", "POST", path, json.dumps(body), statuses=(0, 1))

    def export(self, directory: str) -> dict[str, bytes]:
        self.run("config", "export", f"{directory}/")
        return {path.name: path.read_bytes() for path in pathlib.Path(directory).iterdir()}

    def observe(self) -> list[Any]:
        """Read the state without the export, which could omit the same thing in both clusters."""
        policies = {one["name"]: (one["mode"], (one["active"] or one["shadow"])["digest"])
                    for one in self.get("/v1/policies")["policies"] if one["active"] or one["shadow"]}
        members = schema_of("OrderCommand")["properties"].keys() - {"reason", "name"}
        orders = {one["policy"]: {key: one.get(key) or None for key in members}
                  for one in self.get("/v1/orders")["orders"] if "auto" in policies.get(one["policy"], ())}
        rules = [one["rule"] | {"vms": one["vms"], "enforcement": one["mode"]}
                 for one in self.get("/v1/rules")["rules"]]
        tags = sorted((one["name"], one["key"], one["value"])
                      for kind in ("host", "vm") for one in self.run(kind, "tag")["tags"])
        settings = {one["key"]: one["value"] for one in self.get("/v1/config")["settings"]
                    if one["source"] == "cluster"}
        consent = (self.get("/v1/ha")["consent"] or {}) | {"at": None, "certificate": None}
        return [policies, orders, rules, tags, settings, consent]

    def count_commands(self) -> int:
        return json.dumps(self.get("/v1/timeline?limit=10000")).count('"person": "admin"')


def schema_of(reference: str) -> Any:
    return DOCUMENT["components"]["schemas"][reference.rpartition("/")[2]]


def list_commands() -> list[tuple[str, Object]]:
    found = []
    for route in ROUTES:
        body = DOCUMENT["paths"][route]["post"]["requestBody"]["content"]["application/json"]["schema"]
        for one in body["allOf"][1]["properties"]["payload"]["properties"]["command"]["oneOf"]:
            if schema_of(one["$ref"])["properties"]["type"]["const"] not in OPERATIONS:
                found.append((route, schema_of(one["$ref"])))
    return found


class Generator:
    def __init__(self, cluster: Cluster, seed: str) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        self.vms = [vm["uuid"] for vm in sorted(cluster.get("/v1/vms")["vms"], key=lambda vm: str(vm["name"]))]

    def set_settings(self, share: float) -> None:
        current = {one["key"]: one["value"] for one in self.cluster.get("/v1/config")["settings"]}
        values: Object = {}
        for key in sorted(current.keys() | EXAMPLES.keys()):
            values[key] = self.draw_setting(key, current.get(key, "")) if self.random.random() < share else None
            os.environ["SKEIN_SECRET_" + re.sub(r"\W", "_", key).upper()] = values[key] or ""
        answer = self.cluster.post("/v1/config", {"type": "config-set", "values": values})
        assert "error" not in answer, answer

    def draw_setting(self, key: str, current: str) -> str:
        if key in EXAMPLES:
            return EXAMPLES[key]
        refusal = self.cluster.post("/v1/config/compare", {"values": {key: "?"}}).get("problem", {})
        suggested: list[str] = re.findall(r"[\w-]+", refusal.get("message", ""))
        for value in [*self.random.sample(CANDIDATES, len(CANDIDATES)), current, *suggested]:
            if "settings" in self.cluster.post("/v1/config/compare", {"values": {key: value}}):
                return value
        raise AssertionError(f"add a value for {key} to EXAMPLES")

    def draw_rule(self, name: str) -> Object:
        tags = {"role": self.random.choice(TEXTS)}
        shapes: list[Object] = [
            {"type": "anti-affinity", "vms": self.random.sample(self.vms, 2), "description": tags["role"]},
            {"type": "spread", "select": tags, "minimum": 2, "scope": "failure_domain", "level": 1},
            {"type": "at-most", "each": "owner", "maximum": 2, "enforcement": "should", "weight": 1.5},
            {"type": "run-on", "select": {}, "hosts": HOSTS},
            {"type": "not-on", "without_tags": ["gpu"], "select_hosts": tags, "hosts_without_tags": ["no"]},
            {"type": "separate", "select": tags, "apart_from": {"env": "test"}},
        ]
        assert {"name"}.union(*shapes) == schema_of("RuleAddCommand")["properties"]["rule"]["properties"].keys()
        return self.random.choice(shapes) | {"name": name}

    def draw_version(self, name: str) -> Object:
        params = json.dumps({"flag": self.random.random() < 0.5, "size": self.random.choice([2, 0.25]),
                             "text": self.random.choice(TEXTS)}, separators=(",", ":"), ensure_ascii=False)
        source = "--[==[skein:params " + params.replace("]", r"\u005d") + "]==] "
        source += (f'local P = policy {{ name = "{name}", api = 1, goal = "balance", -- {self.random.randrange(2)}\n'
                   '    params = { flag = { type = "boolean", default = true }, '
                   'size = { type = "number", default = 1 }, text = { type = "string", default = "" } } }\n'
                   "function P.trigger() return false end\nreturn P\n")
        return {"source": source, "digest": hashlib.sha256(b"skein.policy/1\0" + source.encode()).hexdigest()}

    def draw_known_members(self, kind: str) -> Object:
        """Return the members whose value does not follow from their type. None omits a member."""
        name = self.random.choice(["one", "two", "no"])
        record = self.cluster.run("api", "GET", f"/v1/policies/{name}", statuses=(0, 1))
        subjects = [f"host.{host}" for host in HOSTS] + [f"vm.{uuid}" for uuid in self.vms]
        version = self.draw_version(name)
        known = {
            "type": kind, "cluster": None, "reason": None, "seconds": None, "expected": None, "until_revoked": True,
            "name": name, "policy": name, "policy_digest": (record.get("active") or version)["digest"],
            "order": record.get("automation", {}).get("order", "0"), "moves_per_hour": self.random.randint(1, 99),
            "rule": name if kind == "rule-remove" else self.draw_rule(name), "alerts_from": "viewer",
            "values": {f"tag.{self.random.choice(subjects)}/{key}": self.random.choice([None, *TEXTS])
                       for key in ["role", "on", "a.b", "größe"]},
        } | version
        if kind == "policy-revert":
            known["shadow"] = self.random.random() < 0.5
            known["digest"] = (record.get("shadow" if known["shadow"] else "active") or version)["digest"]
        if kind == "policy-switch":
            known["digest"] = self.random.choice([None, (record.get("shadow") or version)["digest"]])
        lists = {"hosts": HOSTS, "fencers": HOSTS, "windows": WINDOWS, "classes": ["emergency", "optimise"],
                 "tags": ["tier=gold", "critical"]}
        return known | {key: self.random.sample(items, self.random.randrange(3)) for key, items in lists.items()}

    def draw_member(self, name: str, schema: Object) -> Any:
        if "enum" in schema:
            return self.random.choice(schema["enum"])
        if schema["type"] == "integer":
            return self.random.randint(0, min(schema["maximum"], 20))
        assert schema["type"] == "boolean", f"add {name} to draw_known_members()"
        return self.random.random() < 0.5

    def send_command(self, route: str, schema: Object) -> None:
        known = self.draw_known_members(schema["properties"]["type"]["const"])
        command = {}
        for name, member in schema["properties"].items():
            if name not in known and (name in schema["required"] or self.random.random() < 0.6):
                command[name] = self.draw_member(name, member)
            elif known.get(name) is not None:
                command[name] = known[name]
        if "force" in schema["properties"]:
            command["force"] = True  # random rules and tags can leave a protected VM without a host for a restart
        answer = self.cluster.post(route, command)
        # A random command can conflict with the state, but must be well-formed.
        code = answer.get("error", {}).get("code")
        assert code in (None, "EXISTS", "NOT_FOUND", "STALE", "CONFLICT"), (command, answer)


def main() -> None:
    source, target = Cluster(SOURCE), Cluster(TARGET)
    for seed in SEEDS:
        print(f"seed {seed}", flush=True)
        generator = Generator(source, seed)
        generator.set_settings(1 if seed == SEEDS[0] else 0.5)
        commands = 2 * list_commands()
        # Orders come again at the end, because any later version would suspend them.
        orders = [one for one in commands if "policy_digest" in one[1]["properties"]]
        for route, schema in generator.random.sample(commands, len(commands)) + orders:
            generator.send_command(route, schema)

        exported = source.export(f"source{seed}")
        assert b"s3cret" not in exported["skein.yaml"]
        source.run("config", "diff", "--prune", f"source{seed}")
        before = target.count_commands()
        assert target.run("config", "apply", "--yes", "--force", "--prune", f"source{seed}")["changed"]
        assert target.export(f"target{seed}") == exported
        for wanted, found in zip(source.observe(), target.observe()):
            assert wanted == found, (wanted, found)
        after = target.count_commands()
        # With a key that does not exist, any signature would fail.
        assert not target.run("config", "apply", "--prune", "--key", "absent.key", f"source{seed}")["changed"]
        assert before < after == target.count_commands()


if __name__ == "__main__":
    main()
