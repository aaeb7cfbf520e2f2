#include "agent/core/api/restart_risk.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/tags.h"
#include "agent/core/planning/planning.h"
#include "planner/core/model/rule_types.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/removal.h"

#define WARNINGS_MAX 5

/* ---- changes ---- */

static bool has_protected_vms(const struct state *state)
{
    Skein__VmRecord *const *vms;
    if (ha_consent(state_ha(state)) == NULL)
        return false;
    for (size_t i = 0, n = ha_vms(state_ha(state), &vms); i < n; i++)
        if (protection_covers(vms[i]))
            return true;
    return false;
}

/* `phrase` begins each message. Takes both requests. */
static json_t *new_change(const char *phrase, json_t *after, json_t *before)
{
    return json_pack("{s:s, s:o, s:o}", "phrase", phrase, "after", after, "before", before);
}

static json_t *new_restart_request(void)
{
    return json_pack("{s:s}", "kind", "restart");
}

static bool is_mandatory(const json_t *rule)
{
    return json_is_object(rule) && text_is(text_or(rule, "enforcement", "must"), "must");
}

/* A preference does not hinder a restart. A rule with a temporary suspension returns by itself. */
static bool sets_mandatory_rule(const json_t *command)
{
    if (!is_mandatory(json_at(command, "rule")))
        return false;
    return json_at(command, "suspend") == NULL || json_at(command, "seconds") != NULL;
}

/* Returns true if the command only suspends a rule, or repeats one that is in force. */
static bool keeps_or_relaxes_rule(const struct api_context *c, const json_t *command)
{
    const Skein__Rule *old =
        rulebook_find_rule(state_rulebook(c->state), text_of(command, "rule.name"));
    if (old == NULL)
        return false;
    _cleanup_json_ json_t *stored =
        json_loadb((const char *)old->rule.data, old->rule.len, 0, NULL);
    if (!json_equal(stored, json_at(command, "rule")))
        return false;
    if (json_at(command, "suspend") != NULL) /* unless it puts an end to a lasting suspension */
        return old->suspended_to == NULL || old->has_suspended_until_ms;
    return rulebook_get_rule_suspension_mode(old, c->step->now.wall) == NULL;
}

static bool compares_failure_domains(const json_t *rule)
{
    static const struct rule_type_info types[] = {
#define X(name, text, kind, scope, needs) {text, SCOPE_##scope, NEEDS_##needs},
        RULE_TYPES(X)
#undef X
    };

    if (text_at(rule, "scope") != NULL)
        return json_path_equals(rule, "scope", "failure_domain");
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (json_path_equals(rule, "type", types[i].name))
            return types[i].scope == SCOPE_DOMAIN;
    return true;
}

static bool rule_uses_tag(const json_t *rule, const struct tag_key *tag)
{
    if (tag->kind == TAG_HOST) {
        if (text_is(tag->key, TAG_FAILURE_DOMAIN) && compares_failure_domains(rule))
            return true;
        return json_object_get(json_at(rule, "select_hosts"), tag->key) != NULL ||
               json_list_contains(json_at(rule, "hosts_without_tags"), tag->key);
    }
    const char *each = text_of(rule, "each");
    if (starts_with(each, "tag:") && text_is(each + strlen("tag:"), tag->key))
        return true;
    return json_object_get(json_at(rule, "select"), tag->key) != NULL ||
           json_object_get(json_at(rule, "apart_from"), tag->key) != NULL ||
           json_list_contains(json_at(rule, "without_tags"), tag->key);
}

/* Returns false for a tag that is only signed again, and for that of a new or a deleted VM. The
 * placement of a new VM has its own check. */
static bool changes_tag(const struct api_context *c, const struct tag_key *tag, const json_t *value)
{
    const struct view_host *host;
    const char *old = tags_get(state_settings(c->state), tag->kind, tag->id, tag->key);
    if (texts_equal(old, json_string_value(value)))
        return false;
    return tag->kind == TAG_HOST || ha_vm(state_ha(c->state), tag->id) != NULL ||
           view_vm(c->view, tag->id, &host) != NULL;
}

/* Returns the value from agent.conf or the VM's metadata that the signed tag hides, or NULL. */
static const char *find_local_value(const struct api_context *c, const struct tag_key *tag)
{
    const struct view_host *host;
    if (tag->kind == TAG_VM) {
        const Skein__VmDetail *vm = view_vm(c->view, tag->id, &host);
        return vm != NULL ? tags_get_for_vm(NULL, vm, tag->key) : NULL;
    }
    host = view_find(c->view, tag->id);
    if (host == NULL || host->capability == NULL)
        return NULL;
    const Skein__HostCapability *own = host->capability;
    if (text_is(tag->key, TAG_FAILURE_DOMAIN)) /* a preview reads "" as no failure domain */
        return or_empty(own->failure_domain);
    return tags_get_effective(NULL, TAG_HOST, tag->id, own->tags, own->n_tags, tag->key);
}

/* Adds the values that the command's tags have afterwards to `tags`, and those that it changes also
 * to `changed`, unless that is NULL. */
static void collect_tags(const struct api_context *c, const json_t *command, json_t *tags,
                         json_t *changed)
{
    JSON_EACH_MEMBER (setting, value, json_at(command, "values")) {
        struct tag_key tag;
        if (!tag_setting_parse(setting, &tag))
            continue;
        const char *after =
            json_is_null(value) ? find_local_value(c, &tag) : json_string_value(value);
        json_object_set_new(tags, setting, json_pack("s?", after));
        if (changed != NULL && changes_tag(c, &tag, value))
            json_put_flag(changed, setting, true);
    }
}

static bool rule_uses_any_tag(const json_t *rule, const json_t *tags)
{
    JSON_EACH_MEMBER (setting, value, tags) {
        struct tag_key tag;
        if (tag_setting_parse(setting, &tag) && rule_uses_tag(rule, &tag))
            return true;
    }
    return false;
}

/* Returns the stored mandatory rules that use one of the tags, by their names. `replaced` has the
 * rules that change together with the tags, with null for those that end. */
static json_t *find_rules_using(const struct api_context *c, const json_t *tags,
                                const json_t *replaced)
{
    json_t *found = json_object();
    Skein__Rule *const *rules;
    size_t n = json_object_size(tags) > 0 ? rulebook_rules(state_rulebook(c->state), &rules) : 0;
    for (size_t i = 0; i < n; i++) {
        const Skein__Rule *r = rules[i];
        if (r->suspended_to != NULL && !r->has_suspended_until_ms)
            continue;
        _cleanup_json_ json_t *rule = json_loadb((const char *)r->rule.data, r->rule.len, 0, NULL);
        if (json_is_null(json_object_get(replaced, text_of(rule, "name"))))
            continue;
        if (is_mandatory(rule) && rule_uses_any_tag(rule, tags))
            json_object_set(found, text_of(rule, "name"), rule);
    }
    return found;
}

static json_t *describe_rules_and_tags(const struct api_context *c, const json_t *commands,
                                       bool with_forced)
{
    _cleanup_json_ json_t *rules = json_object(), *tags = json_object();
    _cleanup_json_ json_t *judged_rules = json_object(), *judged_tags = json_object();
    JSON_EACH (command, commands) {
        const char *type = text_of(command, "type");
        const char *name = text_or(command, "rule.name", text_of(command, "rule"));
        bool is_accepted = json_path_is_true(command, "force") && !with_forced;
        collect_tags(c, command, tags, is_accepted ? NULL : judged_tags);
        if (!starts_with(type, "rule-"))
            continue;
        json_object_del(judged_rules, name);
        if (!sets_mandatory_rule(command)) {
            json_object_set_new(rules, name, json_null());
            continue;
        }
        json_object_set(rules, name, json_at(command, "rule"));
        if (!is_accepted && !keeps_or_relaxes_rule(c, command))
            json_put_flag(judged_rules, name, true);
    }
    _cleanup_json_ json_t *affected = find_rules_using(c, judged_tags, rules);
    size_t n_judged = json_object_size(judged_rules);
    if (n_judged + json_object_size(affected) == 0 || !has_protected_vms(c->state))
        return NULL;
    const char *phrase = "after this change of tags";
    if (n_judged > 0)
        phrase = n_judged == 1 ? "with this rule" : "with these rules";
    /* Both simulations name the affected rules, because those may be suspended for a while. */
    json_object_update_missing(rules, affected);
    return new_change(phrase,
                      json_pack("{s:s, s:O, s:O}", "kind", "restart", "rules", rules, "tags", tags),
                      json_pack("{s:s, s:O}", "kind", "restart", "rules", affected));
}

bool restart_risk_is_removal(const json_t *command)
{
    return json_path_equals(command, "type", "restore") &&
           json_path_is_true(command, "no_return") &&
           json_path_equals(command, "reason", REMOVAL_REASON);
}

/* A drained or sleeping host could return, so it counts as in service. A failed one does not. */
static json_t *describe_removal(const struct api_context *c, const json_t *command)
{
    _cleanup_json_ json_t *hosts = json_array();
    JSON_EACH (host, json_at(command, "hosts")) {
        enum host_condition condition =
            reports_judge_by_name(c->view, c->state, c->step, json_string_value(host));
        if (condition != CONDITION_UNREACHABLE && condition != CONDITION_OFF)
            json_array_append(hosts, host);
    }
    if (json_array_size(hosts) == 0 || !has_protected_vms(c->state))
        return NULL;
    return new_change(
        "after this removal",
        json_pack("{s:s, s:O, s:O}", "kind", "drain", "hosts", hosts, "restored", hosts),
        json_pack("{s:s, s:O}", "kind", "restart", "restored", hosts));
}

json_t *restart_risk_describe_commands(const struct api_context *c, const json_t *commands,
                                       bool with_forced)
{
    const json_t *first = json_array_get(commands, 0); /* a removal is never part of a batch */
    if (!restart_risk_is_removal(first))
        return describe_rules_and_tags(c, commands, with_forced);
    return with_forced || !json_path_is_true(first, "force") ? describe_removal(c, first) : NULL;
}

json_t *restart_risk_describe_placement(const struct api_context *c, json_t *vms)
{
    if (!has_protected_vms(c->state))
        return NULL;
    return new_change("after this placement",
                      json_pack("{s:s, s:O}", "kind", "restart", "placed", vms),
                      new_restart_request());
}

/* ---- the verdict ---- */

struct restart_question {
    json_t *change, *context;
    json_t *shortfalls; /* with the change; NULL until the first simulation has ended */
    int64_t unchecked;  /* the hosts that this simulation has left out */
    restart_verdict_handler *done;
};

static void free_question(void *question)
{
    struct restart_question *q = question;
    json_decref(q->change);
    json_decref(q->context);
    json_decref(q->shortfalls);
    free(q);
}

static json_t *describe_shortfall(const json_t *change, const json_t *shortfall)
{
    return json_sprintf("%s, %s cannot be restarted if %s fails: %s", text_of(change, "phrase"),
                        text_of(shortfall, "vm"), text_of(shortfall, "host"),
                        text_of(shortfall, "reason"));
}

/* A VM's own risk is no reason to keep it off. */
static bool is_placed_vm(const json_t *change, const json_t *shortfall)
{
    const json_t *placed = json_at(change, "after.placed");
    if (text_at(shortfall, "uuid") != NULL)
        return json_find_object_by_string(placed, "uuid", text_at(shortfall, "uuid")) != NULL;
    return json_find_object_by_string(placed, "name", text_of(shortfall, "vm")) != NULL;
}

static void judge_new_shortfalls(const struct restart_question *q, const json_t *earlier,
                                 json_t *warnings, struct err *refusal)
{
    const json_t *change = q->change;
    size_t n = 0;
    JSON_EACH (shortfall, q->shortfalls) {
        const char *uuid = text_at(shortfall, "uuid");
        if (uuid != NULL && json_find_object_by_string(earlier, "uuid", uuid) != NULL)
            continue;
        _cleanup_json_ json_t *text = describe_shortfall(change, shortfall);
        if (n++ < WARNINGS_MAX)
            json_array_append(warnings, text);
        if (refusal->code == ERR_OK && !is_placed_vm(change, shortfall))
            err_set(refusal, ERR_CAPACITY, "%.400s; to accept that risk, add --force",
                    json_string_value(text));
    }
    if (n > WARNINGS_MAX)
        json_array_append_new(
            warnings, json_sprintf("%s, %zu more VMs cannot be restarted if their host fails",
                                   text_of(change, "phrase"), n - WARNINGS_MAX));
}

static void judge_unchecked_hosts(const struct restart_question *q, json_t *warnings,
                                  struct err *refusal)
{
    if (q->unchecked == 0)
        return;
    _cleanup_(freep) char *doubt = xasprintf(
        "it is not known whether the protected VMs of %lld host%s can be restarted %s, "
        "because too many hosts need a long search",
        (long long)q->unchecked, q->unchecked == 1 ? "" : "s", text_of(q->change, "phrase"));
    json_array_append_new(warnings, api_text(doubt));
    if (refusal->code == ERR_OK)
        err_set(refusal, ERR_CAPACITY,
                "%s; resolve the shortfalls in skein ha status, add capacity, or add --force",
                doubt);
}

/* Frees q. `earlier` lists the shortfalls without the change, and `failure` may be NULL. */
static void conclude(struct api *api, struct api_context *c, const struct caller *caller,
                     struct restart_question *q, const json_t *earlier, const struct err *failure)
{
    _cleanup_json_ json_t *warnings = json_array();
    struct restart_verdict verdict = {.warnings = warnings};
    if (failure == NULL) {
        judge_new_shortfalls(q, earlier, warnings, &verdict.refusal);
        judge_unchecked_hosts(q, warnings, &verdict.refusal);
    } else {
        _cleanup_(freep) char *doubt =
            xasprintf("it is not known whether the protected VMs can be restarted %s: %.300s",
                      text_of(q->change, "phrase"), failure->msg);
        json_array_append_new(warnings, api_text(doubt));
        err_set(&verdict.refusal,
                failure->code == ERR_NOT_LEADER ? ERR_NOT_LEADER : ERR_UNAVAILABLE,
                "%s; try again, or add --force", doubt);
    }
    q->done(api, c, caller, q->context, &verdict);
    free_question(q);
}

static void simulate(struct api *api, struct api_context *c, const struct caller *caller,
                     struct restart_question *q, json_t *request);

/* Only the hosts whose failure leaves VMs down need the second simulation. */
static void simulate_without_change(struct api *api, struct api_context *c,
                                    const struct caller *caller, struct restart_question *q)
{
    json_t *request = json_at(q->change, "before"), *hosts = json_put_array(request, "hosts");
    JSON_EACH (shortfall, q->shortfalls)
        if (!json_list_contains(hosts, text_of(shortfall, "host")))
            json_array_append(hosts, json_at(shortfall, "host"));
    /* A removal moves VMs away from hosts on which they may already be at risk. */
    json_array_extend(hosts, json_at(request, "restored"));
    simulate(api, c, caller, q, request);
}

static void take_outcome(struct api *api, struct api_context *c, const struct caller *caller,
                         void *question, const json_t *outcome, const struct err *failure)
{
    static const struct err incomplete = {.code = ERR_INTERNAL,
                                          .msg = "the worker returned no result"};
    struct restart_question *q = question;
    json_t *shortfalls = json_at(outcome, "shortfalls");
    if (q->shortfalls == NULL)
        q->unchecked = json_integer_value(json_at(outcome, "hosts_unchecked"));
    if (!json_is_array(shortfalls)) {
        conclude(api, c, caller, q, NULL, outcome == NULL ? failure : &incomplete);
    } else if (q->shortfalls != NULL || json_array_size(shortfalls) == 0) {
        conclude(api, c, caller, q, shortfalls, NULL);
    } else {
        q->shortfalls = json_incref(shortfalls);
        simulate_without_change(api, c, caller, q);
    }
}

static void simulate(struct api *api, struct api_context *c, const struct caller *caller,
                     struct restart_question *q, json_t *request)
{
    const struct preview_question question = {q, take_outcome, free_question};
    struct err failure;
    if (api_ask_preview(api, c, caller, request, &question, &failure) < 0)
        conclude(api, c, caller, q, NULL, &failure);
}

void restart_risk_judge(struct api *api, struct api_context *c, const struct caller *caller,
                        json_t *change, json_t *context, restart_verdict_handler *done)
{
    const struct restart_question q = {.change = change, .context = context, .done = done};
    simulate(api, c, caller, xmemdup(&q, sizeof q), json_at(change, "after"));
}
