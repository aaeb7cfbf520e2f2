#include "planner/core/advice_hosts.h"

#include <stdio.h>

#include "planner/core/advice.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/plan/predict.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Up to this many hosts, the planner examines all of them. */
#define ALL_PLANNED_HOSTS 24

/* In a larger fleet, the planned hosts times the VMs of the fleet stay below this. */
#define PLANNED_WORK 20000

/* Hosts that are asked for the reason why a VM fits nowhere. */
#define EXPLAINED_HOSTS 16

struct assessment {
    struct model *m;
    const struct advice_hooks *hooks;
    json_t *hosts;  /* of the advice, in the model's order */
    json_t **stuck; /* [host] list; owned */
    bool *doubtful; /* [host] the greedy pass left a VM that a full plan might place */
};

static json_t *host_json(const struct assessment *a, int host)
{
    return json_array_get(a->hosts, (size_t)host);
}

static json_t *stuck_json(const struct model *m, int vm, const char *code,
                          const struct fit_refusal *why)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s?}", "vm", vm_label(&m->vms[vm]), "host",
                     m->hosts[m->vms[vm].host].name, "code", code, "message", why->message, "relax",
                     why->relax[0] != '\0' ? why->relax : NULL);
}

/* Steals the names. */
static void set_loss(json_t *host, json_t *names, int64_t mib)
{
    json_object_set_new(host, "loss",
                        json_pack("{s:o, s:I}", "vms", names, "missing_mib", (json_int_t)mib));
}

static void set_works(json_t *host, int moves, int64_t ms, json_t *stays)
{
    json_object_set_new(
        host, "works",
        json_pack("{s:i, s:I, s:o}", "moves", moves, "ms", (json_int_t)ms, "stays", stays));
}

struct greedy {
    struct lower *l;
    struct state *s;
    struct survive *survive;
};

/* Why the VM cannot go to the host that the pass chose for it; FIT_OK if it can. */
static enum fit_code refusal_of(const struct greedy *g, struct planner_move move, char code[64],
                                struct fit_refusal *why)
{
    const struct model *m = g->l->m;
    if (move.to != MODEL_NONE)
        return lower_explain(g->l, g->s, move.vm, move.to, code, why);
    enum fit_code c = FIT_OK;
    bool fits_alone = false;
    for (int h = 0, asked = 0; h < m->n_hosts && asked < EXPLAINED_HOSTS && !fits_alone; h++) {
        if (h == m->vms[move.vm].host || m->hosts[h].state != HOST_UP)
            continue;
        asked++;
        c = lower_explain(g->l, g->s, move.vm, h, code, why);
        fits_alone = c == FIT_OK;
    }
    if (c != FIT_OK)
        return c;
    snprintf(code, 64, "%s", fit_code_name(FIT_NO_HOST));
    return fit_refuse(why, FIT_NO_HOST, "no other host has enough free capacity for %s",
                      vm_label(&m->vms[move.vm]));
}

static void assess_greedily(struct assessment *a, const struct greedy *g, int host)
{
    const struct model *m = a->m;
    _cleanup_(freep) struct planner_move *moves =
        xcalloc((size_t)m->hosts[host].n_vms + 1, sizeof *moves);
    int n = survive_restart(g->survive, host, moves), n_moves = 0;
    int64_t at_once = MAX(MIN(MIN(m->limits.outflow_per_host, m->limits.total), n), 1);
    int64_t ms = 0, missing_mib = 0;
    json_t *stays = json_array(), *lost = json_array();
    for (const struct planner_move *move = moves; move < moves + n; move++) {
        char code[64];
        struct fit_refusal why;
        struct migration_choice how;
        struct planner_estimate estimate;
        bool is_refused = refusal_of(g, *move, code, &why) != FIT_OK;
        bool is_local = fit_has_local_disk(&m->vms[move->vm], &m->hosts[host]);
        if (is_refused || is_local) {
            json_array_append_new(lost, json_string(vm_label(&m->vms[move->vm])));
            missing_mib = sat_add(missing_mib, known_or_zero(m->vms[move->vm].memory_mib));
        }
        if (is_refused) {
            json_array_append_new(stays, json_string(vm_label(&m->vms[move->vm])));
            json_array_append_new(a->stuck[host], stuck_json(m, move->vm, code, &why));
            a->doubtful[host] |= g->l->movable[move->vm] == FIT_OK;
        } else if (n_moves++ % at_once == 0) { /* the largest VM of a step */
            predict_move(m, move->vm, host, move->to, is_local, at_once, 1, &how, &estimate);
            ms = sat_add(ms, estimate.ms);
        }
    }
    set_loss(host_json(a, host), lost, missing_mib);
    set_works(host_json(a, host), n_moves, ms, stays);
    json_object_set_new(host_json(a, host), "estimated", json_true());
}

static void assess_all_greedily(struct assessment *a)
{
    const struct planner_problem p = {.model = a->m,
                                      .mode = PLANNER_MOVES,
                                      .now = a->m->taken_at,
                                      .override_holds = true,
                                      .job_class = "drain"};
    _cleanup_(lower_freep) struct lower *l = lower_new(&p, NULL);
    _cleanup_(search_state_freep) struct state *s = search_state_new(&l->in);
    const struct greedy g = {l, s, survive_look(l, s, 1)};
    for (int h = 0; h < a->m->n_hosts; h++)
        if (a->m->hosts[h].state == HOST_UP)
            assess_greedily(a, &g, h);
    survive_free(g.survive);
}

/* Returns the names of the VMs in an outcome's list, and their total memory in *ret_mib. */
static json_t *names_of(const struct model *m, const json_t *list, int64_t *ret_mib)
{
    json_t *names = json_array();
    *ret_mib = 0;
    JSON_EACH (item, list) {
        int vm = model_find_vm(m, text_or(item, "uuid", text_at(item, "vm")));
        json_array_append(names, json_object_get(item, "vm"));
        if (vm >= 0)
            *ret_mib = sat_add(*ret_mib, known_or_zero(m->vms[vm].memory_mib));
    }
    return names;
}

static int assess_by_plans(struct assessment *a, int host, struct err *err)
{
    const struct model *m = a->m;
    _cleanup_json_ json_t *hosts = json_pack("[s]", m->hosts[host].name), *restart = NULL,
                          *drain = NULL;
    const struct plan_request failure = {.kind = PLAN_KIND_RESTART, .hosts = hosts};
    const struct plan_request works = {.kind = PLAN_KIND_DRAIN, .hosts = hosts};
    int64_t mib;
    if (a->hooks->plan(m, &failure, &restart, err) < 0 ||
        a->hooks->plan(m, &works, &drain, err) < 0)
        return -(int)err->code;
    json_t *lost = names_of(m, json_object_get(restart, "shortfalls"), &mib);
    json_t *blocked = json_object_get(drain, "blocked");
    set_loss(host_json(a, host), lost, mib);
    set_works(host_json(a, host), (int)json_array_size(json_object_get(drain, "moves")),
              number_at(drain, "ms"), names_of(m, blocked, &mib));
    json_object_del(host_json(a, host), "estimated");
    json_array_clear(a->stuck[host]);
    JSON_EACH (vm, blocked) {
        json_object_del(vm, "uuid");
        json_object_del(vm, "fallback");
        json_array_append(a->stuck[host], vm);
    }
    return 0;
}

int advice_assess_hosts(struct model *m, const struct advice_hooks *hooks, json_t *advice,
                        struct err *err)
{
    _cleanup_(freep) bool *doubtful = xcalloc((size_t)m->n_hosts + 1, sizeof *doubtful);
    _cleanup_(freep) json_t **stuck = xcalloc((size_t)m->n_hosts + 1, sizeof(json_t *));
    struct assessment a = {m, hooks, json_object_get(advice, "hosts"), stuck, doubtful};
    bool all = m->n_hosts <= ALL_PLANNED_HOSTS;
    int rc = 0, left = all ? m->n_hosts : PLANNED_WORK / MAX(m->n_vms, 1);
    for (int h = 0; h < m->n_hosts; h++)
        stuck[h] = json_array();
    assess_all_greedily(&a);
    json_t *all_stuck = json_array();
    for (int h = 0; h < m->n_hosts; h++) {
        if (rc == 0 && m->hosts[h].state == HOST_UP && (all || doubtful[h]) && left-- > 0) {
            if (hooks->progress != NULL)
                hooks->progress((size_t)h, (size_t)m->n_hosts);
            rc = assess_by_plans(&a, h, err);
        }
        json_array_extend(all_stuck, stuck[h]);
        json_decref(stuck[h]);
    }
    json_object_set_new(advice, "stuck", all_stuck);
    return rc;
}
