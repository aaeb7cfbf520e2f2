#include "agent/ctl/plan/plan_series.h"

#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define BRIEF_MS 3000 /* the leader usually has a plan or a host's confirmation sooner */

/* Returns the plan's document as a new reference, or NULL. */
static json_t *show_plan(struct plan_series *s)
{
    json_t *doc = NULL;
    if (cli_http_get_json(s->watch->cli, &doc, &(struct err){0}, "/v1/plans/%s", s->shown) < 0)
        return NULL;
    text_tidy_json(&doc);
    /* A short plan can be approved and end between two looks. */
    if (s->follower == NULL && json_array_size(json_at(doc, "results")) > 0)
        s->follower = plan_follower_new(s->watch->to);
    if (s->follower != NULL)
        plan_follower_show(s->follower, doc);
    return doc;
}

/* Shows how the last plan has ended. */
static int leave_plan(struct plan_series *s, struct err *err)
{
    _cleanup_json_ json_t *doc = show_plan(s);
    const char *id = text_of(doc, "id"), *state = text_of(doc, "state");
    plan_follower_free(TAKE_PTR(s->follower));
    s->shown[0] = '\0';
    s->has_succeeded = text_is(state, "SUCCEEDED");
    if (!s->needs_success || !plan_has_ended(state))
        return 0;
    if (text_is(state, "SUCCEEDED") || text_is(state, "SUPERSEDED"))
        return 0;
    return err_set(err, ERR_CONFLICT, "plan %s ended as %s; try: %s", id, state,
                   SHELL("skein report %s", id));
}

/* Returns true if the plan was offered to the user's own approval at this look. */
static bool offer_plan(struct plan_series *s)
{
    if (s->approval == NULL || !s->approval->enabled || text_is(s->offered, s->shown))
        return false;
    if (self_approve_for_hosts(s->approval, s->shown, s->side, s->watch->hosts, s->watch->n_hosts))
        memcpy(s->offered, s->shown, sizeof s->offered);
    return true;
}

static void follow_plan(struct plan_series *s, const char *id)
{
    snprintf(s->shown, sizeof s->shown, "%s", id);
    if (!json_list_contains(s->ids, id))
        json_array_append_new(s->ids, json_string(id));
    if (s->follower == NULL && progress_has_code(s->watch->progress, "approval")) {
        if (!offer_plan(s))
            progress_watch_print(s->watch);
        return;
    }
    if (s->follower == NULL)
        s->follower = plan_follower_new(s->watch->to);
    json_decref(show_plan(s));
}

static bool is_brief(const struct progress_watch *w, const struct wait_loop *loop)
{
    return !progress_is_planned(w->progress) && loop->elapsed - w->code_since < BRIEF_MS;
}

static int look(struct wait_loop *loop, struct err *err)
{
    struct plan_series *s = loop->arg;
    int rc = progress_watch_fetch(s->watch, loop, err);
    if (rc < 0) {
        plan_follower_keep_lines(s->follower);
        return rc;
    }
    const char *id = text_at(s->watch->progress, "plan");
    if (id != NULL && !consists_of(id, DIGITS "abcdef", HASH_HEX_SIZE - 1))
        return wait_failed(err, ERR_INTERNAL, "the agent's response has an invalid plan ID");
    if (s->shown[0] != '\0' && !text_is(id, s->shown) && leave_plan(s, err) < 0)
        return WAIT_FAILED;
    if (id != NULL)
        follow_plan(s, id);
    else if (!is_brief(s->watch, loop))
        progress_watch_print(s->watch);
    return progress_watch_judge(s->watch, loop, err);
}

int plan_series_wait(struct plan_series *series, struct progress_watch *watch,
                     struct wait_loop loop, struct err *err)
{
    series->watch = watch;
    series->ids = json_array();
    loop.arg = series;
    loop.notices = watch->to;
    loop.is_prompt = true;
    return wait_run(&loop, look, err);
}

void plan_series_done(struct plan_series *series)
{
    plan_follower_free(series->follower);
    json_decref(series->ids);
}
