#include "planner/worker/shared/partial.h"

#include "planner/core/model/traits.h"
#include "proto/canon.h"

static json_t *host_reads(const struct shared *s, enum policy_hook hook)
{
    json_t *of_hosts = json_object();
    _cleanup_json_ json_t *of_vms = json_object();
    for (const struct shared_policy *p = s->policies; p != NULL; p = p->next)
        if (p->api != NULL && p->policy.has[hook])
            api_add_reads(p->api, of_hosts, of_vms);
    return of_hosts;
}

bool partial_add_preferences(struct shared *s, int vm, json_t *terms)
{
    const struct model *m = s->conf.model;
    const milli most = (milli)CANON_NUMBER_MAX * 1000;
    if (!s->prefers)
        return true;
    json_t *list = json_array();
    for (int h = 0; h < m->n_hosts; h++) {
        if (m->hosts[h].state != HOST_UP || h == m->vms[vm].host) {
            json_array_append_new(list, json_null());
            continue;
        }
        milli preference = shared_preference(s, NULL, vm, h);
        json_array_append_new(list, canon_milli(MIN(MAX(preference, -most), most)));
    }
    json_t *traits = host_reads(s, HOOK_PREFER);
    json_object_set_new(terms, "preferences", list);
    json_object_set_new(terms, "traits", traits);
    return traits_host_class(&m->hosts[0], traits) != 0;
}

void partial_add_traits(const struct shared *s, json_t *terms)
{
    _cleanup_json_ json_t *reads = host_reads(s, HOOK_ALLOW);
    JSON_EACH_MEMBER (field, value, reads) {
        if (!starts_with(field, "tags.")) /* names and racks would make too many classes */
            continue;
        if (json_object_get(terms, "traits") == NULL)
            json_object_set_new(terms, "traits", json_object());
        json_object_set(json_object_get(terms, "traits"), field, value);
    }
}

bool partial_needs_cluster(const struct shared *s, bool *racks_may_help)
{
    bool needs = false;
    for (const struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        bool spans_hosts = false;
        for (int i = 0; i < p->n_tallies; i++)
            spans_hosts = spans_hosts || p->tallies[i].limit.spans_hosts;
        if (p->api == NULL || (!spans_hosts && api_cluster_reads(p->api) == 0))
            continue;
        needs = true;
        *racks_may_help = *racks_may_help && !spans_hosts && api_missed_neighbours(p->api);
    }
    return needs;
}
