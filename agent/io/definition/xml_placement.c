#include "agent/io/definition/xml_placement.h"

#include <ctype.h>
#include <inttypes.h>

#include "agent/io/definition/needs.h"
#include "agent/io/definition/xml_priv.h"
#include "proto/base/hash.h"
#include "proto/json_write.h"

static void set_child(xmlNode *root, const char *name, const char *text)
{
    xmlNode *child = (xmlNode *)xml_child(root, name);
    if (child == NULL)
        child = xmlNewChild(root, NULL, (const xmlChar *)name, NULL);
    xmlNodeSetContent(child, (const xmlChar *)text);
}

/* Normalises the UUID, which libvirt accepts in several spellings, or adds one if it is missing. */
static void complete_uuid(xmlNode *root, const char *generated)
{
    _xml_text_ typed = xml_content(xml_child(root, "uuid"));
    _cleanup_(buf_done) struct buf uuid = {0};
    for (const char *c = typed; c != NULL && *c != '\0'; c++) {
        if (*c == '-' || isspace((unsigned char)*c))
            continue;
        if (uuid.len == 8 || uuid.len == 13 || uuid.len == 18 || uuid.len == 23)
            buf_adds(&uuid, "-");
        buf_addf(&uuid, "%c", tolower((unsigned char)*c));
    }
    if (uuid.len == 0)
        set_child(root, "uuid", generated);
    else if (uuid_is_valid(uuid.data))
        set_child(root, "uuid", uuid.data);
}

/* Returns the total memory of the NUMA cells and memory devices, or 0 without valid cells. */
static uint64_t numa_kib(node_t root)
{
    uint64_t sum = 0, amount;
    foreach (cell, xml_child(xml_child(root, "cpu"), "numa"), "cell") {
        if (!xml_bytes(cell, "memory", &amount))
            return 0;
        sum = MIN(sum + (amount + 1023) / 1024, XML_BYTES_MAX);
    }
    foreach (device, xml_child(root, "devices"), "memory")
        if (sum > 0 && xml_kib(xml_child(xml_child(device, "target"), "size"), &amount))
            sum = MIN(sum + amount, XML_BYTES_MAX);
    return sum;
}

/* Sets <memory> to the total of the NUMA cells, as libvirt does when it defines the domain. */
static void complete_memory(xmlNode *root)
{
    uint64_t kib = numa_kib(root);
    if (kib == 0)
        return;
    _cleanup_(freep) char *text = xasprintf("%" PRIu64, kib);
    set_child(root, "memory", text);
    xmlSetProp((xmlNode *)xml_child(root, "memory"), (const xmlChar *)"unit",
               (const xmlChar *)"KiB");
}

/* Fills in the values that libvirt would derive when the domain is defined, which the XML from
 * virt-v2v and hand-written XML often omit. */
static int complete(const char *text, const char *uuid, char **ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    xmlNode *root = xmlDocGetRootElement(doc);
    complete_uuid(root, uuid);
    complete_memory(root);
    if (xml_child(root, "vcpu") == NULL)
        set_child(root, "vcpu", "1");
    xmlUnsetProp(root, (const xmlChar *)"id"); /* the XML of a running VM may serve as a template */
    *ret = xml_dump(root);
    return *ret != NULL ? 0 : err_set(err, ERR_INVALID, "domain: the XML cannot be written");
}

static void put_disks(json_t *request, const struct domain_xml *d)
{
    for (size_t i = 0; i < d->n_disks; i++) {
        const struct domain_disk *disk = &d->disks[i];
        if (disk->kind == DISK_VOLUME && disk->pool != NULL)
            json_array_append_new(json_put_array(request, "storage"), json_string(disk->pool));
        else if (disk->path != NULL)
            json_array_append_new(json_put_array(request, "disks"), json_string(disk->path));
    }
}

static json_t *request_of(const struct domain_xml *d, const struct vm_needs *needs)
{
    const Skein__VmDetail *vm = d->vm;
    json_t *tags = json_object();
    json_t *o = json_pack("{s:I, s:I, s:o}", "vcpus", (json_int_t)vm->vcpus, "memory_mib",
                          (json_int_t)vm->memory_mib, "tags", tags);
    json_put_text(o, "name", vm->name);
    json_put_text(o, "uuid", vm->uuid);
    json_put_text(o, "owner", vm->owner);
    json_put_text(o, "arch",
                  caps_run("x86_64", vm->arch) ? "x86_64" : vm->arch); /* also runs i686 */
    json_put_text(o, "machine", vm->machine);
    json_put_text(o, "cpu_model", vm->cpu_model);
    if (vm->has_hugepages_kib)
        json_put_integer(o, "hugepages_kib", vm->hugepages_kib);
    for (size_t i = 0; i < vm->n_tags; i++)
        json_put_string(tags, vm->tags[i]->key, vm->tags[i]->value);
    for (size_t i = 0; i < vm->n_networks; i++)
        json_array_append_new(json_put_array(o, "networks"), json_string(vm->networks[i]));
    for (size_t i = 0; i < vm->n_cpu_features; i++)
        json_array_append_new(json_put_array(o, "cpu_features"), json_string(vm->cpu_features[i]));
    for (size_t i = 0; i < needs->n_lines; i++)
        json_array_append_new(json_put_array(o, "needs"), json_string(needs->lines[i]));
    put_disks(o, d);
    return o;
}

int xml_placement_read(const char *text, const char *uuid, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *definition = NULL;
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(needs_done) struct vm_needs needs = {0};
    int rc;
    if ((rc = complete(text, uuid, &definition, err)) < 0 ||
        (rc = domain_xml_parse(definition, &d, err)) < 0 ||
        (rc = needs_xml_parse(definition, &needs, err)) < 0)
        return rc;
    *ret = json_pack("{s:o, s:s}", "request", request_of(&d, &needs), "definition", definition);
    if (*ret == NULL)
        return err_set(err, ERR_INVALID, "domain: the XML is not valid UTF-8");
    json_put_text(*ret, "warning", d.warning);
    for (size_t i = 0; i < d.vm->n_devices; i++)
        if (strncmp(d.vm->devices[i]->type, "hostdev", strlen("hostdev")) == 0)
            json_array_append_new(json_put_array(*ret, "host_devices"),
                                  json_string(d.vm->devices[i]->type));
    return 0;
}
