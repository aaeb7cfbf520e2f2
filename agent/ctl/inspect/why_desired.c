#include "agent/ctl/inspect/why_desired.h"

#include "proto/base/shell.h"
#include "proto/json_read.h"

static void say_start(struct why *w, const json_t *desired)
{
    const char *by = text_of(desired, "by");
    if (json_path_is_true(desired, "is_due"))
        why_add_line(w,
                     "The cause of its shutdown has ended, so Skein starts it as soon as it can.");
    else if (json_path_equals(desired, "source", "cluster"))
        why_add_line(w, "It starts with the cluster: skein cluster start");
    else if (json_path_equals(desired, "source", "drain"))
        why_add_line(w, "It starts when %s is in service again: %s", by,
                     SHELL("skein restore %s", by));
    else if (text_at(desired, "starts_at") != NULL)
        why_add_line(w, "Policy %s starts it at %.19sZ.", by, text_at(desired, "starts_at"));
    else
        why_add_line(w, "It starts when policy %s asks for that, or is switched off.", by);
}

static void say_stop(struct why *w, const json_t *desired)
{
    const char *user = json_path_equals(desired, "source", "user") ? text_at(desired, "by") : NULL;
    if (text_at(desired, "runs_until") != NULL) {
        why_add_line(w,
                     "No policy stops it before %.19sZ, because %s has started it for that time.",
                     text_at(desired, "runs_until"), user != NULL ? user : "a user");
        return;
    }
    JSON_EACH (policy, json_at(desired, "overrides"))
        why_add_line(w, "Policy %s lets it run until its next stop, because %s has started it.",
                     json_string_value(policy), user != NULL ? user : "a user");
    if (text_at(desired, "stops_at") != NULL)
        why_add_line(w, "Its next stop is at %.19sZ.", text_at(desired, "stops_at"));
}

void why_add_desired_state(struct why *w, const json_t *vm)
{
    const json_t *desired = json_at(vm, "desired");
    if (json_path_is_true(desired, "awaits_host"))
        why_add_line(
            w, "It was running when %s failed, and starts when that host is in service again.",
            text_of(vm, "host"));
    else if (json_path_equals(desired, "state", "running"))
        say_stop(w, desired);
    else if (json_path_equals(desired, "state", "off-until"))
        say_start(w, desired);
    else if (json_path_equals(desired, "state", "off"))
        why_add_line(w, "It stays off until a user starts it.");
}
