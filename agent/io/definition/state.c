#include "agent/io/definition/state.h"

#include <stdio.h>

#include "agent/io/definition/xml_priv.h"
#include "proto/base/hash.h"
#include "proto/base/path.h"
#include "proto/base/texts.h"

#define FILTER_DEPTH_MAX 64 /* bounds the recursion; libvirt itself rejects cycles */

void state_strings_done(struct state_strings *list)
{
    texts_free(list->items, list->n);
    *list = (struct state_strings){0};
}

/* ---- UEFI variables ---- */

static char *varstore_path(node_t root, node_t varstore)
{
    _xml_text_ path = xml_attr(varstore, "path");
    _xml_text_ name = xml_content(xml_child(root, "name"));
    if (path != NULL && path[0] == '/')
        return xstrdup(path);
    return name != NULL ? xasprintf("/var/lib/libvirt/qemu/varstore/%s.json", name) : NULL;
}

char *state_nvram_path(const char *domain)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    struct err err;
    if (xml_parse("domain", domain, "domain", &doc, &err) < 0)
        return NULL;
    node_t root = xmlDocGetRootElement(doc), os = xml_child(root, "os");
    node_t varstore = xml_child(os, "varstore"); /* an alternative to <nvram> since libvirt 12.1 */
    if (varstore != NULL)
        return varstore_path(root, varstore);
    node_t nvram = xml_child(os, "nvram"), source = xml_child(nvram, "source");
    _xml_text_ path = source != NULL ? xml_attr(source, "file") : xml_content(nvram);
    if (path != NULL && path[0] == '/')
        return path_simplify(xstrdup(path));
    /* With firmware auto-selection, libvirt 9.0 fills in the path only when the VM starts. */
    _xml_text_ name = xml_content(xml_child(root, "name"));
    bool automatic = xml_attr_is(os, "firmware", "efi") && source == NULL && name != NULL &&
                     !xml_attr_is(xml_child(os, "loader"), "stateless", "yes");
    return automatic ? xasprintf(STATE_NVRAM_DIRECTORY "/%s_VARS.fd", name) : NULL;
}

/* ---- snapshots ---- */

static void add_layers(struct state_strings *files, node_t disk, bool with_backing)
{
    for (node_t layer = disk; layer != NULL;
         layer = with_backing ? xml_child(layer, "backingStore") : NULL) {
        node_t source = xml_child(layer, "source");
        _xml_text_ file = path_simplify(xml_attr(source, "file"));
        _xml_text_ device = path_simplify(xml_attr(source, "dev"));
        _xml_text_ pool = xml_attr(source, "pool");
        _xml_text_ volume = xml_attr(source, "volume");
        _cleanup_(freep) char *in_pool =
            pool != NULL && volume != NULL ? xasprintf("%s/%s", pool, volume) : NULL;
        const char *const paths[] = {file, device, in_pool};
        for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
            if (paths[i] != NULL)
                strings_add(&files->items, &files->n, paths[i]);
    }
}

static int add_snapshot_files(const char *snapshot, bool with_backing, struct state_strings *files,
                              struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("snapshot", snapshot, "domainsnapshot", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc);
    _xml_text_ memory = path_simplify(xml_attr(xml_child(root, "memory"), "file"));
    if (memory != NULL)
        strings_add(&files->items, &files->n, memory);
    foreach (disk, xml_child(root, "disks"), "disk")
        add_layers(files, disk, with_backing);
    foreach (disk, xml_child(xml_child(root, "domain"), "devices"), "disk")
        if (xml_child(disk, "readonly") == NULL)
            add_layers(files, disk, with_backing);
    if (files->n >= XML_ITEMS_MAX)
        return err_set(err, ERR_LIMIT, "the snapshots use more than %d files", XML_ITEMS_MAX - 1);
    return 0;
}

int state_snapshot_files(const char *snapshot, struct state_strings *files, struct err *err)
{
    return add_snapshot_files(snapshot, true, files, err);
}

int state_snapshot_own_files(const char *snapshot, struct state_strings *files, struct err *err)
{
    return add_snapshot_files(snapshot, false, files, err);
}

/* ---- digests ---- */

static void hash_text(struct hash_run *h, const char *text)
{
    hash_more(h, or_empty(text), text != NULL ? strlen(text) + 1 : 1);
}

/* Hashes an element without the white space between its children. */
static void hash_element(struct hash_run *h, node_t element)
{
    if (element == NULL || xml_is(element, "uuid"))
        return;
    hash_text(h, (const char *)element->name);
    for (const xmlAttr *a = element->properties; a != NULL; a = a->next) {
        _xml_text_ value = xml_attr(element, (const char *)a->name);
        hash_text(h, (const char *)a->name);
        hash_text(h, value);
    }
    foreach (child, element, ANY_ELEMENT)
        hash_element(h, child);
    hash_text(h, "/");
}

static void finish_digest(struct hash_run *h, char ret[STATE_DIGEST_SIZE])
{
    uint8_t hash[HASH_SIZE];
    char hex[HASH_HEX_SIZE];
    hash_done(h, hash);
    hash_hex(hash, hex);
    snprintf(ret, STATE_DIGEST_SIZE, "%.*s", STATE_DIGEST_SIZE - 1, hex);
}

static void add_digest(struct state_strings *digests, const char *name, const char *digest)
{
    _cleanup_(freep) char *line = xasprintf("%s %s", name, digest);
    strings_add(&digests->items, &digests->n, line);
}

struct filter {
    xmlDoc *doc; /* NULL: it cannot be parsed */
    char *name;
    char digest[STATE_DIGEST_SIZE]; /* "": not computed yet */
};

static const char *filter_digest(struct filter *all, size_t n, const char *name, unsigned depth)
{
    struct filter *f = NULL;
    for (size_t i = 0; i < n && f == NULL && name != NULL; i++)
        if (text_is(all[i].name, name))
            f = &all[i];
    if (f == NULL || depth > FILTER_DEPTH_MAX)
        return "missing";
    if (f->digest[0] != '\0')
        return f->digest;
    snprintf(f->digest, sizeof f->digest, "cycle");
    node_t root = xmlDocGetRootElement(f->doc);
    struct hash_run *h = hash_begin("skein.nwfilter/1");
    hash_element(h, root);
    foreach (reference, root, "filterref") {
        _xml_text_ other = xml_attr(reference, "filter");
        hash_text(h, filter_digest(all, n, other, depth + 1));
    }
    finish_digest(h, f->digest);
    return f->digest;
}

void state_filter_digests(char *const *filters, size_t n, struct state_strings *ret_digests)
{
    struct err err;
    _cleanup_(freep) struct filter *all = xcalloc(n + 1, sizeof *all);
    for (size_t i = 0; i < n; i++)
        if (xml_parse("network filter", filters[i], "filter", &all[i].doc, &err) == 0)
            all[i].name = xml_attr(xmlDocGetRootElement(all[i].doc), "name");
    for (size_t i = 0; i < n; i++)
        if (all[i].name != NULL)
            add_digest(ret_digests, all[i].name, filter_digest(all, n, all[i].name, 0));
    for (size_t i = 0; i < n; i++) {
        xmlFree(all[i].name);
        xmlFreeDoc(all[i].doc);
    }
}

/* The VLAN of a port group takes precedence over that of its network. */
static void add_segment(struct state_strings *digests, const char *name, node_t network,
                        node_t group)
{
    char digest[STATE_DIGEST_SIZE];
    node_t vlan = xml_child(group, "vlan");
    struct hash_run *h = hash_begin("skein.network/1");
    hash_text(h, xml_child(network, "forward") != NULL ? "forwarded" : "isolated");
    hash_text(h, xml_attr_is(xml_child(network, "port"), "isolated", "yes") ? "private" : "open");
    hash_element(h, vlan != NULL ? vlan : xml_child(network, "vlan"));
    finish_digest(h, digest);
    add_digest(digests, name, digest);
}

void state_network_digests(const char *network, struct state_strings *digests)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    struct err err;
    if (xml_parse("network", network, "network", &doc, &err) < 0)
        return;
    node_t root = xmlDocGetRootElement(doc), default_group = NULL;
    _xml_text_ name = xml_content(xml_child(root, "name"));
    if (name == NULL)
        return;
    foreach (group, root, "portgroup") {
        _xml_text_ group_name = xml_attr(group, "name");
        _cleanup_(freep) char *both = xasprintf("%s %s", name, group_name ? group_name : "");
        add_segment(digests, both, root, group);
        if (xml_attr_is(group, "default", "yes"))
            default_group = group;
    }
    add_segment(digests, name, root, default_group);
}
