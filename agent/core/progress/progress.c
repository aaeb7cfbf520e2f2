#include "agent/core/progress/progress.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/base/shell.h"
#include "proto/json_read.h"

#define STATE_ROW(constant, name, meaning) name,
#define CODE_ROW(constant, name, state, meaning, remedy) {name, PROGRESS_STATE_##state, remedy},
#define WARNING_ROW(constant, name, meaning, remedy) {name, remedy},

static const char *const state_names[] = {PROGRESS_STATES(STATE_ROW)};

static const struct {
    const char *name;
    enum progress_state state;
    const char *remedy;
} codes[] = {PROGRESS_CODES(CODE_ROW)};

static const struct {
    const char *name, *remedy;
} warnings[] = {PROGRESS_WARNINGS(WARNING_ROW)};

/* ---- the object ---- */

static void __attribute__((format(printf, 3, 0)))
set_message(struct progress *ret, enum progress_code code, const char *fmt, va_list ap)
{
    struct err line; /* makes one line of valid UTF-8 */
    err_setv(&line, ERR_UNAVAILABLE, fmt, ap);
    *ret = (struct progress){.code = code};
    memcpy(ret->message, line.msg, sizeof ret->message);
}

void progress_set(struct progress *ret, enum progress_code code, const char *host, const char *fmt,
                  ...)
{
    va_list ap;
    va_start(ap, fmt);
    set_message(ret, code, fmt, ap);
    va_end(ap);
    snprintf(ret->host, sizeof ret->host, "%s", or_empty(host));
}

void progress_set_for_plan(struct progress *ret, enum progress_code code, const struct plan *p,
                           const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    set_message(ret, code, fmt, ap);
    va_end(ap);
    memcpy(ret->plan, p->body->id, sizeof ret->plan);
}

enum progress_state progress_get_state(const struct progress *progress)
{
    return codes[progress->code].state;
}

enum progress_code progress_find_code(const char *name)
{
    return (enum progress_code)FIND_INDEX_BY_TEXT(codes, ARRAY_SIZE(codes), name, name);
}

/* The work as a whole is blocked only when no part can proceed by itself. An approval is the
 * exception, because a client that may approve the plan has to see it. */
static unsigned get_rank(const struct progress *progress)
{
    enum { DONE, SUCCEEDED, BLOCKED, WAITING, APPROVAL, RUNNING, FAILED };

    static const unsigned ranks[] = {
        [PROGRESS_STATE_RUNNING] = RUNNING, [PROGRESS_STATE_WAITING] = WAITING,
        [PROGRESS_STATE_BLOCKED] = BLOCKED, [PROGRESS_STATE_SUCCEEDED] = SUCCEEDED,
        [PROGRESS_STATE_FAILED] = FAILED,
    };
    if (progress->code == PROGRESS_DONE)
        return DONE;
    if (progress->code == PROGRESS_APPROVAL || progress->code == PROGRESS_PAUSED)
        return APPROVAL;
    return ranks[progress_get_state(progress)];
}

bool progress_precedes(const struct progress *a, const struct progress *b)
{
    return get_rank(a) > get_rank(b);
}

/* Returns JSON's null if there is no remedy. */
static json_t *fill_in_remedy(const char *remedy, const char *plan, const char *host)
{
    _cleanup_(buf_done) struct buf text = {0};
    while (*remedy != '\0') {
        if (starts_with(remedy, "PLAN")) {
            buf_adds(&text, plan);
            remedy += strlen("PLAN");
        } else if (starts_with(remedy, "HOST")) {
            shell_append_quoted_printf(&text, "%s", host);
            remedy += strlen("HOST");
        } else {
            buf_add(&text, remedy++, 1);
        }
    }
    return text.len > 0 ? json_stringn(text.data, text.len) : json_null();
}

json_t *progress_to_json(const struct progress *progress)
{
    const char *remedy = progress->remedy;
    if (remedy == NULL)
        remedy = codes[progress->code].remedy;
    return json_pack("{s:s, s:s, s:s, s:o?, s:s?}", "state",
                     state_names[progress_get_state(progress)], "code", codes[progress->code].name,
                     "message", progress->message, "remedy",
                     fill_in_remedy(remedy, progress->plan, progress->host), "plan",
                     null_if_empty(progress->plan));
}

void progress_add_warning(json_t *list, enum progress_warning code, const char *host,
                          const char *fmt, ...)
{
    struct err line;
    va_list ap;
    va_start(ap, fmt);
    err_setv(&line, ERR_UNAVAILABLE, fmt, ap);
    va_end(ap);
    if (json_find_object_by_string(list, "message", line.msg) != NULL)
        return;
    json_array_append_new(list, json_pack("{s:s, s:s, s:o?, s:s?}", "code", warnings[code].name,
                                          "message", line.msg, "remedy",
                                          fill_in_remedy(warnings[code].remedy, "", or_empty(host)),
                                          "host", host));
}

/* ---- parts of messages ---- */

void progress_add_name(struct progress_names *names, const char *name)
{
    size_t len = strlen(names->first);
    if (++names->n > PROGRESS_NAMES_SHOWN) {
        snprintf(names->text, sizeof names->text, "%s and %zu more", names->first,
                 names->n - PROGRESS_NAMES_SHOWN);
        return;
    }
    snprintf(names->first + len, sizeof names->first - len, "%s%s", len > 0 ? ", " : "",
             name != NULL ? name : "?");
    snprintf(names->text, sizeof names->text, "%s", names->first);
}

/* ---- hosts ---- */

enum host_condition progress_judge_host(const struct progress_context *c, const char *host)
{
    enum host_condition condition = reports_judge_by_name(c->view, c->state, c->s, host);
    if (condition != CONDITION_UNREACHABLE ||
        view_contact(view_find(c->view, host)) == CONTACT_LOST)
        return condition;
    /* An agent can win an election before the running hosts have reported to it. */
    bool is_new_leader = c->s->now.mono - c->term->began < LEADER_UNSEEN_MS;
    return is_new_leader ? CONDITION_UNREPORTED : condition;
}

bool progress_check_host(const struct progress_context *c, const char *host, struct progress *ret)
{
    enum host_condition condition = progress_judge_host(c, host);
    enum progress_code code = PROGRESS_HOST_SILENT;
    if (condition == CONDITION_CURRENT)
        return false;
    if (condition == CONDITION_BOOTING)
        code = PROGRESS_BOOTING;
    else if (condition == CONDITION_UNREPORTED)
        code = PROGRESS_UNCONFIRMED;
    progress_set(ret, code, host, "%s %s", host, reports_describe(condition));
    if (condition != CONDITION_ASLEEP)
        return true;

    const struct plan *wake = state_find_wake_plan(c->state, host);
    if (wake != NULL && plan_state_running(wake->state)) {
        progress_set(ret, PROGRESS_HOST_AWAY, host, "%s is in standby, and is being woken", host);
        ret->remedy = "";
    } else {
        ret->remedy = "run: skein host wake HOST";
    }
    return true;
}
