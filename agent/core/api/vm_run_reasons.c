#include "agent/core/api/vm_run_reasons.h"

#include "agent/core/api/ha.h"
#include "agent/core/api/reasons.h"
#include "agent/core/ha/failures.h"
#include "agent/core/orders/freeze.h"
#include "proto/base/remedy.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"

#define FINDINGS_MAX 3

/* ---- the desired state ---- */

static void add_start(const json_t *desired, json_t *answer)
{
    const char *by = text_of(desired, "by");
    if (json_path_is_true(desired, "is_due"))
        reasons_add(answer, "starts-later", NULL,
                    "The cause of its shutdown has ended, so Skein starts it as soon as it can.");
    else if (json_path_equals(desired, "source", "cluster"))
        reasons_add(answer, "starts-later", NULL,
                    "It starts with the cluster: skein cluster start");
    else if (json_path_equals(desired, "source", "drain"))
        reasons_add(answer, "starts-later", NULL, "It starts when %s is in service again: %s", by,
                    SHELL("skein restore %s", by));
    else if (text_at(desired, "starts_at") != NULL)
        reasons_add(answer, "starts-later", NULL, "Policy %s starts it at %.19sZ.", by,
                    text_at(desired, "starts_at"));
    else
        reasons_add(answer, "starts-later", NULL,
                    "It starts when policy %s asks for that, or is switched off.", by);
}

static void add_stop(const json_t *desired, json_t *answer)
{
    const char *user = "a user";
    if (json_path_equals(desired, "source", "user"))
        user = text_or(desired, "by", user);
    if (text_at(desired, "runs_until") != NULL) {
        reasons_add(answer, "keeps-running", NULL,
                    "No policy stops it before %.19sZ, because %s has started it for that time.",
                    text_at(desired, "runs_until"), user);
        return;
    }
    JSON_EACH (policy, json_at(desired, "overrides"))
        reasons_add(answer, "keeps-running", NULL,
                    "Policy %s lets it run until its next stop, because %s has started it.",
                    json_string_value(policy), user);
    if (text_at(desired, "stops_at") != NULL)
        reasons_add(answer, "stops-later", NULL, "Its next stop is at %.19sZ.",
                    text_at(desired, "stops_at"));
}

static void add_final_stop(const json_t *desired, json_t *answer)
{
    const char *since = text_at(desired, "since");
    if (json_path_equals(desired, "source", "host") && since != NULL)
        reasons_add(answer, "stays-off", NULL,
                    "Its host reported it as shut off at %.19sZ, and Skein had not stopped it. It "
                    "stays off until a user starts it.",
                    since);
    else
        reasons_add(answer, "stays-off", NULL, "It stays off until a user starts it.");
}

void vm_reasons_add_desired_state(const json_t *vm, json_t *answer)
{
    const json_t *desired = json_at(vm, "desired");
    if (json_path_is_true(desired, "awaits_host"))
        reasons_add(
            answer, "starts-later", NULL,
            "It has stopped without a shutdown. Skein starts it again as soon as %s can run it.",
            text_of(vm, "host"));
    else if (json_path_equals(desired, "state", "running"))
        add_stop(desired, answer);
    else if (json_path_equals(desired, "state", "off-until"))
        add_start(desired, answer);
    else if (json_path_equals(desired, "state", "off"))
        add_final_stop(desired, answer);
}

/* ---- outages ---- */

static void add_findings(const json_t *status, const char *about, json_t *answer)
{
    size_t n = 0;
    JSON_EACH (finding, json_at(status, "health")) {
        if (!json_path_equals(finding, "about", about) || n++ >= FINDINGS_MAX)
            continue;
        _cleanup_(freep) char *command = remedy_find_command(text_of(finding, "remedy"));
        reasons_add(answer, "finding", command, "%s: %s", text_of(finding, "severity"),
                    text_of(finding, "message"));
    }
}

/* Returns the command of the next step for a failed host (next_steps.h), or NULL. */
static const char *find_next_command(const json_t *status, const char *host)
{
    JSON_EACH (finding, json_at(status, "health")) {
        if (json_at(finding, "next_step") == NULL ||
            json_path_equals(finding, "code", "SKEIN_RULE_VIOLATED"))
            continue;
        if (json_path_equals(finding, "about", host) ||
            json_list_contains(json_at(finding, "hosts"), host))
            return text_at(finding, "next_step.command");
    }
    return NULL;
}

/* Returns the crashes within an hour if they are why the VM is not restarted, and otherwise 0. */
static size_t count_excess_crashes(const struct api_context *c, const char *uuid)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(c->state), uuid);
    size_t limit = ha_read_vm_failure_settings(state_settings(c->state)).crash_restarts;
    return vm != NULL && ha_vm_is_down_after_crash(vm) && vm->n_crashes_ms > limit
               ? vm->n_crashes_ms
               : 0;
}

static void add_awaited_start(const struct api_context *c, const json_t *vm, json_t *answer)
{
    const Skein__Freeze *freeze =
        admin_find_freeze_blocking_ha(state_admin(c->state), c->step->now.wall);
    vm_reasons_add_desired_state(vm, answer);
    if (freeze != NULL && freeze->shutdown)
        reasons_add(answer, "frozen", "skein cluster start",
                    "It does not start now, because the cluster is shut down.");
    else if (freeze != NULL)
        reasons_add(answer, "frozen", "skein unfreeze",
                    "It does not start before %s, because %s has frozen the cluster.",
                    TIME_TEXT((msec)freeze->until_ms / 1000 * 1000), freeze->vote->person);
}

/* The VM is not protected, and its host reports it as shut off. */
static void add_down_on_own_host(const struct api_context *c, const struct vm_question *q,
                                 json_t *answer)
{
    const char *name = text_of(answer, "vm");
    const char *argument = shell_choose_vm_name_or_uuid(name, text_of(answer, "uuid"));
    size_t n_crashes = count_excess_crashes(c, text_of(answer, "uuid"));
    if (json_path_is_true(q->vm, "desired.awaits_host"))
        add_awaited_start(c, q->vm, answer);
    else if (n_crashes > 0)
        reasons_add(answer, "unprotected", SHELL("skein vm start %s", argument),
                    "It should run, but its crashes within an hour (%zu) exceed the "
                    "setting " HA_CRASH_RESTARTS_KEY ", so Skein does not restart it.",
                    n_crashes);
    else
        reasons_add(answer, "unprotected", SHELL("skein vm start %s", argument),
                    "It should run, but has stopped without a shutdown. No restart is pending.");
    reasons_suggest(answer, SHELL("skein vm start %s", argument));
    add_findings(q->status, name, answer);
    reasons_add(answer, "advice", NULL, "To leave it off, run: %s",
                SHELL("skein ha acknowledge %s", argument));
}

void vm_reasons_add_outage(const struct api_context *c, const struct vm_question *q, json_t *answer)
{
    const char *host = text_of(q->vm, "host");
    _cleanup_json_ json_t *record = api_describe_vm_protection(c, text_of(q->vm, "uuid"));
    const char *obstacle = text_at(record, "obstacle.reason");
    const json_t *way_back = json_at(record, "way_back");
    if (obstacle != NULL && way_back == NULL && json_path_equals(q->vm, "state", "stopped")) {
        add_down_on_own_host(c, q, answer);
        return;
    }
    if (text_at(record, "waiting") != NULL)
        reasons_add(answer, "restart-waits", NULL, "Its restart waits: %s",
                    text_at(record, "waiting"));
    else if (obstacle != NULL)
        reasons_add(answer, "unprotected", NULL,
                    "High availability does not restart it, because %s.", obstacle);
    if (json_path_is_true(q->vm, "desired.awaits_host"))
        add_awaited_start(c, q->vm, answer);
    if (way_back != NULL)
        reasons_add(answer, text_of(way_back, "code"), text_at(way_back, "remedy"), "%s",
                    text_of(way_back, "message"));
    reasons_suggest(answer, find_next_command(q->status, host));
    add_findings(q->status, host, answer);
    reasons_suggest(answer, "skein ha status");
}
