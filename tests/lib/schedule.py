#!/usr/bin/env python3
"""Decide which long tests a run omits. The scripts' headers and tests/schedule.txt declare the long tests.

usage: schedule.py [--turn N] [--selected] NAME=BUILD... <CHANGED_PATHS
       schedule.py --default NAME=BUILD

NAME is "release" or "asan", and BUILD is a configured build directory.
Each output line has the build's name, an omitted test and the reason, separated by tabs.
With --selected, the output lists the long tests that run instead, with their durations.
The result depends only on the changed paths, or on the turn.
With --default, the output lists every test that plain tests/run omits.
"""
import argparse
import dataclasses
import fnmatch
import json
import pathlib
import re
import subprocess
import sys
from typing import Iterator

TOP = pathlib.Path(__file__).resolve().parents[2]
TURNS = 16
# The long tests that changed paths select may take this many seconds in total.
BUDGET_SECONDS = 300


@dataclasses.dataclass(frozen=True)
class Row:
    pattern: str
    seconds: int
    paths: tuple[str, ...]


@dataclasses.dataclass(frozen=True)
class LongTest:
    build: str
    name: str
    seconds: int
    paths: tuple[str, ...]
    budgeted: bool  # false if the test runs after every change of its paths


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    labels: list[str]
    command: list[str]
    seconds: int  # 0 if CTest does not know the duration


def read_schedule() -> list[Row]:
    lines = (line.split("#")[0].split() for line in (TOP / "tests/schedule.txt").read_text().splitlines())
    return [Row(words[0], int(words[1]), tuple(words[2:])) for words in lines if words]


def list_tests(directory: str) -> Iterator[Test]:
    listing = subprocess.run(["ctest", "--test-dir", directory, "--show-only=json-v1"], check=True, capture_output=True)
    for test in json.loads(listing.stdout)["tests"]:
        properties = {item["name"]: item["value"] for item in test.get("properties", [])}
        yield Test(test["name"], properties.get("LABELS", []), test.get("command", []), int(properties.get("COST", 0)))


def long_tests(rows: list[Row], build: str, directory: str) -> Iterator[LongTest]:
    """Yield the build's long tests. A test also covers its own script, and the paths in its labels "covers:PATH"."""
    for test in list_tests(directory):
        own = [word.removeprefix(f"{TOP}/") for word in test.command if word.startswith(f"{TOP}/tests/")]
        covered = [label.removeprefix("covers:") for label in test.labels if label.startswith("covers:")]
        if "e2e" in test.labels:
            in_this_build = ("sanitized" in test.labels) == (build == "asan")
            if covered and in_this_build and "nightly" not in test.labels:
                script = own[-1:]  # without the launcher
                yield LongTest(build, test.name, test.seconds, (*covered, *script), "on-change" not in test.labels)
            continue
        if build == "asan" and "slow" in test.labels:
            continue  # only the release build runs this test
        key = "asan:" + test.name if build == "asan" else test.name
        row = next((row for row in rows if fnmatch.fnmatchcase(key, row.pattern)), None)
        if row is not None:
            yield LongTest(build, test.name, row.seconds, (*row.paths, *own, *covered), True)


def relevance(test: LongTest, changed: list[str]) -> int:
    """Return the depth of the most specific covered path that has changed, or 0. A path is a prefix of file names."""
    matches = [prefix for prefix in test.paths if any(path.startswith(prefix) for path in changed)]
    return max((len(prefix.rstrip("/").split("/")) for prefix in matches), default=0)


def omitted_by_paths(tests: list[LongTest], changed: list[str]) -> dict[LongTest, str]:
    """Select the most relevant tests first. The first test runs even if it exceeds the budget."""
    omitted = {}
    spent = 0
    for test in sorted(tests, key=lambda test: (-relevance(test, changed), test.seconds, test.name)):
        if relevance(test, changed) == 0:
            omitted[test] = "a long test that covers no changed path (see --turn)"
        elif not test.budgeted:
            continue
        elif spent > 0 and spent + test.seconds > BUDGET_SECONDS:
            omitted[test] = "a long test that covers a changed path, but exceeds the time budget (see --turn)"
        else:
            spent += test.seconds
    return omitted


def omitted_by_turn(tests: list[LongTest], turn: int) -> dict[LongTest, str]:
    """Deal the tests to the turns in the order of their durations, so that all turns take about the same time."""
    ordered = sorted(tests, key=lambda test: (-test.seconds, test.name))
    turns = {test: position % TURNS + 1 for position, test in enumerate(ordered)}
    return {test: f"a long test of turn {number}" for test, number in turns.items() if number != turn}


def default_flow_tests() -> set[str]:
    """Return the tests in the second column of the table of flows."""
    table = (TOP / "docs/development/flows.md").read_text()
    return set(re.findall(r"^\|[^|]+\| `([^`]+)` \|", table, re.M))


def omitted_by_default(directory: str) -> Iterator[str]:
    flows = default_flow_tests()
    for test in list_tests(directory):
        if test.name in flows or "lint" in test.labels or "prerequisite" in test.labels:
            continue
        if any(label in test.labels for label in ("e2e", "slow", "lengthy")):
            yield test.name


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--turn", type=int, choices=range(1, TURNS + 1))
    parser.add_argument("--default", action="store_true")
    parser.add_argument("--selected", action="store_true")
    parser.add_argument("builds", nargs="+", metavar="NAME=BUILD")
    arguments = parser.parse_args()
    if arguments.default:
        build, directory = arguments.builds[0].split("=", 1)
        for name in omitted_by_default(directory):
            print(build, name, "not a part of the default run (see --full)", sep="\t")
        return
    rows = read_schedule()
    tests = [test for build in arguments.builds for test in long_tests(rows, *build.split("=", 1))]
    if arguments.turn:
        omitted = omitted_by_turn(tests, arguments.turn)
    else:
        omitted = omitted_by_paths(tests, sys.stdin.read().splitlines())
    if arguments.selected:
        for test in tests:
            if test not in omitted:
                print(test.build, test.name, f"{test.seconds} s", sep="\t")
        return
    for test, reason in omitted.items():
        print(test.build, test.name, reason, sep="\t")


if __name__ == "__main__":
    main()
