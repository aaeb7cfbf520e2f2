/* why_vm.c - explains why a VM moved, and why it does not move now. */
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/inspect/why.h"
#include "agent/ctl/inspect/why_desired.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/plan/decision.h"

#define HOSTS_NAMED 2 /* maximum number of hosts whose refusal is shown */

struct subject {
    const json_t *vm;
    const char *name, *uuid;
    const char *argument;    /* the VM's name or UUID, for suggested commands */
    const char *destination; /* or NULL */
    const json_t *holds;     /* the holds of all VMs */
};

static void say_place(struct why *w, const struct subject *s)
{
    const char *state = text_or(s->vm, "availability", text_or(s->vm, "state", "unknown"));
    _cleanup_json_ json_t *hosts = fetch_optional(w->cli, "/v1/hosts");
    char load[WHY_LOAD_SIZE];
    why_format_host_load(
        json_find_object_by_string(json_at(hosts, "hosts"), "name", text_of(s->vm, "host")), load);
    if (json_path_equals(s->vm, "availability", "unknown"))
        why_add_line(w, "%s (%s) is on %s, which does not report its VMs.", s->name, state,
                     text_or(s->vm, "host", "?"));
    else
        why_add_line(w, "%s (%s) is on %s, which has %s.", s->name, state,
                     text_or(s->vm, "host", "?"), load);
    _cleanup_(freep) char *path = xasprintf("/v1/vms/%s/why", s->uuid);
    _cleanup_json_ json_t *history = fetch_optional(w->cli, path);
    JSON_EACH (reason, json_at(history, "reasons"))
        why_add_line(w, "%s", text_of(reason, "message"));
}

/* The VM is not protected, and its host reports it as shut off. */
static void say_down_on_own_host(struct why *w, const struct subject *s)
{
    if (json_path_is_true(s->vm, "desired.awaits_host"))
        why_add_desired_state(w, s->vm);
    else
        why_add_line(w, "It should run, but has stopped without a shutdown. High availability does "
                        "not protect it, so nothing restarts it.");
    why_suggest_command(w, SHELL("skein vm start %s", s->argument));
    why_add_findings(w, s->name);
    why_add_line(w, "To leave it off, run: %s", SHELL("skein ha acknowledge %s", s->argument));
}

/* Explains what high availability does about a VM that is down or whose host is lost. */
static void say_outage(struct why *w, const struct subject *s)
{
    _cleanup_json_ json_t *ha = fetch_optional(w->cli, "/v1/ha");
    const json_t *vm = json_find_object_by_string(json_at(ha, "vms"), "uuid", s->uuid);
    bool is_shut_off = json_path_equals(s->vm, "state", "stopped");
    if (is_shut_off && text_at(vm, "obstacle.reason") != NULL) {
        say_down_on_own_host(w, s);
        return;
    }
    if (text_at(vm, "waiting") != NULL)
        why_add_line(w, "Its restart waits: %s", text_at(vm, "waiting"));
    else if (text_at(vm, "obstacle.reason") != NULL)
        why_add_line(w, "High availability does not restart it, because %s.",
                     text_at(vm, "obstacle.reason"));
    if (json_path_equals(vm, "obstacle.code", "LOCAL_DISK")) {
        why_add_line(w, "Its disks are only on %s, so it can run again only there.",
                     text_of(s->vm, "host"));
        why_suggest_command(w, SHELL("skein why %s", text_of(s->vm, "host")));
    }
    const json_t *step = why_find_step(w, text_of(s->vm, "host"));
    if (text_at(step, "command") != NULL)
        why_suggest_command(w, text_at(step, "command"));
    why_add_findings(w, text_of(s->vm, "host"));
    why_suggest_command(w, "skein ha status");
}

/* Returns a new reference to the record of the drained host that this VM has left, or NULL. */
static json_t *find_home(const struct why *w, const char *uuid)
{
    _cleanup_json_ json_t *orders = fetch_optional(w->cli, "/v1/maintenance");
    JSON_EACH (order, json_at(orders, "hosts"))
        if (json_find_object_by_string(json_at(order, "away"), "uuid", uuid) != NULL)
            return json_incref(order);
    return NULL;
}

static bool has_ended(const json_t *plan, const json_t *action)
{
    const json_t *result =
        json_find_object_by_string(json_at(plan, "results"), "action", text_of(action, "id"));
    return list_has_word("SUCCEEDED FAILED SKIPPED CANCELLED", ' ',
                         text_or(result, "state", "PENDING"));
}

static const json_t *action_in(const json_t *plan, const char *uuid)
{
    JSON_EACH (step, json_at(plan, "body.steps"))
        JSON_EACH (action, json_at(step, "actions"))
            if (json_path_equals(action, "uuid", uuid) && !has_ended(plan, action))
                return action;
    return NULL;
}

/* Prints the open plan that moves the VM, and returns false if there is none. A plan with another
 * destination does not answer a question about one host. */
static bool say_plan(struct why *w, const struct subject *s)
{
    static const char *const lists[] = {"running", "waiting"};
    for (size_t k = 0; k < ARRAY_SIZE(lists); k++) {
        JSON_EACH (plan, json_at(w->status, lists[k])) {
            const char *id = text_of(plan, "id");
            _cleanup_(freep) char *path = xasprintf("/v1/plans/%s", id);
            _cleanup_json_ json_t *doc = fetch_optional(w->cli, path);
            const json_t *action = action_in(doc, s->uuid);
            if (action == NULL)
                continue;
            if (s->destination != NULL && !json_path_equals(action, "to", s->destination))
                continue;
            /* Only a policy gives each action its own reason. */
            const char *reason = text_of(plan, "reason");
            if (text_of(doc, "body.policy.name")[0] != '\0')
                reason = text_or(action, "reason", reason);
            why_add_line(w, "Plan %s (%s) moves it to %s: %s", id, text_of(plan, "state"),
                         text_to(action, "?"), reason);
            if (json_path_is_true(doc, "gate.open") && text_at(doc, "gate.message") != NULL)
                why_add_line(w, "The plan waits: %s", text_at(doc, "gate.message"));
            if (json_array_size(json_at(w->status, "freezes")) > 0)
                why_add_line_if_frozen_or_paused(w);
            if (strcmp(lists[k], "waiting") == 0)
                why_suggest_command(w, SHELL("skein plan approve %s", id));
            why_suggest_command(w, SHELL("skein why %s", id));
            return true;
        }
    }
    return false;
}

/* Prints the VM's holds other than cooldowns, and returns true if there are any. */
static bool say_holds(struct why *w, const struct subject *s)
{
    bool held = false;
    JSON_EACH (hold, s->holds) {
        const char *source = text_of(hold, "source"), *reason = text_of(hold, "reason");
        if (strcmp(text_of(hold, "uuid"), s->uuid) != 0 || strcmp(source, "cooldown") == 0)
            continue;
        held = true;
        why_add_line(w, "It is held (%s) until %s%s%s", text_or(hold, "person", source),
                     text_or(hold, "until", "the backup ends"), reason[0] != '\0' ? ": " : "",
                     reason);
        if (strcmp(source, "backup") != 0)
            why_suggest_command(w, SHELL("skein vm release %s", s->argument));
    }
    return held;
}

/* Returns true if storage.local lets policies copy the VM's disks. Otherwise prints why not. */
static bool say_local_disk(struct why *w, const struct subject *s, bool is_return)
{
    /* After an error, the default setting is assumed. */
    _cleanup_json_ json_t *snapshot = fetch_optional(w->cli, "/v1/snapshot?fields=storage_local");
    const char *tag = json_string_value(json_object_get(json_at(s->vm, "tags"), STORAGE_LOCAL_KEY));
    enum storage_local rule = storage_parse_local_disk_rule(
        tag != NULL ? tag : text_or(snapshot, "storage_local", "stay"));
    bool drains_copy = rule == STORAGE_LOCAL_DRAIN || rule == STORAGE_LOCAL_POWER;
    if (rule == STORAGE_LOCAL_ALWAYS || (drains_copy && is_return))
        return true;
    const char *effect = "no drain or policy moves it";
    if (rule == STORAGE_LOCAL_DRAIN)
        effect = "only a drain or a critically hot host moves it";
    if (rule == STORAGE_LOCAL_POWER)
        effect = "only a drain, a critically hot host or power saving moves it";
    why_add_line(w, "It has a local disk, and %s " STORAGE_LOCAL_KEY " is %s, so %s.",
                 tag != NULL ? "its tag" : "the setting", storage_local_disk_rule_to_string(rule),
                 effect);
    why_add_line(w, "To move it once, run: %s",
                 SHELL("skein migrate --copy-storage %s", s->argument));
    why_suggest_command(w, SHELL("skein vm tag %s " STORAGE_LOCAL_KEY "=%s", s->argument,
                                 drains_copy ? "always" : "drain"));
    return false;
}

static void say_refusal(struct why *w, const struct subject *s, const json_t *place)
{
    _cleanup_(freep) char *subject = xasprintf("Not to %s", text_of(place, "host"));
    if (json_path_equals(place, "code", "NO_DISK_LOCK"))
        why_suggest_command(w,
                            SHELL("skein vm tag %s " STORAGE_UNLOCKED_KEY "=allow", s->argument));
    why_add_refusal(w, subject, place);
}

/* Prints why hosts refuse the VM. Returns how many hosts accept it, ignoring holds, or an error.
 * is_return is true if the destination is the host from which a drain moved the VM. */
static int say_hosts(struct why *w, const struct subject *s, bool is_return, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *refusals = json_array();
    int possible = 0, asked = 0, need_copy = 0;
    if (cli_http_get_json(w->cli, &doc, err, "/v1/vms/%s/places", s->uuid) < 0)
        return -(int)err->code;
    JSON_EACH (place, json_at(doc, "places")) {
        if (s->destination != NULL && strcmp(text_of(place, "host"), s->destination) != 0)
            continue;
        asked++;
        const char *code = text_at(place, "code");
        if (code == NULL || text_is(code, "HOLD") || text_is(code, "BACK_OFF"))
            possible++;
        else if (text_is(code, "LOCAL_DISK"))
            need_copy++;
        else if (json_find_object_by_string(refusals, "code", code) == NULL)
            json_array_append(refusals, place);
    }
    if (asked == 0 && s->destination != NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "\"%.64s\" is not a possible destination; try: skein host list",
                       s->destination);
    if (possible > 0)
        return possible;
    if (need_copy > 0)
        return say_local_disk(w, s, is_return) ? need_copy : 0;
    if (s->destination == NULL)
        why_add_line(w, "It cannot move, because none of the %d other hosts can take it.", asked);
    for (size_t i = 0; i < MIN(json_array_size(refusals), (size_t)HOSTS_NAMED); i++)
        say_refusal(w, s, json_array_get(refusals, i));
    if (json_array_size(refusals) > 0)
        why_suggest_command(w, SHELL("skein doctor %s %s", s->argument,
                                     text_of(json_array_get(refusals, 0), "host")));
    return 0;
}

/* Explains why the VM has not returned to a host that was drained and then restored. */
static int say_return(struct why *w, struct subject s, const json_t *home, struct err *err)
{
    s.destination = text_of(home, "host");
    why_add_line(w, "It is due to return to %s, which %s has restored.", s.destination,
                 text_of(home, "person"));
    bool held = say_holds(w, &s);
    int possible = say_hosts(w, &s, true, err);
    if (possible > 0 && !held)
        why_add_line(w, "Nothing prevents the return, and the leader will propose a plan for it.");
    why_suggest_command(w, "skein plan list");
    return MIN(possible, 0);
}

static bool is_idle(enum decision_code code)
{
    return code == DECISION_NOT_NEEDED || code == DECISION_OUTSIDE_SCHEDULE;
}

/* Shows this VM's cooldown, because a policy's outcome may refer to the cooldowns of other VMs. */
static void say_cooldown(struct why *w, const struct subject *s)
{
    JSON_EACH (hold, s->holds) {
        if (!json_path_equals(hold, "uuid", s->uuid) ||
            !json_path_equals(hold, "source", "cooldown"))
            continue;
        why_add_line(w, "Its own cooldown ends by %.19sZ.", text_of(hold, "until"));
        why_suggest_command(w, SHELL("skein vm release %s", s->argument));
    }
}

/* Prints each policy's decision about the VM. Idle policies come last. */
static int say_policies(struct why *w, const struct subject *s, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    bool names_cooldown = false;
    if (json_array_size(json_at(w->status, "policies")) == 0) {
        why_add_line(w, "It does not move, because no policy is on.");
        why_suggest_command(w, "skein policy list");
        return 0;
    }
    if (policy_explain_vm(w->cli, s->uuid, s->destination, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (item, json_at(doc, "answers")) {
        if (s->destination != NULL && text_at(item, "code") != NULL)
            why_add_refusal(w, text_of(item, "by"), item);
    }
    for (int idle = 0, said = 0; idle < 2; idle++) {
        JSON_EACH (item, json_at(doc, "policies")) {
            const char *outcome = text_of(item, "outcome"), *name = text_of(item, "name");
            enum decision_code code = decision_parse_code(text_at(item, "code"));
            if (is_idle(code) != idle)
                continue;
            /* What holds back other VMs does not explain this one. */
            if (json_path_is_true(item, "about_other_vms") && code != DECISION_PROPOSED)
                continue;
            why_note_code(w, text_of(item, "code"), name);
            if (said++ == 0 && idle)
                why_add_line(w, "It stays there because no policy has a reason to act:");
            if (text_at(item, "to") != NULL)
                why_add_line(w, "Policy %s would move it to %s: %s", name, text_at(item, "to"),
                             outcome);
            else
                why_add_line(w, "Policy %s: %s", name, outcome);
            if (code == DECISION_COOLDOWN)
                names_cooldown = true;
        }
    }
    if (names_cooldown)
        say_cooldown(w, s);
    return 0;
}

int why_explain_vm(struct why *w, const char *uuid, const char *destination, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *holds = NULL;
    if (cli_call(w->cli, "/v1/vms", NULL, &vms, err) < 0 ||
        cli_call(w->cli, "/v1/holds", NULL, &holds, err) < 0)
        return -(int)err->code;
    const json_t *vm = json_find_object_by_string(json_at(vms, "vms"), "uuid", uuid);
    const char *name = text_or(vm, "name", uuid);
    const struct subject s = {vm,          name,
                              uuid,        shell_choose_vm_name_or_uuid(name, uuid),
                              destination, json_at(holds, "all")};
    say_place(w, &s);
    if (say_plan(w, &s))
        return 0;
    if (text_at(vm, "availability") != NULL) {
        say_outage(w, &s);
        return 0;
    }
    if (strcmp(text_of(vm, "state"), "stopped") == 0) {
        why_add_desired_state(w, vm);
        why_add_line(w, "Policies do not move a VM that is shut off.");
        if (number_at(vm, "local_disk_mib") > 0)
            why_add_line(w, "To move it with its local disk, run: %s",
                         SHELL("skein migrate --mode offline --copy-storage %s", s.argument));
        else
            why_add_line(w, "To move its definition, run: %s",
                         SHELL("skein migrate --mode offline %s", s.argument));
        why_suggest_command(w, SHELL("skein vm start %s", s.argument));
        return 0;
    }

    why_add_desired_state(w, vm);
    _cleanup_json_ json_t *home = find_home(w, uuid);
    const char *home_name = text_at(home, "host");
    bool is_away = home != NULL && !json_path_equals(vm, "host", home_name) &&
                   (destination == NULL || strcmp(destination, home_name) == 0);
    if (is_away && json_path_equals(home, "state", "up"))
        return say_return(w, s, home, err);
    if (is_away)
        why_add_line(w, "It returns to %s when you restore that host, which %s has set to %s.",
                     home_name, text_of(home, "person"), text_of(home, "state"));

    int possible = say_hosts(w, &s, false, err);
    if (possible < 0)
        return possible;
    bool stopped = say_holds(w, &s);
    if (is_away)
        why_suggest_command(w, SHELL("skein restore %s", home_name));
    stopped = why_add_line_if_frozen_or_paused(w) || stopped;
    if (possible > 0 && !stopped && say_policies(w, &s, err) < 0)
        return -(int)err->code;
    if (destination != NULL)
        why_suggest_command(w, SHELL("skein migrate %s %s", s.argument, destination));
    why_suggest_command(w, SHELL("skein migrate %s", s.argument));
    return 0;
}
