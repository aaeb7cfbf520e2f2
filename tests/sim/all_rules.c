/* all_rules.c - draws placement rules, and judges where they let a VM go.
 *
 * The judgement follows docs/reference/file-formats.md, and uses none of the planner's code. If it
 * cannot tell that a rule allows a migration, the migration counts as forbidden. */
#include "tests/sim/all_placement.h"
#include "tests/sim/all_told.h"

/* ---- drawing ---- */

static void put(json_t *rule, const char *key, json_t *value)
{
    json_object_set_new(rule, key, value);
}

static void draw_vms(struct sim *s, json_t *rule, bool may_group)
{
    if (all_percent(s, 50)) {
        put(rule, "vms", json_pack("[s, s]", s->uuids[0], s->uuids[1]));
        return;
    }
    put(rule, "select", json_pack("{s:s}", ALL_VM_TAG, ALL_VM_TAG_VALUE));
    if (all_percent(s, 30))
        put(rule, "without_tags", json_pack("[s]", "unused"));
    if (may_group && all_percent(s, 40))
        put(rule, "each", json_string("tag:" ALL_VM_TAG));
}

static void draw_hosts(struct sim *s, json_t *rule)
{
    int way = all_draw(s, 3);
    if (way == 0)
        put(rule, "hosts", json_pack("[s]", s->hosts[all_draw(s, 2)].name));
    else if (way == 1)
        put(rule, "select_hosts", json_pack("{s:s}", ALL_HOST_TAG, ALL_HOST_TAG_VALUE));
    else
        put(rule, "hosts_without_tags", json_pack("[s]", ALL_HOST_TAG));
}

json_t *all_draw_rule(struct sim *s, const char *name)
{
    static const char *const types[] = {
        "anti-affinity", "anti-affinity", "anti-affinity", "affinity",  "run-on",   "not-on",
        "spread",        "at-most",       "depends-on",    "exclusive", "separate", "keep"};
    const char *type = types[all_draw(s, ARRAY_SIZE(types))];
    json_t *rule = json_pack("{s:s, s:s}", "name", name, "type", type);
    if (list_has_word("depends-on separate", ' ', type))
        put(rule, "vms", json_pack("[s, s]", s->uuids[1], s->uuids[2]));
    else
        draw_vms(s, rule, list_has_word("anti-affinity affinity spread at-most", ' ', type));
    if (list_has_word("run-on not-on", ' ', type))
        draw_hosts(s, rule);
    if (text_is(type, "spread"))
        put(rule, "minimum", json_integer(2));
    if (text_is(type, "at-most"))
        put(rule, "maximum", json_integer(2));
    if (text_is(type, "separate"))
        put(rule, "apart_from", json_pack("{s:s}", ALL_VM_TAG, ALL_VM_TAG_VALUE));
    if (list_has_word("anti-affinity spread", ' ', type) && all_percent(s, 30)) {
        put(rule, "scope", json_string("failure_domain"));
        put(rule, "level", json_integer(1));
    }
    if (!text_is(type, "keep") && all_percent(s, 25)) {
        put(rule, "enforcement", json_string("should"));
        put(rule, "weight", json_integer(1 + all_draw(s, 3)));
    }
    if (all_percent(s, 30))
        put(rule, "description", json_string("drawn by the simulation"));
    return rule;
}

/* ---- judging ---- */

void all_copy_rules(struct sim *s)
{
    Skein__Rule *const *rules;
    size_t n = rulebook_rules(state_rulebook(s->witness), &rules);
    json_decref(s->all->rules);
    s->all->rules = json_array();
    for (size_t i = 0; i < n; i++) {
        json_t *rule = rulebook_get_effective_rule(rules[i], all_wall(s));
        if (rule != NULL && !json_path_equals(rule, "enforcement", "should"))
            json_array_append(s->all->rules, rule);
        json_decref(rule);
    }
}

static bool selects_vm(const struct sim *s, const json_t *rule, int vm)
{
    if (json_at(rule, "vms") != NULL)
        return json_list_contains(json_at(rule, "vms"), s->uuids[vm]);
    return s->ha->vms[vm].is_gold;
}

static bool selects_host(const struct sim *s, const json_t *rule, int host)
{
    if (json_at(rule, "hosts") != NULL)
        return json_list_contains(json_at(rule, "hosts"), s->hosts[host].name);
    return all_has_rack_tag(host) == (json_at(rule, "select_hosts") != NULL);
}

/* A VM counts wherever it is defined, recorded or planned. */
static bool may_be_on(const struct sim *s, int vm, int host)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    if (s->doms[host][vm].present)
        return true;
    if (record != NULL && text_is(record->host, s->hosts[host].name))
        return true;
    FOR_EACH_PLAN (p, s->witness) {
        if (plan_state_ended(p->state))
            continue;
        const struct plan_item *i = all_find_open_action(s, p, vm);
        if (i != NULL && text_is(i->move->to, s->hosts[host].name))
            return true;
    }
    return false;
}

static bool has_other_member(const struct sim *s, const json_t *rule, int vm, int host)
{
    bool spans_room = json_path_equals(rule, "scope", "failure_domain");
    for (int i = 0; i < s->n_hosts; i++) {
        if (spans_room ? all_get_room(s, i) != all_get_room(s, host) : i != host)
            continue;
        for (int other = 0; other < s->n_vms; other++)
            if (other != vm && selects_vm(s, rule, other) && may_be_on(s, other, i))
                return true;
    }
    return false;
}

/* Returns true if the rule keeps its VMs apart from this one, which it does not select. */
static bool excludes(const struct sim *s, const json_t *rule, int vm)
{
    if (json_path_equals(rule, "type", "separate"))
        return s->ha->vms[vm].is_gold;
    return json_path_equals(rule, "type", "exclusive");
}

static bool has_excluded_vm(const struct sim *s, const json_t *rule, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (!selects_vm(s, rule, vm) && excludes(s, rule, vm) && may_be_on(s, vm, host))
            return true;
    return false;
}

/* A migrating VM counts on both the source and the destination. */
static int count_used_hosts(const struct sim *s, const json_t *rule, int vm, int destination)
{
    int n = 0;
    for (int i = 0; i < s->n_hosts; i++)
        n += i == destination || may_be_on(s, vm, i) || has_other_member(s, rule, vm, i);
    return n;
}

/* Returns the host on which the VM runs and will stay, or -1. */
static int get_settled_host(const struct sim *s, int vm)
{
    int host = ha_running_on(s, vm);
    for (int i = 0; i < s->n_hosts; i++)
        if (i != host && may_be_on(s, vm, i))
            return -1;
    return host >= 0 && all_is_well(s, host) ? host : -1;
}

static bool has_member_in_other_room(const struct sim *s, const json_t *rule, int vm, int host)
{
    for (int other = 0; other < s->n_vms; other++) {
        int place = other != vm && selects_vm(s, rule, other) ? get_settled_host(s, other) : -1;
        if (place >= 0 && all_get_room(s, place) != all_get_room(s, host))
            return true;
    }
    return false;
}

static bool are_other_members_on(const struct sim *s, const json_t *rule, int vm, int host)
{
    for (int other = 0; other < s->n_vms; other++)
        if (other != vm && selects_vm(s, rule, other) && get_settled_host(s, other) != host)
            return false;
    return true;
}

static bool allows(const struct sim *s, const json_t *rule, int vm, int host)
{
    const char *type = text_of(rule, "type");
    if (!selects_vm(s, rule, vm))
        return !excludes(s, rule, vm) || !has_other_member(s, rule, vm, host);
    if (text_is(type, "anti-affinity"))
        return !has_other_member(s, rule, vm, host);
    if (text_is(type, "run-on"))
        return selects_host(s, rule, host);
    if (text_is(type, "not-on"))
        return !selects_host(s, rule, host);
    if (text_is(type, "keep")) /* it allows a restart */
        return ha_running_on(s, vm) < 0;
    if (text_is(type, "at-most"))
        return count_used_hosts(s, rule, vm, host) <= json_integer_value(json_at(rule, "maximum"));
    if (text_is(type, "spread"))
        return has_member_in_other_room(s, rule, vm, host);
    if (list_has_word("exclusive separate", ' ', type))
        return !has_excluded_vm(s, rule, host);
    return are_other_members_on(s, rule, vm, host); /* affinity and depends-on */
}

bool all_rules_allow(const struct sim *s, int vm, int host)
{
    JSON_EACH (rule, s->all->rules)
        if (!allows(s, rule, vm, host))
            return false;
    return true;
}

bool all_rules_select(const struct sim *s, int vm)
{
    JSON_EACH (rule, s->all->rules)
        if (selects_vm(s, rule, vm))
            return true;
    return false;
}

/* ---- several VMs together ---- */

static struct all_rule read_rule(const struct sim *s, const json_t *json)
{
    const char *type = text_of(json, "type");
    struct all_rule rule = {.type = ALL_RULE_APART,
                            .spans_room = json_path_equals(json, "scope", "failure_domain")};
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (selects_vm(s, json, vm))
            rule.vms |= ALL_BIT(vm);
        else if (excludes(s, json, vm))
            rule.rivals |= ALL_BIT(vm);
    }
    if (text_is(type, "anti-affinity")) {
        rule.rivals = rule.vms;
    } else if (list_has_word("run-on not-on", ' ', type)) {
        rule.type = ALL_RULE_HOSTS;
        for (int i = 0; i < s->n_hosts; i++)
            if (selects_host(s, json, i) == text_is(type, "run-on"))
                rule.hosts |= ALL_BIT(i);
    } else if (list_has_word("affinity depends-on", ' ', type)) {
        rule.type = ALL_RULE_TOGETHER;
        rule.limit = 1;
        const char *first = json_string_value(json_array_get(json_at(json, "vms"), 0));
        if (text_is(type, "depends-on"))
            rule.dependent = ALL_BIT(sim_vm_index(s, first));
    } else if (text_is(type, "at-most")) {
        rule.type = ALL_RULE_AT_MOST;
        rule.limit = (int)json_integer_at_path(json, "maximum");
    } else if (text_is(type, "spread")) {
        rule.type = ALL_RULE_SPREAD;
        rule.limit = (int)json_integer_at_path(json, "minimum");
    } else if (text_is(type, "keep")) {
        rule.type = ALL_RULE_KEEP;
    }
    return rule;
}

static bool is_in_open_plan(const struct sim *s, int vm)
{
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p) && all_find_open_action(s, p, vm) != NULL)
            return true;
    return false;
}

/* Returns true if the leader can know that the VM runs on one host, or on none. */
static bool has_known_place(const struct sim *s, int vm)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    int host = ha_running_on(s, vm);
    if (s->migrations[vm].active || (host >= 0 && !all_is_well(s, host)))
        return false;
    if (host < 0 && record != NULL && record->state == HA_RECORD(INTERRUPTED))
        return true;
    for (int i = 0; i < s->n_hosts; i++) {
        const struct dom *dom = &s->doms[i][vm];
        if (i == host || !dom->present)
            continue;
        if (dom->state != SKEIN__VM_STATE__VM_STOPPED)
            return false;
        /* The host has not reported that the VM has stopped. */
        msec stopped_at = s->all->vms[vm].ran_at[i];
        if (stopped_at != 0 && s->all->hosts[i].well_at < stopped_at + ALL_NOTICED_MS)
            return false;
    }
    return true;
}

bool all_read_problem(const struct sim *s, uint64_t planned, struct all_problem *ret)
{
    *ret = (struct all_problem){
        .n_hosts = s->n_hosts, .n_vms = s->n_vms, .has_given_up = &s->all->has_search_given_up};
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        if (host >= 0)
            ret->start.on[host] |= ALL_BIT(vm);
        if (has_known_place(s, vm) && ((planned & ALL_BIT(vm)) || !is_in_open_plan(s, vm)))
            continue;
        ret->unsettled |= ALL_BIT(vm);
        for (int i = 0; i < s->n_hosts; i++)
            ret->n_arriving[i] += i != host && may_be_on(s, vm, i);
    }
    JSON_EACH (json, s->all->rules) {
        struct all_rule rule = read_rule(s, json);
        bool links_vms = rule.type != ALL_RULE_HOSTS && rule.type != ALL_RULE_KEEP;
        if (ret->n_rules == ALL_RULES_MAX)
            return false;
        if (links_vms && ((rule.vms | rule.rivals) & ret->unsettled))
            return false;
        ret->rules[ret->n_rules++] = rule;
    }
    return true;
}

/* ---- hosts that the way to rest leaves in service ---- */

/* A policy does not cross sites (docs/concepts/sites.md). */
static void offer_serving_hosts(const struct sim *s, struct all_problem *p, int closed_host)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        if (host < 0 || (p->unsettled & ALL_BIT(vm)))
            continue;
        bool can_move = all_can_move_as(s, vm, closed_host >= 0 ? "drain" : "safety");
        for (int i = 0; can_move && i < s->n_hosts; i++)
            if (i != closed_host && all_serves(s, i) && !all_is_removed(s, i) &&
                all_is_remote(s, i) == all_is_remote(s, host))
                p->destinations[vm] |= ALL_BIT(i);
    }
}

/* No migration brings a VM together with one that is not running. */
static bool depends_on_stopped_vm(const struct sim *s, const json_t *rule)
{
    if (!json_path_equals(rule, "type", "depends-on"))
        return false;
    const json_t *vms = json_object_get(rule, "vms");
    int dependent = sim_vm_index(s, json_string_value(json_array_get(vms, 0)));
    int other = sim_vm_index(s, json_string_value(json_array_get(vms, 1)));
    return ha_running_on(s, dependent) >= 0 && ha_running_on(s, other) < 0;
}

bool all_rule_can_be_repaired(const struct sim *s, size_t index)
{
    struct all_problem p;
    if (depends_on_stopped_vm(s, json_array_get(s->all->rules, index)))
        return false;
    if (!all_read_problem(s, 0, &p))
        return false;
    offer_serving_hosts(s, &p, -1);
    p.broken = &p.rules[index];
    /* A hold or a cooldown keeps a VM from making room, as in an evacuation. */
    for (int vm = 0; vm < s->n_vms; vm++) {
        bool is_bystander = !((p.broken->vms | p.broken->rivals) & ALL_BIT(vm));
        if (is_bystander && (all_may_be_held(s, vm) || s->vm_moved_at[vm] != 0))
            p.destinations[vm] = 0;
    }
    return all_solve(&p, NULL);
}

bool all_rules_block_drain(const struct sim *s, int host)
{
    struct all_problem p;
    if (!all_read_problem(s, 0, &p))
        return true;
    offer_serving_hosts(s, &p, host);
    for (int vm = 0; vm < s->n_vms; vm++)
        if (ha_running_on(s, vm) == host && p.destinations[vm] != 0)
            p.homeless |= ALL_BIT(vm);
    return !all_solve(&p, NULL);
}
