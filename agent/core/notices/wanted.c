#include "agent/core/notices/wanted.h"

#include "agent/core/base/health.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"
#include "proto/finding.h"
#include "proto/json_read.h"
#include "proto/summary_text.h"

#define REMIND_MS (15 * (msec)60000) /* before a plan expires; a quarter of its life at most */

#define APPROVE "review with skein plan show @, then run: skein plan approve @"
static const struct health_check waits = {"SKEIN_PLAN_WAITS", "info",
                                          "a plan is waiting for approval", APPROVE};
static const struct health_check expires = {"SKEIN_PLAN_EXPIRES", "warning",
                                            "a plan is about to expire", APPROVE};

#define EVENT_MOVES_MAX 5 /* named in one message */
static const struct health_check acted = {"SKEIN_PLAN_AUTOMATIC", "info",
                                          "a plan has run automatically",
                                          "for details, run: skein report @"};
static const struct health_check rolled = {"SKEIN_ROLL_FINISHED", "info",
                                           "a rolling update has finished",
                                           "for details, run: skein roll show; to spread the VMs "
                                           "evenly again, run: skein vm spread"};
static const struct health_check night = {"SKEIN_NIGHT_SUMMARY", "info", "summary of last night",
                                          "for details, run: skein summary"};

static const struct health_check *check_named(const char *code)
{
    static const struct health_check *const own[] = {&waits, &expires, &acted, &rolled, &night};
    const struct health_check *check = FIND_POINTER_BY_TEXT(own, ARRAY_SIZE(own), code, code);
    return check != NULL ? check : health_named(code);
}

static const struct health_check *check_of_key(const char *key)
{
    _cleanup_(freep) char *code = xasprintf("%.*s", (int)strcspn(key, " "), key);
    return check_named(code);
}

/* That a plan waits no more is said once. Only for keys that never recur: a receiver's list keeps
 * such a key until the next message. */
bool wanted_ends_silently(const char *key)
{
    const struct health_check *check = check_of_key(key);
    return check == NULL || check == &expires || check == &acted || check == &rolled ||
           check == &night;
}

bool wanted_knows(const char *code)
{
    return check_named(code) != NULL;
}

/* Returns the URL fragment of the console page on which a user can act on the finding. */
static json_t *page_of(const json_t *finding, const struct health_check *check)
{
    if (check == &waits || check == &expires || check == &acted ||
        check == health_check(CHECK_NEEDS_OPERATOR))
        return json_sprintf("#/plan/%s", text_of(finding, "about"));
    if (check == health_check(CHECK_HOST_LOST) || check == health_check(CHECK_HOST_SILENT) ||
        check == health_check(CHECK_FENCE_BLOCKED) || check == health_check(CHECK_VMS_DOWN))
        return json_sprintf("#/host/%s", text_of(finding, "about"));
    if (check == &night)
        return json_string("#/fleet");
    return json_string("#/alarms");
}

/* Takes finding. */
static json_t *notice_of(json_t *finding, const struct health_check *check, const char *state)
{
    json_object_set_new(finding, "headline", json_string(check->headline));
    json_object_set_new(finding, "state", json_string(state));
    json_object_set_new(finding, "page", page_of(finding, check));
    return finding;
}

/* The receiver already knows an alarm whose acknowledgement ends, so the return is an event. */
static void put_return(json_t *wanted, const char *key, const json_t *notice)
{
    const json_t *ack = json_at(notice, "returned");
    bool is_worse = json_path_equals(ack, "because", "worse");
    json_t *event = json_deep_copy(notice);
    json_object_set_new(event, "message",
                        json_sprintf("%s the acknowledgement by %s: %s",
                                     is_worse ? "worse since" : "still open after",
                                     text_of(ack, "person"), text_of(notice, "message")));
    _cleanup_(freep) char *event_key =
        xasprintf("RETURNED %s %llx", text_of(ack, "at"),
                  (unsigned long long)hash_fnv(HASH_FNV_START, key, strlen(key)));
    json_object_set_new(wanted, event_key, event);
}

/* Keys are agreed on, as names: short, and without control characters. Takes finding. */
static void put(json_t *wanted, json_t *finding, const char *const *ignored, size_t n_ignored)
{
    const struct health_check *check = check_named(text_of(finding, "code"));
    if (check == NULL || texts_contain_n(ignored, n_ignored, check->code)) {
        json_decref(finding);
        return;
    }
    _cleanup_(freep) char *key = finding_make_key(finding);
    json_object_set_new(wanted, key, notice_of(finding, check, "open"));
    if (json_at(finding, "returned") != NULL)
        put_return(wanted, key, finding);
}

static json_t *plan_finding(const struct plan *p, const struct health_check *check)
{
    const struct plan_body *b = p->body;
    return health_finding_of(check, b->id,
                             json_sprintf("plan %s (%s, %zu action%s) %s %s: %s", b->id, b->class,
                                          b->n_moves, b->n_moves == 1 ? "" : "s",
                                          check == &waits ? "is waiting for approval until"
                                                          : "is not approved yet, and expires at",
                                          TIME_TEXT((msec)p->put->expires_at_ms / 1000 * 1000),
                                          b->reason));
}

/* A rolling update is a standing order too, but only its end is announced. */
static bool ran_automatically(const struct plan *p)
{
    struct order o;
    struct err err;
    if (plan_count(p, SKEIN__ACTION_STATE__ACTION_SUCCEEDED) == 0)
        return false;
    for (size_t i = 0; i < p->n_votes; i++)
        if (strcmp(p->votes[i]->verdict, gate_verb_name(GATE_ORDER)) == 0 &&
            state_read_order(p->votes[i], &o, &err) == 0 && o.rolled[0] == '\0')
            return true;
    return false;
}

static bool has_ended_recently(const struct plan *p, msec wall)
{
    return plan_state_ended(p->state) && sat_sub(wall, p->changed_at) < WANTED_EVENT_MS;
}

static bool stops_vms(const struct plan *p)
{
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (plan_move_stops(&p->body->moves[i]))
            return true;
    return false;
}

static json_t *acted_finding(const struct plan *p)
{
    _cleanup_(buf_done) struct buf done = {0};
    size_t n = 0;
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_move *m = p->items[i].move;
        if (plan_item_state(&p->items[i]) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED ||
            n++ >= EVENT_MOVES_MAX)
            continue;
        buf_adds(&done, n > 1 ? ", " : "");
        if (plan_move_is_power(m))
            buf_addf(&done, "host %s %s", m->to, m->type == PLAN_WAKE ? "woken" : "in standby");
        else if (m->type == PLAN_START)
            buf_addf(&done, "%s started on %s", m->vm, m->to);
        else if (plan_move_is_in_place(m))
            buf_addf(&done, "%s %s on %s", m->vm, plan_move_stops(m) ? "stopped" : "disks moved",
                     m->from);
        else
            buf_addf(&done, "%s from %s to %s", m->vm, m->from, m->to);
    }
    if (n > EVENT_MOVES_MAX)
        buf_addf(&done, " and %zu more", n - EVENT_MOVES_MAX);
    return health_finding_of(
        &acted, p->body->id,
        json_sprintf("policy %s ran plan %s automatically (%zu of %zu actions succeeded): %s; "
                     "reason: %s",
                     p->body->policy, p->body->id, n, p->body->n_moves, done.data,
                     p->body->reason));
}

static json_t *rolled_finding(const Skein__Roll *r)
{
    return health_finding_of(
        &rolled, r->id,
        json_sprintf("rolling update %s has finished: %zu of %zu hosts were updated", r->id,
                     roll_count(r, ROLL_STAGE(DONE)), r->n_hosts));
}

json_t *wanted_now(const json_t *health, const struct state *state, msec wall,
                   const char *const *ignored, size_t n_ignored)
{
    json_t *wanted = json_object();
    JSON_EACH (item, health)
        put(wanted, json_deep_copy(item), ignored, n_ignored);
    FOR_EACH_PLAN (p, state) {
        msec end = (msec)p->put->expires_at_ms;
        if (has_ended_recently(p, wall) && stops_vms(p) && ran_automatically(p))
            put(wanted, acted_finding(p), ignored, n_ignored);
        if (!plan_state_waits(p->state))
            continue;
        put(wanted, plan_finding(p, &waits), ignored, n_ignored);
        if (sat_sub(end, wall) <= MIN(REMIND_MS, sat_sub(end, p->made_at) / 4))
            put(wanted, plan_finding(p, &expires), ignored, n_ignored);
    }
    const Skein__Roll *roll = state_roll(state);
    if (roll != NULL && roll->state == ROLL_STATE(DONE) &&
        sat_sub(wall, (msec)roll->changed_ms) < WANTED_EVENT_MS)
        put(wanted, rolled_finding(roll), ignored, n_ignored);
    return wanted;
}

void wanted_add_routine_plans(json_t *wanted, const struct state *state, msec wall,
                              const char *const *ignored, size_t n_ignored)
{
    FOR_EACH_PLAN (p, state)
        if (has_ended_recently(p, wall) && ran_automatically(p))
            put(wanted, acted_finding(p), ignored, n_ignored);
}

bool wanted_is_summary(const json_t *notice)
{
    return json_path_equals(notice, "code", night.code);
}

void wanted_add_summary(json_t *wanted, json_t *summary, const char *const *ignored,
                        size_t n_ignored)
{
    _cleanup_(freep) char *message = summary_describe_all(summary);
    json_t *finding = health_finding_of(&night, text_of(summary, "from"), json_string(message));
    json_object_set(finding, "summary", summary);
    put(wanted, finding, ignored, n_ignored);
}

static const char *about_of(const char *key)
{
    const char *space = strchr(key, ' ');
    return space != NULL ? space + 1 : "";
}

json_t *wanted_parse_key(const char *key)
{
    const struct health_check *check = check_of_key(key);
    return check != NULL ? health_finding_of(check, about_of(key), json_string("")) : NULL;
}

json_t *wanted_no_more(const char *key, const struct state *state)
{
    const struct health_check *check = check_of_key(key);
    const char *about = about_of(key);
    if (check == NULL || wanted_ends_silently(key))
        return NULL;
    const struct plan *p = check == &waits ? state_plan(state, about) : NULL;
    json_t *message =
        p != NULL
            ? json_sprintf("plan %s is no longer waiting for approval: its state is %s%s%s", about,
                           plan_state_name(p->state), p->reason[0] != '\0' ? ": " : "", p->reason)
            : json_sprintf("%s%s%s", check->headline, about[0] != '\0' ? ": " : "", about);
    json_t *finding = health_finding_of(check, about, message);
    json_object_del(finding, "remedy");
    return notice_of(finding, check, "over");
}

bool wanted_is_urgent(const json_t *notice)
{
    return strcmp(text_of(notice, "code"), health_check(CHECK_HOST_LOST)->code) == 0 &&
           !json_is_true(json_object_get(notice, "agent_stopped"));
}

bool wanted_perhaps(const json_t *wanted, const char *key)
{
    /* These findings come from the voters' records, so they end while the host is still down. */
    const struct health_check *check = check_of_key(key);
    if (check == health_check(CHECK_HOST_LOST) || check == health_check(CHECK_VMS_DOWN) ||
        check == health_check(CHECK_FENCE_BLOCKED))
        return false;
    _cleanup_(freep) char *silent =
        xasprintf("%s %s", health_check(CHECK_HOST_SILENT)->code, about_of(key));
    return json_object_get(wanted, silent) != NULL;
}
