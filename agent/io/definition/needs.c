/* definition/needs.c - what a definition needs, as lines that hosts are held to; and what is in the
 * way at its own host. */
#include "agent/io/definition/needs.h"

#include <ctype.h>
#include <stdio.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/hypervisor/hypervisor.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/model/site_map.h"
#include "proto/codec.h"

#define QEMU_DROPS_CACHE 4000000 /* 4.0: it drops a file's pages before the other end reads it */
#define QEMU_LEAST 1000000       /* 1.0: what is below is no version of QEMU's */
#define MTU_USUAL 1500

/* ---- needs ---- */

static void tell(Skein__VmDetail *vm, const char *kind, const char *of, const char *value)
{
    xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%s%s%s:%s", kind,
                                  of[0] != '\0' ? "@" : "", of, value);
}

static bool lists(const Skein__HostCapability *home, const char *kind, const char *value)
{
    _cleanup_(freep) char *line = xasprintf("%s:%s", kind, value);
    return texts_contain_n(home->offers, home->n_offers, line);
}

/* What home's list says behind "KIND:NAME "; NULL: nothing. */
static const char *said_of(const Skein__HostCapability *home, const char *kind, const char *name)
{
    _cleanup_(freep) char *start = xasprintf("%s:%s ", kind, name);
    for (size_t i = 0; i < home->n_offers; i++)
        if (strncmp(home->offers[i], start, strlen(start)) == 0)
            return home->offers[i] + strlen(start);
    return NULL;
}

/* The guest sends packets as large as it was given, or as its network lets through; one that runs
 * is not held to more than it has now. */
static void tell_nic(const struct need_nic *nic, bool active, const Skein__HostCapability *home,
                     Skein__VmDetail *vm)
{
    char value[CODEC_NAME_MAX + 1];
    const char *port = said_of(home, "port", nic->source);
    const char *mtu = said_of(home, "mtu", nic->source);
    uint32_t here = mtu != NULL ? (uint32_t)strtoul(mtu, NULL, 10) : 0;
    uint32_t packets = here == NEEDS_MTU_ANY ? nic->mtu : active ? here : MAX(nic->mtu, here);
    if (port != NULL) {
        snprintf(value, sizeof value, "%s %s", nic->source, port);
        tell(vm, "port", "", value);
    }
    if (packets > MTU_USUAL) {
        snprintf(value, sizeof value, "%s %u", nic->source, packets);
        tell(vm, "mtu", "", value);
    }
}

/* A kernel, an initrd, an Ignition file or the like. Files of packages differ between versions. */
static bool is_own_boot_file(const struct need_file *f)
{
    return strcmp(f->kind, "file") == 0 && !starts_with(f->path, "/usr/share/") &&
           !starts_with(f->path, "/usr/lib/");
}

/* Media are needed wherever they are from, and what a shared disk is based on; that of a disk which
 * is its host's own is copied with it. All else is held to the lists where those can be expected to
 * have it. What no list has, or only that of a pool which others may lack, hosts are asked for
 * (agent/core/storage/sought.h), unless agents cannot see it. */
static void tell_file(const struct need_file *f, const Skein__HostCapability *home, needs_file file,
                      const void *arg, Skein__VmDetail *vm)
{
    char value[CODEC_NAME_MAX + 1];
    bool always =
        strcmp(f->kind, "file/cd") == 0 || strcmp(f->kind, "file/disk") == 0 || f->below != NULL;
    if (f->below != NULL && file(arg, f->below, value, sizeof value))
        return;
    if (lists(home, "emulator", f->path) || !file(arg, f->path, value, sizeof value))
        return;
    bool listed = strcmp(f->kind, NEED_PLACE) != 0 && lists(home, "file", value);
    char *size = strrchr(value, ' ');
    if (is_own_boot_file(f) && size != NULL && isdigit((unsigned char)size[1]))
        tell(vm, NEED_BOOT_FILE, f->of, f->path);
    if (always || listed)
        tell(vm, f->kind, f->of, value);
    if ((!listed || !files_is_usual(value)) && lists(home, "file", "") && size != NULL &&
        strcmp(size, " ?") != 0) {
        *size = '\0';
        tell(vm, always || listed ? "sought" : "present", f->of, value);
    }
}

static void tell_line(const char *line, bool active, const Skein__HostCapability *home,
                      Skein__VmDetail *vm)
{
    static const char *const of_host[] = {"emulator", "address", "vendor", "accelerator", "device"};
    static const char *const amounts[] = {"processors", "nodes"};
    const char *value = strchr(line, ':') + 1;
    if (vm->manager != NULL && starts_with(line, "vacant/tap"))
        return; /* a manager chooses unique names */
    for (size_t i = 0; i < ARRAY_SIZE(of_host); i++)
        if (need_has_kind(line, of_host[i]) && !lists(home, of_host[i], value))
            return;
    for (size_t i = 0; active && i < ARRAY_SIZE(amounts); i++) {
        const char *here =
            need_has_kind(line, amounts[i]) ? said_of(home, amounts[i], "all") : NULL;
        if (here != NULL && strtol(here, NULL, 10) <
                                strtol(value + strlen("all "), NULL, 10)) { /* it does with fewer */
            _cleanup_(freep) char *fewer = xasprintf("all %s", here);
            tell(vm, amounts[i], "", fewer);
            return;
        }
    }
    strings_add(&vm->needs, &vm->n_needs, line);
}

static bool may_be_chosen(const char *line)
{
    return need_has_kind(line, "address") || need_has_kind(line, "device") ||
           strncmp(line, "vacant@websocket:", strlen("vacant@websocket:")) == 0;
}

bool needs_may_be_chosen(const struct vm_needs *n)
{
    for (size_t i = 0; i < n->n_lines; i++)
        if (may_be_chosen(n->lines[i]))
            return true;
    return false;
}

void needs_drop_chosen(struct vm_needs *n, const struct vm_needs *travels)
{
    for (size_t i = n->n_lines; i-- > 0;)
        if (may_be_chosen(n->lines[i]) &&
            !texts_contain_n(travels->lines, travels->n_lines, n->lines[i]))
            strings_remove(n->lines, &n->n_lines, i);
}

void needs_tell(const struct vm_needs *n, const Skein__HostCapability *home, needs_file file,
                const void *arg, Skein__VmDetail *vm)
{
    for (size_t i = 0; i < n->n_lines; i++)
        tell_line(n->lines[i], n->active, home, vm);
    for (size_t i = 0; i < n->n_nics; i++)
        tell_nic(&n->nics[i], n->active, home, vm);
    for (size_t i = 0; i < n->n_files; i++)
        tell_file(&n->files[i], home, file, arg, vm);
    strings_sort(vm->needs, vm->n_needs);
}

/* <hugepages/> means the host's default size. A QEMU that libvirt does not know by itself has
 * machine types of its own. */
void needs_as_at_home(const Skein__HostCapability *home, struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    if (vm->has_hugepages_kib && home->n_hugepages == 1)
        vm->hugepages_kib = home->hugepages[0]->size_kib;
    if (d->emulator != NULL && !lists(home, "emulator", d->emulator) && vm->machine != NULL &&
        !texts_contain_n(home->machines, home->n_machines, vm->machine))
        free(TAKE_PTR(vm->machine));
}

/* ---- at its own host ---- */

/* With "unsafe", what the guest has flushed may be in this host's memory only. The others rely on
 * QEMU's dropping of what it holds of a file. */
void needs_check_cache(const struct vm_needs *n, uint64_t qemu, Skein__VmDetail *vm)
{
    for (size_t i = 0; i < n->n_disks; i++) {
        const struct need_disk *d = &n->disks[i];
        bool direct = strcmp(d->cache, "none") == 0 || strcmp(d->cache, "directsync") == 0;
        bool old = qemu >= QEMU_LEAST && qemu < QEMU_DROPS_CACHE;
        if (!d->readonly && !direct && (old || strcmp(d->cache, "unsafe") == 0))
            xml_add_blocker(
                vm, "CACHE_MODE",
                "set cache='none' on the disk (virsh edit {vm}), and restart the VM",
                "disk %s is cached by this host (%s): the destination could read stale data",
                d->target, d->cache[0] != '\0' ? d->cache : "QEMU's default");
    }
}

/* Such names are given in the order in which a kernel finds the devices. */
static bool name_is_unstable(const char *path)
{
    static const char *const of_kernel[] = {"/dev/sd", "/dev/vd", "/dev/hd", "/dev/dm-",
                                            "/dev/nvme"};
    for (size_t i = 0; i < ARRAY_SIZE(of_kernel); i++)
        if (strncmp(path, of_kernel[i], strlen(of_kernel[i])) == 0)
            return true;
    return false;
}

void needs_check_names(const struct vm_needs *n, struct hv_findings *f)
{
    for (size_t i = 0; i < n->n_disks; i++)
        if (n->disks[i].block && n->disks[i].path != NULL && name_is_unstable(n->disks[i].path))
            finding_advise(
                f, "UNSTABLE_PATH", NULL,
                "disk %s is %s: this name may refer to a different device on another host",
                n->disks[i].target, n->disks[i].path);
}

/* ---- two hosts that run their VMs differently ---- */

void needs_advise(const Skein__HostCapability *here, const char *to,
                  const Skein__HostCapability *there, struct hv_findings *f)
{
    const char *ours = here->libvirt, *theirs = there->libvirt;
    if (ours != NULL && theirs != NULL && strverscmp(theirs, ours) < 0)
        finding_advise(f, "LIBVIRT_OLDER", NULL, "%s has an older libvirt (%s) than this host (%s)",
                       to, theirs, ours);
    for (size_t i = 0; i < here->n_offers; i++)
        if (strncmp(here->offers[i], "label:", 6) == 0 && here->offers[i][6] != '\0')
            for (size_t k = 0; k < there->n_offers; k++)
                if (strcmp(there->offers[k], "label:") == 0)
                    finding_advise(
                        f, "SECURITY_MODEL", "set security_driver in the destination's qemu.conf",
                        "this host confines its VMs with %s, but %s has no security driver",
                        here->offers[i] + 6, to);
}
