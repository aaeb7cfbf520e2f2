"""Plays virt-controller and virt-handler: starts instances, and takes migrations through their phases, one a round.

usage: controller.py STATE

The order of phases, what an abort does in each, limits and garbage collection are those of KubeVirt's
pkg/virt-controller/watch/migration. Every step can be repeated: the API server may refuse or vanish between any two.
"""
import sys
import time
from pathlib import Path

import admission
import scheduler
from kube import GROUP, MIGRATIONS, VMIS, Api, ApiError, Object, is_final, path_in, path_of
from machines import COPY_SECONDS, Guest, Machines, fate_of

ROUND_SECONDS = 0.25
PARALLEL, PARALLEL_OUTBOUND = 5, 2  # KubeVirt's defaults: in the cluster, out of one node
FINISHED_KEPT = 5  # of each instance
UNSCHEDULABLE = "kubevirt.io/migrationUnschedulablePodTimeoutSeconds"
NODE_LABEL, TARGET_LABEL = "kubevirt.io/nodeName", "kubevirt.io/migrationTargetNodeName"


def timestamp() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def migratable(spec: Object) -> Object:
    condition = {"type": "LiveMigratable", "status": "False"}
    if any("hostDisk" in volume for volume in spec.get("volumes", [])):
        return {**condition, "reason": "DisksNotLiveMigratable",
                "message": "cannot migrate VMI with non-shared HostDisk"}
    if spec["domain"].get("devices", {}).get("hostDevices"):
        return {**condition, "reason": "HostDeviceNotLiveMigratable", "message": "VMI uses a PCI host devices"}
    return {**condition, "status": "True"}


class Move:
    """One migration, in one round. A method for each phase returns the next."""

    def __init__(self, controller: "Controller", migration: Object, vmi: Object) -> None:
        self.api, self.machines, self.controller = controller.api, controller.machines, controller
        self.migration, self.vmi, self.uid = migration, vmi, migration["metadata"]["uid"]
        self.guest = self.machines.guests[vmi["metadata"]["uid"]]
        self.fate = fate_of(self.machines.state, self.guest.name)
        self.state: Object = vmi["status"].get("migrationState", {})
        self.handed_off = self.state.get("migrationUid") == self.uid
        self.deleted = "deletionTimestamp" in migration["metadata"]

    def pending(self) -> str:
        sources = [guest.pod.node for guest in self.machines.guests.values() if guest.target is not None]
        full = len(sources) >= PARALLEL or sources.count(self.guest.pod.node) >= PARALLEL_OUTBOUND
        return "Pending" if full or self.fate == "pending" else "Scheduling"

    def scheduling(self) -> str:
        added = {} if self.fate == "astray" else self.migration["spec"].get("addedNodeSelector", {})
        nodes = [node["metadata"]["name"] for node in self.api.items("/api/v1/nodes")
                 if node["metadata"]["name"] != self.guest.pod.node and scheduler.fits(self.vmi["spec"], added, node)]
        if not nodes or self.fate == "unschedulable":
            patience = int(self.migration["metadata"].get("annotations", {}).get(UNSCHEDULABLE, 300))
            return "Failed" if time.monotonic() - self.controller.first_seen[self.uid] > patience else "Scheduling"
        self.guest.target = self.guest.target or self.machines.pod_start(nodes[0], self.guest.pod.qos)
        self.vmi["status"]["activePods"][self.guest.target.uid] = self.guest.target.node  # ended ones stay listed
        self.api.update(self.vmi)
        return "Scheduled"

    def scheduled(self) -> str:
        assert self.guest.target is not None
        self.vmi["metadata"]["labels"][TARGET_LABEL] = self.guest.target.node
        self.vmi["status"]["migrationState"] = {
            "migrationUid": self.uid, "sourceNode": self.guest.pod.node, "targetNode": self.guest.target.node}
        self.api.update(self.vmi)
        return "PreparingTarget"

    def target_ready(self) -> str:
        if "startTimestamp" not in self.state:
            self.state.update(startTimestamp=timestamp(), mode="PreCopy")
            self.api.update(self.vmi)
        if self.guest.target is not None and self.guest.copy_began is None:
            self.machines.qemu_start(self.guest.target, self.guest.name if self.guest.pod.real else None, incoming=True)
            self.guest.copy_began = time.monotonic()
        return "Running"

    def running(self) -> str:
        began = self.guest.copy_began
        due = began is not None and time.monotonic() - began >= COPY_SECONDS
        if self.state.get("completed"):
            self.machines.target_end(self.guest)
            return "Failed" if self.state.get("failed") else "Succeeded"
        if self.guest.pod.node == self.state["targetNode"] or (due and self.fate == "lie"):
            self.vmi["status"]["nodeName"] = self.vmi["metadata"]["labels"][NODE_LABEL] = self.state["targetNode"]
            self.vmi["status"].pop("evacuationNodeName", None)
            self.complete(targetNodeDomainDetected=True)
        elif self.deleted:
            self.complete(failed=True, abortRequested=True, abortStatus="Succeeded",
                          failureReason="Live migration aborted")
        elif due and self.fate == "fail":
            self.complete(failed=True, failureReason="Live migration failed: unable to read from socket")
        return "Running"

    def complete(self, **how: object) -> None:
        self.state.update(completed=True, endTimestamp=timestamp(), **how)
        del self.vmi["metadata"]["labels"][TARGET_LABEL]
        self.api.update(self.vmi)
        self.machines.target_end(self.guest)

    def step(self) -> None:
        status = self.migration.setdefault("status", {})
        phase = status.get("phase", "")
        if self.deleted and not self.handed_off:  # afterwards an abort has to wait for Running
            self.machines.target_end(self.guest)
            following = "Failed"
        else:
            following = {"": lambda: "Pending", "Pending": self.pending, "Scheduling": self.scheduling,
                         "Scheduled": self.scheduled, "PreparingTarget": lambda: "TargetReady",
                         "TargetReady": self.target_ready, "Running": self.running}[phase]()
        if following != phase:
            status["phase"] = following
            self.api.update(self.migration, "/status")
            print(timestamp(), self.guest.name, self.migration["metadata"]["name"], following, flush=True)

    def finalize(self) -> None:
        """Only now does the migration itself say how it went. One that was deleted vanishes."""
        if self.handed_off:
            self.migration["status"]["migrationState"] = self.state
            self.api.update(self.migration, "/status")
        self.migration["metadata"]["finalizers"] = []
        self.api.update(self.migration)


class Controller:
    def __init__(self, state: Path) -> None:
        self.api, self.machines = Api(state), Machines(state)
        self.first_seen: dict[str, float] = {}  # migrations, by UID

    def start(self, vmi: Object) -> None:
        metadata, domain = vmi["metadata"], vmi["spec"]["domain"]
        wishes = metadata["annotations"]
        if metadata["uid"] not in self.machines.guests:
            qos = "Guaranteed" if domain["cpu"].get("dedicatedCpuPlacement") else "Burstable"
            pod = self.machines.pod_start(wishes["lab/node"], qos)
            self.machines.qemu_start(pod, metadata["name"] if wishes.get("lab/qemu") == "true" else None)
            self.machines.guests[metadata["uid"]] = Guest(
                metadata["name"], float(wishes["lab/cores"]), int(wishes["lab/mib"]) << 20, pod)
        pod = self.machines.guests[metadata["uid"]].pod
        metadata.setdefault("labels", {})[NODE_LABEL] = pod.node
        vmi["status"] = {"phase": "Running", "nodeName": pod.node, "qosClass": pod.qos,
                         "activePods": {pod.uid: pod.node},
                         "conditions": [{"type": "Ready", "status": "True"}, migratable(vmi["spec"])]}
        self.api.update(vmi)

    def reconcile(self, vmi: Object, migrations: list[Object]) -> None:
        if "status" not in vmi:
            self.start(vmi)
        for migration in migrations:
            move = Move(self, migration, vmi)
            if move.uid not in self.first_seen:
                self.first_seen[move.uid] = time.monotonic()
                move.guest.migrations += 1
            if not is_final(migration):
                move.step()
            elif migration["metadata"].get("finalizers"):
                move.finalize()
        finished = sorted(filter(is_final, migrations), key=lambda each: self.first_seen[each["metadata"]["uid"]])
        for migration in finished[:-FINISHED_KEPT]:
            self.api.call("DELETE", path_of(migration))
        if vmi["status"].get("evacuationNodeName") and len(finished) == len(migrations):
            self.api.call("POST", path_in(vmi["metadata"]["namespace"], MIGRATIONS), {
                "apiVersion": "kubevirt.io/v1", "kind": "VirtualMachineInstanceMigration",
                "metadata": {"generateName": "kubevirt-evacuation-"}, "spec": {"vmiName": vmi["metadata"]["name"]}})

    def round(self) -> None:
        migrations, vmis = self.api.items(f"{GROUP}/{MIGRATIONS}"), self.api.items(f"{GROUP}/{VMIS}")
        for uid in self.machines.guests.keys() - {vmi["metadata"]["uid"] for vmi in vmis}:
            guest = self.machines.guests.pop(uid)
            self.machines.target_end(guest)
            self.machines.pod_end(guest.pod)
        for vmi in vmis:
            name = vmi["metadata"]["namespace"], vmi["metadata"]["name"]
            self.reconcile(vmi, [each for each in migrations
                                 if (each["metadata"]["namespace"], each["spec"]["vmiName"]) == name])


def main() -> None:
    state = Path(sys.argv[1])
    controller, said = Controller(state), ""
    admission.serve(state, controller.api)
    while True:
        try:
            controller.round()
        except ApiError as error:
            if str(error) != said:
                print(timestamp(), error, flush=True)
            said = str(error)
        controller.machines.tick()
        time.sleep(ROUND_SECONDS)


if __name__ == "__main__":
    main()
