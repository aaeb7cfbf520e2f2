/* definition/xml_host.c - what libvirt says of a host: capabilities, CPU, storage pools. */
#include "agent/io/definition/xml_priv.h"
#include "proto/codec.h"

/* ---- capabilities ---- */

static bool has_domain_type(node_t domain_types, const char *type)
{
    foreach (n, domain_types, "domain")
        if (xml_attr_is(n, "type", type))
            return true;
    return false;
}

/* A <domain type> may list machines of its own; then those count. */
static void read_machines(Skein__HostCapability *cap, node_t arch, bool kvm)
{
    node_t from = arch;
    foreach (n, arch, "domain")
        if (xml_attr_is(n, "type", kvm ? "kvm" : "qemu") && xml_child(n, "machine") != NULL)
            from = n;
    foreach (n, from, "machine")
        xml_add_content(&cap->machines, &cap->n_machines, n);
    strings_sort(cap->machines, cap->n_machines);
}

static void read_guest(Skein__HostCapability *cap, struct caps_xml *c, node_t root)
{
    foreach (guest, root, "guest") {
        node_t arch = xml_child(guest, "arch");
        _xml_text_ os = xml_content(xml_child(guest, "os_type"));
        if (!xml_attr_is(arch, "name", c->arch) || !text_is(os, "hvm"))
            continue;
        c->kvm = has_domain_type(arch, "kvm");
        c->emulator = xml_clean_content(xml_child(arch, "emulator"));
        read_machines(cap, arch, c->kvm);
        return;
    }
}

/* Every QEMU that there is, and what it emulates. */
static void read_emulators(Skein__HostCapability *cap, const struct caps_xml *c, node_t root)
{
    xml_add_host_feature(cap, "accelerator", c->kvm ? "kvm" : NULL);
    foreach (guest, root, "guest") {
        node_t arch = xml_child(guest, "arch");
        _cleanup_(freep) char *name = xml_clean_attr(arch, "name");
        _cleanup_(freep) char *emulator = xml_clean_content(xml_child(arch, "emulator"));
        if (name == NULL || emulator == NULL)
            continue;
        xml_add_host_feature(cap, "guest", name);
        xml_add_host_feature(cap, "emulator", emulator);
    }
}

static void read_signature(Skein__HostCapability *cap, node_t cpu)
{
    node_t signature = xml_child(cpu, "signature");
    _cleanup_(freep) char *family = xml_clean_attr(signature, "family");
    _cleanup_(freep) char *model = xml_clean_attr(signature, "model");
    _cleanup_(freep) char *stepping = xml_clean_attr(signature, "stepping");
    if (family == NULL || model == NULL || stepping == NULL)
        return;
    _cleanup_(freep) char *text = xasprintf("%s-%s-%s", family, model, stepping);
    xml_add_host_feature(cap, "cpu-signature", text);
}

static void read_microcode(Skein__HostCapability *cap, node_t cpu)
{
    _cleanup_(freep) char *version = xml_clean_attr(xml_child(cpu, "microcode"), "version");
    if (version != NULL)
        xml_add_host_feature(cap, "microcode", version);
}

/* A processor that can scale its time stamp counter takes any guest, and one that does not say is
 * let try (qemuProcessStartValidateTSC). */
static void read_clock(Skein__HostCapability *cap, node_t cpu)
{
    foreach (counter, cpu, "counter") {
        _cleanup_(freep) char *hertz = xml_clean_attr(counter, "frequency");
        if (hertz != NULL && xml_attr_is(counter, "name", "tsc") &&
            xml_attr_is(counter, "scaling", "no"))
            xml_add_host_feature(cap, "clock", hertz);
    }
}

static Skein__HugePages *huge_pages(Skein__HostCapability *cap, uint32_t size)
{
    for (size_t i = 0; i < cap->n_hugepages; i++)
        if (cap->hugepages[i]->size_kib == size)
            return cap->hugepages[i];
    if (cap->n_hugepages >= 16)
        return NULL;
    Skein__HugePages *h = ARRAY_PUSH(cap->hugepages, cap->n_hugepages,
                                     codec_new_message(&skein__huge_pages__descriptor));
    h->has_size_kib = h->has_total = 1;
    h->size_kib = size;
    return h;
}

static void read_cell_pages(Skein__HostCapability *cap, node_t cell, uint32_t page_kib)
{
    foreach (n, cell, "pages") {
        _xml_text_ size = xml_attr(n, "size");
        _xml_text_ count = xml_content(n);
        uint64_t kib, total;
        if (!xml_attr_is(n, "unit", "KiB") || !xml_parse_number(size, 16u << 20, &kib) ||
            kib <= page_kib || !xml_parse_number(count, UINT32_MAX, &total) || total == 0)
            continue;
        Skein__HugePages *h = huge_pages(cap, (uint32_t)kib);
        if (h != NULL)
            h->total += total;
    }
}

static void read_cells(Skein__HostCapability *cap, node_t root, uint32_t page_kib)
{
    node_t cells = xml_child(xml_child(xml_child(root, "host"), "topology"), "cells");
    foreach (cell, cells, "cell") {
        uint64_t kib, cpus;
        _xml_text_ num = xml_attr(xml_child(cell, "cpus"), "num");
        read_cell_pages(cap, cell, page_kib);
        if (cap->n_numa >= XML_ITEMS_MAX)
            continue;
        Skein__NumaNode *node =
            ARRAY_PUSH(cap->numa, cap->n_numa, codec_new_message(&skein__numa_node__descriptor));
        node->has_memory_mib = xml_kib(xml_child(cell, "memory"), &kib);
        node->memory_mib = node->has_memory_mib ? kib / 1024 : 0;
        node->has_cores = xml_parse_number(num, 65536, &cpus);
        node->cores = node->has_cores ? (uint32_t)cpus : 0;
    }
}

static void read_account(Skein__HostCapability *cap, node_t host)
{
    foreach (security, host, "secmodel") {
        _xml_text_ model = xml_content(xml_child(security, "model"));
        _cleanup_(freep) char *label = xml_clean_content(xml_child(security, "baselabel"));
        if (text_is(model, "dac") && label != NULL)
            xml_add_host_feature(cap, XML_OFFER_ACCOUNT, label);
    }
}

int caps_xml_parse(const char *text, uint32_t page_kib, Skein__HostCapability *cap,
                   struct caps_xml *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("capabilities", text, "capabilities", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc), cpu = xml_child(xml_child(root, "host"), "cpu");
    struct caps_xml c = {.arch = xml_clean_content(xml_child(cpu, "arch"))};
    if (c.arch == NULL)
        return err_set(err, ERR_INVALID, "capabilities: the host's architecture is missing");
    cap->arch = xstrdup(c.arch);
    cap->hypervisor_uuid = xml_clean_content(xml_child(xml_child(root, "host"), "uuid"));
    cap->cpu_model = xml_clean_content(xml_child(cpu, "model"));
    if (cap->cpu_model != NULL)
        c.cpu = xml_dump(cpu);
    read_guest(cap, &c, root);
    read_emulators(cap, &c, root);
    read_clock(cap, cpu);
    read_signature(cap, cpu);
    read_microcode(cap, cpu);
    read_account(cap, xml_child(root, "host"));
    read_cells(cap, root, page_kib);
    *ret = c;
    return 0;
}

void caps_xml_done(struct caps_xml *c)
{
    free(c->arch);
    free(c->emulator);
    free(c->cpu);
    *c = (struct caps_xml){0};
}

bool caps_run(const char *host_arch, const char *vm_arch)
{
    if (host_arch == NULL || vm_arch == NULL)
        return false;
    return strcmp(host_arch, vm_arch) == 0 ||
           (strcmp(host_arch, "x86_64") == 0 && strcmp(vm_arch, "i686") == 0);
}

/* The children of host-model's <mode>, as a <cpu> of its own. */
static char *host_cpu(node_t mode)
{
    if (!xml_attr_is(mode, "supported", "yes") || xml_child(mode, "model") == NULL)
        return NULL;
    struct buf b = {0};
    buf_adds(&b, "<cpu mode='custom' match='exact'>");
    for (node_t n = mode->children; n != NULL; n = n->next) {
        if (!xml_is(n, "model") && !xml_is(n, "vendor") && !xml_is(n, "feature"))
            continue;
        _cleanup_(freep) char *text = xml_dump(n);
        buf_adds(&b, text);
    }
    buf_adds(&b, "</cpu>");
    return buf_take(&b);
}

int domcaps_xml_parse(const char *text, Skein__HostCapability *cap, char **ret_host_cpu,
                      struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain capabilities", text, "domainCapabilities", &doc, err) < 0)
        return -(int)err->code;
    node_t cpu = xml_child(xmlDocGetRootElement(doc), "cpu");
    *ret_host_cpu = NULL;
    foreach (mode, cpu, "mode") {
        if (xml_attr_is(mode, "name", "host-model") && *ret_host_cpu == NULL)
            *ret_host_cpu = host_cpu(mode);
        if (!xml_attr_is(mode, "name", "custom") || !xml_attr_is(mode, "supported", "yes"))
            continue;
        foreach (model, mode, "model")
            if (xml_attr_is(model, "usable", "yes"))
                xml_add_content(&cap->usable_models, &cap->n_usable_models, model);
    }
    strings_sort(cap->usable_models, cap->n_usable_models);
    return 0;
}

int cpu_xml_parse(const char *text, Skein__HostCapability *cap, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("CPU", text, "cpu", &doc, err) < 0)
        return -(int)err->code;
    node_t cpu = xmlDocGetRootElement(doc);
    _cleanup_(freep) char *vendor = xml_clean_content(xml_child(cpu, "vendor"));
    xml_add_features(&cap->cpu_features, &cap->n_cpu_features, cpu);
    if (vendor != NULL)
        xml_add_host_feature(cap, "vendor", vendor);
    return 0;
}

/* ---- pools ---- */

/* Paths are compared as text: no slash at the end. */
static char *clean_path(node_t n)
{
    char *path = xml_empty_if_null(xml_clean_content(n));
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        path[--len] = '\0';
    return path;
}

int pool_xml_parse(const char *text, struct pool_xml *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("storage pool", text, "pool", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc);
    char *name = xml_clean_content(xml_child(root, "name"));
    if (name == NULL)
        return err_set(err, ERR_INVALID, "storage pool: its name is missing or invalid");
    ret->name = name;
    ret->type = xml_empty_if_null(xml_clean_attr(root, "type"));
    ret->path = clean_path(xml_child(xml_child(root, "target"), "path"));
    ret->source =
        xml_empty_if_null(xml_clean_content(xml_child(xml_child(root, "source"), "name")));
    return 0;
}

void pool_xml_done(struct pool_xml *p)
{
    free(p->name);
    free(p->type);
    free(p->path);
    free(p->source);
    *p = (struct pool_xml){0};
}
