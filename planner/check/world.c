#include "planner/check/world.h"

#include <math.h>
#include <string.h>

#include "proto/base/failure_domain.h"
#include "proto/base/order.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"

static double number_or(const json_t *o, const char *key, double otherwise)
{
    const json_t *v = json_object_get(o, key);
    return json_is_number(v) ? json_number_value(v) : otherwise;
}

/* A whole amount, or -1. up: what is needed is rounded up, what there is down. */
static int64_t amount(const json_t *o, const char *key, bool up)
{
    double x = number_or(o, key, -1);
    if (x < 0 || x > 1e15)
        return -1;
    return (int64_t)(up ? ceil(x) : floor(x));
}

static bool exceeds(const json_t *o, const char *a, const char *b)
{
    return number_or(o, a, -INFINITY) > number_or(o, b, INFINITY);
}

static double pools_mib(const json_t *host, bool *known, bool *plausible)
{
    double sum = 0;
    JSON_EACH (p, json_object_get(host, "hugepages")) {
        if (!json_is_number(json_object_get(p, "total")))
            *known = false;
        if (exceeds(p, "free", "total"))
            *plausible = false;
        sum += ceil(number_or(p, "total", 0) * number_or(p, "size_kib", 0) / 1024);
    }
    return sum;
}

static void read_host(const json_t *o, struct w_host *h)
{
    const json_t *cpu = json_object_get(o, "cpu"), *memory = json_object_get(o, "memory");
    bool known = true, plausible = true;
    *h = (struct w_host){.name = text_at(o, "name"),
                         .state = text_at(o, "state"),

                         .json = o};
    if (text_at(o, "failure_domain") != NULL)
        h->domain = failure_domain_normalize(text_at(o, "failure_domain"));
    double pools = pools_mib(o, &known, &plausible);
    plausible = plausible && number_or(cpu, "cores", 1) > 0 &&
                !exceeds(cpu, "used_cores", "cores") && number_or(memory, "total_mib", 1) > 0 &&
                !exceeds(memory, "used_mib", "total_mib") &&
                !exceeds(memory, "reserved_mib", "total_mib") &&
                !(pools > number_or(memory, "total_mib", INFINITY));
    JSON_EACH (s, json_object_get(o, "storage"))
        plausible = plausible && !exceeds(s, "free_mib", "total_mib");
    h->plausible = plausible;
    int64_t total = amount(memory, "total_mib", false);
    double rest = (double)total - ceil(number_or(memory, "reserved_mib", 0)) - pools;
    h->memory = total < 0 || !known
                    ? -1
                    : (int64_t)floor(MAX(rest, 0) * number_or(memory, "overcommit", 1) + 1e-6);
    double cores = number_or(cpu, "cores", -1);
    h->vcpus = cores < 0 ? -1 : (int64_t)floor(cores * number_or(cpu, "overcommit", 1) + 1e-6);
}

static struct vm_outline outline_of(const json_t *o)
{
    return (struct vm_outline){.name = text_at(o, "name"),
                               .uuid = text_at(o, "uuid"),
                               .host = text_at(o, "host"),
                               .state = text_at(o, "state"),
                               .owner = text_at(o, "owner"),
                               .vcpus = amount(o, "vcpus", true),
                               .memory_mib = amount(o, "memory_mib", true),
                               .memory_used_mib = amount(o, "memory_used_mib", true),
                               .hugepages_kib = amount(o, "hugepages_kib", false)};
}

const json_t *world_describe_vm(const struct world *w, int vm)
{
    if (w->vms[vm].json == NULL) {
        const json_t *last = json_array_get(w->described, json_array_size(w->described) - 1);
        json_t *description = w->source->describe(w->source->ctx, vm, last);
        json_array_append_new(w->described, description);
        w->vms[vm].json = description;
    }
    return w->vms[vm].json;
}

static void read_vm(const struct world *w, const json_t *vms, int i)
{
    const json_t *json = w->source == NULL ? json_array_get(vms, (size_t)i) : NULL;
    struct vm_outline o =
        w->source == NULL ? outline_of(json) : w->source->outline(w->source->ctx, i);
    struct w_vm *v = &w->vms[i];
    *v = (struct w_vm){.name = o.name, .uuid = o.uuid, .owner = o.owner, .json = json};
    v->home = v->at = world_host(w, o.host);
    v->counts = v->at >= 0 && !text_is(o.state, "stopped") && !text_is(o.state, "crashed");
    v->memory = MAX(o.memory_mib, -1);
    v->vcpus = MAX(o.vcpus, -1);
    v->page_kib = MAX(o.hugepages_kib, 0);
    if (v->page_kib > 0 && v->memory >= 0)
        v->pages = (v->memory * 1024 + v->page_kib - 1) / v->page_kib;
    if (v->pages == 0)
        v->resident = MAX(MIN(o.memory_used_mib, v->memory), 0);
}

static int64_t unreserved_memory(const json_t *host)
{
    const json_t *memory = json_object_get(host, "memory");
    double rest =
        floor(number_or(memory, "total_mib", 0)) - ceil(number_or(memory, "reserved_mib", 0));
    JSON_EACH (pool, json_object_get(host, "hugepages"))
        rest -= floor(number_or(pool, "total", 0) * number_or(pool, "size_kib", 0) / 1024);
    return (int64_t)MIN(MAX(rest, 0), 1e15);
}

/* Computes each host's physical memory for VMs: the free memory plus what its VMs occupy.
 * No further VM may use the host's reserve. */
static void measure_physical(struct world *w)
{
    bool overcommits = false;
    for (const struct w_vm *vm = w->vms; vm < w->vms + w->n_vms; vm++)
        if (vm->counts)
            w->hosts[vm->home].physical += vm->resident;
    for (struct w_host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        const json_t *memory = json_object_get(h->json, "memory");
        int64_t total = amount(memory, "total_mib", false), used = amount(memory, "used_mib", true);
        int64_t limit = MIN(MAX(unreserved_memory(h->json), h->physical), total);
        if (total >= 0 && used >= 0 && number_or(memory, "overcommit", 1) > 1.0005)
            h->physical = MIN(MAX(total - used, 0) + h->physical, limit);
        else
            h->physical = -1;
        overcommits = overcommits || h->physical >= 0;
    }
    for (struct w_vm *vm = w->vms; vm < w->vms + w->n_vms && !overcommits; vm++)
        vm->resident = 0; /* without overcommit, the capacity check covers physical memory */
}

static const char *tag_of(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(json_object_get(o, "tags"), key));
}

static const char *host_tag(const struct world *w, int host, const char *key)
{
    return tag_of(w->hosts[host].json, key);
}

static const char *vm_tag(const struct world *w, int vm, const char *key)
{
    if (w->source != NULL)
        return w->source->tag(w->source->ctx, vm, key);
    return tag_of(w->vms[vm].json, key);
}

typedef const char *tag_getter(const struct world *w, int i, const char *key);

/* Does host or VM i have all tags of `want`, and none of the keys in `without`? */
static bool is_selected(const struct world *w, tag_getter *get, int i, const json_t *want,
                        const json_t *without)
{
    JSON_EACH_MEMBER (key, value, want)
        if (!json_is_string(value) || !text_is(get(w, i, key), json_string_value(value)))
            return false;
    JSON_EACH (key, without)
        if (json_is_string(key) && get(w, i, json_string_value(key)) != NULL)
            return false;
    return true;
}

static void add_member(struct w_rule *r, int vm)
{
    if (!ARRAY_CONTAINS(r->vms, r->n_vms, vm))
        r->vms[r->n_vms++] = vm;
}

static void read_members(const struct world *w, const json_t *o, struct w_rule *r)
{
    const json_t *names = json_object_get(o, "vms"), *select = json_object_get(o, "select");
    r->vms = xcalloc((size_t)w->n_vms + 1, sizeof *r->vms);
    const json_t *without = json_object_get(o, "without_tags");
    bool by_tags = select != NULL || json_array_size(without) > 0 ||
                   (text_at(o, "each") != NULL && !json_is_array(names));
    for (int v = 0; by_tags && v < w->n_vms; v++) {
        if (is_selected(w, vm_tag, v, select, without))
            r->vms[r->n_vms++] = v;
    }
    JSON_EACH_AT (i, item, names) {
        const char *name = json_string_value(item);
        int v = name == NULL ? -1 : world_vm(w, name, name);
        if (v >= 0)
            add_member(r, v);
        else if (i == 0 && strcmp(r->type, "depends-on") == 0)
            return; /* who depends is not here */
    }
}

static void read_rule(const struct world *w, const json_t *o, struct w_rule *r)
{
    const char *enforcement = text_at(o, "enforcement");
    *r = (struct w_rule){.name = text_of(o, "name"), .type = text_of(o, "type")};
    r->must = enforcement == NULL || strcmp(enforcement, "must") == 0;
    r->scope = text_or(o, "scope", rule_is(r, "spread") ? "failure_domain" : "host");
    r->level = amount(o, "level", false);
    r->minimum = amount(o, "minimum", true);
    r->maximum = amount(o, "maximum", false);
    read_members(w, o, r);
    r->n_first = r->n_vms;
    const json_t *second = json_object_get(o, "apart_from");
    for (int v = 0; json_object_size(second) > 0 && v < w->n_vms; v++)
        if (is_selected(w, vm_tag, v, second, NULL))
            add_member(r, v);
    r->hosts = xcalloc((size_t)w->n_hosts + 1, sizeof *r->hosts);
    const json_t *select = json_object_get(o, "select_hosts");
    const json_t *without = json_object_get(o, "hosts_without_tags");
    for (int h = 0; (json_is_object(select) || json_array_size(without) > 0) && h < w->n_hosts;
         h++) {
        r->hosts[h] = is_selected(w, host_tag, h, select, without);
    }
    JSON_EACH (name, json_object_get(o, "hosts")) {
        int h = json_is_string(name) ? world_host(w, json_string_value(name)) : -1;
        if (h >= 0)
            r->hosts[h] = true;
    }
}

/* Each owner or tag value, and the numbers of the rule's VMs that have it. */
static json_t *group_members(const struct world *w, const struct w_rule *r, const char *tag)
{
    json_t *groups = json_object();
    for (int i = 0; i < r->n_vms; i++) {
        const char *value = tag != NULL ? vm_tag(w, r->vms[i], tag) : w->vms[r->vms[i]].owner;
        if (value != NULL)
            json_array_append_new(json_put_array(groups, value), json_integer(r->vms[i]));
    }
    return groups;
}

/* A rule with "each" becomes one rule for each group. */
static void add_rules(struct world *w, const json_t *o, size_t *cap)
{
    const char *each = text_at(o, "each");
    struct w_rule all;
    read_rule(w, o, &all);
    if (each == NULL) {
        ARRAY_APPEND(w->rules, w->n_rules, *cap, all);
        return;
    }
    const char *tag = strncmp(each, "tag:", 4) == 0 ? each + 4 : NULL;
    _cleanup_json_ json_t *groups = group_members(w, &all, tag);
    JSON_EACH_MEMBER (value, members, groups) {
        struct w_rule r = all;
        r.name = r.own_name = xasprintf("%s (%s=%s)", all.name, tag != NULL ? tag : "owner", value);
        r.hosts = xmemdup(all.hosts, ((size_t)w->n_hosts + 1) * sizeof *all.hosts);
        r.n_first = r.n_vms = (int)json_array_size(members);
        r.vms = xcalloc((size_t)r.n_vms + 1, sizeof *r.vms);
        for (int i = 0; i < r.n_vms; i++)
            r.vms[i] = (int)json_integer_value(json_array_get(members, (size_t)i));
        ARRAY_APPEND(w->rules, w->n_rules, *cap, r);
    }
    free(all.vms);
    free(all.hosts);
}

#define AMBIGUOUS (-2) /* the position of a name that several hosts or VMs have */

static int look_up(const struct text_index *index, const char *name)
{
    int number = text_index_get(index, name);
    return number >= 0 ? number : -1;
}

static void enter(struct text_index *index, const char *name, int number)
{
    if (name != NULL && text_index_put(index, name, number) != TEXT_INDEX_NONE)
        text_index_put(index, name, AMBIGUOUS);
}

int world_host(const struct world *w, const char *name)
{
    return look_up(&w->host_index, name);
}

int world_vm(const struct world *w, const char *name, const char *uuid)
{
    int v = look_up(&w->uuid_index, uuid);
    return v >= 0 ? v : look_up(&w->name_index, name);
}

/* ---- the digest: hosts, VMs and rules sorted by their canonical bytes ---- */

struct element {
    char *text;
    json_t *json;
};

DEFINE_TEXT_ORDER(by_text, struct element, .text)

static int sorted(const json_t *array, json_t **ret, struct err *err)
{
    size_t n = json_array_size(array);
    _cleanup_(freep) struct element *list = xcalloc(n + 1, sizeof *list);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < n; i++) {
        list[i].json = json_array_get(array, i);
        rc = canon_dump(list[i].json, &list[i].text, NULL, err);
    }
    if (rc == 0) {
        qsort(list, n, sizeof *list, by_text);
        *ret = json_array();
        for (size_t i = 0; i < n; i++)
            json_array_append(*ret, list[i].json);
    }
    for (size_t i = 0; i < n; i++)
        free(list[i].text);
    return rc;
}

static int read_digest(struct world *w, struct err *err)
{
    static const char *const members[] = {"hosts", "vms", "rules"};
    _cleanup_json_ json_t *copy = json_copy(w->doc);
    for (size_t i = 0; i < ARRAY_SIZE(members); i++) {
        json_t *list = NULL;
        if (json_object_get(copy, members[i]) == NULL)
            continue;
        int rc = sorted(json_object_get(copy, members[i]), &list, err);
        if (rc < 0)
            return rc;
        json_object_set_new(copy, members[i], list);
    }
    return canon_digest("skein.snapshot/1", copy, w->digest, err);
}

/* ---- the whole ---- */

static int64_t limit(const json_t *limits, const char *key, int64_t otherwise)
{
    int64_t v = amount(limits, key, false);
    return v < 0 ? otherwise : v;
}

static void read_all(struct world *w)
{
    const json_t *hosts = json_object_get(w->doc, "hosts"), *vms = json_object_get(w->doc, "vms");
    const json_t *rules = json_object_get(w->doc, "rules");
    const json_t *limits = json_object_get(w->doc, "limits");
    int n_vms = w->source != NULL ? w->source->n_vms : (int)json_array_size(vms);
    w->hosts = xcalloc(json_array_size(hosts) + 1, sizeof *w->hosts);
    w->vms = xcalloc((size_t)n_vms + 1, sizeof *w->vms);
    size_t cap_rules = json_array_size(rules) + 1;
    w->rules = xcalloc(cap_rules, sizeof *w->rules);
    for (; w->n_hosts < (int)json_array_size(hosts); w->n_hosts++) {
        read_host(json_array_get(hosts, (size_t)w->n_hosts), &w->hosts[w->n_hosts]);
        w->hosts[w->n_hosts].processor = world_processor(w, w->n_hosts);
        enter(&w->host_index, w->hosts[w->n_hosts].name, w->n_hosts);
    }
    for (; w->n_vms < n_vms; w->n_vms++) {
        read_vm(w, vms, w->n_vms);
        enter(&w->name_index, w->vms[w->n_vms].name, w->n_vms);
        enter(&w->uuid_index, w->vms[w->n_vms].uuid, w->n_vms);
    }
    measure_physical(w);
    JSON_EACH (rule, rules)
        add_rules(w, rule, &cap_rules);
    w->total = limit(limits, "total", 5);
    w->inflow = limit(limits, "inflow_per_host", 1);
    w->outflow = limit(limits, "outflow_per_host", 2);
    w->n_plus = limit(limits, "n_plus", 0);
    w->reserve_may_sleep = json_path_equals(limits, "reserve", "standby");
}

void world_set_host_state(struct world *w, int host, const char *state)
{
    w->hosts[host].state = state;
    free(TAKE_PTR(w->may_run)); /* a cache that depends on the hosts' states */
}

int world_open(json_t *doc, const struct vm_source *source, struct world *ret, struct err *err)
{
    if (!json_is_array(json_object_get(doc, "hosts")) ||
        (source == NULL && !json_is_array(json_object_get(doc, "vms"))))
        return err_set(err, ERR_INVALID, "snapshot: hosts and vms must be lists");
    *ret = (struct world){.doc = json_incref(doc), .source = source, .described = json_array()};
    read_all(ret);
    return 0;
}

int world_read(const char *json, size_t len, struct world *ret, struct err *err)
{
    struct world w = {0};
    _cleanup_json_ json_t *doc = NULL;
    int rc = canon_parse(json, len, "snapshot", &doc, err);
    if (rc < 0 || (rc = world_open(doc, NULL, &w, err)) < 0)
        return rc;
    if ((rc = read_digest(&w, err)) < 0)
        world_done(&w);
    else
        *ret = w;
    return rc;
}

void world_done(struct world *w)
{
    for (int i = 0; i < w->n_rules; i++) {
        free(w->rules[i].own_name);
        free(w->rules[i].vms);
        free(w->rules[i].hosts);
    }
    for (int i = 0; i < w->n_hosts; i++) {
        free(w->hosts[i].copied_in);
        free(w->hosts[i].domain);
    }
    free(w->may_run);
    free(w->hosts);
    free(w->vms);
    free(w->rules);
    text_index_done(&w->host_index);
    text_index_done(&w->name_index);
    text_index_done(&w->uuid_index);
    json_decref(w->described);
    json_decref(w->doc);
}
