/* rules.c - lists the placement rules and their states. */
#include "agent/core/api/api_priv.h"
#include "agent/core/api/decisions.h"
#include "agent/core/api/next_steps.h"
#include "agent/core/api/vm_lists.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The VMs' names beside the rule's UUIDs; null for one that is not known. */
static json_t *names_of(const struct api_context *c, const json_t *uuids)
{
    json_t *list = json_array();
    JSON_EACH (uuid, uuids) {
        const char *name = vm_lists_find_name(c, json_string_value(uuid));
        json_array_append_new(list, name != NULL ? json_string(name) : json_null());
    }
    return list;
}

static void put_rule_state(const struct api_context *c, const Skein__Rule *r, json_t *o)
{
    const char *suspension = rulebook_get_rule_suspension_mode(r, c->step->now.wall),
               *word = "unknown";
    const char *mode = suspension != NULL ? suspension : text_or(o, "rule.enforcement", "must");
    const json_t *state = leader_get_rule_state(c->duty, r->name);
    if (strcmp(mode, "off") == 0)
        word = "off";
    else if (state != NULL)
        word = json_path_is_true(state, "violated") ? "violated" : "holds";
    json_object_update_new(o, json_pack("{s:s, s:o, s:s, s:s?}", "mode", mode, "until",
                                        canon_time(suspension != NULL ? r->suspended_until_ms : 0),
                                        "state", word, "message",
                                        text_or(state, "message", text_at(state, "no_spare"))));
}

/* One plan repairs all violated rules, so they share one step. */
static void add_next_step(const struct api_context *c, json_t *rules)
{
    if (json_find_object_by_string(rules, "state", "violated") == NULL)
        return;
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    decisions_add(c, duty);
    _cleanup_json_ json_t *step = next_step_for_rules(c, json_at(duty, "policies"));
    JSON_EACH (rule, rules)
        if (json_path_equals(rule, "state", "violated"))
            json_object_set(rule, "next_step", step);
}

json_t *api_show_rules(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__Rule *const *rules = NULL;
    size_t n_rules = rulebook_rules(state_rulebook(c->state), &rules);
    for (size_t i = 0; i < n_rules; i++) {
        Skein__Rule *record = rules[i];
        json_t *rule = json_loadb((const char *)record->rule.data, record->rule.len, 0, NULL);
        json_t *o = api_order_json(record->vote, record->vote->at_ms);
        json_object_set_new(o, "vms", names_of(c, json_object_get(rule, "vms")));
        json_object_set_new(o, "name", json_string(record->name));
        json_object_set_new(o, "rule", rule);
        put_rule_state(c, record, o);
        json_array_append_new(list, o);
    }
    add_next_step(c, list);
    return json_pack("{s:o}", "rules", list);
}
