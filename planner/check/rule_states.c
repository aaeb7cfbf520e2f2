#include "planner/check/rule_states.h"

#include "planner/check/world.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

#define NAMED_VMS 4 /* maximum number of VMs named in one message */

/* Returns the host of the rule's i-th VM, or -1 if the VM is not running. */
static int host_of(const struct world *w, const struct w_rule *r, int i)
{
    const struct w_vm *vm = &w->vms[r->vms[i]];
    return vm->counts ? vm->at : -1;
}

/* Returns true if the i-th VM shares a failure domain with a VM that the rule separates it from. */
static bool has_neighbour(const struct world *w, const struct w_rule *r, int i)
{
    bool two_groups = rule_is(r, "separate");
    for (int k = 0; k < r->n_vms; k++) {
        if (k == i || host_of(w, r, k) < 0 || (two_groups && (i < r->n_first) == (k < r->n_first)))
            continue;
        if (world_same_domain(w, r, host_of(w, r, i), host_of(w, r, k)))
            return true;
    }
    return false;
}

/* Returns true if the i-th VM violates the rule. If the rule concerns the VMs as a group, every
 * running VM of the group is at fault. */
static bool is_at_fault(const struct world *w, const struct w_rule *r, int i)
{
    int host = host_of(w, r, i);
    if (host < 0)
        return false;
    if (rule_is(r, "run-on"))
        return !r->hosts[host];
    if (rule_is(r, "not-on"))
        return r->hosts[host];
    if (rule_is(r, "anti-affinity") || rule_is(r, "separate"))
        return has_neighbour(w, r, i);
    return true;
}

static bool is_violated(const struct world *w, const struct w_rule *r)
{
    if (rule_is(r, "run-on") || rule_is(r, "not-on")) {
        for (int i = 0; i < r->n_vms; i++)
            if (is_at_fault(w, r, i))
                return true;
        return false;
    }
    /* Cap the minimum: two running VMs can never be spread over three domains. */
    struct w_rule attainable = *r;
    attainable.minimum = MIN(r->minimum, rule_count_running_vms(w, r, 0, r->n_vms));
    return world_violations(w, &attainable, NULL) > 0;
}

/* Describes where the violating VMs run, such as "db1 runs on hv1, db2 runs on hv1". */
static json_t *describe_violation(const struct world *w, const struct w_rule *r)
{
    _cleanup_(buf_done) struct buf text = {0};
    for (int i = 0, named = 0; i < r->n_vms && named <= NAMED_VMS; i++) {
        const struct w_vm *vm = &w->vms[r->vms[i]];
        if (!is_at_fault(w, r, i))
            continue;
        if (named++ == NAMED_VMS)
            buf_adds(&text, ", and more");
        else
            buf_addf(&text, "%s%s runs on %s", named > 1 ? ", " : "",
                     vm->name != NULL ? vm->name : vm->uuid, w->hosts[vm->at].name);
    }
    if (rule_is(r, "exclusive"))
        buf_adds(&text, ", together with other VMs");
    return json_string(text.data != NULL ? text.data : "");
}

/* Returns true if a mandatory anti-affinity rule has a VM on every host, which blocks drains. */
static bool has_no_spare_host(const struct world *w, const struct w_rule *r)
{
    return r->must && rule_is(r, "anti-affinity") && w->n_hosts > 1 &&
           rule_count_running_vms(w, r, 0, r->n_vms) == w->n_hosts;
}

json_t *rule_states_compute(json_t *snapshot, const struct vm_source *vms)
{
    _cleanup_(world_done) struct world w = {0};
    json_t *states = json_object();
    const json_t *rules = json_object_get(snapshot, "rules");
    struct err err;
    if (world_open(snapshot, vms, &w, &err) < 0)
        return states;
    JSON_EACH (rule, rules)
        json_object_set_new(states, text_of(rule, "name"), json_pack("{s:b}", "violated", false));

    for (const struct w_rule *r = w.rules; r < w.rules + w.n_rules; r++) {
        /* A rule with "each" has one instance per group, which is named "RULE (KEY=VALUE)". */
        size_t len = r->own_name != NULL ? strcspn(r->name, " ") : strlen(r->name);
        json_t *state = json_object_getn(states, r->name, len);
        if (state == NULL || json_path_is_true(state, "violated"))
            continue;
        if (is_violated(&w, r)) {
            json_object_del(state, "no_spare");
            json_object_set_new(state, "violated", json_true());
            json_object_set_new(state, "message", describe_violation(&w, r));
        } else if (has_no_spare_host(&w, r)) {
            json_object_set_new(state, "no_spare",
                                json_sprintf("its %d VMs need all %d hosts, so no host can be "
                                             "drained",
                                             w.n_hosts, w.n_hosts));
        }
    }
    return states;
}
