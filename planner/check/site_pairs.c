#include "planner/check/site_pairs.h"

#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

struct crossing {
    const json_t *link, *from, *to;
    bool backward;
};

/* The link's list "a=b,c=d" as an object from the source's names to the destination's. */
static json_t *read_pairs(const struct crossing *x, const char *key)
{
    json_t *pairs = json_object();
    _cleanup_(freep) char *copy = xstrdup(text_of(x->link, key));
    char *rest = NULL;
    for (char *a = strtok_r(copy, ",", &rest); a != NULL; a = strtok_r(NULL, ",", &rest)) {
        char *b = strchr(a, '=');
        if (b != NULL)
            *b++ = '\0';
        else
            b = a;
        json_object_set_new(pairs, x->backward ? b : a, json_string(x->backward ? a : b));
    }
    return pairs;
}

static json_t *translate_networks(const json_t *networks, const json_t *pairs)
{
    json_t *list = json_array();
    JSON_EACH (name, networks) {
        json_t *other =
            json_is_string(name) ? json_object_get(pairs, json_string_value(name)) : NULL;
        json_array_append(list, other != NULL ? other : name);
    }
    return list;
}

static bool has_kind(const char *need, const char *kinds)
{
    _cleanup_(freep) char *kind = xasprintf("|%.*s|", (int)strcspn(need, "@:"), need);
    return strstr(kinds, kind) != NULL;
}

/* Returns NULL if the mapping removes the need. */
static json_t *translate_need(const char *need, json_t *pairs)
{
    const char *value = strchr(need, ':');
    JSON_EACH_MEMBER (name, other, pairs) {
        size_t n = strlen(name);
        if (value == NULL || strncmp(value + 1, name, n) != 0 ||
            (value[n + 1] != '\0' && value[n + 1] != ' '))
            continue;
        return has_kind(need, "|segment|") ? NULL
                                           : json_sprintf("%.*s:%s%s", (int)(value - need), need,
                                                          json_string_value(other), value + n + 1);
    }
    return json_string(need);
}

static json_t *translate_needs(const json_t *needs, json_t *networks, json_t *pools)
{
    json_t *list = json_array();
    JSON_EACH (item, needs) {
        const char *need = json_string_value(item);
        if (need == NULL)
            continue;
        json_t *pairs = has_kind(need, "|pool|") ? pools : NULL;
        if (has_kind(need, "|network|segment|portgroup|port|mtu|"))
            pairs = networks;
        json_t *translated = translate_need(need, pairs);
        if (translated != NULL)
            json_array_append_new(list, translated);
    }
    return list;
}

/* side: a pool's name, or the directory of one of the host's pools. A new reference. */
static json_t *pool_name(const json_t *host, const char *side)
{
    const json_t *offers = json_object_get(host, "offers");
    for (size_t i = 0; side[0] == '/' && i < json_array_size(offers); i++) {
        const char *offer = json_string_value(json_array_get(offers, i));
        const char *path =
            offer != NULL && has_kind(offer, "|directory|") ? strstr(offer, " /") : NULL;
        const char *colon = path != NULL ? strchr(offer, ':') : NULL;
        if (colon != NULL && colon < path && strcmp(path + 1, side) == 0)
            return json_stringn(colon + 1, (size_t)(path - colon - 1));
    }
    return json_string(side);
}

/* The source's local pools, and the destination's pools that they are mapped to. */
static json_t *read_pools(const struct crossing *x)
{
    _cleanup_json_ json_t *sides = read_pairs(x, "pools");
    json_t *pools = json_object();
    JSON_EACH_MEMBER (from, to, sides) {
        _cleanup_json_ json_t *name = pool_name(x->from, from);
        const char *pool = json_is_string(name) ? json_string_value(name) : "";
        if (json_is_false(json_object_get(
                json_find_object_by_string(json_object_get(x->from, "storage"), "name", pool),
                "shared")))
            json_object_set_new(pools, pool, pool_name(x->to, json_string_value(to)));
    }
    return pools;
}

static bool has_replica(const struct crossing *x, const json_t *replicated, const char *name)
{
    const char *here = strstr(
        text_of(json_find_object_by_string(json_object_get(x->from, "storage"), "name", name),
                "mount"),
        " on /");
    const json_t *list = json_object_get(x->to, "storage");
    if (here == NULL || json_object_get(replicated, name) == NULL)
        return false;
    JSON_EACH (item, list) {
        const char *there = strstr(text_of(item, "mount"), " on /");
        if (there != NULL && strcmp(here, there) == 0)
            return true;
    }
    return false;
}

static void translate_storage(const struct crossing *x, const json_t *pools, json_t *vm)
{
    const json_t *storage = json_object_get(vm, "storage");
    json_t *replicated = read_pairs(x, "replicated"), *kept = json_array(), *mapped = json_array();
    JSON_EACH (item, storage) {
        const char *name = json_is_string(item) ? json_string_value(item) : text_of(item, "name");
        if (!has_replica(x, replicated, name))
            json_array_append(kept, item);
        if (json_object_get(pools, name) != NULL)
            json_array_append(mapped, json_object_get(pools, name));
    }
    json_object_set_new(vm, "storage", kept);
    json_object_set_new(vm, "mapped_pools", mapped);
    json_decref(replicated);
}

static bool find_crossing(const struct world *w, int from, int to, struct crossing *ret)
{
    const json_t *links = json_object_get(w->doc, "site_links");
    if (links == NULL || from < 0)
        return false;
    *ret = (struct crossing){.from = w->hosts[from].json, .to = w->hosts[to].json};
    const char *here = text_of(ret->from, "site"), *there = text_of(ret->to, "site");
    JSON_EACH (item, links) {
        ret->link = item;
        ret->backward = strcmp(text_of(ret->link, "b"), here) == 0;
        if (strcmp(text_of(ret->link, ret->backward ? "b" : "a"), here) == 0 &&
            strcmp(text_of(ret->link, ret->backward ? "a" : "b"), there) == 0)
            return true;
    }
    return false;
}

bool site_pairs_allow_policy(const struct world *w, const char *policy, int from, int to)
{
    struct crossing x;
    if (!find_crossing(w, from, to, &x))
        return false;
    _cleanup_json_ json_t *policies = read_pairs(&x, "policies");
    return json_object_get(policies, policy) != NULL;
}

json_t *site_pairs_translate(const struct world *w, const json_t *vm, int from, int to)
{
    struct crossing x;
    if (!find_crossing(w, from, to, &x) || text_of(vm, "carrier")[0] != '\0')
        return NULL;
    _cleanup_json_ json_t *networks = read_pairs(&x, "networks"), *pools = read_pools(&x);
    json_t *copy = json_copy((json_t *)vm);
    json_object_set_new(copy, "networks",
                        translate_networks(json_object_get(vm, "networks"), networks));
    json_object_set_new(copy, "needs",
                        translate_needs(json_object_get(vm, "needs"), networks, pools));
    translate_storage(&x, pools, copy);
    return copy;
}
