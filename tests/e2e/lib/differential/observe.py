"""Read the state of a VM and of its hosts from libvirt, QEMU and the file system, without asking Skein."""
import dataclasses
import json
import re
import xml.etree.ElementTree as ElementTree
from typing import Any

from cases import NVRAM, POOLS, SAVED, Case, image_options
from hosts import LOCAL, RBD, SHARED, Host


@dataclasses.dataclass
class Observation:
    facts: dict[str, Any]  # must be equal before and after a migration
    allocated_kib: dict[str, int]  # for each disk
    files: set[str]  # the files that a migration of this VM may change or remove


def digest(host: Host, command: str) -> str:
    status, output = host.attempt(f"(set -o pipefail; {command} | cksum)")
    return output.split()[0] if status == 0 else "unreadable: " + output


def bitmaps(case: Case, host: Host, path: str, info: Any) -> list[str]:
    status, output = host.attempt(f"virsh qemu-monitor-command {case.name} query-named-block-nodes")
    if status:  # QEMU writes the bitmaps to the image when the VM stops
        return sorted(item["name"] for item in info.get("format-specific", {}).get("data", {}).get("bitmaps", []))
    # Debian 13's libvirt leaves a temporary bitmap in QEMU's memory after a block commit.
    return sorted({item.get("name", "") for node in json.loads(output)["return"] if node["file"] == path
                   for item in node.get("dirty-bitmaps", [])} - {"", "libvirt-tmp-activewrite"})


def source_path(disk: ElementTree.Element) -> str:
    source = disk.findall("source")[0].attrib
    if "file" in source:
        return source["file"]
    if "protocol" in source:
        return f"{source['protocol']}:{source['name']}"
    return next(f"{directory}/{source['volume']}" for directory, pool in POOLS.items() if pool == source["pool"])


def observe_disk(case: Case, host: Host, element: ElementTree.Element, result: Observation) -> None:
    target, image_format = (element.findall(tag)[0].attrib[key] for tag, key in (("target", "dev"), ("driver", "type")))
    path = source_path(element)
    if path.startswith("rbd:"):
        export = f"{RBD} export --no-progress {case.name} -"
        result.facts[f"{target} contents"] = host.run(f"(set -o pipefail; {export} | cksum)")
        return
    result.files.add(path)
    status, output = host.attempt(f"qemu-img info -U --output json {path}")
    if status:
        result.facts[f"{target} contents"] = "missing: " + output
        return
    info = json.loads(output)
    options = image_options(path, image_format, element.find(".//encryption") is not None)
    result.facts[f"{target} contents"] = digest(
        host, f"{{ qemu-img convert -U {options} -O raw /run/contents && cat /run/contents; }}")
    result.facts[f"{target} encrypted"] = bool(info.get("encrypted"))
    result.facts[f"{target} internal snapshots"] = [item["name"] for item in info.get("snapshots", [])]
    result.facts[f"{target} bitmaps"] = bitmaps(case, host, path, info)
    result.allocated_kib[target] = int(host.run(f"du -k {path}").split()[0])


def observe_vm(case: Case, host: Host) -> Observation:
    name = case.name
    result = Observation({}, {}, {case.nvram, f"{SAVED}/{name}.save", f"/etc/libvirt/qemu/{name}.xml"})
    info = dict(re.findall(r"^([\w ]+): +(.*)$", host.run(f"virsh dominfo {name}"), re.M))
    result.facts = {key: info[key] for key in ("UUID", "State", "Persistent", "Autostart", "Managed save")}
    result.facts["checkpoints"] = host.run(f"virsh checkpoint-list {name} --tree")
    result.facts["snapshots"] = host.run(f"virsh snapshot-list {name} --tree")
    # A transferred image is restored and saved again, so only its magic number stays the same.
    result.facts["saved state"] = host.attempt(f"head -c 16 {SAVED}/{name}.save 2>/dev/null")[1]
    if "uefi" in case.features:
        result.facts["NVRAM"] = digest(host, f"cat {case.nvram}")
    if "tpm" in case.features:
        result.facts["TPM state"] = host.attempt(f"ls /var/lib/libvirt/swtpm/{case.uuid}/tpm2/*.permall")[1]
    stored = ElementTree.fromstring(host.run(f"virsh dumpxml --inactive {name}"))
    current = ElementTree.fromstring(host.run(f"virsh dumpxml {name}"))
    seen = set()
    running = {source_path(disk): disk.findall("target")[0].get("dev") for disk in current.findall("devices/disk")}
    result.facts["disks at the next start"] = {
        disk.findall("target")[0].get("dev"): running.get(source_path(disk))
        for disk in stored.findall("devices/disk")}
    for disk in current.findall("devices/disk") + stored.findall("devices/disk"):
        if (path := source_path(disk)) not in seen:
            seen.add(path)
            observe_disk(case, host, disk, result)
    for disk in stored.findall("devices/disk"):  # the contents identify a disk, because a move may change the chain
        disk.findall("source")[0].attrib.pop("file", None)
        for chain in disk.findall("backingStore"):
            disk.remove(chain)
    devices = stored.findall("devices")[0]  # libvirt itself reorders the implicit controllers in a migration
    controllers = devices.findall("controller")
    for controller in sorted(controllers, key=lambda item: (item.attrib["type"], item.attrib["index"])):
        devices.remove(controller)
        devices.append(controller)
    result.facts["definition"] = ElementTree.canonicalize(ElementTree.tostring(stored, "unicode"), strip_text=True)
    return result


def observe_files(hosts: list[Host]) -> dict[tuple[str, str], str]:
    """Return the digest of every image, variable store, saved state and definition, by host and path."""
    files = {}
    for host in hosts:
        directories = f"{LOCAL} {NVRAM} {SAVED} /etc/libvirt/qemu" + f" {SHARED}" * (host is hosts[0])
        for line in host.run(f"find {directories} -maxdepth 1 -type f -exec cksum {{}} +").splitlines():
            checksum, size, path = line.split(None, 2)
            files["shared" if path.startswith(SHARED) else host.name, path] = f"{checksum} {size}"
    return files
