/* definition/xml.c - a VM's definition. */

#include "agent/io/definition/xml_priv.h"
#include "planner/core/model/model.h"
#include "proto/base/hash.h"
#include "proto/base/path.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

/* ---- disks ---- */

static void disk_done(struct domain_disk *disk)
{
    free(disk->target);
    free(disk->path);
    free(disk->real);
    free(disk->pool);
    free(disk->volume);
    free(disk->source);
    free(disk->device);
}

void domain_xml_drop_disk(struct domain_xml *d, const char *target)
{
    size_t kept = 0;
    for (size_t i = 0; i < d->n_disks; i++) {
        if (text_is(d->disks[i].target, target))
            disk_done(&d->disks[i]);
        else
            d->disks[kept++] = d->disks[i];
    }
    d->n_disks = kept;
}

/* "rbd" + "vms/disk1" -> "rbd:vms". */
static void read_network_source(struct domain_disk *disk, node_t source)
{
    _cleanup_(freep) char *protocol = xml_clean_attr(source, "protocol");
    _cleanup_(freep) char *name = xml_clean_attr(source, "name");
    if (protocol == NULL)
        return;
    size_t first = name != NULL ? strcspn(name, "/") : 0;
    disk->source = xasprintf("%s:%.*s", protocol, (int)first, or_empty(name));
    if (name != NULL && name[first] == '/')
        disk->volume = xstrdup(name + first + 1);
}

static void read_disk_source(struct domain_disk *disk, node_t n)
{
    node_t source = xml_child(n, "source");
    disk->kind = xml_disk_kind(n);
    if (disk->kind == DISK_FILE || disk->kind == DISK_BLOCK) {
        disk->path =
            path_simplify(xml_clean_attr(source, disk->kind == DISK_FILE ? "file" : "dev"));
    } else if (disk->kind == DISK_VOLUME) {
        disk->pool = xml_clean_attr(source, "pool");
        disk->volume = xml_clean_attr(source, "volume");
    } else if (disk->kind == DISK_NETWORK) {
        read_network_source(disk, source);
    }
}

/* A drive without a medium needs nothing. */
static bool is_empty(const struct domain_disk *disk)
{
    return (disk->kind == DISK_FILE || disk->kind == DISK_BLOCK) && disk->path == NULL &&
           disk->cdrom;
}

/* Formats that QEMU does not hand over while the VM runs, in any layer of the disk. */
static void check_format(struct domain_xml *d, const struct domain_disk *disk, node_t format)
{
    static const char *const fixed[] = {"qcow", "vdi", "vmdk", "vpc", "vhd", "ploop", "fat", "dir"};
    _cleanup_(freep) char *type = xml_clean_attr(format, "type");
    bool folder = text_is(type, "fat") || text_is(type, "dir"); /* shown as a disk */
    if (type != NULL && texts_contain_n(fixed, ARRAY_SIZE(fixed), type) &&
        !(folder && disk->readonly))
        xml_add_blocker(
            d->vm, "DEVICE", "shut {vm} down, and convert the disk (qemu-img convert -O qcow2)",
            "disk %s has the format %s", disk->target != NULL ? disk->target : "?", type);
}

static void check_disk(struct domain_xml *d, const struct domain_disk *disk, node_t n)
{
    const char *target = disk->target != NULL ? disk->target : "?";
    if (disk->transient)
        xml_add_blocker(d->vm, "BLOCKED",
                        "remove <transient/> (virsh edit {vm}), and restart the VM",
                        "transient disk %s", target);
    check_format(d, disk, xml_child(n, "driver"));
    for (node_t layer = xml_child(n, "backingStore"); layer != NULL;
         layer = xml_child(layer, "backingStore"))
        check_format(d, disk, xml_child(layer, "format"));
    if (xml_attr_is(xml_child(n, "target"), "bus", "nvme"))
        xml_add_blocker(d->vm, "DEVICE", "use the virtio bus (virsh edit {vm}), and restart the VM",
                        "disk %s is on an emulated NVMe bus", target);
}

static void read_disk(struct domain_xml *d, node_t n)
{
    struct domain_disk disk = {0};
    read_disk_source(&disk, n);
    disk.target = xml_clean_attr(xml_child(n, "target"), "dev");
    disk.cdrom = xml_attr_is(n, "device", "cdrom") || xml_attr_is(n, "device", "floppy");
    disk.readonly = xml_child(n, "readonly") != NULL;
    disk.medium =
        disk.cdrom || (disk.readonly && (disk.kind == DISK_FILE || disk.kind == DISK_VOLUME));
    disk.shareable = xml_child(n, "shareable") != NULL;
    disk.transient = xml_child(n, "transient") != NULL;
    if (xml_child(n, "mirror") != NULL) {
        _cleanup_(freep) char *job =
            xasprintf(MODEL_BLOCK_JOB " on disk %s", disk.target != NULL ? disk.target : "?");
        strings_add(&d->vm->blockers, &d->vm->n_blockers, job);
    }
    check_disk(d, &disk, n);
    if (is_empty(&disk) || d->n_disks >= XML_ITEMS_MAX) {
        disk_done(&disk);
        return;
    }
    ARRAY_PUSH(d->disks, d->n_disks, disk);
}

/* ---- networks ---- */

/* Bridges, libvirt's networks and cards are needs that the other host can state. Of a VM that runs
 * libvirt names the bridge or card that stands behind its network here, too: the other host takes
 * its own. */
static void read_networks(struct domain_xml *d, node_t devices)
{
    Skein__VmDetail *vm = d->vm;
    foreach (n, devices, "interface") {
        node_t source = xml_child(n, "source");
        _xml_text_ network = xml_attr(source, "network");
        if (network != NULL)
            xml_add_attr(&vm->networks, &vm->n_networks, source, "network");
        else if (xml_attr_is(n, "type", "bridge"))
            xml_add_attr(&vm->networks, &vm->n_networks, source, "bridge");
        else if (xml_attr_is(n, "type", "direct"))
            xml_add_attr(&vm->networks, &vm->n_networks, source, "dev");
    }
    foreach (screen, devices, "graphics")
        foreach (listen, screen, "listen")
            xml_add_attr(&vm->networks, &vm->n_networks, listen, "network");
    strings_sort(d->vm->networks, d->vm->n_networks);
}

/* ---- CPU, memory, identity ---- */

#define GIVE_FREQUENCY                                                                             \
    "add <timer name='tsc' frequency='...'/> (virsh edit {vm}), and restart the VM"

/* QEMU hands an invariant clock over only where its frequency is written down. */
static bool has_frequency(node_t root)
{
    foreach (n, xml_child(root, "clock"), "timer") {
        _xml_text_ frequency = xml_attr(n, "frequency");
        if (xml_attr_is(n, "name", "tsc") && frequency != NULL && strcmp(frequency, "0") != 0)
            return true;
    }
    return false;
}

static void check_invariant_clock(struct domain_xml *d, node_t cpu)
{
    static const char said[] = "CPU feature invtsc without a frequency";
    foreach (f, cpu, "feature") {
        if (!xml_attr_is(f, "name", "invtsc"))
            continue;
        if (!xml_attr_is(f, "policy", "disable") && !xml_attr_is(f, "policy", "forbid"))
            xml_add_blocker(d->vm, "BLOCKED", GIVE_FREQUENCY, "%s", said);
        return;
    }
    if (xml_attr_is(cpu, "migratable", "off") && text_is(d->type, "kvm") &&
        caps_run("x86_64", d->vm->arch)) /* it gets all that the host has, and most have that */
        xml_add_doubted(d, "BLOCKED", GIVE_FREQUENCY, said);
}

static bool may_nest(node_t cpu)
{
    bool nests =
        xml_attr_is(cpu, "mode", "host-passthrough") || xml_attr_is(cpu, "mode", "maximum");
    foreach (f, cpu, "feature")
        if (xml_attr_is(f, "name", "vmx") || xml_attr_is(f, "name", "svm")) {
            nests = !xml_attr_is(f, "policy", "disable") && !xml_attr_is(f, "policy", "forbid");
            if (nests)
                break;
        }
    return nests;
}

/* A Windows that runs Hyper-V itself (WSL 2, Credential Guard) asks to be told of a new frequency.
 * QEMU at the other host then refuses it, when all memory is there (target/i386/machine.c). */
static void check_reenlightenment(struct domain_xml *d, node_t root)
{
    node_t hyperv = xml_child(xml_child(root, "features"), "hyperv");
    if (xml_attr_is(xml_child(hyperv, "reenlightenment"), "state", "on") &&
        may_nest(xml_child(root, "cpu")))
        xml_add_blocker(d->vm, "BLOCKED", GIVE_FREQUENCY,
                        "Hyper-V reenlightenment without a frequency");
}

/* QEMU sets the x86 flag ht if a socket has several vCPUs. Only some versions record the flag in
 * the live definition, which the destination must match exactly if it has check='full'. */
static bool has_implicit_ht(const Skein__VmDetail *vm, node_t root)
{
    static const char *const levels[] = {"dies", "clusters", "cores", "threads"};
    node_t cpu = xml_child(root, "cpu"), type = xml_child(xml_child(root, "os"), "type");
    bool is_x86 = xml_attr_is(type, "arch", "x86_64") || xml_attr_is(type, "arch", "i686");
    if (!is_x86 || !xml_attr_is(cpu, "check", "full"))
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(levels); i++)
        if (xml_attr_number(xml_child(cpu, "topology"), levels[i]) > 1)
            return !texts_contain_n(vm->cpu_features, vm->n_cpu_features, "ht");
    return false;
}

/* A running domain's host-model is a custom model already: libvirt has put in what it stands for.
 */
static void read_cpu(struct domain_xml *d, node_t root)
{
    node_t cpu = xml_child(root, "cpu");
    Skein__VmDetail *vm = d->vm;
    if (cpu == NULL)
        return;
    _cleanup_(freep) char *mode = xml_clean_attr(cpu, "mode");
    bool named = mode == NULL || strcmp(mode, "custom") == 0;
    if (!named)
        vm->cpu_model = TAKE_PTR(mode); /* host-model, host-passthrough, maximum */
    else
        vm->cpu_model = xml_clean_content(xml_child(cpu, "model"));
    if (named && vm->cpu_model != NULL)
        d->cpu = xml_dump(cpu);
    xml_add_features(&vm->cpu_features, &vm->n_cpu_features, cpu);
    vm->has_implicit_ht = vm->implicit_ht = named && has_implicit_ht(vm, root);
    if (!has_frequency(root)) {
        check_invariant_clock(d, cpu);
        check_reenlightenment(d, root);
    }
}

/* By default, Linux uses transparent huge pages only for private anonymous memory. */
static bool has_shared_memory(node_t domain)
{
    node_t backing = xml_child(domain, "memoryBacking");
    _xml_text_ source = xml_attr(xml_child(backing, "source"), "type");
    _xml_text_ access = xml_attr(xml_child(backing, "access"), "mode");
    return text_is(source, "memfd") || text_is(source, "file") || text_is(access, "shared");
}

uint32_t xml_hugepages_kib(node_t domain)
{
    node_t huge = xml_child(xml_child(domain, "memoryBacking"), "hugepages");
    if (huge == NULL)
        return 0;
    uint64_t bytes;
    uint64_t kib = xml_bytes(xml_child(huge, "page"), "size", &bytes) ? bytes / 1024 : 2048;
    return kib > 0 && kib <= 16u << 20 ? (uint32_t)kib : 2048;
}

static int read_identity(Skein__VmDetail *vm, node_t root, struct err *err)
{
    vm->uuid = xml_clean_content(xml_child(root, "uuid"));
    _xml_text_ name = xml_content(xml_child(root, "name"));
    vm->name = is_nonempty(name) ? text_label(name, CODEC_NAME_MAX) : NULL;
    if (vm->uuid == NULL || !uuid_is_valid(vm->uuid))
        return err_set(err, ERR_INVALID, "domain: no valid <uuid>");
    if (vm->name == NULL)
        return err_set(err, ERR_INVALID, "domain %s: its name is missing or invalid", vm->uuid);
    return 0;
}

/* <memory> includes the whole of each virtio-mem device. The guest can plug only the requested
 * size, but may keep what it has plugged earlier. */
static uint64_t without_unpluggable_kib(node_t root, uint64_t kib)
{
    foreach (device, xml_child(root, "devices"), "memory") {
        node_t target = xml_child(device, "target");
        uint64_t size, requested, current = 0;
        if (!xml_attr_is(device, "model", "virtio-mem"))
            continue;
        if (!xml_kib(xml_child(target, "size"), &size) ||
            !xml_kib(xml_child(target, "requested"), &requested))
            continue;
        xml_kib(xml_child(target, "current"), &current);
        uint64_t usable = MAX(requested, current);
        if (usable < size && size < kib)
            kib -= size - usable;
    }
    return kib;
}

static int read_size(Skein__VmDetail *vm, node_t root, struct err *err)
{
    uint64_t kib, vcpus;
    node_t vcpu = xml_child(root, "vcpu");
    _xml_text_ current = xml_attr(vcpu, "current");
    _xml_text_ maximum = xml_content(vcpu);
    if (!xml_kib(xml_child(root, "memory"), &kib))
        return err_set(err, ERR_INVALID, "domain \"%s\": no valid <memory>", vm->name);
    if (!xml_parse_number(current != NULL ? current : maximum, 65536, &vcpus) || vcpus == 0)
        return err_set(err, ERR_INVALID, "domain \"%s\": no valid <vcpu>", vm->name);
    CODEC_SET(vm, memory_mib, (without_unpluggable_kib(root, kib) + 1023) / 1024);
    CODEC_SET(vm, vcpus, (uint32_t)vcpus);
    return 0;
}

static void read_tpm(struct domain_xml *d, node_t devices)
{
    foreach (tpm, devices, "tpm") {
        node_t backend = xml_child(tpm, "backend");
        if (d->tpm != NULL || !xml_attr_is(backend, "type", "emulator"))
            continue;
        d->tpm = xml_clean_attr(xml_child(backend, "source"), "path");
        if (d->tpm == NULL)
            d->tpm = xasprintf("/var/lib/libvirt/swtpm/%s", d->vm->uuid);
    }
}

static int read_domain(struct domain_xml *d, node_t root, struct err *err)
{
    Skein__VmDetail *vm = d->vm;
    if (read_identity(vm, root, err) < 0 || read_size(vm, root, err) < 0)
        return -(int)err->code;
    node_t type = xml_child(xml_child(root, "os"), "type"), devices = xml_child(root, "devices");
    _xml_text_ id = xml_attr(root, "id");
    d->active = id != NULL;
    d->type = xml_clean_attr(root, "type");
    d->emulator = xml_clean_content(xml_child(devices, "emulator"));
    vm->machine = xml_clean_attr(type, "machine");
    vm->arch = xml_clean_attr(type, "arch");
    read_cpu(d, root);
    vm->dedicated_cpus = xml_read_dedicated_cpus(root, vm->vcpus);
    vm->hugepages_kib = xml_hugepages_kib(root);
    vm->has_hugepages_kib = vm->hugepages_kib > 0;
    vm->has_small_pages = vm->small_pages = vm->hugepages_kib == 0 && has_shared_memory(root);
    foreach (n, devices, "disk")
        read_disk(d, n);
    d->locked_by_lease = xml_child(devices, "lease") != NULL;
    read_networks(d, devices);
    xml_read_devices(d, root);
    read_tpm(d, devices);
    xml_read_metadata(d, root);
    if (!d->active) { /* of a definition alone nothing keeps it */
        d->later = TAKE_PTR(vm->blockers);
        d->n_later = vm->n_blockers;
        vm->n_blockers = 0;
    }
    return 0;
}

int domain_xml_parse(const char *text, struct domain_xml *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    struct domain_xml d = {.vm = codec_new_message(&skein__vm_detail__descriptor)};
    if (read_domain(&d, xmlDocGetRootElement(doc), err) < 0) {
        domain_xml_done(&d);
        return -(int)err->code;
    }
    *ret = d;
    return 0;
}

void domain_xml_done(struct domain_xml *d)
{
    skein__vm_detail__free_unpacked(d->vm, NULL);
    for (size_t i = 0; i < d->n_disks; i++)
        disk_done(&d->disks[i]);
    free(d->disks);
    texts_free(d->answers, d->n_answers);
    texts_free(d->later, d->n_later);
    texts_free(d->doubted, d->n_doubted);
    texts_free(d->folders, d->n_folders);
    free(d->tpm);
    free(d->cpu);
    free(d->type);
    free(d->emulator);
    *d = (struct domain_xml){0};
}

/* ---- one disk ---- */

/* A file's or a device's path, of <disk> or of its <mirror>. */
static char *source_path(node_t n)
{
    node_t source = xml_child(n, "source");
    char *path = xml_clean_attr(source, "file");
    return path_simplify(path != NULL ? path : xml_clean_attr(source, "dev"));
}

int disk_xml_parse(const char *text, const char *target, struct disk_xml *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    foreach (n, xml_child(xmlDocGetRootElement(doc), "devices"), "disk") {
        node_t mirror = xml_child(n, "mirror");
        if (!xml_attr_is(xml_child(n, "target"), "dev", target))
            continue;
        *ret = (struct disk_xml){.path = source_path(n),
                                 .format = xml_clean_attr(xml_child(n, "driver"), "type"),
                                 .mirror_ready = xml_attr_is(mirror, "ready", "yes")};
        if (ret->format == NULL)
            ret->format = xstrdup("raw");
        if (mirror != NULL && (ret->mirror = source_path(mirror)) == NULL)
            ret->mirror = xstrdup("?"); /* somewhere */
        return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "the VM has no disk named %.64s", target);
}

void disk_xml_done(struct disk_xml *d)
{
    free(d->path);
    free(d->format);
    free(d->mirror);
}
