#include "planner/core/model/fleet_model.h"

#include "planner/core/model/fields_value.h"
#include "planner/core/model/model_fields.h"
#include "proto/base/sorted.h"

struct fleet_model *fleet_model_new(void)
{
    struct fleet_model *fleet = xcalloc(1, sizeof *fleet);
    fleet->terms = json_pack("{s:s}", "schema", SNAPSHOT_SCHEMA);
    return fleet;
}

void fleet_model_free(struct fleet_model *fleet)
{
    if (fleet == NULL)
        return;
    free(fleet->hosts);
    free(fleet->vms);
    text_index_done(&fleet->host_index);
    text_index_done(&fleet->vm_index);
    json_decref(fleet->terms);
    arena_done(&fleet->arena);
    free(fleet);
}

struct model_host *fleet_find_host(const struct fleet_model *fleet, const char *name)
{
    int at = text_index_get(&fleet->host_index, name);
    return at != TEXT_INDEX_NONE ? &fleet->hosts[at] : NULL;
}

struct model_vm *fleet_find_vm(const struct fleet_model *fleet, const char *uuid)
{
    int at = text_index_get(&fleet->vm_index, uuid);
    return at != TEXT_INDEX_NONE ? &fleet->vms[at] : NULL;
}

struct model_host *fleet_put_host(struct fleet_model *fleet, const char *name)
{
    struct model_host *host = fleet_find_host(fleet, name);
    if (host == NULL) {
        text_index_put(&fleet->host_index, name, (int)fleet->n_hosts);
        ARRAY_RESERVE(fleet->hosts, fleet->cap_hosts, fleet->n_hosts + 1);
        host = &fleet->hosts[fleet->n_hosts++];
    }
    fields_init_item(&model_host_shape, host);
    host->name = name;
    return host;
}

struct model_vm *fleet_put_vm(struct fleet_model *fleet, const char *uuid)
{
    struct model_vm *vm = fleet_find_vm(fleet, uuid);
    if (vm == NULL) {
        if (uuid != NULL)
            text_index_put(&fleet->vm_index, uuid, (int)fleet->n_vms);
        ARRAY_RESERVE(fleet->vms, fleet->cap_vms, fleet->n_vms + 1);
        vm = &fleet->vms[fleet->n_vms++];
    }
    fields_init_item(&model_vm_shape, vm);
    vm->uuid = uuid;
    return vm;
}

void fleet_remove_host(struct fleet_model *fleet, struct model_host *host)
{
    const struct model_host *last = &fleet->hosts[--fleet->n_hosts];
    int at = text_index_put(&fleet->host_index, host->name, TEXT_INDEX_NONE);
    if (host == last)
        return;
    *host = *last;
    text_index_put(&fleet->host_index, host->name, at);
}

const char *fleet_copy_text(struct fleet_model *fleet, const char *text)
{
    return text != NULL ? arena_copy(&fleet->arena, text, strlen(text)) : NULL;
}

void *fleet_grow(struct fleet_model *fleet, const void *items, int n, size_t size)
{
    /* The array may be borrowed, so only the one that was allocated last can grow in place. */
    struct fleet_growth *last = &fleet->growth;
    if (items != last->items || n != last->n || n == last->capacity) {
        last->items = arena_copy_array(&fleet->arena, items, n, n + 1, size);
        last->capacity = 2 * n + 1;
    }
    last->n = n + 1;
    return last->items;
}

void fleet_append_text(struct fleet_model *fleet, struct model_strings *list, const char *text)
{
    list->items = fleet_grow(fleet, list->items, list->n, sizeof *list->items);
    list->items[list->n++] = fleet_copy_text(fleet, text);
    list->known = true;
}

void fleet_set_tag(struct fleet_model *fleet, struct model_tags *tags, const char *key,
                   const char *value)
{
    if (!field_text_is_valid(key) || !field_text_is_valid(value))
        return;
    int at = LOWER_BOUND(i, tags->n, strcmp(tags->items[i].key, key) < 0);
    struct model_tag *items = fleet_grow(fleet, tags->items, tags->n, sizeof *items);
    if (at == tags->n || strcmp(items[at].key, key) != 0) {
        memmove(&items[at + 1], &items[at], (size_t)(tags->n - at) * sizeof *items);
        tags->n++;
    }
    items[at] = (struct model_tag){key, value};
    tags->items = items;
}

void fleet_set_value(struct fleet_model *fleet, struct model_values *values, const char *name,
                     milli value)
{
    int at = LOWER_BOUND(i, values->n, strcmp(values->items[i].name, name) < 0);
    struct model_value *items = fleet_grow(fleet, values->items, values->n, sizeof *items);
    if (at == values->n || strcmp(items[at].name, name) != 0) {
        memmove(&items[at + 1], &items[at], (size_t)(values->n - at) * sizeof *items);
        values->n++;
    }
    items[at] = (struct model_value){name, value};
    values->items = items;
}
