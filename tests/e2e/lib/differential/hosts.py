"""Run shell commands on the hosts of a lab."""
import os
import pathlib
import subprocess

REPO = pathlib.Path(__file__).resolve().parents[4]
LOCAL = "/var/lib/libvirt/images"
SHARED = "/srv/shared"
# The test script starts a Ceph cluster with the pool "vms" (lib/ceph.sh), if Ceph is installed.
CEPH = os.environ.get("CEPH_MONITOR", "")
RBD = f"timeout 60 rbd -c {os.environ.get('CEPH_CONF')} -p vms"
END = "--- exit status "


class SetupError(Exception):
    """A command of the test itself failed, so the case says nothing about Skein."""


class Host:
    """One long-running shell, because entering a lab host for each command would dominate the run time."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.shell = subprocess.Popen([str(REPO / "deploy/lab"), "exec", name, "bash"], stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, text=True, errors="replace")
        self.run('virsh() { command timeout 60 virsh -q -c qemu:///system "$@"; }')

    def attempt(self, script: str) -> tuple[int, str]:
        assert self.shell.stdin and self.shell.stdout
        self.shell.stdin.write(f"{{ {script}\n}} </dev/null 2>&1; printf '\\n{END}%s\\n' $?\n")
        self.shell.stdin.flush()
        lines: list[str] = []
        for line in self.shell.stdout:
            if line.startswith(END):
                return int(line[len(END):]), "".join(lines).strip()
            lines.append(line)
        raise SetupError(f"the shell on {self.name} has ended")

    def run(self, script: str) -> str:
        status, output = self.attempt(script)
        if status:
            raise SetupError(f"{self.name}: {script}: {output}")
        return output

    def virsh_with(self, command: str, xml: str) -> str:
        return self.run(f"virsh {command} /dev/stdin <<'XML'\n{xml}\nXML")

    def signed(self, person: str, arguments: str) -> tuple[int, str]:
        people = f"{os.environ.get('SKEIN_LAB_ROOT', '/var/lib/skein-lab')}/{os.environ['SKEIN_LAB']}/people"
        return self.attempt(f"skein {arguments} --yes --key {people}/{person}.key")
