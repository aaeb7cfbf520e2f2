#include "agent/core/saving/proposal.h"

#include "agent/core/saving/local_disks.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/spare_order.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define POWER_CYCLE_MS 300000 /* assumed for a server that has never been woken */

struct installation saving_plan_installation(const struct saving_proposal *p, int voters)
{
    return (struct installation){.voters = voters,
                                 .witnesses =
                                     MAX(p->facts->voters - installed_count_voters(p->model), 0),
                                 .repeats_tests = true,
                                 .reserve_sleeps = sleeping_reserve_is_requested(p->params)};
}

static struct installation plan_with_fewest_voters(const struct saving_proposal *p)
{
    return saving_plan_installation(p, MIN(p->facts->voters, INSTALLED_VOTERS));
}

static void add_param(struct saving_proposal *p, const char *name, const char *value)
{
    json_put_string(p->params, name, value);
    json_put_string(p->added_params, name, value);
}

/* A policy that already acts by itself keeps its time zone, even if that is the default. */
static void choose_params(struct saving_proposal *p)
{
    const struct saving_facts *f = p->facts;
    const char *zone = text_at(f->request, "default_zone");
    bool has_zone = f->is_automatic || json_at(f->active_params, "zone") != NULL ||
                    json_at(f->request, "params.zone") != NULL;
    p->params = json_pack("{s:s, s:s, s:s}", "from", "22:00", "to", "05:30", "zone", "UTC");
    json_object_update(p->params, json_unconst(f->active_params));
    json_object_update(p->params, json_at(f->request, "params"));
    if (!has_zone && zone != NULL)
        add_param(p, "zone", zone);
    p->model->limits.n_plus =
        json_is_number(json_at(p->params, "n_plus")) ? number_at(p->params, "n_plus") : 1;
}

/* ---- obstacles that the changes remove or add ---- */

/* The test's own drain is no obstacle. The leader checks the others before a standby. */
static void assume_end_of_interrupted_tests(const struct saving_proposal *p)
{
    for (struct model_host *h = p->model->hosts; h < p->model->hosts + p->model->n_hosts; h++) {
        if (!json_list_contains(p->facts->interrupted, h->name))
            continue;
        h->state = HOST_UP;
        h->reserve_obstacle = NULL;
    }
}

/* While a voter is in standby, every other voter has an obstacle. A preferred one loses it when
 * that voter wakes. */
static void assume_sleeping_voter_wakes(struct model *m)
{
    bool can_be_replaced = false;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->voter == TRI_YES && h->state == HOST_STANDBY &&
            !text_is(model_tag(&h->tags, "standby"), "keep"))
            can_be_replaced = true;
    if (!can_be_replaced)
        return;
    for (struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->voter == TRI_YES && h->state == HOST_UP && spare_order_host_is_chosen(h))
            h->reserve_obstacle = NULL;
}

/* Another voter can sleep in its place. */
static void keep_connected_voter_awake(struct saving_proposal *p)
{
    int host = model_find_host(p->model, text_of(p->facts->request, "connected_to"));
    if (host == MODEL_NONE)
        return;
    struct model_host *h = &p->model->hosts[host];
    if (h->voter != TRI_YES || h->can_wake == TRI_YES || h->reserve_obstacle != NULL)
        return;
    h->reserve_obstacle = "this command is connected to it";
    p->connected = h;
}

/* ---- the choices ---- */

/* Without a host that has no vote, only a sleeping reserve saves anything. */
static void propose_reserve(struct saving_proposal *p)
{
    const struct model *m = p->model;
    if (json_at(p->facts->request, "params.reserve") != NULL ||
        sleeping_reserve_is_requested(p->params))
        return;
    if (m->n_hosts > INSTALLED_VOTERS || installed_count_voters(m) < m->n_hosts)
        return;
    p->proposes_reserve = true;
    add_param(p, "reserve", SLEEPING_RESERVE_VALUE);
}

static void propose_issuer(struct saving_proposal *p)
{
    struct installation how = plan_with_fewest_voters(p);
    how.copies_disks = power_local_disks_need_consent(p->model);
    _cleanup_json_ json_t *reachable = json_object();
    JSON_EACH (host, json_at(p->facts->request, "ssh_hosts"))
        json_put_flag(reachable, or_empty(json_string_value(host)), true);
    p->issuer = power_issuer_plan(p->model, &how, reachable);
}

/* Proposes copies of local disks only if no host can sleep without them. */
static void propose_copies(struct saving_proposal *p)
{
    struct model *m = p->model;
    bool is_requested = json_path_is_true(p->facts->request, "copy_disks");
    struct installation how = plan_with_fewest_voters(p);
    how.adds_bmcs = FIND_BY_VALUE(m->hosts, m->n_hosts, standby_allowed, TRI_YES) == NULL;
    p->disks = power_local_disks_list(m, &how);
    if (power_local_disks_need_consent(m)) {
        bool saves_without = power_forecast_any_host_sleeps(m, &how, m->limits.n_plus);
        p->proposes_copies = !saves_without && !is_requested && p->disks != NULL;
        p->allows_copies = is_requested || p->proposes_copies;
        /* If copies would not help either, the refusal must not blame the disks. */
        if (p->allows_copies || !saves_without)
            m->storage_local = STORAGE_LOCAL_POWER;
    }
    p->copies_disks = power_local_disks_are_copied(m);
}

/* Adds the test of this host to the sums. Returns a VM that cannot leave the host, or NULL. */
static const json_t *count_test(struct saving_proposal *p, const char *host, const json_t *drain)
{
    int64_t moves = (int64_t)json_array_size(json_at(drain, "moves"));
    JSON_EACH (vm, json_at(drain, "blocked")) {
        if (!json_path_equals(vm, "host", host))
            continue;
        /* The drain was planned without the copies that the proposal allows. */
        if (!p->allows_copies || strstr(text_of(vm, "relax"), STORAGE_COMMAND_DRAIN) == NULL)
            return vm;
        moves++;
    }
    int64_t trips = p->copies_disks ? 1 : 2; /* copied disks do not return */
    p->previewed_migrations += trips * moves;
    p->previewed_duration =
        sat_add(p->previewed_duration, sat_mul(trips, json_integer_at_path(drain, "ms")));
    p->n_previewed++;
    return NULL;
}

/* Takes reason. */
static void pin(struct saving_proposal *p, struct model_host *h, json_t *reason)
{
    json_object_set_new(p->pinned, h->name, reason);
    h->standby_allowed = TRI_NO;
}

/* Keeps the hosts that cannot be emptied out of the forecast. */
static void find_pinned_hosts(struct saving_proposal *p)
{
    bool may_release_voters = p->facts->voters > INSTALLED_VOTERS ||
                              sleeping_reserve_is_requested(p->params) ||
                              installed_choice_of_voters_matters(p->model);
    for (int i = 0; i < p->model->n_hosts; i++) {
        struct model_host *h = &p->model->hosts[i];
        struct fit_refusal refusal;
        if (h->voter == TRI_YES && !may_release_voters)
            continue;
        if (h->stays_awake != NULL && h->can_wake != TRI_YES)
            json_put_string(p->pinned, h->name, h->stays_awake);
        if (!installed_host_may_sleep(h))
            continue;
        if (sleeping_reserve_host_has_pinned_vm(p->model, i, &refusal)) {
            pin(p, h, json_sprintf("a VM cannot leave it: %s", refusal.message));
            continue;
        }

        const json_t *drain = json_object_get(p->facts->drains, h->name);
        if (h->can_wake == TRI_YES || drain == NULL)
            continue;
        const json_t *vm = count_test(p, h->name, drain);
        /* A host that an earlier test has left drained takes no VMs yet, which can block others. */
        if (vm != NULL && json_array_size(p->facts->interrupted) == 0)
            pin(p, h,
                json_sprintf("VM %s cannot leave it: %s", text_of(vm, "vm"),
                             text_of(vm, "message")));
    }
}

static struct power_forecast forecast_with_voters(const struct saving_proposal *p, int voters)
{
    const struct installation how = saving_plan_installation(p, voters);
    return power_forecast_compute(p->model, &how, p->model->limits.n_plus);
}

/* More voters survive more failures, so their number falls only if that saves power. */
static void choose_voters(struct saving_proposal *p)
{
    int now = p->facts->voters, requested = (int)json_integer_at_path(p->facts->request, "voters");
    int wanted = requested > 0 ? requested : MIN(now, INSTALLED_VOTERS);
    bool is_changing = now % 2 == 0; /* an earlier attempt was interrupted */
    p->voters = now;
    p->forecast = forecast_with_voters(p, now);
    struct power_forecast fewer = forecast_with_voters(p, wanted);
    if (requested > 0 || is_changing || fewer.asleep_idle > p->forecast.asleep_idle) {
        p->voters = wanted;
        p->forecast = fewer;
    }
    const struct installation how = saving_plan_installation(p, p->voters);
    p->preferred = installed_list_new_voters(p->model, &how);
}

static const struct model_host *find_busy_host(const struct saving_proposal *p)
{
    const struct model *m = p->model;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->voter == TRI_YES && !sleeping_reserve_is_requested(p->params))
            continue;
        if (h->can_wake == TRI_YES && h->stays_awake != NULL)
            return h;
    }
    return NULL;
}

/* ---- the result ---- */

bool saving_is_worthwhile(const struct saving_proposal *p)
{
    /* A host that the leader keeps up, as for a backup, can sleep in a later night. */
    return p->forecast.asleep_idle > 0 || (p->busy != NULL && p->forecast.candidates == 0);
}

int64_t saving_count_test_migrations(const struct saving_proposal *p)
{
    return sat_mul(p->previewed_migrations, p->forecast.untested) / MAX(p->n_previewed, 1);
}

msec saving_estimate_test_duration(const struct saving_proposal *p)
{
    msec drains = sat_mul(p->previewed_duration, p->forecast.untested) / MAX(p->n_previewed, 1);
    return sat_add(drains, sat_mul(POWER_CYCLE_MS, p->forecast.untested));
}

void saving_propose(struct model *m, const struct saving_facts *facts, struct saving_proposal *ret)
{
    *ret = (struct saving_proposal){
        .facts = facts, .model = m, .added_params = json_object(), .pinned = json_object()};
    choose_params(ret);
    assume_end_of_interrupted_tests(ret);
    assume_sleeping_voter_wakes(m);
    keep_connected_voter_awake(ret);

    propose_reserve(ret);
    propose_issuer(ret);
    propose_copies(ret);
    find_pinned_hosts(ret);
    choose_voters(ret);
    ret->busy = find_busy_host(ret);
}

void saving_proposal_done(struct saving_proposal *p)
{
    json_decref(p->params);
    json_decref(p->added_params);
    json_decref(p->disks);
    json_decref(p->pinned);
    json_decref(p->preferred);
}
