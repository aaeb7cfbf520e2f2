#include "agent/core/arbiter/windows.h"

#include "agent/core/orders/tags.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static bool selects_hosts(const struct gate_rule *rule)
{
    return rule->hosts != NULL || rule->n_host_tags > 0;
}

static bool applies_to_kind(const struct gate_rule *rule, enum work_kind kind)
{
    return !rule->asked && gate_rule_names_class(rule, work_get(kind)->class);
}

static bool should_avoid(const struct arbiter *a, const struct gate_rule *rule, enum work_kind kind)
{
    if (rule->min_actions > 1 || !applies_to_kind(rule, kind))
        return false;
    bool is_partial = rule->n_tags > 0 || selects_hosts(rule);
    return is_partial && !gate_rule_open(rule, false, a->s->now.wall);
}

static bool covers_host(const struct arbiter *a, const struct gate_rule *rule, const char *name)
{
    const struct view_host *host = view_find(a->view, name);
    return gate_rule_names_host(rule, name) &&
           tags_host_matches(state_settings(a->state), rule, name,
                             host != NULL ? host->capability : NULL);
}

static bool covers_vm(const struct arbiter *a, const struct gate_rule *rule, const char *uuid,
                      const char *host)
{
    const struct view_host *home;
    return covers_host(a, rule, host) &&
           tags_vm_matches(state_settings(a->state), rule, view_vm(a->view, uuid, &home));
}

static bool splitting_may_evade(const struct gate_rule *rule, const struct plan_body *body)
{
    struct gate_rule with_any_tags = *rule;
    with_any_tags.n_tags = with_any_tags.n_host_tags = 0;
    return rule->min_actions > 1 && gate_rule_concerns(&with_any_tags, body, NULL);
}

/* A drain gains nothing by moving only some of a host's VMs early. */
static const char *get_unit_of_work(const struct plan_move *m, enum work_kind kind)
{
    return kind == WORK_DRAIN ? m->from : m->uuid;
}

static bool delays_unrelated_work(const struct arbiter *a, const struct gate_rule *rule,
                                  const struct plan_body *body)
{
    enum work_kind kind = work_kind_of(body);
    const struct plan_move *end = body->moves + body->n_moves;
    _cleanup_json_ json_t *waiting = json_object();
    bool applies = false;
    for (const struct plan_move *m = body->moves; m < end; m++) {
        bool covers_source = covers_vm(a, rule, m->uuid, m->from);
        applies |= covers_source || covers_vm(a, rule, m->uuid, m->to);
        if (covers_source && m->type == PLAN_MIGRATE)
            json_object_set_new(waiting, get_unit_of_work(m, kind), json_true());
    }
    for (const struct plan_move *m = body->moves; applies && m < end; m++)
        if (m->type == PLAN_MIGRATE && json_object_get(waiting, get_unit_of_work(m, kind)) == NULL)
            return true;
    return false;
}

bool windows_delay_unrelated_work(const struct arbiter *a, const struct plan_body *body)
{
    const struct gate_rules *rules = state_gates(a->state);
    enum work_kind kind = work_kind_of(body);
    if (rules == NULL || (kind != WORK_EMERGENCY && kind != WORK_DRAIN))
        return false;
    bool delays = false;
    for (const struct gate_rule *rule = rules->rules; rule < rules->rules + rules->n; rule++) {
        if (splitting_may_evade(rule, body))
            return false;
        delays |= should_avoid(a, rule, kind) && delays_unrelated_work(a, rule, body);
    }
    return delays;
}

static bool is_drained(const struct model_host *host)
{
    return host->state == HOST_DRAINING || host->state == HOST_MAINTENANCE;
}

static void hide_hosts(const struct arbiter *a, const struct gate_rule *rule,
                       struct fleet_model *fleet)
{
    FOR_EACH_FLEET_HOST (host, fleet) {
        if (!covers_host(a, rule, host->name))
            continue;
        if (host->state == HOST_UP)
            host->state = HOST_CORDONED;
        host->can_wake = host->standby_allowed = TRI_NO;
        host->stays_awake = "the time window of an approval rule is closed";
    }
}

/* Leaves out the drains that need to migrate one of the rule's VMs. */
static void postpone_drains(const struct arbiter *a, const struct gate_rule *rule,
                            struct fleet_model *fleet)
{
    FOR_EACH_FLEET_VM (vm, fleet) {
        bool is_active = vm->state == VM_RUNNING || vm->state == VM_PAUSED;
        if (!is_active || vm->home_name == NULL)
            continue;
        struct model_host *home = fleet_find_host(fleet, vm->home_name);
        if (home != NULL && is_drained(home) && covers_vm(a, rule, vm->uuid, vm->home_name))
            home->state = HOST_CORDONED;
    }
}

static void keep_vms(const struct arbiter *a, const struct gate_rule *rule,
                     struct fleet_model *fleet)
{
    _cleanup_json_ json_t *uuids = json_array();
    FOR_EACH_FLEET_VM (vm, fleet)
        if (covers_vm(a, rule, vm->uuid, vm->home_name))
            json_array_append_new(uuids, json_string(vm->uuid));
    if (json_array_size(uuids) == 0)
        return;
    json_t *rules = json_object_get(fleet->terms, "rules");
    if (rules == NULL)
        rules = json_put_array(fleet->terms, "rules");
    json_array_append_new(rules, json_pack("{s:o, s:s, s:s, s:O}", "name",
                                           json_sprintf("%s (time window)", rule->name), "type",
                                           "keep", "enforcement", "must", "vms", uuids));
}

void windows_mark_fleet(const struct arbiter *a, enum work_kind kind, struct fleet_model *fleet)
{
    const struct gate_rules *rules = state_gates(a->state);
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *rule = &rules->rules[i];
        if (!should_avoid(a, rule, kind))
            continue;
        keep_vms(a, rule, fleet);
        if (selects_hosts(rule))
            hide_hosts(a, rule, fleet);
        if (kind == WORK_DRAIN)
            postpone_drains(a, rule, fleet);
    }
}

/* ---- previews ---- */

/* The caller frees only the moves, which borrow the preview's strings. */
static struct plan_body make_body(const json_t *preview)
{
    const json_t *moves = json_object_get(preview, "moves");
    struct plan_body body = {.class = (char *)work_get(WORK_DRAIN)->class,
                             .moves = xcalloc(json_array_size(moves) + 1, sizeof *body.moves)};
    JSON_EACH (move, moves)
        body.moves[body.n_moves++] = (struct plan_move){.type = PLAN_MIGRATE,
                                                        .vm = (char *)text_of(move, "vm"),
                                                        .uuid = (char *)text_of(move, "uuid"),
                                                        .from = (char *)text_of(move, "from"),
                                                        .to = (char *)text_of(move, "to")};
    return body;
}

bool windows_delay_unrelated_preview(const struct arbiter *a, const json_t *preview)
{
    struct plan_body body = make_body(preview);
    bool delays = windows_delay_unrelated_work(a, &body);
    free(body.moves);
    return delays;
}

static void add_caution(const struct arbiter *a, const struct gate_rule *rule,
                        const struct plan_body *body, json_t *preview)
{
    _cleanup_json_ json_t *vms = json_array();
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (covers_vm(a, rule, m->uuid, m->from) || covers_vm(a, rule, m->uuid, m->to))
            json_array_append_new(vms, json_string(m->vm));
    if (json_array_size(vms) == 0)
        return;
    json_t *text =
        json_sprintf("the migration waits for the time window of approval rule %s", rule->name);
    json_array_append_new(json_put_array(preview, "cautions"),
                          json_pack("{s:o, s:O}", "text", text, "vms", vms));
}

void windows_add_cautions(const struct arbiter *a, json_t *preview)
{
    const struct gate_rules *rules = state_gates(a->state);
    struct plan_body body = make_body(preview);
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *rule = &rules->rules[i];
        if (applies_to_kind(rule, WORK_DRAIN) && body.n_moves >= rule->min_actions &&
            !gate_rule_open(rule, false, a->s->now.wall))
            add_caution(a, rule, &body, preview);
    }
    free(body.moves);
}

static json_t *list_covered_hosts(const struct arbiter *a, const struct gate_rule *rule)
{
    json_t *hosts = json_array();
    FOR_EACH_VIEW_HOST (host, a->view)
        if (covers_host(a, rule, host->name))
            json_array_append_new(hosts, json_string(host->name));
    return hosts;
}

json_t *windows_list_for_emergencies(const struct arbiter *a)
{
    const struct gate_rules *rules = state_gates(a->state);
    json_t *list = json_array();
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *rule = &rules->rules[i];
        if (rule->n_windows == 0 || !applies_to_kind(rule, WORK_EMERGENCY))
            continue;
        json_t *hosts = selects_hosts(rule) ? list_covered_hosts(a, rule) : NULL;
        json_array_append_new(list, json_pack("{s:s, s:o*}", "rule", rule->name, "hosts", hosts));
    }
    return list;
}
