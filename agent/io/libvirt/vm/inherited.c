#include "agent/io/libvirt/vm/inherited.h"

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/definition/xml_settings.h"
#include "agent/io/host/qemu_process.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/needs.h"

/* ---- the host ---- */

/* Returns the value of the first offer with this prefix and a value, or NULL. */
static const char *find_offer(const Skein__HostCapability *host, const char *prefix)
{
    for (size_t i = 0; i < host->n_offers; i++)
        if (starts_with(host->offers[i], prefix) && host->offers[i][strlen(prefix)] != '\0')
            return host->offers[i] + strlen(prefix);
    return NULL;
}

struct account inherited_read_qemu_account(const Skein__HostCapability *host)
{
    const char *label = find_offer(host, XML_OFFER_ACCOUNT ":");
    const char *group = label != NULL ? strchr(label, ':') : NULL;
    if (group == NULL)
        return (struct account){0};
    return (struct account){(uid_t)strtoul(label, NULL, 10), (gid_t)strtoul(group + 1, NULL, 10)};
}

static guarantee_set judge_account(struct account account)
{
    return (account.user != 0 ? GIVES(USER) : 0) | (account.group != 0 ? GIVES(GROUP) : 0);
}

static void offer_settings(Skein__HostCapability *cap)
{
    guarantee_set set = qemu_settings_in_force(LIBVIRT_CONF_DIRECTORY, QEMU_DRIVER_PID_FILE);
    set &= ~(GIVES(USER) | GIVES(GROUP));
    set |= judge_account(inherited_read_qemu_account(cap));
    if (find_offer(cap, "label:") == NULL)
        set &= ~(GIVES(DRIVER) | GIVES(CONFINED));
    for (enum guarantee g = 0; g < GUARANTEE_COUNT; g++)
        if ((set & (UINT64_C(1) << g)) == 0)
            xml_add_host_feature(cap, OFFER_LACKS, guarantee_word(g));
}

static void offer_read_only_mounts(const struct host_pools *pools, Skein__HostCapability *cap)
{
    _cleanup_(freep) char *mountinfo = probe_host_mountinfo();
    const char *rest = pools->mounts;
    for (struct probe_mount m; mountinfo != NULL && probe_mount_next(&rest, &m);)
        if (m.shared && probe_is_read_only(mountinfo, m.target))
            xml_add_host_feature(cap, OFFER_READ_ONLY, m.target);
}

void inherited_offer(const struct host_pools *pools, Skein__HostCapability *cap)
{
    offer_settings(cap);
    offer_read_only_mounts(pools, cap);
}

guarantee_set inherited_read_guarantees(const Skein__HostCapability *host)
{
    guarantee_set lacking = 0;
    for (size_t i = 0; i < host->n_offers; i++) {
        if (!starts_with(host->offers[i], OFFER_LACKS ":"))
            continue;
        for (enum guarantee g = 0; g < GUARANTEE_COUNT; g++)
            if (strcmp(host->offers[i] + strlen(OFFER_LACKS ":"), guarantee_word(g)) == 0)
                lacking |= UINT64_C(1) << g;
    }
    return lacking != 0 ? ~lacking : 0; /* every host lacks one value of nbd_tls */
}

/* ---- a VM ---- */

/* A running VM may have started under stricter settings than its host has now. */
static guarantee_set judge_process(const char *name, const char *uuid)
{
    pid_t pid;
    struct account account = {0};
    struct err ignored; /* the host's settings remain as evidence */
    if (qemu_process_find(name, uuid, &pid, &ignored) < 0)
        return 0;
    _cleanup_(freep) char *arguments = qemu_process_read_arguments(pid);
    qemu_process_read_account(pid, &account.user, &account.group);
    return qemu_settings_of_arguments(or_empty(arguments)) | judge_account(account);
}

static void require_writable(const struct host_pools *pools, const char *path, Skein__VmDetail *vm)
{
    struct probe_mount mount;
    if (path != NULL && path[0] == '/' && state_find_shared_mount(pools, path, &mount))
        xml_string_list_append_printf(&vm->needs, &vm->n_needs, NEED_WRITABLE ":%s", mount.target);
}

static void require_writable_mounts(const char *text, const struct host_pools *pools,
                                    struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    _cleanup_(freep) char *nvram = state_nvram_path(text);
    for (size_t i = 0; i < vm->n_disks; i++)
        if (!vm->disks[i]->read_only)
            require_writable(pools, vm->disks[i]->path, vm);
    require_writable(pools, nvram, vm);
    require_writable(pools, d->tpm, vm);
}

void inherited_describe(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                        const struct host_pools *pools, struct domain_xml *d)
{
    guarantee_set has = inherited_read_guarantees(home);
    if (has == 0 || d->vm->manager != NULL ||
        !text_is(virConnectGetType(virDomainGetConnect(dom)), "QEMU"))
        return;
    if (d->active)
        has |= judge_process(virDomainGetName(dom), d->vm->uuid);
    _cleanup_(freep) char *migratable = NULL;
    if (xml_settings_need_migratable_xml(text))
        migratable = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_MIGRATABLE | VIR_DOMAIN_XML_SECURE);
    xml_settings_require_all(migratable != NULL ? migratable : text, has, d->vm);
    require_writable_mounts(text, pools, d);
}

void inherited_describe_cold_start(const char *text, const Skein__HostCapability *home,
                                   const struct host_pools *pools, struct domain_xml *d)
{
    xml_settings_require_all(text, inherited_read_guarantees(home), d->vm);
    require_writable_mounts(text, pools, d);
}
