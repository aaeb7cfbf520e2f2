"""An Ansible lookup that asks Skein for the host of a new VM."""
from __future__ import annotations

import json
import subprocess
from typing import Any

from ansible import constants
from ansible.errors import AnsibleLookupError
from ansible.plugins.lookup import LookupBase
from ansible.utils.display import Display

DOCUMENTATION = """
name: skein_place
short_description: Choose the host for a new VM with Skein
description:
  - Runs C(skein vm place) on the control node, and reserves the capacity.
  - If the VM already exists or is reserved, its host is returned, so a playbook can be repeated.
options:
  _terms: {description: The names of the VMs., required: true}
  vcpus: {description: The number of vCPUs., type: int}
  memory_mib: {description: The memory in MiB., type: int}
  like: {description: A VM to use as a template., type: str}
  xml: {description: A libvirt domain XML file on the control node., type: path}
  owner: {description: The owner that rules and policies see., type: str}
  tags: {description: The tags that rules and policies see., type: dict, default: {}}
  networks: {description: The required networks., type: list, elements: str, default: []}
  pools: {description: The required storage pools., type: list, elements: str, default: []}
  reserve: {description: How long the capacity is reserved., type: str, default: 5m}
  dry_run: {description: Reserve nothing. Set it in a task that has check_mode., type: bool, default: false}
  field: {description: The value to return., type: str, choices: [host, uri], default: host}
"""

RETURN = """
_raw: {description: The host or libvirt URI of each VM., type: list, elements: str}
"""


class LookupModule(LookupBase):
    def arguments(self, check_mode: bool) -> list[str]:
        args = [f"--{key.replace('_', '-')}={self.get_option(key)}"
                for key in ("vcpus", "memory_mib", "like", "xml", "owner", "reserve")
                if self.get_option(key) is not None]
        args += [f"--tag={key}={value}" for key, value in self.get_option("tags").items()]
        args += [f"--network={name}" for name in self.get_option("networks")]
        args += [f"--pool={name}" for name in self.get_option("pools")]
        return args + (["--dry-run"] if check_mode else [])

    def place(self, name: str, args: list[str]) -> str:
        try:
            done = subprocess.run(["skein", "place", f"--name={name}", "-o", "json", *args],
                                  capture_output=True, text=True, check=False)
        except OSError as error:
            raise AnsibleLookupError(f"cannot run skein on the control node: {error}") from error
        answer = json.loads(done.stdout) if done.stdout else {}
        if done.returncode != 0:
            reasons = [f"{row['host']}: {row['message']}" for row in answer.get("rejected", [])[:10]]
            raise AnsibleLookupError("\n".join([f"cannot place {name}: {done.stderr.strip()}", *reasons]))
        for warning in answer["warnings"]:
            Display().warning(warning)
        return str(answer[self.get_option("field")])

    def reject_unknown(self, given: dict[str, Any]) -> None:
        """set_options() ignores unknown options, so a misspelt constraint would be dropped."""
        known = set(constants.config.get_configuration_definitions("lookup", self._load_name)) - {"_terms"}
        unknown = sorted(set(given) - known)
        if unknown:
            raise AnsibleLookupError(f"skein_place has no option {', '.join(unknown)}; "
                                     f"the options are {', '.join(sorted(known))}")

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[str]:
        self.reject_unknown(kwargs)
        self.set_options(var_options=variables, direct=kwargs)
        args = self.arguments(self.get_option("dry_run") or bool((variables or {}).get("ansible_check_mode")))
        return [self.place(name, args) for name in terms]
