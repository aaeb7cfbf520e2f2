#include "planner/worker/evaluate/effects.h"

#include <stdarg.h>
#include <stdio.h>

#include "planner/core/model/shipped.h"
#include "proto/base/format.h"
#include "proto/canon.h"

#define SENTENCES_MAX 20

void effects_say(json_t *list, const char *fmt, ...)
{
    char text[SANDBOX_TEXT_MAX];
    FORMAT_ARGS(text, sizeof text, fmt);
    sandbox_repair_text(text);
    if (json_array_size(list) < SENTENCES_MAX && !json_list_contains(list, text))
        json_array_append_new(list, json_string(text));
}

static void visit_file(const struct bundle_file *file, const char *name, token_visitor *visit,
                       void *ctx)
{
    _cleanup_(freep) char *source = xasprintf("%.*s", (int)file->len, file->text);
    _cleanup_(freep) struct token *tokens = lexer_read(source);
    for (const struct token *t = tokens + TOKENS_AROUND; t->kind != TOKEN_END; t++)
        visit(ctx, name, t);
}

void effects_visit_tokens(const struct policy *p, token_visitor *visit, void *ctx)
{
    visit_file(&p->files.policy, p->file, visit, ctx);
    for (size_t i = 0; i < p->files.n_modules; i++) {
        char path[BUNDLE_PATH_SIZE];
        bundle_module_path(p->files.modules[i].name, path);
        visit_file(&p->files.modules[i], path, visit, ctx);
    }
}

/* ---- what a policy affects ---- */

static bool mentions(const struct evaluation *e, const char *text)
{
    return memmem(e->req->policy, e->req->policy_len, text, strlen(text)) != NULL;
}

static void describe_triggered(const struct evaluation *e, json_t *lines)
{
    const struct policy *p = &e->policy;
    effects_say(lines, "trigger: starts the policy's own plans, with the goal %s",
                planner_mode_name(p->goal));
    if (p->has[HOOK_FILTER] && p->guards)
        effects_say(lines, "filter: binds its own plans, placements and optimising policies, but "
                           "not drains or emergencies");
    else if (p->has[HOOK_FILTER])
        effects_say(
            lines,
            "filter: binds only its own plans; placements and restarts avoid the refused hosts");
    if (p->has[HOOK_FILTER] && p->guards && mentions(e, "c.vms"))
        effects_say(lines,
                    "c.vms: omits a VM that is being placed, so a quota must add that VM itself");
    if (p->has[HOOK_SCORE])
        effects_say(lines, "score: ranks destinations only in its own plans");
    if (p->has[HOOK_OBJECTIVE])
        effects_say(lines,
                    "objective: binds only its own plans; placements avoid hosts above its limits");
    if (p->has[HOOK_RULES])
        effects_say(lines, "rules: apply to placements, restarts and %s",
                    p->shares_rules ? "all policies" : "its own plans");
}

void effects_describe(const struct evaluation *e, json_t *lines)
{
    static const char all[] = "placements, drains, returns, restarts and all policies";
    const struct policy *p = &e->policy;
    bool repairs = !p->has[HOOK_TRIGGER];
    if (p->has[HOOK_ALLOW])
        effects_say(lines, "allow: binds %s%s", all,
                    repairs ? "; moves VMs off refused hosts" : "");
    if (p->has[HOOK_PREFER])
        effects_say(lines, "prefer: ranks hosts for %s%s", all,
                    repairs ? "; moves VMs that gain 1 point or more" : "");
    if (p->has[HOOK_LIMITS])
        effects_say(lines, "limits: binds %s%s", all,
                    repairs ? "; moves VMs if a limit is exceeded" : "");
    if (p->has[HOOK_PLAN])
        effects_say(lines, "plan: proposes its own actions%s",
                    mentions(e, ":wake")
                        ? "; no optimising policy puts a host of c:wake into standby"
                        : ", and affects no other decision");
    if (p->has[HOOK_TRIGGER])
        describe_triggered(e, lines);
    if (p->has[HOOK_PERMIT] || p->has[HOOK_MIGRATION])
        effects_say(lines, "%s: applies only to its own plans",
                    p->has[HOOK_PERMIT] ? "permit" : "migration");
    for (int i = 0; i < p->n_scope; i++)
        effects_say(lines, "scope: only VMs with the tag %s=%s", p->scope[i].key,
                    p->scope[i].value);
    if (p->has_schedule && repairs)
        effects_say(lines, "schedule: outside its windows, the hooks are off; the end of a window "
                           "undoes no migration or standby");
}

void effects_find_idle_hooks(const struct evaluation *e, json_t *warnings)
{
    const struct policy *p = &e->policy;
    const struct objective *o = &e->objective;
    if (p->has[HOOK_SCORE] && p->guards)
        effects_say(
            warnings,
            "%s:%d: score has no effect on placements or other policies; use prefer with api = 2",
            p->file, p->line[HOOK_SCORE]);
    else if (p->has[HOOK_SCORE] && p->goal == PLANNER_BALANCE && !p->has[HOOK_OBJECTIVE])
        effects_say(warnings,
                    "%s:%d: with the goal balance, score only breaks ties, so a VM can move to a "
                    "host with a lower score; use prefer with api = 2",
                    p->file, p->line[HOOK_SCORE]);
    if (p->guards && p->has[HOOK_OBJECTIVE] &&
        (o->n_limits > 0 || o->ref_room >= 0 || o->ref_exclude >= 0))
        effects_say(
            warnings,
            "%s:%d: a guard's objective does not bind other policies; use limits with api = 2",
            p->file, p->line[HOOK_OBJECTIVE]);
    else if (p->guards && !p->has[HOOK_FILTER] && !p->has[HOOK_RULES] && o->n_plus <= 0)
        effects_say(warnings, "%s: guards = true has no effect without filter or rules", p->file);
    bool requests = mentions(e, ":move") || mentions(e, ":standby") || mentions(e, ":wake") ||
                    mentions(e, ":stop") || mentions(e, ":start") || mentions(e, ":retire") ||
                    mentions(e, ":run");
    if (p->has[HOOK_PLAN] && !requests && !mentions(e, "memory") && !mentions(e, "print") &&
        !mentions(e, ":note"))
        effects_say(warnings,
                    "%s:%d: plan never calls c:move, c:standby, c:wake, c:stop or c:start, so it "
                    "has no effect",
                    p->file, p->line[HOOK_PLAN]);
}

/* ---- what matches nothing in a snapshot ---- */

struct unmatched {
    const struct model *model;
    json_t *hints;
    json_t *seen; /* {name: true}, because a lookup examines all hosts and VMs */
};

static bool has_value(const struct model_values *values, const char *wanted)
{
    return FIND_BY_TEXT(values->items, values->n, name, wanted) != NULL;
}

static bool anything_has(const struct model *m, bool is_tag, const char *name)
{
    for (int h = 0; h < m->n_hosts; h++)
        if (is_tag ? model_tag(&m->hosts[h].tags, name) != NULL
                   : has_value(&m->hosts[h].external, name))
            return true;
    for (int v = 0; v < m->n_vms; v++)
        if (is_tag ? model_tag(&m->vms[v].tags, name) != NULL
                   : has_value(&m->vms[v].external, name))
            return true;
    return !is_tag && has_value(&m->external, name);
}

/* Finds tags.NAME, "tags.NAME" and tags = { NAME = ... }, and the same for external values. */
static void check_name(void *ctx, const char *file, const struct token *t)
{
    struct unmatched *u = ctx;
    char path[128];
    if (t->kind == TOKEN_TEXT && !token_is(t + 1, ".."))
        snprintf(path, sizeof path, "%.*s", t->len, t->at);
    else if (token_is(t + 1, ".") && token_is(t - 1, "."))
        snprintf(path, sizeof path, "%.*s.%.*s", t->len, t->at, t[2].len, t[2].at);
    else if (token_is(t + 1, "=") && token_is(t + 2, "{") && token_is(t + 4, "="))
        snprintf(path, sizeof path, "%.*s.%.*s", t->len, t->at, t[3].len, t[3].at);
    else
        return;
    bool is_tag = starts_with(path, "tags.");
    if ((!is_tag && !starts_with(path, "external.")) || json_object_get(u->seen, path) != NULL)
        return;
    json_object_set_new(u->seen, path, json_true());
    const char *name = strchr(path, '.') + 1;
    if (!anything_has(u->model, is_tag, name))
        effects_say(u->hints, "%s:%d: %s '%s'", file, t->line,
                    is_tag ? "no host or VM has the tag" : "the cluster has no external value",
                    name);
}

void effects_find_unmatched(const struct evaluation *e, json_t *hints)
{
    const struct policy *p = &e->policy;
    int n_in_scope = 0;
    for (int v = 0; v < e->model->n_vms; v++)
        n_in_scope += policy_in_scope(p, &e->model->vms[v]);
    if (p->n_scope > 0 && n_in_scope == 0)
        effects_say(hints, "%s: no VM has the tags of the policy's scope", p->file);
    if (p->api < 2)
        return;
    /* The tags that such a policy reads are optional. */
    if (p->has[HOOK_TRIGGER] && shipped_is_unchanged(p->name, e->req->policy, e->req->policy_len))
        return;
    _cleanup_json_ json_t *seen = json_object();
    effects_visit_tokens(p, check_name, &(struct unmatched){e->model, hints, seen});
    const struct shared_policy *own = e->shared != NULL ? e->shared->own : NULL;
    for (int i = 0; own != NULL && n_in_scope > 0 && i < own->n_tallies; i++) {
        const char *why = tally_why_idle(&own->tallies[i]);
        if (why != NULL)
            effects_say(hints, "%s:%d: the limit on %s has no effect, because %s", p->file,
                        p->line[HOOK_LIMITS], own->tallies[i].limit.name, why);
    }
}
