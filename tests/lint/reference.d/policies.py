"""The parameter tables of the shipped policies."""
import json
import pathlib
import subprocess
from typing import Any

from markup import code, escape, table

UNITS = {"celsius": " °C", "percent": " %"}


def parameter_row(name: str, parameter: dict[str, Any]) -> list[str]:
    """Return a row whose default is written as `--param` accepts it."""
    default = parameter["default"]
    if default == "" or not isinstance(default, str):
        default = json.dumps(default)
    allowed = parameter["type"]
    if "min" in parameter and "max" in parameter:
        allowed = f"{parameter['min']} to {parameter['max']}{UNITS.get(parameter['type'], '')}"
    return [code(name), code(default), allowed, escape(parameter["doc"])]


def page(skein: str, directory: pathlib.Path) -> list[str]:
    # The directory also holds the Lua API and the prelude, which have no tests beside them.
    files = [str(test).removesuffix("_test.lua") + ".lua" for test in sorted(directory.glob("*_test.lua"))]
    blocks = ["To change a parameter of a [shipped policy](shipped-policies.md), "
              "use [`--param NAME=VALUE`](../how-to/automate-policies.md#change-a-parameter)."]
    for policy in json.loads(subprocess.check_output([skein, "policy", "check", "-o", "json", *files])):
        rows = [parameter_row(name, parameter) for name, parameter in sorted(policy["parameters"].items())]
        blocks += [f"## {policy['name']}", table(["Parameter", "Default", "Allowed", "Meaning"], rows)]
    return blocks
