#include "agent/io/libvirt/vm/tpm.h"

#include <errno.h>
#include <unistd.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/qemu_process.h"
#include "agent/io/host/swtpm.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/needs.h"
#include "tls/pki/file.h"

#define DEFAULT_DIRECTORY "/var/lib/libvirt/swtpm/"
#define STATUS_BYTES_MAX (16u << 20)

/* ---- what forbids a migration ---- */

/* libvirt decides this when it starts swtpm, and records it only in its status file. */
static bool releases_shared_state(const char *name)
{
    _cleanup_(freep) char *path = xasprintf(QEMU_RUN_DIRECTORY "/%s.xml", name), *status = NULL;
    if (file_read(path, STATUS_BYTES_MAX, &status, NULL, NULL) < 0)
        return false;
    return strstr(status, "<swtpm can_migrate_shared_storage='yes'") != NULL;
}

static void describe_shared(const struct host_pools *pools, unsigned long libvirt,
                            struct domain_xml *d)
{
    _cleanup_(freep) char *real = host_follow(pools, d->tpm);
    if (libvirt_mistakes_for_local(pools, libvirt, real))
        xml_add_blocker(d->vm, "TPM",
                        "move the state to NFS, or with libvirt 11 list its directory in "
                        "shared_filesystems (qemu.conf)",
                        "libvirt would delete its TPM state, because it does not recognise that "
                        "file system as shared storage");
    else if (d->active && !pools->far && !releases_shared_state(d->vm->name))
        xml_add_blocker(d->vm, "TPM",
                        "install swtpm 0.8 or later and restart the VM, or shut it down and use "
                        "--mode offline",
                        "its TPM state is on shared storage, and its swtpm process cannot hand "
                        "that state over");
}

void tpm_describe(const struct host_pools *pools, unsigned long libvirt, struct domain_xml *d)
{
    if (d->tpm == NULL)
        return;
    if (state_is_shared(pools, d->tpm)) {
        describe_shared(pools, libvirt, d);
        return;
    }
    if (d->active) /* the state is part of the migration stream */
        return;
    if (pools->far || access(d->tpm, F_OK) == 0 || errno != ENOENT) /* else it never ran */
        xml_add_blocker(
            d->vm, "TPM", "start {vm}, and migrate it while it is running",
            "an offline migration would lose its TPM state, which may hold disk encryption keys");
}

/* ---- what the destination must support ---- */

#define FEATURE_MIGRATION "cmdarg-migration"
#define LOCAL_STATE "local-tpm-state" /* the host can receive state that is not shared */
#define RECEIVES_INTO_SHARED_SINCE                                                                 \
    "12.0" /* libvirt; older versions expect to find the state there */

static const struct {
    const char *feature, *xml; /* swtpm's name, and what uses it inside a <tpm> element */
} features[] = {{"tpm-1.2", " version='1.2'"},
                {"tpm-2.0", " version='2.0'"},
                {"cmdarg-pwd-fd", "<encryption "},
                {"cmdarg-profile", "<profile "},
                {"nvram-backend-file", "<source type='file'"}};

void tpm_offer(const struct host_pools *pools, Skein__HostCapability *cap)
{
    const char *program = swtpm_find();
    xml_add_host_feature(cap, "tpm", program != NULL ? "emulator" : NULL);
    if (program == NULL)
        return;
    _cleanup_(freep) char *capabilities = swtpm_read_capabilities(program);
    for (size_t i = 0; i < ARRAY_SIZE(features); i++)
        if (!swtpm_has_feature(capabilities, features[i].feature))
            xml_add_host_feature(cap, OFFER_LACKS, features[i].feature);
    bool migrates = swtpm_has_feature(capabilities, FEATURE_MIGRATION);
    if (!migrates)
        xml_add_host_feature(cap, OFFER_LACKS, FEATURE_MIGRATION);
    bool fills_shared =
        migrates && strverscmp(or_empty(cap->libvirt), RECEIVES_INTO_SHARED_SINCE) >= 0;
    if (!fills_shared && state_is_shared(pools, DEFAULT_DIRECTORY "state"))
        xml_add_host_feature(cap, OFFER_LACKS, LOCAL_STATE);
}

void tpm_require_features(const char *text, const struct host_pools *pools, struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    const char *start = strstr(text, "<tpm "),
               *end = start != NULL ? strstr(start, "</tpm>") : NULL;
    if (d->tpm == NULL || end == NULL || !d->active || vm->manager != NULL)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(features); i++)
        if (memmem(start, (size_t)(end - start), features[i].xml, strlen(features[i].xml)) != NULL)
            xml_string_list_append_printf(&vm->needs, &vm->n_needs, "swtpm:%s",
                                          features[i].feature);
    if (state_is_shared(pools, d->tpm))
        strings_add(&vm->needs, &vm->n_needs, "swtpm:" FEATURE_MIGRATION);
    else if (starts_with(d->tpm, DEFAULT_DIRECTORY))
        strings_add(&vm->needs, &vm->n_needs, "swtpm/state:" LOCAL_STATE);
}

/* ---- the files ---- */

/* A directory can outlive its state, because NFS and FUSE keep swtpm's open lock file in it. */
bool tpm_state_is_gone(const char *mounts, const char *path)
{
    static const char *const files[] = {"tpm2/tpm2-00.permall", "tpm1.2/tpm-00.permall"};
    bool is_default =
        starts_with(path, DEFAULT_DIRECTORY) && strlen(path) == strlen(DEFAULT_DIRECTORY) + 36;
    if (!is_default)
        return state_file_is_gone(mounts, path);
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        _cleanup_(freep) char *file = xasprintf("%s/%s", path, files[i]);
        if (!state_file_is_gone(mounts, file))
            return false;
    }
    return true;
}

int tpm_find_shared_state(virDomainPtr dom, const struct host_pools *pools, char **ret,
                          struct err *err)
{
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition");
    if (domain_xml_parse(text, &d, err) < 0)
        return -(int)err->code;
    if (d.tpm != NULL && state_is_shared(pools, d.tpm) && !tpm_state_is_gone(pools->mounts, d.tpm))
        *ret = xstrdup(d.tpm);
    return 0;
}

/* ---- the guard ---- */

/* If libvirt cannot save a new definition, it drops the domain, and deletes its state unless the
 * definition has this attribute. */
static char *with_persistent_state(const char *xml)
{
    static const char element[] = "<backend type='emulator'";
    const char *at = strstr(xml, element);
    if (at == NULL || memmem(at, strcspn(at, ">"), "persistent_state", 16) != NULL)
        return xstrdup(xml);
    at += strlen(element);
    return xasprintf("%.*s persistent_state='yes'%s", (int)(at - xml), xml, at);
}

int tpm_define_guard(virDomainPtr dom, virConnectPtr conn, struct err *err)
{
    _cleanup_(freep) char *xml = virDomainGetXMLDesc(
        dom, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE | VIR_DOMAIN_XML_MIGRATABLE);
    if (xml == NULL)
        return libvirt_error(err, "cannot read the definition");
    _cleanup_(freep) char *text = with_persistent_state(xml);
    _cleanup_dom_ virDomainPtr guard = virDomainDefineXML(conn, text);
    if (guard == NULL)
        return libvirt_error(err, "cannot define the VM in order to protect its TPM state");
    return 0;
}

int tpm_undefine_guard(virDomainPtr guard, struct err *err)
{
    unsigned flags = VIR_DOMAIN_UNDEFINE_KEEP_NVRAM | VIR_DOMAIN_UNDEFINE_KEEP_TPM;
    if (virDomainUndefineFlags(guard, flags) < 0)
        return libvirt_error(err, "cannot remove the definition that protected the TPM state");
    return 0;
}

int tpm_remove_unused_guard(virConnectPtr conn, const char *uuid, struct err *err)
{
    _cleanup_dom_ virDomainPtr guard = NULL;
    int rc = libvirt_domain(conn, uuid, &guard, err);
    if (rc == -(int)ERR_NOT_FOUND) {
        *err = (struct err){0};
        return 0;
    }
    if (rc < 0)
        return rc;
    if (virDomainIsActive(guard) != 0)
        return err_set(err, ERR_CONFLICT, "a copy of the VM is still active there");
    return tpm_undefine_guard(guard, err);
}

int tpm_guard_if_transient(virDomainPtr dom, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {.mounts = probe_mounts()};
    _cleanup_(freep) char *path = NULL;
    if (virDomainIsPersistent(dom) == 1)
        return 0;
    if (pools.mounts == NULL)
        return err_set(err, ERR_IO, "cannot read this host's mount table");
    if (tpm_find_shared_state(dom, &pools, &path, err) < 0)
        return -(int)err->code;
    return path != NULL ? tpm_define_guard(dom, virDomainGetConnect(dom), err) : 0;
}
