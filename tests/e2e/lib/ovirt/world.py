"""Migrates guests in a skein-sim, as VDSM does on real hosts.

The few fields of proto/sim.proto that this needs are encoded directly, so the test needs no protobuf compiler.
"""
import socket
import struct
from pathlib import Path

Message = dict[int, int | bytes]

REQUEST_ID, REQUEST_HOST, LOOK, MIGRATE, PROGRESS, ABORT = 1, 2, 12, 15, 16, 17
REPLY_MESSAGE, REPLY_SEEN, REPLY_PROGRESS = 3, 11, 12
MOVE_UUID, MOVE_VM, MOVE_TO, MOVE_PERSISTENT = 1, 2, 3, 4
SEEN_PRESENT = 1
TOTAL_MIB, REMAINING_MIB = 2, 3


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(message: Message) -> bytes:
    return b"".join(varint(field << 3) + varint(value) if isinstance(value, int)
                    else varint(field << 3 | 2) + varint(len(value)) + value for field, value in message.items())


def split_varint(data: bytes) -> tuple[int, bytes]:
    if data[0] < 128:
        return data[0], data[1:]
    high, rest = split_varint(data[1:])
    return high << 7 | data[0] & 127, rest


def decode(data: int | bytes) -> Message:
    assert isinstance(data, bytes)
    message: Message = {}
    while data:
        key, data = split_varint(data)
        number, data = split_varint(data)
        assert key & 7 in (0, 2), "only integers, strings and messages are supported"
        if key & 7 == 0:
            message[key >> 3] = number
        else:
            message[key >> 3], data = data[:number], data[number:]
    return message


class World:
    def __init__(self, path: Path) -> None:
        self.path = path

    def ask(self, host: str, field: int, value: bytes) -> Message:
        packed = encode({REQUEST_ID: 1, REQUEST_HOST: host.encode(), field: value})
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(self.path))
            connection.sendall(struct.pack(">I", len(packed)) + packed)
            with connection.makefile("rb") as stream:
                (length,) = struct.unpack(">I", stream.read(4))
                return decode(stream.read(length))

    def migrate(self, uuid: str, name: str, source: str, destination: str) -> str | None:
        """Blocks until the migration ends. Returns the error if the guest is still on the source."""
        move: Message = {MOVE_UUID: uuid.encode(), MOVE_VM: name.encode(), MOVE_TO: destination.encode(),
                         MOVE_PERSISTENT: 1}
        error = self.ask(source, MIGRATE, encode(move)).get(REPLY_MESSAGE, b"")
        assert isinstance(error, bytes)
        stayed = decode(self.ask(source, LOOK, uuid.encode())[REPLY_SEEN]).get(SEEN_PRESENT)
        return error.decode() if stayed else None

    def percent(self, uuid: str, source: str) -> int:
        progress = decode(self.ask(source, PROGRESS, uuid.encode()).get(REPLY_PROGRESS, b""))
        total, remaining = int(progress.get(TOTAL_MIB, 0)), int(progress.get(REMAINING_MIB, 0))
        return max(0, 100 - 100 * remaining // total) if total else 0

    def abort(self, uuid: str, source: str) -> None:
        self.ask(source, ABORT, uuid.encode())
