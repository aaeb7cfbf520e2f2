#include "agent/core/api/command_check.h"

#include <stdio.h>

#include "agent/core/api/command_effects.h"
#include "agent/core/api/command_warnings.h"
#include "agent/core/api/listing.h"
#include "agent/core/api/restart_risk.h"
#include "agent/core/api/warnings.h"
#include "agent/core/orders/command_schema.h"
#include "agent/core/orders/key_roles.h"
#include "agent/core/orders/leftover_release.h"
#include "agent/core/orders/tags.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/policy_level.h"
#include "agent/core/state/revision.h"
#include "agent/core/state/scheduled_drains.h"
#include "agent/core/state/trial.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"

enum command_effect {
    COMMAND_UNCHANGED,
    COMMAND_CHANGES,
    /* The settings exist with valid signatures. Their values can be secrets, so they are compared
     * only by /v1/config/compare, which knows who is asking. */
    COMMAND_DEPENDS_ON_VALUES,
};

/* A new host rejects a value whose signer has left, so signing that value again is a change. */
static bool is_still_signed(const struct api_context *c, const Skein__Vote *vote)
{
    _cleanup_(trust_command_done) struct trust_command stored = {0};
    const struct node_conf *conf = c->step->conf;
    struct err err;
    return command_open(conf->trust, conf->cluster_uuid, vote->envelope.data, vote->envelope.len,
                        (msec)vote->at_ms, &stored, &err) == 0 &&
           settings_check(&stored, &err) == 0;
}

static enum command_effect effect_on_settings(const struct api_context *c,
                                              const struct trust_command *t)
{
    const struct settings *settings = state_settings(c->state);
    enum command_effect effect = COMMAND_UNCHANGED;
    const Skein__Vote *verified = NULL;
    JSON_EACH_MEMBER (key, value, settings_command_values(t)) {
        const Skein__Vote *vote = settings_vote(settings, key);
        if ((vote == NULL) != json_is_null(value))
            return COMMAND_CHANGES;
        if (vote == NULL)
            continue;
        if (!starts_with(key, SETTINGS_TAG_PREFIX))
            effect = COMMAND_DEPENDS_ON_VALUES;
        else if (!text_is(settings_get(settings, key), json_string_value(value)))
            return COMMAND_CHANGES;
        if (vote != verified && !is_still_signed(c, vote))
            return COMMAND_CHANGES;
        verified = vote;
    }
    return effect;
}

/* Returns the members that have an effect. */
static json_t *terms_of(const json_t *command)
{
    json_t *terms = json_object();
    JSON_EACH_MEMBER (key, value, command) {
        bool is_empty =
            json_is_false(value) || (json_is_array(value) && json_array_size(value) == 0);
        if (!is_empty && !list_has_word("reason expected activate", ' ', key))
            json_object_set(terms, key, value);
    }
    return terms;
}

/* A stored command ends when its signer leaves, so another admin's signature is a change. */
static bool repeats(const Skein__Vote *vote, const struct trust_command *t)
{
    if (vote == NULL || strcmp(vote->person, t->person) != 0)
        return false;
    _cleanup_json_ json_t *stored =
        json_loadb((const char *)vote->command.data, vote->command.len, 0, NULL);
    _cleanup_json_ json_t *before = terms_of(stored), *after = terms_of(t->command);
    return json_equal(before, after);
}

static bool is_version(const Skein__PolicyVersion *version, const char *digest)
{
    return version != NULL && text_is(digest, version->digest);
}

static bool repeats_order(const struct api_context *c, const struct trust_command *t)
{
    const Skein__PolicyRecord *r =
        library_find(state_library(c->state), text_of(t->command, "policy"));
    bool runs = r != NULL && r->switched_to == NULL &&
                is_version(r->active, text_at(t->command, "policy_digest"));
    if (json_path_is_true(t->command, "activate") && !runs)
        return false;
    Skein__Vote *const *orders = NULL;
    size_t n_orders = state_orders(c->state, &orders);
    for (size_t i = 0; i < n_orders; i++)
        if (json_path_is_true(t->command, "until_revoked") && repeats(orders[i], t))
            return automation_check_signer(c->state, orders[i], c->step->now.wall,
                                           &(struct err){0}) == 0;
    return false;
}

static bool repeats_schedule(const struct api_context *c, const struct trust_command *t)
{
    msec now = c->step->now.wall;
    struct order schedule;
    struct err err;
    if (order_read(t->command, &schedule, &err) < 0)
        return false;
    const Skein__Vote *waiting = state_find_waiting_drain(c->state, &schedule, now);
    return repeats(waiting, t) && automation_check_signer(c->state, waiting, now, &err) == 0;
}

static bool repeats_consent(const struct api_context *c, const struct trust_command *t)
{
    const Skein__Vote *vote = ha_consent_vote(state_ha(c->state));
    struct ha_consent stored = {0}, asked = {0};
    struct err ignored;
    if (vote == NULL || strcmp(vote->person, t->person) != 0 ||
        ha_consent_verify(c->step->conf->trust, c->step->conf->cluster_uuid, vote,
                          c->step->now.wall, &stored, &ignored) < 0 ||
        ha_consent_read(t->command, &asked, &ignored) < 0)
        return false;
    return memcmp(stored.tags, asked.tags, sizeof asked.tags) == 0 &&
           memcmp(stored.fencers, asked.fencers, sizeof asked.fencers) == 0 &&
           stored.fence_timeout == asked.fence_timeout &&
           stored.fences_per_hour == asked.fences_per_hour && stored.power_on == asked.power_on;
}

static bool repeats_rule(const struct api_context *c, const struct trust_command *t)
{
    const Skein__Rule *r =
        rulebook_find_rule(state_rulebook(c->state), text_of(t->command, "rule.name"));
    if (r == NULL || json_at(t->command, "seconds") != NULL ||
        (msec)r->suspended_until_ms > c->step->now.wall)
        return false;
    _cleanup_json_ json_t *stored = json_loadb((const char *)r->rule.data, r->rule.len, 0, NULL);
    return json_equal(stored, json_at(t->command, "rule")) &&
           texts_equal(rulebook_get_rule_suspension_mode(r, c->step->now.wall),
                       text_at(t->command, "suspend"));
}

static bool has_approving_order(const struct api_context *c, const char *policy)
{
    Skein__Vote *const *orders;
    struct order terms;
    for (size_t i = 0, n = state_orders(c->state, &orders); i < n; i++)
        if (policy_level_is_order_of(orders[i], policy, c->step->now.wall, &terms) &&
            terms.moves_per_hour > 0)
            return true;
    return false;
}

static bool repeats_switch(const struct api_context *c, const struct trust_command *t)
{
    const Skein__PolicyRecord *r =
        library_find(state_library(c->state), text_of(t->command, "policy"));
    if (r == NULL)
        return false;
    const char *digest = text_at(t->command, "digest");
    bool is_shadow = json_path_equals(t->command, "to", "shadow") && is_version(r->shadow, digest);
    if (digest != NULL && !is_shadow && !is_version(r->active, digest))
        return false;
    if (r->switched_to != NULL)
        return json_path_equals(t->command, "to", r->switched_to);
    if (json_path_equals(t->command, "to", "manual"))
        return !has_approving_order(c, r->name);
    bool has_only_shadow = r->active == NULL && r->shadow != NULL;
    return json_path_equals(t->command, "to", "on") ||
           (has_only_shadow && json_path_equals(t->command, "to", "shadow"));
}

/* The voters refuse a repetition of the other commands. */
static enum command_effect effect_of(const struct api_context *c, const struct trust_command *t)
{
    static const struct {
        const char *type;
        bool (*is_repeated)(const struct api_context *c, const struct trust_command *t);
    } types[] = {{"order", repeats_order},
                 {"drain-schedule", repeats_schedule},
                 {"ha-enable", repeats_consent},
                 {"rule-set", repeats_rule},
                 {"policy-switch", repeats_switch}};

    if (text_is(command_type(t), SETTINGS_VERB))
        return effect_on_settings(c, t);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (text_is(command_type(t), types[i].type) && types[i].is_repeated(c, t))
            return COMMAND_UNCHANGED;
    return COMMAND_CHANGES;
}

static unsigned read_roles(const json_t *user)
{
    const json_t *roles = json_at(user, "roles");
    unsigned bits = 0;
    if (roles == NULL || json_list_contains(roles, "admin"))
        bits |= TRUST_ADMIN;
    if (json_list_contains(roles, "operator"))
        bits |= TRUST_OPERATOR;
    if (json_list_contains(roles, "approver"))
        bits |= TRUST_APPROVER;
    return bits;
}

static int check_tag_values(const struct trust_command *t, struct err *err)
{
    JSON_EACH_MEMBER (key, value, settings_command_values(t)) {
        struct tag_key tag;
        if (json_is_string(value) && tag_setting_parse(key, &tag) &&
            tag_value_check(tag.kind, tag.key, json_string_value(value), err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* Returns what is wrong with the server's part of a URL, or NULL. */
static const char *find_url_problem(const char *text)
{
    const char *server = strstr(text, "://");
    if (server == NULL)
        return NULL;
    server += strlen("://");
    _cleanup_(freep) char *authority = xasprintf("%.*s", (int)strcspn(server, "/?#"), server);
    const char *user_end = strrchr(authority, '@');
    const char *host = user_end != NULL ? user_end + 1 : authority, *colon = strrchr(host, ':');
    int64_t port;
    if (host[0] == '\0' || colon == host)
        return "has no host name";
    /* The colons within brackets belong to an IPv6 address. */
    if (colon == NULL || strchr(colon, ']') != NULL)
        return NULL;
    if (!quantity_parse_count(colon + 1, 1, UINT16_MAX, &port))
        return "has a port that is not a number from 1 to 65535";
    return NULL;
}

int api_check_setting_urls(const struct trust_command *t, struct err *err)
{
    JSON_EACH_MEMBER (key, value, settings_command_values(t)) {
        if (!starts_with(key, "notices.") || starts_with(key, "notices.smtp_"))
            continue;
        const char *problem = find_url_problem(or_empty(json_string_value(value)));
        if (problem != NULL)
            return err_set(err, ERR_INVALID, "%s: the URL %s", key, problem);
    }
    return 0;
}

static bool is_modified_leftover(const Skein__Leftover *file, const char *uuid)
{
    return text_is(file->uuid, uuid) && text_is(file->reason, LEFTOVER_MODIFIED);
}

/* A signed rollback is refused when it is planned. A preview has no plan, so it looks for the usual
 * obstacles itself. */
static int check_rollback(const struct api_context *c, const json_t *moves, struct err *err)
{
    size_t n_returned = 0;
    JSON_EACH (move, moves) {
        const struct view_host *at = NULL, *to = view_find(c->view, text_of(move, "to"));
        const Skein__HostCapability *host = to != NULL ? to->capability : NULL;
        n_returned += view_vm(c->view, text_of(move, "uuid"), &at) != NULL && at == to;
        for (size_t i = 0; host != NULL && i < host->n_leftovers; i++)
            if (is_modified_leftover(host->leftovers[i], text_of(move, "uuid")))
                return err_set(err, ERR_CONFLICT,
                               "%s on %s was modified after the migration, and a rollback does not "
                               "overwrite that file; move the file away",
                               or_empty(host->leftovers[i]->path), to->name);
    }
    if (n_returned > 0 && n_returned == json_array_size(moves))
        return err_set(err, ERR_CONFLICT,
                       "the plan's VMs are already back on their original hosts");
    return 0;
}

/* The file's host decides when the command is signed. It also knows which processes use a file. */
static int check_file_exists(const struct api_context *c, const json_t *command, struct err *err)
{
    const struct view_host *host = view_find(c->view, text_of(command, "host"));
    const Skein__HostCapability *cap = host != NULL ? host->capability : NULL;
    const char *file = text_of(command, "path");
    if (cap == NULL || !view_reachable(host))
        return err_set(err, ERR_UNAVAILABLE, "%s is unreachable; try: skein status",
                       text_of(command, "host"));
    if (FIND_POINTER_BY_TEXT(cap->kept_copies, cap->n_kept_copies, path, file) == NULL &&
        FIND_POINTER_BY_TEXT(cap->leftovers, cap->n_leftovers, path, file) == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s has no leftover file %s; try: skein leftovers",
                       host->name, file);
    return 0;
}

/* One agent executes such a command, so the voters have nothing to check. */
static int check_shell_command(const struct api_context *c, const struct trust_command *t,
                               struct err *err)
{
    char reason[COMMAND_REASON_MAX];
    struct leftover_release release;
    if (!text_is(command_type(t), "leftover-release"))
        return command_validate(t, FAMILY_SHELL, reason, err) < 0 ? -(int)err->code : 0;
    if (leftover_release_read(t, text_of(t->command, "host"), &release, err) < 0)
        return -(int)err->code;
    return check_file_exists(c, t->command, err);
}

/* The roles are only claimed. Admitting a command has no side effect, and its errors reveal nothing
 * that a viewer cannot read. */
static int check(const struct api_context *c, const struct trust_command *t, struct call *call,
                 struct err *err)
{
    enum command_family family;
    if (command_schema_check(t->command, err) < 0)
        return -(int)err->code;
    const struct command_row *row = command_find_definition_by_type(command_type(t), &family);
    if (family == FAMILY_SHELL)
        return check_shell_command(c, t, err);
    if (json_at(t->command, "source") == NULL &&
        json_dumpb(t->command, NULL, 0, JSON_COMPACT) > COMMAND_ENVELOPE_MAX)
        return err_set(err, ERR_LIMIT, "the command is larger than %u bytes", COMMAND_ENVELOPE_MAX);
    if (api_admit_without_proposal(c, t, family, call, err) < 0 ||
        key_check_tag_request(t, err) < 0)
        return -(int)err->code;
    if (tags_check_command(state_gates(c->state), t, err) < 0)
        return -(int)err->code;
    if (text_is(row->type, "rollback"))
        return check_rollback(c, json_at(t->command, "moves"), err);
    return check_tag_values(t, err);
}

/* The context has the "response" without the verdict, and "force". */
static void answer_with_restart_risks(struct api *api _unused_, struct api_context *c,
                                      const struct caller *caller, json_t *context,
                                      const struct restart_verdict *verdict)
{
    json_t *response = json_at(context, "response");
    if (verdict->refusal.code != ERR_OK && !json_path_is_true(context, "force")) {
        api_answer_err(c, caller, &verdict->refusal);
        return;
    }
    JSON_EACH (text, verdict->warnings)
        api_warn(json_at(response, "warnings"), WARNING_NO_RESTART, "%s", json_string_value(text));
    api_answer(c, caller, 200, json_incref(response));
}

static int check_batch(const json_t *batch, struct err *err)
{
    if (batch != NULL && !json_is_array(batch))
        return err_set(err, ERR_INVALID, "\"batch\" must be a list of commands");
    JSON_EACH (command, batch)
        if (command_schema_check(command, err) < 0)
            return err_wrap(err, "batch");
    return 0;
}

/* The result borrows its command from the request. */
static struct trust_command claim_command(const struct api_context *c, const json_t *request)
{
    struct trust_command t = {.roles = read_roles(json_at(request, "user")),
                              .issued_at = c->step->now.wall,
                              .expires_at = TIME_MAX,
                              .command = json_at(request, "command")};
    snprintf(t.person, sizeof t.person, "%s", text_or(request, "user.name", "the user"));
    /* No signed command has these. */
    memset(t.key, '0', sizeof t.key - 1);
    memset(t.nonce, '0', sizeof t.nonce - 1);
    memset(t.digest, '0', sizeof t.digest - 1);
    return t;
}

/* The present state does not show whether a command succeeds after other ones. */
static bool follows_other_commands(const json_t *request)
{
    const json_t *command = json_at(request, "command"), *batch = json_at(request, "batch");
    if (restart_risk_is_removal(command))
        return true;
    return batch != NULL && !json_equal(json_array_get(batch, 0), command);
}

/* Describes the admitted command of r->facts, or returns the refusal of the voters. */
static int show_preview(const struct api_context *c, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    const struct trust_command t = claim_command(c, r->facts);
    const json_t *source = text_at(r->facts, "source") != NULL ? json_at(r->facts, "source") : NULL;
    msec now = c->step->now.wall;
    enum command_effect effect = effect_of(c, &t);
    if (effect == COMMAND_UNCHANGED) {
        *ret = json_pack("{s:b, s:[], s:[]}", "changed", false, "effects", "warnings");
    } else {
        if (!follows_other_commands(r->facts) &&
            trial_check_command(c->state, &t, source, now, err) < 0)
            return -(int)err->code;
        *ret =
            json_pack("{s:o?, s:o, s:o}", "changed", effect == COMMAND_CHANGES ? json_true() : NULL,
                      "effects", command_list_effects(c, t.command, source), "warnings",
                      command_list_warnings(c, &t));
    }
    json_object_set_new(*ret, "expected", revision_of_subject(c->state, t.command, now));
    return 0;
}

/* The restarts depend on all commands that are applied together. */
static int answer(struct api *api, struct api_context *c, const struct caller *caller,
                  const struct api_request *r, struct err *err)
{
    const json_t *command = json_at(r->facts, "command"), *batch = json_at(r->facts, "batch");
    _cleanup_json_ json_t *alone = json_pack("[O]", command);
    _cleanup_json_ json_t *change =
        restart_risk_describe_commands(c, batch != NULL ? batch : alone, true);
    json_t *response = NULL;
    if (change == NULL && trial_needs_inventory(command)) {
        if (api->n_listings >= API_LISTINGS_MAX)
            return api_repeat_soon(api, c, caller, r, err);
        api_start_listing(api, c, caller, r, NULL, show_preview);
    } else if (show_preview(c, r, &response, err) < 0) {
        return -(int)err->code;
    } else if (change == NULL) {
        api_answer(c, caller, 200, response);
    } else {
        restart_risk_judge(api, c, caller, TAKE_PTR(change),
                           json_pack("{s:o, s:b}", "response", response, "force",
                                     json_path_is_true(command, "force")),
                           answer_with_restart_risks);
    }
    return 0;
}

int api_check_command(struct api *api, struct api_context *c, const struct caller *caller,
                      const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *request = NULL;
    if (r->body_len == 0 || r->body_len > COMMAND_POLICY_MAX)
        return err_set(err, ERR_INVALID, "the request must have a \"command\" of at most %u bytes",
                       COMMAND_POLICY_MAX);
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    if (canon_parse((const char *)r->body, r->body_len, "request", &request, err) < 0)
        return -(int)err->code;
    const struct trust_command t = claim_command(c, request);
    struct call call = {.caller = *caller};
    if (check(c, &t, &call, err) < 0 || check_batch(json_at(request, "batch"), err) < 0) {
        if (call.must_wait)
            return api_repeat_soon(api, c, caller, r, err);
        api_answer_status(c, caller, api_status_of_command(err), err);
        return 0;
    }
    struct api_request admitted = *r;
    admitted.facts = request;
    return answer(api, c, caller, &admitted, err);
}

json_t *api_list_commands(const struct api_context *c _unused_)
{
    json_t *list = json_array();
    for (int family = 0; family < FAMILY_COUNT; family++) {
        const struct command_row *row = command_get_verb_table((enum command_family)family);
        for (; row->type != NULL; row++)
            json_array_append_new(
                list, json_pack("{s:s, s:s, s:[s*, s*, s]}", "type", row->type, "route", row->route,
                                "roles", (row->roles & TRUST_OPERATOR) != 0 ? "operator" : NULL,
                                (row->roles & TRUST_APPROVER) != 0 ? "approver" : NULL, "admin"));
    }
    return json_pack("{s:o}", "commands", list);
}
