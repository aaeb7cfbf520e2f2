/* backtest_run.c - several policies in control of a replay. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/params.h"
#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/backtest.h"
#include "planner/core/model/policy_text.h"
#include "planner/core/model/policy_traits.h"
#include "planner/trace/replay_state.h"
#include "planner/worker/fork_server.h"
#include "planner/worker/worker.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define RUN_MS 600000 /* of one evaluation: a busy machine shall not cut a search short */

static void release_policy(struct backtest_policy *p)
{
    free(p->source);
    free(p->params_text);
    json_decref(p->unmet);
    json_decref(p->last_notes);
    json_decref(p->last_body);
    json_decref(p->last_hints);
    json_decref(p->manifest);
    json_decref(p->params);
}

void backtest_done(struct backtest *b)
{
    for (int i = 0; i < b->n_policies; i++)
        release_policy(&b->policies[i]);
    free(b->policies);
    if (b->stem != NULL && b->stem != b->o->stem)
        fork_server_free(b->stem);
}

/* ---- loading ---- */

struct worker_request backtest_make_request(const struct backtest *b,
                                            const struct backtest_policy *p, enum worker_task task)
{
    return (struct worker_request){.stem = b->stem,
                                   .is_simulated = true,
                                   .task = task,
                                   .power = true,
                                   .limits = {.run_ms = RUN_MS},
                                   .policy = p->source,
                                   .policy_len = p->len,
                                   .policy_name = p->path,
                                   .params = p->params_text,
                                   .has_seed = b->o->has_seed,
                                   .seed = b->o->seed};
}

static int check(const struct backtest *b, struct backtest_policy *p, struct err *err)
{
    struct worker_request req = backtest_make_request(b, p, WORKER_CHECK);
    _cleanup_(worker_result_done) struct worker_result checked = {0};
    int rc = worker_run(&req, &checked, err);
    if (rc == 0 && p->manifest == NULL) {
        p->manifest = json_incref(checked.manifest);
        p->name = text_or(p->manifest, "name", "?");
    } else if (rc == 0) { /* the second check knows the user's parameters */
        json_object_set(p->manifest, "params", json_at(checked.manifest, "params"));
    }
    return rc;
}

/* A single policy gets every unqualified parameter, so that its own check names a misspelt one. */
static int give_param(struct backtest *b, const char *key, json_t *value, struct err *err)
{
    const char *dot = strchr(key, '.'), *name = dot != NULL ? dot + 1 : key;
    bool taken = false;
    for (struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        bool declares = json_object_get(json_object_get(p->manifest, "parameters"), name) != NULL;
        bool named = dot != NULL && strlen(p->name) == (size_t)(dot - key) &&
                     strncmp(p->name, key, strlen(p->name)) == 0;
        if (!named && (dot != NULL || (!declares && b->n_policies > 1)))
            continue;
        if (named || json_object_get(p->params, name) == NULL)
            json_object_set_new(p->params, name,
                                params_typed_value(key, value, b->o->typed_params, p->manifest));
        taken = true;
    }
    if (taken)
        return 0;
    return err_set(err, ERR_INVALID, "--param %.64s: none of the given policies has %s", key,
                   dot != NULL ? "this name"
                               : "this parameter; skein policy check FILE lists them");
}

static size_t rank_of(const struct backtest_policy *p)
{
    static const char *const first[] = {"safety", "drain", "thermal", "user"};
    return texts_index_n(first, ARRAY_SIZE(first), text_of(p->manifest, "class"));
}

/* The order on the command line does not change the result. */
static int by_urgency(const void *a, const void *b)
{
    const struct backtest_policy *p = a, *q = b;
    return rank_of(p) != rank_of(q) ? (int)rank_of(p) - (int)rank_of(q) : strcmp(p->name, q->name);
}

static int add_policy(struct backtest *b, const char *path, struct err *err)
{
    struct backtest_policy *p = &b->policies[b->n_policies++];
    *p = (struct backtest_policy){.path = path, .params = json_object()};
    int rc = stored_policies_read_source(b->o->stored, path, &p->source, &p->len, err);
    if (rc == 0)
        rc = check(b, p, err);
    for (const struct backtest_policy *other = b->policies; rc == 0 && other < p; other++)
        if (strcmp(other->name, p->name) == 0)
            rc = err_set(err, ERR_EXISTS,
                         "%s and %s both declare the policy name \"%s\"; run two versions in "
                         "separate backtests",
                         other->path, path, p->name);
    return rc;
}

static int add_active_policy(struct backtest *b, const json_t *item, struct err *err)
{
    const char *given = text_of(item, "name"), *source = text_of(item, "source");
    if (!json_path_is_true(item, "is_active") || text_at(item, "source") == NULL)
        return 0;
    if (FIND_BY_TEXT(b->policies, b->n_policies, name, given) != NULL)
        return 0;
    struct backtest_policy p = {
        .path = given, .source = xstrdup(source), .len = strlen(source), .params = json_object()};
    int rc = check(b, &p, err);
    if (rc == 0 && FIND_BY_TEXT(b->policies, b->n_policies, name, p.name) == NULL)
        b->policies[b->n_policies++] = p;
    else
        release_policy(&p);
    return rc < 0 ? err_wrap(err, "the active policy %s", given) : 0;
}

int backtest_load(struct backtest *b, struct err *err)
{
    int rc = 0;
    worker_keep_freed_memory();
    b->stem = b->o->stem != NULL ? b->o->stem : fork_server_new();
    b->policies =
        xcalloc((size_t)b->o->n_paths + json_array_size(b->o->stored), sizeof *b->policies);
    for (int i = 0; i < b->o->n_paths && rc == 0; i++)
        rc = add_policy(b, b->o->paths[i], err);
    JSON_EACH (item, b->o->stored)
        if (rc == 0 && b->o->runs_active)
            rc = add_active_policy(b, item, err);
    JSON_EACH_MEMBER (key, value, b->o->params)
        if (rc == 0)
            rc = give_param(b, key, value, err);
    for (struct backtest_policy *p = b->policies; rc == 0 && p < b->policies + b->n_policies; p++)
        if (json_object_size(p->params) > 0 &&
            (rc = canon_dump(p->params, &p->params_text, NULL, err)) == 0)
            rc = check(b, p, err);
    if (rc == 0)
        qsort(b->policies, (size_t)b->n_policies, sizeof *b->policies, by_urgency);
    return rc;
}

/* ---- running ---- */

/* As the leader does, put each policy that may guard into the snapshot, with its parameters. */
void backtest_add_guards(const struct backtest *b, struct replay *r)
{
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        if (b->n_policies == 1 ||
            !policy_traits_affect_others(policy_traits_from_json(p->manifest)))
            continue;
        replay_put_named(r, "guards",
                         json_pack("{s:s, s:s%, s:O, s:O}", "name", p->name, "source", p->source,
                                   p->len, "hooks", json_at(p->manifest, "hooks"), "guards",
                                   json_at(p->manifest, "guards")));
        if (json_object_size(p->params) > 0)
            replay_put_named(r, "policies",
                             json_pack("{s:s, s:O}", "name", p->name, "params", p->params));
    }
}

static void note_health(struct backtest_policy *p, const struct worker_result *result)
{
    JSON_EACH_MEMBER (name, hook, json_at(result->health, "hooks"))
        if (p->errors == 0 && text_at(hook, "last_error") != NULL)
            snprintf(p->last_error, sizeof p->last_error, "%s", text_at(hook, "last_error"));
    json_decref(p->last_body);
    json_decref(p->last_hints);
    p->last_body = json_incref(result->body);
    p->last_hints = json_incref(json_at(result->health, "hints"));
}

/* While a plan runs, a wish may only have to wait for its end. */
static void note_unmet_wishes(struct backtest_policy *p, const struct replay *r,
                              const json_t *health)
{
    if (p->unmet == NULL)
        p->unmet = json_object();
    JSON_EACH_MEMBER (subject, text, json_at(health, "unmet")) {
        json_t *wish = json_object_get(p->unmet, subject);
        if (wish == NULL && replay_busy(r))
            continue;
        if (wish == NULL) {
            wish = json_pack("{s:O, s:s}", "text", text, "from", TIME_TEXT(replay_now(r)));
            json_object_set_new(p->unmet, subject, wish);
        }
        json_count_up(wish, "samples");
    }
}

static void collect_notes(const struct backtest *b, struct backtest_policy *p,
                          const struct replay *r, json_t *notes)
{
    if (b->notes == NULL)
        return;
    JSON_EACH_MEMBER (key, value, notes)
        if (!json_equal(value, json_object_get(p->last_notes, key)))
            json_array_append_new(b->notes,
                                  json_pack("{s:s, s:s, s:s, s:O}", "at", TIME_TEXT(replay_now(r)),
                                            "policy", p->name, "key", key, "value", value));
    json_decref(p->last_notes);
    p->last_notes = json_incref(notes);
}

/* The hooks allow, prefer and limits also run in the evaluations of other policies. */
static void note_other_policies(const struct backtest *b, const json_t *health)
{
    json_object_update_recursive(b->effects, json_at(health, "effects"));
    JSON_EACH_MEMBER (name, message, json_at(health, "guard_errors")) {
        struct backtest_policy *p = FIND_BY_TEXT(b->policies, b->n_policies, name, name);
        if (p != NULL && p->last_error[0] == '\0')
            snprintf(p->last_error, sizeof p->last_error, "%s",
                     or_empty(json_string_value(message)));
    }
}

int backtest_decide(const struct backtest *b, struct backtest_policy *p, struct replay *r,
                    const char *snapshot, size_t len, struct err *err)
{
    struct worker_request req = backtest_make_request(b, p, WORKER_PLAN);
    req.snapshot = snapshot;
    req.snapshot_len = len;
    _cleanup_(worker_result_done) struct worker_result result = {0};
    _cleanup_(plan_doc_freep) struct plan_doc *plan = NULL;
    int rc = worker_run(&req, &result, err);
    if (rc == -ERR_POLICY) {
        p->errors++;
        snprintf(p->last_error, sizeof p->last_error, "%s", err->msg);
        return 0;
    }
    if (rc < 0)
        return rc;
    note_health(p, &result);
    note_unmet_wishes(p, r, result.health);
    collect_notes(b, p, r, result.notes);
    note_other_policies(b, result.health);
    JSON_EACH (release, json_at(result.health, "releases"))
        replay_retire_vm(r, text_at(release, "retire"));
    replay_set_memory(r, text_of(result.manifest, "digest"), json_at(result.health, "memory"));
    rc = plan_doc_from_json(result.body, &plan, err);
    if (rc < 0 || !replay_begin(r, plan))
        return rc;
    json_array_append(b->plans, result.body);
    return 1;
}

/* Each policy sees the migrations that the policies before it have begun. */
static int decide_all(struct backtest *b, struct replay *r, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    size_t len = 0;
    for (struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        if (replay_runs_plan_of(r, p->name))
            continue;
        int rc = snapshot == NULL ? replay_snapshot(r, &snapshot, &len, err) : 0;
        if (rc < 0 || (rc = backtest_decide(b, p, r, snapshot, len, err)) < 0)
            return rc;
        if (rc > 0)
            free(TAKE_PTR(snapshot));
    }
    return 0;
}

int backtest_run(struct backtest *b, struct replay *r, int n_samples, struct err *err)
{
    bool shows = isatty(STDERR_FILENO);
    bool reads_day = false;
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++)
        reads_day = reads_day || policy_text_reads_day(p->name, p->source, p->len);
    backtest_add_guards(b, r);
    for (int i = 0; !replay_ended(r); i++) {
        int rc = replay_is_in_gap(r) ? 0 : decide_all(b, r, err);
        if (rc < 0)
            return rc;
        if (reads_day)
            replay_extend_day(r);
        replay_advance(r);
        if (shows)
            fprintf(stderr, "\r%d of %d samples, %ld moves%s", i + 1, n_samples,
                    replay_totals(r)->migrations, replay_ended(r) ? "\n" : "");
    }
    return 0;
}
