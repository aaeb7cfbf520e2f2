/* days_policies.c - draws the policies and their modes, and runs them as the worker would. */
#include "planner/core/model/shipped.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/sim/days.h"
#include "tests/sim/real_plans.h"

#define LASTING_ORDER_MS (365 * HA_DAY)
#define EXPIRING_ORDER_MS DAYS_HOUR_MS

/* Both guards allow the packing of the evening, and interfere with the relief. */
#define GUARD(statement)                                                                           \
    "local P = policy { name = 'guard', api = 1, guards = true }\n"                                \
    "function P.trigger(c) return false, 'it only guards' end\n"                                   \
    "function P.filter(c, vm, host) if vm.cpu.used > 0.6 then " statement " end end\n"             \
    "return P\n"

void days_add_policy(struct days_sim *days, const char *name, const char *source,
                     enum days_mode mode)
{
    size_t len = source != NULL ? strlen(source) : 0;
    if (source == NULL)
        source = shipped_policy(name, &len);
    days->names[days->n_policies] = name;
    days->modes[days->n_policies] = mode;
    days->policies[days->n_policies++] =
        (struct node_policy){.name = (char *)name, .source = (char *)source, .source_len = len};
}

static enum days_mode draw_mode(struct sim *s)
{
    static const enum days_mode modes[] = {DAYS_AUTOMATIC, DAYS_AUTOMATIC, DAYS_MANUAL,
                                           DAYS_EXPIRING};

    return modes[rng_below(&s->rng, ARRAY_SIZE(modes))];
}

void days_make_policies(struct sim *s)
{
    static const char *const others[] = {"balance", "balance", "spread_ha", "enforce_rules"};
    struct days_sim *days = s->days;
    const char *first = sim_chance(s, 80000) ? "night_consolidation" : "consolidation";
    days_add_policy(days, first, NULL, draw_mode(s));
    if (sim_chance(s, 50000))
        days_add_policy(days, "thermal_relief", NULL, draw_mode(s));
    const char *other = others[rng_below(&s->rng, ARRAY_SIZE(others))];
    if (sim_chance(s, 40000))
        days_add_policy(days, other, NULL, draw_mode(s));
    days->has_strict_guard = sim_chance(s, 10000);
    if (days->has_strict_guard)
        days_add_policy(days, "guard", GUARD("return reject('BUSY', 'it is busy')"), DAYS_MANUAL);
    else if (sim_chance(s, 15000))
        days_add_policy(days, "guard", GUARD("return host.external.missing > 0"), DAYS_MANUAL);
    for (int i = 0; i < s->n_hosts; i++) {
        struct node_conf *conf = &s->hosts[i].conf;
        conf->policies = days->names;
        conf->sources = days->policies;
        conf->n_policies = conf->n_sources = days->n_policies;
    }
}

void days_sign_orders(struct sim *s, enum days_mode mode)
{
    for (size_t i = 0; i < s->days->n_policies; i++) {
        const struct node_policy *policy = &s->days->policies[i];
        char digest[HASH_HEX_SIZE];
        if (s->days->modes[i] != mode)
            continue;
        library_digest(policy->source, policy->source_len, digest);
        people_command_around(s,
                              json_pack("{s:s, s:s, s:s, s:s, s:i}", "type", "order", "name",
                                        policy->name, "policy", policy->name, "policy_digest",
                                        digest, "moves_per_hour", 60),
                              mode == DAYS_EXPIRING ? EXPIRING_ORDER_MS : LASTING_ORDER_MS);
    }
}

void days_evaluate(struct sim *s, const struct evaluation *e, struct evaluated *ret,
                   struct err *err)
{
    if (s->days->consolidation_fails && text_is(e->policy, s->days->names[0])) {
        s->counts->policy_failures++;
        err_set(err, ERR_TIMEOUT, "the worker took too long");
        return;
    }
    if (real_plan(e, ret, err) == 0 && ret->nothing != NULL)
        SIM_TRACE(s, "no plan for %s: %s", or_empty(e->policy), ret->nothing);
}
