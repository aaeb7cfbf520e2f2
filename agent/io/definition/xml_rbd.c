#include "agent/io/definition/xml_rbd.h"

#include "agent/io/definition/xml_priv.h"

static char *monitors_of(node_t source)
{
    struct buf list = {0};
    foreach (host, source, "host") {
        _cleanup_(freep) char *name = xml_clean_attr(host, "name");
        _cleanup_(freep) char *port = xml_clean_attr(host, "port");
        if (name == NULL)
            continue;
        bool six = strchr(name, ':') != NULL && name[0] != '[';
        buf_addf(&list, "%s%s%s%s", list.len > 0 ? "," : "", six ? "[" : "", name, six ? "]" : "");
        if (port != NULL)
            buf_addf(&list, ":%s", port);
    }
    return list.data;
}

static void add_disk(struct rbd_disks *disks, node_t disk)
{
    node_t source = xml_child(disk, "source");
    if (source == NULL || !xml_attr_is(source, "protocol", "rbd") ||
        xml_child(disk, "readonly") != NULL || xml_child(disk, "shareable") != NULL)
        return;
    char *image = xml_clean_attr(source, "name");
    if (image == NULL)
        return;
    node_t auth = xml_child(xml_child(source, "auth") != NULL ? source : disk, "auth");
    node_t secret = auth != NULL ? xml_child(auth, "secret") : NULL;
    ARRAY_PUSH(disks->items, disks->n,
               (struct rbd_disk){
                   .image = image,
                   .monitors = monitors_of(source),
                   .config = xml_clean_attr(xml_child(source, "config"), "file"),
                   .user = xml_clean_attr(auth, "username"),
                   .secret_uuid = xml_clean_attr(secret, "uuid"),
                   .secret_usage = xml_clean_attr(secret, "usage"),
               });
}

int rbd_disks_parse(const char *text, struct rbd_disks *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    struct rbd_disks disks = {0};
    if (xml_parse("the VM's definition", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    foreach (devices, xmlDocGetRootElement(doc), "devices")
        foreach (disk, devices, "disk")
            add_disk(&disks, disk);
    *ret = disks;
    return 0;
}

void rbd_disks_done(struct rbd_disks *disks)
{
    for (size_t i = 0; i < disks->n; i++) {
        struct rbd_disk *disk = &disks->items[i];
        free(disk->image);
        free(disk->monitors);
        free(disk->config);
        free(disk->user);
        free(disk->secret_uuid);
        free(disk->secret_usage);
    }
    free(disks->items);
    *disks = (struct rbd_disks){0};
}
