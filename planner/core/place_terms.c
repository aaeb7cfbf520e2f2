/* place_terms.c - apply the policies' terms (place.h) to a placement. The terms come from the
 * policy worker, so any field may be missing or wrong. */
#include <stdio.h>

#include "planner/core/model/prefetch.h"
#include "planner/core/model/traits.h"
#include "planner/core/place_priv.h"
#include "planner/core/spare_hosts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static void add_rule(struct model *m, const json_t *term)
{
    const char *tag = text_of(term, "tag"), *value = text_of(term, "value");
    _cleanup_(freep) char *name = xasprintf("%s=%s", tag, value);
    bool together = json_path_equals(term, "type", rule_type_name(RULE_AFFINITY));
    json_int_t weight = json_integer_at_path(term, "weight");
    struct model_rule *r = &m->rules[m->n_rules++];
    *r = (struct model_rule){.name = arena_copy(&m->arena, name, strlen(name)),
                             .type = together ? RULE_AFFINITY : RULE_ANTI_AFFINITY,
                             .weight = MIN(MAX(weight, (json_int_t)0), (json_int_t)1000000000),
                             .scope = json_path_equals(term, "scope", "host") ? SCOPE_HOST
                                                                              : SCOPE_DOMAIN,
                             .level = QUANTITY_UNKNOWN,
                             .vms = arena_array(&m->arena, (size_t)m->n_vms, sizeof *r->vms),
                             .minimum = QUANTITY_UNKNOWN,
                             .maximum = QUANTITY_UNKNOWN};
    for (int v = 0; v < m->n_vms; v++) {
        prefetch_tags(m, v);
        const char *has = model_tag(&m->vms[v].tags, tag);
        if (has != NULL && strcmp(has, value) == 0)
            r->vms[r->n_vms++] = v;
    }
}

void place_terms_add_rules(struct place_job *job, const json_t *terms)
{
    struct model *m = job->model;
    const json_t *list = json_object_get(terms, "rules");
    size_t n = MIN(json_array_size(list), (size_t)64);
    if (n == 0)
        return;
    struct model_rule *rules = arena_array(&m->arena, (size_t)m->n_rules + n, sizeof *rules);
    for (int i = 0; i < m->n_rules; i++)
        rules[i] = m->rules[i];
    m->rules = rules;
    for (size_t i = 0; i < n; i++)
        add_rule(m, json_array_get(list, i));
    if (job->lowering != NULL)
        lower_update_rules(job->lowering->l);
}

/* A host of a class that was not judged ranks first, so that the caller has it judged. */
static void index_preferences(struct placing *x)
{
    const json_t *given = json_object_get(x->policies->terms, "preferences");
    const json_t *traits = json_object_get(x->policies->terms, "traits");
    if (given == NULL)
        return;

    _cleanup_(freep) struct judged_host {
        uint64_t class;
        milli preference;
    } *judged = xcalloc((size_t)x->n_hosts + 1, sizeof *judged);

    int n = 0;
    for (int h = 0; h < x->n_hosts; h++) {
        const json_t *value = json_array_get(given, (size_t)x->term_index[h]);
        if (json_is_number(value))
            judged[n++] = (struct judged_host){traits_host_class(&x->m->hosts[h], traits),
                                               canon_to_milli(value)};
    }
    x->preferences = xcalloc((size_t)x->n_hosts + 1, sizeof *x->preferences);
    for (int h = 0; h < x->n_hosts; h++) {
        uint64_t own = traits_host_class(&x->m->hosts[h], traits);
        const struct judged_host *same = FIND_BY_VALUE(judged, n, class, own);
        x->preferences[h] = same != NULL ? same->preference : INT64_MAX;
    }
}

void place_terms_index(struct placing *x)
{
    const json_t *list = json_object_get(x->policies->terms, "objections");
    const json_t *names = json_object_get(x->policies->terms, "hosts");
    x->term_index = xcalloc((size_t)x->n_hosts + 1, sizeof *x->term_index);
    x->first_objection = xcalloc((size_t)x->n_hosts + 1, sizeof *x->first_objection);
    x->next_objection = xcalloc(json_array_size(list) + 1, sizeof *x->next_objection);
    for (int h = 0; h < x->n_hosts; h++) {
        x->term_index[h] = names != NULL ? -1 : h;
        x->first_objection[h] = -1;
    }
    for (size_t i = 0; i < json_array_size(names) && i < (size_t)x->n_hosts; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        int host = name != NULL ? model_find_host(x->job->base, name) : MODEL_NONE;
        if (host != MODEL_NONE)
            x->term_index[host] = (int)i;
    }
    index_preferences(x);
    x->is_spare = xcalloc((size_t)x->n_hosts + 1, sizeof *x->is_spare);
    if (json_array_size(json_object_get(x->policies->terms, "packing_policies")) > 0)
        spare_hosts_mark(x->job->base, QUANTITY_UNKNOWN, x->is_spare);
    else if (json_array_size(json_object_get(x->policies->terms, "waking_policies")) > 0 &&
             spare_hosts_are_bad_for_vm(x->job->model, x->job->first))
        spare_hosts_mark(x->job->base, SPARE_HOSTS_QUIET_NIGHT, x->is_spare);
    for (size_t i = json_array_size(list); i-- > 0;) {
        json_int_t index = json_integer_at_path(json_array_get(list, i), "host");
        if (index < 0 || index >= x->n_hosts)
            continue;
        x->next_objection[i] = x->first_objection[index];
        x->first_objection[index] = (int)i;
    }
}

bool place_terms_veto(const struct placing *x, int host, struct planner_verdict *ret)
{
    if (x->term_index[host] < 0)
        return false;
    const json_t *list = json_object_get(x->policies->terms, "vetoes");
    JSON_EACH (term, list) {
        if (json_integer_at_path(term, "host") != x->term_index[host])
            continue;
        struct fit_refusal why = {0};
        snprintf(why.message, sizeof why.message, "%s", text_of(term, "message"));
        return place_refuse(ret, text_of(term, "code"), &why);
    }
    return false;
}

static void object(const json_t *term, const char *message, struct planner_verdict *ret)
{
    ret->reject = true;
    snprintf(ret->message, sizeof ret->message, "policy %.40s: %.200s", text_of(term, "policy"),
             message);
}

static bool exceeds_limit(const struct placing *x, const json_t *term, int vm, int host,
                          struct planner_verdict *ret)
{
    const json_t *room = json_array_get(json_object_get(term, "room"), (size_t)x->term_index[host]);
    bool cpu = json_path_equals(term, "of", "cpu");
    int64_t added = cpu ? x->added_cores[host] : sat_mul(x->added_mib[host], 1000);
    int64_t load = cpu ? known_or_zero(x->m->vms[vm].cpu_used_cores)
                       : sat_mul(known_or_zero(x->m->vms[vm].memory_mib), 1000);
    int64_t left = sat_sub(json_integer_value(room), added);
    if (!json_is_integer(room) || MAX(load, (int64_t)1) <= left)
        return false;
    if (ret == NULL)
        return true;
    struct fit_refusal why;
    struct planner_limit limit = {.load = xcalloc((size_t)vm + 1, sizeof *limit.load)};
    limit.load[vm] = load;
    snprintf(limit.name, sizeof limit.name, "%s", cpu ? "CPU" : "memory");
    snprintf(limit.unit, sizeof limit.unit, "%s", cpu ? "cores" : "MiB");
    lower_refuse_limit(x->m, &limit, vm, host, MAX(left, (int64_t)0), &why);
    free(limit.load);
    object(term, why.message, ret);
    return true;
}

/* The whole model decides this, so it also applies to the hosts that the policies have not seen. */
static int object_to_spare_host(const struct placing *x, int host, struct planner_verdict *ret)
{
    if (!x->is_spare[host])
        return 0;
    const json_t *policies = json_object_get(x->policies->terms, "packing_policies");
    bool is_packing = json_array_size(policies) > 0;
    if (!is_packing)
        policies = json_object_get(x->policies->terms, "waking_policies");
    if (ret != NULL) {
        _cleanup_json_ json_t *term = json_pack("{s:O}", "policy", json_array_get(policies, 0));
        _cleanup_(freep) char *message =
            xasprintf("%s %s to save power", x->m->hosts[host].name,
                      is_packing ? "is being emptied" : "is emptied at night");
        object(term, message, ret);
    }
    return (int)json_array_size(policies);
}

int place_terms_object(const struct placing *x, int vm, int host, struct planner_verdict *ret)
{
    int n = object_to_spare_host(x, host, ret);
    if (x->term_index[host] < 0)
        return n;
    const json_t *objections = json_object_get(x->policies->terms, "objections");
    const json_t *limits = json_object_get(x->policies->terms, "limits");
    for (int i = x->first_objection[x->term_index[host]]; i >= 0; i = x->next_objection[i]) {
        const json_t *term = json_array_get(objections, (size_t)i);
        if (n++ == 0 && ret != NULL)
            object(term, text_of(term, "message"), ret);
    }
    JSON_EACH (limit, limits)
        n += exceeds_limit(x, limit, vm, host, n == 0 ? ret : NULL);
    return n;
}
