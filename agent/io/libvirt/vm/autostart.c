#include "agent/io/libvirt/vm/autostart.h"

#include <unistd.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/hypervisor/start_gate.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

int autostart_suspend(virDomainPtr dom, struct err *err)
{
    int is_set = 0;
    if (virDomainGetAutostart(dom, &is_set) < 0)
        return libvirt_error(err, "cannot read the autostart flag of VM %s", virDomainGetName(dom));
    if (!is_set)
        return 0;
    unsigned flags = VIR_DOMAIN_AFFECT_CONFIG;
    if (virDomainIsActive(dom) == 1)
        flags |= VIR_DOMAIN_AFFECT_LIVE;
    /* The record comes first, so that an interruption cannot lose the flag. */
    if (virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, "<suspended/>", "skein-autostart",
                             XML_AUTOSTART_URI, flags) < 0 ||
        virDomainSetAutostart(dom, 0) < 0)
        return libvirt_error(err, "cannot suspend the autostart of VM %s", virDomainGetName(dom));
    return 0;
}

/* Returns a list of the start gate, or NULL. The caller frees it. */
static char *read_list(const struct libvirt *lv, const char *name)
{
    char *list = NULL;
    if (lv->state_dir == NULL)
        return NULL;
    _cleanup_(freep) char *path = start_gate_path(lv->state_dir, "", name);
    return file_read(path, START_GATE_LIST_MAX, &list, NULL, NULL) == 0 ? list : NULL;
}

static bool is_unguarded(const struct libvirt *lv, virDomainPtr dom)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    _cleanup_(freep) char *list = read_list(lv, START_GATE_UNGUARDED);
    return list != NULL && virDomainGetUUIDString(dom, uuid) == 0 && strstr(list, uuid) != NULL;
}

static int restore_flag(virDomainPtr dom, struct err *err)
{
    unsigned flags = VIR_DOMAIN_AFFECT_CONFIG;
    if (virDomainIsActive(dom) == 1)
        flags |= VIR_DOMAIN_AFFECT_LIVE;
    if (virDomainSetAutostart(dom, 1) < 0 ||
        virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, NULL, NULL, XML_AUTOSTART_URI,
                             flags) < 0)
        return libvirt_error(err, "cannot restore the autostart of VM %s", virDomainGetName(dom));
    return 0;
}

int autostart_resume(const struct libvirt *lv, virDomainPtr dom, const char *xml, struct err *err)
{
    if (strstr(xml, XML_AUTOSTART_URI) == NULL || virDomainIsPersistent(dom) <= 0)
        return 0;
    return is_unguarded(lv, dom) ? 0 : restore_flag(dom, err);
}

static int resume_for_good(virDomainPtr dom, struct buf *stopped, struct err *err)
{
    _cleanup_(freep) char *xml = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
    if (xml == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", virDomainGetName(dom));
    if (strstr(xml, XML_AUTOSTART_URI) == NULL)
        return 0;
    if (virDomainIsActive(dom) == 0)
        buf_addf(stopped, "%s\n", virDomainGetName(dom));
    return restore_flag(dom, err);
}

/* One VM's failure does not keep the others from their flag. */
static int resume_on(virConnectPtr conn, struct buf *stopped, struct err *err)
{
    LIBVIRT_LIST(virDomain, vms, virConnectListAllDomains, conn,
                 VIR_CONNECT_LIST_DOMAINS_PERSISTENT);
    if (vms.n < 0)
        return libvirt_error(err, "cannot list the VMs");
    int rc = 0;
    for (int i = 0; i < vms.n; i++)
        if (resume_for_good(vms.items[i], stopped, err) < 0)
            rc = -(int)err->code;
    return rc;
}

int autostart_resume_all(const char *uri, struct buf *stopped, struct err *err)
{
    virConnectPtr conn = libvirt_connect(uri, false, err);
    if (conn == NULL)
        return -(int)err->code;
    int rc = resume_on(conn, stopped, err);
    virConnectClose(conn);
    return rc;
}

/* A VM that is shut off gets its flag back with its next start. */
static int update_flag(const struct libvirt_call *call, const char *uuid, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = virDomainLookupByUUIDString(call->conn, uuid);
    if (dom == NULL)
        return 0;
    if (is_unguarded(call->lv, dom))
        return autostart_suspend(dom, err);
    _cleanup_(freep) char *xml =
        libvirt_domain_is_running(dom) ? virDomainGetXMLDesc(dom, 0) : NULL;
    return xml != NULL ? autostart_resume(call->lv, dom, xml, err) : 0;
}

/* Splits `list`, which may be NULL. One VM's failure does not keep the others from their update. */
static int update_flags(const struct libvirt_call *call, char *list, struct err *err)
{
    int rc = 0;
    for (const char *uuid = strsep(&list, "\n"); uuid != NULL; uuid = strsep(&list, "\n"))
        if (uuid_is_valid(uuid) && update_flag(call, uuid, err) < 0)
            rc = -(int)err->code;
    return rc;
}

int autostart_stand_in_for_gate(struct libvirt *lv, bool is_gate_denied, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(freep) char *before = read_list(lv, START_GATE_UNGUARDED);
    _cleanup_(freep) char *after = is_gate_denied ? read_list(lv, START_GATE_GUARDED) : NULL;
    if (before == NULL && after == NULL)
        return 0;
    if (libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *path = start_gate_path(lv->state_dir, "", START_GATE_UNGUARDED);
    if (after == NULL) {
        unlink(path);
        return update_flags(&call, before, err);
    }
    if (!texts_equal(before, after) &&
        file_write(path, after, strlen(after), FILE_KEY_MODE, FILE_ANY_GROUP, err) < 0)
        return -(int)err->code;
    return update_flags(&call, after, err);
}
