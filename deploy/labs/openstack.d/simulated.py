"""Nova's FakeLiveMigrateDriver, whose moves happen in the world of a skein-sim once that is attached.

Agents on the simulated hosts then see what they would see beside a real nova-compute: a migration that they did not
begin. The world decides how long it takes and how it ends. Without a world, a move takes the fake driver's 5 seconds.
"""
import os
import socket
import struct
from typing import Any, Callable

import eventlet
import sim_pb2
import skein_pb2
from nova import context as nova_context
from nova import exception, objects
from nova.virt import fake

WORLD = "/mnt/world.sock"
MIB = 1 << 20
PROGRESS_EVERY_S = 1


def attached() -> bool:
    return os.path.exists(WORLD)


def ask(host: str, **request: object) -> Any:
    """The world's SimReply to a SimRequest (proto/sim.proto, proto/frame.h)."""
    packed = sim_pb2.SimRequest(id=1, host=host, **request).SerializeToString()
    with socket.socket(socket.AF_UNIX) as world:
        world.connect(WORLD)
        world.sendall(struct.pack(">I", len(packed)) + packed)
        with world.makefile("rb") as stream:
            (length,) = struct.unpack(">I", stream.read(4))
            return sim_pb2.SimReply.FromString(stream.read(length))


class SimulatedDriver(fake.FakeLiveMigrateDriver):
    vcpus = 16
    memory_mb = 65536

    def init_host(self, host: str) -> None:
        """Servers outlive their nova-compute."""
        super().init_host(host)
        self.aborted: set[str] = set()
        for instance in objects.InstanceList.get_by_host(nova_context.get_admin_context(), host):
            self.instances[instance.uuid] = fake.FakeInstance(instance.name, instance.power_state, instance.uuid)

    def live_migration(self, context: Any, instance: Any, dest: str, post_method: Callable[..., None],
                       recover_method: Callable[..., None], block_migration: bool = False,
                       migrate_data: Any = None) -> None:
        if not attached():
            super().live_migration(context, instance, dest, post_method, recover_method, block_migration, migrate_data)
            return
        self.aborted.discard(instance.uuid)
        move = sim_pb2.SimMove(uuid=instance.uuid, vm=instance.name, to=dest, persistent=True, mode="postcopy")
        moving = eventlet.spawn(ask, self._host, migrate=move)
        while not moving.dead:
            self.note_progress(instance.uuid, migrate_data.migration)
            eventlet.sleep(PROGRESS_EVERY_S)
        # Like the libvirt driver, it believes the source's domain and not the call's result.
        source = ask(self._host, look=instance.uuid).seen
        if not source.present or source.state == skein_pb2.VM_STOPPED:
            post_method(context, instance, dest, block_migration, migrate_data)
        elif instance.uuid in self.aborted:
            recover_method(context, instance, dest, migrate_data, migration_status="cancelled")
        else:
            recover_method(context, instance, dest, migrate_data)

    def note_progress(self, uuid: str, migration: Any) -> None:
        progress = ask(self._host, progress=uuid).progress
        if progress.running:
            migration.memory_total = progress.total_mib * MIB
            migration.memory_processed = progress.transferred_mib * MIB
            migration.memory_remaining = progress.remaining_mib * MIB
            migration.save()

    def live_migration_abort(self, instance: Any) -> None:
        if not attached():
            super().live_migration_abort(instance)
            return
        self.aborted.add(instance.uuid)
        self.order(abort=instance.uuid)

    def live_migration_force_complete(self, instance: Any) -> None:
        """By post-copy, as with live_migration_permit_post_copy."""
        if attached():
            self.order(postcopy=instance.uuid)
        else:
            super().live_migration_force_complete(instance)

    def power_off(self, instance: Any, timeout: int = 0, retry_interval: int = 0) -> None:
        if attached():
            self.order(shutdown=instance.uuid)
        super().power_off(instance, timeout, retry_interval)

    def order(self, **request: object) -> None:
        reply = ask(self._host, **request)
        if reply.code:
            raise exception.InternalError(reply.message)
