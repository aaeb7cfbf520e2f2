#include "agent/io/definition/xml_map.h"

#include "agent/io/definition/xml_priv.h"
#include "proto/base/path.h"
#include "proto/base/texts.h"

static void set_attribute(node_t n, const char *name, const char *value)
{
    if (value != NULL)
        REQUIRE(xmlSetProp((xmlNode *)n, (const xmlChar *)name, (const xmlChar *)value) != NULL);
    else
        xmlUnsetProp((xmlNode *)n, (const xmlChar *)name);
}

static bool find_mapped(const char *list, node_t n, const char *attribute, char *ret)
{
    _xml_text_ name = xml_attr(n, attribute);
    return name != NULL && site_map_find(list, false, name, ret);
}

static void map_attribute(const char *list, node_t n, const char *attribute)
{
    char mapped[SITE_MAP_NAME_SIZE];
    if (find_mapped(list, n, attribute, mapped))
        set_attribute(n, attribute, mapped);
}

/* The guest cannot tell a libvirt network from a bridge, so one may be mapped to the other. */
static void map_interface(const struct xml_map *m, node_t nic)
{
    char mapped[SITE_MAP_NAME_SIZE];
    node_t source = xml_child(nic, "source");
    _xml_text_ network = xml_attr(source, "network");
    if (network == NULL && xml_attr_is(nic, "type", "direct")) {
        map_attribute(m->map->networks, source, "dev");
        return;
    }
    if ((network == NULL && !xml_attr_is(nic, "type", "bridge")) ||
        !find_mapped(m->map->networks, source, network != NULL ? "network" : "bridge", mapped))
        return;
    bool is_network = site_map_find(m->libvirt_networks, false, mapped, NULL);
    set_attribute(nic, "type", is_network ? "network" : "bridge");
    set_attribute(source, "network", is_network ? mapped : NULL);
    set_attribute(source, "bridge", is_network ? NULL : mapped);
    set_attribute(source, "portid", NULL);
    if (!is_network)
        set_attribute(source, "portgroup", NULL);
}

static const struct disk_layer *find_copied(const struct xml_map *m, node_t source)
{
    _xml_text_ file = path_simplify(xml_attr(source, "file"));
    _xml_text_ device = path_simplify(xml_attr(source, "dev"));
    for (size_t i = 0; i < m->n_copied; i++) {
        const struct disk_layer *top = &m->copied[i];
        if (top->kind == DISK_VOLUME && xml_attr_is(source, "pool", top->pool) &&
            xml_attr_is(source, "volume", top->volume))
            return top;
        if (top->kind == DISK_FILE && text_is(file, top->path))
            return top;
        if (top->kind == DISK_BLOCK && text_is(device, top->path))
            return top;
    }
    return NULL;
}

static void map_disk(const struct xml_map *m, node_t disk)
{
    node_t source = xml_child(disk, "source");
    xmlNode *backing = (xmlNode *)xml_child(disk, "backingStore");
    const struct disk_layer *top = find_copied(m, source);
    if (top == NULL)
        return;
    if (top->kind == DISK_VOLUME)
        map_attribute(m->map->pools, source, "pool");
    if (top->kind == DISK_FILE) {
        _cleanup_(freep) char *path = site_map_path(m->map, top->path);
        set_attribute(source, "file", path);
    }
    if (m->merges_layers && xml_child(backing, "source") != NULL) {
        xmlUnlinkNode(backing);
        xmlFreeNode(backing);
    }
}

static void map_domain(const struct xml_map *m, node_t domain)
{
    node_t devices = xml_child(domain, "devices");
    foreach (nic, devices, "interface")
        map_interface(m, nic);
    foreach (screen, devices, "graphics")
        foreach (listen, screen, "listen")
            map_attribute(m->map->networks, listen, "network");
    foreach (disk, devices, "disk")
        map_disk(m, disk);
}

int xml_map_apply(const struct xml_map *m, const char *text, const char *root, char **ret,
                  struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse(root, text, root, &doc, err) < 0)
        return -(int)err->code;
    node_t top = xmlDocGetRootElement(doc);
    map_domain(m, xml_is(top, "domain") ? top : xml_child(top, "domain"));
    map_domain(m, xml_child(top, "inactiveDomain"));
    *ret = xml_dump(top);
    return 0;
}
