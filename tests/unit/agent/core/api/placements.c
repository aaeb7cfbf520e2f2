/* Placements in a cluster that is large enough for the leader's model and for shortlists. */
#include "tests/lib/test.h"

#include "agent/core/base/task.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/model/external.h"
#include "agent/core/planning/placement_model.h"
#include "proto/json_read.h"
#include "tests/lib/placement_cluster.h"
#include "tests/lib/snapshot_text.h"

#define HOSTS 120
#define SMALL_VM "\"vcpus\":1,\"memory_mib\":1024"
#define DRY_RUN "{" SMALL_VM ",\"reserve_seconds\":0}"

#define GUARD(hooks)                                                                               \
    "local P = policy { name = 'extra', api = 1, goal = 'balance', class = 'optimise', "           \
    "guards = true }\n" hooks "\nreturn P"
#define READING_TRIGGER "function P.trigger(c) return #c.hosts == 0 end\n"
#define ADVICE(objective)                                                                          \
    "local P = policy { name = 'extra', api = 1, goal = 'balance' }\n" READING_TRIGGER             \
    "function P.objective(c) local n = #c.hosts " objective " end\nreturn P"

/* Returns the number of the chosen host, or -1. */
static long host_for(struct cluster *c, const char *request)
{
    const struct effect *e = cluster_place(c, request);
    _cleanup_json_ json_t *answer = json_loadb((const char *)e->data, e->len, 0, NULL);
    const char *host = json_string_value(json_object_get(answer, "host"));
    if (e->status != 200)
        fail_msg("%s: %.*s", request, (int)e->len, (const char *)e->data);
    return host != NULL ? strtol(host + strlen("hv"), NULL, 10) : -1;
}

static void set_vms(struct cluster *c, size_t host, size_t n)
{
    c->hosts[host].n_vms = n;
    c->hosts[host].celsius = 50;
    cluster_report(c, host);
}

static void a_change_counts_at_once(void **state _unused_)
{
    struct cluster *c = cluster_new(HOSTS, 6, 2, NULL);
    set_vms(c, 7, 0);
    set_vms(c, 9, 1);
    assert_int_equal(host_for(c, DRY_RUN), 7);
    c->hosts[7].closed = true;
    cluster_report(c, 7);
    assert_int_equal(host_for(c, DRY_RUN), 9);
    c->hosts[9].celsius = 90;
    cluster_report(c, 9);
    assert_int_not_equal(host_for(c, DRY_RUN), 9);
    c->hosts[3].vms[c->hosts[3].n_vms++] = 9999;
    cluster_report(c, 3);
    assert_true(host_for(c, "{\"vm\":\"vm9999\"}") >= 0);
    assert_int_equal(host_for(c, "{" SMALL_VM ",\"name\":\"vm9999\"}"), 3);
    assert_int_equal(c->whole_runs, 0);
    cluster_free(c);
}

/* Three hosts have capacity for one large VM each, whether or not the reserved VM has started. */
static void reservations_prevent_overbooking(void **state _unused_)
{
    static const char large[] = "{\"vcpus\":1,\"memory_mib\":262144,\"n_plus\":0}";
    struct cluster *c = cluster_new(HOSTS, 3, 2, NULL);
    for (size_t h = 1; h <= 3; h++)
        set_vms(c, h, 0);
    assert_int_equal(host_for(c, "{\"like\":\"vm150\",\"name\":\"vm3\",\"host\":\"hv0003\"}"), 3);
    assert_int_equal(host_for(c, large), 1);
    c->hosts[3].n_stopped = 0;
    set_vms(c, 3, 1);
    assert_int_equal(host_for(c, large), 2);
    assert_int_equal(host_for(c, large), -1);
    cluster_free(c);
}

/* Each host has capacity for three or four such VMs. */
static void hundreds_of_reservations_count(void **state _unused_)
{
    static const char group[] =
        "{\"vcpus\":1,\"memory_mib\":65536,\"count\":170,\"ignore_policies\":true}";
    struct cluster *c = cluster_new(HOSTS, 3, 1, NULL);
    assert_true(host_for(c, group) >= 0);
    assert_true(host_for(c, group) >= 0);
    set_vms(c, 7, 0);
    assert_int_equal(host_for(c, group), -1);
    assert_int_equal(host_for(c, "{\"like\":\"vm250\",\"host\":\"hv0007\"}"), 7);
    cluster_free(c);
}

static void a_smaller_group_frees_the_rest(void **state _unused_)
{
    struct cluster *c = cluster_new(4, 3, 1, NULL);
    const struct reservations *r = planning_reservations(leader_get_planning(c->leader));
    assert_true(host_for(c, "{" SMALL_VM ",\"name\":\"g\",\"count\":3}") >= 0);
    assert_true(host_for(c, "{" SMALL_VM ",\"name\":\"g-1\"}") >= 0);
    assert_true(host_for(c, "{" SMALL_VM "}") >= 0);
    assert_int_equal(reservations_count(r), 4);
    assert_true(host_for(c, "{" SMALL_VM ",\"name\":\"g\",\"count\":2}") >= 0);
    assert_int_equal(reservations_count(r), 3);
    assert_int_equal(
        cluster_post(c, "/v1/reservations/release", "{\"reservation\":\"g-3\"}")->status, 404);
    cluster_free(c);
}

/* The leader of 33 to 100 hosts frees its model ten minutes after the last request. */
static void a_freed_model_is_built_again(void **state _unused_)
{
    struct cluster *c = cluster_new(40, 3, 1, NULL);
    set_vms(c, 7, 0);
    assert_int_equal(host_for(c, DRY_RUN), 7);
    cluster_wait(c, 11 * 60000);
    api_tick(c->api, &c->context);
    set_vms(c, 7, 3);
    set_vms(c, 9, 0);
    assert_int_equal(host_for(c, DRY_RUN), 9);
    assert_int_equal(c->partial_runs, 2);
    assert_int_equal(c->whole_runs, 0);
    cluster_free(c);
}

/* Only two hosts could restart each other's large VM, and spread_ha requires N+1. */
static void spread_ha_keeps_the_reserve(void **state _unused_)
{
    struct cluster *c = cluster_new(HOSTS, 3, 2, NULL);
    set_vms(c, 1, 0);
    set_vms(c, 2, 0);
    assert_int_equal(host_for(c, "{\"vcpus\":1,\"memory_mib\":262144}"), 1);
    assert_int_equal(host_for(c, "{\"vm\":\"vm250\",\"host\":\"hv0002\"}"), -1);
    assert_int_equal(host_for(c, "{\"vcpus\":1,\"memory_mib\":262144}"), -1);
    assert_int_equal(host_for(c, "{\"vcpus\":1,\"memory_mib\":262144,\"n_plus\":0}"), 2);
    cluster_free(c);
}

/* The new leader has only an image of the replicated state, and the hosts' reports. */
static void change_leader(struct cluster *c)
{
    Skein__StateImage *image = state_image(c->state);
    struct err err = {0};
    assert_ok(state_restore(c->state, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    api_free(c->api);
    leader_free(c->leader);
    c->api = api_new();
    c->context.duty = c->leader = leader_new(&c->conf);
    leader_role(c->leader, &c->step, c->view, ++c->context.term, c->conf.host);
    for (size_t h = 0; h < c->n_hosts; h++)
        cluster_report(c, h);
}

static void reservations_survive_a_leader_change(void **state _unused_)
{
    static const char large[] = "{\"vcpus\":1,\"memory_mib\":262144,\"n_plus\":0}";
    static const char named[] = "{\"vcpus\":1,\"memory_mib\":262144,\"n_plus\":0,\"name\":\"a\"}";
    static const char release[] = "{\"reservation\":\"a\"}";
    for (size_t hosts = 4; hosts <= 40; hosts *= 10) { /* without and with the model */
        struct cluster *c = cluster_new(hosts, 3, 1, NULL);
        set_vms(c, 1, 0);
        set_vms(c, 2, 0);
        assert_int_equal(host_for(c, named), 1);
        change_leader(c);
        assert_int_equal(host_for(c, large), 2);
        change_leader(c);
        assert_int_equal(host_for(c, large), -1);
        assert_int_equal(cluster_post(c, "/v1/reservations/release", release)->status, 200);
        change_leader(c);
        assert_int_equal(cluster_post(c, "/v1/reservations/release", release)->status, 404);
        assert_int_equal(host_for(c, large), 1);
        cluster_wait(c, 60000);
        change_leader(c);
        assert_int_equal(host_for(c, large), 1);
        Skein__Reservation *const *stored;
        assert_int_equal(state_reservations(c->state, &stored), 1);
        cluster_free(c);
    }
}

static bool refuse_task(void *arg _unused_, enum task_kind kind _unused_, size_t n_vms _unused_,
                        task_work *work _unused_, void *input _unused_,
                        const struct task *task _unused_)
{
    return false; /* the work is then done at once */
}

static void policies_see_the_hosts_that_they_need(void **state _unused_)
{
    static const struct {
        const char *policy;
        long host;
        unsigned whole_runs;
    } cases[] = {
        {GUARD(READING_TRIGGER "function P.filter(_, _, h) return h.name ~= 'hv0007' end"), 9, 0},
        {GUARD(READING_TRIGGER "function P.filter() return false end"), -1, 1},
        {GUARD(READING_TRIGGER "function P.filter(c) return #c.hosts < 100 end"), -1, 1},
        {GUARD(READING_TRIGGER "function P.filter(_, _, h) return #h.neighbours < 19 end"), -1, 1},
        {GUARD("local n\nfunction P.trigger(c) n = #c.hosts return false end\n"
               "local function few() return n < 100 end\nfunction P.filter() return few() end"),
         -1, 1},
        {GUARD("function P.trigger(c) N = #c.hosts return false end\n"
               "function P.filter() return N < 100 end"),
         -1, 1},
        {ADVICE("return { max_moves = n }"), 7, 1},
        {ADVICE("if n < 100 then return {} end return { exclude = function(h) if h.name == "
                "'hv0007' then return reject('X', 'no') end end }"),
         9, 1},
        {ADVICE("return { exclude = function(h) if n > 100 and h.name == 'hv0007' then return "
                "reject('X', 'no') end end }"),
         9, 1},
        {ADVICE("assert(n > 100) return { max_moves = n }"), 7, 1},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct cluster *c = cluster_new(HOSTS, 3, 1, cases[i].policy);
        set_vms(c, 7, 0);
        set_vms(c, 9, 0);
        assert_int_equal(host_for(c, DRY_RUN), cases[i].host);
        assert_int_equal(c->whole_runs, cases[i].whole_runs);
        c->conf.tasks = &(struct task_runner){.turn_budget = 10, .start = refuse_task};
        assert_int_equal(host_for(c, DRY_RUN), cases[i].host); /* as with thousands of VMs */
        cluster_free(c);
    }
}

static void a_large_model_is_built_in_several_turns(void **state _unused_)
{
    struct cluster *c = cluster_new(250, 5, 1, NULL);
    c->conf.tasks = &(struct task_runner){.turn_budget = 10, .start = refuse_task};
    struct placement_model *pm = placement_model_new();
    const struct placement_source from = {leader_get_planning(c->leader), &c->step, c->view,
                                          c->state};
    struct model_base *base;
    struct err err;
    assert_int_equal(placement_model_get(pm, &from, &base, &err), -ERR_UNAVAILABLE);
    assert_ok(placement_model_get(pm, &from, &base, &err), &err);
    assert_int_equal(model_base_model(base)->n_vms, view_count_vms(from.view));
    placement_model_free(pm);
    cluster_free(c);
}

static void vms_of_different_sizes_share_no_objections(void **state _unused_)
{
    struct cluster *c = cluster_new(
        HOSTS, 3, 1,
        ADVICE(
            "return {} end function P.filter(_, vm, h) return vm.vcpus < 2 or h.name ~= 'hv0007'"));
    set_vms(c, 7, 0);
    set_vms(c, 9, 0);
    assert_int_equal(host_for(c, "{\"vcpus\":1,\"memory_mib\":1024,\"reserve_seconds\":0}"), 7);
    assert_int_equal(host_for(c, "{\"vcpus\":2,\"memory_mib\":1024,\"reserve_seconds\":0}"), 9);
    cluster_free(c);
}

static unsigned draw(struct cluster *c, unsigned n)
{
    return (unsigned)(step_random(&c->step) % n);
}

/* A policy with a random filter and a random limit. Some policies are guards, and some read the
 * whole cluster. */
static char *random_policy(uint64_t seed)
{
    struct buf text = {0};
    buf_addf(&text, "local P = policy { name = 'extra', api = 1, goal = 'balance', guards = %s }\n",
             seed % 2 == 0 ? "true" : "false");
    buf_adds(&text, READING_TRIGGER);
    buf_addf(&text, "function P.filter(c, vm, h) return (h.name:byte(6) + %s) %% %d ~= 0 end\n",
             seed % 5 == 0 ? "#c.hosts" : "vm.vcpus", 2 + (int)(seed * 7 % 4));
    buf_addf(&text, "function P.objective() return { limits = {{ of = 'cpu', max = %d }} } end\n",
             5 + (int)(seed * 37 % 60));
    buf_adds(&text, "return P");
    return buf_take(&text);
}

/* 500 snapshots: before each placement, one host changes and the earlier reservations remain. */
static void a_placement_does_what_its_dry_run_shows(void **state _unused_)
{
    int placed = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        _cleanup_(freep) char *policy = random_policy(seed);
        /* More than 32 hosts have a shortlist. */
        struct cluster *c = cluster_new(seed % 3 == 0 ? 36 : 3 + seed % 7, 3, 1, policy);
        c->rng = seed;
        c->names[0] = c->names[draw(c, 4)]; /* one shipped policy stays active */
        c->names[1] = "extra";
        c->conf.n_policies = 2;
        for (int i = 0; i < 25; i++) {
            size_t host = draw(c, (unsigned)c->n_hosts);
            c->hosts[host].celsius = 50 + (int)draw(c, 30);
            c->hosts[host].n_vms = draw(c, 4);
            cluster_report(c, host);
            cluster_wait(c, 1000); /* longer than the leader reuses a snapshot */
            unsigned vcpus = 1 + draw(c, 8);
            _cleanup_(freep) char *size =
                xasprintf("\"vcpus\":%u,\"memory_mib\":%u", vcpus, 4096U << draw(c, 5));
            _cleanup_(freep) char *dry = xasprintf("{%s,\"reserve_seconds\":0}", size);
            _cleanup_(freep) char *real = xasprintf("{%s}", size);
            long promised = host_for(c, dry);
            if (host_for(c, real) != promised)
                fail_msg("seed %d, placement %d: the dry run chose host %ld", (int)seed, i,
                         promised);
            placed += promised >= 0;
        }
        cluster_free(c);
    }
    assert_in_range(placed, 300, 500);
}

/* The objection to a new VM on host 7, which is otherwise empty, or "". To be freed. */
static char *objection(struct cluster *c, unsigned memory_percent)
{
    _cleanup_(freep) char *request = xasprintf(
        "{\"vcpus\":1,\"memory_mib\":%u,\"host\":\"hv0007\",\"n_plus\":0,\"reserve_seconds\":0}",
        262144 * memory_percent / 100);
    cluster_wait(c, 2000);
    const struct effect *e = cluster_place(c, request);
    _cleanup_json_ json_t *answer = json_loadb((const char *)e->data, e->len, 0, NULL);
    const json_t *ranked = json_array_get(json_at(answer, "ranking"), 0);
    if (ranked != NULL)
        return xstrdup(text_of(ranked, "drawback"));
    return xstrdup(text_of(json_array_get(json_at(answer, "rejected"), 0), "message"));
}

/* balance lowers its limit for memory from 90 to 85 % while a host is mildly short of memory. */
static void shipped_limits_hold_at_every_size(void **state _unused_)
{
    static const size_t sizes[] = {12, 32, 33, HOSTS};
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        struct cluster *c = cluster_new(sizes[i], 3, 1, NULL);
        set_vms(c, 7, 0);
        _cleanup_(freep) char *within = objection(c, 88), *memory = objection(c, 92);
        for (unsigned n = 0; n < 25; n++) /* 94 % of its memory */
            c->hosts[10].vms[n] = 5100 + n;
        set_vms(c, 10, 25);
        _cleanup_(freep) char *lowered = objection(c, 88);
        c->hosts[7].max_celsius = c->hosts[7].celsius + 5; /* balance keeps a margin of 8 °C */
        cluster_report(c, 7);
        _cleanup_(freep) char *warm = objection(c, 1);
        assert_string_equal(within, "");
        assert_non_null(strstr(memory, "would exceed its memory limit"));
        assert_non_null(strstr(lowered, "would exceed its memory limit"));
        assert_non_null(strstr(warm, "too warm"));
        cluster_free(c);
    }
}

static void guards_see_reserved_migrations(void **state _unused_)
{
    static const char guard[] =
        GUARD(READING_TRIGGER "function P.filter(_, _, h) return #h.vms == 0 end");
    for (size_t hosts = 12; hosts <= HOSTS; hosts *= 10) { /* without and with a shortlist */
        struct cluster *c = cluster_new(hosts, 3, 1, guard);
        _cleanup_(freep) char *request =
            xasprintf("{\"vm\":\"vm%u\",\"reserve_seconds\":30}", c->hosts[11].vms[2]);
        set_vms(c, 7, 0);
        set_vms(c, 9, 0);
        assert_int_equal(host_for(c, request), 7);
        assert_int_equal(host_for(c, request), 7);
        assert_int_equal(host_for(c, "{" SMALL_VM "}"), 9);
        assert_int_equal(host_for(c, DRY_RUN), -1);
        cluster_free(c);
    }
}

/* A rack has 20 hosts, so the guard rejects host 207. */
static void neighbours_need_only_their_racks(void **state _unused_)
{
    struct cluster *c = cluster_new(
        560, 3, 1,
        GUARD(READING_TRIGGER "function P.filter(_, _, h) return #h.neighbours == 19 and not "
                              "h.neighbours:any(function(n) return n.name == 'hv0219' end) end"));
    set_vms(c, 207, 0);
    set_vms(c, 309, 1);
    assert_int_equal(host_for(c, DRY_RUN), 309);
    assert_int_equal(c->partial_runs, 2);
    assert_int_equal(c->whole_runs, 0);
    cluster_free(c);
}

static void assert_same_model(const struct model *a, const struct model *b)
{
    assert_int_equal(a->n_hosts, b->n_hosts);
    assert_int_equal(a->n_vms, b->n_vms);
    for (int h = 0; h < a->n_hosts; h++) {
        assert_int_equal(a->hosts[h].state, b->hosts[h].state);
        assert_int_equal(a->hosts[h].cpu_class, b->hosts[h].cpu_class);
        assert_int_equal(a->hosts[h].storage[0].free_mib, b->hosts[h].storage[0].free_mib);
#define X(member, ...) assert_int_equal(a->hosts[h].member, b->hosts[h].member);
        HOST_METRICS(X)
#undef X
    }
    for (int v = 0; v < a->n_vms; v++) {
        assert_string_equal(a->vms[v].id, b->vms[v].id);
        assert_int_equal(a->vms[v].state, b->vms[v].state);
        assert_int_equal(a->vms[v].tags.n, b->vms[v].tags.n);
        if (a->vms[v].state != VM_RUNNING) /* of two shut-off copies, either may count */
            continue;
        assert_int_equal(a->vms[v].host, b->vms[v].host);
        assert_int_equal(a->vms[v].cpu_used_cores, b->vms[v].cpu_used_cores);
    }
}

/* VMs appear, vanish, stop, and are defined on two hosts. */
static void change_a_host(struct cluster *c)
{
    size_t index = step_random(&c->step) % c->n_hosts;
    struct cluster_host *h = &c->hosts[index];
    uint64_t choice = step_random(&c->step) % 5;
    unsigned number = (unsigned)(step_random(&c->step) % (4 * c->n_hosts));
    bool is_new = true;
    for (size_t i = 0; i < h->n_vms; i++)
        is_new = is_new && h->vms[i] != number;
    if (choice == 0 && h->n_vms > 0) {
        h->n_vms--;
    } else if (choice == 1 && is_new) { /* as a shut-off copy */
        h->vms[h->n_vms++] = number;
        h->n_stopped = h->n_vms;
    } else if (choice == 2) {
        h->closed = !h->closed;
    } else if (choice == 3) {
        h->n_stopped++;
    }
    cluster_report(c, index);
}

static void the_model_equals_a_snapshot(void **state _unused_)
{
    struct cluster *c = cluster_new(40, 3, 1, NULL);
    struct placement_model *pm = placement_model_new();
    const struct placement_source from = {leader_get_planning(c->leader), &c->step, c->view,
                                          c->state};
    for (int round = 0; round < 40; round++) {
        _cleanup_(model_freep) struct model *whole = NULL;
        _cleanup_(freep) char *text = NULL;
        struct model_base *base = NULL;
        struct err err = {0};
        size_t len = 0;
        for (int i = 0; i < 3; i++)
            change_a_host(c);
        assert_ok(placement_model_get(pm, &from, &base, &err), &err);
        _cleanup_(fleet_model_freep) struct fleet_model *fleet =
            planning_placement_fleet(leader_get_planning(c->leader), &c->step, c->view, c->state);
        assert_ok(snapshot_text(fleet, c->view, c->step.now, &text, &len, &err), &err);
        assert_ok(model_parse(text, len, &whole, &err), &err);
        assert_same_model(model_base_model(base), whole);
        cluster_wait(c, 1000);
    }
    placement_model_free(pm);
    cluster_free(c);
}

static void a_large_model_is_built_over_several_ticks(void **state _unused_)
{
    struct cluster *c = cluster_new(HOSTS, 12, 1, NULL);
    struct placement_model *pm = placement_model_new();
    const struct placement_source from = {leader_get_planning(c->leader), &c->step, c->view,
                                          c->state};
    placement_model_tick(pm, &from);
    assert_false(placement_model_lags(pm, &from, "hv0000"));
    assert_true(placement_model_lags(pm, &from, NULL));

    /* A VM moves from a host that has been read to one that has not. */
    struct cluster_host *first = &c->hosts[0], *last = &c->hosts[HOSTS - 1];
    last->vms[last->n_vms++] = first->vms[--first->n_vms];
    cluster_report(c, 0);
    cluster_report(c, HOSTS - 1);
    cluster_wait(c, 100);
    placement_model_tick(pm, &from);
    assert_false(placement_model_lags(pm, &from, NULL));

    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_placement_fleet(leader_get_planning(c->leader), &c->step, c->view, c->state);
    _cleanup_(model_freep) struct model *whole = NULL;
    struct model_base *base = NULL;
    struct err err = {0};
    assert_ok(model_from_fleet(fleet, &whole, &err), &err);
    assert_ok(placement_model_get(pm, &from, &base, &err), &err);
    assert_same_model(model_base_model(base), whole);
    placement_model_free(pm);
    cluster_free(c);
}

static void set_setting(struct cluster *c, const char *key, const char *value)
{
    _cleanup_(freep) char *command =
        xasprintf("{\"type\":\"config-set\",\"values\":{\"%s\":\"%s\"}}", key, value);
    cluster_command(c, command);
}

static void the_snapshot_text_is_canonical(void **state _unused_)
{
    struct cluster *c = cluster_new(200, 3, 1, NULL); /* several batches of VMs */
    _cleanup_json_ json_t *results =
        json_pack("{s:{s:I, s:{s:i}}}", EXTERNAL_PREFIX "vm.latency", "expires",
                  (json_int_t)INT64_MAX, "values", "vm599", 1500);
    c->conf.external = results;
    set_setting(c, "tag.vm.00000000-0000-4000-8000-000000000000/gpu", "yes");
    set_setting(c, "links.east.west.mbps", "100");
    assert_snapshot_text(c->view, c->state, &c->step, "\"external\":{\"latency\":1.5}");
    assert_snapshot_text(c->view, c->state, &c->step, "\"gpu\":\"yes\"");
    assert_snapshot_text(c->view, c->state, &c->step, "\"site_links\":[{");
    cluster_free(c);
    c = cluster_new(5, 3, 0, NULL);
    for (int minute = 0; minute < 130; minute++) {
        assert_snapshot_text(c->view, c->state, &c->step, "\"history\":");
        size_t h = step_random(&c->step) % c->n_hosts; /* the other hosts get gaps */
        c->hosts[h].celsius = minute % 7 * 10 - 11;
        cluster_report(c, h);
        cluster_wait(c, 60000);
    }
    cluster_free(c);
}

static void policies_share_a_snapshot(void **state _unused_)
{
    struct cluster *c = cluster_new(5, 3, 1, NULL);
    effects_clear(&c->out);
    needs_tick(leader_get_needs(c->leader), &c->step, c->view, c->state);
    assert_int_equal(c->out.n, c->conf.n_policies);
    for (size_t i = 0; i < c->out.n; i++) {
        const struct evaluation *e = c->out.items[i].evaluation,
                                *first = c->out.items[0].evaluation;
        assert_string_equal(e->policy, c->names[i]);
        assert_ptr_equal(e->snapshot, first->snapshot);
        assert_string_equal(e->snapshot_digest, first->snapshot_digest);
        assert_int_equal(e->seed, first->seed);
    }
    cluster_free(c);
}

static void a_modified_policy_reaches_the_worker(void **state _unused_)
{
    struct cluster *c = cluster_new(1, 3, 1, NULL);
    c->sources[1].source_len--;
    _cleanup_json_ json_t *policies =
        planning_placement_policies(leader_get_planning(c->leader), c->state);
    assert_int_equal(json_array_size(policies), c->conf.n_policies);
    for (size_t i = 0; i < json_array_size(policies); i++)
        assert_int_equal(json_object_get(json_array_get(policies, i), "source") != NULL, i == 1);
    cluster_free(c);
}

static void settings_reach_the_model(void **state _unused_)
{
    struct cluster *c = cluster_new(HOSTS, 3, 1, NULL);
    struct placement_model *pm = placement_model_new();
    const struct placement_source from = {leader_get_planning(c->leader), &c->step, c->view,
                                          c->state};
    struct model_base *base = NULL;
    struct err err = {0};
    assert_ok(placement_model_get(pm, &from, &base, &err), &err);
    set_setting(c, "tag.host.hv0005/gpu", "yes");
    assert_ok(placement_model_get(pm, &from, &base, &err), &err);
    assert_string_equal(model_tag(&model_base_model(base)->hosts[5].tags, "gpu"), "yes");
    set_setting(c, "sites.east.domains", "rack1");
    assert_ok(placement_model_get(pm, &from, &base, &err), &err);
    assert_null(model_base_model(base)->hosts[19].site);
    assert_string_equal(model_base_model(base)->hosts[20].site, "east");
    placement_model_free(pm);
    cluster_free(c);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_model_is_built_in_several_turns),
        cmocka_unit_test(a_change_counts_at_once),
        cmocka_unit_test(reservations_prevent_overbooking),
        cmocka_unit_test(hundreds_of_reservations_count),
        cmocka_unit_test(a_smaller_group_frees_the_rest),
        cmocka_unit_test(a_freed_model_is_built_again),
        cmocka_unit_test(spread_ha_keeps_the_reserve),
        cmocka_unit_test(reservations_survive_a_leader_change),
        cmocka_unit_test(policies_see_the_hosts_that_they_need),
        cmocka_unit_test(vms_of_different_sizes_share_no_objections),
        cmocka_unit_test(a_placement_does_what_its_dry_run_shows),
        cmocka_unit_test(shipped_limits_hold_at_every_size),
        cmocka_unit_test(guards_see_reserved_migrations),
        cmocka_unit_test(neighbours_need_only_their_racks),
        cmocka_unit_test(the_model_equals_a_snapshot),
        cmocka_unit_test(a_large_model_is_built_over_several_ticks),
        cmocka_unit_test(the_snapshot_text_is_canonical),
        cmocka_unit_test(policies_share_a_snapshot),
        cmocka_unit_test(a_modified_policy_reaches_the_worker),
        cmocka_unit_test(settings_reach_the_model),
    };
    worker_main_if_asked(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
