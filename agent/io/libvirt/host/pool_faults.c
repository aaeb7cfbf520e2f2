#include "agent/io/libvirt/host/pool_faults.h"

#include "agent/io/host/storage/pool_records.h"
#include "agent/io/libvirt/host/host_file.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

static struct pool_facts get_facts(const struct listed_pool *pool, const struct pool_xml *xml,
                                   bool is_active)
{
    return (struct pool_facts){.name = pool->name,
                               .path = or_empty(xml->path),
                               .uuid = pool->uuid,
                               .is_persistent = pool->is_persistent,
                               .is_active = is_active,
                               .holds_files = pool_holds_files(xml)};
}

char *pool_faults_check(const char *mounts, const struct listed_pool *pool,
                        const struct pool_xml *xml)
{
    if (starts_with(pool->name, HOST_FILE_POOL_PREFIX))
        return NULL;
    const struct pool_facts facts = get_facts(pool, xml, true);
    _cleanup_(freep) char *fault = pool_records_check(mounts, &facts);
    return fault != NULL ? text_label(fault, CODEC_NAME_MAX) : NULL;
}

json_t *pool_faults_find_lost(const struct pool_list *list)
{
    size_t n = list->n + list->n_stopped;
    _cleanup_(freep) struct pool_xml *xmls = xcalloc(n + 1, sizeof *xmls);
    _cleanup_(freep) struct pool_facts *facts = xcalloc(n + 1, sizeof *facts);
    for (size_t i = 0; i < n; i++) {
        struct err ignored; /* the pool then matches no record */
        bool is_active = i < list->n;
        const struct listed_pool *pool = is_active ? &list->items[i] : &list->stopped[i - list->n];
        pool_xml_parse(pool->xml, &xmls[i], &ignored);
        facts[i] = get_facts(pool, &xmls[i], is_active);
    }
    json_t *lost = pool_records_find_lost(facts, n);
    for (size_t i = 0; i < n; i++)
        pool_xml_done(&xmls[i]);
    return lost;
}
