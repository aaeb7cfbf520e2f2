/* A model that is updated host by host equals a model that is parsed as a whole. */
#include "tests/lib/test.h"

#include "planner/core/place.h"
#include "proto/canon.h"
#include "tests/lib/fleet_text.h"

#define HOSTS 8
#define VMS 60
#define ROUNDS 100

struct world {
    uint64_t rng;
    bool exists[HOSTS], changed[HOSTS];
    int host[VMS]; /* MODEL_NONE: the VM does not exist */
    int service[VMS];
    int kept, migrating; /* VMs that the rules and "in_flight" name, if the VMs exist */
};

static int below(struct world *w, int n)
{
    w->rng = w->rng * 6364136223846793005U + 1442695040888963407U;
    return (int)((w->rng >> 33) % (uint64_t)n);
}

/* VMs appear, vanish and migrate, and hosts join. */
static void change(struct world *w)
{
    memset(w->changed, 0, sizeof w->changed);
    for (int i = below(w, 5); i > 0; i--) {
        int v = below(w, VMS), to = below(w, 3) > 0 ? below(w, HOSTS) : MODEL_NONE;
        if (w->host[v] != MODEL_NONE)
            w->changed[w->host[v]] = true;
        if (to != MODEL_NONE)
            w->changed[to] = w->exists[to] = true;
        w->host[v] = to;
        w->service[v] = below(w, 12);
    }
    w->kept = below(w, VMS);
    w->migrating = below(w, VMS);
}

/* The snapshot of these hosts; to be freed. Each name belongs to two UUIDs. */
static char *snapshot_of(const struct world *w, const bool *listed)
{
    json_t *hosts = json_array(), *vms = json_array(), *flights = json_array();
    for (int h = 0; h < HOSTS; h++)
        if (listed[h])
            json_array_append_new(hosts, json_pack("{s:o, s:s, s:{s:i}, s:{s:i}}", "name",
                                                   json_sprintf("h%d", h), "state", "up", "cpu",
                                                   "cores", 32, "memory", "total_mib", 16000));
    for (int v = 0; v < VMS; v++)
        if (w->host[v] != MODEL_NONE && listed[w->host[v]])
            json_array_append_new(vms, json_pack("{s:o, s:o, s:o, s:s, s:i, s:i, s:{s:o}}", "uuid",
                                                 json_sprintf("u%d", v), "name",
                                                 json_sprintf("n%d", v / 2), "host",
                                                 json_sprintf("h%d", w->host[v]), "state",
                                                 "running", "vcpus", 1, "memory_mib", 500 + 10 * v,
                                                 "tags", "ha", json_sprintf("s%d", w->service[v])));
    if (w->host[w->migrating] != MODEL_NONE)
        json_array_append_new(
            flights, json_pack("{s:o, s:s}", "vm", json_sprintf("u%d", w->migrating), "to", "h4"));
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:o, s:o, s:o, s:[{s:s, s:s, s:s}, {s:s, s:s, s:[o]}]}", "schema",
                  "skein.snapshot/1", "hosts", hosts, "vms", vms, "in_flight", flights, "rules",
                  "name", "apart", "type", "anti-affinity", "each", "tag:ha", "name", "stay",
                  "type", "keep", "vms", json_sprintf("u%d", w->kept));
    return json_dumps(doc, 0);
}

static void assert_same_list(const int *a, int n_a, const int *b, int n_b)
{
    assert_int_equal(n_a, n_b);
    for (int i = 0; i < n_a; i++)
        assert_int_equal(a[i], b[i]);
}

static void assert_same_model(const struct model *a, const struct model *b)
{
    assert_int_equal(a->n_hosts, b->n_hosts);
    assert_int_equal(a->n_vms, b->n_vms);
    assert_int_equal(a->n_rules, b->n_rules);
    for (int h = 0; h < a->n_hosts; h++)
        assert_same_list(a->hosts[h].vms, a->hosts[h].n_vms, b->hosts[h].vms, b->hosts[h].n_vms);
    for (int i = 0; i < a->n_rules; i++)
        assert_same_list(a->rules[i].vms, a->rules[i].n_vms, b->rules[i].vms, b->rules[i].n_vms);
    for (int v = 0; v < a->n_vms; v++) {
        const struct model_vm *x = &a->vms[v], *y = &b->vms[v];
        assert_string_equal(x->id, y->id);
        assert_int_equal(x->home, y->home);
        assert_int_equal(x->keep_rule, y->keep_rule);
        assert_int_equal(x->in_flight, y->in_flight);
        assert_int_equal(x->in_flight_to, y->in_flight_to);
        assert_same_list(x->namesakes, x->n_namesakes, y->namesakes, y->n_namesakes);
    }
}

static json_t *answer_of(struct model_base *base, const json_t *request)
{
    _cleanup_(place_job_done) struct place_job job = {0};
    struct err err = {0};
    assert_ok(place_job_init(base, request, NULL, &job, &err), &err);
    return place_run(&job, &(struct place_policies){0});
}

static void updates_equal_whole_snapshots(void **state _unused_)
{
    struct world w = {.rng = 1, .exists = {[4] = true}};
    _cleanup_(model_base_freep) struct model_base *updated = NULL;
    struct err err = {0};
    for (int v = 0; v < VMS; v++)
        w.host[v] = MODEL_NONE;
    _cleanup_(freep) char *first = snapshot_of(&w, w.exists);
    assert_ok(model_base_parse(first, strlen(first), &updated, &err), &err);
    for (int round = 0; round < ROUNDS; round++) {
        change(&w);
        _cleanup_(freep) char *part = snapshot_of(&w, w.changed), *all = snapshot_of(&w, w.exists);
        _cleanup_(model_freep) struct model *parsed = NULL;
        _cleanup_(model_base_freep) struct model_base *whole = NULL;
        _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_from_text(part);
        assert_ok(model_base_update(updated, fleet, &err), &err);
        assert_ok(model_parse(all, strlen(all), &parsed, &err), &err);
        assert_same_model(model_base_model(updated), parsed);

        assert_ok(model_base_parse(all, strlen(all), &whole, &err), &err);
        _cleanup_json_ json_t *request =
            json_pack("{s:i, s:i, s:i, s:i, s:{s:o}}", "vcpus", 1, "memory_mib", 2000, "n_plus", 1,
                      "count", 1 + round % 3, "tags", "ha", json_sprintf("s%d", round % 12));
        _cleanup_json_ json_t *got = answer_of(updated, request), *want = answer_of(whole, request);
        assert_true(json_equal(got, want));
    }
}

static void a_vm_cannot_be_on_two_hosts(void **state _unused_)
{
    struct world w = {.exists = {[0] = true, [4] = true}, .changed = {[4] = true}};
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    struct err err = {0};
    _cleanup_(freep) char *all = snapshot_of(&w, w.exists);
    w.host[7] = 4;
    _cleanup_(freep) char *part = snapshot_of(&w, w.changed);
    assert_ok(model_base_parse(all, strlen(all), &base, &err), &err);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_from_text(part);
    assert_err(model_base_update(base, fleet, &err), &err, ERR_INVALID,
               "\"u7\" identifies more than one VM");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(updates_equal_whole_snapshots),
        cmocka_unit_test(a_vm_cannot_be_on_two_hosts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
