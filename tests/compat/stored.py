#!/usr/bin/env python3
"""Check that the stored data of a release opens whole, and gives the same state as when the set was recorded.

usage: stored.py check DESCRIBE_STORED VERSION     compare the set with its expected result
       stored.py expect DESCRIBE_STORED VERSION    write the expected result of a new set

DESCRIBE_STORED is the program of that name in build/tests. README.md describes the sets.
"""
import json
import lzma
import pathlib
import subprocess
import sys
import tempfile
from typing import Any, Iterator

SETS = pathlib.Path(__file__).resolve().parent / "stored"
CLUSTERS = ("simulation", "lab")
DIFFERENCES_SHOWN = 20


def describe(program: str, version: str) -> dict[str, Any]:
    with tempfile.TemporaryDirectory(prefix="skein-stored.") as directory:
        archive = SETS / f"{version}.tar.xz"
        subprocess.run(["tar", "--no-same-owner", "--touch", "-C", directory, "-xf", archive], check=True)
        return {cluster: json.loads(subprocess.check_output([program, f"{directory}/{cluster}"]))
                for cluster in CLUSTERS}


def member_id(key: str) -> str:
    """A protobuf field has the key NAME#NUMBER, and may be renamed."""
    return key.rpartition("#")[2]


def find_differences(expected: Any, found: Any, path: str) -> Iterator[str]:
    """Members that were added since the recording are ignored. A member that was absent is null, and must stay so."""
    if expected == found:
        return
    if isinstance(expected, dict) and isinstance(found, dict):
        members = {member_id(key): value for key, value in found.items()}
        for key, value in expected.items():
            if member_id(key) in members:
                yield from find_differences(value, members[member_id(key)], f"{path}.{key}")
            elif value not in (None, []):
                yield f"{path}.{key}: the member is lost"
    elif isinstance(expected, list) and isinstance(found, list):
        if len(expected) != len(found):
            yield f"{path}: expected {len(expected)} items, but found {len(found)}"
        for index, (expected_item, found_item) in enumerate(zip(expected, found)):
            yield from find_differences(expected_item, found_item, f"{path}[{index}]")
    else:
        yield f"{path}: expected {json.dumps(expected):.100}, but found {json.dumps(found):.100}"


def check(program: str, version: str) -> int:
    expected = json.loads(lzma.decompress((SETS / f"{version}.json.xz").read_bytes()))
    differences = list(find_differences(expected, describe(program, version), version))
    for difference in differences[:DIFFERENCES_SHOWN]:
        print(difference)
    print(f"stored: the data of {version} has {len(differences)} differences from its expected result")
    return 1 if differences else 0


def expect(program: str, version: str) -> int:
    path = SETS / f"{version}.json.xz"
    if path.exists():
        sys.exit(f"stored: {path} exists, and the result of a released version never changes")
    path.write_bytes(lzma.compress(json.dumps(describe(program, version), indent=1).encode()))
    return 0


if __name__ == "__main__":
    COMMANDS = {"check": check, "expect": expect}
    if len(sys.argv) != 4 or sys.argv[1] not in COMMANDS:
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    sys.exit(COMMANDS[sys.argv[1]](*sys.argv[2:]))
