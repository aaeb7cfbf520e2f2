#include "agent/io/libvirt/vm/media.h"

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/libvirt.h"
#include "planner/core/constraints/side_effects.h"
#include "proto/base/texts.h"

/* Returns the <devices> of a definition, or NULL. text may be NULL. */
static node_t parse_devices(const char *text, xmlDoc **ret_doc)
{
    struct err err;
    if (text == NULL || xml_parse("domain", text, "domain", ret_doc, &err) < 0)
        return NULL;
    return xml_child(xmlDocGetRootElement(*ret_doc), "devices");
}

/* For a transient VM, libvirt returns the live definition, so its media are never ejected. */
static bool may_be_in_definition(virDomainPtr dom, const char *path)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
    node_t devices = parse_devices(text, &doc);
    foreach (disk, devices, "disk")
        if (xml_attr_is(xml_child(disk, "source"), "file", path))
            return true;
    return devices == NULL;
}

static bool has_vanished(virDomainPtr dom, node_t disk)
{
    node_t source = xml_child(disk, "source");
    _xml_text_ path = xml_attr(source, "file");
    bool is_drive = xml_attr_is(disk, "device", "cdrom") || xml_attr_is(disk, "device", "floppy");
    if (!is_drive || xml_child(disk, "readonly") == NULL || path == NULL || path[0] != '/')
        return false;
    /* libvirt drops such a medium by itself. */
    if (xml_attr_is(source, "startupPolicy", "optional") ||
        xml_attr_is(source, "startupPolicy", "requisite"))
        return false;
    return !may_be_in_definition(dom, path) && files_is_gone_far(path);
}

void media_list_vanished(virDomainPtr dom, const char *live_xml, struct state_strings *ret)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    node_t devices = parse_devices(live_xml, &doc);
    foreach (disk, devices, "disk")
        if (has_vanished(dom, disk))
            xml_add_attr(&ret->items, &ret->n, xml_child(disk, "target"), "dev");
}

void media_describe(virDomainPtr dom, const char *live_xml, struct vm_needs *needs,
                    struct domain_xml *d)
{
    _cleanup_(state_strings_done) struct state_strings drives = {0};
    if (!d->active || d->vm->manager != NULL ||
        FIND_BY_TEXT(needs->files, needs->n_files, kind, "file/cd") == NULL)
        return;
    media_list_vanished(dom, live_xml, &drives);
    for (size_t i = 0; i < drives.n; i++) {
        needs_drop_files_of(needs, drives.items[i]);
        domain_xml_drop_disk(d, drives.items[i]);
        xml_string_list_append_printf(&d->vm->needs, &d->vm->n_needs, NEED_EJECT "@%s:medium",
                                      drives.items[i]);
    }
}

static void remove_child(node_t parent, const char *name)
{
    xmlNode *child = (xmlNode *)xml_child(parent, name);
    xmlUnlinkNode(child);
    xmlFreeNode(child);
}

static int eject(virDomainPtr dom, node_t disk, struct err *err)
{
    _xml_text_ drive = xml_attr(xml_child(disk, "target"), "dev");
    remove_child(disk, "source");
    remove_child(disk, "backingStore");
    _cleanup_(freep) char *empty = xml_dump(disk);
    if (virDomainUpdateDeviceFlags(dom, empty, VIR_DOMAIN_AFFECT_LIVE) == 0)
        return 0;
    return libvirt_error(err, "cannot eject the medium in drive %s (unmount it in the guest)",
                         or_empty(drive));
}

int media_eject_vanished(virDomainPtr dom, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    node_t devices = parse_devices(text, &doc);
    foreach (disk, devices, "disk")
        if (has_vanished(dom, disk) && eject(dom, disk, err) < 0)
            return -(int)err->code;
    return 0;
}
