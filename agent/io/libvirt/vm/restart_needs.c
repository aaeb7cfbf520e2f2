#include "agent/io/libvirt/vm/restart_needs.h"

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/constraints/physical_memory.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

/* ---- this host ---- */

/* An agent that starts reads all definitions in a row, and must not query the host for each. */
#define HOST_REUSE_MS 1000

struct host_facts {
    Skein__HostCapability *capability;
    struct host_pools pools;
    msec read_at; /* monotonic */
};

static void host_facts_done(struct host_facts *host)
{
    host_capability_drop(&host->capability);
    host_pools_done(&host->pools);
}

/* Exchanges *host with the cached facts, so that no lock is held during calls to libvirt. */
static void swap_with_cache(struct host_facts *host)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct host_facts cache;
    pthread_mutex_lock(&lock);
    struct host_facts cached = cache;
    cache = *host;
    *host = cached;
    pthread_mutex_unlock(&lock);
}

static int read_host(virConnectPtr conn, struct host_facts *host, struct err *err)
{
    swap_with_cache(host);
    if (host->capability != NULL && clock_mono() - host->read_at < HOST_REUSE_MS)
        return 0;
    host_facts_done(host);
    if (host_recent_capability(conn, &host->capability, err) < 0 ||
        host_resources(conn, NULL, host->capability, &host->pools, err) < 0)
        return -(int)err->code;
    host->read_at = clock_mono();
    return 0;
}

/* ---- the VM ---- */

static void add_storage(const struct host_pools *pools, const char *stored, struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    for (size_t i = 0; i < d->n_disks; i++) {
        char name[CODEC_NAME_MAX + 1];
        bool shared;
        host_disk_place(pools, &d->disks[i], name, sizeof name, &shared);
        if (name[0] != '\0' && (shared || !d->disks[i].medium))
            strings_add(&vm->storage, &vm->n_storage, name);
    }
    _cleanup_(freep) char *nvram = state_nvram_path(stored);
    const char *const files[] = {nvram, d->tpm};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        struct probe_mount mount;
        if (files[i] != NULL && state_find_shared_mount(pools, files[i], &mount) &&
            codec_text_ok(mount.target, CODEC_NAME_MAX))
            strings_add(&vm->storage, &vm->n_storage, mount.target);
    }
    strings_sort(vm->storage, vm->n_storage);
}

/* A medium that was deleted from shared storage prevents a start on every host. */
static void add_deleted_medium(const struct host_pools *pools, const struct need_file *medium,
                               const struct vm_needs *stored, Skein__VmDetail *vm)
{
    if (medium->path[0] == '/' &&
        FIND_BY_TEXT(stored->files, stored->n_files, path, medium->path) != NULL &&
        state_is_shared(pools, medium->path) && files_is_gone_far(medium->path))
        xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%s@%s:%s -", medium->kind,
                                      medium->of, medium->path);
}

/* Adds the needs of the definition that are known, or watched, only for the running VM: backing
 * files, deleted media, and huge pages on specific NUMA nodes. */
static void add_live_facts(const struct host_facts *host, const struct vm_needs *stored,
                           const struct vm_needs *live, Skein__VmDetail *vm)
{
    for (size_t i = 0; i < live->n_files; i++) {
        struct need_file *file = &live->files[i];
        if (strcmp(file->kind, "file/cd") == 0)
            add_deleted_medium(&host->pools, file, stored, vm);
        if (file->below != NULL &&
            FIND_BY_TEXT(stored->disks, stored->n_disks, target, file->of) != NULL)
            needs_tell(&(struct vm_needs){.files = file, .n_files = 1}, host->capability,
                       libvirt_name_file, &host->pools, vm);
    }
    for (size_t i = 0; vm->hugepages_kib > 0 && i < live->n_lines; i++)
        if (starts_with(live->lines[i], NEED_NODE_PAGES ":"))
            strings_add(&vm->needs, &vm->n_needs, live->lines[i]);
}

/* A failed host never completes a checksum. Unlike a migration, a boot does not depend on the
 * contents of a medium being unchanged. */
static void drop_pending_checksums_of_media(Skein__VmDetail *vm)
{
    for (size_t i = vm->n_needs; i-- > 0;)
        if (starts_with(vm->needs[i], "same@") && ends_with(vm->needs[i], " " NEEDS_DIGEST_PENDING))
            strings_remove(vm->needs, &vm->n_needs, i);
}

int restart_needs_describe(virDomainPtr dom, const char *stored, const char *live,
                           Skein__VmDetail **ret, struct err *err)
{
    virConnectPtr conn = virDomainGetConnect(dom);
    _cleanup_(host_facts_done) struct host_facts host = {0};
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(needs_done) struct vm_needs needs = {0}, live_needs = {0};
    if (domain_xml_parse(stored, &d, err) < 0 || needs_xml_parse(stored, &needs, err) < 0 ||
        needs_xml_parse(live, &live_needs, err) < 0 || read_host(conn, &host, err) < 0)
        return -(int)err->code;
    needs.active = true; /* no other host needs more CPUs or a larger MTU than this host has */
    host_find_devices(conn, &d);
    libvirt_describe_cold_start(dom, stored, &needs, host.capability, &host.pools, &d);
    add_live_facts(&host, &needs, &live_needs, d.vm);
    add_storage(&host.pools, stored, &d);
    contents_require(host.capability, d.vm);
    disks_refresh(&host.pools, d.vm);
    drop_pending_checksums_of_media(d.vm);
    swap_with_cache(&host);
    *ret = TAKE_PTR(d.vm);
    return 0;
}
