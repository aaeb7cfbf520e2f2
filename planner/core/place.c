/* place.c - the search for hosts, and its explanation. The VMs of a group are placed one after
 * another, and the search backtracks if a later VM finds no host. */
#include <inttypes.h>
#include <math.h>

#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/model/thermal_model.h"
#include "planner/core/place_priv.h"
#include "planner/core/solve.h"
#include "planner/core/wake.h"
#include "proto/canon.h"

/* Hosts that backtracking may examine, in addition to one pass for each VM. */
#define BACKTRACK_EFFORT 100000
/* An N+k check packs the VMs of every host. In a larger cluster than this, only the best
 * N_PLUS_RANKS hosts of the ranking are checked, and the search stops after N_PLUS_FAILURES. */
#define SMALL_CLUSTER 100
#define N_PLUS_RANKS 3
#define N_PLUS_FAILURES 64
/* A few percent of CPU load are not worth migrating the definition of a shut-off VM. */
#define HOME_BONUS 0.05
#define POINT 1000 /* of a preference */

struct candidate {
    int host;
    int64_t must_violations; /* in the whole cluster: a placement may repair a violation */
    int harm;                /* see harm_of() */
    enum fitness_level fitness;
    int objections; /* of policies that do not guard */
    int64_t should_cost;
    milli preference; /* of the policies */
    double cost;
    bool repeated; /* an earlier request for this VM got this host */
};

/* The hosts for one VM. */
struct ranking {
    struct candidate *list; /* the hosts that pass, the best first */
    int n;
    json_t *rejected; /* the other hosts with their reasons, or NULL if not requested */
};

struct search {
    struct placing x;
    struct ranking first;    /* of the first VM, for both the search and the explanation */
    struct survive *survive; /* NULL: N+k is not required */
    int64_t n_plus;
    int *new_vms;               /* [count] */
    int64_t *violations_before; /* [rule] */
    int *banned;                /* [host] 1 + the depth at which the host failed; 0: none */
    int *path, *best_path;      /* [n_vms] hosts */
    int best_depth;
    int64_t effort, n_plus_failures; /* left */
};

/* A message that was cut within a UTF-8 character loses that character. */
static json_t *text_json(const char *text)
{
    json_t *value;
    for (size_t n = strlen(text); (value = json_stringn(text, n)) == NULL;)
        n--;
    return value;
}

/* ---- changing the placement ---- */

/* host MODEL_NONE takes the VM back. */
static void put(struct placing *x, int vm, int host)
{
    const struct model_vm *v = &x->m->vms[vm];
    int there = host != MODEL_NONE ? host : x->s->at[vm], sign = host != MODEL_NONE ? 1 : -1;
    x->added_cores[there] += sign * known_or_zero(v->cpu_used_cores);
    x->added_mib[there] += sign * known_or_zero(v->memory_mib);
    state_put(x->s, vm, host);
    if (x->policies->moved != NULL)
        x->policies->moved(x->policies->ctx, vm, host != MODEL_NONE ? host : v->host);
}

static int64_t unplaced_members(const struct state *s, const struct inst_rule *r)
{
    const struct inst_set *set = &s->in->sets[r->set];
    int64_t n = 0;
    for (int i = 0; i < set->n; i++)
        n += s->at[set->members[i]] < 0;
    return n;
}

/* The domains that a spread rule lacks only because it has too few running members. */
static int64_t spread_shortfall(const struct state *s, const struct inst_rule *r, int arriving)
{
    if (r->kind != INST_SPREAD)
        return 0;
    int64_t running = s->in->sets[r->set].n - unplaced_members(s, r) + arriving;
    return MAX(r->minimum - running, (int64_t)0);
}

/* Sets how many violations each rule may have after the next VM has been placed. */
static void set_allowed_violations(struct search *q)
{
    struct state *s = q->x.s;
    s->n_worse = 0;
    for (int i = 0; i < s->in->n_rules; i++) {
        const struct inst_rule *r = &s->in->rules[i];
        bool waits = r->kind == INST_SPREAD && unplaced_members(s, r) > 0;
        s->violations_before[i] = q->violations_before[i] + (waits ? spread_shortfall(s, r, 1) : 0);
        s->n_worse += r->hard && s->violations[i] > s->violations_before[i];
    }
}

/* ---- the ranking ---- */

/* Ranks what outweighs the objections of all policies: a host in hot air is the worst, then a
 * harmed host, and then a poorly cooled one. */
static int harm_of(const struct model_host *h, enum fitness_level fitness)
{
    return host_thermal_rank(h) + (fitness == FITNESS_HARMED ? 2 : 0);
}

static milli get_preference(const struct placing *x, int vm, int host)
{
    if (x->policies->prefer != NULL)
        return x->policies->prefer(x->policies->ctx, vm, host);
    return x->preferences != NULL ? x->preferences[host] : 0;
}

static struct candidate assess(struct placing *x, int vm, int host)
{
    const struct place_job *job = x->job;
    const struct figures after = place_figures_after(x, vm, host);
    struct candidate c = {
        .host = host,
        .fitness = fitness_of_host(&x->m->hosts[host], &after),
        .objections = place_terms_object(x, vm, host, NULL),
        .cost = place_cost(x, vm, host),
        .repeated = job->previous_host[job->kind == PLACE_MIGRATE ? 0 : vm - job->first] == host};
    c.objections += drawbacks_rank(x->m, vm, host, true);
    if (job->kind == PLACE_START && job->copy_storage) /* `vm` is a stand-in without disks */
        c.objections += drawbacks_rank_growth(x->m, job->existing, host);
    c.harm = harm_of(&x->m->hosts[host], c.fitness);
    if (c.fitness <= FITNESS_TIGHT) /* points must not pile VMs onto one of the overloaded hosts */
        c.preference = get_preference(x, vm, host);
    state_put(x->s, vm, host);
    c.must_violations = x->s->hard_violations;
    c.should_cost = x->s->cost + lower_wishes(x->l, vm, host);
    state_put(x->s, vm, MODEL_NONE);
    if (job->kind == PLACE_START && job->base->vms[job->existing].host == host)
        c.cost -= HOME_BONUS;
    return c;
}

static int by_rank(const void *a, const void *b)
{
    const struct candidate *p = a, *q = b;
    if (p->must_violations != q->must_violations)
        return p->must_violations < q->must_violations ? -1 : 1;
    if (p->repeated != q->repeated)
        return p->repeated ? -1 : 1;
    if (p->harm != q->harm)
        return p->harm - q->harm;
    if (p->objections != q->objections)
        return p->objections - q->objections;
    if (p->should_cost != q->should_cost)
        return p->should_cost < q->should_cost ? -1 : 1;
    if (p->fitness != q->fitness)
        return p->fitness < q->fitness ? -1 : 1;
    if (p->preference != q->preference)
        return p->preference > q->preference ? -1 : 1;
    if (p->cost != q->cost)
        return p->cost < q->cost ? -1 : 1;
    return p->host - q->host;
}

static json_t *rejection_json(const struct placing *x, int host, const struct planner_verdict *v)
{
    json_t *o = json_pack("{s:s, s:o, s:o}", "host", x->m->hosts[host].name, "code",
                          text_json(v->code), "message", text_json(v->message));
    if (v->reason[0] != '\0')
        json_object_set_new(o, "relax", text_json(v->reason));
    return o;
}

/* If the policies have judged only some hosts, one of these comes first, provided that only its
 * cost is worse than that of the best host. */
static void prefer_judged(const struct placing *x, struct candidate *list, int n)
{
    int i = 0;
    while (i < n && x->term_index[list[i].host] < 0)
        i++;
    if (i == n)
        return;
    struct candidate judged = list[i], equal = list[i];
    equal.cost = list[0].cost;
    equal.host = list[0].host;
    if (by_rank(&equal, &list[0]) != 0)
        return;
    memmove(list + 1, list, (size_t)i * sizeof *list);
    list[0] = judged;
}

static void ranking_done(struct ranking *r)
{
    free(r->list);
    json_decref(r->rejected);
}

static struct ranking rank(struct search *q, int vm, bool with_reasons)
{
    struct placing *x = &q->x;
    struct ranking r = {.list = xcalloc((size_t)x->n_hosts + 1, sizeof *r.list),
                        .rejected = with_reasons ? json_array() : NULL};
    set_allowed_violations(q);
    place_costs_update(x);
    for (int h = 0; h < x->n_hosts; h++) {
        struct planner_verdict v;
        v.reason[0] = '\0';
        if (q->banned[h] > 0 || (x->job->only_host != MODEL_NONE && h != x->job->only_host))
            continue;
        if (!place_rejects(x, vm, h, with_reasons ? &v : NULL))
            r.list[r.n++] = assess(x, vm, h);
        else if (with_reasons)
            json_array_append_new(r.rejected, rejection_json(x, h, &v));
    }
    q->effort -= x->n_hosts;
    qsort(r.list, (size_t)r.n, sizeof *r.list, by_rank);
    prefer_judged(x, r.list, r.n);
    return r;
}

/* ---- the search ---- */

static bool keeps_n_plus(struct search *q)
{
    if (q->survive == NULL)
        return true;
    bool kept = q->n_plus_failures > 0 && survive_step(q->survive);
    q->n_plus_failures -= !kept;
    return kept;
}

/* The VMs of a group are interchangeable. A host that failed for one VM is therefore not tried for
 * the later VMs of the same branch. */
static bool place_from(struct search *q, int depth)
{
    struct placing *x = &q->x;
    if (depth > q->best_depth) {
        q->best_depth = depth;
        memcpy(q->best_path, q->path, (size_t)depth * sizeof *q->path);
    }
    if (depth == x->n_vms)
        return true;
    int vm = x->vms[depth];
    _cleanup_(ranking_done) struct ranking later = {0};
    if (depth > 0)
        later = rank(q, vm, false);
    const struct candidate *list = depth > 0 ? later.list : q->first.list;
    int n = depth > 0 ? later.n : q->first.n;
    bool done = false;
    for (int i = 0; i < n && !done && q->effort > 0; i++) {
        q->path[depth] = list[i].host;
        put(x, vm, list[i].host);
        done = keeps_n_plus(q) && place_from(q, depth + 1);
        put(x, vm, MODEL_NONE);
        q->banned[list[i].host] = depth + 1;
    }
    for (int h = 0; h < x->n_hosts; h++)
        if (q->banned[h] == depth + 1)
            q->banned[h] = 0;
    return done;
}

/* ---- the explanation ---- */

/* The first should rule that the VM would break on the host, or NULL. */
static const char *broken_should_rule(struct placing *x, int vm, int host)
{
    const struct lower *l = x->l;
    const char *name = NULL;
    for (int i = l->wish_rule_first[vm]; i < l->wish_rule_first[vm + 1]; i++)
        if (x->m->rules[l->wish_rule[i]].type != RULE_KEEP &&
            lower_rule_forbids(l, l->wish_rule[i], host))
            return x->m->rules[l->wish_rule[i]].name;
    state_put(x->s, vm, host);
    for (int i = 0; i < l->in.n_rules && name == NULL; i++)
        if (!l->in.rules[i].hard && x->s->violations[i] > x->s->violations_before[i])
            name = x->m->rules[l->in.rules[i].origin].name;
    state_put(x->s, vm, MODEL_NONE);
    return name;
}

/* Says why the host would need relief with the VM on it; a new reference. */
static json_t *describe_unfit_host(const struct placing *x, int vm, int host)
{
    const struct model_host *h = &x->m->hosts[host];
    const struct fitness_bounds *tight = &fitness_bounds[FITNESS_TIGHT];
    const struct figures after = place_figures_after(x, vm, host);
    char message[FIT_TEXT_MAX];
    if (fitness_check_condition(h, tight, message, sizeof message) != NULL)
        return text_json(message);
    if (known_or_zero(fitness_room(h, &after, tight, FITNESS_CPU)) < 0)
        return json_sprintf("%s would exceed its CPU limit of %d %%", h->name,
                            (int)tight->cpu / 1000);
    if (known_or_zero(fitness_room(h, &after, tight, FITNESS_MEMORY)) < 0)
        return json_sprintf("%s would exceed its memory limit of %d %%", h->name,
                            (int)tight->memory / 1000);
    return json_sprintf("%s is too warm for another VM: its CPU is at %.1f °C", h->name,
                        (double)h->cpu_celsius / 1000);
}

/* Why the host is a poor choice; a new reference, or NULL. */
static json_t *drawback_of(struct placing *x, int vm, const struct candidate *c, int64_t cost_now)
{
    struct planner_verdict v = {0};
    const struct model_host *h = &x->m->hosts[c->host];
    if (h->thermal.state != THERMAL_OK) {
        snprintf(v.message, sizeof v.message, "%s is %s: %s", h->name,
                 thermal_state_names[h->thermal.state], host_thermal_reason(h));
        return text_json(v.message);
    }
    if (c->objections > 0 && place_terms_object(x, vm, c->host, &v) > 0)
        return text_json(v.message);
    if (c->fitness > FITNESS_TIGHT)
        return describe_unfit_host(x, vm, c->host);
    const char *rule = c->should_cost > cost_now ? broken_should_rule(x, vm, c->host) : NULL;
    return rule != NULL ? json_sprintf("the should rule %s would be broken", rule) : NULL;
}

/* Says why the host would not be fit with the VM on it. */
static void describe_bound(const struct placing *x, int vm, int host, char ret[FIT_TEXT_MAX])
{
    const struct model_host *h = &x->m->hosts[host];
    const struct fitness_bounds *fit = &fitness_bounds[FITNESS_FIT];
    const struct figures after = place_figures_after(x, vm, host);
    const struct fitness_bound bounds[] = {{FITNESS_FIT, FITNESS_CPU, fit->cpu},
                                           {FITNESS_FIT, FITNESS_MEMORY, fit->memory}};
    for (size_t i = 0; i < ARRAY_SIZE(bounds); i++) {
        int64_t room = known_or_zero(fitness_room(h, &after, fit, bounds[i].resource));
        if (room < 0) {
            fitness_describe_excess(h, &bounds[i], -room, ret, FIT_TEXT_MAX);
            return;
        }
    }
    if (fitness_check_condition(h, fit, ret, FIT_TEXT_MAX) == NULL)
        snprintf(ret, FIT_TEXT_MAX, "%s would come within the fixed bound of %d °C of overheating",
                 h->name, (int)fit->heat_margin / 1000);
}

/* Says that the policies prefer this host to the chosen one, and what has overruled them. Returns a
 * new reference, or NULL. */
static json_t *describe_overruled(struct placing *x, int vm, const struct candidate *c,
                                  const struct candidate *chosen, const json_t *drawback)
{
    const struct place_policies *policies = x->policies;
    char obstacle[FIT_TEXT_MAX], sentence[2 * FIT_TEXT_MAX];
    if (chosen == NULL || (c->fitness <= chosen->fitness && drawback == NULL))
        return NULL;
    milli points = c->fitness > FITNESS_TIGHT ? get_preference(x, vm, c->host) : c->preference;
    if (points == QUANTITY_UNKNOWN || sat_sub(points, chosen->preference) < POINT)
        return NULL;
    if (c->fitness > chosen->fitness)
        describe_bound(x, vm, c->host, obstacle);
    else
        snprintf(obstacle, sizeof obstacle, "%s", json_string_value(drawback));
    const char *policy = NULL;
    if (policies->find_advocate != NULL)
        policy = policies->find_advocate(policies->ctx, vm, c->host, chosen->host);
    fitness_describe_overruled(vm_label(&x->m->vms[vm]), x->m->hosts[c->host].name, policy,
                               obstacle, sentence, sizeof sentence);
    return text_json(sentence);
}

/* `chosen` is the host that has won over this one, or NULL. */
static json_t *rank_json(struct placing *x, int vm, const struct candidate *c,
                         const struct candidate *chosen)
{
    json_t *o = json_object(), *drawback = drawback_of(x, vm, c, x->s->cost);
    json_t *overruled = describe_overruled(x, vm, c, chosen, drawback);
    if (overruled != NULL) {
        json_decref(drawback);
        drawback = overruled;
    }
    json_object_set_new_nocheck(o, "host", json_string(x->m->hosts[c->host].name));
    json_object_set_new_nocheck(o, "cpu_percent",
                                json_integer(llround(100 * place_cpu_after(x, vm, c->host))));
    json_object_set_new_nocheck(o, "memory_percent",
                                json_integer(llround(100 * place_memory_after(x, vm, c->host))));
    if (drawback != NULL)
        json_object_set_new_nocheck(o, "drawback", drawback);
    return o;
}

/* Does the host fail in a way that only shows with the VM on it? */
static bool fails_later(struct search *q, int vm, int host, bool check_n_plus, bool passed_over,
                        struct planner_verdict *ret)
{
    struct fit_refusal why;
    put(&q->x, vm, host);
    bool kept = !check_n_plus || keeps_n_plus(q);
    put(&q->x, vm, MODEL_NONE);
    if (!kept) {
        lower_refuse_n_plus(q->x.l, vm, host, q->n_plus, &why);
        return place_refuse(ret, fit_code_name(FIT_N_PLUS), &why);
    }
    if (!passed_over)
        return false;
    fit_refuse(&why, FIT_NO_HOST, "with one VM on %s, the rest of the group does not fit",
               q->x.m->hosts[host].name);
    why.relax[0] = '\0';
    return place_refuse(ret, fit_code_name(FIT_NO_HOST), &why);
}

/* Adds "ranking" and "rejected" for the VM. chosen is its host, or MODEL_NONE. */
static void explain(struct search *q, int vm, const struct ranking *r, int chosen, json_t *answer)
{
    struct placing *x = &q->x;
    const struct candidate *list = r->list;
    json_t *ranking = json_array(), *rejected = json_incref(r->rejected);
    int n = r->n, checks = x->n_hosts <= SMALL_CLUSTER ? n : N_PLUS_RANKS;
    set_allowed_violations(q);
    const struct candidate *winner = FIND_BY_VALUE(list, n, host, chosen);
    bool before_chosen = true;
    for (int i = 0; i < n; i++) {
        struct planner_verdict v;
        bool is_chosen = list[i].host == chosen;
        before_chosen = before_chosen && !is_chosen;
        /* A single VM that passed rank() can only have been passed over for N+k. */
        q->n_plus_failures = before_chosen && x->n_vms == 1 ? 0 : 1;
        bool check = !is_chosen && q->survive != NULL && (q->n_plus_failures == 0 || checks-- > 0);
        if ((check || before_chosen) && fails_later(q, vm, list[i].host, check, before_chosen, &v))
            json_array_append_new(rejected, rejection_json(x, list[i].host, &v));
        else
            json_array_append_new(ranking, rank_json(x, vm, &list[i], is_chosen ? NULL : winner));
    }
    json_object_set_new(answer, "ranking", ranking);
    json_object_set_new(answer, "rejected", rejected);
}

static void answer_placed(struct search *q, json_t *answer)
{
    struct placing *x = &q->x;
    json_t *hosts = json_object_get(answer, "hosts");
    explain(q, x->vms[0], &q->first, q->best_path[0], answer);
    json_object_set_new(answer, "host", json_string(x->m->hosts[q->best_path[0]].name));
    for (int i = 0; i < x->n_vms; i++) {
        int vm = x->vms[i], host = q->best_path[i];
        set_allowed_violations(q);
        struct candidate c = assess(x, vm, host);
        _cleanup_json_ json_t *drawback = drawback_of(x, vm, &c, x->s->cost);
        if (drawback != NULL && json_array_size(x->job->warnings) < 16)
            json_array_append_new(x->job->warnings,
                                  json_sprintf("%s is the last resort for %s: %s",
                                               x->m->hosts[host].name, vm_label(&x->m->vms[vm]),
                                               json_string_value(drawback)));
        put(x, vm, host);
        if (i < x->job->count)
            json_array_append_new(hosts, json_string(x->m->hosts[host].name));
    }
}

static void answer_refused(struct search *q, json_t *answer)
{
    struct placing *x = &q->x;
    for (int i = 0; i < q->best_depth; i++)
        put(x, x->vms[i], q->best_path[i]);
    int vm = x->vms[q->best_depth];
    _cleanup_(ranking_done) struct ranking later = {0};
    if (q->best_depth > 0)
        later = rank(q, vm, true);
    explain(q, vm, q->best_depth > 0 ? &later : &q->first, MODEL_NONE, answer);
    json_object_set_new(answer, "message",
                        q->best_depth == 0
                            ? json_sprintf("no host can take %s", vm_label(&x->m->vms[x->vms[0]]))
                            : json_sprintf("only %d of the %d VMs fit", q->best_depth, x->n_vms));
}

/* ---- the whole ---- */

/* A cluster that has already lost its N+k reserve keeps as much of the reserve as it has. */
static void keep_reserve(struct search *q, int64_t asked)
{
    struct placing *x = &q->x;
    bool migrates = x->job->kind == PLACE_MIGRATE;
    /* If the snapshot requires N+k, a migration's plan is held to a stricter test. */
    if (x->n_hosts > SMALL_CLUSTER && (!migrates || x->m->limits.n_plus <= 0)) {
        while (q->n_plus > 0 &&
               (q->survive = survive_new_by_class(x->l, x->s, (int)q->n_plus)) == NULL)
            q->n_plus--;
        return;
    }
    if (!migrates) {
        q->survive = survive_look(x->l, x->s, (int)q->n_plus);
        if (x->n_hosts > q->n_plus && survive_step(q->survive))
            return;
        survive_free(TAKE_PTR(q->survive));
    }
    q->n_plus = survive_most(x->l, x->s, MIN(asked, (int64_t)x->n_hosts - 1));
    if (q->n_plus > 0)
        q->survive = survive_new(x->l, x->s, (int)q->n_plus);
}

static void require_n_plus(struct search *q)
{
    struct placing *x = &q->x;
    json_int_t guarded = json_integer_value(json_object_get(x->policies->terms, "n_plus"));
    int64_t asked = x->job->n_plus != QUANTITY_UNKNOWN ? x->job->n_plus
                                                       : MAX(x->m->limits.n_plus, (int64_t)guarded);
    q->n_plus = MIN(asked, (int64_t)x->n_hosts);
    if (q->n_plus <= 0)
        return;
    keep_reserve(q, asked);
    if (q->n_plus < asked) {
        _cleanup_(freep) char *kept = q->n_plus > 0
                                          ? xasprintf("preserves only N+%" PRId64, q->n_plus)
                                          : xstrdup("does not preserve it");
        json_array_append_new(x->job->warnings,
                              json_sprintf("the cluster already lacks its N+%" PRId64
                                           " reserve, so the placement %s",
                                           asked, kept));
    } else if (x->n_hosts <= SMALL_CLUSTER && survive_reserve_may_skip_unmovable_vms(x->m) &&
               survive_reserve_skips_any_unmovable_vm(x->l, x->s, (int)q->n_plus)) {
        json_array_append_new(x->job->warnings,
                              json_sprintf("the N+%" PRId64 " reserve leaves out the VMs that no "
                                           "other host could run",
                                           asked));
    }
}

/* Held capacity is unavailable to the placement, but the N+k check may use it. Otherwise, that
 * check would count the arriving VM twice. */
static void hold_capacity(struct placing *x, struct place_arrival arrival)
{
    size_t n = (size_t)x->l->in.n_resources;
    const int64_t *demand = inst_demand(&x->l->in, arrival.vm);
    for (size_t r = 0; r < n; r++)
        x->s->held[(size_t)arrival.host * n + r] += demand[r];
    x->other_cores[arrival.host] += demand[LOWER_CPU];
    x->added_cores[arrival.host] += demand[LOWER_CPU];
    x->added_mib[arrival.host] += known_or_zero(x->m->vms[arrival.vm].memory_mib);
    if (x->policies->moved != NULL)
        x->policies->moved(x->policies->ctx, arrival.vm, arrival.host);
}

/* Puts the reserved VMs on their hosts, and records the violations. */
static void prepare(struct search *q)
{
    struct placing *x = &q->x;
    const struct place_job *job = x->job;
    struct state *s = x->s;
    place_costs_init(x);
    place_terms_index(x);
    for (int i = 0; i < job->n_reserved; i++)
        put(x, job->base->n_vms + i, job->reserved_host[i]);
    for (int i = 0; i < job->n_arrivals; i++)
        hold_capacity(x, job->arrivals[i]);
    for (int i = 0; i < s->in->n_rules; i++) {
        const struct inst_rule *r = &s->in->rules[i];
        q->violations_before[i] = MAX(s->violations[i] - spread_shortfall(s, r, 0), (int64_t)0);
    }
}

/* Ranks the hosts for the first VM. VMs that are to migrate are first taken off their hosts. */
static void search_begin(struct search *q, bool with_reasons)
{
    struct placing *x = &q->x;
    for (int i = 0; x->job->kind == PLACE_MIGRATE && i < x->n_vms; i++)
        state_put(x->s, x->vms[i], MODEL_NONE);
    q->first = rank(q, x->vms[0], with_reasons);
}

static void search_init(struct search *q, struct place_job *job,
                        const struct place_policies *policies)
{
    struct lower *l = place_job_lower(job);
    size_t hosts = (size_t)job->model->n_hosts;
    *q = (struct search){.x = {.job = job,
                               .policies = policies,
                               .m = job->model,
                               .n_hosts = job->base->n_hosts,
                               .l = l,
                               .s = search_state_new(&l->in),
                               .n_vms = job->count,
                               .added_cores = xcalloc(hosts, sizeof(milli)),
                               .added_mib = xcalloc(hosts, sizeof(int64_t)),
                               .other_cores = xcalloc(hosts, sizeof(milli))},
                         .new_vms = xcalloc((size_t)job->count, sizeof(int)),
                         .violations_before = xcalloc((size_t)l->in.n_rules + 1, sizeof(int64_t)),
                         .banned = xcalloc(hosts, sizeof(int))};
    for (int i = 0; i < job->count; i++)
        q->new_vms[i] = job->first + i;
    /* VMs with a must affinity migrate together. */
    q->x.vms = job->kind == PLACE_MIGRATE ? solve_block(l, job->existing, &q->x.n_vms) : q->new_vms;
    q->path = xcalloc((size_t)q->x.n_vms, sizeof *q->path);
    q->best_path = xcalloc((size_t)q->x.n_vms, sizeof *q->best_path);
    q->effort = BACKTRACK_EFFORT + (int64_t)q->x.n_vms * job->model->n_hosts;
    q->n_plus_failures = q->x.n_hosts <= SMALL_CLUSTER ? 20 * N_PLUS_FAILURES : N_PLUS_FAILURES;
    prepare(q);
}

static void search_done(struct search *q)
{
    struct placing *x = &q->x;
    void *const owned[] = {
        x->added_cores,     x->added_mib,         x->other_cores, x->term_index, x->is_spare,
        x->first_objection, x->next_objection,    q->new_vms,     q->banned,     q->path,
        q->best_path,       q->violations_before, x->preferences};
    ranking_done(&q->first);
    survive_free(q->survive);
    search_state_freep(&x->s);
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}

json_t *place_candidates(struct place_job *job, int *ret_vms)
{
    static const struct place_policies none;
    _cleanup_(search_done) struct search q = {0};
    json_t *names = json_array();
    search_init(&q, job, &none);
    search_begin(&q, false);
    for (int i = 0; i < q.first.n; i++)
        json_array_append_new(names, json_string(job->base->hosts[q.first.list[i].host].name));
    *ret_vms = q.x.n_vms;
    return names;
}

static void search(struct place_job *job, const struct place_policies *policies, json_t *answer)
{
    _cleanup_(search_done) struct search q = {0};
    search_init(&q, job, policies);
    require_n_plus(&q);
    search_begin(&q, true);
    if (place_from(&q, 0))
        answer_placed(&q, answer);
    else
        answer_refused(&q, answer);
    json_object_set_new(answer, "n_plus", json_integer(MAX(q.n_plus, (int64_t)0)));
}

/* ---- hosts in standby ---- */

struct waking {
    struct place_job *job;
    const struct place_policies *policies;
    int home; /* the shut-off VM's host, if that host is in standby; else MODEL_NONE */
    int host; /* the first VM's host after the wake-up, or MODEL_NONE */
};

/* Returns 0 if all VMs fit with these hosts awake, and 1 otherwise. */
static int64_t try_woken(void *ctx, const bool *wake, int64_t accepted _unused_)
{
    struct waking *w = ctx;
    struct place_job *job = w->job;
    for (int h = 0; h < job->base->n_hosts; h++)
        job->model->hosts[h].state = wake[h] || h == w->home ? HOST_UP : job->base->hosts[h].state;
    place_job_drop_cache(job);
    size_t n_warnings = json_array_size(job->warnings);
    _cleanup_(search_done) struct search q = {0};
    search_init(&q, job, w->policies);
    require_n_plus(&q);
    while (json_array_size(job->warnings) > n_warnings)
        json_array_remove(job->warnings, n_warnings);
    search_begin(&q, false);
    if (!place_from(&q, 0))
        return 1;
    w->host = q.best_path[0];
    return 0;
}

/* Adds "wake" to a refusal if the VMs would fit after waking hosts. A shut-off VM's own host is
 * always woken, because that host has the VM's definition. */
static void offer_wake(struct place_job *job, const struct place_policies *policies, json_t *answer)
{
    const struct model *m = job->base;
    struct waking w = {job, policies, MODEL_NONE, MODEL_NONE};
    _cleanup_(freep) bool *wake = xcalloc((size_t)m->n_hosts + 1, sizeof *wake);
    if (job->kind == PLACE_START && wake_host_may_be_woken(m, m->vms[job->existing].host))
        w.home = m->vms[job->existing].host;
    if ((w.home == MODEL_NONE || try_woken(&w, wake, 0) > 0) &&
        wake_choose_hosts(m, 1, try_woken, &w, wake) > 0)
        return;
    json_t *names = json_array();
    for (int h = 0; h < m->n_hosts; h++)
        if (wake[h] || h == w.home)
            json_array_append_new(names, json_string(m->hosts[h].name));
    json_object_set_new(
        answer, "wake",
        json_pack("{s:o, s:s, s:o*}", "hosts", names, "host", m->hosts[w.host].name, "policies",
                  json_deep_copy(json_object_get(policies->terms, "waking_policies"))));
}

/* The caller is about to connect to the host, so a host that is off is no answer. */
static void answer_with_own_host(const struct model *m, const struct model_vm *vm, json_t *answer)
{
    const struct model_host *h = &m->hosts[vm->host];
    if (h->state != HOST_STANDBY && h->state != HOST_OFFLINE) {
        json_object_set_new(answer, "host", json_string(h->name));
        json_object_set_new(answer, "hosts", json_pack("[s]", h->name));
        return;
    }
    json_object_set_new(answer, "message",
                        json_sprintf("VM %s exists on %s, which is %s", vm_label(vm), h->name,
                                     h->state == HOST_STANDBY ? "in standby" : "unreachable"));
    if (wake_host_may_be_woken(m, vm->host))
        json_object_set_new(answer, "wake",
                            json_pack("{s:[s], s:s}", "hosts", h->name, "host", h->name));
}

json_t *place_run(struct place_job *job, const struct place_policies *policies)
{
    static const char *const kinds[] = {[PLACE_NEW] = "new",
                                        [PLACE_START] = "start",
                                        [PLACE_MIGRATE] = "migrate",
                                        [PLACE_EXISTS] = "exists"};
    json_t *answer = json_pack("{s:s, s:n, s:[], s:[], s:[], s:O}", "kind", kinds[job->kind],
                               "host", "hosts", "ranking", "rejected", "warnings", job->warnings);
    if (job->existing != MODEL_NONE) {
        const struct model_vm *vm = &job->base->vms[job->existing];
        const char *host = job->base->hosts[vm->host].name;
        json_object_set_new(
            answer, "vm",
            json_pack("{s:s, s:s, s:s}", "name", vm_label(vm), "uuid", vm->id, "host", host));
        if (job->kind == PLACE_EXISTS) {
            answer_with_own_host(job->base, vm, answer);
            return answer;
        }
    }
    json_array_extend(job->warnings, json_object_get(policies->terms, "warnings"));
    place_terms_add_rules(job, policies->terms);
    search(job, policies, answer);
    if (json_is_null(json_object_get(answer, "host")))
        offer_wake(job, policies, answer);
    return answer;
}
