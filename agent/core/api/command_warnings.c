#include "agent/core/api/command_warnings.h"

#include "agent/core/api/ha.h"
#include "agent/core/api/host_order_check.h"
#include "agent/core/api/selection.h"
#include "agent/core/api/warnings.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/admin_vms.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/orders/tags.h"
#include "agent/core/progress/progress.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/policy_level.h"
#include "planner/core/model/power_policies.h"
#include "planner/core/model/shipped.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/model/tag_values.h"
#include "planner/core/model/way.h"
#include "proto/canon.h"

static bool is_foreign(const struct preview *p, const Skein__Vote *vote)
{
    return vote != NULL && strcmp(vote->person, p->t->person) != 0;
}

static void warn_of_replacement(const struct preview *p, const char *what, const Skein__Vote *vote)
{
    if (is_foreign(p, vote))
        api_warn(p->warnings, WARNING_REPLACES, "this replaces %s, which %s set at %s%s%s", what,
                 vote->person, TIME_TEXT((msec)vote->at_ms / 1000 * 1000),
                 is_nonempty(vote->reason) ? ": " : "", or_empty(vote->reason));
}

/* ---- settings and tags ---- */

static void check_power_policies(const struct preview *p, const char *value)
{
    struct power_policies named;
    size_t len;
    power_policies_parse(value, &named);
    for (size_t i = 0; i < named.n; i++)
        if (library_find(state_library(p->c->state), named.names[i]) == NULL &&
            shipped_policy(named.names[i], &len) == NULL)
            api_warn(p->warnings, WARNING_NO_EFFECT, "there is no policy %s", named.names[i]);
}

static void check_tag(const struct preview *p, const struct tag_key *tag, const char *value)
{
    struct err doubt;
    if (tag_key_check_spelling(tag->kind, tag->key, &doubt) < 0)
        api_warn(p->warnings, WARNING_NO_EFFECT, "%s", doubt.msg);
    if (tag->kind == TAG_VM && way_check_tag(tag->key, value, &doubt) < 0)
        api_warn(p->warnings, WARNING_NO_EFFECT, "%s", doubt.msg);
    if (tag->kind == TAG_VM && text_is(tag->key, TAG_POWER_POLICY))
        check_power_policies(p, value);
    if (strcmp(tag->key, "standby") == 0 && strcasecmp(value, "never") != 0 &&
        strcasecmp(value, "keep") != 0 && strcasecmp(value, "prefer") != 0)
        api_warn(p->warnings, WARNING_NO_EFFECT,
                 "this value has no effect; standby=never keeps a host awake, standby=prefer lets "
                 "it sleep first, and standby=keep "
                 "keeps it in standby");
}

static void warn_of_vms_that_keep_copies(const struct preview *p)
{
    const struct settings *settings = state_settings(p->c->state);
    struct progress_names vms = {0};
    FOR_EACH_VIEW_HOST (host, p->c->view) {
        for (size_t i = 0; i < host->n_vms; i++) {
            const char *tag = tags_get_for_vm(settings, host->vms[i], STORAGE_KEEP_COPIES_KEY);
            if (tag != NULL && storage_keep_copies_setting_is_on(tag))
                progress_add_name(&vms, or_empty(host->vms[i]->name));
        }
    }
    if (vms.n > 0)
        api_warn(p->warnings, WARNING_NO_EFFECT,
                 "the tag " STORAGE_KEEP_COPIES_KEY "=on still keeps the copies of %s", vms.text);
}

/* A setting's value can be a secret, so only tags are quoted. */
static void check_settings(const struct preview *p)
{
    const struct settings *settings = state_settings(p->c->state);
    JSON_EACH_MEMBER (key, value, settings_command_values(p->t)) {
        const char *old = settings_get(settings, key);
        if (text_is(key, "policies.drain") && json_is_string(value) &&
            !library_is_on(state_library(p->c->state), json_string_value(value)))
            api_warn(p->warnings, WARNING_NO_EFFECT,
                     "drains ignore this setting while no policy %s is active",
                     json_string_value(value));
        if (text_is(key, STORAGE_KEEP_COPIES_KEY) &&
            !storage_keep_copies_setting_is_on(json_string_value(value)))
            warn_of_vms_that_keep_copies(p);
        struct tag_key tag;
        bool is_tag = tag_setting_parse(key, &tag);
        if (is_tag && json_is_string(value))
            check_tag(p, &tag, json_string_value(value));
        if (old == NULL || (is_tag && text_is(json_string_value(value), old)))
            continue;
        _cleanup_(freep) char *what =
            is_tag ? xasprintf("the tag %s=%s", tag.key, old) : xasprintf("the value of %s", key);
        warn_of_replacement(p, what, settings_vote(settings, key));
    }
}

/* ---- holds, freezes and hosts ---- */

static msec end_of_command(const struct preview *p)
{
    return p->now + json_integer_at_path(p->command, "seconds") * 1000;
}

static bool is_same_hold(const Skein__Hold *a, const Skein__Hold *b)
{
    return a != NULL && a->until_ms == b->until_ms && a->vote->at_ms == b->vote->at_ms &&
           text_is(a->vote->person, b->vote->person);
}

/* The VMs that one earlier command holds share a warning. */
static void check_hold(const struct preview *p)
{
    const struct admin *admin = state_admin(p->c->state);
    _cleanup_json_ json_t *parts = admin_split_by_vm(p->command);
    JSON_EACH (part, parts) {
        const Skein__Hold *old = admin_hold(admin, text_of(part, "uuid"), p->now);
        struct progress_names vms = {0};
        if (old == NULL)
            continue;
        JSON_EACH (other, parts) {
            const Skein__Hold *hold = admin_hold(admin, text_of(other, "uuid"), p->now);
            if (is_same_hold(hold, old))
                progress_add_name(&vms, hold->vm);
        }
        const char *until = TIME_TEXT((msec)old->until_ms / 1000 * 1000);
        if (is_foreign(p, old->vote)) {
            _cleanup_(freep) char *what = xasprintf("the hold of %s until %s", vms.text, until);
            warn_of_replacement(p, what, old->vote);
        } else if (json_path_equals(p->command, "type", "hold") &&
                   end_of_command(p) < (msec)old->until_ms) {
            api_warn(p->warnings, WARNING_SHORTENS_HOLD,
                     "this shortens your hold of %s, which lasts until %s", vms.text, until);
        }
    }
}

static void check_freeze(const struct preview *p)
{
    const Skein__Freeze *freeze = admin_freeze(state_admin(p->c->state), p->now);
    if (freeze != NULL)
        api_warn(p->warnings, WARNING_ALREADY_FROZEN,
                 "%s has already frozen the cluster until %s, and this adds a second freeze",
                 freeze->vote->person, TIME_TEXT((msec)freeze->until_ms / 1000 * 1000));
    if (!json_path_is_true(p->command, "keep_ha") && ha_consent(state_ha(p->c->state)) != NULL)
        api_warn(p->warnings, WARNING_SUSPENDS_HA,
                 "the freeze also suspends high availability: no failed host is fenced, and no VM "
                 "is restarted, even after a power cut");
}

void api_warn_of_freezes(const struct api_context *c, json_t *warnings)
{
    Skein__Freeze *const *freezes;
    for (size_t i = 0, n = admin_freezes(state_admin(c->state), &freezes); i < n; i++) {
        const Skein__Freeze *f = freezes[i];
        if (f->shutdown)
            api_warn(warnings, WARNING_SHUT_DOWN,
                     "no plan starts, because the cluster is shut down");
        else if ((msec)f->until_ms > c->step->now.wall)
            api_warn(warnings, WARNING_FROZEN,
                     "no plan starts before %s, because %s has frozen the cluster",
                     TIME_TEXT((msec)f->until_ms / 1000 * 1000), f->vote->person);
    }
}

static void check_plan_request(const struct preview *p)
{
    api_warn_of_freezes(p->c, p->warnings);
}

static void check_maintenance(const struct preview *p)
{
    const struct api_context *c = p->c;
    JSON_EACH (item, json_at(p->command, "hosts")) {
        const char *host = json_string_value(item);
        enum host_condition condition = reports_judge_by_name(c->view, c->state, c->step, host);
        if (condition == CONDITION_UNREACHABLE || condition == CONDITION_OFF)
            api_warn(p->warnings, WARNING_HOST_DOWN,
                     "%s is down, and will still be in maintenance mode when it returns", host);
    }
}

static void check_restore(const struct preview *p)
{
    JSON_EACH (item, json_at(p->command, "hosts")) {
        const char *host = or_empty(json_string_value(item));
        if (api_host_update_has_failed(p->c->state, host))
            api_warn(p->warnings, WARNING_UPDATE_FAILED,
                     "the update of %s has failed, and the host may be only partly updated", host);
    }
}

/* ---- high availability ---- */

/* The freeze of a cluster shutdown ends with the cluster's start, so it is not worth a warning. */
static void check_restarts(const struct preview *p)
{
    Skein__Freeze *const *freezes;
    for (size_t i = 0, n = admin_freezes(state_admin(p->c->state), &freezes); i < n; i++) {
        const Skein__Freeze *f = freezes[i];
        if (!f->shutdown && !f->keeps_ha && (msec)f->until_ms > p->now)
            api_warn(p->warnings, WARNING_FROZEN,
                     "no VM is restarted before %s, because %s has frozen the cluster",
                     TIME_TEXT((msec)f->until_ms / 1000 * 1000), f->vote->person);
    }
}

static void check_ha_disable(const struct preview *p)
{
    const struct ha *ha = state_ha(p->c->state);
    struct progress_names abandoned = {0};
    Skein__HostRecord *const *hosts;
    Skein__VmRecord *const *vms;
    /* Without its start gate, a returning host may autostart a VM that now runs elsewhere. */
    for (size_t i = 0, n = ha_hosts(ha, &hosts); i < n; i++)
        if (ha_is_proven_lost(hosts[i]))
            api_warn(p->warnings, WARNING_HOST_LOST, "host %s is still lost", hosts[i]->host);
    /* Only its host can protect a VM again, and only after the VM has run or was acknowledged. */
    for (size_t i = 0, n = ha_vms(ha, &vms); i < n; i++)
        if (vms[i]->protect &&
            list_has_word("down unknown", ' ', api_ha_availability(p->c, vms[i])))
            progress_add_name(&abandoned, vms[i]->name);
    if (abandoned.n > 0)
        api_warn(p->warnings, WARNING_ABANDONS_VMS,
                 "disabling high availability gives up the restart of the VMs that are down or "
                 "unreachable, even if you enable it again: %s",
                 abandoned.text);
}

/* ---- selectors ---- */

static size_t count_vms(const struct preview *p, const json_t *selectors, size_t limit)
{
    _cleanup_json_ json_t *vms = selection_list_vms(p->c, selectors, limit);
    return json_array_size(vms);
}

/* VMs may be tagged later, so an unused tag is no error. */
static void check_consent(const struct preview *p)
{
    JSON_EACH (tag, json_at(p->command, "tags")) {
        _cleanup_json_ json_t *selectors = json_pack("[O]", tag);
        if (count_vms(p, selectors, 1) == 0)
            api_warn(p->warnings, WARNING_NO_MATCH, "no VM has the tag %s", json_string_value(tag));
    }
    warn_of_replacement(p, "the options of high availability",
                        ha_consent_vote(state_ha(p->c->state)));
}

static void check_rule(const struct preview *p)
{
    const json_t *rule = json_at(p->command, "rule");
    const char *name = text_or(rule, "name", text_of(p->command, "rule"));
    const Skein__Rule *old = rulebook_find_rule(state_rulebook(p->c->state), name);
    _cleanup_(freep) char *what = xasprintf("the rule %s", name);
    if (old != NULL)
        warn_of_replacement(p, what, old->vote);

    _cleanup_json_ json_t *selectors = json_array();
    JSON_EACH_MEMBER (key, value, json_at(rule, "select"))
        json_array_append_new(selectors,
                              json_sprintf("%s=%s", key, or_empty(json_string_value(value))));
    size_t n_vms = json_array_size(json_at(rule, "vms"));
    if (json_array_size(selectors) > 0)
        n_vms = count_vms(p, selectors, 2);
    _cleanup_(freep) char *tags = json_join(selectors, ", ");
    if (n_vms == 0 && tags[0] != '\0')
        api_warn(p->warnings, WARNING_NO_MATCH, "no VM has the tags %s", tags);
    if (n_vms == 1 && ends_with(text_of(rule, "type"), "affinity"))
        api_warn(p->warnings, WARNING_NO_EFFECT, "the rule has only one VM, so it has no effect");
}

/* ---- policies ---- */

static void check_activation(const struct preview *p, const char *policy, const char *digest)
{
    const struct library *library = state_library(p->c->state);
    const Skein__PolicyRecord *r = library_find(library, policy);
    const Skein__PolicyVersion *trial = r != NULL ? r->shadow : NULL;
    if (trial != NULL && text_is(digest, trial->digest) && is_foreign(p, trial->vote))
        api_warn(p->warnings, WARNING_FOREIGN_VERSION,
                 "this activates version %.12s of %s, which %s has put into shadow mode", digest,
                 policy, trial->vote->person);
    if (library_get_policy_pause_command(library) != NULL)
        api_warn(p->warnings, WARNING_POLICIES_PAUSED, "all policies are paused");
}

static void check_order(const struct preview *p)
{
    const char *policy = text_of(p->command, "policy");
    if (json_path_is_true(p->command, "activate"))
        check_activation(p, policy, text_of(p->command, "policy_digest"));
    _cleanup_json_ json_t *before = policy_level_get_limits(p->c->state, policy, p->now),
                          *after = policy_level_pick_limits(p->command);
    _cleanup_(freep) char *what = xasprintf("the limits of %s", policy);
    if (json_path_is_true(p->command, "until_revoked") && !json_equal(before, after))
        warn_of_replacement(p, what, policy_level_find_order(p->c->state, policy, p->now));
}

static void warn_of_starts(const struct preview *p, const char *policy)
{
    struct progress_names vms = {0};
    for (struct governed_cursor at = {0}; state_next_governed_vm(p->c->state, &at);)
        if (text_is(desired_get_policy(&at.desired), policy) && !at.desired.inherited)
            progress_add_name(&vms, at.vm->name);
    if (vms.n > 0)
        api_warn(p->warnings, WARNING_STARTS_VMS,
                 "Skein will start the VMs that %s has stopped: %s", policy, vms.text);
}

static void check_switch(const struct preview *p)
{
    const char *policy = text_of(p->command, "policy"), *to = text_or(p->command, "to", "on");
    const char *digest = text_at(p->command, "digest");
    bool stops = strcmp(to, "off") == 0 || strcmp(to, "shadow") == 0;
    if (!stops)
        check_activation(p, policy, digest);
    if (stops && library_is_on(state_library(p->c->state), policy))
        warn_of_starts(p, policy);
    if (stops && (p->t->roles & BY_APPROVER) == 0 &&
        library_is_on(state_library(p->c->state), policy))
        api_warn(p->warnings, WARNING_CANNOT_UNDO,
                 "only an approver or an admin can switch %s on again", policy);

    const Skein__Vote *order = policy_level_find_order(p->c->state, policy, p->now);
    struct order terms;
    if (order != NULL && text_is(to, "manual") && text_is(policy, ADMIN_DRAIN_POLICY))
        api_warn(p->warnings, WARNING_ENDS_SHUTDOWN_DRAINS,
                 "a host's shutdown will stop its VMs instead of migrating them");
    if (digest == NULL || strcmp(to, "on") != 0 || order == NULL)
        return;
    if (policy_level_is_order_of(order, policy, p->now, &terms) && terms.moves_per_hour > 0 &&
        strcmp(terms.policy_digest, digest) != 0)
        api_warn(p->warnings, WARNING_SUSPENDS_AUTOMATION,
                 "the standing order of %s does not cover this version, so the plans of %s will "
                 "need approval",
                 order->person, policy);
}

/* ---- plans ---- */

static void check_approval(const struct preview *p)
{
    const struct admin *admin = state_admin(p->c->state);
    const struct plan *plan = state_plan(p->c->state, text_of(p->command, "plan"));
    if (plan == NULL)
        return;
    /* A freeze only delays the plan, so the actions are judged for the time after it. */
    msec start = p->now;
    for (const Skein__Freeze *f;
         (f = admin_find_freeze_blocking_plan(admin, plan->body, start)) != NULL;)
        start = (msec)f->until_ms;
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const struct plan_item *item = &plan->items[i];
        struct err why;
        if (plan_action_ended(plan_item_state(item)) || plan_item_live(item))
            continue;
        if (admin_check_move(admin, plan->body, item->move, plan->made_at, start, &why) < 0)
            api_warn(p->warnings, WARNING_CANCELS_ACTION,
                     "an action of the plan will be cancelled, because %s", why.msg);
    }
}

static void check_rejection(const struct preview *p)
{
    const struct plan *plan = state_plan(p->c->state, text_of(p->command, "plan"));
    if (plan == NULL || strcmp(plan->body->class, "drain") != 0)
        return;
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const char *host = plan->body->moves[i].from;
        if (admin_drains(state_admin(p->c->state), host))
            api_warn(p->warnings, WARNING_DRAIN_CONTINUES,
                     "%s is still being drained, so Skein will propose another plan", host);
    }
}

json_t *command_list_warnings(const struct api_context *c, const struct trust_command *t)
{
    static const struct {
        const char *type;
        void (*check)(const struct preview *p);
    } checks[] = {
        {SETTINGS_VERB, check_settings},
        {"hold", check_hold},
        {"release", check_hold},
        {"release-all", check_hold},
        {"freeze", check_freeze},
        {"maintenance", check_maintenance},
        {"ha-enable", check_consent},
        {"rule-add", check_rule},
        {"rule-set", check_rule},
        {"rule-remove", check_rule},
        {"order", check_order},
        {"policy-switch", check_switch},
        {"policy-promote", check_switch},
        {"approve", check_approval},
        {"reject", check_rejection},
        {"cancel", check_rejection},
        {"restore", check_restore},
        {"uncordon", check_restore},
        {"ha-enable", check_restarts},
        {"ha-confirm", check_restarts},
        {"ha-restart", check_restarts},
        {"cluster-start", check_restarts},
        {"ha-disable", check_ha_disable},
        {"migrate", preview_check_migration},
        {"rollback", preview_check_rollback},
        {"migrate", check_plan_request},
        {"spread", check_plan_request},
        {"rollback", check_plan_request},
        {"wake", check_plan_request},
        {"standby", check_plan_request},
        {"drill", check_plan_request},
        {"drain-schedule", preview_check_schedule},
    };

    const struct preview p = {c, t, t->command, c->step->now.wall, json_array()};
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
        if (text_is(command_type(t), checks[i].type))
            checks[i].check(&p);
    return p.warnings;
}
