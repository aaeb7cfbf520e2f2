#!/usr/bin/env python3
"""Record the interfaces of a release, or check that a checkout still provides every released interface.

usage: interfaces.py record CHECKOUT BUILD > tests/compat/VERSION.txt
       interfaces.py check CHECKOUT BUILD [--json-output]

Each line of a release file has the form "KIND NAME". README.md describes the kinds.
With --json-output, the check starts a simulated cluster and compares the keys that commands and routes return.
Without that option, the check compares all other kinds and starts no agent.
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Iterator

HERE = pathlib.Path(__file__).resolve().parent
OUTPUT = "json-output"
UNKNOWN_FLAG = "--no-such-flag"
CODE = r'"([A-Z][A-Z_]{3,})"'


class Release:
    """A checkout and its built programs. The extractors must also understand the layouts of earlier releases."""

    def __init__(self, checkout: str, build: str) -> None:
        self.root = pathlib.Path(checkout).resolve()
        self.build = pathlib.Path(build).resolve()

    def text(self, *patterns: str) -> str:
        return "\n".join(path.read_text() for pattern in patterns for path in sorted(self.root.glob(pattern)))

    def sources(self) -> str:
        return self.text(*(f"{top}/**/*.[ch]" for top in ("agent", "planner", "proto", "tls")))

    def skein(self, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([str(self.build / "bin/skein"), *words], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=60, check=False)

    def completions(self, *words: str) -> list[str]:
        script = ('skein() { [[ $* == *--help || $1 == __complete ]] && "$SKEIN" "$@"; }; . "$COMPLETION"; '
                  'COMP_WORDS=(skein "$@"); COMP_CWORD=$#; _skein; echo "${COMPREPLY[@]}"')
        env = dict(os.environ, SKEIN=str(self.build / "bin/skein"),
                   COMPLETION=str(self.root / "deploy/completion/skein"))
        return subprocess.run(["bash", "-c", script, "-", *words], env=env, capture_output=True, text=True,
                              check=False).stdout.split()

    def accepts(self, words: list[str]) -> bool:
        """Run a command or flag without effect. The parser reaches the unknown flag only after a known one."""
        if not words[-1].startswith("--"):
            result = self.skein(*words, "--help")
            return result.returncode == 0 and bool(result.stdout)
        return UNKNOWN_FLAG in self.skein(*words, UNKNOWN_FLAG, UNKNOWN_FLAG).stderr


def command_lines(release: Release) -> Iterator[str]:
    for name in release.completions(""):
        # The completion also offers other words of the help. Only a subcommand has a usage line.
        commands = [[name]] + [[name, word] for word in release.completions(name, "")
                               if f"skein {name} {word}" in release.skein(name, word, "--help").stdout]
        for command in commands:
            candidates = [command] + [command + [flag] for flag in release.completions(*command, "--")]
            yield from (" ".join(words) for words in candidates if release.accepts(words))


def program_flags(release: Release) -> Iterator[str]:
    for program, source in (("skein-agent", "agent/io/main.c"), ("skein-sim", "agent/sim/main.c")):
        row = r'\{"([a-z-]+)", (?:(?:required|no|optional)_argument|\.(?:number|text|flag) = )'
        for flag in re.findall(row, release.text(source)):
            yield f"{program} --{flag}"


def reason_codes(release: Release) -> list[str]:
    table = release.text("proto/refusals.h")
    if table:  # includes the aliases in REFUSALS_FORMER
        return re.findall(r"^\s+X\(([A-Z_0-9]+),", table, re.M)
    return re.findall(r"^\| `([A-Z_0-9]+)` \|", release.text("docs/refusals.md"), re.M)


def health_codes(release: Release) -> list[str]:
    return ["SKEIN_" + name for name in re.findall(r'X\(([A-Z_]+), "(?:error|warning|info)"', release.sources())]


def error_codes(release: Release) -> list[str]:
    return re.findall(r'^\s+X\(([A-Z_]+), "', release.text("proto/**/err.h"), re.M)


def configuration_keys(release: Release) -> list[str]:
    rows = re.findall(r'^    [A-Z_]+\("([a-z_]*)", "([a-z_0-9]+)"', release.text("agent/io/**/config*.c"), re.M)
    return [f"{group}.{name}".lstrip(".") for group, name in rows]


def routes(release: Release) -> list[str]:
    rows = re.findall(r'^ *\{"(GET|POST|PUT|DELETE)", "(/[^"]*)",', release.text("agent/core/**/api.c"), re.M)
    signed = re.findall(r'^ *X\(\w+, "[a-z-]+", "(/[^"]*)",', release.text("agent/core/**/command_types.h"), re.M)
    return [" ".join(row) for row in rows] + [f"POST {path}" for path in signed]


def metrics(release: Release) -> list[str]:
    return re.findall(r'"((?:skein|process)_[a-z_]+)"',
                      release.text("agent/**/*metrics*.[ch]") + release.text("planner/**/metrics.h"))


def lua_names(release: Release) -> Iterator[str]:
    scope = ""
    for line in release.text("policies/api.lua").splitlines():
        if match := re.match(r"---@class ([\w.]+)", line):
            scope = match[1]
        elif match := re.match(r"---@field (\w+)", line):
            yield f"{scope}.{match[1]}"
        elif match := re.match(r"function ([\w.:]+)", line):
            yield match[1] + "()"


def policy_parameters(release: Release) -> Iterator[str]:
    for test in sorted(release.root.glob("policies/*_test.lua")):
        result = release.skein("policy", "check", "-o", "json", str(test).replace("_test.lua", ".lua"))
        for policy in json.loads(result.stdout or "[]"):
            yield policy["name"]
            yield from (f"{policy['name']}.{name}" for name in policy.get("params") or {})


def policy_codes(release: Release) -> Iterator[str]:
    """The reason codes that each shipped policy names in its source."""
    for test in sorted(release.root.glob("policies/*_test.lua")):
        name = test.name.removesuffix("_test.lua")
        yield from (f"{name}.{code}" for code in re.findall(CODE, release.text(f"policies/{name}.lua")))


def tested_policy_codes(release: Release) -> Iterator[str]:
    """The codes that each shipped policy's tests expect. The planner emits some of them for the policy."""
    for test in sorted(release.root.glob("policies/*_test.lua")):
        codes = re.findall(r"expect\.rejected\(.*" + CODE, test.read_text())
        yield from (f"{test.name.removesuffix('_test.lua')}.{code}" for code in codes)


def wire_fields(release: Release) -> Iterator[str]:
    """Names are not on the wire, but the test identifies a field by its message, number and type."""
    scopes: list[str] = []
    text = re.sub(r"//.*|(?s:/\*.*?\*/)", "", release.text("proto/*.proto"))
    for match in re.finditer(r"(message|enum|oneof) (\w+) *\{|\}|((?:repeated )?[\w.]+) \w+ *= *(\d+)", text):
        if match[1]:
            scopes.append(scopes[-1] if match[1] == "oneof" else match[2])
        elif match[3] and scopes:
            yield f"{scopes[-1]} {match[4]} {match[3]}"
        elif scopes:
            scopes.pop()


def json_keys(release: Release) -> Iterator[str]:
    """Keys that the source reads or writes. This also covers documents that the simulated cluster never produces."""
    for statement in release.sources().split(";"):
        if re.search(r"\b(json_pack|json_object_(get|set\w*)|put_\w+)\(|\", FIELD_", statement):
            yield from re.findall(r'"([a-z][a-z0-9_]+)"', statement)


def key_paths(value: Any, path: str) -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from key_paths(item, path + "[]")
    elif isinstance(value, dict):
        for key, item in value.items():
            if re.fullmatch(r"[a-z][a-z_]*", key):  # other keys are data, such as host names
                yield f"{path}.{key}"
                yield from key_paths(item, f"{path}.{key}")


def json_output(release: Release) -> Iterator[str]:
    """Migrate a VM and drain a host in a simulated cluster, and list the key paths of each answer."""
    with tempfile.TemporaryDirectory(prefix="skein-compat.") as directory:
        env = dict(os.environ, SKEIN_SIM_ROOT=directory, SKEIN_SIM="compat", SKEIN_BUILD=str(release.build))

        def sim(*words: str) -> str:
            return subprocess.run([str(release.root / "deploy/sim"), *words], env=env, stdout=subprocess.PIPE,
                                  stdin=subprocess.DEVNULL, text=True, timeout=200, check=False).stdout

        def query(*words: str) -> Any:
            return json.loads(sim("skein", "hv1", *words, "-o", "json") or "{}")

        def signed(person: str, *words: str) -> str:
            key = f"{directory}/compat/people/{person}"
            return sim("skein", "hv1", *words, "--key", key + ".key", "--cert", key + ".pem").strip()

        def wait(condition: Callable[[], Any]) -> None:
            deadline = time.monotonic() + 90
            while not condition():
                if time.monotonic() > deadline:
                    sys.exit("interfaces: the simulated cluster was not ready after 90 s")
                time.sleep(0.5)

        try:
            sim("up", "--hosts", "3", "--guests", "6", "--speed", "20", "--policies", "thermal_relief")
            wait(lambda: len(query("vms").get("vms", [])) == 6)
            vm = query("vms")["vms"][0]
            plan = signed("operator", "migrate", vm["name"], "hv2" if vm["host"] != "hv2" else "hv3").split()[-1]
            signed("approver", "plan", "approve", plan, "--yes", "--wait=90")
            wait(lambda: query("plan", "show", plan)["state"] == "SUCCEEDED")
            time.sleep(7)  # two observation intervals, so that rates are known
            for command in ("status", "hosts", "vms", "plan list", "plan show PLAN", "report PLAN", "policy list",
                            "order list", "rule list", "token list", "drain --list", "drain --dry-run hv3",
                            "doctor --codes", "version"):
                yield from key_paths(query(*command.replace("PLAN", plan).split()), command + " ")
        finally:
            sim("down")


EXTRACTORS: dict[str, Callable[[Release], Any]] = {
    "command": command_lines, "program-flag": program_flags, "reason-code": reason_codes, "health-code": health_codes,
    "error-code": error_codes, "config-key": configuration_keys, "route": routes, "metric": metrics, "lua": lua_names,
    "policy": policy_parameters, "policy-code": policy_codes, "wire": wire_fields, "json-key": json_keys,
    OUTPUT: json_output,
}


def read_lines(path: pathlib.Path) -> set[str]:
    return {line for line in path.read_text().splitlines() if line and not line.startswith("#")}


def provided(release: Release, kind: str, released: set[str]) -> set[str]:
    if kind == "command":  # an alias counts even if the help no longer lists it
        return {name for name in released if release.accepts(name.split())}
    if kind == "json-key":  # the key may have moved into a table
        sources = release.sources()
        metric_keys = re.findall(r"^ +X\((?:\w+, ){4}(\w+),", sources, re.M)  # the fifth column of the metric table
        return set(re.findall(r'"([a-z][a-z0-9_]+)\\?"', sources) + metric_keys)
    if kind == "policy-code":  # a code in the source proves nothing, because the policy may never emit it
        return set(tested_policy_codes(release))
    return set(EXTRACTORS[kind](release))


def check(release: Release, kinds: list[str]) -> int:
    files = {path.stem: read_lines(path) for path in sorted(HERE.glob("[0-9]*.txt"))}
    released = set().union(*files.values()) - read_lines(HERE / "exceptions.txt")
    count = missing = 0
    for kind in kinds:
        names = {line.split(" ", 1)[1] for line in released if line.startswith(kind + " ")}
        if not names:
            sys.exit(f"interfaces: the release files have no entry of the kind {kind}")
        count += len(names)
        for name in sorted(names - provided(release, kind, names)):
            versions = " and ".join(version for version, lines in files.items() if f"{kind} {name}" in lines)
            print(f"{kind} {name}: released in {versions}, but no longer provided. Keep the old name as an alias.")
            missing += 1
    print(f"interfaces: {count - missing} of {count} released names are provided")
    return 1 if missing else 0


def main(arguments: list[str]) -> int:
    if len(arguments) == 3 and arguments[0] == "record":
        release = Release(*arguments[1:])
        print("\n".join(f"{kind} {name}" for kind, get in EXTRACTORS.items() for name in sorted(set(get(release)))))
        return 0
    if len(arguments) >= 3 and arguments[0] == "check" and arguments[3:] in ([], ["--json-output"]):
        kinds = [OUTPUT] if arguments[3:] else [kind for kind in EXTRACTORS if kind != OUTPUT]
        return check(Release(*arguments[1:3]), kinds)
    print(__doc__, file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
