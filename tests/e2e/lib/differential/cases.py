"""Draw a VM, the leftovers on its destination and a migration mode from a seed, and create them on two hosts."""
import dataclasses
import os
import random
import uuid

from hosts import CEPH, LOCAL, RBD, SHARED, Host

DISK_MIB = 48  # Skein tolerates up to 32 MiB of zeros in a copy, so a smaller disk would not test thin provisioning
PASSPHRASE = "differential-test"
SECRET = f"--object secret,id=key,data={PASSPHRASE}"
NVRAM = "/var/lib/libvirt/qemu/nvram"
SAVED = "/var/lib/libvirt/qemu/save"
TEMPLATES = f"{SHARED}/templates"
MODES = {"live": "", "parallel": "--parallel 2", "copy": "--copy-storage", "offline": "--mode offline",
         "incremental": "--copy-storage=incremental", "pool": "", "zstd": ""}
ZSTD_TAG = ("<metadata><skein:vm xmlns:skein='https://skein.dev/domain/1'>"
            "<skein:tag name='skein.migration' value='zstd,parallel=2'/></skein:vm></metadata>")
FEATURES = {"autostart": 0.4, "checkpoint": 0.35, "snapshot": 0.15, "uefi": 0.2, "tpm": 0.1, "pending-memory": 0.15,
            "pending-disk": 0.06}
LEFTOVERS = {"foreign-disk": 0.08, "stray-file": 0.08, "old-base": 0.3, "old-nvram": 0.4, "old-save": 0.1,
             "old-definition": 0.1, "renamed-definition": 0.04, "other-secret": 0.15}

# Whether the VM has a local cloud-init image, and what the destination has at its path.
SEED_IMAGES = {"none": 0.55, "only-on-source": 0.25, "equal": 0.12, "different": 0.08}
POOLS = {LOCAL: "local", SHARED: "shared"}


@dataclasses.dataclass
class Disk:
    target: str
    directory: str
    format: str
    encrypted: bool
    base: str  # the directory of the backing file, or "" if the disk has none
    internal_snapshot: bool
    bitmap: bool
    read_only: bool
    volume: bool = False  # the definition names a pool and a volume instead of a path
    names_base: bool = False  # the definition has a <backingStore> element


@dataclasses.dataclass
class Case:
    seed: int
    mode: str
    state: str
    round_trip: bool
    features: list[str]
    leftovers: list[str]
    disks: list[Disk]
    seed_image: str  # a key of SEED_IMAGES

    @property
    def name(self) -> str:
        return f"vm{self.seed}"

    @property
    def uuid(self) -> str:
        return str(uuid.uuid5(uuid.NAMESPACE_DNS, self.name))

    @property
    def is_backed_up(self) -> bool:
        return bool({"hold", "overlay", "local-overlay"} & set(self.features))

    def path(self, disk: Disk) -> str:
        return f"{disk.directory}/{self.name}-{disk.target}.{disk.format}"

    def base_path(self, disk: Disk) -> str:
        return f"{disk.base}/{self.name}-{disk.target}-base.raw"

    @property
    def seed_path(self) -> str:
        return f"{LOCAL}/{self.name}-seed.iso"

    @property
    def nvram(self) -> str:
        return f"{NVRAM}/{self.name}_VARS.fd"


def draw_disk(rng: random.Random, target: str, local_share: float) -> Disk:
    qcow2, encrypted = rng.random() < 0.65, rng.random() < 0.15
    read_only = target != "vda" and rng.random() < 0.3
    base = rng.choice(["", "", "", SHARED, LOCAL]) if qcow2 and not encrypted else ""
    return Disk(target, LOCAL if rng.random() < local_share else SHARED, "qcow2" if qcow2 else "raw", encrypted, base,
                qcow2 and not encrypted and rng.random() < 0.1, qcow2 and not encrypted and rng.random() < 0.1,
                read_only)


def draw_activity(seed: int, state: str, features: list[str], disks: list[Disk]) -> list[str]:
    """Draw a pending change of the disks or a running backup. A separate generator keeps the rest of each case."""
    choices = ["hold", "pending-bus"]
    if len(disks) == 2 and not {"checkpoint", "snapshot"} & set(features):
        choices.append("pending-swap")
    if state in ("running", "paused") and not disks[0].encrypted and "checkpoint" not in features:
        choices += ["overlay", "local-overlay"]
    rng = random.Random(f"backup {seed}")
    return [rng.choice(choices)] if rng.random() < 0.4 else []


def draw(seed: int, zstd: bool = False) -> Case:
    rng = random.Random(seed)
    mode = rng.choice(["live", "live", "parallel", "copy", "copy", "incremental", "offline", "offline", "pool", "pool"])
    if zstd:
        mode = "zstd"
    state = rng.choice(["shut off", "shut off", "saved"] if mode == "offline" else ["running", "running", "paused"])
    local_share = 0.85 if mode in ("copy", "incremental", "pool") else 0.05
    disks = [draw_disk(rng, target, local_share) for target in ("vda", "vdb")[:rng.choice([1, 1, 2])]]
    features = [name for name, share in FEATURES.items() if rng.random() < share]
    if any(disk.format != "qcow2" or disk.encrypted or disk.read_only for disk in disks):
        features = [name for name in features if name not in ("checkpoint", "snapshot")]
    if "snapshot" in features:  # libvirt allows internal snapshots neither with checkpoints nor with pflash
        features = [name for name in features if name not in ("checkpoint", "uefi")]
    if zstd:  # the lab's Debian 13 has no swtpm
        features = [name for name in features if name != "tpm"]
    features += draw_activity(seed, state, features, disks)
    leftovers = [name for name, share in LEFTOVERS.items() if rng.random() < share]
    round_trip = mode != "pool" and rng.random() < 0.3
    for disk in disks:
        disk.volume = rng.random() < (0.1 if mode == "pool" else 0.3)
        disk.names_base = bool(disk.base) and rng.random() < 0.5
    seed_image = rng.choices(list(SEED_IMAGES), list(SEED_IMAGES.values()))[0]
    # libvirt has neither checkpoints nor internal snapshots for raw disks.
    if rng.random() < 0.35 and CEPH and not {"checkpoint", "snapshot"} & set(features):
        features.append("rbd")
    return Case(seed, mode, state, round_trip, features, leftovers, disks, seed_image)


def disk_xml(path: str, target: str, image_format: str = "raw", inner: str = "", extra: str = "",
             volume: bool = False) -> str:
    directory, _, name = path.rpartition("/")
    kind, source = ("volume", f"pool='{POOLS[directory]}' volume='{name}'") if volume else ("file", f"file='{path}'")
    return (f"<disk type='{kind}' device='disk'><driver name='qemu' type='{image_format}' cache='none'/>"
            f"<source {source}>{inner}</source><target dev='{target}' bus='virtio'/>{extra}</disk>")


def domain_xml(name: str, identifier: str, devices: str, firmware: str = "") -> str:
    """The guests have no operating system. The test writes to their disks through QEMU."""
    firmware = firmware or f"<kernel>{SHARED}/kernel/guest.elf</kernel><cmdline>name=g dirty=0</cmdline>"
    return f"""<domain type='qemu'><name>{name}</name><uuid>{identifier}</uuid><memory unit='MiB'>64</memory>
      <vcpu>1</vcpu><os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type>{firmware}</os>
      <features><acpi/></features><cpu mode='custom' match='exact' check='none'><model>qemu64</model></cpu>
      <devices>{devices}<controller type='usb' model='none'/><video><model type='none'/></video>
      <memballoon model='none'/></devices></domain>"""


def case_xml(case: Case, name: str) -> str:
    encryption = f"<encryption format='luks'><secret type='passphrase' uuid='{case.uuid}'/></encryption>"
    devices = ""
    for disk in case.disks:
        base = f"<backingStore type='file'><format type='raw'/><source file='{case.base_path(disk)}'/></backingStore>"
        devices += disk_xml(case.path(disk), disk.target, disk.format, encryption * disk.encrypted,
                            "<readonly/>" * disk.read_only + base * disk.names_base, disk.volume)
    if case.seed_image != "none":
        devices += ("<disk type='file' device='cdrom'><driver name='qemu' type='raw'/>"
                    f"<source file='{case.seed_path}'/><target dev='hdd' bus='ide'/><readonly/></disk>")
    if "rbd" in case.features:
        devices += ("<disk type='network' device='disk'><driver name='qemu' type='raw' cache='none'/>"
                    f"<auth username='libvirt'><secret type='ceph' uuid='{os.environ['CEPH_SECRET']}'/></auth>"
                    f"<source protocol='rbd' name='vms/{case.name}'><host name='{CEPH}' port='6789'/></source>"
                    "<target dev='vdd' bus='virtio'/></disk>")
    if "tpm" in case.features:
        devices += "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>"
    # The firmware is a halt instruction, because OVMF would rewrite the variable store while the test compares it.
    uefi = (f"<loader readonly='yes' type='pflash'>{TEMPLATES}/firmware</loader>"
            f"<nvram template='{TEMPLATES}/firmware'>{case.nvram}</nvram>")
    xml = domain_xml(name, case.uuid, devices, uefi * ("uefi" in case.features))
    return xml.replace("</uuid>", "</uuid>" + ZSTD_TAG * (case.mode == "zstd"))


def image_options(path: str, image_format: str, encrypted: bool) -> str:
    """Return the qemu-img and qemu-io options that open an image."""
    if not encrypted:
        return f"--image-opts driver={image_format},file.filename={path}"
    key = "driver=luks,key-secret=key" if image_format == "raw" else "driver=qcow2,encrypt.key-secret=key"
    return f"{SECRET} --image-opts {key},file.filename={path}"


def create_templates(host: Host) -> None:
    """Create each LUKS header once. QEMU's key derivation benchmark is slow, and fails at random on some kernels."""
    host.run(f"mkdir -p {TEMPLATES} && head -c 128K /dev/zero | tr '\\0' '\\364' >{TEMPLATES}/firmware")
    for name, options in (("raw", "luks -o key-secret=key,iter-time=10"),
                          ("qcow2", "qcow2 -o encrypt.format=luks,encrypt.key-secret=key,encrypt.iter-time=10")):
        host.run(f"for try in $(seq 40); do qemu-img create {SECRET} -f {options} {TEMPLATES}/{name} {DISK_MIB}M "
                 f"&& break; done && test -s {TEMPLATES}/{name}")


def raw_image(path: str, pattern: int) -> str:
    return f"truncate -s {DISK_MIB}M {path} && qemu-io -f raw -c 'write -P {pattern} 4M 1M' {path}"


def create_disk(case: Case, disk: Disk, source: Host, destination: Host) -> None:
    path = case.path(disk)
    if disk.encrypted:
        source.run(f"cp --sparse=always {TEMPLATES}/{disk.format} {path}")
    elif disk.base:
        source.run(raw_image(case.base_path(disk), 1))
        source.run(f"qemu-img create -f qcow2 -b {case.base_path(disk)} -F raw {path}")
        if disk.base == LOCAL:
            destination.run(raw_image(case.base_path(disk), 2 if "old-base" in case.leftovers else 1))
    else:
        source.run(f"qemu-img create -f {disk.format} {path} {DISK_MIB}M")
    source.run(f"qemu-io -c 'write -P {3 + case.seed % 100} 0 1M' {image_options(path, disk.format, disk.encrypted)}")
    if disk.internal_snapshot:
        source.run(f"qemu-img snapshot -c by-hand {path}")
    if disk.bitmap:
        source.run(f"qemu-img bitmap --add {path} by-hand")


def create_leftovers(case: Case, host: Host) -> None:
    disk = case.disks[0]
    if disk.directory == LOCAL and {"foreign-disk", "stray-file"} & set(case.leftovers):
        host.run(f"qemu-img create -f {disk.format} {case.path(disk)} {DISK_MIB}M && "
                 f"qemu-io -f {disk.format} -c 'write -P 200 0 2M' {case.path(disk)}")
        if "foreign-disk" in case.leftovers:
            name = f"other{case.seed}"
            host.virsh_with("define", domain_xml(name, str(uuid.uuid5(uuid.NAMESPACE_DNS, name)),
                                                 disk_xml(case.path(disk), "vda", disk.format)))
    if "uefi" in case.features and "old-nvram" in case.leftovers:
        host.run(f"yes outdated | head -c 128K >{case.nvram}")
    if "old-save" in case.leftovers:
        host.run(f"yes outdated | head -c 128K >{SAVED}/{case.name}.save")
    if "renamed-definition" in case.leftovers:
        host.virsh_with("define", case_xml(case, f"former{case.seed}"))
    elif "old-definition" in case.leftovers and case.mode != "offline":
        host.virsh_with("define", case_xml(case, case.name))
        host.run(f"virsh autostart {case.name}" + " --disable" * ("autostart" in case.features))


def change_next_start(case: Case, host: Host) -> None:
    """Give the disks other target names in the persistent definition only."""
    if "pending-bus" in case.features:
        script = "s/dev=.vda. bus=.virtio./dev=\\x27sda\\x27 bus=\\x27sata\\x27/"
    elif "pending-swap" in case.features:
        script = "/<target /{s/vda/vdx/; s/vdb/vda/; s/vdx/vdb/}"
    else:
        return
    host.run(f"virsh dumpxml --inactive {case.name} | sed '/<disk /,/<\\/disk>/{{/<address /d; {script}}}' | "
             "virsh define /dev/stdin")


def overlay_path(case: Case) -> str:
    return f"{LOCAL if 'local-overlay' in case.features else case.disks[0].directory}/{case.name}-overlay.qcow2"


def begin_backup(case: Case, host: Host) -> None:
    if "hold" in case.features:
        host.run(f"skein vm hold --local --for 1h {case.name}")
    elif case.is_backed_up:
        others = " ".join(f"--diskspec {disk.target},snapshot=no" for disk in case.disks[1:])
        others += " --diskspec vdd,snapshot=no" * ("rbd" in case.features)
        host.run(f"virsh snapshot-create-as {case.name} backup --disk-only --atomic --no-metadata "
                 f"--diskspec vda,file={overlay_path(case)} {others}")


def end_backup(case: Case, host: Host) -> None:
    if "hold" in case.features:
        host.run(f"skein vm hold --local --release {case.name}")
    else:
        host.run(f"virsh blockcommit {case.name} vda --active --shallow --pivot --wait && rm {overlay_path(case)}")


def create(case: Case, source: Host, destination: Host) -> None:
    for disk in case.disks:
        create_disk(case, disk, source, destination)
    if "rbd" in case.features:
        source.run(f"{RBD} create -s 16M {case.name}")
    if case.seed_image != "none":
        source.run(f"yes {case.name} | head -c 368K >{case.seed_path}")
    if case.seed_image in ("equal", "different"):
        destination.run(f"yes {case.name if case.seed_image == 'equal' else 'other'} | head -c 368K >{case.seed_path}")
    if any(disk.volume for disk in case.disks):
        source.run("virsh pool-refresh local && virsh pool-refresh shared")
    if any(disk.encrypted for disk in case.disks):
        for host in (source, destination):
            passphrase = "other" if host is destination and "other-secret" in case.leftovers else PASSPHRASE
            host.virsh_with("secret-define", f"<secret private='no'><uuid>{case.uuid}</uuid></secret>")
            host.run(f"virsh secret-set-value {case.uuid} --plain --file <(printf {passphrase})")
    if "uefi" in case.features:
        source.run(f"yes {case.name} | head -c 128K >{case.nvram}")
    source.virsh_with("define", case_xml(case, case.name))
    if "snapshot" in case.features:
        source.run(f"virsh snapshot-create-as {case.name} first")
    source.run(f"virsh start {case.name}")
    for feature, command in (("autostart", f"autostart {case.name}"),
                             ("checkpoint", f"checkpoint-create-as {case.name} monday"),
                             ("checkpoint", f"checkpoint-create-as {case.name} tuesday"),
                             ("pending-memory", f"setmaxmem {case.name} 96M --config")):
        if feature in case.features:
            source.run("virsh " + command)
    if "pending-disk" in case.features:
        path = f"{LOCAL}/{case.name}-pending.raw"
        source.run(f"{raw_image(path, 7)} && virsh attach-disk {case.name} {path} vdc --config")
    change_next_start(case, source)
    begin_backup(case, source)
    write_as_guest(case, source, 8)
    command = {"running": "domstate", "paused": "suspend", "shut off": "destroy", "saved": "managedsave"}[case.state]
    source.run(f"virsh {command} {case.name}")
    create_leftovers(case, destination)


def write_as_guest(case: Case, host: Host, offset_mib: int) -> None:
    for disk in (0, 3) if "rbd" in case.features else (0,):
        for command in (f"write -P {offset_mib} {offset_mib}M 64k", "flush"):
            host.run(f"virsh qemu-monitor-command {case.name} --hmp "
                     f"'qemu-io -d /machine/peripheral/virtio-disk{disk}/virtio-backend \"{command}\"'")


def remove(case: Case, host: Host) -> None:
    host.attempt(f"for vm in {case.name} other{case.seed} former{case.seed}; do virsh destroy $vm; "
                 "virsh undefine --managed-save --snapshots-metadata --checkpoints-metadata --nvram $vm; done; "
                 f"virsh secret-undefine {case.uuid}; "
                 f"rm -f {{{LOCAL},{SHARED},{NVRAM},{SAVED}}}/{case.name}[-_.]*; "
                 "virsh pool-refresh local; virsh pool-refresh shared")
