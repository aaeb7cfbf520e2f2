/* api/previews.c - POST /v1/previews: the leader's worker computes a plan for a request
 * (planner/core/plan_request.h) without storing the plan.
 *
 * A forecast can take longer than the API timeout. The caller then gets {"pending": true} and
 * repeats the request, which attaches to the running preview.
 *
 * A request of the kind "version" only loads a policy with new parameters, so that a client without
 * Lua, such as the console, can validate a policy version before a user signs it. With
 * "plan", the result is the plan that this version would propose now. */
#include "agent/core/api/api_priv.h"
#include "agent/core/api/desired.h"
#include "agent/core/api/progress.h"
#include "agent/core/leader/protection.h"
#include "agent/core/model/fleet.h"
#include "agent/core/planning/placement.h"
#include "agent/core/progress/drains.h"
#include "agent/core/sites/site_refusals.h"
#include "agent/core/state/policy_level.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan_request.h"
#include "proto/automation_limits.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define REPEATS_MAX 3            /* of one preview, each without a further policy that hangs */
#define MANIFESTS_MAX 128        /* twice the number of policies */
#define REQUEST_MAX (512u << 10) /* bytes; a request can list the UUIDs of 13,000 VMs */
#define PENDING_MARGIN_MS 3000   /* reply "pending" this long before the caller's deadline */
#define QUESTION_MARGIN_MS 1000  /* the same for another route's question, which then fails */
#define RETURN_MS 10000          /* how long a preview is kept for the caller to ask again */
/* How long a preview waits for a new leader to receive the VM lists of all hosts. */
#define REPORTS_WAIT_MS 6000

struct preview {
    json_t *request; /* the request as the caller sent it */
    bool is_forecast;
    json_t *source; /* for the kind "version": the policy source with the new parameters */
    struct caller caller;
    bool has_caller;
    struct preview_question question; /* if `done` is set, it gets the result */
    msec since;                       /* monotonic time at which the first request arrived */
    msec kept_until; /* monotonic time at which the preview expires if no caller waits */
    unsigned n_repeats;
    uint64_t token; /* identifies the worker's job; 0 if no job is running */
    bool has_ended;
    json_t *outcome; /* the result; NULL if the preview failed (see `failure`) */
    struct err failure;
};

struct api_previews {
    struct preview items[ROUTINE_PREVIEWS_MAX + RESERVED_PREVIEWS]; /* the oldest first */
    size_t n;
};

static void drop(struct api_previews *all, size_t i)
{
    json_decref(all->items[i].request);
    json_decref(all->items[i].source);
    if (all->items[i].question.done != NULL)
        all->items[i].question.abandon(all->items[i].question.context);
    json_decref(all->items[i].outcome);
    memmove(&all->items[i], &all->items[i + 1], (--all->n - i) * sizeof *all->items);
}

static bool asks_for_version(const json_t *request)
{
    return strcmp(text_of(request, "kind"), "version") == 0;
}

/* Returns the version that skein policy auto would activate (the one that ran last), or NULL. */
static const Skein__PolicyVersion *current_version(const Skein__PolicyRecord *record)
{
    if (record == NULL)
        return NULL;
    if (record->shadow != NULL &&
        (record->active == NULL || library_policy_is_switched_to(record, "shadow")))
        return record->shadow;
    return record->active != NULL ? record->active : record->retired;
}

static const Skein__PolicyVersion *find_version(const Skein__PolicyRecord *record,
                                                const char *digest)
{
    if (record == NULL)
        return NULL;
    const Skein__PolicyVersion *all[] = {record->active, record->shadow, record->previous,
                                         record->retired};
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        if (all[i] != NULL && strcmp(all[i]->digest, digest) == 0)
            return all[i];
    return NULL;
}

/* Prepares a trial run of the stored policy, or else the shipped one, with the new parameters. */
static int version_evaluation(const struct api_context *c, struct preview *p,
                              struct evaluation **ret, struct err *err)
{
    const char *name = text_of(p->request, "policy"), *base;
    const char *digest = text_at(p->request, "digest");
    const Skein__PolicyRecord *record = library_find(state_library(c->state), name);
    const Skein__PolicyVersion *stored =
        digest != NULL ? find_version(record, digest) : current_version(record);
    struct evaluation trial = {.is_trial = true, .shadow = true};
    size_t len;
    if (digest != NULL && stored == NULL)
        return err_set(err, ERR_STALE, "policy %.64s no longer has version %.12s", name, digest);
    if (stored != NULL) {
        base = (const char *)stored->source.data;
        len = stored->source.len;
    } else if ((base = shipped_policy(name, &len)) == NULL) {
        return err_set(err, ERR_NOT_FOUND, "there is no policy \"%.64s\"; try: skein policy list",
                       name);
    }
    if (settings_write(base, len, json_at(p->request, "params"), &trial.source, &trial.source_len,
                       err) < 0)
        return -(int)err->code;
    p->source = json_stringn(trial.source, trial.source_len);
    trial.policy = xstrdup(name);
    *ret = xmemdup(&trial, sizeof trial);
    return 0;
}

/* Prepares a run of the same version on a new snapshot. */
static int version_plan_evaluation(struct api_context *c, struct preview *p,
                                   struct evaluation **ret, struct err *err)
{
    _cleanup_json_ json_t *request = json_pack("{s:s, s:b}", "kind", "policy", "preview", 1);
    struct evaluation *trial = NULL;
    int rc = version_evaluation(c, p, &trial, err);
    if (trial == NULL)
        return rc;
    *ret = planning_build_policy_preview(leader_get_planning(c->duty), c->step, c->view, c->state,
                                         request, trial);
    evaluation_free(trial);
    return 0;
}

/* Returns a copy of the request, plus the members that the leader adds for a real plan. */
static json_t *complete(const struct api_context *c, const json_t *asked)
{
    json_t *request = json_deep_copy(asked), *order = json_object_get(request, "order");
    const char *site = json_string_value(json_object_get(order, "site"));
    const char *to_site = json_string_value(json_object_get(order, "to_site"));
    json_object_set_new(request, "preview", json_true());
    if (site != NULL && to_site != NULL)
        json_object_set_new(order, "refusals",
                            site_refusals(api_settings(c), c->view, site, to_site));
    _cleanup_json_ json_t *roll = planning_get_rolling_update_drain_options(c->state);
    if (roll != NULL && strcmp(json_string_value(json_object_get(request, "kind")), "drain") == 0)
        json_object_update(request, roll);
    return request;
}

/* Returns true if the preview may start. Forecasts and other previews wait in separate queues. */
static bool may_begin(const struct api_previews *all, const struct preview *p,
                      const struct api_context *c)
{
    struct err ignored;
    if (p->token != 0 || p->has_ended ||
        !planning_has_chosen_drain_policy(leader_get_planning(c->duty)))
        return false;
    for (const struct preview *other = all->items; other < all->items + all->n; other++)
        if (other->is_forecast == p->is_forecast &&
            (other->token != 0 || (other < p && !other->has_ended)))
            return false;
    if (asks_for_version(p->request) && !json_path_is_true(p->request, "plan"))
        return true; /* loading needs no reports */
    return c->step->now.mono - p->since >= REPORTS_WAIT_MS ||
           planning_placement_ready(leader_get_planning(c->duty), c->step, c->view, c->state,
                                    &ignored) == 0;
}

static void begin(struct preview *p, struct api_context *c)
{
    _cleanup_json_ json_t *request = complete(c, p->request);
    struct evaluation *e = NULL;
    int rc;
    if (asks_for_version(request) && json_path_is_true(request, "plan"))
        rc = version_plan_evaluation(c, p, &e, &p->failure);
    else if (asks_for_version(request))
        rc = version_evaluation(c, p, &e, &p->failure);
    else
        rc = planning_build_job(leader_get_planning(c->duty), c->step, c->view, c->state, request,
                                &e, &p->failure);
    if (rc < 0)
        p->has_ended = true;
    else
        p->token = effect_evaluate(c->step, OWNER_API, e);
}

/* Advances the preview and replies to its caller. Returns true if the preview can be freed. */
static bool tend(struct api_previews *all, struct preview *p, struct api_context *c)
{
    msec now = c->step->now.mono;
    if (!p->has_caller) /* keep the preview until its job in the worker has ended */
        return now >= p->kept_until && p->token == 0;
    if (!api_leads(c) && !p->has_ended && p->token == 0) {
        err_set(&p->failure, ERR_NOT_LEADER, "the leader changed during the preview; try again");
        p->has_ended = true;
    }
    if (may_begin(all, p, c))
        begin(p, c);
    if (p->question.done != NULL)
        return false;
    if (p->has_ended && p->outcome != NULL) {
        api_answer(c, &p->caller, 200, TAKE_PTR(p->outcome));
    } else if (p->has_ended) {
        api_answer_err(c, &p->caller, &p->failure);
    } else if (now >= p->caller.deadline - PENDING_MARGIN_MS) {
        api_answer(c, &p->caller, 200, json_pack("{s:b}", "pending", 1));
        p->has_caller = false;
        p->kept_until = now + RETURN_MS;
    }
    return p->has_ended;
}

static struct preview *find_due_question(struct api_previews *all, msec now)
{
    for (size_t i = 0; all != NULL && i < all->n; i++) {
        struct preview *p = &all->items[i];
        if (p->question.done != NULL &&
            (p->has_ended || now >= p->caller.deadline - QUESTION_MARGIN_MS))
            return p;
    }
    return NULL;
}

/* The handler may ask for further previews, so the question first leaves the queue's entry. */
static void answer_question(struct api *api, struct api_context *c, struct preview *p)
{
    struct preview asked = *p;
    _cleanup_json_ json_t *outcome = TAKE_PTR(p->outcome);
    p->question.done = NULL;
    p->has_caller = false;
    p->has_ended = true;
    if (!api_leads(c))
        err_set(&asked.failure, ERR_NOT_LEADER, "the leader has changed");
    else if (!asked.has_ended)
        err_set(&asked.failure, ERR_TIMEOUT, "the worker did not answer in time");
    bool has_failed = asked.failure.code != ERR_OK;
    asked.question.done(api, c, &asked.caller, asked.question.context, has_failed ? NULL : outcome,
                        &asked.failure);
}

void api_previews_tick(struct api *api, struct api_context *c)
{
    for (struct preview *p; (p = find_due_question(api->previews, c->step->now.mono)) != NULL;)
        answer_question(api, c, p);
    struct api_previews *all = api->previews;
    for (size_t i = 0; all != NULL && i < all->n;) {
        if (tend(all, &all->items[i], c))
            drop(all, i);
        else
            i++;
    }
    if (all != NULL && all->n == 0)
        free(TAKE_PTR(api->previews));
}

/* The worker finds nothing to move on such a host, which must not look empty. */
static void add_unlisted_hosts(const struct api_context *c, struct preview *p)
{
    json_t *names = json_array();
    JSON_EACH (host, json_at(p->outcome, "hosts"))
        if (fleet_may_omit_vms(c->view, c->state, c->step, text_of(host, "host")))
            json_array_append(names, json_at(host, "host"));
    json_object_set_new(p->outcome, "unlisted_hosts", names);
}

static void add_drain_warnings(const struct api_context *c, struct preview *p)
{
    const struct progress_context context = api_get_progress_context(c);
    json_t *warnings = json_array();
    JSON_EACH (host, json_at(p->outcome, "hosts"))
        progress_add_preview_warnings(&context, text_of(host, "host"), warnings);
    json_object_set_new(p->outcome, "warnings", warnings);
}

/* Loading a policy takes a process, so GET /v1/policies repeats what the last load has found. */
static void keep_manifest(struct api *api, const json_t *manifest)
{
    if (text_at(manifest, "digest") == NULL)
        return;
    if (api->manifests == NULL)
        api->manifests = json_object();
    if (json_object_size(api->manifests) >= MANIFESTS_MAX)
        json_object_clear(api->manifests);
    json_object_set_new(api->manifests, text_at(manifest, "digest"),
                        json_copy(json_unconst(manifest)));
}

/* Adds the limits with which the level auto would run the version. */
static void add_limits(const struct api_context *c, struct preview *p)
{
    json_t *limits =
        policy_level_get_limits(c->state, text_of(p->request, "policy"), c->step->now.wall);
    int64_t moves =
        automation_default_moves(text_of(p->outcome, "class"), (int64_t)view_count_vms(c->view));
    if (json_at(limits, "moves_per_hour") == NULL)
        json_object_set_new(limits, "moves_per_hour", json_integer(moves));
    json_object_set_new(p->outcome, "limits", limits);
}

/* A policy that hangs must not prevent a drain. The version under test is not an active policy. */
static bool should_repeat(struct preview *p, const struct api_context *c, uint64_t token,
                          const struct err *failure)
{
    if (asks_for_version(p->request) || p->n_repeats++ >= REPEATS_MAX)
        return false;
    return planning_note_hung_policy(leader_get_planning(c->duty), c->step, token, failure);
}

bool api_on_preview_result(struct api *api, struct api_context *c, uint64_t token,
                           const struct err *failure, const struct evaluated *evaluated)
{
    struct api_previews *all = api->previews;
    for (size_t i = 0; all != NULL && i < all->n; i++) {
        struct preview *p = &all->items[i];
        if (token == 0 || p->token != token)
            continue;
        p->token = 0;
        if (should_repeat(p, c, token, failure)) {
            api_previews_tick(api, c);
            return true;
        }
        p->has_ended = true;
        p->failure = *failure;
        if (failure->code == ERR_OK && evaluated != NULL && evaluated->outcome != NULL)
            p->outcome = json_loads(evaluated->outcome, 0, NULL);
        else if (failure->code == ERR_OK && evaluated != NULL && evaluated->body != NULL)
            p->outcome = json_pack("{s:o}", "plan",
                                   json_loadb(evaluated->body, evaluated->body_len, 0, NULL));
        if (p->outcome != NULL && p->source != NULL) {
            keep_manifest(api, p->outcome);
            json_object_set(p->outcome, "source", p->source);
            add_limits(c, p);
        }
        if (failure->code == ERR_OK && p->outcome == NULL)
            err_set(&p->failure, ERR_INTERNAL, "the worker returned no preview");
        if (p->question.done == NULL) /* restart_risk.c makes its own comparison */
            leader_filter_preexisting_ha_risks(c->duty, p->request, p->outcome);
        if (p->outcome != NULL && json_path_equals(p->request, "kind", "drain")) {
            add_unlisted_hosts(c, p);
            add_drain_warnings(c, p);
            api_add_desired(c, json_at(p->outcome, "shut_off"));
        }
        api_previews_tick(api, c);
        api_placements_tick(api, c); /* the next placement may have waited for this preview */
        return true;
    }
    return false;
}

static int read_request(const struct api_request *r, json_t **ret, bool *ret_is_forecast,
                        struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    struct plan_request request;
    if (r->body_len == 0 || r->body_len > REQUEST_MAX)
        return err_set(err, ERR_INVALID,
                       "the planning request must be a JSON object of at most %u KiB",
                       REQUEST_MAX >> 10);
    if (canon_parse((const char *)r->body, r->body_len, "planning request", &doc, err) < 0)
        return -(int)err->code;
    if (asks_for_version(doc)) {
        if (text_at(doc, "policy") == NULL || !json_is_object(json_at(doc, "params")))
            return err_set(err, ERR_INVALID,
                           "a version needs the string \"policy\" and the object \"params\"");
        *ret = TAKE_PTR(doc);
        return 0;
    }
    if (plan_request_parse(doc, &request, err) < 0)
        return -(int)err->code;
    if (request.kind == PLAN_KIND_POLICY)
        return err_set(err, ERR_INVALID,
                       "the plan of a policy has no preview; try: skein policy eval");
    *ret_is_forecast = plan_request_is_slow_to_preview(&request);
    *ret = TAKE_PTR(doc);
    return 0;
}

/* Returns the new entry, which has a reference to the request, or NULL if the queue is full. */
static struct preview *append(struct api *api, const struct api_context *c, json_t *request,
                              struct err *err)
{
    if (api->previews == NULL)
        api->previews = xcalloc(1, sizeof *api->previews);
    struct api_previews *all = api->previews;
    if (all->n >= shared_limit_max(SHARED_PREVIEWS, json_path_equals(request, "kind", "drain"))) {
        err_set(err, ERR_LIMIT, "%zu previews are already waiting; try again", all->n);
        return NULL;
    }
    all->items[all->n] =
        (struct preview){.request = json_incref(request), .since = c->step->now.mono};
    return &all->items[all->n++];
}

/* Returns the preview for which a caller of this request has got "pending", or NULL. */
static struct preview *find_pending(struct api_previews *all, const json_t *request)
{
    for (size_t i = 0; all != NULL && i < all->n; i++) {
        struct preview *p = &all->items[i];
        if (!p->has_caller && p->kept_until != 0 && json_equal(p->request, request))
            return p;
    }
    return NULL;
}

static int enqueue(struct api *api, const struct api_context *c, const struct caller *caller,
                   const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *request = NULL;
    bool is_forecast = false;
    if (read_request(r, &request, &is_forecast, err) < 0)
        return -(int)err->code;
    struct preview *p = find_pending(api->previews, request);
    if (p == NULL && (p = append(api, c, request, err)) == NULL)
        return -(int)err->code;
    p->is_forecast = is_forecast;
    p->caller = *caller;
    p->has_caller = true;
    return 0;
}

int api_ask_preview(struct api *api, struct api_context *c, const struct caller *caller,
                    json_t *request, const struct preview_question *question, struct err *err)
{
    struct preview *p = append(api, c, request, err);
    if (p == NULL)
        return -(int)err->code;
    p->caller = *caller;
    p->has_caller = true;
    p->question = *question;
    if (may_begin(api->previews, p, c))
        begin(p, c);
    return 0;
}

int api_request_preview(struct api *api, struct api_context *c, const struct caller *caller,
                        const struct api_request *r, struct err *err)
{
    int rc =
        api_leads(c) ? enqueue(api, c, caller, r, err) : api_hand_on(api, c, caller, r, false, err);
    if (rc < 0)
        api_answer_err(c, caller, err);
    api_previews_tick(api, c);
    return 0;
}

void api_previews_free(struct api_previews *all)
{
    while (all != NULL && all->n > 0)
        drop(all, all->n - 1);
    free(all);
}
