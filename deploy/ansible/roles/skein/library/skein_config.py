#!/usr/bin/python3
"""An Ansible module for skein config apply, with check mode and diff mode."""
import json

from ansible.module_utils.basic import AnsibleModule


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "path": {"type": "path", "required": True},
            "prune": {"type": "bool", "default": False},
            "force": {"type": "bool", "default": False},
            "context": {"type": "str", "default": ""},
            "secrets": {"type": "dict", "default": {}, "no_log": True},
        },
        supports_check_mode=True,
    )
    params = module.params
    command = [module.get_bin_path("skein", required=True), "config", "apply", "-o", "json",
               "--dry-run" if module.check_mode else "--yes", "--file", params["path"]]
    if params["prune"]:
        command.append("--prune")
    if params["force"]:
        command.append("--force")
    if params["context"]:
        command += ["--context", params["context"]]
    variables = {name: str(value) for name, value in params["secrets"].items()}
    status, output, errors = module.run_command(command, environ_update=variables)
    if status != 0:
        module.fail_json(msg=errors.strip(), rc=status)
    for line in errors.splitlines():
        if line.startswith("warning: "):
            module.warn(line.partition(" ")[2])
    result = json.loads(output)
    module.exit_json(changed=result["changed"], changes=result["changes"], diff={"prepared": result["diff"]})


if __name__ == "__main__":
    main()
