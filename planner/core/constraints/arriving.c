#include "planner/core/constraints/arriving.h"

#include "proto/base/util.h"

static bool has_must_rule(const struct model *m)
{
    for (int i = 0; i < m->n_rules; i++)
        if (m->rules[i].must && m->rules[i].type != RULE_KEEP)
            return true;
    return false;
}

void arriving_init(const struct model *m, struct arriving *ret)
{
    *ret = (struct arriving){.model = m};
    if (!has_must_rule(m))
        return;
    for (int v = 0; v < m->n_vms; v++)
        if (m->vms[v].in_flight && m->vms[v].in_flight_to != MODEL_NONE)
            ARRAY_APPEND(ret->vms, ret->n_vms, ret->cap_vms, v);
}

void arriving_done(struct arriving *a)
{
    free(a->vms);
}

/* Returns the length of the first `level` components of a failure domain. */
static size_t measure_prefix(const char *path, int64_t level)
{
    size_t len = strcspn(path, "/");
    for (int64_t n = 1; path[len] != '\0' && n != level; n++)
        len += 1 + strcspn(path + len + 1, "/");
    return len;
}

static bool share_scope(const struct model *m, const struct model_rule *rule, int a, int b)
{
    const char *x = m->hosts[a].failure_domain, *y = m->hosts[b].failure_domain;
    if (a == b || rule->scope == SCOPE_HOST || x == NULL || y == NULL)
        return a == b;
    size_t len = measure_prefix(x, rule->level);
    return len == measure_prefix(y, rule->level) && strncmp(x, y, len) == 0;
}

/* Returns the VM's position in the rule, or -1. */
static int find_member(const struct model_rule *rule, int vm)
{
    for (int i = 0; i < rule->n_vms; i++)
        if (rule->vms[i] == vm)
            return i;
    return -1;
}

/* `own` and `other` are the positions of two VMs in the rule. */
static bool is_violated(const struct model_rule *rule, int own, int other, bool are_together)
{
    bool are_members = own >= 0 && other >= 0;
    switch (rule->type) {
    case RULE_ANTI_AFFINITY:
        return are_members && are_together;
    case RULE_SEPARATE:
        return are_members && are_together && (own < rule->n_first) != (other < rule->n_first);
    case RULE_EXCLUSIVE:
        return are_together && (own >= 0) != (other >= 0);
    case RULE_AFFINITY:
        return are_members && !are_together;
    case RULE_DEPENDS_ON:
        return are_members && !are_together && (own == 0 || other == 0);
    case RULE_SPREAD: /* these two count domains, so no pair of VMs decides them */
    case RULE_AT_MOST:
    case RULE_RUN_ON:
    case RULE_NOT_ON:
    case RULE_KEEP:
        break;
    }
    return false;
}

enum fit_code arriving_check_rules(const struct arriving *a, int vm, int host,
                                   struct fit_refusal *ret)
{
    const struct model *m = a->model;
    for (const struct model_rule *rule = m->rules; rule < m->rules + m->n_rules; rule++) {
        int own = rule->must ? find_member(rule, vm) : -1;
        if (!rule->must || (own < 0 && rule->type != RULE_EXCLUSIVE))
            continue;
        for (size_t i = 0; i < a->n_vms; i++) {
            const struct model_vm *other = &m->vms[a->vms[i]];
            bool are_together = share_scope(m, rule, host, other->in_flight_to);
            if (a->vms[i] != vm &&
                is_violated(rule, own, find_member(rule, a->vms[i]), are_together))
                return fit_refuse(ret, FIT_IN_FLIGHT,
                                  "%s would violate rule %s on %s, because %s is migrating to %s",
                                  vm_label(&m->vms[vm]), rule->name, m->hosts[host].name,
                                  vm_label(other), m->hosts[other->in_flight_to].name);
        }
    }
    return FIT_OK;
}
