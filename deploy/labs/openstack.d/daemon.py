"""daemon NAME OPTION...: the program nova.cmd.NAME as it is, which makes the file $READY when it serves."""
import nova.cmd  # first: it replaces the library's threads and sockets

import importlib
import os
import sys
from pathlib import Path
from typing import Any

import nova.service
import nova.virt


def tell_after(kind: Any, method: str) -> None:
    plain = getattr(kind, method)

    def telling(self: object) -> None:
        plain(self)
        Path(os.environ["READY"]).touch()

    setattr(kind, method, telling)


def main() -> None:
    nova.virt.__path__.append(str(Path(__file__).parent))  # Nova looks for drivers nowhere else
    tell_after(nova.service.Service, "start")
    tell_after(nova.service.WSGIService, "start")
    importlib.import_module(f"nova.cmd.{sys.argv.pop(1)}").main()


if __name__ == "__main__":
    main()
