/* all_gates.c - draws approval rules, and judges which VMs they delay.
 *
 * The judgement follows docs/how-to/approval-rules.md, and uses none of the product's verdicts. */
#include "tests/sim/all.h"

#define RULES_MAX 2

/* ---- drawing ---- */

/* The faults begin at 22:00. Each window is open during the set-up, and again from 22:15. */
const char *all_draw_window(struct sim *s)
{
    static const char *const windows[] = {"22:15-21:59", "22:15-21:59", "22:07-21:59",
                                          "22:15-22:06"};
    return windows[all_draw(s, ARRAY_SIZE(windows))];
}

static void add_text(json_t *rule, const char *members)
{
    _cleanup_(freep) char *text = xasprintf("{%s}", members);
    for (char *c = text; *c != '\0'; c++)
        if (*c == '\'')
            *c = '"';
    REQUIRE(json_object_update_new(rule, json_loads(text, 0, NULL)) == 0);
}

static json_t *draw_rule(struct sim *s, int number)
{
    static const char *const selectors[] = {
        "'tags': {'" ALL_VM_TAG "': '" ALL_VM_TAG_VALUE "'}",
        "'tags': {'" ALL_VM_TAG "': '" ALL_VM_TAG_VALUE "'}",
        "'tags': {'" ALL_VM_TAG "': '" ALL_VM_TAG_VALUE "'}, 'classes': ['drain', 'thermal']",
        "'tags': {'" ALL_VM_TAG "': '" ALL_VM_TAG_VALUE "'}, 'classes': ['drain', 'recovery']",
        "'hosts': ['hv1']",
        "'host_tags': {'" ALL_HOST_TAG "': '" ALL_HOST_TAG_VALUE "'}, 'classes': ['drain', 'user']",
        "'classes': ['drain', 'user']",
        "'classes': ['optimise', 'restore']",
        "'min_actions': 3",
    };
    static const char *const demands[] = {
        "'canary': 1, 'soak_seconds': 120",
        "'canary': 2, 'soak_seconds': 90",
        "'notice_seconds': 120",
        "'approvers': 2",
        "'people': ['bert'], 'ticket': 'CHG[0-9]+'",
        "'orders': false",
    };
    json_t *rule = json_pack("{s:o}", "name", json_sprintf("rule%d", number));
    add_text(rule, selectors[all_draw(s, ARRAY_SIZE(selectors))]);
    if (all_percent(s, 40)) {
        add_text(rule, demands[all_draw(s, ARRAY_SIZE(demands))]);
        return rule;
    }
    json_object_set_new(rule, "windows", json_pack("[s]", all_draw_window(s)));
    if (all_percent(s, 25))
        add_text(rule, "'overrun_minutes': 2");
    return rule;
}

static const struct gate_rules *get_gates(const struct trust *trust)
{
    return ((const struct sim *)trust->arg)->all->gates;
}

void all_set_gates(struct sim *s, json_t *rules)
{
    struct err err;
    _cleanup_json_ json_t *owned = rules;
    _cleanup_(freep) char *text = json_dumps(owned, JSON_COMPACT);
    SIM_TRACE(s, "approval rules: %s", text);
    REQUIRE(gate_rules_read(owned, &s->all->gates, &err) == 0);
    s->trust.gates = get_gates;
}

void all_draw_gates(struct sim *s)
{
    json_t *rules = json_array();
    for (int n = 1 + all_draw(s, RULES_MAX); n > 0; n--)
        json_array_append_new(rules, draw_rule(s, n));
    all_set_gates(s, rules);
}

/* ---- what a rule selects ---- */

#define FOR_EACH_GATE_RULE(rule, s)                                                                \
    for (const struct gate_rule *rule = (s)->all->gates != NULL ? (s)->all->gates->rules : NULL;   \
         rule != NULL && rule < (s)->all->gates->rules + (s)->all->gates->n; rule++)

static bool contains(char *const *list, const char *text)
{
    while (*list != NULL && strcmp(*list, text) != 0)
        list++;
    return *list != NULL;
}

static bool selects_class(const struct gate_rule *rule, const char *class)
{
    if (rule->classes != NULL)
        return contains(rule->classes, class);
    return !list_has_word("recovery wake", ' ', class);
}

static bool selects_host(const struct sim *s, const struct gate_rule *rule, int host)
{
    if (host < 0)
        return false;
    if (rule->hosts != NULL && !contains(rule->hosts, s->hosts[host].name))
        return false;
    return rule->n_host_tags == 0 || all_has_rack_tag(host);
}

static bool selects_vm(const struct sim *s, const struct gate_rule *rule, int vm)
{
    return rule->n_tags == 0 || s->ha->vms[vm].is_gold;
}

static bool selects_move(const struct sim *s, const struct gate_rule *rule,
                         const struct plan_move *m)
{
    if (plan_move_is_power(m) ? rule->n_tags > 0 : !selects_vm(s, rule, sim_vm_index(s, m->uuid)))
        return false;
    return selects_host(s, rule, sim_host_index(s, m->from)) ||
           selects_host(s, rule, sim_host_index(s, m->to));
}

static bool selects_plan(const struct sim *s, const struct gate_rule *rule, const struct plan *p)
{
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++)
        if (selects_move(s, rule, m))
            return true;
    return false;
}

/* Drains, evacuations and restarts get a plan for each group of VMs, unless that could evade a
 * rule with min_actions. Any other plan waits as a whole. */
static bool is_judged_by_vm(const struct sim *s, const struct plan_body *body)
{
    FOR_EACH_GATE_RULE (rule, s)
        if (rule->min_actions > 1 && selects_class(rule, body->class))
            return false;
    if (text_is(body->class, "drain"))
        return body->policy[0] != '\0'; /* the wave of a site drain stays together */
    return body->emergency || text_is(body->class, "recovery");
}

/* A VM that only makes room for a selected VM shares that VM's plan. */
static bool makes_room_for_selected_vm(const struct sim *s, const struct gate_rule *rule,
                                       const struct plan *p, const struct plan_move *leaving)
{
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        bool follows =
            m->type == PLAN_MIGRATE && m->step > leaving->step && text_is(m->to, leaving->from);
        if (follows && selects_move(s, rule, m))
            return true;
    }
    return false;
}

/* ---- what a rule demands ---- */

static bool is_open_at(const struct gate_rule *rule, msec wall)
{
    return window_open(rule->windows, rule->n_windows, wall);
}

static bool has_begun_in_window(const struct gate_rule *rule, const struct plan *p)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (i->permit != NULL && is_open_at(rule, (msec)i->permit->issued_at_ms))
            return true;
    return false;
}

/* A plan that has begun may overrun its window. `p` may be NULL. */
static bool is_closed(const struct sim *s, const struct gate_rule *rule, const struct plan *p)
{
    if (is_open_at(rule, all_wall(s)))
        return false;
    bool may_overrun = p != NULL && has_begun_in_window(rule, p);
    return !may_overrun || !is_open_at(rule, all_wall(s) - rule->overrun);
}

static bool is_in_notice_period(const struct sim *s, const struct gate_rule *rule,
                                const struct plan *p)
{
    msec approved_at = p->made_at;
    for (size_t i = 0; i < p->n_votes; i++)
        approved_at = MAX(approved_at, (msec)p->votes[i]->at_ms);
    return rule->notice > 0 && all_wall(s) - approved_at < rule->notice;
}

static bool awaits_canary(const struct sim *s, const struct gate_rule *rule, const struct plan *p,
                          const struct plan_item *item)
{
    size_t n_canaries = MIN((size_t)rule->canary, p->body->n_moves);
    if (item != NULL && item < p->items + n_canaries)
        return false;
    for (const struct plan_item *i = p->items; i < p->items + n_canaries; i++) {
        if (!plan_action_ended(plan_item_state(i)))
            return true;
        if (all_wall(s) - (msec)i->report->ended_at_ms < rule->soak)
            return true;
    }
    return false;
}

static bool delays_plan(const struct sim *s, const struct gate_rule *rule, const struct plan *p,
                        const struct plan_item *item)
{
    if (!selects_class(rule, p->body->class) || !selects_plan(s, rule, p))
        return false;
    /* The VMs that other plans claimed when the plan was made count too. */
    _cleanup_(freep) char *by_size = xasprintf(GATE_BY_SIZE "%s", rule->name);
    if (p->body->n_moves < rule->min_actions &&
        !texts_contain_n(p->put->gates, p->put->n_gates, by_size))
        return false;
    return is_closed(s, rule, p) || is_in_notice_period(s, rule, p) ||
           awaits_canary(s, rule, p, item);
}

/* ---- the verdicts ---- */

bool all_gates_delay(const struct sim *s, const struct plan *p, int vm)
{
    const struct plan_item *item = all_find_open_action(s, p, vm);
    FOR_EACH_GATE_RULE (rule, s) {
        if (!delays_plan(s, rule, p, item))
            continue;
        if (!is_judged_by_vm(s, p->body))
            return true;
        /* A fallback gets no plan of its own, but belongs to the drain's last plan. */
        if (item != NULL && plan_move_stops(item->move) && text_is(p->body->class, "drain"))
            return true;
        if (item != NULL && selects_move(s, rule, item->move))
            return true;
        if (item != NULL && makes_room_for_selected_vm(s, rule, p, item->move))
            return true;
        if (selects_vm(s, rule, vm) && selects_host(s, rule, ha_running_on(s, vm)))
            return true;
    }
    return false;
}

bool all_gates_count_claimed_vms(const struct sim *s, const struct all_work *work, int n_own,
                                 int n_claimed)
{
    FOR_EACH_GATE_RULE (rule, s) {
        int least = (int)rule->min_actions;
        if (selects_class(rule, work->class) && n_own < least && n_own + n_claimed >= least)
            return true;
    }
    return false;
}

static const struct plan *find_ongoing_plan(const struct sim *s, const char *class, int vm)
{
    FOR_EACH_PLAN (p, s->witness)
        if (p->state == ALL_PLAN(ONGOING) && text_is(p->body->class, class) &&
            all_find_open_action(s, p, vm) != NULL)
            return p;
    return NULL;
}

bool all_gates_close_host(const struct sim *s, const char *class, int vm, int host)
{
    FOR_EACH_GATE_RULE (rule, s) {
        if (rule->min_actions > 1 || !selects_class(rule, class) || is_open_at(rule, all_wall(s)))
            continue;
        if (!selects_vm(s, rule, vm) || !selects_host(s, rule, host))
            continue;
        if (is_closed(s, rule, find_ongoing_plan(s, class, vm)))
            return true;
    }
    return false;
}
