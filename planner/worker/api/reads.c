/* reads.c - records which fields and tags a policy with api = 2 has read.
 *
 * Hooks are deterministic, so hosts or VMs that agree in everything that was read get the same
 * answer. In a large cluster, only one of them needs to be asked about. */
#include <lauxlib.h>
#include <stdio.h>

#include "planner/worker/api/api_internal.h"
#include "proto/base/texts.h"

#define READS_MAX 64
#define ANYTHING "*" /* is not a trait (planner/core/model/traits.h) */

void api_note_read(struct api *a, enum kind kind, const char *field)
{
    json_t *reads = a->reads[kind];
    /* Single tags are recorded instead of the whole table. */
    if (reads == NULL || json_object_get(reads, field) != NULL || strcmp(field, "tags") == 0)
        return;
    bool fits =
        json_object_size(reads) < READS_MAX && consists_of(field, LETTERS DIGITS "_-./:", 80);
    json_object_set_new(reads, fits ? field : ANYTHING, json_true());
}

void api_add_reads(const struct api *a, json_t *of_hosts, json_t *of_vms)
{
    json_object_update(of_hosts, a->reads[KIND_HOST]);
    json_object_update(of_vms, a->reads[KIND_VM]);
    /* With these, a hook can tell objects apart by their identity, without reading a field. */
    static const char *const finders[] = {"vms", "stopped_vms", "vm"};
    for (size_t i = 0; i < ARRAY_SIZE(finders); i++)
        if (json_object_get(a->reads[KIND_CONTEXT], finders[i]) != NULL)
            json_object_set_new(of_vms, ANYTHING, json_true());
    if (json_object_get(a->reads[KIND_CONTEXT], "host") != NULL)
        json_object_set_new(of_hosts, "name", json_true());
}

bool api_reads_one_host(const struct api *a)
{
    static const char *const wider[] = {"neighbours", "after", "without", ANYTHING};
    for (size_t i = 0; i < ARRAY_SIZE(wider); i++)
        if (json_object_get(a->reads[KIND_HOST], wider[i]) != NULL)
            return false;
    return a->cluster_reads == 0 && json_object_get(a->reads[KIND_CONTEXT], "host") == NULL;
}

static const struct model_tags *tags_of(const struct api *a, struct object o)
{
    return o.kind == KIND_HOST ? &a->model->hosts[o.index].tags : &a->model->vms[o.index].tags;
}

/* (values, key) */
static int l_read_tag(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_self(a, 1);
    if (lua_type(L, 2) != LUA_TSTRING)
        return 0;
    char field[128] = "tags.";
    strncat(field, lua_tostring(L, 2), sizeof field - sizeof "tags.");
    api_note_read(a, o.kind, field);
    lua_pushstring(L, model_tag(tags_of(a, o), lua_tostring(L, 2)));
    lua_pushvalue(L, 2);
    lua_pushvalue(L, -2);
    lua_rawset(L, 1);
    return 1;
}

/* (values): for pairs() */
static int l_list_tags(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_self(a, 1);
    api_note_read(a, o.kind, ANYTHING);
    l_fill_tags(L, tags_of(a, o));
    return 1;
}

void l_push_tags(struct api *a, struct object o)
{
    if (a->reads[o.kind] == NULL) {
        l_fill_tags(a->L, tags_of(a, o));
        return;
    }
    l_new_values(a, o, 2);
    if (luaL_newmetatable(a->L, "tags")) {
        l_add_method(a, "__index", l_read_tag);
        l_add_method(a, "__keys", l_list_tags);
    }
    lua_setmetatable(a->L, -2);
}
