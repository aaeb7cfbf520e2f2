"""An Ansible lookup that asks Skein for the current host of a VM."""
from __future__ import annotations

import subprocess
from typing import Any

from ansible.errors import AnsibleLookupError
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: skein_host
short_description: Find the current host of a VM with Skein
description:
  - Runs C(skein vm show) on the control node.
  - Fails if the VM does not exist, or if its host is in standby or unreachable.
options:
  _terms: {description: The names or UUIDs of the VMs., required: true}
  field: {description: The value to return., type: str, choices: [host, uri], default: host}
"""

RETURN = """
_raw: {description: The host or libvirt URI of each VM., type: list, elements: str}
"""


class LookupModule(LookupBase):
    def locate(self, vm: str) -> str:
        template = ["--uri-template={host}"] if self.get_option("field") == "host" else []
        try:
            done = subprocess.run(["skein", "vm", "show", "-o", "uri", *template, "--", vm],
                                  capture_output=True, text=True, check=False)
        except OSError as error:
            raise AnsibleLookupError(f"cannot run skein on the control node: {error}") from error
        if done.returncode != 0:
            raise AnsibleLookupError(f"cannot find the host of {vm}: {done.stderr.strip()}")
        return done.stdout.strip()

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[str]:
        unknown = sorted(set(kwargs) - {"field"})
        if unknown:
            raise AnsibleLookupError(f"skein_host has no option {', '.join(unknown)}; the only option is field")
        self.set_options(var_options=variables, direct=kwargs)
        return [self.locate(str(vm)) for vm in terms]
