/* replay_plans.c - plans carried out side by side, each one step after step. */
#include <string.h>

#include "planner/trace/planetlab_model.h"
#include "planner/trace/replay_parts.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define DAY 86400000
#define SHORT_STANDBY_MS 3600000

static const char *mover_text(const struct replay *r, int mover, const char *key)
{
    return json_string_value(json_object_get(json_array_get(r->movers, (size_t)mover), key));
}

static int mover_of(struct replay *r, const char *policy, const char *class)
{
    _cleanup_json_ json_t *mover = json_pack("{s:s?, s:s?}", "policy", policy, "class", class);
    size_t i = 0;
    while (i < json_array_size(r->movers) && !json_equal(json_array_get(r->movers, i), mover))
        i++;
    if (i == json_array_size(r->movers))
        json_array_append(r->movers, mover);
    return (int)i;
}

bool replay_runs_plan_of(const struct replay *r, const char *policy)
{
    for (size_t i = 0; i < r->n_acts; i++)
        if (text_is(mover_text(r, r->acts[i].mover, "policy"), policy))
            return true;
    return false;
}

/* ---- one action ---- */

static bool act_new(const struct replay *r, const struct plan_action *a, int mover,
                    struct fleet_act *ret)
{
    *ret = (struct fleet_act){
        .type = a->type, .mover = mover, .step = a->step, .vm = -1, .from = -1, .ends = -1};
    ret->is_final = a->is_final;
    if (a->type == PLAN_STANDBY || a->type == PLAN_WAKE) {
        ret->to = fleet_host_named(r, a->host);
        ret->takes = a->type == PLAN_WAKE && ret->to >= 0 ? r->hosts[ret->to].wake_ms : 0;
        return ret->to >= 0;
    }
    ret->vm = fleet_vm_named(r, a->uuid, a->vm);
    ret->from = fleet_host_named(r, a->from);
    ret->to = fleet_host_named(r, a->to);
    ret->takes = MAX(a->estimate.ms, (msec)1);
    if (ret->vm < 0 || ret->to < 0)
        return false;
    ret->copies_disks = a->how.storage != MIGRATE_STORAGE_NONE;
    ret->is_offline = !r->vms[ret->vm].is_active;
    /* The trace itself shows what became of the VMs of a drain. */
    if (a->type == PLAN_SHUTDOWN || a->type == PLAN_START)
        return !text_is(mover_text(r, mover, "class"), "drain");
    return a->type == PLAN_MIGRATE;
}

/* Memory of the VMs that run on the host or are on their way to it. */
static double committed_mib(const struct replay *r, int host)
{
    double sum = 0;
    for (int v = 0; v < r->t->n_vms; v++)
        sum += r->vms[v].host == host && r->vms[v].is_active ? r->vms[v].memory_mib : 0;
    for (const struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++)
        sum +=
            a->type == PLAN_MIGRATE && a->ends >= 0 && a->to == host ? r->vms[a->vm].memory_mib : 0;
    return sum;
}

/* The agents' own check before an action. Only a change since the plan can make it fail. */
static bool is_admitted(const struct replay *r, const struct fleet_act *a)
{
    const struct fleet_host *to = &r->hosts[a->to];
    if (fleet_is_offline(r, a->to) || (a->from >= 0 && fleet_is_offline(r, a->from)))
        return false;
    if (!r->overlapped || a->type == PLAN_WAKE)
        return true;
    if (a->type == PLAN_STANDBY)
        return committed_mib(r, a->to) == 0;
    const struct fleet_vm *vm = &r->vms[a->vm];
    if (a->type == PLAN_SHUTDOWN)
        return !vm->moving;
    if (a->is_offline)
        return !vm->is_active && to->power == FLEET_ON;
    return vm->is_active && !vm->moving && vm->host == a->from && to->power == FLEET_ON &&
           committed_mib(r, a->to) + vm->memory_mib <= to->capacity_mib;
}

static void log_standby(struct replay *r, int host, bool begins)
{
    if (begins) {
        ARRAY_APPEND(r->standbys, r->n_standbys, r->cap_standbys,
                     (struct replay_standby){.host = host, .from = r->now});
        return;
    }
    for (size_t i = r->n_standbys; i-- > 0;) {
        if (r->standbys[i].host == host) {
            r->standbys[i].until = r->now;
            return;
        }
    }
}

void fleet_change_power(struct replay *r, struct fleet_host *h, enum fleet_power power,
                        const char *policy)
{
    if (h->power == power || (power == FLEET_WAKING && h->power == FLEET_ON))
        return; /* another plan has already made this change */
    if (h->power_day != r->now / DAY)
        h->power_changes = 0;
    h->power_day = r->now / DAY;
    h->power_changes++;
    h->power = power;
    log_standby(r, (int)(h - r->hosts), power == FLEET_STANDBY);
    struct replay_power_change change = {.at = r->now,
                                         .type = power == FLEET_STANDBY ? PLAN_STANDBY : PLAN_WAKE,
                                         .host = (int)(h - r->hosts),
                                         .policy = policy};
    ARRAY_APPEND(r->power_changes, r->n_power_changes, r->cap_power_changes, change);
    if (power == FLEET_WAKING) {
        h->woken_before = h->woken_at;
        h->woken_at = r->now;
    }
    r->totals.wakes += power == FLEET_WAKING;
    r->totals.most_power_changes = MAX(r->totals.most_power_changes, h->power_changes);
}

static void note_power_policy(struct replay *r, const struct fleet_act *a)
{
    struct fleet_host *h = &r->hosts[a->to];
    const char *policy = or_empty(mover_text(r, a->mover, "policy"));
    json_t *power = json_object_get(h->doc, "power");
    if (a->type == PLAN_STANDBY) {
        h->standby_at = r->now;
        h->standby_by = policy;
        json_object_set_new(power, "standby_by", json_string(policy));
        return;
    }
    json_object_del(power, "standby_by");
    bool is_short = h->standby_at > 0 && r->now - h->standby_at <= SHORT_STANDBY_MS;
    /* The replay may have begun just before the policy's own window closes. */
    bool ends_own_window = text_is(h->standby_by, policy) && h->woken_at == 0;
    if (h->power == FLEET_STANDBY && is_short && !ends_own_window) {
        h->undone.of = h->standby_by;
        h->undone.by = policy;
    }
}

static void act_begin(struct replay *r, struct fleet_act *a)
{
    if (r->t->cloudsim && a->type == PLAN_MIGRATE) /* however many share the link */
        a->takes = (msec)planetlab_vm(a->vm, r->t->n_vms)->mb * PLANETLAB_MS_PER_MB;
    a->ends = r->now + a->takes;
    const char *policy = mover_text(r, a->mover, "policy");
    if (a->vm < 0)
        note_power_policy(r, a);
    if (a->type == PLAN_STANDBY)
        fleet_change_power(r, &r->hosts[a->to], FLEET_STANDBY, policy);
    else if (a->type == PLAN_WAKE)
        fleet_change_power(r, &r->hosts[a->to], FLEET_WAKING, policy);
    else if (a->type == PLAN_SHUTDOWN)
        fleet_stop_vm(r, &r->vms[a->vm], policy, a->is_final);
    else if (a->type == PLAN_START)
        fleet_start_vm(r, &r->vms[a->vm], policy);
    else if (!a->is_offline)
        r->vms[a->vm].moving = true;
}

static void vm_arrived(struct replay *r, const struct fleet_act *a)
{
    int v = a->vm, to = a->to;
    struct fleet_vm *vm = &r->vms[v];
    ARRAY_RESERVE(r->log, r->cap_log, r->n_log + 1);
    bool back = to == vm->left && r->now - vm->last_move < DAY;
    const char *name = json_string_value(json_object_get(vm->doc, "name"));
    r->log[r->n_log++] = (struct replay_move){.at = r->now,
                                              .vm = v,
                                              .from = vm->host,
                                              .to = to,
                                              .vm_name = name != NULL ? name : fleet_vm_id(r, v),
                                              .policy = mover_text(r, a->mover, "policy"),
                                              .mib = vm->memory_mib,
                                              .reverses = back,
                                              .mover = a->mover};
    double used_mib = vm->is_active ? vm->used_mib : 0;
    if (vm->host >= 0)
        r->hosts[vm->host].used_mib -= used_mib;
    r->hosts[to].used_mib += used_mib;
    r->totals.moved_mib += vm->memory_mib;
    r->totals.pingpongs += back;
    r->totals.migrations++;
    vm->moves_24h =
        vm->last_move != QUANTITY_UNKNOWN && r->now - vm->last_move < DAY ? vm->moves_24h + 1 : 1;
    vm->left = vm->host;
    vm->host = to;
    vm->last_move = r->now;
    vm->moving = false;
    r->moves++;
}

/* ---- plans ---- */

/* Actions that have begun run to their end. */
static void cancel_plan(struct replay *r, int mover)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->n_acts; i++)
        if (r->acts[i].mover != mover || r->acts[i].ends >= 0)
            r->acts[kept++] = r->acts[i];
    r->n_acts = kept;
}

/* Steps are barriers: the next one's actions begin when the step before has ended. */
static void begin_next_step(struct replay *r, int mover)
{
    int step = -1;
    bool refused = false;
    for (size_t i = 0; i < r->n_acts; i++) {
        if (r->acts[i].mover == mover && r->acts[i].ends >= 0)
            return;
        if (r->acts[i].mover == mover && step < 0)
            step = r->acts[i].step;
    }
    for (struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++) {
        if (a->mover != mover || a->step != step)
            continue;
        if (is_admitted(r, a))
            act_begin(r, a);
        else
            refused = true;
    }
    if (refused)
        cancel_plan(r, mover);
}

void fleet_end_due(struct replay *r)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->n_acts; i++) {
        struct fleet_act a = r->acts[i];
        if (a.ends < 0 || a.ends > r->now) {
            r->acts[kept++] = a;
            continue;
        }
        if (a.type == PLAN_MIGRATE)
            fleet_copy_disks(r, &a);
        if (a.type == PLAN_WAKE)
            r->hosts[a.to].power = FLEET_ON;
        else if (a.type == PLAN_MIGRATE && a.is_offline)
            r->vms[a.vm].host = a.to;
        else if (a.type == PLAN_MIGRATE)
            vm_arrived(r, &a);
    }
    r->n_acts = kept;
    for (size_t mover = 0; mover < json_array_size(r->movers); mover++)
        begin_next_step(r, (int)mover);
}

static bool optimises(const struct replay *r, int mover)
{
    const char *class = mover_text(r, mover, "class");
    return class == NULL || strcmp(class, "optimise") == 0;
}

static bool contradicts(const struct fleet_act *a, const struct fleet_act *b)
{
    if (a->type == PLAN_MIGRATE && b->type == PLAN_MIGRATE)
        return a->vm == b->vm || a->from == b->to || a->to == b->from;
    if (a->vm >= 0 || b->vm >= 0)
        return a->vm == b->vm;
    return a->type == b->type && a->to == b->to;
}

/* A plan under way that contradicts these actions, or -1. */
static int find_rival(const struct replay *r, const struct fleet_act *acts, size_t n,
                      bool cancellable)
{
    for (const struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++)
        for (size_t i = 0; i < n; i++)
            if (contradicts(a, &acts[i]) &&
                (!cancellable || (a->ends < 0 && optimises(r, a->mover))))
                return a->mover;
    return -1;
}

bool replay_begin(struct replay *r, const struct plan_doc *plan)
{
    int mover = mover_of(r, plan->policy_name, plan->class);
    _cleanup_(freep) struct fleet_act *acts = xcalloc((size_t)plan->n_actions + 1, sizeof *acts);
    size_t n = 0;
    for (int i = 0; i < plan->n_actions; i++)
        n += act_new(r, &plan->actions[i], mover, &acts[n]);
    for (size_t i = 0; i < n; i++)
        acts[i].saves_power = json_is_true(json_object_get(plan->body, "saves_power"));
    if (n == 0 || (optimises(r, mover) && find_rival(r, acts, n, false) >= 0))
        return false;
    for (int rival; (rival = find_rival(r, acts, n, true)) >= 0;)
        cancel_plan(r, rival);
    r->overlapped = replay_busy(r);
    r->acts = xrealloc(r->acts, r->n_acts + n, sizeof *r->acts);
    memcpy(r->acts + r->n_acts, acts, n * sizeof *acts);
    r->n_acts += n;
    begin_next_step(r, mover);
    return true;
}

void replay_begin_moves(struct replay *r, const struct replay_move *moves, size_t n)
{
    REQUIRE(r->t->cloudsim && !replay_busy(r));
    int mover = mover_of(r, NULL, NULL);
    r->acts = xrealloc(r->acts, n + 1, sizeof *r->acts);
    for (size_t i = 0; i < n; i++)
        r->acts[r->n_acts++] = (struct fleet_act){.type = PLAN_MIGRATE,
                                                  .mover = mover,
                                                  .vm = moves[i].vm,
                                                  .from = -1,
                                                  .to = moves[i].to,
                                                  .ends = -1};
    begin_next_step(r, mover);
}
