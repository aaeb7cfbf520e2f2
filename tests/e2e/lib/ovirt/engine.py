"""The state and the commands of the substitute oVirt engine.

Field names follow ovirt-engine-api-model. Validation, event codes and what a cancellation or a restart leaves behind
follow ovirt-engine's MigrateVmToServerCommand, CancelMigrateVmCommand and MaintenanceNumberOfVdssCommand.
"""
import threading
import time
import uuid
from dataclasses import dataclass
from typing import Any

from world import World

Object = dict[str, Any]
API = "/ovirt-engine/api"
MIGRATION_START, MIGRATION_DONE, MIGRATION_FAILED, MIGRATION_TO_SERVER_FAILED, CANCEL_MIGRATION = 62, 63, 65, 120, 161


class Fault(Exception):
    def __init__(self, status: int, detail: str = "") -> None:
        super().__init__(detail)
        self.status, self.detail = status, detail


def id_of(name: str) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_DNS, name))


def link(collection: str, key: str) -> Object:
    return {"href": f"{API}/{collection}/{key}", "id": key}


def listed(item: str, objects: list[Object]) -> Object:
    """An empty collection has no field at all."""
    return {item: objects} if objects else {}


@dataclass
class Host:
    name: str
    status: str = "up"
    reason: str = ""


@dataclass
class Vm:
    id: str
    name: str
    host: str
    memory_mib: int
    affinity: str
    status: str = "up"
    command: str | None = None  # the correlation ID of the migration that the engine is tracking


class Engine:
    """Callers hold `lock`."""

    def __init__(self, snapshot: Object, settings: Object, world: World) -> None:
        self.lock, self.world, self.settings = threading.Lock(), world, settings
        self.hosts = {id_of(host["name"]): Host(host["name"]) for host in snapshot["hosts"]}
        self.vms = {vm["uuid"]: Vm(vm["uuid"], vm["name"], vm["host"], vm["memory_mib"],
                                   "pinned" if vm["name"] in settings["pinned"] else "migratable")
                    for vm in snapshot["vms"]}
        self.events: list[Object] = []
        self.locked_vms: set[str] = set()  # by name; the next migration request is refused

    def show_host(self, host: Host) -> Object:
        here = [vm for vm in self.vms.values() if vm.host == host.name]
        summary = {"active": len(here), "migrating": sum(vm.status == "migrating" for vm in here), "total": len(here)}
        return {"address": f"{host.name}.example.org", "status": host.status,
                **({"status_detail": host.reason} if host.reason else {}),
                "summary": {key: str(count) for key, count in summary.items()},
                "cluster": link("clusters", id_of("Default")), "name": host.name, **link("hosts", id_of(host.name))}

    def show_vm(self, vm: Vm) -> Object:
        host = link("hosts", id_of(vm.host))
        pinned = {"hosts": {"host": [host]}} if vm.affinity == "pinned" else {}
        return {"status": vm.status, "host": host, "name": vm.name, "memory": str(vm.memory_mib << 20),
                "origin": "ovirt", "cluster": link("clusters", id_of("Default")), **link("vms", vm.id),
                "placement_policy": {"affinity": vm.affinity, **pinned}}

    def show_statistics(self, vm: Vm) -> list[Object]:
        percent = self.world.percent(vm.id, vm.host) if vm.status == "migrating" else 0
        return [{"kind": "gauge", "type": "decimal", "unit": "percent", "values": {"value": [{"datum": percent}]},
                 "vm": link("vms", vm.id), "name": "migration.progress", "id": id_of("migration.progress")}]

    def show_groups(self) -> list[Object]:
        return [{"name": name, "id": id_of(name), "cluster": link("clusters", id_of("Default")),
                 "vms_rule": {"enabled": "true", "enforcing": "true", "positive": "false"},
                 "hosts_rule": {"enabled": "false", "enforcing": "false", "positive": "true"},
                 "vms": listed("vm", [link("vms", vm.id) for vm in self.vms.values() if vm.name in members]),
                 "hosts": {}, "vm_labels": {}, "host_labels": {}}
                for name, members in self.settings["apart"].items()]

    def log(self, code: int, vm: Vm, correlation: str, description: str) -> None:
        index = str(len(self.events) + 1)
        self.events.append({"code": str(code), "correlation_id": correlation, "index": index, "origin": "oVirt",
                            "time": int(time.time() * 1000), "vm": {"name": vm.name, **link("vms", vm.id)},
                            "description": description, **link("events", index)})

    def refusal(self, vm: Vm, destination: Host) -> str | None:
        neighbours = {other.name for other in self.vms.values() if other.host == destination.name}
        if vm.name in self.locked_vms:
            self.locked_vms.remove(vm.name)
            return "The VM's disks are locked."
        if vm.status == "migrating":
            return f"VM {vm.name} is being migrated."
        if destination.status != "up":
            return "The destination host is not up."
        if vm.affinity != "migratable":
            return "The VM is pinned to its host."
        if destination.name == vm.host:
            return "The source and the destination are the same host."
        if any(vm.name in members and neighbours & set(members) for members in self.settings["apart"].values()):
            return "No host satisfies the VM's affinity groups."
        return None

    def migrate(self, vm: Vm, destination: Host, correlation: str) -> None:
        refusal = self.refusal(vm, destination)
        if refusal is not None:
            self.log(MIGRATION_FAILED, vm, correlation, f"Migration failed validation: {refusal}")
            raise Fault(409, f"[Cannot migrate VM. {refusal}]")
        vm.status, vm.command = "migrating", correlation
        self.log(MIGRATION_START, vm, correlation, f"Migration started (VM: {vm.name}).")
        threading.Thread(target=self.run_migration, args=(vm, destination), daemon=True).start()

    def run_migration(self, vm: Vm, destination: Host) -> None:
        error = self.world.migrate(vm.id, vm.name, vm.host, destination.name)
        with self.lock:
            vm.status = "up"
            if error is None:
                vm.host = destination.name
            if vm.command is not None and error is None:
                self.log(MIGRATION_DONE, vm, vm.command, f"Migration completed (VM: {vm.name}).")
            elif vm.command is not None:
                self.log(MIGRATION_TO_SERVER_FAILED, vm, vm.command, f"Migration failed due to an Error: {error}")
            vm.command = None

    def cancel_migration(self, vm: Vm, correlation: str) -> None:
        if vm.status != "migrating":
            raise Fault(409, "[The VM is not migrating.]")
        self.world.abort(vm.id, vm.host)
        vm.command = None
        self.log(CANCEL_MIGRATION, vm, correlation, f"Migration cancelled (VM: {vm.name}).")

    def deactivate(self, host: Host, reason: str) -> None:
        """A real engine would evacuate a host that has VMs. Here such a host stays in the first state."""
        if host.status == "maintenance":
            raise Fault(409, "[The host is already in maintenance mode.]")
        has_vms = any(vm.host == host.name for vm in self.vms.values())
        host.status, host.reason = "preparing_for_maintenance" if has_vms else "maintenance", reason

    def activate(self, host: Host) -> None:
        if host.status == "up":
            raise Fault(409, "[The host is already up.]")
        host.status, host.reason = "up", ""

    def restart(self) -> None:
        """Running migrations continue on the hosts, but get no final event."""
        for vm in self.vms.values():
            vm.command = None
