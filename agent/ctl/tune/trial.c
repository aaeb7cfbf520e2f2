#include "agent/ctl/tune/trial.h"

#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/base/clock.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define LOOK_MS 250                 /* hosts tell progress every second: none of it is missed */
#define SEEN_WITHIN_MS 20000        /* for the planner's list of VMs to follow a move */
#define AGENT_AWAY_MS (5 * 60000)   /* patience with an agent that does not answer */
#define HOME_REFUSED_MS (3 * 60000) /* ... and with refusals of the way home, which may pass */
#define HOME_AGAIN_MS 5000
#define HOME_PLANS 3

/* One plan on its way. */
struct trip {
    const struct tuning *t;
    const char *to;
    const struct migration_choice *how; /* NULL: the planner's choice */
    bool outward;
    char id[PLAN_ID_SIZE];
    json_t *doc;  /* as last seen; owned */
    msec seen_at; /* when that was, since the wait began */
    bool signed_for, told, cancelled;
    struct err refusal; /* of our approval */
    bool throttle_unknown;
    int64_t throttled_ms, throttle_max;
};

static void trip_done(struct trip *trip)
{
    json_decref(trip->doc);
}

const char *tuning_over(const struct tuning *t)
{
    return *t->interrupted            ? "the command was interrupted"
           : clock_mono() >= t->until ? "the time limit (--for) was reached"
                                      : NULL;
}

/* ---- signatures ---- */

int trial_check_plan(const json_t *doc, const char *id, const char *uuid, const char *to,
                     const struct migration_choice *asked, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    struct migration_choice how = {0};
    const json_t *body = json_object_get(doc, "body"), *steps = json_object_get(body, "steps");
    const json_t *actions = json_at(json_array_get(steps, 0), "actions");
    const json_t *action = json_array_get(actions, 0);
    if (!json_is_object(body) || plan_body_digest(body, digest, err) < 0 ||
        !json_path_equals(doc, "digest", digest) || strncmp(digest, id, PLAN_ID_SIZE - 1) != 0)
        return err_set(err, ERR_CONFLICT, "the content of plan %s does not match its stated digest",
                       id);
    if (json_array_size(steps) != 1 || json_array_size(actions) != 1 ||
        !json_path_equals(action, "type", "migrate") || !json_path_equals(action, "uuid", uuid) ||
        !json_path_equals(action, "to", to))
        return err_set(err, ERR_CONFLICT,
                       "plan %s contains actions other than the requested migration", id);
    if (asked != NULL && (migration_read(json_at(action, "parameters"), "plan", &how, err) < 0 ||
                          !migration_keeps_to(&how, asked)))
        return err_set(err, ERR_CONFLICT,
                       "plan %s uses migration settings other than the requested ones", id);
    return 0;
}

/* A command of that type about the plan. */
static json_t *about(const char *type, const char *id, const char *digest)
{
    return json_pack("{s:s, s:s, s:s}", "type", type, "plan", id, "digest", digest);
}

static int post_vote(const struct trip *trip, const struct signer *who, json_t *command,
                     const char *verb, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s/%s", trip->id, verb);
    /* The approval also covers the return migration. */
    msec needed = lifetime_for_plan(0, json_object_get(trip->doc, "body"));
    return sign_post_for(trip->t->cli, who, needed, command, path, &answer, err);
}

static int approve(const struct trip *trip, const struct signer *who, struct err *err)
{
    if (trial_check_plan(trip->doc, trip->id, trip->t->uuid, trip->to, trip->how, err) < 0)
        return -(int)err->code;
    json_t *command = about("approve", trip->id, text_at(trip->doc, "digest"));
    json_object_set_new(command, "rollback", json_boolean(trip->outward));
    if (trip->t->ticket != NULL)
        json_object_set_new(command, "ticket", json_string(trip->t->ticket));
    return post_vote(trip, who, command, "approvals", err);
}

/* Signs if there is a key for it; at the next look, says what is still missing. */
static void get_approval(struct trip *trip)
{
    const struct tuning *t = trip->t;
    bool alone = json_is_true(json_at(trip->doc, "gate.one_person"));
    const struct signer *who = t->approver != NULL ? t->approver : alone ? t->asker : NULL;
    if (who != NULL && !trip->signed_for) {
        struct err err = {0};
        int rc = approve(trip, who, &err);
        trip->signed_for = rc == 0 || !wait_is_outage(&err);
        /* An operator of a fleet of one person may well be no approver: then others are. */
        if (rc < 0 && trip->signed_for && (t->approver != NULL || err.code != ERR_DENIED))
            trip->refusal = err;
    } else if (!trip->told) {
        trip->told = true;
        text_print_line(stderr, "  waiting: %s",
                        text_or(trip->doc, "gate.message", "for an approval"));
        text_print_line(stderr, "  to approve the %sreturn migration, an approver runs: %s",
                        trip->outward ? "migration and the " : "",
                        trip->outward ? SHELL("skein plan approve --rollback %s", trip->id)
                                      : SHELL("skein plan approve %s", trip->id));
    }
}

static void cancel(struct trip *trip)
{
    struct err err = {0};
    json_t *command = about("cancel", trip->id, text_or(trip->doc, "digest", ""));
    trip->cancelled =
        post_vote(trip, trip->t->asker, command, "cancel", &err) == 0 || !wait_is_outage(&err);
}

/* ---- a plan's life ---- */

static int ask(struct trip *trip, json_t *command, const char *path, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    int rc = sign_post(trip->t->cli, trip->t->asker, command, path, &answer, err);
    if (rc < 0)
        return rc;
    const char *id = text_or(answer, "plan", "");
    if (!is_hex(id, PLAN_ID_SIZE - 1))
        return err_set(err, ERR_INTERNAL, "the agent's response has no plan ID");
    memcpy(trip->id, id, PLAN_ID_SIZE);
    return 0;
}

static int ask_move(struct trip *trip, struct err *err)
{
    const struct migration_choice *c = trip->how;
    json_t *command = json_pack("{s:s, s:s, s:s, s:s}", "type", "migrate", "vm", trip->t->vm,
                                "uuid", trip->t->uuid, "to", trip->to);
    if (c != NULL)
        json_object_set_new(command, "parameters", migration_request(c));
    return ask(trip, command, "/v1/migrations", err);
}

static int ask_rollback(struct trip *trip, const json_t *trial, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s/rollback", text_at(trial, "plan"));
    json_t *command = about("rollback", text_at(trial, "plan"), text_or(trial, "digest", ""));
    json_object_set_new(command, "moves",
                        json_pack("[{s:s, s:s}]", "uuid", trip->t->uuid, "to", trip->to));
    return ask(trip, command, path, err);
}

static void note_throttle(struct trip *trip, msec since_last)
{
    json_t *all = json_object_get(trip->doc, "progress");
    const json_t *progress = json_object_iter_value(json_object_iter(all)); /* of its one move */
    int64_t percent = MIN(number_at(progress, "throttle_percent"), 100);
    if (percent < 0) { /* a migration runs, and its agent is too old to tell */
        trip->throttle_unknown |= number_at(progress, "iteration") >= 0;
        return;
    }
    trip->throttled_ms += since_last * percent / 100;
    trip->throttle_max = MAX(trip->throttle_max, percent);
}

static void steer(struct trip *trip)
{
    bool unwanted = trip->outward && (tuning_over(trip->t) != NULL || trip->refusal.code != ERR_OK);
    if (unwanted && !trip->cancelled) {
        cancel(trip);
    } else if (!unwanted && json_path_equals(trip->doc, "state", "PENDING_APPROVAL")) {
        get_approval(trip);
    } else if (!unwanted && !trip->told && text_at(trip->doc, "gate.message") != NULL) {
        trip->told = true; /* a freeze, a window */
        text_print_line(stderr, "  waiting: %s", text_at(trip->doc, "gate.message"));
    }
}

static int look_at_plan(struct wait_loop *loop, struct err *err)
{
    struct trip *trip = loop->arg;
    json_t *doc = NULL;
    int rc = cli_http_get_json(trip->t->cli, &doc, err, "/v1/plans/%s", trip->id);
    if (rc < 0)
        return rc;
    json_decref(trip->doc);
    trip->doc = doc;
    if (plan_has_ended(text_or(doc, "state", "")))
        return WAIT_DONE;
    note_throttle(trip, loop->elapsed - trip->seen_at);
    trip->seen_at = loop->elapsed;
    steer(trip);
    return WAIT_PENDING;
}

/* Until it has ended. */
static int follow(struct trip *trip, struct err *err)
{
    struct wait_loop loop = {.arg = trip, .interval = LOOK_MS, .outage = AGENT_AWAY_MS};
    return wait_run(&loop, look_at_plan, err) < 0 ? err_wrap(err, "plan %s", trip->id) : 0;
}

/* ---- out ---- */

static void note_result(const struct trip *trip, json_t *trial)
{
    static const char *const figures[] = {"duration_ms", "downtime_ms", "transferred_mib"};
    const json_t *result = json_array_get(json_object_get(trip->doc, "results"), 0);
    const char *state = text_or(result, "state", text_or(trip->doc, "state", "?"));
    const char *message = text_or(result, "message", text_at(trip->doc, "state_reason"));
    json_object_set_new(trial, "digest", json_string(text_or(trip->doc, "digest", "")));
    json_object_set_new(trial, "state", json_string(state));
    if (strcmp(state, "SUCCEEDED") != 0) {
        json_object_set_new(trial, "message", json_string(message != NULL ? message : ""));
        return;
    }
    JSON_COPY_MEMBERS(trial, result, figures);
    if (trip->throttle_unknown && trip->how->auto_converge)
        return;
    json_object_set_new(trial, "throttled_ms", json_integer(trip->throttled_ms));
    json_object_set_new(trial, "throttle_max_pct", json_integer(trip->throttle_max));
}

int trial_run(const struct tuning *t, const char *to, const struct migration_choice *how,
              json_t *trial, struct err *err)
{
    _cleanup_(trip_done) struct trip trip = {.t = t, .to = to, .how = how, .outward = true};
    int rc = ask_move(&trip, err);
    if (rc < 0) {
        json_object_set_new(trial, "state", json_string("REFUSED"));
        json_object_set_new(trial, "message", json_string(err->msg));
        bool hopeless = rc == -ERR_UNAUTHENTICATED || rc == -ERR_EXPIRED || rc == -ERR_INTERNAL;
        return hopeless || wait_is_outage(err) ? rc : 0;
    }
    json_object_set_new(trial, "plan", json_string(trip.id));
    json_object_set_new(trial, "state", json_string("UNKNOWN"));
    if ((rc = follow(&trip, err)) < 0)
        return rc;
    note_result(&trip, trial);
    if (trip.refusal.code != ERR_OK) {
        *err = trip.refusal;
        return err_wrap(err, "cannot approve the plan");
    }
    if (json_path_equals(trial, "state", "SUCCEEDED") ||
        json_path_equals(trial, "state", "FAILED") || trip.cancelled)
        return 0;
    _cleanup_(freep) char *state = text_state_of(trip.doc);
    return err_set(err, ERR_CANCELLED, "plan %s ended as %s", trip.id, state);
}

/* ---- and home ---- */

struct vm_search {
    const struct tuning *t;
    const char *expected; /* host; NULL: any */
    char *host;           /* the result; owned */
};

static int look_for_vm(struct wait_loop *loop, struct err *err)
{
    struct vm_search *search = loop->arg;
    _cleanup_json_ json_t *list = NULL;
    const json_t *vm = NULL;
    bool is_late = loop->elapsed > SEEN_WITHIN_MS;
    int rc = cli_call(search->t->cli, "/v1/vms", NULL, &list, err);
    if (rc == 0 && json_is_true(json_object_get(list, "partial")))
        rc = err_set(err, ERR_UNAVAILABLE, "no leader is available");
    if (rc < 0)
        return rc;
    rc = vm_find(json_object_get(list, "vms"), search->t->uuid, &vm, err);
    if (rc == 0 && !json_path_equals(vm, "state", "running"))
        rc = err_set(err, ERR_CONFLICT, "the VM is %s on %s", text_or(vm, "state", "?"),
                     text_or(vm, "host", "?"));
    if (rc < 0)
        return is_late ? WAIT_FAILED : WAIT_PENDING;
    if (!is_late && search->expected != NULL && !json_path_equals(vm, "host", search->expected))
        return WAIT_PENDING;
    search->host = xstrdup(text_or(vm, "host", "?"));
    return WAIT_DONE;
}

/* The host on which it runs, to be freed; waits a while for that to be the one expected. NULL with
 * err set: it runs nowhere, or that is not known. */
static char *find_vm(const struct tuning *t, const char *expected, struct err *err)
{
    struct vm_search search = {.t = t, .expected = expected};
    struct wait_loop loop = {.arg = &search, .interval = LOOK_MS, .outage = AGENT_AWAY_MS};
    wait_run(&loop, look_for_vm, err);
    return search.host;
}

/* 1: it went home; 0: a plan was made, and failed; or why none was made or seen to its end. */
static int try_home(const struct tuning *t, const json_t *rolled_back,
                    const struct migration_choice *how, struct err *err)
{
    _cleanup_(trip_done) struct trip trip = {.t = t, .to = t->home, .how = how};
    int rc = rolled_back != NULL ? ask_rollback(&trip, rolled_back, err) : ask_move(&trip, err);
    if (rc < 0 || (rc = follow(&trip, err)) < 0)
        return rc;
    if (json_path_equals(trip.doc, "state", "SUCCEEDED"))
        return 1;
    _cleanup_(freep) char *state = text_state_of(trip.doc);
    bool by_people = json_path_equals(trip.doc, "state", "REJECTED") ||
                     json_path_equals(trip.doc, "state", "CANCELLED");
    err_set(err, by_people ? ERR_CANCELLED : ERR_CONFLICT, "plan %s ended as %s", trip.id, state);
    return by_people ? -ERR_CANCELLED : 0;
}

struct way_home {
    const struct tuning *t;
    const json_t *trial;
    struct migration_choice again; /* which has worked, if the planner's choice does not */
    const char *expected;          /* the VM's host; NULL: any */
    int plans;                     /* made so far */
    int rc;                        /* of the last try_home() */
    struct err failure;            /* likewise */
};

static int step_home(struct wait_loop *loop, struct err *err)
{
    struct way_home *w = loop->arg;
    const struct tuning *t = w->t;
    struct err lost;
    _cleanup_(freep) char *host = find_vm(t, w->expected, &lost);
    if (host == NULL)
        return wait_failed(err, lost.code, "cannot confirm that %s is running (%s); try: %s", t->vm,
                           lost.msg, SHELL("skein report %s", text_or(w->trial, "plan", "")));
    if (strcmp(host, t->home) == 0)
        return WAIT_DONE;
    bool stays_refused = w->rc < 0 && loop->elapsed > HOME_REFUSED_MS;
    if (w->rc == -ERR_CANCELLED || w->plans >= HOME_PLANS || stays_refused) {
        *err = w->failure;
        if (err->code == ERR_OK)
            err_set(err, ERR_CONFLICT, "it has left %s again", t->home);
        err_wrap(err, "%s is still on %s (to migrate it back, run: %s)", t->vm, host,
                 SHELL("skein migrate %s %s", t->uuid, t->home));
        return WAIT_FAILED;
    }
    bool moved = json_path_equals(w->trial, "state", "SUCCEEDED");
    bool back = moved && w->plans == 0 && strcmp(host, text_at(w->trial, "to")) == 0;
    enum err_code before = w->rc < 0 ? w->failure.code : ERR_OK;
    w->rc =
        try_home(t, back ? w->trial : NULL, moved && w->plans == 1 ? &w->again : NULL, &w->failure);
    w->plans += w->rc >= 0;
    w->expected = w->rc == 1 ? t->home : NULL;
    if (w->rc < 1 && w->failure.code != before)
        text_print_line(stderr, "  not migrated back yet: %s", w->failure.msg);
    loop->interval = w->rc < 1 && w->rc != -ERR_CANCELLED ? HOME_AGAIN_MS : WAIT_SHORT_INTERVAL_MS;
    return WAIT_PENDING;
}

json_t *trial_find_unfinished(const struct cli *cli, const json_t *vm)
{
    _cleanup_json_ json_t *history = NULL, *plan = NULL;
    struct err ignored;
    json_t *last = NULL;
    cli_http_get_json(cli, &history, &ignored, "/v1/timeline?vm=%s", text_of(vm, "uuid"));
    JSON_EACH (record, json_at(history, "records"))
        if (json_path_equals(record, "event", "migrate") &&
            json_path_equals(record, "state", "SUCCEEDED"))
            last = record;
    _cleanup_(freep) char *mark = xasprintf(TRIAL_REASON, text_of(last, "host"));
    if (!json_path_equals(last, "to", text_of(vm, "host")) ||
        strstr(text_of(last, "reason"), mark) == NULL)
        return NULL;
    cli_http_get_json(cli, &plan, &ignored, "/v1/plans/%s", text_of(last, "plan"));
    json_object_set(last, "digest", json_at(plan, "digest"));
    return json_incref(last);
}

int trial_go_home(const struct tuning *t, const json_t *trial, const struct migration_choice *how,
                  struct err *err)
{
    bool moved = json_path_equals(trial, "state", "SUCCEEDED");
    struct way_home w = {
        .t = t, .trial = trial, .again = *how, .expected = moved ? text_at(trial, "to") : t->home};
    w.again.deadline_s = 0;
    return wait_run(&(struct wait_loop){.arg = &w}, step_home, err);
}
