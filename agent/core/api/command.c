/* api/command.c - what people signed: verified, proposed, and answered when it was applied. */

#include "agent/core/api/api_priv.h"
#include "agent/core/api/command_check.h"
#include "agent/core/api/ha.h"
#include "agent/core/api/host_order_check.h"
#include "agent/core/api/listing.h"
#include "agent/core/api/request_check.h"
#include "agent/core/api/restart_risk.h"
#include "agent/core/execution/voter_wake.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/orders/command_schema.h"
#include "agent/core/orders/scheduled_drain.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/plan/plan.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/state/alarms.h"
#include "agent/core/state/backup.h"
#include "agent/core/state/batch.h"
#include "agent/core/state/bulk_commands.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/policy_level.h"
#include "agent/core/state/revision.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* A refusal is part of the record, wherever it was given: who signed, as far as that was verified,
 * and by whose session or agent it came. */
static void audit_refusal(struct api_context *c, const struct caller *caller,
                          const struct api_request *r, const char *person, const struct err *err)
{
    effect_audit(c->step, "approval.refused", "{s:s, s:o, s:s, s:s*, s:s*, s:s*}", "code",
                 err_name(err->code), "reason", api_text(err->msg), "path", r->path, "who",
                 null_if_empty(person), "guest", null_if_empty(caller->guest), "from",
                 null_if_empty(caller->host));
}

/* ---- checks that need a view of the whole fleet, which only the leader has ---- */

/* What a drain says of single VMs: they are where it drains. */
static int check_fallbacks(const struct api_context *c, const struct admin_command *order,
                           struct err *err)
{
    const struct view_host *host;
    for (size_t i = 0; i < order->fallbacks.n; i++) {
        const struct vm_fallback *f = &order->fallbacks.vms[i];
        if (view_vm(c->view, f->uuid, &host) == NULL)
            return err_set(err, ERR_NOT_FOUND,
                           "VM %s (%s) is not on any known host; try: skein vm list", f->vm,
                           f->uuid);
        if (!texts_contain_n(order->hosts, order->n_hosts, host->name))
            return err_set(err, ERR_CONFLICT,
                           "VM %s is on %s, which is not one of the hosts to drain", f->vm,
                           host->name);
    }
    return 0;
}

/* The voters do not know which hosts and VMs there are: a typing error is caught here. */
static int check_order(const struct api_context *c, const struct admin_command *order,
                       struct err *err)
{
    const struct view_host *host;
    for (size_t i = 0; i < order->n_hosts; i++)
        if (view_find(c->view, order->hosts[i]) == NULL &&
            admin_host(state_admin(c->state), order->hosts[i]) == NULL)
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                           order->hosts[i]);
    if (check_fallbacks(c, order, err) < 0)
        return -(int)err->code;
    if ((order->verb == ADMIN_HOLD || order->verb == ADMIN_RELEASE_ALL ||
         order->verb == ADMIN_EXCEPT) &&
        view_vm(c->view, order->uuid, &host) == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "VM %s (%s) is not on any known host; try: skein vm list",
                       order->vm[0] != '\0' ? order->vm : "?", order->uuid);
    return 0;
}

/* The same for the further VMs of a hold or a release. */
static int check_further_vms(const struct api_context *c, const json_t *command, struct err *err)
{
    JSON_EACH (vm, json_at(command, "with"))
        if (view_vm(c->view, text_of(vm, "uuid"), NULL) == NULL)
            return err_set(err, ERR_NOT_FOUND,
                           "VM %s (%s) is not on any known host; try: skein vm list",
                           text_or(vm, "vm", "?"), text_of(vm, "uuid"));
    return 0;
}

/* Likewise; and what the planner cannot read must not come in: no plan could be made. */
static int check_rule(const struct api_context *c, const struct rulebook_command *rule,
                      struct err *err)
{
    int rc = rulebook_check(rule, err);
    if (rc < 0 || rule->rule == NULL)
        return rc;
    _cleanup_json_ json_t *doc = json_loadb(rule->rule, rule->rule_len, 0, NULL);
    const struct view_host *at;
    /* Accept a removed host or VM if the existing rule names it, so the rule can still change. */
    const Skein__Rule *old = rulebook_find_rule(state_rulebook(c->state), rule->name);
    _cleanup_json_ json_t *before =
        old != NULL ? json_loadb((const char *)old->rule.data, old->rule.len, 0, NULL) : NULL;
    JSON_EACH (item, json_object_get(doc, "hosts")) {
        if (view_find(c->view, json_string_value(item)) == NULL &&
            !json_list_contains(json_at(before, "hosts"), json_string_value(item)))
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                           json_string_value(item));
    }
    JSON_EACH (item, json_object_get(doc, "vms")) {
        const char *uuid = json_string_value(item);
        /* Only the inventory has the VMs of a host that failed before this leader's election. */
        bool is_known =
            view_vm(c->view, uuid, &at) != NULL || ha_vm(state_ha(c->state), uuid) != NULL;
        if (!is_known && !json_list_contains(json_at(before, "vms"), uuid))
            return err_set(err, ERR_NOT_FOUND, "VM %s is not on any known host; try: skein vm list",
                           uuid);
    }
    return 0;
}

static int check_scheduled_drain(const struct api_context *c, const struct trust_command *t,
                                 msec start_at, struct err *err)
{
    _cleanup_(freep) struct admin_command *drain = xmalloc(sizeof *drain);
    if (start_at >= t->expires_at)
        return err_set(err, ERR_INVALID,
                       "the signature expires before \"start_at\"; sign with a longer lifetime");
    if (scheduled_drain_read(t, start_at, drain, err) < 0)
        return -(int)err->code;
    return check_order(c, drain, err);
}

/* The issuer asks that again: here it is said before the token is given. */
static int check_token(const struct api_context *c, const struct tokens_command *token,
                       struct err *err)
{
    if (token->verb == TOKENS_CREATE && !token->replace &&
        (step_votes(c->step->conf, token->host) || view_find(c->view, token->host) != NULL))
        return err_set(err, ERR_CONFLICT,
                       "host %s already exists; to replace it, create the token with --replace",
                       token->host);
    return 0;
}

/* ---- one admission check for each command family of command_types.h ---- */

/* Parses a verified command and, on the leader, checks the command against the cluster. Sets
 * call->answer to the response that is sent if the voters apply the command. */
typedef int admit_function(const struct api_context *c, const struct trust_command *t,
                           struct call *call, struct err *err);

/* Builds the JSON members that most command responses share. key may be NULL. */
static json_t *receipt(const struct trust_command *t, const char *key, const char *value)
{
    json_t *o = json_pack("{s:s, s:s}", "order", command_type(t), "person", t->person);
    if (key != NULL)
        json_object_set_new(o, key, json_string(value));
    return o;
}

/* Sets call->is_forced. Voters of 0.7.0 refuse the signed member, so a query replaces it until the
 * upgrade is complete. */
static int read_force(const struct api_context *c, const struct trust_command *t, struct call *call,
                      struct err *err)
{
    if (json_at(t->command, "force") == NULL) {
        call->is_forced =
            call->has_force_query && state_cluster_version(c->state) < CLUSTER_VERSION_0_8;
        return 0;
    }
    call->is_forced = json_path_is_true(t->command, "force");
    if (call->is_check) /* the client chooses between the member and the query when it signs */
        return 0;
    return state_require_cluster_version(c->state, CLUSTER_VERSION_0_8, "the member \"force\"",
                                         err);
}

/* Admits a user's vote on a plan. The response is built later, from the plan's new state. */
static int admit_vote(const struct api_context *c, const struct trust_command *t, struct call *call,
                      struct err *err)
{
    _cleanup_(freep) struct gate_vote *vote = xcalloc(1, sizeof *vote);
    if (gate_command(t, vote, err) < 0)
        return -(int)err->code;
    call->verb = vote->verb;
    memcpy(call->person, vote->person, sizeof call->person);
    memcpy(call->plan, vote->plan, sizeof call->plan);
    memcpy(call->nonce, vote->nonce, sizeof call->nonce);
    memcpy(call->digest, vote->envelope_digest, sizeof call->digest);
    if (api_leads(c) && vote->order.start_at != 0)
        return check_scheduled_drain(c, t, vote->order.start_at, err);
    return api_leads(c) ? api_check_request(c, vote, err) : 0;
}

static void name_woken_voter(const struct api_context *c, json_t *answer)
{
    const char *sleeper = sleeping_voter_find(c->step, c->view, c->state);
    if (sleeper != NULL && voter_wake_follows_freeze(c->step, c->state, sleeper))
        json_object_set_new(answer, "wakes_voter", json_string(sleeper));
}

static int admit_admin(const struct api_context *c, const struct trust_command *t,
                       struct call *call, struct err *err)
{
    _cleanup_(freep) struct admin_command *order = xcalloc(1, sizeof *order);
    if (admin_read(t, order, err) < 0)
        return -(int)err->code;
    json_t *hosts = json_array();
    for (size_t i = 0; i < order->n_hosts; i++)
        json_array_append_new(hosts, json_string(order->hosts[i]));
    call->answer = receipt(t, NULL, NULL);
    json_object_set_new(call->answer, "id", json_stringn(order->nonce, ADMIN_ID_SIZE - 1));
    json_object_set_new(call->answer, "hosts", hosts);
    if (order->until != 0)
        json_object_set_new(call->answer, "until", json_string(TIME_TEXT(order->until)));
    if (!api_leads(c))
        return 0;
    if (check_order(c, order, err) < 0 || check_further_vms(c, t->command, err) < 0 ||
        read_force(c, t, call, err) < 0)
        return -(int)err->code;
    if (order->verb == ADMIN_FREEZE && !order->keeps_ha)
        name_woken_voter(c, call->answer);
    if (call->is_forced || restart_risk_is_removal(t->command)) /* its host takes no VMs again */
        return 0;
    int rc = api_check_host_order(c, order, call->caller.arrived, err);
    if (rc != -ERR_STALE)
        return rc;
    call->must_wait = c->step->now.mono - call->caller.arrived < PROBE_TIMEOUT_MS;
    err->code = ERR_CONFLICT; /* unless the hosts answer in time */
    return -ERR_CONFLICT;
}

static int admit_policy(const struct api_context *c _unused_, const struct trust_command *t,
                        struct call *call, struct err *err)
{
    _cleanup_(library_command_done) struct library_command policy = {0};
    if (library_read(t, &policy, err) < 0)
        return -(int)err->code;
    if (policy.verb == LIBRARY_SWITCH && strcmp(policy.policy, ADMIN_DRAIN_POLICY) == 0 &&
        strcmp(policy.to, "manual") != 0)
        return err_set(err, ERR_CONFLICT,
                       "%s runs only during drains, so its level must be manual or auto",
                       policy.policy);
    call->answer = receipt(t, "policy", policy.policy);
    json_object_set_new(call->answer, "digest", json_string(policy.digest));
    return 0;
}

static int admit_rule(const struct api_context *c, const struct trust_command *t, struct call *call,
                      struct err *err)
{
    _cleanup_(rulebook_command_done) struct rulebook_command rule = {0};
    if (rulebook_read(t, &rule, err) < 0)
        return -(int)err->code;
    call->answer = receipt(t, "rule", rule.name);
    if (!api_leads(c))
        return 0;
    if (check_rule(c, &rule, err) < 0)
        return -(int)err->code;
    return read_force(c, t, call, err);
}

static int admit_token(const struct api_context *c, const struct trust_command *t,
                       struct call *call, struct err *err)
{
    struct tokens_command token;
    if (tokens_read(t, &token, err) < 0)
        return -(int)err->code;
    call->answer = receipt(t, "token", token.id);
    return api_leads(c) ? check_token(c, &token, err) : 0;
}

static int admit_roll(const struct api_context *c, const struct trust_command *t, struct call *call,
                      struct err *err)
{
    _cleanup_(freep) struct roll_command *roll = xmalloc(sizeof *roll);
    if (roll_read(t, roll, err) < 0)
        return -(int)err->code;
    call->answer = receipt(t, "roll", roll->id);
    return api_leads(c) ? api_check_roll(c, roll, err) : 0;
}

/* An acknowledgement deletes the record of a VM that its host no longer has. */
static int check_keeps_definitions(const struct api_context *c, const struct ha_command *ha,
                                   struct err *err)
{
    for (size_t i = 0; i < ha->n_uuids; i++) {
        const Skein__VmRecord *vm = ha_vm(state_ha(c->state), ha->uuids[i]);
        if (vm != NULL && vm->missing && vm->definition != NULL)
            return err_set(err, ERR_CONFLICT,
                           "this would delete the last definition of VM %s, which %s no longer "
                           "has; save it with skein ha definition and add --force, or only stop "
                           "the alerts with skein alarm acknowledge",
                           vm->name, vm->host);
    }
    return 0;
}

static int admit_ha(const struct api_context *c, const struct trust_command *t, struct call *call,
                    struct err *err)
{
    _cleanup_(ha_command_done) struct ha_command ha = {0};
    if (ha_command_read(t, &ha, err) < 0)
        return -(int)err->code;
    call->answer = receipt(t, NULL, NULL);
    if (!api_leads(c))
        return 0;
    if (api_check_ha(c, &ha, err) < 0 || read_force(c, t, call, err) < 0)
        return -(int)err->code;
    if (ha.verb == HA_ACKNOWLEDGE && !call->is_forced)
        return check_keeps_definitions(c, &ha, err);
    if (ha.verb != HA_CONFIRM || call->is_forced || call->is_check)
        return 0;
    int rc = api_check_host_is_not_on(c, ha.host, call->caller.arrived, err);
    call->must_wait = rc == -ERR_STALE;
    return rc;
}

static int admit_cluster(const struct api_context *c, const struct trust_command *t,
                         struct call *call, struct err *err)
{
    struct cluster_command command;
    if (cluster_command_parse(t, &command, err) < 0)
        return -(int)err->code;
    /* Any user can ask for a preview, which therefore unpacks no backup. */
    if (command.verb == CLUSTER_RESTORE && api_leads(c) && !call->is_check &&
        backup_check_cluster_version(c->state, &command, err) < 0)
        return -(int)err->code;
    if (command.verb == CLUSTER_BACKUP && api_leads(c)) {

        if (state_get_state_loss_time(c->state) != 0)
            return err_set(err, ERR_CONFLICT,
                           "the cluster has lost its state, so a backup would be empty; see: skein "
                           "cluster restore --help");
        call->is_backup = true;
    }
    call->answer = receipt(t, NULL, NULL);
    return 0;
}

static int admit_settings(const struct api_context *c, const struct trust_command *t,
                          struct call *call, struct err *err)
{
    call->answer = receipt(t, NULL, NULL);
    if (settings_check(t, err) < 0 || api_check_setting_urls(t, err) < 0)
        return -(int)err->code;
    return api_leads(c) ? read_force(c, t, call, err) : 0;
}

static int admit_alarm(const struct api_context *c, const struct trust_command *t,
                       struct call *call, struct err *err)
{
    call->answer = receipt(t, NULL, NULL);
    return alarms_admit(c, t, call->answer, err);
}

#define ADMIT(family, rows, admit, apply) [family] = (admit),
static admit_function *const admit_functions[] = {COMMAND_FAMILIES(ADMIT)};

/* ---- verifying a command and proposing it to the voters ---- */

static int admit_in_family(const struct api_context *c, const struct trust_command *t,
                           enum command_family family, struct call *call, struct err *err)
{
    if (admit_functions[family](c, t, call, err) < 0)
        return -(int)err->code;
    if (!api_leads(c))
        return 0;
    if (policy_level_check_version(c->state, t->command, err) < 0 ||
        bulk_command_check_version(c->state, t->command, err) < 0)
        return -(int)err->code;
    return revision_check(c->state, t->command, c->step->now.wall, err);
}

int api_admit_without_proposal(const struct api_context *c, const struct trust_command *t,
                               enum command_family family, struct call *call, struct err *err)
{
    call->is_check = true;
    int rc = admit_in_family(c, t, family, call, err);
    json_decref(TAKE_PTR(call->answer));
    return rc;
}

static int admit(const struct api_context *c, const struct api_request *r, const char *route,
                 struct trust_command *t, struct call *call, struct err *err)
{
    const struct node_conf *conf = c->step->conf;
    enum command_family family;
    if (r->body_len == 0)
        return err_set(err, ERR_INVALID, "the request body is empty; it must be a signed envelope");
    if (command_open_request(conf->trust, conf->cluster_uuid, r->body, r->body_len,
                             c->step->now.wall, t, err) < 0)
        return -(int)err->code;

    const struct command_row *row = command_find_definition_by_type(command_type(t), &family);
    bool is_part = text_is(route, BATCH_ROUTE); /* batch_read() has checked its type */
    if (!is_part && batch_refuse_single_part(r->body, r->body_len, err) < 0)
        return -(int)err->code;
    if ((!is_part && !text_is(row->route, route)) || family == FAMILY_SHELL)
        return err_set(err, ERR_INVALID, "a signed \"%s\" command cannot be sent to %s", row->type,
                       r->path);
    if (admit_in_family(c, t, family, call, err) < 0)
        return -(int)err->code;
    if (!starts_with(call->plan, r->id))
        return err_set(err, ERR_INVALID, "the signed command is for plan %s, not %s", call->plan,
                       r->id);
    return 0;
}

/* Admits each command against the present state. The response does not wait for requested plans,
 * because a refusal of one plan would look like a refusal of the batch. */
static int admit_batch(const struct api_context *c, const struct api_request *r,
                       struct trust_command *t, json_t *ret_commands, struct call *call,
                       struct err *err)
{
    _cleanup_(batch_done) struct batch batch = {0};
    _cleanup_json_ json_t *requests = json_array();
    const struct call blank = *call;
    if (batch_read(r->body, r->body_len, &batch, err) < 0 ||
        (api_leads(c) && batch_check_version(c->state, err) < 0))
        return -(int)err->code;
    for (size_t i = 0; i < batch.n; i++) {
        struct api_request part = *r;
        part.body = batch.envelopes[i].data;
        part.body_len = batch.envelopes[i].len;
        trust_command_done(t);
        json_decref(call->answer);
        *call = blank;
        if (admit(c, &part, BATCH_ROUTE, t, call, err) < 0)
            return -(int)err->code;
        json_array_append(ret_commands, t->command);
        bool is_request = call->answer == NULL && gate_asks_for_plan(call->verb);
        json_array_append_new(requests, is_request ? json_string(call->nonce) : json_null());
    }
    json_decref(call->answer);
    call->answer = json_pack("{s:s, s:O}", "person", t->person, "requests", requests);
    return 0;
}

/* Clients retry after status 429, but a command that is too large would fail again. */
unsigned api_status_of_command(const struct err *err)
{
    if (err->code == ERR_LIMIT || strcmp(err->cause, COMMAND_MALFORMED) == 0)
        return 400;
    return api_status_of(err->code);
}

/* The source of a policy version can stand beside the members of an envelope (policy_level.h). */
struct attachment {
    json_t *source; /* owned; NULL: there is none */
    char *envelope; /* owned; the request's body without the source */
};

static void attachment_done(struct attachment *a)
{
    json_decref(a->source);
    free(a->envelope);
}

/* Returns the request with the envelope alone, which borrows from *ret. */
static struct api_request detach_source(const struct api_request *r, struct attachment *ret)
{
    struct api_request bare = *r;
    _cleanup_json_ json_t *body = NULL;
    bool takes_source = text_is(r->path, "/v1/policies") || text_is(r->path, "/v1/orders");
    if (!takes_source || r->body_len > COMMAND_POLICY_MAX)
        return bare;
    /* The verification of the envelope reports what is wrong with a body. */
    if (canon_parse((const char *)r->body, r->body_len, "envelope", &body, &(struct err){0}) < 0 ||
        text_at(body, "source") == NULL)
        return bare;
    ret->source = json_incref(json_at(body, "source"));
    json_object_del(body, "source");
    ret->envelope = json_dumps(body, JSON_COMPACT);
    bare.body = (const uint8_t *)ret->envelope;
    bare.body_len = strlen(ret->envelope);
    return bare;
}

/* Takes what call holds. */
static void propose(struct api *api, struct api_context *c, const struct api_request *r,
                    const json_t *source, struct call *call)
{
    Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    put.has_envelope = 1;
    put.envelope = (ProtobufCBinaryData){.data = (uint8_t *)r->body, .len = r->body_len};
    put.has_leaving = put.leaving = 1;
    put.has_source = source != NULL;
    put.source = (ProtobufCBinaryData){.data = (uint8_t *)json_string_value(source),
                                       .len = json_string_length(source)};
    entry.kind_case = SKEIN__ENTRY__KIND_ENVELOPE;
    entry.envelope = &put;
    call->key = effect_propose(c->step, OWNER_API, &entry);
    api_add_call(api, call);
    call->answer = NULL;
}

static bool has_room_for(const struct api *api, const struct trust_command *t, struct err *err)
{
    if (shared_limit_is_urgent_command(command_type(t), true))
        return api_can_wait(api, err);
    return api_can_take_routine_work(api, err);
}

/* Serves the request again, because the cluster may have changed during the check. */
static void resume_command(struct api *api, struct api_context *c, const struct caller *caller,
                           json_t *context, const struct restart_verdict *verdict)
{
    const json_t *body = json_at(context, "body");
    const struct api_request r = {.method = "POST",
                                  .path = text_of(context, "path"),
                                  .query = text_of(context, "query"),
                                  .id = "",
                                  .body = (const uint8_t *)json_string_value(body),
                                  .body_len = json_string_length(body)};
    struct caller resumed = *caller;
    resumed.keeps_restarts = verdict->refusal.code == ERR_OK;
    if (resumed.keeps_restarts) {
        api_command(api, c, &resumed, &r, r.path);
        return;
    }
    audit_refusal(c, caller, &r, text_of(context, "person"), &verdict->refusal);
    api_answer_err(c, caller, &verdict->refusal);
}

/* Returns true if the commands need the check of restart_risk.h, which then answers the caller. */
static bool wait_for_restart_check(struct api *api, struct api_context *c,
                                   const struct caller *caller, const struct api_request *r,
                                   const char *person, const json_t *commands)
{
    json_t *change =
        caller->keeps_restarts ? NULL : restart_risk_describe_commands(c, commands, false);
    if (change == NULL)
        return false;
    restart_risk_judge(api, c, caller, change,
                       json_pack("{s:s, s:s, s:s%, s:s}", "path", r->path, "query", r->query,
                                 "body", (const char *)r->body, r->body_len, "person", person),
                       resume_command);
    return true;
}

/* Verified by the first agent, so that a mistake is told at once; again by the planner; and by
 * every voter when it is applied. */
void api_command(struct api *api, struct api_context *c, const struct caller *caller,
                 const struct api_request *r, const char *route)
{
    _cleanup_(trust_command_done) struct trust_command command = {0};
    struct call call = {.stage = CALL_PROPOSED, .caller = *caller};
    struct err err = {0};
    _cleanup_(freep) char *force = api_query_text(r->query, "force");
    call.has_force_query = text_is(force, "1") || text_is(force, "true");
    _cleanup_(attachment_done) struct attachment attachment = {0};
    const struct api_request bare = detach_source(r, &attachment);
    bool is_batch = text_is(route, BATCH_ROUTE);
    size_t limit = is_batch ? BATCH_BYTES_MAX : GATE_ENVELOPE_MAX;
    _cleanup_json_ json_t *commands = json_array();
    int rc = is_batch ? admit_batch(c, r, &command, commands, &call, &err)
                      : admit(c, &bare, route, &command, &call, &err);
    if (!is_batch && !call.is_forced)
        json_array_append(commands, command.command);
    if (call.must_wait) {
        if (api_repeat_soon(api, c, caller, r, &err) < 0)
            api_answer_err(c, caller, &err);
    } else if (rc < 0) {
        audit_refusal(c, caller, r, command.person, &err);
        api_answer_status(c, caller, r->body_len > limit ? 413 : api_status_of_command(&err), &err);
    } else if (!has_room_for(api, &command, &err)) {
        api_answer_err(c, caller, &err);
    } else if (api_leads(c)) {
        if (!wait_for_restart_check(api, c, caller, r, command.person, commands))
            propose(api, c, &bare, attachment.source, &call);
    } else if (api_hand_on(api, c, caller, r, false, &err) < 0) {
        api_answer_err(c, caller, &err);
    }
    json_decref(call.answer);
}

/* What became of the plan that somebody signed for. */
static void answer_vote(struct api_context *c, const struct call *call)
{
    const struct plan *plan = state_plan(c->state, call->plan);
    json_t *o = json_pack("{s:s, s:s, s:s}", "plan", call->plan, "verdict",
                          gate_verb_name(call->verb), "person", call->person);
    if (plan != NULL) {
        json_object_set_new(o, "state", json_string(plan_state_name(plan->state)));
        json_object_set_new(o, "reason", json_string(plan->reason));
    }
    if (call->verb == GATE_ORDER)
        json_object_set_new(o, "order", json_string(call->digest));
    api_answer(c, &call->caller, 200, o);
}

/* The member "plan" of *ret is null while the leader is planning. */
static int describe_request(const struct state *state, const char *nonce, json_t **ret,
                            struct err *err)
{
    const Skein__RequestRecord *r = state_request(state, nonce);
    if (r == NULL) /* pushed out by newer ones */
        return err_set(err, ERR_UNKNOWN, "the request is no longer stored; try: skein plan list");
    if (r->plan == NULL && r->message != NULL)
        return err_set(err, ERR_CONFLICT, "%s", r->message);
    const struct plan *plan = r->plan != NULL ? state_plan(state, r->plan) : NULL;
    *ret = json_pack("{s:s?, s:s, s:s?}", "plan", r->plan, "request", nonce, "state",
                     plan != NULL ? plan_state_name(plan->state) : NULL);
    return 0;
}

int api_show_request(const struct api_context *c, const struct api_request *r, json_t **ret,
                     struct err *err)
{
    if (state_request(c->state, r->id) == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no such request; try: skein plan list");
    return describe_request(c->state, r->id, ret, err);
}

/* True when the request has its answer, which was given. */
bool api_answer_request(struct api_context *c, const struct call *call)
{
    _cleanup_json_ json_t *response = NULL;
    struct err err;
    if (describe_request(c->state, call->nonce, &response, &err) < 0)
        api_answer_err(c, &call->caller, &err);
    else if (text_at(response, "plan") != NULL)
        api_answer(c, &call->caller, 200, TAKE_PTR(response));
    else
        return false;
    return true;
}

static int show_backup(const struct api_context *c, const struct api_request *r _unused_,
                       json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *hosts = view_list_host_names(c->view);
    return backup_create_from_cluster_state(c->state, hosts, c->step->now.wall, ret, err);
}

void api_proposed(struct api *api, struct api_context *c, uint64_t token, const struct err *err)
{
    struct call *at = api_find_call(api, CALL_PROPOSED, token);
    if (at == NULL)
        return;
    if (err->code == ERR_OK && at->answer == NULL && gate_asks_for_plan(at->verb) &&
        !api_answer_request(c, at)) {
        at->stage = CALL_PLANNING;
        return;
    }
    struct call call = api_take_call(api, at);
    if (err->code != ERR_OK)
        api_answer_err(c, &call.caller, err);
    else if (call.is_backup)
        api_start_listing(api, c, &call.caller, NULL, NULL, show_backup);
    else if (call.answer != NULL)
        api_answer(c, &call.caller, 200, TAKE_PTR(call.answer));
    else if (!gate_asks_for_plan(call.verb))
        answer_vote(c, &call);
    json_decref(call.answer);
}
