#include "planner/core/round.h"

#include "planner/core/planner.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define RULE_NAME PLANNER_ROLL_RULE "the destination will itself be drained later"
/* Outweighs the whole range of a policy's score, which counts as five should rules. */
#define RULE_WEIGHT 6

static const char *id_of(const json_t *vm)
{
    return text_of(vm, text_of(vm, "uuid")[0] != '\0' ? "uuid" : "name");
}

static json_t *member(json_t *o, const char *key, json_t *(*make)(void))
{
    if (json_object_get(o, key) == NULL || json_is_null(json_object_get(o, key)))
        json_object_set_new(o, key, make());
    return json_object_get(o, key);
}

void round_prefer(json_t *snapshot, const json_t *waiting, unsigned n_plus)
{
    _cleanup_json_ json_t *draining = json_array(), *avoided = json_array(), *vms = json_array();
    json_t *one, *limits = member(snapshot, "limits", json_object);
    size_t i;
    if (n_plus > json_integer_value(json_object_get(limits, "n_plus")))
        json_object_set_new(limits, "n_plus", json_integer(n_plus));
    json_array_foreach(json_object_get(snapshot, "hosts"), i, one)
    {
        if (strcmp(text_of(one, "state"), "draining") == 0)
            json_array_append(draining, json_object_get(one, "name"));
        else if (json_lists(waiting, text_of(one, "name")))
            json_array_append(avoided, json_object_get(one, "name"));
    }
    json_array_foreach(json_object_get(snapshot, "vms"), i, one)
    {
        if (json_lists(draining, text_of(one, "host")))
            json_array_append_new(vms, json_string(id_of(one)));
    }
    if (json_array_size(avoided) > 0 && json_array_size(vms) > 0)
        json_array_append_new(member(snapshot, "rules", json_array),
                              json_pack("{s:s, s:s, s:s, s:i, s:O, s:O}", "name", RULE_NAME, "type",
                                        "not-on", "enforcement", "should", "weight", RULE_WEIGHT,
                                        "vms", vms, "hosts", avoided));
}

void round_prefer_in_model(struct model *m, const struct plan_request *request)
{
    struct model_rule rule = {.name = RULE_NAME,
                              .type = RULE_NOT_ON,
                              .weight = (milli)RULE_WEIGHT * 1000,
                              .level = QUANTITY_UNKNOWN,
                              .vms = arena_array(&m->arena, (size_t)m->n_vms, sizeof(int)),
                              .hosts = arena_array(&m->arena, (size_t)m->n_hosts, sizeof(int)),
                              .minimum = QUANTITY_UNKNOWN,
                              .maximum = QUANTITY_UNKNOWN};
    m->limits.n_plus = MAX(m->limits.n_plus, request->n_plus);
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].state != HOST_DRAINING &&
            plan_request_names(request->waiting, m->hosts[h].name))
            rule.hosts[rule.n_hosts++] = h;
    for (int v = 0; v < m->n_vms; v++)
        if (m->vms[v].host != MODEL_NONE && m->hosts[m->vms[v].host].state == HOST_DRAINING)
            rule.vms[rule.n_vms++] = v;
    if (rule.n_hosts == 0 || rule.n_vms == 0)
        return;
    struct model_rule *rules = arena_array(&m->arena, (size_t)m->n_rules + 1, sizeof *rules);
    int at = m->n_rules; /* the snapshot of a running update has the rule already */
    for (int i = 0; i < m->n_rules; i++) {
        rules[i] = m->rules[i];
        if (strcmp(rules[i].name, RULE_NAME) == 0)
            at = i;
    }
    rules[at] = rule;
    m->n_rules = MAX(m->n_rules, at + 1);
    m->rules = rules;
}

int round_running_vms(const struct model *m, int host)
{
    int n = 0;
    for (int i = 0; i < m->hosts[host].n_vms; i++)
        n += vm_takes_resources(&m->vms[m->hosts[host].vms[i]]);
    return n;
}

static int parse(const json_t *snapshot, struct model **ret, struct err *err)
{
    _cleanup_(freep) char *dump = NULL;
    size_t len;
    int rc = canon_dump(snapshot, &dump, &len, err);
    return rc < 0 ? rc : model_parse(dump, len, ret, err);
}

/* ---- one try ---- */

static void block(json_t *wave, const char *host, const char *vm, const char *code,
                  const char *message)
{
    json_array_append_new(json_object_get(wave, "blocked"),
                          json_pack("{s:s, s:s?, s:s, s:o?}", "host", host, "vm", vm, "code", code,
                                    "message", json_string(message)));
}

static void block_vm(json_t *wave, const struct model *m, const struct planner_result *r, int vm)
{
    const struct planner_refusal *why = NULL;
    for (int i = 0; i < r->n_refusals; i++)
        if (r->refusals[i].vm == vm && (why == NULL || r->refusals[i].host == MODEL_NONE))
            why = &r->refusals[i];
    block(wave, m->hosts[m->vms[vm].host].name, vm_label(&m->vms[vm]),
          why != NULL ? why->code : "NO_HOST", why != NULL ? why->why.message : r->reason);
}

static void read_result(json_t *wave, const struct model *m, const struct planner_result *r)
{
    const json_t *hosts = json_object_get(wave, "hosts");
    _cleanup_(freep) bool *leaves = xcalloc((size_t)m->n_vms + 1, sizeof *leaves);
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_action *a = &r->actions[i];
        if (a->type != PLAN_MIGRATE)
            continue;
        leaves[a->vm] = true;
        json_array_append_new(
            json_object_get(wave, "moves"),
            json_pack("{s:s, s:s}", "vm", m->vms[a->vm].id, "to", m->hosts[a->to].name));
    }
    json_object_set_new(wave, "ms", json_integer(MAX(r->makespan_ms, (int64_t)0)));
    if (r->n_plus_kept < r->n_plus) {
        _cleanup_(freep) char *why = xasprintf(
            "without this host, the remaining hosts could not tolerate the failure of %lld more",
            (long long)r->n_plus);
        block(wave, json_string_value(json_array_get(hosts, 0)), NULL, "N_PLUS", why);
    }
    for (int v = 0; v < m->n_vms; v++)
        if (!leaves[v] && m->vms[v].host != MODEL_NONE && vm_takes_resources(&m->vms[v]) &&
            json_lists(hosts, m->hosts[m->vms[v].host].name))
            block_vm(wave, m, r, v);
}

/* One or two voters have no majority without one of them: they are waited for. */
static bool voters_remain(const struct model *m, const json_t *hosts)
{
    int all = 0, gone = 0, there = 0;
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        if (h->voter != TRI_YES)
            continue;
        all++;
        gone += json_lists(hosts, h->name);
        there +=
            !json_lists(hosts, h->name) && h->state != HOST_OFFLINE && h->state != HOST_STANDBY;
    }
    return gone == 0 || there > all / 2 || (all <= 2 && there == all - 1);
}

/* What emptying these hosts together would take, as round_wave says it. */
static int try_hosts(const json_t *snapshot, const struct round_ask *ask, json_t *hosts,
                     json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = json_deep_copy(snapshot);
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(freep) int *sources = xcalloc(json_array_size(hosts), sizeof *sources);
    json_t *one;
    size_t i;
    int rc;
    json_array_foreach(json_object_get(doc, "hosts"), i, one)
    {
        if (json_lists(hosts, text_of(one, "name")))
            json_object_set_new(one, "state", json_string("draining"));
    }
    round_prefer(doc, ask->waiting, ask->n_plus);
    if ((rc = parse(doc, &m, err)) < 0)
        return rc;
    json_array_foreach(hosts, i, one) sources[i] = model_find_host(m, json_string_value(one));
    const struct planner_problem problem = {.model = m,
                                            .mode = PLANNER_DRAIN,
                                            .now = m->taken_at,
                                            .override_holds = true,
                                            .power = true,
                                            .sources = sources,
                                            .n_sources = (int)json_array_size(hosts),
                                            .n_plus = QUANTITY_UNKNOWN,
                                            .seed = m->seed};
    if ((rc = planner_run(&problem, &r, err)) < 0)
        return rc;
    *ret = json_pack("{s:O, s:[], s:[]}", "hosts", hosts, "moves", "blocked");
    read_result(*ret, m, r);
    if (!voters_remain(m, hosts))
        block(*ret, m->hosts[sources[0]].name, NULL, "VOTERS",
              "without this host, the remaining voters would have no quorum");
    return 0;
}

/* ---- a wave ---- */

static int running(const struct model *m, const struct model_host *h)
{
    int n = 0;
    for (int i = 0; i < h->n_vms; i++)
        n += vm_takes_resources(&m->vms[h->vms[i]]);
    return n;
}

static int by_vms(const void *a, const void *b, void *arg)
{
    const struct model *m = arg;
    int p = *(const int *)a, q = *(const int *)b;
    int more = running(m, &m->hosts[p]) - running(m, &m->hosts[q]);
    return more != 0 ? more : p - q;
}

/* The hosts that wait and are there, those with the fewest VMs first; the others are blocked. */
static size_t line_up(const struct model *m, const struct round_ask *ask, json_t *wave, int *ret)
{
    size_t n = 0, i;
    const json_t *name;
    json_array_foreach(ask->waiting, i, name)
    {
        int h = model_find_host(m, json_string_value(name));
        if (h != MODEL_NONE &&
            (m->hosts[h].state == HOST_UP || m->hosts[h].state == HOST_CORDONED)) {
            ret[n++] = h;
            continue;
        }
        _cleanup_(freep) char *why = xasprintf(
            "it is %s", host_state_name(h != MODEL_NONE ? m->hosts[h].state : HOST_UNKNOWN));
        block(wave, json_string_value(name), NULL, "HOST_STATE", why);
    }
    qsort_r(ret, n, sizeof *ret, by_vms, (void *)(uintptr_t)m);
    return n;
}

int round_wave(const json_t *snapshot, const struct round_ask *ask, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) int *line = xcalloc(json_array_size(ask->waiting) + 1, sizeof *line);
    _cleanup_json_ json_t *wave =
        json_pack("{s:[], s:[], s:i, s:[]}", "hosts", "moves", "ms", 0, "blocked");
    const struct model_host *first = NULL;
    int rc = parse(snapshot, &m, err);
    if (rc < 0)
        return rc;
    size_t n = line_up(m, ask, wave, line), taken = 0;
    for (size_t i = 0; i < n && taken < ask->parallel; i++) {
        const struct model_host *h = &m->hosts[line[i]];
        if (first != NULL && first->failure_domain != h->failure_domain) /* interned */
            continue;
        _cleanup_json_ json_t *hosts = json_copy(json_object_get(wave, "hosts")), *tried = NULL;
        json_array_append_new(hosts, json_string(h->name));
        if (first != NULL && !voters_remain(m, hosts))
            continue;
        if ((rc = try_hosts(snapshot, ask, hosts, &tried, err)) < 0)
            return rc;
        json_t *blocked = json_object_get(tried, "blocked");
        if (json_array_size(blocked) > 0 && first != NULL)
            break; /* the wave is as large as the room allows */
        if (json_array_size(blocked) > 0) {
            json_array_extend(json_object_get(wave, "blocked"), blocked);
            continue;
        }
        json_object_del(tried, "blocked");
        json_object_update(wave, tried);
        first = first != NULL ? first : h;
        taken++;
    }
    *ret = TAKE_PTR(wave);
    return 0;
}

/* ---- all of them ---- */

static void carry_out(json_t *snapshot, json_t *waiting, const json_t *wave)
{
    size_t i, k;
    json_t *move, *one;
    json_array_foreach(json_object_get(wave, "moves"), i, move)
    {
        json_array_foreach(json_object_get(snapshot, "vms"), k, one)
        {
            if (strcmp(id_of(one), text_of(move, "vm")) == 0)
                json_object_set(one, "host", json_object_get(move, "to"));
        }
    }
    for (i = json_array_size(waiting); i-- > 0;)
        if (json_lists(json_object_get(wave, "hosts"),
                       json_string_value(json_array_get(waiting, i))))
            json_array_remove(waiting, i);
}

static int count_vms(const json_t *snapshot, const json_t *hosts, json_int_t *ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    int rc = parse(snapshot, &m, err);
    for (int i = 0; rc == 0 && i < m->n_hosts; i++)
        *ret += json_lists(hosts, m->hosts[i].name) ? running(m, &m->hosts[i]) : 0;
    return rc;
}

int round_forecast(const json_t *snapshot, const struct round_ask *ask, json_t **ret,
                   struct err *err)
{
    _cleanup_json_ json_t *doc = json_deep_copy(snapshot), *waves = json_array(),
                          *waiting = json_deep_copy(ask->waiting), *wave = NULL;
    const struct round_ask rest = {waiting, ask->parallel, ask->n_plus};
    json_int_t vms = 0, moves = 0, ms = 0;
    json_object_del(doc, "history"); /* large, and not read by the search */
    int rc = count_vms(doc, waiting, &vms, err);
    while (rc == 0 && (rc = round_wave(doc, &rest, &wave, err)) == 0 &&
           json_array_size(json_object_get(wave, "hosts")) > 0) {
        json_int_t n = (json_int_t)json_array_size(json_object_get(wave, "moves"));
        moves += n;
        ms += json_integer_value(json_object_get(wave, "ms"));
        json_array_append_new(waves,
                              json_pack("{s:O, s:I, s:O}", "hosts", json_object_get(wave, "hosts"),
                                        "moves", n, "ms", json_object_get(wave, "ms")));
        carry_out(doc, waiting, wave);
        json_decref(TAKE_PTR(wave));
    }
    if (rc < 0)
        return rc;
    *ret = json_pack("{s:O, s:I, s:I, s:I, s:O}", "waves", waves, "vms", vms, "moves", moves, "ms",
                     ms, "blocked", json_object_get(wave, "blocked"));
    return 0;
}
