#include "agent/core/api/vm_reasons.h"

#include "agent/core/api/reasons.h"
#include "agent/core/api/vm_history.h"
#include "agent/core/api/vm_run_reasons.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/storage.h"
#include "agent/core/plan/plan.h"
#include "agent/core/progress/progress.h"
#include "planner/core/plan/decision.h"
#include "proto/base/remedy.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define REFUSALS_MAX 2 /* of different kinds; "destinations" has all of them */

struct subject {
    const struct api_context *c;
    const json_t *vm, *status;
    const char *name, *uuid;
    const char *argument; /* the VM's name or UUID, for commands */
    const char *to;       /* or NULL */
    const json_t *holds;  /* of this VM */
    json_t *answer;
};

/* ---- the present host ---- */

static void add_place(const struct subject *s)
{
    _cleanup_(buf_done) struct buf load = {0};
    _cleanup_json_ json_t *hosts = NULL;
    const char *host = text_or(s->vm, "host", "?");
    enum host_condition condition =
        reports_judge_by_name(s->c->view, s->c->state, s->c->step, host);
    if (json_path_equals(s->vm, "availability", "unknown"))
        buf_adds(&load, ", which does not report its VMs");
    else if (condition == CONDITION_UNREACHABLE || condition == CONDITION_OFF)
        buf_addf(&load, ", which %s", reports_describe(condition));
    else if (api_show_hosts(s->c, &(struct api_request){.query = ""}, &hosts, &(struct err){0}) ==
             0)
        reasons_describe_load(json_find_object_by_string(json_at(hosts, "hosts"), "name", host),
                              ", which has ", &load);
    reasons_add(s->answer, "host", NULL, "%s (%s) is on %s%s.", s->name,
                text_or(s->vm, "availability", text_or(s->vm, "state", "unknown")), host,
                or_empty(load.data));
    vm_history_add_reasons(s->c, s->uuid, s->answer);
}

/* ---- plans, holds and freezes ---- */

/* A plan with another destination does not answer a question about one host. */
static const struct plan_move *find_open_action(const struct subject *s, const struct plan *plan)
{
    for (const struct plan_item *i = plan->items; i < plan->items + plan->body->n_moves; i++) {
        if (!text_is(i->move->uuid, s->uuid) || plan_action_ended(plan_item_state(i)))
            continue;
        if (s->to == NULL || (i->move->type == PLAN_MIGRATE && text_is(i->move->to, s->to)))
            return i->move;
    }
    return NULL;
}

static void describe_action(const struct plan_move *m, struct buf *text)
{
    if (m->type == PLAN_SHUTDOWN)
        buf_adds(text, "shuts it down");
    else if (m->type == PLAN_SUSPEND)
        buf_adds(text, "suspends it");
    else if (m->type == PLAN_PREPARE_COPY)
        buf_addf(text, "prepares a copy of its disks on %s", m->to);
    else if (m->type == PLAN_COPY_STORAGE)
        buf_addf(text, "moves its disk to pool %s", m->how.pool);
    else
        buf_addf(text, "%s %s", m->type == PLAN_START ? "starts it on" : "moves it to", m->to);
}

static void add_plan(const struct subject *s, const struct plan *plan, const struct plan_move *m)
{
    _cleanup_(buf_done) struct buf action = {0};
    _cleanup_json_ json_t *doc = NULL;
    const char *id = plan->body->id, *reason = plan->body->reason;
    /* Only a policy gives each action its own reason. */
    if (plan->body->policy[0] != '\0' && m->reason != NULL)
        reason = m->reason;
    describe_action(m, &action);
    json_t *added = reasons_add(s->answer, "planned", NULL, "Plan %s (%s) %s: %s", id,
                                plan_state_name(plan->state), action.data, reason);
    json_put_string(added, "plan", id);
    api_show_plan(s->c, &(struct api_request){.id = id}, &doc, &(struct err){0});
    if (json_path_is_true(doc, "gate.open") && text_at(doc, "gate.message") != NULL)
        reasons_add(s->answer, "plan-waits", NULL, "The plan waits: %s",
                    text_at(doc, "gate.message"));
    if (json_array_size(json_at(s->status, "freezes")) > 0)
        reasons_add_freeze_and_pause(s->answer, s->c, s->status);
    if (plan_state_waits(plan->state))
        json_put_string(added, "remedy", SHELL("skein plan approve %s", id));
    reasons_suggest(s->answer, text_at(added, "remedy"));
    reasons_suggest(s->answer, SHELL("skein why %s", id));
}

/* Adds the open plan that acts on the VM, and returns false if there is none. An approved plan goes
 * before one that waits. */
static bool add_open_plan(const struct subject *s)
{
    const struct plan *found = NULL;
    FOR_EACH_PLAN (p, s->c->state) {
        if (plan_state_ended(p->state) || find_open_action(s, p) == NULL)
            continue;
        if (found == NULL || (plan_state_waits(found->state) && !plan_state_waits(p->state)))
            found = p;
    }
    if (found != NULL)
        add_plan(s, found, find_open_action(s, found));
    return found != NULL;
}

/* Adds the VM's holds other than cooldowns, and returns true if there are any. */
static bool add_holds(const struct subject *s)
{
    const struct shell_line release = shell_format_command("skein vm release %s", s->argument);
    bool is_held = false;
    JSON_EACH (hold, s->holds) {
        const char *source = text_of(hold, "source"), *reason = text_of(hold, "reason");
        if (text_is(source, "cooldown"))
            continue;
        is_held = true;
        reasons_add(s->answer, "held", text_is(source, "backup") ? NULL : release.text,
                    "It is held (%s) until %s%s%s", text_or(hold, "person", source),
                    text_or(hold, "until", "the backup ends"), reason[0] != '\0' ? ": " : "",
                    reason);
    }
    return is_held;
}

/* ---- other hosts ---- */

/* The command names the destination that the user has asked about. */
static void advise_migration(const struct subject *s, const char *purpose, const char *command)
{
    reasons_add(s->answer, "advice", NULL, "%s, run: %s %s", purpose, command,
                s->to != NULL ? SHELL("%s %s", s->argument, s->to) : SHELL("%s", s->argument));
}

/* Returns true if Skein itself may move the VM with its disks. Otherwise says why not. */
static bool check_local_disk(const struct subject *s, bool is_return, bool can_move)
{
    if (json_integer_at_path(s->vm, "local_disk_mib") <= 0 || text_at(s->vm, "carrier") != NULL)
        return true;
    enum storage_local rule = storage_get_local_disk_rule(state_settings(s->c->state),
                                                          view_vm(s->c->view, s->uuid, NULL));
    bool drains_copy = rule == STORAGE_LOCAL_DRAIN || rule == STORAGE_LOCAL_POWER;
    if (rule == STORAGE_LOCAL_ALWAYS || (drains_copy && is_return))
        return true;
    const char *effect = "no drain or policy moves it";
    if (rule == STORAGE_LOCAL_UNSET)
        effect = "no drain moves it, and only a policy with copy_storage does";
    if (rule == STORAGE_LOCAL_DRAIN)
        effect = "only a drain or a critically hot host moves it";
    if (rule == STORAGE_LOCAL_POWER)
        effect = "only a drain, a critically hot host or power saving moves it";
    bool has_tag = json_object_get(json_at(s->vm, "tags"), STORAGE_LOCAL_KEY) != NULL;
    reasons_add(s->answer, "local-disk",
                SHELL("skein vm tag %s " STORAGE_LOCAL_KEY "=%s", s->argument,
                      drains_copy ? "always" : "drain"),
                "It has a local disk, and %s " STORAGE_LOCAL_KEY " is %s, so %s.",
                has_tag ? "its tag" : "the setting",
                rule == STORAGE_LOCAL_UNSET ? "not set" : storage_local_disk_rule_to_string(rule),
                effect);
    if (can_move)
        advise_migration(s, "To move it once", "skein migrate --copy-storage");
    return false;
}

static void add_refusal(const struct subject *s, const json_t *to)
{
    const char *remedy = text_of(to, "remedy");
    _cleanup_(freep) char *command = remedy_find_command(remedy);
    if (json_path_equals(to, "code", "NO_DISK_LOCK")) {
        free(command);
        command = xstrdup(SHELL("skein vm tag %s " STORAGE_UNLOCKED_KEY "=allow", s->argument));
    }
    reasons_add(s->answer, "refused", command, "Not to %s: %s%s%s", text_of(to, "host"),
                text_of(to, "message"), remedy[0] != '\0' ? "; possible if you " : "", remedy);
}

/* A hold is the VM's obstacle, and not the host's. */
static bool accepts_vm(const json_t *to)
{
    const char *code = text_at(to, "code");
    return code == NULL || text_is(code, "HOLD") || text_is(code, "BACK_OFF");
}

/* Says which hosts accept the VM, or why none does. Returns true if one does. */
static bool add_hosts(const struct subject *s)
{
    _cleanup_json_ json_t *refusals = json_array();
    struct progress_names accepting = {0};
    const json_t *destinations = json_at(s->answer, "destinations");
    JSON_EACH (to, destinations) {
        if (s->to != NULL && !json_path_equals(to, "host", s->to))
            continue;
        if (accepts_vm(to))
            progress_add_name(&accepting, text_of(to, "host"));
        else if (json_find_object_by_string(refusals, "code", text_at(to, "code")) == NULL)
            json_array_append(refusals, to);
    }
    if (accepting.n > 0) {
        bool is_ranked = json_is_integer(json_at(json_array_get(destinations, 0), "rank"));
        reasons_add(s->answer, "destinations", NULL, "It can run on %s%s.", accepting.text,
                    accepting.n > 1 && is_ranked ? " (the best first)" : "");
        return true;
    }
    if (s->to == NULL)
        reasons_add(s->answer, "no-destination", NULL,
                    "It cannot move, because none of the %zu other hosts can take it.",
                    json_array_size(destinations));
    for (size_t i = 0; i < MIN(json_array_size(refusals), (size_t)REFUSALS_MAX); i++)
        add_refusal(s, json_array_get(refusals, i));
    if (json_array_size(refusals) > 0)
        reasons_suggest(s->answer, SHELL("skein doctor %s %s", s->argument,
                                         text_of(json_array_get(refusals, 0), "host")));
    return false;
}

/* Returns the drained host that the VM has left and has not returned to, or NULL. */
static const Skein__HostAdmin *find_home(const struct subject *s)
{
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = 0, n = admin_hosts(state_admin(s->c->state), &hosts); i < n; i++) {
        const Skein__HostAdmin *r = hosts[i];
        if (json_path_equals(s->vm, "host", r->host) || (s->to != NULL && !text_is(s->to, r->host)))
            continue;
        if (FIND_POINTER_BY_TEXT(r->departures, r->n_departures, uuid, s->uuid) != NULL)
            return r;
    }
    return NULL;
}

/* Says why the VM has not returned to a host that was drained and then restored. */
static void add_return(struct subject s, const Skein__HostAdmin *home)
{
    s.to = home->host;
    reasons_add(s.answer, "returns", NULL, "It is due to return to %s, which %s has restored.",
                home->host, home->vote->person);
    bool is_held = add_holds(&s);
    bool can_move = add_hosts(&s);
    bool may_copy = check_local_disk(&s, true, can_move);
    if (can_move && may_copy && !is_held)
        reasons_add(s.answer, "returns", NULL,
                    "Nothing prevents the return, and the leader will propose a plan for it.");
    reasons_suggest(s.answer, "skein plan list");
}

/* ---- the policies' last decisions ---- */

static bool is_idle(enum decision_code code)
{
    return code == DECISION_NOT_NEEDED || code == DECISION_OUTSIDE_SCHEDULE;
}

/* Prefers the UUID, because the names of VMs need not be unique. */
static const json_t *find_refusal(const struct subject *s, const json_t *policy)
{
    JSON_EACH (refusal, json_at(policy, "refused")) {
        bool has_uuid = text_at(refusal, "uuid") != NULL;
        if (json_path_equals(refusal, has_uuid ? "uuid" : "vm", has_uuid ? s->uuid : s->name))
            return refusal;
    }
    return NULL;
}

static bool refuses_some_vm(const json_t *policy)
{
    JSON_EACH (refusal, json_at(policy, "refused"))
        if (text_at(refusal, "vm") != NULL)
            return true;
    return false;
}

/* Returns the code of the policy's decision about this VM, or DECISION_UNKNOWN if it concerns only
 * other VMs. */
static enum decision_code judge_policy(const struct subject *s, const json_t *policy)
{
    const json_t *refusal = find_refusal(s, policy);
    if (refusal == NULL && refuses_some_vm(policy))
        return DECISION_UNKNOWN;
    if (refusal == NULL)
        return decision_parse_code(text_at(policy, "decision.code"));
    enum decision_code code = decision_parse_code(text_at(refusal, "code"));
    return code == DECISION_COOLDOWN || code == DECISION_NO_GAIN ? code : DECISION_BLOCKED;
}

static void add_policy(const struct subject *s, const json_t *policy, enum decision_code code)
{
    const json_t *refusal = find_refusal(s, policy);
    const char *name = text_of(policy, "name");
    json_t *added;
    if (refusal != NULL)
        added = reasons_add(s->answer, "policy", NULL, "Policy %s: %s: %s", name,
                            text_or(refusal, "code", "?"), text_of(refusal, "message"));
    else
        added = reasons_add(s->answer, "policy", NULL, "Policy %s: %s", name,
                            text_of(policy, "decision.message"));
    json_put_string(added, "policy", name);
    json_put_string(added, "decision", decision_code_to_string(code));
}

/* Idle policies come last. */
static void add_policies(const struct subject *s)
{
    const json_t *policies = json_at(s->status, "policies");
    bool names_cooldown = false;
    size_t n_added = 0;
    if (json_array_size(policies) == 0)
        reasons_add(s->answer, "no-policy", "skein policy list",
                    "It does not move, because no policy is on.");
    JSON_EACH (policy, policies) {
        enum decision_code code = judge_policy(s, policy);
        if (code == DECISION_UNKNOWN || is_idle(code))
            continue;
        add_policy(s, policy, code);
        names_cooldown = names_cooldown || code == DECISION_COOLDOWN;
        n_added++;
    }
    /* A policy's outcome may refer to the cooldowns of other VMs. */
    const json_t *cooldown = json_find_object_by_string(s->holds, "source", "cooldown");
    if (names_cooldown && cooldown != NULL)
        reasons_add(s->answer, "cooldown", SHELL("skein vm release %s", s->argument),
                    "Its own cooldown ends by %.19sZ.", text_of(cooldown, "until"));
    JSON_EACH (policy, policies) {
        enum decision_code code = judge_policy(s, policy);
        if (!is_idle(code))
            continue;
        if (n_added++ == 0)
            reasons_add(s->answer, "not-needed", NULL,
                        "It stays there because no policy has a reason to act:");
        add_policy(s, policy, code);
    }
}

/* ---- the whole ---- */

static void explain_shut_off(const struct subject *s)
{
    const char *host = text_of(s->vm, "host");
    enum host_condition condition =
        reports_judge_by_name(s->c->view, s->c->state, s->c->step, host);
    bool is_host_away = condition == CONDITION_UNREACHABLE || condition == CONDITION_OFF;
    vm_reasons_add_desired_state(s->vm, s->answer);
    if (is_host_away && json_integer_at_path(s->vm, "local_disk_mib") > 0) {
        reasons_add(s->answer, "local-disk", SHELL("skein why %s", host),
                    "Its disks are only on %s, so it cannot start before that host has returned.",
                    host);
        return;
    }
    reasons_add(s->answer, "shut-off", SHELL("skein vm start %s", s->argument),
                "Policies do not move a VM that is shut off.");
    if (json_integer_at_path(s->vm, "local_disk_mib") > 0)
        advise_migration(s, "To move it with its local disk",
                         "skein migrate --mode offline --copy-storage");
    else
        advise_migration(s, "To move its definition", "skein migrate --mode offline");
}

static void explain_active(const struct subject *s)
{
    const Skein__HostAdmin *home = find_home(s);
    vm_reasons_add_desired_state(s->vm, s->answer);
    if (home != NULL && home->state == SKEIN__HOST_STATE__HOST_UP) {
        add_return(*s, home);
        return;
    }
    if (home != NULL)
        reasons_add(s->answer, "returns", SHELL("skein restore %s", home->host),
                    "It returns to %s when you restore that host, which %s has set to %s.",
                    home->host, home->vote->person, admin_state_name(home->state));
    if (home != NULL && json_integer_at_path(s->vm, "local_disk_mib") > 0)
        reasons_add(s->answer, "returns", NULL,
                    "If power saving would copy its disks away again, it returns only with: %s",
                    SHELL("skein restore --return %s", home->host));

    bool can_move = add_hosts(s);
    bool may_copy = check_local_disk(s, false, can_move);
    bool is_held = add_holds(s);
    bool is_stopped = reasons_add_freeze_and_pause(s->answer, s->c, s->status);
    if (can_move && may_copy && !is_held && !is_stopped)
        add_policies(s);
    _cleanup_(buf_done) struct buf command = {0};
    shell_append_quoted_printf(&command, "skein migrate %s", s->argument);
    if (s->to != NULL)
        shell_append_quoted_printf(&command, " %s", s->to);
    if (json_is_object(json_at(s->answer, "parameters")))
        buf_adds(&command, " --copy-storage");
    reasons_suggest(s->answer, command.data);
}

void vm_reasons_add(const struct api_context *c, const struct vm_question *q, json_t *answer)
{
    _cleanup_json_ json_t *vms = json_pack("[O]", q->vm);
    _cleanup_json_ json_t *holds = api_list_holds(c, vms);
    const char *name = text_of(answer, "vm"), *uuid = text_of(answer, "uuid");
    const struct subject s = {.c = c,
                              .vm = q->vm,
                              .status = q->status,
                              .name = name,
                              .uuid = uuid,
                              .argument = shell_choose_vm_name_or_uuid(name, uuid),
                              .to = q->to,
                              .holds = holds,
                              .answer = answer};
    add_place(&s);
    if (add_open_plan(&s))
        return;
    if (text_at(q->vm, "availability") != NULL)
        vm_reasons_add_outage(c, q, answer);
    else if (json_path_equals(q->vm, "state", "stopped"))
        explain_shut_off(&s);
    else
        explain_active(&s);
}
