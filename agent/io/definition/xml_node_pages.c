/* definition/xml_node_pages.c - the huge pages that a VM needs on particular NUMA nodes of its
 * host. See https://libvirt.org/formatdomain.html#numa-node-tuning. */
#include <ctype.h>
#include <inttypes.h>

#include "agent/io/definition/xml_priv.h"
#include "planner/core/constraints/physical_memory.h"

#define NODES_MAX 64
#define CELLS_MAX 128

/* "0-3,^2,6" as a mask; 0 if it is malformed or names a node beyond NODES_MAX. */
static uint64_t mask_of(const char *set)
{
    uint64_t mask = 0;
    for (const char *at = set; *at != '\0';) {
        bool without = *at == '^';
        char *end;
        if (!isdigit((unsigned char)at[without]))
            return 0;
        unsigned long first = strtoul(at + without, &end, 10), last = first;
        if (*end == '-')
            last = strtoul(end + 1, &end, 10);
        if (last >= NODES_MAX || (*end != ',' && *end != '\0'))
            return 0;
        for (unsigned long node = first; node <= last; node++)
            mask = without ? mask & ~(UINT64_C(1) << node) : mask | UINT64_C(1) << node;
        at = *end == ',' ? end + 1 : end;
    }
    return mask;
}

/* The nodes to which <memory> or <memnode> binds; 0 if they are only preferred. */
static uint64_t binding_of(node_t n)
{
    _xml_text_ mode = xml_attr(n, "mode");
    _xml_text_ set = xml_attr(n, "nodeset");
    bool binds = mode == NULL || strcmp(mode, "strict") == 0 || strcmp(mode, "restrictive") == 0;
    return binds && set != NULL ? mask_of(set) : 0;
}

struct part {
    uint64_t mask, kib;
};

static struct part part_of_cell(node_t cell, node_t tune)
{
    _xml_text_ id = xml_attr(cell, "id");
    uint64_t bytes;
    struct part p = {.mask = binding_of(xml_child(tune, "memory"))};
    if (xml_bytes(cell, "memory", &bytes))
        p.kib = bytes / 1024;
    foreach (own, tune, "memnode")
        if (id != NULL && xml_attr_is(own, "cellid", id))
            p.mask = binding_of(own);
    return p;
}

/* With page sizes for single guest nodes, the other guest nodes may use ordinary memory. */
static bool has_pages_per_cell(node_t root)
{
    foreach (page, xml_child(xml_child(root, "memoryBacking"), "hugepages"), "page") {
        _xml_text_ set = xml_attr(page, "nodeset");
        if (set != NULL)
            return true;
    }
    return false;
}

static bool is_backed(node_t root, node_t cell, uint64_t page_kib)
{
    _xml_text_ id = xml_attr(cell, "id");
    uint64_t number, size;
    if (!has_pages_per_cell(root))
        return true;
    if (!xml_parse_number(id, NODES_MAX - 1, &number))
        return false;
    foreach (page, xml_child(xml_child(root, "memoryBacking"), "hugepages"), "page") {
        _xml_text_ set = xml_attr(page, "nodeset");
        _xml_text_ text = xml_attr(page, "size"); /* libvirt always prints KiB */
        if (set != NULL && (mask_of(set) >> number & 1) != 0)
            return xml_parse_number(text, UINT32_MAX, &size) && size == page_kib;
    }
    return false;
}

void xml_read_node_pages(node_t root, char ***lines, size_t *n_lines)
{
    struct part parts[CELLS_MAX];
    size_t n = 0;
    uint64_t page_kib = xml_hugepages_kib(root);
    node_t tune = xml_child(root, "numatune"), numa = xml_child(xml_child(root, "cpu"), "numa");
    if (page_kib == 0 || tune == NULL)
        return;
    foreach (cell, numa, "cell")
        if (n < CELLS_MAX && is_backed(root, cell, page_kib))
            parts[n++] = part_of_cell(cell, tune);
    if (numa == NULL && xml_kib(xml_child(root, "memory"), &parts[0].kib))
        parts[n++].mask = binding_of(xml_child(tune, "memory"));
    /* A set of nodes must hold every part that is bound within it. */
    for (size_t i = 0; i < n; i++) {
        uint64_t kib = 0;
        bool repeated = false;
        for (size_t k = 0; k < n; k++) {
            repeated = repeated || (k < i && parts[k].mask == parts[i].mask);
            if (parts[k].mask != 0 && (parts[k].mask & ~parts[i].mask) == 0)
                kib += parts[k].kib;
        }
        if (kib == 0 || repeated)
            continue;
        _cleanup_(freep) char *line =
            xasprintf(NEED_NODE_PAGES ":%" PRIu64 " %" PRIx64 " %" PRIu64, page_kib, parts[i].mask,
                      (kib + page_kib - 1) / page_kib);
        strings_add(lines, n_lines, line);
    }
}
