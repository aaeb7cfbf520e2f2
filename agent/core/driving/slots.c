#include "agent/core/driving/slots.h"

#include "agent/core/driving/drive_pass.h"
#include "agent/core/driving/facts.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/concurrency.h"
#include "planner/core/plan/predict.h"

/* With more migrations on one link, flushing a socket can take longer than the downtime limit. */
#define LINK_SHARING_MAX 5

/* Migrations that count against the limits: those with a committed or proposed permit. */
struct places {
    unsigned total, out, in;
    unsigned own;       /* migrations of the same plan */
    unsigned ending;    /* outgoing migrations that will end before a new one can send data */
    unsigned preparing; /* outgoing migrations in the first half of their preparation */
};

bool slots_is_held_by(struct driver *driver, const struct plan *p, const struct plan_item *item)
{
    if (item->move->type != PLAN_MIGRATE || !plan_item_live(item))
        return false;
    if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_UNKNOWN)
        return true;
    const struct run *run = driver_find_run(driver, p->body->id, item->move->id);
    return run == NULL || !run->has_left_link;
}

/* QEMU reports a disk copy in bursts of 16 MiB, so the estimate decides for a short migration. The
 * next migration starts after a third of the estimate, or after half if copies share the link. An
 * earlier start would make the migrations end together, which lengthens their downtimes. */
static bool is_ending(const struct plan_move *m, const Skein__Progress *p)
{
    msec divisor = MIGRATION_COPYING(m->how.concurrent) > 1 ? 2 : 3;
    if (p == NULL)
        return false;
    /* Only QEMU reports an iteration. Before its job, the source sends the disks by difference. */
    bool is_mirrored = m->how.storage != MIGRATE_STORAGE_NONE && p->has_iteration;
    if (is_mirrored && m->estimate_ms <= 3 * MIGRATION_PREPARATION_MS)
        return p->total_mib > 0 && (msec)p->elapsed_ms >= m->estimate_ms / divisor;
    /* A busy VM still resends pages after this round, and resends more on a shared link. */
    bool is_busy = m->how.concurrent == 2 && m->estimate_mib > p->total_mib;
    double lead_ms = is_busy ? MIGRATION_PREPARATION_MS / 2.0 : MIGRATION_PREPARATION_MS;
    return p->remaining_mib < p->total_mib &&
           (double)p->elapsed_ms * (double)p->remaining_mib <=
               lead_ms * (double)(p->total_mib - p->remaining_mib);
}

static bool is_preparing(const struct drive *v, const Skein__Permit *permit,
                         const Skein__Progress *p)
{
    return (p == NULL || p->total_mib == 0) && permit != NULL &&
           is_within(v->s->now.wall, (msec)permit->issued_at_ms, PREDICT_PREPARATION_CPU_MS / 2);
}

static struct places count_places(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    struct places n = {0};
    for (size_t i = 0; i < v->pass->n_live; i++) {
        const struct plan *p = v->pass->live[i].plan;
        const struct plan_item *item = v->pass->live[i].item;
        if (!slots_is_held_by(v->driver, p, item))
            continue;
        n.total++;
        n.own += p == v->p;
        if (strcmp(item->move->from, m->from) == 0) {
            const Skein__Progress *progress =
                driver_progress_of(v->driver, p->body->id, item->move->id);
            n.out++;
            n.ending += is_ending(item->move, progress);
            n.preparing += is_preparing(v, item->permit, progress);
        }
        n.in += strcmp(item->move->to, m->to) == 0 && !driver_shares_shaper(item->move, m);
    }
    char own_prefix[LEADER_KEY_SIZE];
    term_action_key(own_prefix, v->p->body->id, "");
    for (size_t i = 0; i < v->driver->term->n_proposals; i++) {
        const struct proposal *p = &v->driver->term->proposals[i];
        n.total += p->out[0] != '\0';
        n.own += p->out[0] != '\0' && starts_with(p->key, own_prefix);
        n.out += strcmp(p->out, m->from) == 0;
        n.preparing += strcmp(p->out, m->from) == 0;
        n.in += strcmp(p->in, m->to) == 0;
    }
    return n;
}

/* Has it had a permit in a plan that is carried out? Then its arrival is counted, or over. */
static bool is_moved_by_plan(const struct drive *v, const char *uuid)
{
    const struct plan_move vm = {.type = PLAN_MIGRATE, .uuid = (char *)uuid};
    FOR_EACH_PLAN (p, v->state) {
        if (!plan_state_running(p->state))
            continue;
        for (const struct plan_move *m = NULL;
             (m = plan_body_next_of_subject(p->body, &vm, m)) != NULL;)
            if (p->items[m - p->body->moves].permit != NULL)
                return true;
    }
    return false;
}

/* VMs that somebody moves to that host past Skein, and away from that other one (NULL: from any):
 * they take its link as any other. */
static unsigned moved_by_hand(const struct drive *v, const struct view_host *to, const char *from)
{
    unsigned n = 0;
    for (size_t i = 0; to != NULL && i < to->n_incoming; i++) {
        const Skein__VmDetail *vm = to->incoming[i];
        if (from != NULL &&
            reports_has_vm(view_find(v->view, from), v->s, vm->uuid, REPORTS_ANY_TIME) == TRI_NO)
            continue;
        n += !is_moved_by_plan(v, vm->uuid);
    }
    return n;
}

/* Only the destination shows such a migration. The source reports the VM as running. The last
 * report of a failed destination would show its incoming VMs forever. */
static unsigned departures_by_hand(const struct drive *v)
{
    unsigned n = 0;
    FOR_EACH_VIEW_HOST (host, v->view)
        if (host->n_incoming > 0 && strcmp(host->name, v->i->move->from) != 0 &&
            facts_hypervisor_works(v, host->name))
            n += moved_by_hand(v, host, v->i->move->from);
    return n;
}

/* Do these hosts belong to one drain? */
static bool same_drain(const struct drive *v, const char *host, const Skein__HostAdmin *drain)
{
    const Skein__HostAdmin *r = admin_host(state_admin(v->state), host);
    return r != NULL && text_is(r->drain, drain->drain);
}

/* A drain's own bound on moves at once, over all of its hosts. */
static bool drain_has_room(const struct drive *v)
{
    const Skein__HostAdmin *drain = admin_host(state_admin(v->state), v->i->move->from);
    if (drain == NULL || !drain->has_concurrency || drain->drain == NULL)
        return true;
    if (v->pass->priority < work_get(WORK_DRAIN)->priority)
        return true;
    unsigned live = 0;
    for (size_t i = 0; i < v->pass->n_live; i++) {
        const struct live_action *other = &v->pass->live[i];
        live += slots_is_held_by(v->driver, other->plan, other->item) &&
                same_drain(v, other->item->move->from, drain);
    }
    for (size_t i = 0; i < v->driver->term->n_proposals; i++)
        live += v->driver->term->proposals[i].out[0] != '\0' &&
                same_drain(v, v->driver->term->proposals[i].out, drain);
    return live < drain->concurrency;
}

/* Booting guests compete for the host's CPUs and storage. The plan lists its starts by priority,
 * so the important VMs take the free places first. */
static bool start_has_room(const struct drive *v)
{
    return json_integer_value(json_object_get(v->pass->starting, v->i->move->to)) < STARTS_PER_HOST;
}

/* Returns true if a migration of similar size has left the same host in this step, and has taken so
 * little time that the link cannot be the bottleneck. */
static bool is_known_to_be_short(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    for (const struct plan_item *o = v->p->items; o < v->p->items + v->p->body->n_moves; o++)
        if (plan_item_state(o) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
            o->move->step == m->step && strcmp(o->move->from, m->from) == 0 &&
            m->estimate_mib / 2 <= o->move->estimate_mib &&
            o->report->ended_at_ms - o->report->started_at_ms < MIGRATION_PREPARATION_MS)
            return true;
    return false;
}

/* Returns true if the step may start another migration. Preparing a migration occupies a CPU core,
 * so an idle source starts one for each core. Batches of half that size follow twice as often,
 * because the link would idle if all migrations were in the same phase. */
static bool rolling_step_has_room(const struct drive *v, struct places n)
{
    unsigned slots = v->i->move->how.concurrent;
    const struct view_host *from = view_find(v->view, v->i->move->from);
    unsigned cores = from != NULL && from->summary != NULL ? from->summary->cores : 0;
    unsigned batch = n.out > n.preparing ? (cores + 1) / 2 : cores;
    if (n.own >= slots) /* other plans count only against the cluster's limit */
        return false;
    bool is_link_full = n.out >= LINK_SHARING_MAX || n.out - n.ending >= MIGRATION_COPYING(slots);
    bool is_cpu_busy = cores > 0 && n.preparing >= batch;
    return (!is_link_full && !is_cpu_busy) || is_known_to_be_short(v);
}

static const char OUTFLOW_LIMIT[] =
    "limits.outflow_per_host, because other VMs are leaving its host";
static const char INFLOW_LIMIT[] =
    "limits.inflow_per_host, because other VMs are migrating to its destination";
static const char TOTAL_LIMIT[] = "limits.total, because other VMs are migrating";
static const char LINK_LIMIT[] = "the budget or time window of the link between the sites";

static bool is_wanted_by_urgent_work(const struct drive *v, const json_t *claims, const char *name)
{
    const json_t *priority = json_object_get(claims, name);
    return priority != NULL && json_integer_value(priority) < v->pass->priority;
}

static void claim_slot(const struct drive *v, json_t *claims, const char *name)
{
    if (json_object_get(claims, name) == NULL) /* more urgent plans have had their turn */
        json_object_set_new(claims, name, json_integer(v->pass->priority));
}

/* A drain may have higher limits than a more urgent plan. It would then take every slot that
 * becomes free, and the urgent plan would never get below its own limit. A migration needs a slot
 * on both hosts and on the link at once, so it also claims the last free slot of each of them. */
void slots_claim_next(const struct drive *v, const char *limit)
{
    if (limit == TOTAL_LIMIT)
        v->driver->slot_priority = MIN(v->driver->slot_priority, v->pass->priority);
    if (limit != OUTFLOW_LIMIT && limit != INFLOW_LIMIT && limit != LINK_LIMIT)
        return;
    const struct node_conf *c = v->driver->term->conf;
    const struct plan_move *m = v->i->move;
    struct places n = count_places(v);
    if (limit == OUTFLOW_LIMIT ||
        n.out + 1 >= concurrency_effective_limit(c, c->limit_outflow, &m->how))
        claim_slot(v, v->driver->full_sources, m->from);
    if (limit == INFLOW_LIMIT ||
        n.in + 1 >= concurrency_effective_limit(c, c->limit_inflow, &m->how))
        claim_slot(v, v->driver->full_destinations, m->to);
    _cleanup_(freep) char *link = driver_name_link(v);
    if (link != NULL)
        claim_slot(v, v->driver->full_links, link);
}

static bool must_yield_slot(const struct drive *v)
{
    const struct driver *driver = v->driver;
    if (v->pass->priority > driver->slot_priority)
        return true;
    if (is_wanted_by_urgent_work(v, driver->full_sources, v->i->move->from) ||
        is_wanted_by_urgent_work(v, driver->full_destinations, v->i->move->to))
        return true;
    _cleanup_(freep) char *link = driver_name_link(v);
    return link != NULL && is_wanted_by_urgent_work(v, driver->full_links, link);
}

/* The voters cannot change while a permit is valid. Starts, wake-ups and the power actions of an
 * emergency are too urgent to wait for that. */
static bool awaits_voter_change(const struct drive *v)
{
    const struct term *term = v->driver->term;
    if (term->permits_held_for_group != term->conf->group.number)
        return false;
    if (v->s->now.mono >= term->permits_held_until)
        return false;
    enum plan_action_type type = v->i->move->type;
    if (type == PLAN_MIGRATE)
        return true;
    return type != PLAN_START && type != PLAN_WAKE && !v->p->body->emergency;
}

static bool involves_host(const struct plan_move *m, const char *host)
{
    return strcmp(m->from, host) == 0 || strcmp(m->to, host) == 0;
}

/* A host sends one prepared copy at a time and receives one, in the order of their plans. */
static const char *find_limit_of_preparation(const struct drive *v)
{
    const struct plan_move *own = v->i->move;
    bool is_older = true;
    for (struct running_cursor at = {0}; state_next_running_item(v->state, &at);) {
        const struct plan_move *m = at.item->move;
        if (at.item == v->i) {
            is_older = false;
            continue;
        }
        bool is_live = plan_item_live(at.item);
        if (m->type != PLAN_PREPARE_COPY) {
            if (is_live && (involves_host(m, own->from) || involves_host(m, own->to)))
                return "other work on its hosts, which goes before a copy in the background";
            continue;
        }
        bool is_next = is_older && at.plan->state == SKEIN__PLAN_STATE__PLAN_ONGOING &&
                       plan_item_state(at.item) == SKEIN__ACTION_STATE__ACTION_PENDING;
        bool shares_end = strcmp(m->from, own->from) == 0 || strcmp(m->to, own->to) == 0;
        if ((is_live || is_next) && shares_end)
            return "another copy, because a host prepares one at a time";
    }
    return NULL;
}

const char *slots_find_limit(const struct drive *v)
{
    if (v->i->move->type == PLAN_START && !start_has_room(v))
        return "the limit of concurrent starts on its host";
    if (v->i->move->type == PLAN_START &&
        v->pass->n_unconfirmed_starts >= v->pass->unconfirmed_starts_max)
        return "the limit of starts that the voters handle at a time";
    if (awaits_voter_change(v))
        return "the replacement of a voter";
    if (v->i->move->type == PLAN_PREPARE_COPY)
        return find_limit_of_preparation(v);
    if (v->i->move->type != PLAN_MIGRATE) /* no link is taken */
        return NULL;
    const struct node_conf *c = v->driver->term->conf;
    const struct migration_choice *how = &v->i->move->how;
    if (must_yield_slot(v))
        return "a more urgent plan, which gets the next migration slot";
    struct places n = count_places(v);
    if (!drain_has_room(v) || (how->concurrent > 0 && !rolling_step_has_room(v, n)))
        return "the concurrency of its drain or step";
    if (!driver_link_has_room(v))
        return LINK_LIMIT;
    if (n.out + departures_by_hand(v) >= concurrency_effective_limit(c, c->limit_outflow, how))
        return OUTFLOW_LIMIT;
    n.in += moved_by_hand(v, view_find(v->view, v->i->move->to), NULL);
    if (n.in >= concurrency_effective_limit(c, c->limit_inflow, how))
        return INFLOW_LIMIT;
    if (n.total >= concurrency_effective_limit(c, c->limit_total, how))
        return TOTAL_LIMIT;
    return NULL;
}
