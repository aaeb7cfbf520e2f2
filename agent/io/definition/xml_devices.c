/* definition/xml_devices.c - what of a definition's devices does not move while the VM runs.
 *
 * By what libvirt refuses (qemuMigrationSrcIsAllowed) and what QEMU marks as not migratable or adds
 * a blocker for. Of some only QEMU itself can tell, of the running VM: those are left as not
 * migratable here, and asked for (libvirt/vm/describe.c). */
#include <stdio.h>

#include "agent/io/definition/xml_priv.h"
#include "proto/base/format.h"
#include "proto/codec.h"

void xml_add_blocker(Skein__VmDetail *vm, const char *code, const char *remedy, const char *said,
                     ...)
{
    char what[CODEC_NAME_MAX + 1], text[CODEC_NAME_MAX + 1];
    FORMAT_ARGS(what, sizeof what, said);
    /* The first "; " starts the remedy, so a file name must not contain one. */
    for (char *at = what; (at = strstr(at, "; ")) != NULL;)
        *at = ',';
    int n = snprintf(text, sizeof text, "%s: %s; %s", code, what, remedy);
    if (n >= (int)sizeof text) /* the name in it is long */
        snprintf(text, sizeof text, "%s: %.60s...; %.100s", code, what, remedy);
    if (codec_text_ok(text, CODEC_NAME_MAX))
        strings_add(&vm->blockers, &vm->n_blockers, text);
}

void xml_add_doubted(struct domain_xml *d, const char *code, const char *remedy, const char *said)
{
    size_t before = d->vm->n_blockers;
    xml_add_blocker(d->vm, code, remedy, "%s", said);
    if (d->vm->n_blockers > before)
        strings_add(&d->doubted, &d->n_doubted, d->vm->blockers[before]);
    d->ask_qemu = true;
}

static void xml_add_device(Skein__VmDetail *vm, bool migratable, const char *type, const char *what)
{
    if (vm->n_devices >= XML_ITEMS_MAX)
        return;
    Skein__Device *device =
        ARRAY_PUSH(vm->devices, vm->n_devices, codec_new_message(&skein__device__descriptor));
    device->type = what != NULL ? xasprintf("%s-%s", type, what) : xstrdup(type);
    CODEC_SET(device, migratable, migratable);
}

/* ---- devices of the host ---- */

/* QEMU takes it out for the move, and the guest goes on with its twin. */
static bool is_spare(node_t n)
{
    return xml_attr_is(xml_child(n, "teaming"), "type", "transient");
}

/* libvirt would migrate the VM, and the guest would lose the device or get another host's. */
static void keep_with_device(struct domain_xml *d, const char *what, const char *name)
{
    xml_add_blocker(
        d->vm, "HOST_DEVICES",
        "remove the device from the VM, or use skein migrate --accept-loss host-devices",
        "the VM uses its host's %s%s%.80s", what, name != NULL ? " " : "", or_empty(name));
}

/* Such a policy lets the VM start without the device. It is no consent to losing the device. */
static bool may_be_missing(node_t n)
{
    node_t source = xml_child(n, "source");
    return xml_attr_is(source, "startupPolicy", "optional") ||
           xml_attr_is(source, "startupPolicy", "requisite");
}

/* Returns "VENDOR:PRODUCT" as lsusb prints it, or NULL if the device is named by its address. */
static char *read_usb_id(node_t source)
{
    _xml_text_ vendor = xml_attr(xml_child(source, "vendor"), "id");
    _xml_text_ product = xml_attr(xml_child(source, "product"), "id");
    if (vendor == NULL || product == NULL)
        return NULL;
    return xasprintf("%04lx:%04lx", strtoul(vendor, NULL, 0), strtoul(product, NULL, 0));
}

static void read_optional_usb(struct domain_xml *d, node_t source)
{
    if (xml_attr_is(source, "missing", "yes")) /* the VM is running without it */
        return;
    _cleanup_(freep) char *id = read_usb_id(source);
    keep_with_device(d, "USB device", id);
}

/* Another host may have a port with the same path, but not with the same equipment behind it. */
static void read_ports(struct domain_xml *d, node_t devices)
{
    static const char *const kinds[] = {"serial",  "parallel", "console",
                                        "channel", "redirdev", "smartcard"};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        foreach (port, devices, kinds[i]) {
            _cleanup_(freep) char *path = xml_clean_attr(xml_child(port, "source"), "path");
            if (!xml_attr_is(port, "type", "dev") || text_is(path, "/dev/null"))
                continue;
            /* libvirt repeats the first serial port as a console. */
            if (xml_attr_is(xml_child(port, "target"), "type", "serial"))
                continue;
            xml_add_device(d->vm, true, "host-port", NULL);
            keep_with_device(d, "port", path);
        }
    }
    foreach (reader, devices, "smartcard") {
        if (!xml_attr_is(reader, "mode", "host"))
            continue;
        xml_add_device(d->vm, true, "host-port", NULL);
        keep_with_device(d, "smart card reader", NULL);
    }
}

static void read_hostdev(struct domain_xml *d, node_t n)
{
    _cleanup_(freep) char *type = xml_clean_attr(n, "type");
    bool pci = text_is(type, "pci"), usb = text_is(type, "usb");
    bool migratable = (pci && is_spare(n)) || (usb && may_be_missing(n));
    xml_add_device(d->vm, migratable, "hostdev", type);
    if (usb && migratable)
        read_optional_usb(d, xml_child(n, "source"));
    d->ask_qemu = d->ask_qemu || (!migratable && (pci || text_is(type, "mdev")));
}

/* An interface that is a device of the host's. */
static void read_interface(struct domain_xml *d, node_t n)
{
    _cleanup_(freep) char *type = xml_clean_attr(n, "type");
    if (text_is(type, "hostdev") || text_is(type, "vdpa")) {
        xml_add_device(d->vm, is_spare(n), "interface", type);
        d->ask_qemu = d->ask_qemu || !is_spare(n);
    }
    if (xml_attr_is(xml_child(n, "model"), "type", "usb-net"))
        xml_add_blocker(d->vm, "DEVICE",
                        "use a virtio network card (virsh edit {vm}), and restart the VM",
                        "the VM has a network card of model usb-net");
}

/* ---- shared folders and memory ---- */

/* virtiofsd of newer hosts hands its state over; one that somebody else started is his matter. */
static void read_filesystem(struct domain_xml *d, node_t n)
{
    if (xml_attr_is(xml_child(n, "driver"), "type", "virtiofs")) {
        _xml_text_ others = xml_attr(xml_child(n, "source"), "socket");
        xml_add_device(d->vm, false, others != NULL ? "virtiofs-socket" : "virtiofs", NULL);
        d->ask_qemu = d->ask_qemu || others != NULL;
        xml_add_attr(&d->folders, &d->n_folders, xml_child(n, "source"), "dir");
    } else {
        xml_add_device(d->vm, false, "filesystem", NULL);
    }
}

/* libvirt copies the memory of the one that has it. The first model, "ivshmem", never moves. */
static void read_shmem(struct domain_xml *d, node_t n)
{
    node_t model = xml_child(n, "model");
    bool legacy = model == NULL || xml_attr_is(model, "type", "ivshmem");
    xml_add_device(d->vm, xml_attr_is(n, "role", "master") && !legacy, "shmem", NULL);
}

/* ---- devices that QEMU emulates, and does not move ---- */

struct unmoved {
    const char *element, *child; /* child "": the element itself */
    const char *attribute, *value;
    const char *said, *remedy;
};

static const struct unmoved unmoved[] = {
    {"sound", "", "model", "usb", "the VM has a USB sound card",
     "use another model, such as <sound model='ich9'/> (virsh edit {vm}), and restart it"},
    {"sound", "", "model", "virtio", "the VM has a virtio sound card",
     "use another model, such as <sound model='ich9'/> (virsh edit {vm}), and restart it"},
    {"input", "", "type", "passthrough", "an input device of this host is passed through",
     "detach the device (virsh detach-device {vm})"},
    {"input", "", "type", "evdev", "an input device of this host is passed through",
     "remove the device (virsh edit {vm}), and restart the VM"},
    {"serial", "target", "type", "usb-serial", "the VM has a USB serial port",
     "use an isa-serial port (virsh edit {vm}), and restart the VM"},
    {"controller", "", "type", "nvme", "the VM has an NVMe controller",
     "attach the disks to a virtio bus (virsh edit {vm}), and restart the VM"},
    {"crypto", "", "model", "virtio", "the VM has a virtio crypto device",
     "remove <crypto> (virsh edit {vm}), and restart it"},
    {"iommu", "", "model", "amd", "the VM has an AMD IOMMU",
     "remove <iommu> (virsh edit {vm}), and restart it"},
    {"tpm", "backend", "type", "passthrough", "the VM uses this host's physical TPM",
     "use an emulated TPM (virsh edit {vm}), and restart the VM"},
    {"memory", "", "model", "sgx-epc", "the VM has SGX memory",
     "remove that <memory> (virsh edit {vm}), and restart it"},
};

static void read_emulated(struct domain_xml *d, node_t devices)
{
    for (size_t i = 0; i < ARRAY_SIZE(unmoved); i++) {
        const struct unmoved *u = &unmoved[i];
        foreach (n, devices, u->element)
            if (xml_attr_is(u->child[0] != '\0' ? xml_child(n, u->child) : n, u->attribute,
                            u->value))
                xml_add_blocker(d->vm, "DEVICE", u->remedy, "%s", u->said);
    }
    foreach (n, devices, "channel")
        if (xml_attr_is(n, "type", "qemu-vdagent")) /* QEMU 10.0 still refuses it */
            xml_add_doubted(
                d, "DEVICE",
                "remove <channel type='qemu-vdagent'> (virsh edit {vm}), and restart it",
                "the VM shares its clipboard through qemu-vdagent, which this QEMU version cannot "
                "migrate");
    foreach (n, devices, "video") {
        node_t model = xml_child(n, "model");
        if (xml_attr_is(xml_child(model, "acceleration"), "accel3d", "yes") &&
            xml_attr_is(model, "type", "virtio"))
            xml_add_blocker(d->vm, "DEVICE",
                            "set <acceleration accel3d='no'/> (virsh edit {vm}), and restart it",
                            "the VM's display has 3D acceleration, which QEMU cannot migrate");
    }
}

/* Options that go to QEMU past libvirt, devices that another program or a certain version of QEMU
 * runs, and PCI on s390. */
static bool has_unknown_parts(node_t root, node_t devices)
{
    bool found = xml_child(root, "commandline") != NULL || xml_child(root, "override") != NULL ||
                 xml_child(devices, "smartcard") != NULL;
    foreach (n, devices, ANY_ELEMENT)
        found = found || xml_attr_is(n, "type", "vhostuser") ||
                xml_attr_is(n, "type", "vhostvdpa") ||
                xml_attr_is(xml_child(n, "driver"), "name", "vhostuser") ||
                xml_attr_is(xml_child(n, "model"), "blob", "on") ||
                xml_child(xml_child(n, "address"), "zpci") != NULL;
    return found;
}

void xml_read_devices(struct domain_xml *d, node_t root)
{
    node_t devices = xml_child(root, "devices");
    foreach (n, devices, "interface")
        read_interface(d, n);
    foreach (n, devices, "hostdev")
        read_hostdev(d, n);
    read_ports(d, devices);
    foreach (n, devices, "filesystem")
        read_filesystem(d, n);
    foreach (n, devices, "shmem")
        read_shmem(d, n);
    if (xml_child(root, "launchSecurity") != NULL)
        xml_add_device(d->vm, false, "launch-security", NULL);
    read_emulated(d, devices);
    d->ask_qemu = d->ask_qemu || has_unknown_parts(root, devices);
    foreach (arg, xml_child(root, "commandline"), "arg")
        d->has_cpu_option = d->has_cpu_option || xml_attr_is(arg, "value", "-cpu");
    if (xml_attr_is(xml_child(xml_child(root, "features"), "hyperv"), "mode", "passthrough"))
        xml_add_doubted(d, "DEVICE",
                        "set <hyperv mode='custom'> with the required features (virsh edit {vm}), "
                        "and restart it",
                        "the VM uses Hyper-V passthrough");
}
