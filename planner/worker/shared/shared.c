#include "planner/worker/shared/shared.h"

#include <stdio.h>

#include "planner/core/model/policy_traits.h"
#include "planner/worker/api/policy_cache.h"
#include "proto/canon.h"

/* All questions to one policy together may take this multiple of the time limit for Lua. */
#define TOTAL_TIME_FACTOR 10
/* Few VMs move between two questions, so placements are compared in blocks of this many VMs. */
#define COMPARED_BLOCK 64

static int expected_host(const struct model_vm *vm)
{
    bool arrives = vm->in_flight && vm->host != MODEL_NONE && vm->in_flight_to != MODEL_NONE;
    return arrives ? vm->in_flight_to : vm->host;
}

struct shared *shared_new(const struct shared_conf *conf)
{
    struct shared *s = xcalloc(1, sizeof *s);
    s->conf = *conf;
    s->at = xcalloc((size_t)conf->model->n_vms + 1, sizeof *s->at);
    for (int v = 0; v < conf->model->n_vms; v++)
        s->at[v] = expected_host(&conf->model->vms[v]);
    return s;
}

static void free_policy(struct shared_policy *p)
{
    for (int i = 0; i < p->n_tallies; i++)
        tally_release(&p->tallies[i]);
    policy_api_free(p->api);
    policy_done(&p->policy);
    sandbox_free(p->sandbox);
    free(p->lowest_points);
    free(p->file);
    free(p->source);
    free(p);
}

void shared_free(struct shared *s)
{
    if (s == NULL)
        return;
    while (s->policies != NULL) {
        struct shared_policy *p = s->policies;
        s->policies = p->next;
        free_policy(p);
    }
    free(s->at);
    free(s);
}

/* ---- loading ---- */

static struct shared_policy *new_policy(const char *name, const char *source, size_t len)
{
    struct shared_policy *p = xcalloc(1, sizeof *p);
    p->file = xasprintf("%s%s", name, ends_with(name, ".lua") ? "" : ".lua");
    p->source = xmemdup(source, len);
    sandbox_text(p->name, sizeof p->name, "%s", name);
    return p;
}

static int load_policy(struct shared *s, struct shared_policy *p, size_t len, json_t *settings)
{
    static const char *const whys[] = {
#define X(name, text) text,
        SHARED_WHYS(X)
#undef X
    };
    const struct shared_conf *conf = &s->conf;
    struct sandbox_conf sandbox = conf->sandbox;
    struct err *err = &p->failure;
    if (p != s->own)
        sandbox.clock = NULL;
    if (policy_open(&p->policy, &sandbox, p->source, len, p->file, settings, &p->sandbox, err) <
            0 ||
        policy_api_new(&p->policy, conf->model, conf->now, sandbox.seed, 0, &p->api, err) < 0)
        return -(int)err->code;
    memcpy(p->name, p->policy.name, sizeof p->name);
    api_set_why(p->api, whys[conf->why], conf->goal);
    if (conf->is_partial)
        api_set_partial(p->api, conf->whole_racks);
    hooks_init(&p->hooks, &p->policy, p->api, conf->model);
    return 0;
}

static void append_policy(struct shared *s, struct shared_policy *p)
{
    struct shared_policy **link = &s->policies;
    while (*link != NULL)
        link = &(*link)->next;
    *link = p;
    if (p->api == NULL)
        return;
    struct hook_limit limits[HOOK_LIMITS_MAX];
    int64_t before = sandbox_get_cpu_time_ns(p->sandbox);
    hook_limits(&p->hooks, limits, &p->n_tallies, &p->failure);
    for (int i = 0; i < p->n_tallies; i++) {
        tally_init(&p->tallies[i], &p->hooks, &limits[i], s->at);
        p->used_ns += sandbox_exclude_cpu_time_from_limit(p->sandbox, before);
    }
    for (int v = 0; v < s->conf.model->n_vms; v++)
        api_place(p->api, v, s->at[v]);
    s->prefers = s->prefers || p->policy.has[HOOK_PREFER];
}

void shared_add_own(struct shared *s, const struct policy *p, const char *source, size_t len)
{
    if (!policy_has_shared_hooks(p))
        return;
    s->own = new_policy(p->file, source, len);
    if (load_policy(s, s->own, len, p->settings) < 0 || hooks_are_scheduled(&s->own->hooks))
        append_policy(s, s->own);
    else
        free_policy(TAKE_PTR(s->own));
}

static bool is_guard(const struct shared_policy *p)
{
    return p->api != NULL && p->policy.guards && p->policy.has[HOOK_FILTER];
}

static bool is_listed(const struct shared *s, const char *name)
{
    for (const struct shared_policy *p = s->policies; p != NULL; p = p->next)
        if (strcmp(p->name, name) == 0)
            return true;
    return false;
}

void shared_add_list(struct shared *s, const json_t *list, const char *except, bool names_guards)
{
    const char *settings_text = s->conf.model->policies_json;
    _cleanup_json_ json_t *settings =
        settings_text != NULL ? json_loads(settings_text, 0, NULL) : NULL;
    /* From the end, because a file on the command line replaces the snapshot's version. */
    for (size_t i = json_array_size(list); i-- > 0;) {
        const json_t *item = json_array_get(list, i);
        const char *name = text_of(item, "name"), *source = text_of(item, "source");
        const struct policy_traits traits = policy_traits_from_json(item);
        bool applies = traits.has_shared_hooks;
        if (text_is(name, except) || !(applies || (names_guards && traits.guards)))
            continue;
        struct shared_policy *p = new_policy(name, source, strlen(source));
        if (text_at(item, "failure") != NULL)
            err_set(&p->failure, ERR_POLICY, "%s", text_at(item, "failure"));
        else if (load_policy(s, p, strlen(source), settings) == 0 &&
                 policy_has_shared_hooks(&p->policy))
            applies = hooks_are_scheduled(&p->hooks);
        else if (p->api != NULL)
            applies = names_guards && is_guard(p);
        if (applies && !text_is(p->name, except) && !is_listed(s, p->name))
            append_policy(s, p);
        else
            free_policy(p);
    }
}

/* ---- the placement ---- */

void shared_place(struct shared *s, int vm, int host)
{
    if (host == s->at[vm] || host < 0 || s->conf.model->vms[vm].in_flight)
        return;
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        for (int i = 0; i < p->n_tallies; i++)
            tally_move(&p->tallies[i], vm, host);
        if (p->api != NULL)
            api_place(p->api, vm, host);
    }
    s->at[vm] = host;
}

void shared_show(struct shared *s, const struct model *m, const int *at)
{
    for (int first = 0; first < m->n_vms; first += COMPARED_BLOCK) {
        int end = MIN(first + COMPARED_BLOCK, m->n_vms);
        if (at != NULL &&
            memcmp(&at[first], &s->at[first], (size_t)(end - first) * sizeof *at) == 0)
            continue;
        for (int v = first; v < end; v++)
            shared_place(s, v, at != NULL && at[v] >= 0 ? at[v] : m->vms[v].host);
    }
}

/* ---- questions ---- */

enum answer {
    ANSWER_YES,
    ANSWER_NO,
    ANSWER_NONE, /* the policy has failed, or has used up its budget */
};

bool shared_count_question(struct shared *s, const struct shared_policy *p)
{
    bool has = s->n_questions < s->conf.questions_max &&
               p->used_ns / 1000000 < s->conf.sandbox.lua_ms * TOTAL_TIME_FACTOR;
    s->is_exhausted = s->is_exhausted || !has;
    s->n_questions++;
    return has;
}

static enum answer no_answer(struct planner_verdict *ret, enum fit_code code, const char *message)
{
    snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(code));
    sandbox_text(ret->message, sizeof ret->message, "%s", message);
    return ANSWER_NONE;
}

static enum answer ask_allow(struct shared *s, struct shared_policy *p, int vm, int host,
                             struct planner_verdict *ret)
{
    const struct model *m = s->conf.model;
    struct err err;
    if (!policy_in_scope(&p->policy, &m->vms[vm]))
        return ANSWER_YES;
    if (p->failure.code != ERR_OK)
        return no_answer(ret, FIT_POLICY_ERROR, p->failure.msg);
    if (!p->policy.has[HOOK_ALLOW])
        return ANSWER_YES;
    if (!shared_count_question(s, p))
        return no_answer(ret, FIT_NOT_ASKED, "the limit of hook calls for one decision is reached");
    int64_t before = sandbox_get_cpu_time_ns(p->sandbox);
    api_lift(p->api, vm);
    int rc = hook_allow(&p->hooks, vm, host, ret, &err);
    p->used_ns += sandbox_exclude_cpu_time_from_limit(p->sandbox, before);
    if (rc < 0)
        return no_answer(ret, FIT_POLICY_ERROR, err.msg);
    if (ret->reject && ret->message[0] == '\0')
        sandbox_text(ret->message, sizeof ret->message, "%s is not allowed on %s",
                     vm_label(&m->vms[vm]), m->hosts[host].name);
    return ret->reject ? ANSWER_NO : ANSWER_YES;
}

static enum answer ask_policy(struct shared *s, struct shared_policy *p, int vm, int host,
                              struct planner_verdict *ret)
{
    enum answer answer = ask_allow(s, p, vm, host, ret);
    for (int i = 0; answer == ANSWER_YES && i < p->n_tallies; i++)
        if (tally_refuses(&p->tallies[i], vm, host, ret))
            answer = text_is(ret->code, fit_code_name(FIT_POLICY_ERROR)) ? ANSWER_NONE : ANSWER_NO;
    return answer;
}

bool shared_objects(struct shared *s, int vm, int host, struct shared_objections *ret)
{
    ret->refusals = ret->failures = 0;
    ret->is_own = false;
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        struct planner_verdict v;
        enum answer answer = ask_policy(s, p, vm, host, &v);
        if (answer == ANSWER_YES)
            continue;
        if (ret->refusals == 0) {
            ret->first = (struct planner_verdict){.reject = true};
            snprintf(ret->first.code, sizeof ret->first.code, "%s", v.code);
            sandbox_text(ret->first.message, sizeof ret->first.message, "policy %s: %s", p->name,
                         v.message);
        }
        ret->failures += answer == ANSWER_NONE;
        ret->refusals += answer != ANSWER_NONE;
        ret->is_own = ret->is_own || p == s->own;
    }
    return ret->refusals + ret->failures > 0;
}

static bool guard_objects(struct shared *s, struct shared_policy *p, int vm, int host,
                          struct planner_verdict *ret)
{
    if (p == s->own || !is_guard(p) || !policy_in_scope(&p->policy, &s->conf.model->vms[vm]))
        return false;
    hook_judge(&p->hooks, API_SNAPSHOT, vm, host, JUDGE_FILTER, ret);
    return ret->reject;
}

bool shared_describe_objections(struct shared *s, int vm, int host, char ret[FIT_TEXT_MAX])
{
    char names[FIT_TEXT_MAX] = "", first[FIT_TEXT_MAX] = "";
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        struct planner_verdict v;
        if (ask_policy(s, p, vm, host, &v) == ANSWER_YES && !guard_objects(s, p, vm, host, &v))
            continue;
        if (names[0] == '\0')
            sandbox_text(first, sizeof first, "%s", v.message);
        sandbox_text(names, sizeof names, "%s%spolicy %s", names, names[0] != '\0' ? " and " : "",
                     p->name);
    }
    if (names[0] != '\0')
        sandbox_text(ret, FIT_TEXT_MAX, "%s (%s)", names, first);
    return names[0] != '\0';
}

bool shared_own_evicts(struct shared *s, int vm, char ret_why[FIT_TEXT_MAX])
{
    struct planner_verdict v;
    if (ask_allow(s, s->own, vm, s->at[vm], &v) != ANSWER_NO)
        return false;
    sandbox_text(ret_why, FIT_TEXT_MAX, "%s", v.message);
    return true;
}

bool shared_host_is_unfit(struct shared *s, int vm, int host)
{
    const struct model *m = s->conf.model;
    struct shared_policy *p = s->policies;
    while (p != NULL && (p->api == NULL || !p->policy.has[HOOK_PREFER]))
        p = p->next;
    if (p == NULL || m->hosts[host].cores <= 0)
        return false;
    api_lift(p->api, vm);
    struct figures f = *api_figures(p->api, host);
    figures_move(&f, &m->vms[vm], figures_heat_on(m, vm, api_heat(p->api, vm), host), 1);
    return fitness_of_host(&m->hosts[host], &f) != FITNESS_FIT;
}

void shared_mark_failed(struct shared *s, int host)
{
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        for (int i = 0; i < p->n_tallies; i++)
            tally_drop_host(&p->tallies[i], host);
        if (p->api != NULL)
            api_mark_failed(p->api, host);
    }
}

void shared_list_errors(const struct shared *s, json_t *errors)
{
    for (const struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        char message[SANDBOX_TEXT_MAX];
        sandbox_text(message, sizeof message, "%s", p->failure.msg);
        for (int h = 0; h < HOOK_COUNT && message[0] == '\0'; h++)
            sandbox_text(message, sizeof message, "%s", p->policy.health[h].last_error);
        if (message[0] != '\0')
            json_object_set_new(errors, p->name, json_string(message));
    }
}
