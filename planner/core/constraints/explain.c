/* explain.c - why a VM cannot go to a host, in words and numbers, with the smallest change that
 * would allow it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/kept_room.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/physical_memory.h"
#include "proto/base/util.h"

/* The VM would not fit even if the host were empty. */
static enum fit_code refuse_too_large(const char *vm, int64_t need, const char *host, int64_t whole,
                                      int64_t lack, struct fit_refusal *ret)
{
    fit_refuse(ret, FIT_MEMORY,
               "%s needs %" PRId64 " MiB, but %s has only %" PRId64 " MiB for VMs in total", vm,
               need, host, whole);
    return fit_relax(ret, FIT_MEMORY, "memory_mib", lack, NULL,
                     "add %" PRId64 " MiB of memory to %s, or make %s smaller", lack, host, vm);
}

static enum fit_code explain_room(struct lower *l, const struct state *s, int vm, int host, int r,
                                  struct fit_refusal *ret)
{
    size_t at = (size_t)host * (size_t)l->in.n_resources + (size_t)r;
    int64_t need = inst_demand(&l->in, vm)[r];
    int64_t room = state_room(s, host, r);
    int64_t lack = need - room;
    const char *name = l->m->hosts[host].name, *who = vm_label(&l->m->vms[vm]);
    const char *unit = l->p->load_unit != NULL ? l->p->load_unit : "units of load";
    int64_t whole = l->in.capacity[at] + l->promised[at];
    enum fit_code c;
    if (r >= l->first_limit)
        return lower_refuse_limit(l->m, &l->p->limits[r - l->first_limit], vm, host, room, ret);
    if (r == l->arrival_resource)
        r = LOWER_RESIDENT;
    switch (r >= l->first_pool ? LOWER_DISK : r) {
    case LOWER_MEMORY:
        if (need > whole)
            return refuse_too_large(who, need, name, whole, lack, ret);
        c = fit_refuse(ret, FIT_MEMORY,
                       "%s needs %" PRId64 " MiB, %s has %" PRId64 " MiB left for VMs", who, need,
                       name, MAX(room, 0));
        kept_room_explain(l->p, host, ret);
        return fit_relax(ret, c, "memory_mib", lack, NULL, "free %" PRId64 " MiB on %s", lack,
                         name);
    case LOWER_RESIDENT:
        return physical_memory_set_shortage_refusal(&l->m->vms[vm], &l->m->hosts[host], room, ret);
    case LOWER_VCPUS:
        c = fit_refuse(ret, FIT_VCPUS, "%s needs %" PRId64 " vCPUs, %s has %" PRId64 " left", who,
                       need, name, MAX(room, 0));
        kept_room_explain(l->p, host, ret);
        return fit_relax(ret, c, "vcpus", lack, NULL, "free %" PRId64 " vCPUs on %s", lack, name);
    case LOWER_CPU:
        c = fit_refuse(ret, FIT_LOAD,
                       "%s uses %" PRId64 " milli-cores, %s has %" PRId64
                       " left below its safety level",
                       who, need, name, MAX(room, 0));
        return fit_relax(ret, c, "milli_cores", lack, NULL, "unload %s by %" PRId64 " milli-cores",
                         name, lack);
    case LOWER_LOAD:
        c = fit_refuse(ret, FIT_LOAD, "%s adds %.1f %s, but %s has headroom for only %.1f", who,
                       (double)need / 1000, unit, name, (double)MAX(room, 0) / 1000);
        return fit_relax(ret, c, "load", lack, NULL, "free %.1f %s of headroom on %s",
                         (double)lack / 1000, unit, name);
    case LOWER_DISK:
        return fit_refuse_copy_space(who, name, need, room, ret);
    default:
        c = fit_refuse(ret, FIT_HUGEPAGES,
                       "%s needs %" PRId64 " pages of %" PRId64 " KiB, %s has %" PRId64 " free",
                       who, need, l->page_kib[r], name, MAX(room, 0));
        return fit_relax(ret, c, "hugepages", lack, NULL,
                         "free %" PRId64 " pages of %" PRId64 " KiB on %s", lack, l->page_kib[r],
                         name);
    }
}

static const enum fit_code code_of_type[] = {

#define X(name, text, kind, scope, needs) [RULE_##name] = FIT_RULE_##name,
    RULE_TYPES(X)
#undef X
};

static enum fit_code explain_rule(const struct lower *l, int rule, int vm, int host,
                                  struct fit_refusal *ret)
{
    const struct model_rule *r = &l->m->rules[rule];
    enum fit_code c = fit_refuse(
        ret, code_of_type[r->type], "rule %s (%s) would be broken by placing %s on %s", r->name,
        rule_type_name(r->type), vm_label(&l->m->vms[vm]), l->m->hosts[host].name);
    return fit_suggest_relaxing_rule(ret, c, r, r->name);
}

static enum fit_code explain_load(const struct lower *l, int vm, int host, struct fit_refusal *ret)
{
    const struct planner_problem *p = l->p;
    const struct planner_limit *unknown = lower_unknown_limit(p, vm, host);
    if (unknown != NULL)
        return lower_refuse_limit(l->m, unknown, vm, host, QUANTITY_UNKNOWN, ret);
    if (p->vm_load == NULL || p->host_room == NULL)
        return FIT_OK;
    if (p->vm_load[vm] == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_LOAD, "the load of %s is not known",
                          vm_label(&l->m->vms[vm]));
    if (p->host_room[host] == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_LOAD, "the remaining load capacity of %s is not known",
                          l->m->hosts[host].name);
    return FIT_OK;
}

static enum fit_code explain_vm(struct lower *l, int vm, struct fit_refusal *ret)
{
    if (l->movable[vm] == FIT_NOT_CANDIDATE)
        return fit_refuse(ret, FIT_NOT_CANDIDATE, "the policy did not select %s",
                          vm_label(&l->m->vms[vm]));
    return fit_movable(l->m, vm, l->p->now, lower_cooldown(l->p, vm), l->p->override_holds, ret);
}

/* A VM that is nowhere comes: it is put there, and taken back. */
static int broken_by_coming(const struct state *s, int vm, int host)
{
    struct state *x = (struct state *)s;
    int broken = -1;
    state_put(x, vm, host);
    for (int i = 0; s->n_worse > 0 && i < s->in->n_rules && broken < 0; i++)
        if (s->in->rules[i].hard && s->violations[i] > s->violations_before[i])
            broken = i;
    state_put(x, vm, -1);
    return broken;
}

static enum fit_code explain_closed(const struct lower *l, int host, struct fit_refusal *ret)
{
    const char *name = l->m->hosts[host].name;
    if (l->p->excluded != NULL && l->p->excluded[host].reject)
        return fit_refuse(ret, FIT_POLICY, "%s", l->p->excluded[host].message);
    if (!ARRAY_CONTAINS(l->p->sources, l->p->n_sources, host))
        return fit_refuse(ret, FIT_NOT_DESTINATION, "%s is not among the allowed destinations",
                          name);
    enum fit_code c =
        fit_refuse(ret, FIT_NOT_DESTINATION,
                   "%s is a source host of this plan, so it cannot be a destination", name);
    return fit_relax(ret, c, NULL, QUANTITY_UNKNOWN, NULL, "%s", "");
}

static enum fit_code explain_core(struct lower *l, const struct state *s, int vm, int host,
                                  struct fit_refusal *ret)
{
    enum fit_code c = explain_vm(l, vm, ret);
    if (c != FIT_OK)
        return c;
    c = copy_rule_check_host_compatibility(l->p, vm, host, ret);
    if (c != FIT_OK)
        return c;
    if (l->in.closed[host] || destinations_source_refuses(l, vm, host))
        return explain_closed(l, host, ret);
    int rule = lower_place_rule(l, vm, host), r;
    if (rule == MODEL_NONE)
        rule = lower_kept_wish(l, vm, host);
    if (rule != MODEL_NONE)
        return explain_rule(l, rule, vm, host, ret);
    if (lower_is_return(l, vm, host))
        return fit_refuse(ret, FIT_COOLDOWN,
                          "%s left %s %" PRId64 " min ago, and may return after %" PRId64 " min",
                          vm_label(&l->m->vms[vm]), l->m->hosts[host].name,
                          (l->p->now - l->m->vms[vm].last_move) / 60000,
                          l->p->no_return_ms / 60000);
    if (lower_drawback_forbids(l, vm, host))
        return drawbacks_check_optional_move(l->m, vm, host, ret);
    c = lower_check_writes(l, vm, host, ret);
    if (c == FIT_OK)
        c = explain_load(l, vm, host, ret);
    if (c != FIT_OK)
        return c;
    if (!state_has_room(s, vm, host, &r))
        return explain_room(l, s, vm, host, r, ret);
    rule = s->at[vm] < 0 ? broken_by_coming(s, vm, host) : state_broken_rule(s, vm, host);
    return rule < 0 ? FIT_OK : explain_rule(l, l->in.rules[rule].origin, vm, host, ret);
}

/* An excluded host and a limit are refused with the policy's own code. */
static const char *code_of(const struct lower *l, const struct state *s, int vm, int host,
                           enum fit_code c)
{
    int r;
    if (c == FIT_POLICY)
        return l->p->excluded[host].code;
    if (c == FIT_LOAD && !state_has_room(s, vm, host, &r) && r >= l->first_limit)
        return l->p->limits[r - l->first_limit].code;
    return fit_code_name(c);
}

enum fit_code lower_explain(struct lower *l, const struct state *s, int vm, int host,
                            char code_text[64], struct fit_refusal *ret)
{
    enum fit_code c = explain_core(l, s, vm, host, ret);
    const struct planner_verdict *v = c == FIT_OK ? verdicts_ask(l->verdicts, vm, host) : NULL;
    if (v != NULL && v->reject) {
        bool steps = strcmp(v->code, fit_code_name(FIT_N_PLUS)) == 0; /* see verdicts_close() */
        c = fit_refuse(ret, steps ? FIT_N_PLUS : FIT_POLICY, "%s", v->message);
        if (code_text != NULL)
            snprintf(code_text, 64, "%s", v->code[0] != '\0' ? v->code : fit_code_name(c));
        return c;
    }
    if (code_text != NULL)
        snprintf(code_text, 64, "%s", code_of(l, s, vm, host, c));
    return c;
}

/* ---- more than one thing in the way ---- */

static void add_advice(struct fit_refusal *ret, const struct fit_refusal *also)
{
    size_t n = strlen(ret->relax);
    if (n == 0)
        return;
    if (also->relax[0] != '\0') {
        if (strstr(ret->relax, also->relax) != NULL) /* said already */
            return;
        snprintf(ret->relax + n, sizeof ret->relax - n, ", and %s", also->relax);
        return;
    }
    ret->relax[0] = '\0';
    ret->unit = ret->subject = NULL;
    ret->amount = QUANTITY_UNKNOWN;
}

static void add_rooms(struct lower *l, const struct state *s, int vm, int host,
                      struct fit_refusal *ret)
{
    struct fit_refusal also;
    for (int r = 0; r < l->in.n_resources; r++)
        if (state_lacks(s, vm, host, r)) {
            explain_room(l, s, vm, host, r, &also);
            add_advice(ret, &also);
        }
}

void lower_advise(struct lower *l, const struct state *s, int vm, int host, struct fit_refusal *ret)
{
    struct fit_refusal also;
    if (refusal_get(ret->code)->of == OF_VM)
        return;
    if (l->in.closed[host] && l->m->hosts[host].state == HOST_UP) {
        explain_closed(l, host, &also);
        add_advice(ret, &also);
    }
    int rule = lower_place_rule(l, vm, host);
    int broken = s->at[vm] >= 0 && s->at[vm] != host ? state_broken_rule(s, vm, host) : -1;
    if (rule == MODEL_NONE && broken >= 0)
        rule = l->in.rules[broken].origin;
    if (rule != MODEL_NONE) {
        explain_rule(l, rule, vm, host, &also);
        add_advice(ret, &also);
    }
    if (refusal_get(ret->code)->lasts != PASSES) /* of what is not known there is none */
        add_rooms(l, s, vm, host, ret);
    const struct planner_verdict *v = verdicts_known(l->verdicts, vm, host);
    if (v != NULL && v->reject && ret->code != FIT_POLICY && ret->code != FIT_N_PLUS) {
        fit_refuse(&also, FIT_POLICY, "%s", v->message);
        fit_relax(&also, FIT_POLICY, NULL, QUANTITY_UNKNOWN, NULL,
                  "make the policy allow the move (%s)", v->code[0] != '\0' ? v->code : "POLICY");
        add_advice(ret, &also);
    }
}

enum fit_code lower_refuse_n_plus(const struct lower *l, int vm, int host, int64_t k,
                                  struct fit_refusal *ret)
{
    return fit_refuse(ret, FIT_N_PLUS,
                      "with %s on %s, the cluster would not have its N+%" PRId64 " reserve",
                      vm_label(&l->m->vms[vm]), l->m->hosts[host].name, k);
}
