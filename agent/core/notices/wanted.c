#include "agent/core/notices/wanted.h"

#include "agent/core/base/health.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

#define REMIND_MS (15 * (msec)60000) /* before a plan expires; a quarter of its life at most */

#define APPROVE "review with skein plan show @, then run: skein plan approve @"
static const struct health_check waits = {"SKEIN_PLAN_WAITS", "info",
                                          "a plan is waiting for approval", APPROVE};
static const struct health_check expires = {"SKEIN_PLAN_EXPIRES", "warning",
                                            "a plan is about to expire", APPROVE};

static const struct health_check *check_named(const char *code)
{
    return strcmp(code, waits.code) == 0     ? &waits
           : strcmp(code, expires.code) == 0 ? &expires
                                             : health_named(code);
}

bool wanted_knows(const char *code)
{
    return check_named(code) != NULL;
}

static const char *text_of(const json_t *o, const char *key)
{
    const char *text = json_string_value(json_object_get(o, key));
    return text != NULL ? text : "";
}

/* Takes finding. */
static json_t *notice_of(json_t *finding, const struct health_check *check, const char *state)
{
    bool of_plan =
        check == &waits || check == &expires || check == health_check(CHECK_NEEDS_OPERATOR);
    json_object_set_new(finding, "headline", json_string(check->headline));
    json_object_set_new(finding, "state", json_string(state));
    if (of_plan)
        json_object_set_new(finding, "page", json_sprintf("#/plan/%s", text_of(finding, "about")));
    return finding;
}

/* Keys are agreed on, as names: short, and without control characters. Takes finding. */
static void put(json_t *wanted, json_t *finding, const char *const *ignored, size_t n_ignored)
{
    const struct health_check *check = check_named(text_of(finding, "code"));
    for (size_t i = 0; check != NULL && i < n_ignored; i++)
        if (strcmp(ignored[i], check->code) == 0)
            check = NULL;
    if (check == NULL) {
        json_decref(finding);
        return;
    }
    _cleanup_(freep) char *key = xasprintf("%s %s", check->code, text_of(finding, "about"));
    text_tidy(key);
    text_cut(key, CODEC_NAME_MAX);
    json_object_set_new(wanted, key, notice_of(finding, check, "open"));
}

static json_t *plan_finding(const struct plan *p, const struct health_check *check)
{
    char until[TIME_TEXT_SIZE];
    const struct plan_body *b = p->body;
    time_format((msec)p->put->expires_at_ms / 1000 * 1000, until);
    return health_finding_of(check, b->id,
                             json_sprintf("plan %s (%s, %zu action%s) %s %s: %s", b->id, b->class,
                                          b->n_moves, b->n_moves == 1 ? "" : "s",
                                          check == &waits ? "is waiting for approval until"
                                                          : "is not approved yet, and expires at",
                                          until, b->reason));
}

json_t *wanted_now(const json_t *health, const struct state *state, msec wall,
                   const char *const *ignored, size_t n_ignored)
{
    json_t *wanted = json_object();
    struct plan *const *plans;
    for (size_t i = 0; i < json_array_size(health); i++)
        put(wanted, json_deep_copy(json_array_get(health, i)), ignored, n_ignored);
    for (size_t i = 0, n = state_plans(state, &plans); i < n; i++) {
        const struct plan *p = plans[i];
        msec end = (msec)p->put->expires_at_ms;
        if (!plan_state_waits(p->state))
            continue;
        put(wanted, plan_finding(p, &waits), ignored, n_ignored);
        if (sat_sub(end, wall) <= MIN(REMIND_MS, sat_sub(end, p->made_at) / 4))
            put(wanted, plan_finding(p, &expires), ignored, n_ignored);
    }
    return wanted;
}

static const char *about_of(const char *key)
{
    const char *space = strchr(key, ' ');
    return space != NULL ? space + 1 : "";
}

json_t *wanted_no_more(const char *key, const struct state *state)
{
    _cleanup_(freep) char *code = xasprintf("%.*s", (int)strcspn(key, " "), key);
    const struct health_check *check = check_named(code);
    const char *about = about_of(key);
    if (check == NULL || check == &expires) /* that the plan waits no more is said once */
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

bool wanted_perhaps(const json_t *wanted, const char *key)
{
    _cleanup_(freep) char *silent =
        xasprintf("%s %s", health_check(CHECK_HOST_SILENT)->code, about_of(key));
    return json_object_get(wanted, silent) != NULL;
}
