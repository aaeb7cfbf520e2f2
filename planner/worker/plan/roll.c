/* roll.c - the next hosts of a rolling update, and the forecast of all its waves.
 *
 * The hosts of a wave share a failure domain. With those hosts out, the drain policy must find a
 * host for every VM, n_plus must hold, and the voters must keep their quorum. VMs prefer updated
 * hosts (round.h), so only the VMs of the first hosts move twice. The hosts with the fewest VMs
 * therefore go first. The last host ends up empty, so it is the one that should sleep. */
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/model/drain_fallback.h"
#include "planner/core/plan/applied.h"
#include "planner/core/quorum.h"
#include "planner/core/round.h"
#include "planner/core/spare_hosts.h"
#include "planner/worker/evaluate/approval_groups.h"
#include "planner/worker/plan/planning_priv.h"

struct wave {
    json_t *hosts;    /* [NAME] */
    json_t *blocked;  /* why other hosts were skipped */
    json_t *moves;    /* the migrations, from planning_list_moves() */
    json_t *stopped;  /* VMs that a fallback stops, in the format of drain_list_blocked_vms() */
    json_t *woken;    /* [NAME] */
    json_t *cautions; /* from side_effects_put_cautions(); NULL if there are none */
    int64_t ms;
};

static void wave_done(struct wave *w)
{
    json_decref(w->hosts);
    json_decref(w->blocked);
    json_decref(w->moves);
    json_decref(w->stopped);
    json_decref(w->woken);
    json_decref(w->cautions);
    *w = (struct wave){0};
}

/* ---- one attempt ---- */

static void block_host(json_t *blocked, const char *host, const char *code, const char *message)
{
    json_array_append_new(blocked,
                          json_pack("{s:o, s:n, s:s, s:s}", "host", planning_sanitize_text(host),
                                    "vm", "code", code, "message", message));
}

/* Returns true if a quorum remains without these hosts. A cluster with only one or two voters is
 * allowed to take one voter down. */
static bool voters_remain(const struct model *m, const json_t *hosts)
{
    struct quorum_seats seats = {0};
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->voter != TRI_YES)
            continue;
        bool is_down = h->state == HOST_OFFLINE || h->state == HOST_STANDBY;
        if (json_list_contains(hosts, h->name))
            seats.n[SEAT_LEAVING]++;
        else if (is_down || h->state == HOST_MAINTENANCE)
            seats.n[SEAT_AWAY]++;
        else
            seats.n[SEAT_UP]++;
    }
    return seats.n[SEAT_LEAVING] == 0 || quorum_allows_short_absence(quorum_judge(seats));
}

static bool is_stopped(const json_t *vm)
{
    return drain_fallback_stops(text_at(vm, "fallback"));
}

static void block_for_reserve(json_t *blocked, const char *host, const struct plan_request *request,
                              const struct model *m)
{
    _cleanup_(freep) char *why = xasprintf(
        "without this host, the remaining hosts could not tolerate the failure of %lld more",
        (long long)m->limits.n_plus);
    block_host(blocked, host, "N_PLUS", why);
    if (request->n_plus > 0)
        json_object_set_new(json_array_get(blocked, json_array_size(blocked) - 1), "relax",
                            json_string("omit --n-plus, or lower it"));
}

/* Returns true if no host would be left for the VMs after n_plus failures. The N+k check fails only
 * occupied hosts, so it accepts any k while the VMs are packed onto a few hosts. */
static bool has_too_few_hosts(const struct model *m, const struct plan_request *request)
{
    int n_vms = 0;
    int64_t n_remaining = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        const struct model_host *host = &m->hosts[h];
        n_vms += round_count_running_vms(m, h);
        if (!json_list_contains(request->hosts, host->name) && host->state != HOST_OFFLINE)
            n_remaining++;
    }
    return request->n_plus > 0 && n_vms > 0 && n_remaining <= request->n_plus;
}

/* Returns what blocks the drain. VMs that a fallback stops are added to `stopped` instead. */
static json_t *obstacles_of(const struct plan_request *request, const struct drain *d,
                            json_t *stopped)
{
    const struct planner_result *r = d->e.result;
    const char *first = json_string_value(json_array_get(request->hosts, 0));
    _cleanup_json_ json_t *vms = drain_list_blocked_vms(request, d);
    json_t *blocked = json_array();
    bool lacks_reserve = r->n_plus_kept < MIN(r->n_plus, d->model->limits.n_plus);
    JSON_EACH (vm, vms) {
        if (is_stopped(vm))
            json_array_append(stopped, vm);
        else if (request->n_plus > 0 && json_path_equals(vm, "code", "N_PLUS"))
            lacks_reserve = true; /* the cause is the user's option, and not this VM */
        else
            json_array_append(blocked, vm);
    }
    if (lacks_reserve || has_too_few_hosts(d->model, request))
        block_for_reserve(blocked, first, request, d->model);
    if (!voters_remain(d->model, request->hosts))
        block_host(blocked, first, "VOTERS",
                   "without this host, the remaining voters would have no quorum");
    return blocked;
}

/* Plans the drain of these hosts together, as the leader will. */
static int try_hosts(const struct planning *p, json_t *hosts, struct wave *ret, struct err *err)
{
    const struct plan_request request = {.kind = PLAN_KIND_DRAIN,
                                         .hosts = hosts,
                                         .fallback = p->request->fallback,
                                         .fallbacks = p->request->fallbacks,
                                         .waiting = p->request->waiting,
                                         .n_plus = p->request->n_plus};
    _cleanup_(drain_done) struct drain d = {0};
    struct planning attempt = *p;
    attempt.request = &request;
    if (drain_evaluate_policy(&attempt, &d, err) < 0)
        return -(int)err->code;
    json_t *stopped = json_array();
    _cleanup_json_ json_t *effects = json_object();
    side_effects_put_cautions(effects, d.model, d.e.result);
    approval_groups_put_cautions(effects, &d.e);
    *ret = (struct wave){.hosts = json_incref(hosts),
                         .stopped = stopped,
                         .blocked = obstacles_of(&request, &d, stopped),
                         .moves = planning_list_moves(d.model, d.e.result),
                         .woken = drain_list_hosts_to_wake(&d),
                         .cautions = json_incref(json_object_get(effects, "cautions")),
                         .ms = MAX(d.e.result->makespan_ms, (int64_t)0)};
    return 0;
}

/* ---- a wave ---- */

static int by_vms(const void *a, const void *b, void *model)
{
    int p = *(const int *)a, q = *(const int *)b;
    int more = round_count_running_vms(model, p) - round_count_running_vms(model, q);
    return more != 0 ? more : p - q;
}

static void put_spare_host_last(const struct model *m, int *hosts, size_t n)
{
    _cleanup_(freep) bool *waits = xcalloc((size_t)m->n_hosts + 1, sizeof *waits);
    for (size_t i = 0; i < n; i++)
        waits[hosts[i]] = true;
    int spare = spare_hosts_find_best(m, waits);
    for (size_t i = 0; i + 1 < n; i++) {
        if (hosts[i] != spare)
            continue;
        hosts[i] = hosts[i + 1];
        hosts[i + 1] = spare;
    }
}

/* Lists the available waiting hosts and returns their number. Adds the others to `blocked`. */
static size_t line_up(const struct model *m, const json_t *waiting, json_t *blocked, int *ret)
{
    size_t n = 0;
    JSON_EACH (item, waiting) {
        const char *name = json_string_value(item);
        int h = model_find_host(m, name);
        enum host_state state = h != MODEL_NONE ? m->hosts[h].state : HOST_UNKNOWN;
        if (state == HOST_UP || state == HOST_CORDONED) {
            ret[n++] = h;
            continue;
        }
        _cleanup_(freep) char *why = xasprintf("it is %s", host_state_name(state));
        block_host(blocked, name, "HOST_STATE", why);
    }
    qsort_r(ret, n, sizeof *ret, by_vms, (void *)(uintptr_t)m);
    put_spare_host_last(m, ret, n);
    return n;
}

static int index_of_vm(const struct model *m, const json_t *move)
{
    return model_find_vm(m, text_or(move, "uuid", text_at(move, "vm")));
}

static bool stops_vm(const struct model *m, const struct wave *wave, const json_t *vm)
{
    JSON_EACH (stopped, wave->stopped)
        if (index_of_vm(m, stopped) == index_of_vm(m, vm))
            return true;
    return false;
}

/* Sets *ret if the larger wave stops a VM that keeps running if its new host has a turn of its own.
 * A fallback is for VMs that cannot migrate, and must not make room for a larger wave. */
static int stops_more_vms(const struct planning *p, const struct wave *wave, const char *host,
                          const struct wave *larger, bool *ret, struct err *err)
{
    _cleanup_json_ json_t *hosts = json_pack("[s]", host);
    _cleanup_(wave_done) struct wave alone = {0};
    if (json_array_size(larger->stopped) > 0 && try_hosts(p, hosts, &alone, err) < 0)
        return -(int)err->code;
    *ret = false;
    JSON_EACH (vm, larger->stopped)
        if (!stops_vm(p->model, wave, vm) && !stops_vm(p->model, &alone, vm))
            *ret = true;
    return 0;
}

/* Chooses the next hosts; wave->hosts is empty if none can be drained. Always call wave_done(). */
static int next_wave(const struct planning *p, struct wave *wave, struct err *err)
{
    const struct model *m = p->model;
    const json_t *waiting = p->request->waiting;
    _cleanup_(freep) int *line = xcalloc(json_array_size(waiting) + 1, sizeof *line);
    const struct model_host *first = NULL;
    size_t most = (size_t)MAX(p->request->parallel, 1);
    *wave = (struct wave){.hosts = json_array(), .blocked = json_array()};
    size_t n = line_up(m, waiting, wave->blocked, line);
    for (size_t i = 0; i < n && json_array_size(wave->hosts) < most; i++) {
        const struct model_host *h = &m->hosts[line[i]];
        if (first != NULL && first->failure_domain != h->failure_domain) /* interned */
            continue;
        _cleanup_json_ json_t *hosts = json_copy(wave->hosts);
        _cleanup_(wave_done) struct wave tried = {0};
        json_array_append_new(hosts, json_string(h->name));
        if (first != NULL && !voters_remain(m, hosts))
            continue;
        if (try_hosts(p, hosts, &tried, err) < 0)
            return -(int)err->code;
        if (json_array_size(tried.blocked) > 0 && first != NULL)
            break; /* the wave is as large as the capacity allows */
        if (json_array_size(tried.blocked) > 0) {
            json_array_extend(wave->blocked, tried.blocked);
            continue;
        }
        bool stops_more = false;
        if (first != NULL && stops_more_vms(p, wave, h->name, &tried, &stops_more, err) < 0)
            return -(int)err->code;
        if (stops_more)
            break;
        json_array_extend(tried.blocked, wave->blocked);
        wave_done(wave);
        *wave = tried;
        tried = (struct wave){0};
        if (first == NULL)
            first = h;
    }
    return 0;
}

static json_t *wave_json(const struct wave *w)
{
    return json_pack("{s:O, s:I, s:I}", "hosts", w->hosts, "moves",
                     (json_int_t)json_array_size(w->moves), "ms", (json_int_t)w->ms);
}

/* ---- all waves ---- */

static void shift_load(int64_t *from, int64_t *to, int64_t load)
{
    if (*from != QUANTITY_UNKNOWN)
        *from = MAX(*from - known_or_zero(load), 0);
    if (*to != QUANTITY_UNKNOWN)
        *to = sat_add(*to, known_or_zero(load));
}

/* Returns the predicted model after the wave. The result borrows only from `original`. */
static struct model *after_wave(const struct model *original, const struct model *before,
                                const struct wave *wave, msec now)
{
    _cleanup_(freep) int *at = xcalloc((size_t)before->n_vms + 1, sizeof *at);
    for (int v = 0; v < before->n_vms; v++)
        at[v] = before->vms[v].host;
    JSON_EACH (move, wave->moves)
        at[index_of_vm(before, move)] = model_find_host(before, text_at(move, "to"));
    struct model *m = applied_new(original, at);
    for (int h = 0; h < m->n_hosts; h++) {
        m->hosts[h].state = before->hosts[h].state;
        if (json_list_contains(wave->woken, m->hosts[h].name))
            m->hosts[h].state = HOST_UP;
    }
    for (int v = 0; v < m->n_vms; v++) {
        struct model_vm *vm = &m->vms[v];
        vm->home = at[v];
        vm->state = before->vms[v].state;
        vm->last_move = before->vms[v].last_move;
        vm->previous_host = before->vms[v].previous_host;
        if (at[v] != before->vms[v].host) {
            vm->last_move = now;
            vm->previous_host = m->hosts[before->vms[v].host].name;
        }
        if (at[v] == original->vms[v].host)
            continue;
        struct model_host *from = &m->hosts[original->vms[v].host], *to = &m->hosts[at[v]];
        shift_load(&from->used_cores, &to->used_cores, vm->cpu_used_cores);
        shift_load(&from->used_mib, &to->used_mib, vm->memory_used_mib);
    }
    JSON_EACH (item, wave->stopped)
        m->vms[index_of_vm(m, item)].state = VM_STOPPED;
    return m;
}

static void remove_names(json_t *list, const json_t *names)
{
    for (size_t i = json_array_size(list); i-- > 0;)
        if (json_list_contains(names, json_string_value(json_array_get(list, i))))
            json_array_remove(list, i);
}

static int count_vms(const struct model *m, const json_t *hosts)
{
    int n = 0;
    for (int h = 0; h < m->n_hosts; h++)
        if (json_list_contains(hosts, m->hosts[h].name))
            n += round_count_running_vms(m, h);
    return n;
}

/* Keeps one caution for each text, and names a VM that migrates twice only once. */
static void merge_cautions(json_t *all, const json_t *cautions)
{
    JSON_EACH (caution, cautions) {
        const json_t *same = json_find_object_by_string(all, "text", text_of(caution, "text"));
        if (same == NULL) {
            json_array_append(all, caution);
            continue;
        }
        json_t *vms = json_object_get(same, "vms");
        remove_names(vms, json_object_get(caution, "vms"));
        json_array_extend(vms, json_object_get(caution, "vms"));
    }
}

static int forecast(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *waves = json_array(), *stopped = json_array(), *cautions = json_array(),
                          *waiting = json_deep_copy(p->request->waiting);
    _cleanup_(model_freep) struct model *current = NULL;
    _cleanup_(wave_done) struct wave wave = {0};
    struct plan_request request = *p->request;
    struct planning rest = *p;
    json_int_t moves = 0, ms = 0;
    _cleanup_(model_freep) struct model *awake = planning_copy_model(p->model);
    for (struct model_host *h = awake->hosts; h < awake->hosts + awake->n_hosts; h++)
        if (h->state == HOST_STANDBY && json_list_contains(waiting, h->name))
            h->state = HOST_UP; /* a rolling update first wakes its hosts */
    rest.model = awake;
    request.waiting = waiting;
    rest.request = &request;
    for (;;) {
        if (next_wave(&rest, &wave, err) < 0)
            return -(int)err->code;
        if (json_array_size(wave.hosts) == 0)
            break;
        json_array_append_new(waves, wave_json(&wave));
        moves += (json_int_t)json_array_size(wave.moves);
        ms += wave.ms;
        json_array_extend(stopped, wave.stopped);
        merge_cautions(cautions, wave.cautions);
        struct model *next = after_wave(p->model, rest.model, &wave, planning_get_time(p));
        model_free(current);
        rest.model = current = next;
        remove_names(waiting, wave.hosts);
        wave_done(&wave);
    }
    *ret = planning_make_result_from_outcome(
        json_pack("{s:O, s:i, s:I, s:I, s:O, s:O, s:O}", "waves", waves, "vms",
                  count_vms(p->model, p->request->waiting), "moves", moves, "ms", ms, "blocked",
                  wave.blocked, "stopped", stopped, "cautions", cautions));
    return 0;
}

int planning_handle_rolling_update_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(wave_done) struct wave wave = {0};
    if (p->request->preview)
        return forecast(p, ret, err);
    if (next_wave(p, &wave, err) < 0)
        return -(int)err->code;
    json_t *outcome = wave_json(&wave);
    json_object_set(outcome, "blocked", wave.blocked);
    *ret = planning_make_result_from_outcome(outcome);
    return 0;
}
