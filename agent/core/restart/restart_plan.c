#include "agent/core/restart/restart_plan.h"

#include <stdio.h>

#include "planner/core/model/fleet_model.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/recovery.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

#define HOME_SCORE 100000  /* score for a VM's own host; outranks all other hosts */
#define WANTED_SCORE 50000 /* score for the host that the policies' hooks want */
#define TAG_WEIGHT_MAX ((milli)1000000000)

/* ---- the search ---- */

/* The migrations that may make room while the search follows the policies, the strictest first. */
enum room_choice {
    ROOM_WANTED,    /* those that the hooks have judged together */
    ROOM_UNOPPOSED, /* those to which no hook objects if nothing else moves */
    ROOM_ANY,
};

struct search {
    struct model *m;        /* VMs to be placed are marked as running on a placeholder host */
    struct restart_vm **of; /* [n_vms] NULL: the VM is not interrupted */
    bool *overruled;        /* [n_vms] the policies left it without a host */
    bool *has_tag_rule;     /* [n_vms] such a rule outranks the hooks, which did not know it */
    bool *may_migrate;      /* [n_vms] the VM may be migrated to make room; may be NULL */
    bool *may_wake;         /* [n_hosts] */
    int *sources;           /* the stand-ins */
    int n_sources;
    const json_t *verdicts;
    bool asks_policies;
    enum room_choice room;
};

static void search_done(struct search *x)
{
    model_free(x->m);
    free(x->of);
    free(x->overruled);
    free(x->has_tag_rule);
    free(x->may_migrate);
    free(x->may_wake);
    free(x->sources);
}

static void add_source(struct search *x, int host)
{
    if (!ARRAY_CONTAINS(x->sources, x->n_sources, host))
        x->sources[x->n_sources++] = host;
}

static void add_vms(struct search *x, struct restart_vm *vms, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        int v = model_find_vm_by_id(x->m, vms[i].record->uuid);
        if (v == MODEL_NONE)
            continue;
        struct model_vm *vm = &x->m->vms[v];
        x->of[v] = &vms[i];
        if (!vms[i].postponed && !vms[i].expected)
            vm->state = VM_RUNNING;
        if (vms[i].host == NULL || strcmp(vms[i].host, x->m->hosts[vm->host].name) != 0)
            add_source(x, vm->host);
    }
}

static int search_init(struct search *x, const struct fleet_model *fleet, struct restart_vm *vms,
                       size_t n, const struct restart_terms *terms, struct err *err)
{
    if (model_from_fleet(fleet, &x->m, err) < 0)
        return -(int)err->code;
    size_t n_vms = (size_t)x->m->n_vms + 1, n_hosts = (size_t)x->m->n_hosts + 1;
    x->of = xcalloc(n_vms, sizeof(struct restart_vm *));
    x->overruled = xcalloc(n_vms, sizeof *x->overruled);
    x->has_tag_rule = xcalloc(n_vms, sizeof *x->has_tag_rule);
    x->sources = xcalloc(n_hosts, sizeof *x->sources);
    x->may_wake = xcalloc(n_hosts, sizeof *x->may_wake);
    x->verdicts = terms->verdicts;
    add_vms(x, vms, n);
    for (int h = 0; h < x->m->n_hosts; h++)
        x->may_wake[h] = json_object_get(terms->unwakeable, x->m->hosts[h].name) == NULL;
    if (terms->immobile == NULL)
        return 0;
    x->may_migrate = xcalloc(n_vms, sizeof *x->may_migrate);
    for (int v = 0; v < x->m->n_vms; v++)
        x->may_migrate[v] =
            x->of[v] == NULL && json_object_get(terms->immobile, x->m->vms[v].id) == NULL;
    return 0;
}

/* The rules come from a policy worker, so no value is trusted. */
static void add_tag_rules(struct search *x, const json_t *list)
{
    struct model *m = x->m;
    struct model_rule *rules =
        arena_array(&m->arena, (size_t)m->n_rules + json_array_size(list) + 1, sizeof *rules);
    _cleanup_(freep) size_t *listed_in = xcalloc((size_t)m->n_vms + 1, sizeof *listed_in);
    for (int i = 0; i < m->n_rules; i++)
        rules[i] = m->rules[i];
    m->rules = rules;
    JSON_EACH_AT (i, o, list) {
        const json_t *uuids = json_object_get(o, "vms");
        const char *name = text_of(o, "rule");
        struct model_rule rule = {
            .name = arena_copy(&m->arena, name, strlen(name)),
            .type = json_is_true(json_object_get(o, "apart")) ? RULE_ANTI_AFFINITY : RULE_AFFINITY,
            .weight = MIN((milli)json_integer_value(json_object_get(o, "weight")), TAG_WEIGHT_MAX),
            .scope = json_is_true(json_object_get(o, "by_domain")) ? SCOPE_DOMAIN : SCOPE_HOST,
            .level = QUANTITY_UNKNOWN,
            .vms = arena_array(&m->arena, json_array_size(uuids) + 1, sizeof(int)),
            .minimum = QUANTITY_UNKNOWN,
            .maximum = QUANTITY_UNKNOWN};
        JSON_EACH (item, uuids) {
            const char *uuid = json_string_value(item);
            int vm = uuid != NULL ? model_find_vm_by_id(m, uuid) : MODEL_NONE;
            if (vm < 0 || listed_in[vm] == i + 1)
                continue;
            listed_in[vm] = i + 1;
            x->has_tag_rule[vm] = true;
            rule.vms[rule.n_vms++] = vm;
        }
        if (rule.n_vms >= 2 && rule.weight > 0)
            rules[m->n_rules++] = rule;
    }
}

const char *restart_verdict_get_objection(const json_t *verdict, const char *host)
{
    return json_string_by_key(json_object_get(verdict, "unwanted"), host);
}

static const json_t *verdict_of(const struct search *x, int vm)
{
    return json_object_get(x->verdicts, x->m->vms[vm].id);
}

static bool may_make_room_on(const struct search *x, int vm, const char *host)
{
    if (!x->asks_policies || x->room == ROOM_ANY)
        return true;
    if (x->room == ROOM_WANTED)
        return json_path_equals(verdict_of(x, vm), "wanted", host);
    return restart_verdict_get_objection(verdict_of(x, vm), host)[0] == '\0';
}

/* Returns the host that this attempt prefers for the VM on behalf of the hooks, or NULL. */
static const char *wanted_host(const struct search *x, int vm)
{
    if (!x->asks_policies || x->of[vm] == NULL || x->has_tag_rule[vm])
        return NULL;
    return text_at(verdict_of(x, vm), "wanted");
}

static void judge(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    const struct search *x = ctx;
    const struct restart_vm *r = x->of[vm];
    const char *name = x->m->hosts[host].name;
    *ret = (struct planner_verdict){0};
    if (r == NULL) {
        if (!may_make_room_on(x, vm, name))
            *ret = (struct planner_verdict){.reject = true, .code = "POLICY"};
        return;
    }
    if (r->host != NULL && strcmp(r->host, name) == 0)
        ret->score = HOME_SCORE;
    else if (text_is(wanted_host(x, vm), name))
        ret->score = WANTED_SCORE;
    const char *why = json_string_by_key(r->excluded, name);
    if (why[0] == '\0' && x->asks_policies && !x->overruled[vm])
        why = json_string_by_key(r->unwanted, name);
    if (why[0] == '\0' && x->asks_policies && !x->overruled[vm])
        why = restart_verdict_get_objection(verdict_of(x, vm), name);
    if (why[0] == '\0')
        return;
    ret->reject = true;
    snprintf(ret->code, sizeof ret->code, "POLICY");
    snprintf(ret->message, sizeof ret->message, "%s", why);
}

/* ---- one attempt ---- */

enum reach_of_attempt {
    ONLY_STARTS,  /* use only hosts that are up, and keep a VM on its own host if that is up */
    KEEP_HOMES,   /* also wake hosts and migrate running VMs */
    RELEASE_HOMES /* also restart a VM elsewhere although its own host is available */
};

struct attempt {
    struct model *m;
    struct recovery r; /* the placement, including the VMs that restart on their own hosts */
};

static void attempt_done(struct attempt *a)
{
    recovery_done(&a->r);
    model_free(TAKE_PTR(a->m));
}

/* Replaces *a with *other, and zeroes *other. */
static void attempt_replace(struct attempt *a, struct attempt *other)
{
    attempt_done(a);
    *a = *other;
    *other = (struct attempt){0};
}

/* Returns the VM's own host if this search restarts the VM there, or else MODEL_NONE. */
static int home_of(const struct search *x, int v)
{
    const struct restart_vm *vm = x->of[v];
    if (vm == NULL || vm->host == NULL || vm->planned || x->m->vms[v].state != VM_RUNNING)
        return MODEL_NONE;
    return model_find_host(x->m, vm->host);
}

/* Returns true if the search may place the VM away from `home`. Returns false if the search could
 * not choose `home` again, for example because of a cordon or the VM's host device. */
static bool can_release(const struct search *x, int v, int home)
{
    return fit_may_leave(x->m, v, NULL) == FIT_OK &&
           fit_compatible(x->m, v, home, false, NULL) == FIT_OK;
}

static int attempt_run(struct search *x, enum reach_of_attempt reach, struct attempt *ret,
                       struct err *err)
{
    _cleanup_(freep) int *at = xcalloc((size_t)x->m->n_vms + 1, sizeof *at);
    bool has_scores = false;
    for (int v = 0; v < x->m->n_vms; v++) {
        has_scores = has_scores || wanted_host(x, v) != NULL;
        at[v] = home_of(x, v);
        if (at[v] == MODEL_NONE)
            continue;
        if ((reach == RELEASE_HOMES || x->of[v]->must_fit) && can_release(x, v, at[v])) {
            at[v] = MODEL_NONE;
            has_scores = true;
        }
    }
    ret->m = applied_new(x->m, at);
    struct recovery_problem problem = {.model = ret->m,
                                       .sources = x->sources,
                                       .n_sources = x->n_sources,
                                       .judge = judge,
                                       .judge_ctx = x,
                                       .ranks = has_scores};
    if (reach != ONLY_STARTS) {
        problem.may_wake = x->may_wake;
        problem.may_migrate = x->may_migrate;
    }
    if (recovery_plan_restarts(&problem, &ret->r, err) < 0)
        return -(int)err->code;
    for (int v = 0; v < x->m->n_vms; v++)
        if (at[v] != MODEL_NONE)
            ret->r.to[v] = at[v];
    return 0;
}

static bool starts_at_once(const struct attempt *a, int v)
{
    return a->r.to[v] != MODEL_NONE && a->r.delay[v] == RECOVERY_AT_ONCE;
}

/* ---- the best attempt ---- */

/* Finds the best placement. Restarting a VM on another host is preferred to migrating other VMs off
 * the VM's own host. */
static int find_best(struct search *x, struct attempt *ret, struct err *err)
{
    _cleanup_(attempt_done) struct attempt other = {0};
    bool has_homes = false;
    if (attempt_run(x, KEEP_HOMES, ret, err) < 0)
        return -(int)err->code;
    for (int v = 0; v < x->m->n_vms && !has_homes; v++)
        has_homes = home_of(x, v) != MODEL_NONE;
    if (!has_homes || (ret->r.n_missing == 0 && ret->r.room == NULL))
        return 0;
    if (attempt_run(x, RELEASE_HOMES, &other, err) < 0)
        return -(int)err->code;
    int order = recovery_compare_results(&other.r, &ret->r);
    if (order > 0 || (order == 0 && ret->r.room != NULL && other.r.room == NULL))
        attempt_replace(ret, &other);
    return 0;
}

/* If `enters` is true, changes the model to a likely future: the `expected` VMs need a restart, and
 * the VMs now being started can migrate. If `enters` is false, undoes that change. Returns true if
 * the change can affect the placement. */
static bool look_ahead(struct search *x, const struct attempt *best, bool enters)
{
    bool differs = false;
    for (int v = 0; v < x->m->n_vms; v++) {
        if (x->of[v] != NULL && x->of[v]->expected) {
            x->m->vms[v].state = enters ? VM_RUNNING : VM_CRASHED;
            differs = true;
        } else if (x->of[v] != NULL && x->of[v]->planned && x->may_migrate != NULL) {
            x->may_migrate[v] = enters;
            differs = differs || best->r.n_missing > 0;
        }
    }
    return differs;
}

/* Returns the lowest-priority VM that outranks v and is placed in `later` but not in `best`. */
static const struct restart_vm *find_rival(const struct search *x, const struct attempt *best,
                                           const struct attempt *later, int v)
{
    const struct model_vm *vms = x->m->vms;
    int rival = MODEL_NONE;
    for (int w = 0; w < x->m->n_vms; w++)
        if (x->of[w] != NULL && best->r.to[w] == MODEL_NONE && later->r.to[w] != MODEL_NONE &&
            vms[w].priority > vms[v].priority &&
            (rival == MODEL_NONE || vms[w].priority < vms[rival].priority))
            rival = w;
    return rival != MODEL_NONE ? x->of[rival] : NULL;
}

/* Returns true if `later` places an additional VM only by dropping or displacing another VM. */
static bool is_tight(const struct search *x, const struct attempt *best,
                     const struct attempt *later)
{
    bool gains = false, loses = false;
    for (int v = 0; v < x->m->n_vms; v++) {
        gains = gains || (best->r.to[v] == MODEL_NONE && later->r.to[v] != MODEL_NONE);
        loses = loses || (best->r.to[v] != MODEL_NONE && later->r.to[v] == MODEL_NONE) ||
                (home_of(x, v) != MODEL_NONE && later->r.to[v] != home_of(x, v));
    }
    return gains && loses;
}

/* Assigns the VM to the host. */
static void adopt_host(struct restart_vm *vm, const char *host)
{
    vm->chosen = vm->chosen || !text_is(vm->host, host);
    replace_copy(&vm->host, host);
}

/* Delays or redirects the restart of a VM if a higher-priority VM will soon need its capacity. This
 * cannot be corrected afterwards, because Skein never stops a VM to make room. */
static int yield_to_rivals(struct search *x, struct attempt *best, struct err *err)
{
    _cleanup_(attempt_done) struct attempt later = {0};
    bool differs = look_ahead(x, best, true);
    int rc = differs ? find_best(x, &later, err) : 0;
    look_ahead(x, best, false);
    if (!differs || rc < 0 || !is_tight(x, best, &later))
        return rc;
    for (int v = 0; v < x->m->n_vms; v++) {
        if (best->r.to[v] == MODEL_NONE)
            continue;
        if (starts_at_once(&later, v))
            adopt_host(x->of[v], x->m->hosts[later.r.to[v]].name);
        const struct restart_vm *rival =
            later.r.to[v] == MODEL_NONE ? find_rival(x, best, &later, v) : NULL;
        if (rival == NULL)
            continue;
        x->m->vms[v].state = VM_CRASHED;
        err_set(&x->of[v]->why, ERR_CAPACITY,
                "the capacity is kept for VM %s of host %s, which has a higher priority",
                rival->record->name, rival->record->host);
    }
    attempt_done(best);
    return find_best(x, best, err);
}

/* Marks the VMs that `other` delays or leaves down, unlike `plain`. Returns true if there are any.
 */
static bool overrule_for_missing(struct search *x, const struct attempt *plain,
                                 const struct attempt *other)
{
    bool any = false;
    for (int v = 0; v < x->m->n_vms; v++)
        if ((starts_at_once(plain, v) && !starts_at_once(other, v)) ||
            (plain->r.to[v] != MODEL_NONE && other->r.to[v] == MODEL_NONE))
            x->overruled[v] = any = true;
    return any;
}

/* Returns true if it has replaced *best. The second try overrules the policies for the VMs that
 * lost by the first one. */
static bool try_with_policies(struct search *x, enum reach_of_attempt reach, enum room_choice room,
                              struct attempt *best)
{
    x->room = room;
    memset(x->overruled, 0, (size_t)x->m->n_vms * sizeof *x->overruled);
    for (int i = 0; i < 2; i++) {
        _cleanup_(attempt_done) struct attempt other = {0};
        struct err err;
        if (attempt_run(x, reach, &other, &err) < 0 || overrule_for_missing(x, best, &other))
            continue;
        attempt_replace(best, &other);
        return true;
    }
    return false;
}

/* Replaces *best with a placement that follows the policies, unless a VM would start later. */
static void follow_policies(struct search *x, struct attempt *best)
{
    bool has_verdicts = json_object_size(x->verdicts) > 0, has_vetoes = false, has_delays = false;
    for (int v = 0; v < x->m->n_vms; v++) {
        has_delays = has_delays || best->r.delay[v] != RECOVERY_AT_ONCE;
        has_vetoes = has_vetoes || (x->of[v] != NULL && x->of[v]->unwanted != NULL);
    }
    x->asks_policies = true;
    if (!has_delays && (has_verdicts || has_vetoes))
        try_with_policies(x, ONLY_STARTS, ROOM_ANY, best);
    for (enum room_choice room = ROOM_WANTED; has_delays && has_verdicts && room <= ROOM_ANY;
         room++)
        if (try_with_policies(x, KEEP_HOMES, room, best))
            break;
    x->asks_policies = false;
}

/* ---- the result ---- */

static void take_host(const struct search *x, const struct attempt *best, int v)
{
    struct restart_vm *vm = x->of[v];
    _cleanup_(freep) char *home = TAKE_PTR(vm->host);
    struct fit_refusal why;
    bool is_adopted = vm->chosen;
    vm->chosen = false;
    if (x->m->vms[v].state != VM_RUNNING)
        return;
    if (best->r.to[v] == MODEL_NONE) {
        recovery_explain_why_vm_stays_down(&best->r, v, &why);
        err_set(&vm->why, ERR_CAPACITY, "%s", why.message);
        return;
    }
    const char *host = x->m->hosts[best->r.to[v]].name;
    if (best->r.delay[v] == RECOVERY_AFTER_WAKE) {
        err_set(&vm->why, ERR_CAPACITY, "host %s is being woken for the VM", host);
    } else if (best->r.delay[v] == RECOVERY_AFTER_MIGRATIONS) {
        vm->awaits_room = true;
        err_set(&vm->why, ERR_CAPACITY, "other VMs must be migrated to make room on %s", host);
    } else {
        vm->host = xstrdup(host);
        vm->chosen = is_adopted || !text_is(home, host);
    }
}

static void name_overrides(const struct search *x, struct planner_result *room)
{
    for (int i = 0; x->verdicts != NULL && i < room->n_actions; i++) {
        struct planner_action *a = &room->actions[i];
        const json_t *verdict = verdict_of(x, a->vm);
        const char *host = x->m->hosts[a->to].name;
        const char *objection = restart_verdict_get_objection(verdict, host);
        size_t len = strlen(a->reason);
        /* Cutting a longer text could split a character. Only a faulty worker sends one. */
        if (objection[0] != '\0' && strlen(objection) < sizeof a->overrides)
            memcpy(a->overrides, objection, strlen(objection) + 1);
        else if (!json_path_equals(verdict, "wanted", host))
            snprintf(a->reason + len, sizeof a->reason - len, "; " RESTART_UNJUDGED);
    }
}

/* Builds the make-room plan. Its reason names the highest-priority VM that needs the room. */
static int describe_room(const struct search *x, const struct attempt *best, json_t **ret,
                         struct err *err)
{
    const struct model_vm *first = NULL;
    for (int v = 0; v < x->m->n_vms; v++)
        if (best->r.delay[v] == RECOVERY_AFTER_MIGRATIONS &&
            (first == NULL || x->m->vms[v].priority > first->priority))
            first = &x->m->vms[v];
    if (first == NULL)
        return 0;
    _cleanup_(freep) char *reason = xasprintf("make room for the restart of %s", vm_label(first));
    const struct plan_origin origin = {
        .class = PLAN_CLASS_MAKE_ROOM, .reason = reason, .seed = x->m->seed};
    name_overrides(x, best->r.room);
    return plan_body_new(best->m, best->r.room, &origin, ret, err);
}

void restart_needs_done(struct restart_needs *needs)
{
    json_decref(needs->wake);
    json_decref(needs->room);
}

int restart_plan_place(const struct fleet_model *fleet, const char *digest, struct restart_vm *vms,
                       size_t n, const struct restart_terms *terms, struct restart_needs *ret,
                       struct err *err)
{
    _cleanup_(search_done) struct search x = {0};
    _cleanup_(attempt_done) struct attempt best = {0};
    ret->wake = json_array();
    if (search_init(&x, fleet, vms, n, terms, err) < 0)
        return -(int)err->code;
    if (x.n_sources == 0)
        return 0;
    snprintf(x.m->digest, sizeof x.m->digest, "%s", digest);
    add_tag_rules(&x, terms->tag_rules);
    if (find_best(&x, &best, err) < 0 || yield_to_rivals(&x, &best, err) < 0)
        return -(int)err->code;
    follow_policies(&x, &best);
    for (int v = 0; v < x.m->n_vms; v++)
        if (x.of[v] != NULL && !x.of[v]->planned)
            take_host(&x, &best, v);
    for (int h = 0; h < x.m->n_hosts; h++)
        if (best.r.wake[h])
            json_array_append_new(ret->wake, json_string(x.m->hosts[h].name));
    return best.r.room != NULL ? describe_room(&x, &best, &ret->room, err) : 0;
}
