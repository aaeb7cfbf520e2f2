#!/usr/bin/python3 -I
"""Runs fence_redfish so that it accepts only one pinned certificate.

A BMC's self-signed certificate rarely names its address, so a CA file cannot verify it, and the fence agent could only
skip the check. This wrapper makes urllib3 compare the certificate on each connection, before any credentials are sent.

Standard input has the path of the fence agent, the certificate as base64 of DER, and then the fence agent's options.
"""
import base64
import hashlib
import importlib
import os
import runpy
import sys
from typing import Any


def pin_certificate(certificate: bytes) -> None:
    # The fence agent's package provides requests, which is not a dependency of Skein.
    adapter = importlib.import_module("requests.adapters").HTTPAdapter
    create_pools = adapter.init_poolmanager

    def create_pinned_pools(*args: Any, **options: Any) -> None:
        create_pools(*args, assert_fingerprint=hashlib.sha256(certificate).hexdigest(), **options)

    adapter.init_poolmanager = create_pinned_pools
    # A connection through a proxy would use other pools, without the pin.
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            del os.environ[name]


def main() -> None:
    agent = sys.stdin.readline().rstrip("\n")
    pin_certificate(base64.b64decode(sys.stdin.readline()))
    runpy.run_path(agent, run_name="__main__")


if __name__ == "__main__":
    main()
