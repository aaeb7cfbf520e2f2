#!/usr/bin/env python3
"""Record the interfaces that the user docs of a release show, or check that a checkout still provides them.

usage: interfaces.py record CHECKOUT BUILD > tests/compat/documented.txt
       interfaces.py check CHECKOUT BUILD [--json-output]

Each line of that file has the form "KIND NAME". README.md describes the kinds.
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
USER_DOCS = ("README.md", "docs/tutorials/*.md", "docs/how-to/*.md", "docs/concepts/*.md", "docs/reference/*.md",
             "deploy/man/*.[0-9]", "deploy/ansible/lookup_plugins/*.py")
CHANGELOG = "upgrade-notes.md"  # names what has gone


class Release:
    """A checkout and its built programs."""

    def __init__(self, checkout: str, build: str) -> None:
        self.root = pathlib.Path(checkout).resolve()
        self.build = pathlib.Path(build).resolve()

    def text(self, *patterns: str) -> str:
        return "\n".join(path.read_text() for pattern in patterns for path in sorted(self.root.glob(pattern)))

    def user_docs(self) -> str:
        pages = [path for pattern in USER_DOCS for path in sorted(self.root.glob(pattern))]
        return "\n".join(page.read_text() for page in pages if page.name != CHANGELOG)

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
    """The commands that the docs show, each with the flags of its help, which the reference prints."""
    docs = release.user_docs()
    shown = set(re.findall(r"(?:^|[`(|] ?|  |: |\$ )skein ([a-z][a-z-]*)(?: ([a-z][a-z-]*))?", docs, re.M))
    commands: set[tuple[str, ...]] = {(name,) for name, _ in shown}
    commands.update((name,) for name in re.findall(r'\["skein", "([a-z-]+)"', docs))  # in Python
    for name, word in shown:
        # The second word may be an argument. A subcommand has a usage line, or a help of its own.
        usage = release.skein(name, word, "--help").stdout if word else ""
        if usage and (re.search(rf"skein {name} {word}\b", usage) or usage != release.skein(name, "--help").stdout):
            commands.add((name, word))
    for command in commands:
        if release.accepts(list(command)):
            yield " ".join(command)
            flags = release.completions(*command, "--")
            yield from (" ".join((*command, flag)) for flag in flags if release.accepts([*command, flag]))


def program_flags(release: Release) -> Iterator[str]:
    for program, source in (("skein-agent", "agent/io/main.c"), ("skein-sim", "agent/sim/main.c")):
        row = r'\{"([a-z-]+)", (?:(?:required|no|optional)_argument|\.(?:number|text|flag) = )'
        for flag in re.findall(row, release.text(source)):
            yield f"{program} --{flag}"


def reason_codes(release: Release) -> list[str]:
    return re.findall(r"^\s+X\(([A-Z_0-9]+),", release.text("proto/refusals.h"), re.M)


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
            wait(lambda: len(query("vm", "list").get("vms", [])) == 6)
            vm = query("vm", "list")["vms"][0]
            plan = signed("operator", "migrate", vm["name"], "hv2" if vm["host"] != "hv2" else "hv3").split()[-1]
            signed("approver", "plan", "approve", plan, "--yes", "--wait=90")
            wait(lambda: query("plan", "show", plan)["state"] == "SUCCEEDED")
            time.sleep(7)  # two observation intervals, so that rates are known
            for command in ("status", "host list", "vm list", "plan list", "plan show PLAN", "report PLAN",
                            "policy list", "order list", "rule list", "token list", "drain --list",
                            "drain --dry-run hv3", "doctor --codes", "version"):
                yield from key_paths(query(*command.replace("PLAN", plan).split()), command + " ")
        finally:
            sim("down")


EXTRACTORS: dict[str, Callable[[Release], Any]] = {
    "command": command_lines, "program-flag": program_flags, "reason-code": reason_codes, "health-code": health_codes,
    "error-code": error_codes, "config-key": configuration_keys, "route": routes, "metric": metrics, "lua": lua_names,
    "policy": policy_parameters, "policy-code": policy_codes, "wire": wire_fields, OUTPUT: json_output,
}
# Stored data depends on every protobuf field, and the docs promise the JSON output without listing its keys.
RECORDED_WHOLE = ("wire", OUTPUT)


def read_lines(path: pathlib.Path) -> set[str]:
    return {line for line in path.read_text().splitlines() if line and not line.startswith("#")}


def provided(release: Release, kind: str, released: set[str]) -> set[str]:
    if kind == "command":  # a command counts even if the help does not list it
        return {name for name in released if release.accepts(name.split())}
    return set(EXTRACTORS[kind](release))


def record(release: Release) -> None:
    words = set(re.findall(r"[\w-]+", release.user_docs()))
    for kind, extract in EXTRACTORS.items():
        for name in sorted(set(extract(release))):
            last_word = re.findall(r"[\w-]+", name)[-1]
            # The manual pages write a flag without its first dash.
            if kind in RECORDED_WHOLE or last_word in words or last_word.removeprefix("-") in words:
                print(kind, name)


def check(release: Release, kinds: list[str]) -> int:
    released = read_lines(HERE / "documented.txt") - read_lines(HERE / "breaks.txt")
    count = missing = 0
    for kind in kinds:
        names = {line.split(" ", 1)[1] for line in released if line.startswith(kind + " ")}
        if not names:
            sys.exit(f"interfaces: documented.txt has no entry of the kind {kind}")
        count += len(names)
        for name in sorted(names - provided(release, kind, names)):
            print(f"{kind} {name}: the last release provides this, but the checkout does not. "
                  "See tests/compat/README.md.")
            missing += 1
    print(f"interfaces: {count - missing} of {count} released names are provided")
    return 1 if missing else 0


def main(arguments: list[str]) -> int:
    if len(arguments) == 3 and arguments[0] == "record":
        record(Release(*arguments[1:]))
        return 0
    if len(arguments) >= 3 and arguments[0] == "check" and arguments[3:] in ([], ["--json-output"]):
        kinds = [OUTPUT] if arguments[3:] else [kind for kind in EXTRACTORS if kind != OUTPUT]
        return check(Release(*arguments[1:3]), kinds)
    print(__doc__, file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
