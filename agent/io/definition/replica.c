#include "agent/io/definition/replica.h"

#include "agent/io/definition/xml_priv.h"

/* These are the parts that libvirt adds with VIR_DOMAIN_XML_SECURE. */
static bool remove_passwords(node_t devices)
{
    bool found = false;
    foreach (graphics, devices, "graphics") {
        found |= xmlUnsetProp((xmlNode *)graphics, BAD_CAST "passwd") == 0;
        xmlUnsetProp((xmlNode *)graphics, BAD_CAST "passwdValidTo");
    }
    return found;
}

static void remove_cookies(node_t devices)
{
    foreach (disk, devices, "disk") {
        for (node_t layer = disk; layer != NULL; layer = xml_child(layer, "backingStore")) {
            xmlNode *cookies = (xmlNode *)xml_child(xml_child(layer, "source"), "cookies");
            xmlUnlinkNode(cookies);
            xmlFreeNode(cookies);
        }
    }
}

static bool same_attribute(node_t a, node_t b, const char *name)
{
    _xml_text_ x = xml_attr(a, name);
    _xml_text_ y = xml_attr(b, name);
    return x == NULL || y == NULL ? x == y : strcmp(x, y) == 0;
}

/* libvirt may show a volume with the path that it resolved at the start. */
static bool same_source(node_t stored, node_t live)
{
    static const char *const keys[] = {"file", "dev", "dir", "protocol", "name", "pool", "volume"};
    _xml_text_ volume = xml_attr(stored, "volume");
    if (volume != NULL)
        return same_attribute(stored, live, "pool") && same_attribute(stored, live, "volume");
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (!same_attribute(stored, live, keys[i]))
            return false;
    return true;
}

static node_t find_disk(node_t devices, node_t like)
{
    foreach (disk, devices, "disk") {
        if (same_attribute(xml_child(disk, "target"), xml_child(like, "target"), "dev"))
            return disk;
    }
    return NULL;
}

static bool is_written(node_t disk)
{
    return xml_child(disk, "readonly") == NULL && xml_child(disk, "transient") == NULL;
}

/* A restart from the stored definition would lose what the VM has written to a disk that only the
 * running VM has. A disk that only the definition has may be local, or in use by another VM. */
static bool disks_differ(node_t stored, node_t live)
{
    foreach (disk, stored, "disk") {
        if (is_written(disk) && find_disk(live, disk) == NULL)
            return true;
    }
    foreach (disk, live, "disk") {
        if (!is_written(disk))
            continue;
        node_t next = find_disk(stored, disk);
        if (next == NULL || xml_child(disk, "mirror") != NULL ||
            !same_source(xml_child(next, "source"), xml_child(disk, "source")))
            return true;
    }
    return false;
}

static void find_idle_medium(node_t stored, node_t live, struct replica *ret)
{
    foreach (disk, stored, "disk") {
        node_t source = xml_child(disk, "source");
        if (ret->idle_medium != NULL || xml_child(disk, "readonly") == NULL ||
            xml_attr_is(source, "startupPolicy", "optional") ||
            same_source(source, xml_child(find_disk(live, disk), "source")))
            continue;
        ret->idle_medium = xml_clean_attr(source, "file");
        if (ret->idle_medium != NULL)
            ret->idle_drive = xml_clean_attr(xml_child(disk, "target"), "dev");
    }
}

int replica_make(const char *stored, const char *live, struct replica *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *stored_doc = NULL, *live_doc = NULL;
    if (xml_parse("the VM's definition", stored, "domain", &stored_doc, err) < 0 ||
        xml_parse("the VM's definition", live, "domain", &live_doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(stored_doc), devices = xml_child(root, "devices");
    node_t live_devices = xml_child(xmlDocGetRootElement(live_doc), "devices");
    *ret = (struct replica){.disks_differ = disks_differ(devices, live_devices)};
    find_idle_medium(devices, live_devices, ret);
    ret->console_password = remove_passwords(devices);
    remove_cookies(devices);
    ret->xml = xml_dump(root);
    return 0;
}

void replica_done(struct replica *replica)
{
    free(TAKE_PTR(replica->idle_medium));
    free(TAKE_PTR(replica->idle_drive));
    free(TAKE_PTR(replica->xml));
}
