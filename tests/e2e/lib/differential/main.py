"""Differential test: after each random migration, the VM is equal to what it was, and no other file has changed.

A refusal is correct only before approval. ../../migration/69-differential.sh creates the lab and runs this program.
"""
import argparse
import collections
import difflib
import json
import re
import sys
import time
from typing import Iterator

import cases
from cases import Case
from hosts import LOCAL, Host
from observe import Observation, observe_files, observe_vm

BATCH = 4  # cases that exist at the same time, so that each one has neighbours and they share one wait
OBSERVATION_S = 7  # two observation intervals of the agents
SLACK_KIB = 3072  # a copy may flatten a backing file of 1 MiB, and has its own metadata
LISTED_STATE = {"running": "running", "paused": "paused", "shut off": "stopped", "saved": "stopped"}


def wait_until_listed(batch: list[Case], asked: Host, host: Host) -> None:
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        listed = {(vm["uuid"], vm["host"], vm["state"]) for vm in json.loads(asked.run("skein vm list -o json"))["vms"]}
        if all((case.uuid, host.name, LISTED_STATE[case.state]) in listed for case in batch):
            break
        time.sleep(0.5)
    time.sleep(OBSERVATION_S)


def request(case: Case, asked: Host, destination: Host) -> tuple[str, str]:
    """Return the outcome (refused, moved or failed) and Skein's output."""
    if case.mode == "pool":
        words = f"--storage vda={'shared' if case.disks[0].directory == LOCAL else 'local'} {case.uuid}"
    else:
        words = f"{cases.MODES[case.mode]} {case.uuid} {destination.name}"
    status, output = asked.signed("operator", "migrate " + words)
    if status:
        return "refused", output
    plan = re.findall(r"^[0-9a-f]{12,}$", output, re.M)[-1]
    if case.mode == "zstd" and "with zstd" not in asked.run(f"skein plan show -o wide {plan}"):
        return "failed", "the plan does not use zstd"
    status, output = asked.signed("approver", f"plan approve --wait=180 {plan}")
    if status:
        asked.signed("operator", f"plan cancel {plan}")
    return "failed" if status else "moved", output[-600:]


def differences(before: Observation, after: Observation) -> Iterator[str]:
    for key in sorted(before.facts | after.facts):
        old, new = before.facts.get(key), after.facts.get(key)
        if old != new and key == "definition":
            changes = difflib.ndiff(str(old).split("<"), str(new).split("<"))
            yield "definition: " + " ".join(change for change in changes if change[0] in "+-")
        elif old != new:
            yield f"{key}: {old!r} became {new!r}"
    for target, kib in after.allocated_kib.items():
        if kib > before.allocated_kib.get(target, 0) + SLACK_KIB:
            yield f"{target} allocation: {before.allocated_kib.get(target)} KiB became {kib} KiB"


def migrate(case: Case, hosts: list[Host], source: Host, destination: Host, earlier: set[tuple[str, str]]
            ) -> tuple[str, str, list[str]]:
    """Request one migration and compare. `earlier` collects the files that the VM has used, by host and path."""
    before, files_before = observe_vm(case, source), observe_files(hosts)
    outcome, output = request(case, hosts[0], destination)
    home = destination if outcome == "moved" and case.mode != "pool" else source
    if home.attempt(f"virsh domstate {case.name}")[0]:
        return outcome, output, [f"the VM is not on {home.name}"]
    after, files_after = observe_vm(case, home), observe_files(hosts)
    faults = list(differences(before, after))
    if outcome == "failed":
        faults.append("the plan failed after its approval")
    if home is not source and source.attempt(f"virsh domstate {case.uuid}")[0] == 0:
        faults.append(f"the VM is still defined on {source.name}")
    earlier |= {(place, path) for place in (source.name, "shared") for path in before.files}
    # libvirt names these files after the VM, so outdated ones on the destination also belong to the VM.
    earlier |= {(destination.name, path) for path in before.files if not path.startswith(LOCAL)}
    for (place, path), checksum in sorted(files_before.items()):
        if files_after.get((place, path)) != checksum and (outcome == "refused" or (place, path) not in earlier):
            faults.append(f"{path} on {place} was {'changed' if (place, path) in files_after else 'deleted'}")
    for place, path in sorted(files_after.keys() - files_before.keys()):
        if path not in after.files or place not in (home.name, "shared"):
            faults.append(f"{path} on {place} was created, but the VM does not use it")
    return outcome, output, faults


def run_case(case: Case, hosts: list[Host]) -> tuple[str, str, list[str]]:
    earlier: set[tuple[str, str]] = set()
    if case.is_backed_up:
        outcome, output, faults = migrate(case, hosts, hosts[0], hosts[1], earlier)
        if outcome != "refused" or "BACKUP" not in output:
            faults.append("the request was not refused because of the backup")
        if faults:
            return outcome, output, faults
        cases.end_backup(case, hosts[0])
        wait_until_listed([case], hosts[0], hosts[0])
    outcome, output, faults = migrate(case, hosts, hosts[0], hosts[1], earlier)
    if outcome != "moved" or faults or not case.round_trip:
        return outcome, output, faults
    if case.state == "running":
        cases.write_as_guest(case, hosts[1], 12)
    wait_until_listed([case], hosts[0], hosts[1])
    returned, output, faults = migrate(case, hosts, hosts[1], hosts[0], earlier)
    return f"moved, then {returned}", output, [f"on the way back: {fault}" for fault in faults]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", type=int, nargs="+")
    parser.add_argument("--zstd", action="store_true", help="compress every migration")
    arguments = parser.parse_args()
    seeds = arguments.seeds
    hosts = [Host("hv1"), Host("hv2")]
    cases.create_templates(hosts[0])
    outcomes: collections.Counter[str] = collections.Counter()
    for first in range(0, len(seeds), BATCH):
        batch = [cases.draw(seed, arguments.zstd) for seed in seeds[first:first + BATCH]]
        for case in batch:
            cases.create(case, hosts[0], hosts[1])
        wait_until_listed(batch, hosts[0], hosts[0])
        for case in batch:
            outcome, output, faults = run_case(case, hosts)
            outcomes["wrong" if faults else outcome.split(",")[0]] += 1
            reason = " ".join(output.split())[:300] if "refused" in outcome else ""
            kind = f"{case.mode}, {case.state}" + ", RBD" * ("rbd" in case.features)
            print(f"seed {case.seed}: {'WRONG' if faults else 'ok'}: {kind}: {outcome} {reason}")
            if faults:
                print("\n".join(f"    {line}" for line in [*faults, repr(case), *output.splitlines()[-3:]]))
            sys.stdout.flush()
        for case in batch:
            for host in hosts:
                cases.remove(case, host)
    print(f"{outcomes['moved']} moved and equal, {outcomes['refused']} refused, {outcomes['wrong']} wrong")
    if (len(seeds) >= 40 or arguments.zstd) and outcomes["moved"] < len(seeds) / 4:
        print("Fewer than 25 % of the VMs moved, so Skein refuses too much.")
        return 1
    return 1 if outcomes["wrong"] else 0


if __name__ == "__main__":
    sys.exit(main())
