#include "agent/ctl/common/progress_watch.h"

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "proto/local_hold.h"
#include "tls/pki/names.h"

#define QUERY_NAMES_MAX 700 /* bytes; a whole query may have 1024, and one more name follows */

/* How long a wait that gives up tolerates an obstacle. */
#define REFUSED_MS 20000   /* VMs that cannot move */
#define BLOCKED_MS 45000   /* anything else that needs an operator */
#define PLANNING_MS 300000 /* a policy that proposes no plan */

/* ---- the object ---- */

bool progress_has_state(const json_t *progress, const char *state)
{
    return json_path_equals(progress, "state", state);
}

bool progress_has_code(const json_t *progress, const char *code)
{
    return json_path_equals(progress, "code", code);
}

bool progress_is_held_up(const json_t *progress)
{
    return progress_has_state(progress, "waiting") || progress_has_state(progress, "blocked");
}

bool progress_is_planned(const json_t *progress)
{
    return !progress_has_code(progress, "planning") && !progress_has_code(progress, "unconfirmed");
}

static char *join_message_and_remedy(const json_t *object)
{
    const char *remedy = text_at(object, "remedy");
    _cleanup_(freep) char *message = local_time_convert(text_of(object, "message"));
    return xasprintf("%s%s%s", message, remedy != NULL ? "; " : "", or_empty(remedy));
}

char *progress_describe(const json_t *progress)
{
    _cleanup_(freep) char *text = join_message_and_remedy(progress);
    if (progress_has_state(progress, "running") || progress_has_state(progress, "succeeded"))
        return text_escape(text);
    _cleanup_(freep) char *line =
        xasprintf("%s (%s): %s", text_of(progress, "state"), text_of(progress, "code"), text);
    return text_escape(line);
}

void progress_print_obstacle(FILE *to, const json_t *progress)
{
    if (!progress_is_held_up(progress))
        return;
    _cleanup_(freep) char *line = progress_describe(progress);
    fprintf(to, "%s\n", line);
}

/* ---- fetching ---- */

/* Like the leader, prefers the hosts that can still proceed. */
static int get_distance_from_success(const json_t *progress)
{
    enum { SUCCEEDED, BLOCKED, WAITING, HAS_PLAN, FAILED };

    if (progress_has_state(progress, "failed"))
        return FAILED;
    if (progress_has_state(progress, "succeeded"))
        return SUCCEEDED;
    if (text_at(progress, "plan") != NULL)
        return HAS_PLAN;
    return progress_has_state(progress, "blocked") ? BLOCKED : WAITING;
}

/* A long list of hosts needs several requests. Returns {"progress", "warnings"} for all of them. */
static int ask_leader(const struct progress_watch *w, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *all = json_pack("{s:[]}", "warnings");
    size_t next = 0;
    do {
        _cleanup_(buf_done) struct buf path = {0};
        _cleanup_json_ json_t *response = NULL;
        buf_addf(&path, "/v1/progress?kind=%s", w->kind);
        for (size_t first = next; next < w->n_hosts && path.len < QUERY_NAMES_MAX; next++) {
            /* Nothing but a host's name becomes part of the query. */
            if (name_check("host", w->hosts[next], err) < 0)
                return -(int)err->code;
            buf_addf(&path, "%s%s", next == first ? "&name=" : ",", w->hosts[next]);
        }
        if (cli_call(w->cli, path.data, NULL, &response, err) < 0)
            return -(int)err->code;
        json_t *progress = json_at(response, "progress"), *before = json_at(all, "progress");
        if (text_at(progress, "state") == NULL)
            return err_set(err, ERR_INTERNAL, "the agent's response has no progress");
        if (before == NULL ||
            get_distance_from_success(progress) > get_distance_from_success(before))
            json_object_set(all, "progress", progress);
        json_array_extend(json_at(all, "warnings"), json_at(response, "warnings"));
    } while (next < w->n_hosts);
    *ret = TAKE_PTR(all);
    return 0;
}

int progress_watch_fetch(struct progress_watch *w, const struct wait_loop *loop, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    int rc = ask_leader(w, &response, err);
    if (rc < 0)
        return rc;
    json_t *progress = json_incref(json_at(response, "progress"));
    if (!progress_has_code(w->progress, text_of(progress, "code")))
        w->code_since = loop->elapsed;
    json_decref(w->progress);
    w->progress = progress;
    json_decref(w->warnings);
    w->warnings = json_incref(json_at(response, "warnings"));
    *err = (struct err){0};
    return 0;
}

/* ---- printing ---- */

void progress_watch_print(struct progress_watch *w)
{
    if (w->to == NULL)
        return;
    if (progress_has_state(w->progress, "succeeded") || progress_has_state(w->progress, "failed"))
        return;
    _cleanup_(freep) char *line = progress_describe(w->progress);
    if (text_is(w->printed, line))
        return;
    fprintf(w->to, "%s\n", line);
    fflush(w->to);
    replace_copy(&w->printed, line);
}

void progress_watch_warn(struct progress_watch *w)
{
    _cleanup_json_ json_t *response = NULL;
    struct err err;
    if (ask_leader(w, &response, &err) == 0)
        command_print_warnings(json_at(response, "warnings"));
}

/* ---- the result of the wait ---- */

/* Returns how long a wait tolerates the obstacle, or 0 for as long as it takes. Scripts rely on
 * getting an exit status from work that cannot finish, also without a limit. */
static msec get_tolerance(const struct progress_watch *w, msec limit)
{
    const json_t *progress = w->progress;
    /* Users resolve what holds up a plan, such as an approval, while the command waits. */
    if (text_at(progress, "plan") != NULL)
        return 0;
    if (progress_has_code(progress, "backup"))
        return MAX(limit, (msec)BACKUP_WAIT_MS);
    if (progress_has_code(progress, "unmovable") || progress_has_code(progress, "back-off"))
        return REFUSED_MS;
    if (progress_has_code(progress, "planning"))
        return PLANNING_MS;
    /* A restore often follows a power-on, and a server can take many minutes to boot. */
    if (strcmp(w->kind, "restore") == 0 && progress_has_code(progress, "host-silent"))
        return MAX(limit, (msec)BLOCKED_MS);
    return progress_has_state(progress, "blocked") ? BLOCKED_MS : 0;
}

static enum err_code get_failure_code(const json_t *progress)
{
    static const char *const cancellations[] = {"cancelled", "not-ordered", "incomplete"};
    if (texts_contain_n(cancellations, ARRAY_SIZE(cancellations), text_of(progress, "code")))
        return ERR_CANCELLED;
    return ERR_CONFLICT;
}

int progress_watch_judge(const struct progress_watch *w, const struct wait_loop *loop,
                         struct err *err)
{
    if (progress_has_state(w->progress, "succeeded"))
        return WAIT_DONE;
    _cleanup_(freep) char *text = join_message_and_remedy(w->progress);
    if (progress_has_state(w->progress, "failed"))
        return wait_failed(err, get_failure_code(w->progress), "%s", text);
    if (w->is_enough != NULL && w->is_enough(w->progress))
        return WAIT_DONE;
    msec tolerance = w->gives_up ? get_tolerance(w, loop->limit) : 0;
    if (tolerance > 0 && loop->elapsed - w->code_since >= tolerance)
        return wait_failed(err, ERR_CONFLICT, "%.700s. The %s continues; %s",
                           text_of(w->progress, "message"), w->kind,
                           text_or(w->progress, "remedy", "try: skein drain --list"));
    return wait_pending(err, "%s", text_of(w->progress, "message"));
}

static int look(struct wait_loop *loop, struct err *err)
{
    struct progress_watch *w = loop->arg;
    int rc = progress_watch_fetch(w, loop, err);
    if (rc < 0)
        return rc;
    int result = progress_watch_judge(w, loop, err);
    if (result == WAIT_PENDING)
        progress_watch_print(w);
    return result;
}

int progress_watch_wait(struct progress_watch *w, struct wait_loop loop, struct err *err)
{
    loop.arg = w;
    loop.notices = w->to;
    loop.is_prompt = true;
    w->code_since = 0;
    return wait_run(&loop, look, err);
}

void progress_watch_done(struct progress_watch *w)
{
    json_decref(w->progress);
    json_decref(w->warnings);
    free(w->printed);
}
