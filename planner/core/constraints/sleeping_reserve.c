#include "planner/core/constraints/sleeping_reserve.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/constraints/spare_order.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

#define PACKED_PCT 90    /* the default of memory_target */
#define IDLE_WATTS 100.0 /* without a reading, only the size tells hosts apart */

/* ---- hosts that count ---- */

bool sleeping_reserve_is_requested(const json_t *params)
{
    const json_t *value = json_object_get(params, "reserve");
    /* On the command line, POLICY.NAME overrides NAME. */
    JSON_EACH_MEMBER (key, qualified, params)
        if (ends_with(key, ".reserve"))
            value = qualified;
    return text_is(json_string_value(value), SLEEPING_RESERVE_VALUE);
}

bool sleeping_reserve_is_on(const struct model *m)
{
    return text_is(m->limits.reserve, SLEEPING_RESERVE_VALUE);
}

bool sleeping_reserve_is_worth_a_wake_up(const struct model *m)
{
    return !sleeping_reserve_is_on(m) || m->limits.restarts != TRI_NO;
}

bool sleeping_reserve_host_qualifies(const struct model_host *h)
{
    return h->can_wake == TRI_YES && h->reserve_obstacle == NULL;
}

bool sleeping_reserve_counts_host(const struct model *m, int host)
{
    return sleeping_reserve_is_on(m) && sleeping_reserve_host_qualifies(&m->hosts[host]);
}

const struct model *sleeping_reserve_assume_woken(const struct model *m, struct arena *arena)
{
    if (!sleeping_reserve_is_on(m))
        return m;
    struct model *woken = arena_copy_array(arena, m, 1, 0, sizeof *m);
    woken->hosts = arena_copy_array(arena, m->hosts, m->n_hosts, 0, sizeof *m->hosts);
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].state == HOST_STANDBY && sleeping_reserve_counts_host(m, h))
            woken->hosts[h].state = HOST_UP;
    return woken;
}

/* ---- the voter that may sleep ---- */

/* Returns true if another host could run the VM, whatever that host's state and load. */
static bool has_other_host(const struct model *m, int vm, struct fit_refusal *ret)
{
    bool copies = copy_rule_allows_copy_to_save_power(m, vm);
    int from = m->vms[vm].host;
    fit_refuse(ret, FIT_NO_HOST, "there is no other host for %s", vm_label(&m->vms[vm]));
    for (int h = 0; h < m->n_hosts; h++) {
        if (h == from)
            continue;
        enum fit_code code = fit_next(m, vm, from, h, copies, &(struct fit_at){0}, ret);
        if (code == FIT_OK || code == FIT_NUMA || code == FIT_MEMORY)
            return true;
    }
    return false;
}

static bool has_vm_with_rule_for_host(const struct model *m, int host, struct fit_refusal *ret)
{
    for (const struct model_rule *r = m->rules; r < m->rules + m->n_rules; r++) {
        if (!r->must || r->type != RULE_RUN_ON || r->n_hosts != 1 || r->hosts[0] != host)
            continue;
        for (int i = 0; i < r->n_vms; i++) {
            const struct model_vm *vm = &m->vms[r->vms[i]];
            if (!vm_takes_resources(vm))
                continue;
            fit_refuse(ret, FIT_RULE, "rule %s keeps %s there", r->name, vm_label(vm));
            return true;
        }
    }
    return false;
}

static bool is_lasting(enum fit_code code)
{
    return code != FIT_OK && refusal_is_final(fit_code_name(code));
}

bool sleeping_reserve_host_has_pinned_vm(const struct model *m, int host, struct fit_refusal *ret)
{
    struct model for_policy = *m;
    for_policy.is_automatic = true;
    for (int i = 0; i < m->hosts[host].n_vms; i++) {
        int v = m->hosts[host].vms[i];
        if (!vm_takes_resources(&m->vms[v]))
            continue;
        if (is_lasting(fit_may_leave(m, v, ret)))
            return true;
        if (side_effects_check(&for_policy, &m->vms[v], ret) != FIT_OK)
            return true;
        if (!has_other_host(m, v, ret))
            return true;
    }
    return has_vm_with_rule_for_host(m, host, ret);
}

static int64_t memory_of(const struct model_host *h)
{
    return known_or_zero(host_memory_for_vms_mib(h));
}

double sleeping_reserve_get_idle_cost(const struct model_host *h)
{
    milli watts = host_watts_at(h, 0);
    if (watts <= 0)
        watts = h->watts;
    double gib = (double)MAX(memory_of(h), (int64_t)1) / 1024;
    return (watts > 0 ? (double)watts / 1000 : IDLE_WATTS) / gib;
}

/* Returns the memory that the hosts have to spare which stay up before any voter sleeps. */
static int64_t count_spare_memory(const struct model *m)
{
    int64_t capacity = 0, used = 0;
    bool has_other_candidate = false;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        used = sat_add(used, host_sum_vm_memory_mib(m, h));
        if (h->voter != TRI_YES && spare_order_host_could_sleep(m, (int)(h - m->hosts)))
            has_other_candidate = true;
        else if (h->state == HOST_UP)
            capacity = sat_add(capacity, memory_of(h));
    }
    /* An optimistic answer could make the voter sleep in place of a host without a vote. */
    if (has_other_candidate)
        used = sat_mul(used, 100) / PACKED_PCT;
    return capacity - used;
}

/* A witness is not in the model, so two voters can suffice here. The leader knows them all. */
static bool are_voters_complete(const struct model *m)
{
    int n = 0;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->voter != TRI_YES)
            continue;
        if (h->state != HOST_UP && h->state != HOST_CORDONED)
            return false;
        n++;
    }
    return n >= SLEEPING_RESERVE_VOTERS - 1;
}

int sleeping_reserve_find_spare_voter(const struct model *m)
{
    if (!sleeping_reserve_is_on(m) || !are_voters_complete(m))
        return MODEL_NONE;
    int64_t spare_mib = count_spare_memory(m);
    int best = MODEL_NONE;
    _cleanup_(freep) bool *candidates = xcalloc((size_t)m->n_hosts + 1, sizeof *candidates);
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        candidates[i] =
            h->voter == TRI_YES && sleeping_reserve_host_qualifies(h) && memory_of(h) <= spare_mib;
    }
    spare_order_choose(m, candidates, 1, &best);
    return best;
}

void sleeping_reserve_mark_spare_voter(struct model *m)
{
    if (!sleeping_reserve_is_on(m))
        return;
    int spare = sleeping_reserve_find_spare_voter(m);
    m->hosts = arena_copy_array(&m->arena, m->hosts, m->n_hosts, 0, sizeof *m->hosts);
    for (int h = 0; h < m->n_hosts; h++)
        m->hosts[h].spare_voter = h == spare;
}

/* ---- the price ---- */

char *sleeping_reserve_describe_delay(const char *host, int64_t wake_seconds)
{
    if (wake_seconds <= 0)
        return xasprintf("After a failure, restarts wait for %s to boot, which usually takes "
                         "several minutes.",
                         host);
    long long minutes = (long long)(wake_seconds - 1) / 60 + 1;
    return xasprintf("After a failure, restarts wait about %lld minute%s for %s to boot.", minutes,
                     minutes == 1 ? "" : "s", host);
}
