#include "agent/io/definition/xml_disk.h"

#include "agent/io/definition/xml_priv.h"
#include "proto/base/format.h"
#include "proto/base/path.h"
#include "proto/base/texts.h"

/* The settings of <disk> describe the guest's device, and stay when the source is replaced. */
static const char *const disk_attributes[] = {"type", "device",   "model", "rawio",
                                              "sgio", "snapshot", NULL};
static const char *const disk_children[] = {
    "acpi",       "address",   "alias",  "backingStore", "blockio",         "boot",    "driver",
    "encryption", "geometry",  "iotune", "mirror",       "throttlefilters", "product", "readonly",
    "serial",     "shareable", "source", "target",       "vendor",          "wwn",     NULL};
static const char *const layer_attributes[] = {"type", "index", NULL};
static const char *const layer_children[] = {"backingStore", "format", "source", NULL};
/* Not preserved: fdgroup, mode, <slices>, <dataStore>, <reservations> and <auth>. */
static const char *const source_attributes[] = {"dev",           "file",   "index", "pool",
                                                "startupPolicy", "volume", NULL};
static const char *const source_children[] = {"encryption", "seclabel", NULL};
static const char *const encryption_attributes[] = {"engine", "format", NULL};
static const char *const encryption_children[] = {"cipher", "ivgen", "secret", NULL};

__attribute__((format(printf, 2, 3))) static void set_unsupported(struct disk_chain *chain,
                                                                  const char *fmt, ...)
{
    if (chain->unsupported[0] == '\0')
        FORMAT_ARGS(chain->unsupported, sizeof chain->unsupported, fmt);
}

static void check_known(struct disk_chain *chain, node_t n, const char *const *attributes,
                        const char *const *children)
{
    if (n == NULL)
        return;
    for (const xmlAttr *a = n->properties; a != NULL; a = a->next)
        if (!texts_contain(attributes, (const char *)a->name))
            set_unsupported(chain, "the attribute %.30s of <%s>", a->name, n->name);
    for (node_t child = n->children; child != NULL; child = child->next)
        if (child->type == XML_ELEMENT_NODE && !texts_contain(children, (const char *)child->name))
            set_unsupported(chain, "the element <%.30s> in <%s>", child->name, n->name);
}

/* Unlike xml_clean_attr, this keeps long or unusual paths: they still have to be checked. */
static char *attribute(node_t n, const char *name)
{
    _xml_text_ text = xml_attr(n, name);
    return text != NULL && text[0] != '\0' ? xstrdup(text) : NULL;
}

enum disk_kind xml_disk_kind(node_t n)
{
    static const char *const names[] = {[DISK_FILE] = "file",
                                        [DISK_BLOCK] = "block",
                                        [DISK_VOLUME] = "volume",
                                        [DISK_NETWORK] = "network"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (xml_attr_is(n, "type", names[i]))
            return (enum disk_kind)i;
    return DISK_OTHER;
}

static char *local_path(node_t source)
{
    char *path = attribute(source, "file");
    return path_simplify(path != NULL ? path : attribute(source, "dev"));
}

/* The older position of <encryption> is beside <source>. */
static node_t encryption_of(node_t n)
{
    node_t inside = xml_child(xml_child(n, "source"), "encryption");
    return inside != NULL ? inside : xml_child(n, "encryption");
}

static struct disk_layer *add_layer(struct disk_chain *chain)
{
    chain->layers = xrealloc(chain->layers, chain->n_layers + 1, sizeof *chain->layers);
    chain->layers[chain->n_layers] = (struct disk_layer){0};
    return &chain->layers[chain->n_layers++];
}

/* n is a <disk> or a <backingStore>. */
static void read_layer(struct disk_chain *chain, node_t n, node_t format)
{
    node_t source = xml_child(n, "source");
    struct disk_layer *layer = add_layer(chain);
    layer->kind = xml_disk_kind(n);
    layer->path = local_path(source);
    layer->pool = attribute(source, "pool");
    layer->volume = attribute(source, "volume");
    layer->format = xml_clean_attr(format, "type");
    layer->data_file = local_path(xml_child(xml_child(source, "dataStore"), "source"));
    layer->encrypted = encryption_of(n) != NULL;
    if (layer->kind == DISK_OTHER)
        set_unsupported(chain, "a source that is not a file, block device, volume or network disk");
    if (layer->kind != DISK_NETWORK) /* a network source is only ever read, by QEMU */
        check_known(chain, source, source_attributes, source_children);
    if (layer->encrypted && !chain->layers[0].encrypted)
        set_unsupported(chain, "an encrypted backing file below an unencrypted image");
}

static void read_encryption(struct disk_chain *chain, node_t encryption)
{
    node_t secret = xml_child(encryption, "secret");
    check_known(chain, encryption, encryption_attributes, encryption_children);
    chain->secret_uuid = xml_clean_attr(secret, "uuid");
    chain->secret_usage = xml_clean_attr(secret, "usage");
    if (!xml_attr_is(encryption, "format", "luks") || xml_attr_is(encryption, "engine", "librbd"))
        set_unsupported(chain, "encryption other than QEMU's LUKS");
    if ((chain->secret_uuid == NULL && chain->secret_usage == NULL) ||
        xml_next(secret->next, "secret") != NULL)
        set_unsupported(chain, "encryption without exactly one secret");
}

static void add_dump(struct buf *b, node_t n)
{
    _cleanup_(freep) char *text = xml_dump(n);
    buf_adds(b, text);
}

static void read_disk(struct disk_chain *chain, node_t disk)
{
    struct buf children = {0};
    node_t encryption = encryption_of(disk);
    check_known(chain, disk, disk_attributes, disk_children);
    if (xml_attr_is(disk, "device", "lun"))
        set_unsupported(chain, "SCSI passthrough (device='lun')");
    read_layer(chain, disk, xml_child(disk, "driver"));
    chain->discards = xml_attr_is(xml_child(disk, "driver"), "discard", "unmap");
    if (encryption != NULL) {
        read_encryption(chain, encryption);
        add_dump(&children, encryption);
    }
    foreach (label, xml_child(disk, "source"), "seclabel")
        add_dump(&children, label);
    chain->source_children = buf_take(&children);
    for (node_t n = xml_child(disk, "backingStore"); n != NULL; n = xml_child(n, "backingStore")) {
        chain->terminated = xml_child(n, "source") == NULL;
        if (chain->terminated)
            break;
        check_known(chain, n, layer_attributes, layer_children);
        read_layer(chain, n, xml_child(n, "format"));
    }
}

static bool is_empty_drive(node_t disk)
{
    _cleanup_(freep) char *path = local_path(xml_child(disk, "source"));
    return xml_disk_kind(disk) <= DISK_BLOCK && path == NULL;
}

int disk_chains_parse(const char *text, struct disk_chains *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    *ret = (struct disk_chains){0};
    foreach (disk, xml_child(xmlDocGetRootElement(doc), "devices"), "disk") {
        _cleanup_(freep) char *target = xml_clean_attr(xml_child(disk, "target"), "dev");
        if (target == NULL || is_empty_drive(disk) || ret->n >= XML_ITEMS_MAX)
            continue;
        ret->items = xrealloc(ret->items, ret->n + 1, sizeof *ret->items);
        ret->items[ret->n] = (struct disk_chain){.target = TAKE_PTR(target)};
        read_disk(&ret->items[ret->n++], disk);
    }
    return 0;
}

static void layer_done(struct disk_layer *layer)
{
    free(layer->path);
    free(layer->pool);
    free(layer->volume);
    free(layer->format);
    free(layer->data_file);
}

void disk_chain_drop_top(struct disk_chain *chain)
{
    layer_done(&chain->layers[0]);
    memmove(chain->layers, chain->layers + 1, --chain->n_layers * sizeof *chain->layers);
}

void disk_chains_done(struct disk_chains *chains)
{
    for (size_t i = 0; i < chains->n; i++) {
        struct disk_chain *c = &chains->items[i];
        for (size_t k = 0; k < c->n_layers; k++)
            layer_done(&c->layers[k]);
        free(c->layers);
        free(c->target);
        free(c->secret_uuid);
        free(c->secret_usage);
        free(c->source_children);
    }
    free(chains->items);
    *chains = (struct disk_chains){0};
}

const struct disk_chain *disk_chains_find(const struct disk_chains *chains, const char *target)
{
    return FIND_BY_TEXT(chains->items, chains->n, target, target);
}

const struct disk_chain *disk_chains_find_other_disk_using_path(const struct disk_chains *chains,
                                                                const char *target,
                                                                const char *path)
{
    for (const struct disk_chain *c = chains->items; c < chains->items + chains->n; c++) {
        size_t first = strcmp(c->target, target) == 0 ? 1 : 0;
        for (size_t i = first; i < c->n_layers; i++)
            if (text_is(c->layers[i].path, path))
                return c;
    }
    return NULL;
}

void disk_chain_append(struct disk_chain *chain, const char *path, const char *format)
{
    struct disk_layer *layer = add_layer(chain);
    layer->format = xml_clean(format);
    layer->kind = DISK_NETWORK;
    if (path[0] == '/') {
        layer->kind = strncmp(path, "/dev/", 5) == 0 ? DISK_BLOCK : DISK_FILE;
        layer->path = xstrdup(path);
    }
}

char *disk_xml_escape(const char *text)
{
    struct buf b = {0};
    for (; *text != '\0'; text++)
        if (strchr("<>&'\"", *text) != NULL)
            buf_addf(&b, "&#%d;", *text);
        else
            buf_add(&b, text, 1);
    return buf_take(&b);
}
