#include "agent/io/definition/xml_privileges.h"

#include <string.h>

#include "agent/io/definition/xml_priv.h"
#include "proto/base/texts.h"

static const struct {
    const char *element, *meaning;
    const char *type; /* the value of the attribute "type", or NULL for any */
} privileged_elements[] = {
    {"script", "a script", NULL},
    {"downscript", "a script", NULL},
    {"bootloader", "a script", NULL},
    {"filesystem", "a directory of the host", NULL},
    {"hostdev", "a device of the host", NULL},
    {"redirdev", "a device of the host", NULL},
    {"interface", "a device of the host", "hostdev"},
    {"disk", "a device of the host", "nvme"},
    {"backend", "a device of the host", "passthrough"},
    {"shmem", "shared memory of the host", NULL},
};

/* Allowed path prefixes for each element and attribute. The attribute "" means the element text. */
static const struct {
    const char *element, *attribute, *prefix;
} harmless_paths[] = {
    {"loader", "", "/usr/share/"},
    {"nvram", "template", "/usr/share/"},
    {"nvram", "", "/var/lib/libvirt/qemu/nvram/"},
    {"varstore", "template", "/usr/share/"},
    {"varstore", "path", "/var/lib/libvirt/qemu/varstore/"},
    {"rom", "file", "/usr/share/"},
    {"backend", "", "/dev/urandom"},
    {"backend", "", "/dev/random"},
    {"partition", "", "/machine"},
    {"log", "file", "/var/log/libvirt/qemu/"},
    {"source", "path", "/var/lib/libvirt/qemu/channel/"},
    {"source", "path", "/run/libvirt/qemu/channel/"},
};

static bool is_harmless(node_t element, const char *attribute, const char *path)
{
    if (xml_is(element, "loader") && xml_attr_is(element, "type", "pflash") &&
        !xml_attr_is(element, "readonly", "yes"))
        return false; /* the guest could write to this firmware file */
    for (size_t i = 0; i < ARRAY_SIZE(harmless_paths); i++)
        if (xml_is(element, harmless_paths[i].element) &&
            strcmp(attribute, harmless_paths[i].attribute) == 0 &&
            strncmp(path, harmless_paths[i].prefix, strlen(harmless_paths[i].prefix)) == 0)
            return true;
    return false;
}

/* Returns the format of the image that a <source> names, or NULL if the XML specifies none. */
static char *format_of(node_t source)
{
    if (xml_is(source->parent, "backingStore"))
        return xml_attr(xml_child(source->parent, "format"), "type");
    if (xml_is(source, "loader") || xml_is(source, "nvram"))
        return xml_attr(source, "format");
    if (xml_is(source->parent, "nvram"))
        return xml_attr(source->parent, "format");
    return xml_attr(xml_child(source->parent, "driver"), "type");
}

static int check_path(node_t element, const char *attribute, const char *path,
                      const struct privileges_host *host, struct err *err)
{
    _xml_text_ format = format_of(element);
    bool is_plain = path[0] == '/' && strstr(path, "/..") == NULL && strcmp(attribute, "dir") != 0;
    if (is_plain && (is_harmless(element, attribute, path) ||
                     (host != NULL && host->file_is_in_pool(host->arg, path, format))))
        return 0;
    _cleanup_(freep) char *shown = xml_clean(path);
    return err_set(err, ERR_DENIED,
                   "the path %.200s, which is outside the storage pools or refers to such a file",
                   shown != NULL ? shown : "?");
}

/* Returns true if the attribute's name or value shows that it holds a path on the host. */
static bool is_path_attribute(node_t element, const xmlAttr *attribute, const char *value)
{
    static const char *const paths[] = {"file",     "dir",        "path",    "socket",
                                        "template", "evdev",      "tap",     "vhost",
                                        "logFile",  "rendernode", "keyfile", NULL};
    static const char *const elsewhere[] = {"name", "query", "passwd", "value", NULL};
    if (xml_is(element, "target")) /* <target> holds names inside the guest */
        return false;
    if (xml_is(element, "source") && xmlStrEqual(attribute->name, BAD_CAST "dev"))
        return !xml_is(element->parent, "interface") || strchr(value, '/') != NULL;
    return texts_contain(paths, (const char *)attribute->name) ||
           (value[strspn(value, " \t\r\n")] == '/' &&
            !texts_contain(elsewhere, (const char *)attribute->name));
}

static int check_paths(node_t element, const struct privileges_host *host, struct err *err)
{
    static const char *const paths[] = {"kernel", "initrd", "dtb",  "shim",     "loader",
                                        "nvram",  "table",  "path", "database", NULL};
    static const char *const texts[] = {"title", "description", "cmdline", "entry", NULL};
    for (const xmlAttr *attribute = element->properties; attribute; attribute = attribute->next) {
        _xml_text_ value = (char *)xmlNodeListGetString(element->doc, attribute->children, 1);
        if (value != NULL && value[0] != '\0' && is_path_attribute(element, attribute, value) &&
            check_path(element, (const char *)attribute->name, value, host, err) < 0)
            return -ERR_DENIED;
    }
    _xml_text_ text = (char *)xmlNodeListGetString(element->doc, element->children, 1);
    const char *start = text != NULL ? text + strspn(text, " \t\r\n") : "";
    if (start[0] == '\0' || texts_contain(texts, (const char *)element->name))
        return 0;
    if (start[0] == '/' || texts_contain(paths, (const char *)element->name))
        return check_path(element, "", text, host, err);
    return 0;
}

static int check_volume(node_t source, const struct privileges_host *host, struct err *err)
{
    _xml_text_ pool = xml_attr(source, "pool");
    _xml_text_ volume = xml_attr(source, "volume");
    _xml_text_ format = format_of(source);
    if (pool == NULL || volume == NULL ||
        (host != NULL && host->volume_is_in_pool(host->arg, pool, volume, format)))
        return 0;
    return err_set(err, ERR_DENIED,
                   "a volume that is missing, or that refers to a file outside the storage pools");
}

/* Returns true if libvirt generates the security label. Any other label may not confine QEMU. */
static bool is_generated_label(node_t label)
{
    return xml_attr_is(label, "type", "dynamic") && xml_child(label, "baselabel") == NULL;
}

static int check_element(node_t element, const struct privileges_host *host, struct err *err)
{
    if (element->ns != NULL)
        return err_set(err, ERR_DENIED, "QEMU arguments (an element with an XML namespace)");
    for (size_t i = 0; i < ARRAY_SIZE(privileged_elements); i++)
        if (xml_is(element, privileged_elements[i].element) &&
            (privileged_elements[i].type == NULL ||
             xml_attr_is(element, "type", privileged_elements[i].type)))
            return err_set(err, ERR_DENIED, "%s (<%s>)", privileged_elements[i].meaning,
                           privileged_elements[i].element);
    if (xml_is(element, "seclabel") && xml_is(element->parent, "domain") &&
        !is_generated_label(element))
        return err_set(err, ERR_DENIED, "a disabled or static security label (<seclabel>)");
    if (xml_is(element, "emulator")) {
        _xml_text_ path = xml_content(element);
        if (path != NULL && (host == NULL || !host->has_emulator(host->arg, path)))
            return err_set(err, ERR_DENIED, "an emulator that libvirt does not offer (<emulator>)");
        return 0;
    }
    if (xml_is(element, "source") && check_volume(element, host, err) < 0)
        return -ERR_DENIED;
    return check_paths(element, host, err);
}

/* Checks all descendants except <metadata>. With `found`, lists the elements instead of failing.
 * The XML parser limits the recursion depth. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static int check_children(node_t parent, const struct privileges_host *host, json_t *found,
                          struct err *err)
{
    for (node_t n = parent->children; n != NULL; n = n->next) {
        if (n->type != XML_ELEMENT_NODE ||
            (xml_is(parent, "domain") && n->ns == NULL && xml_is(n, "metadata")))
            continue;
        int rc = check_element(n, host, err);
        if (rc < 0 && found != NULL) {
            _cleanup_(freep) char *element = xml_dump(n);
            json_array_append_new(found, json_string(element));
        } else if (rc < 0 || check_children(n, host, found, err) < 0) {
            return -ERR_DENIED;
        }
    }
    return 0;
}

int xml_check_host_access(const char *text, const struct privileges_host *host, json_t *found,
                          struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    return check_children(xmlDocGetRootElement(doc), host, found, err);
}
