#include "agent/core/api/placement_shortlist.h"

#include "planner/core/model/traits.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define SPARE_HOSTS 1 /* of the best hosts, beyond one host for each VM */
#define SAMPLES 4
#define GROWTH 5    /* of the list, each time the policies object to all of its hosts */
#define SHARE_MAX 4 /* a list has at most one in this many of the cluster's hosts */
#define WARM_NEIGHBOUR_CELSIUS 70
/* A host counts as short of memory from this memory use or memory pressure, in percent. Both values
 * are below the balance policy's default limits. */
#define SHORT_MEMORY_USE 75
#define SHORT_MEMORY_PRESSURE 5

static void add_once(json_t *names, json_t *name)
{
    if (!json_list_contains(names, json_string_value(name)))
        json_array_append(names, name);
}

/* Adds n candidates. The steps between them grow, so most of them are good hosts. */
static void add_samples(struct shortlist *s, size_t n)
{
    size_t all = json_array_size(s->candidates), cube = (n + 1) * (n + 1) * (n + 1);
    for (size_t i = 1, at = 0; i <= n; i++) {
        at = MAX(at, all * i * i * i / cube);
        while (at < all &&
               json_list_contains(s->hosts, json_string_value(json_array_get(s->candidates, at))))
            at++;
        if (at < all)
            json_array_append(s->hosts, json_array_get(s->candidates, at));
    }
}

/* Adds the best candidate of each class. Returns false, and adds none, if there are too many. */
static bool add_classes(struct shortlist *s, const struct model *m)
{
    _cleanup_json_ json_t *best = json_array();
    _cleanup_(freep) uint64_t *classes = xcalloc((size_t)m->n_hosts + 1, sizeof *classes);
    int n = 0;
    if (json_object_size(s->traits) == 0)
        return true;
    JSON_EACH (name, s->candidates) {
        int host = model_find_host(m, json_string_value(name));
        uint64_t class = host != MODEL_NONE ? traits_host_class(&m->hosts[host], s->traits) : 0;
        if (ARRAY_CONTAINS(classes, n, class))
            continue;
        if (n == m->n_hosts / SHARE_MAX)
            return false;
        classes[n++] = class;
        json_array_append(best, name);
    }
    JSON_EACH (name, best)
        add_once(s->hosts, name);
    return true;
}

void shortlist_done(struct shortlist *s)
{
    json_decref(TAKE_PTR(s->traits));
    json_decref(TAKE_PTR(s->hosts));
    json_decref(TAKE_PTR(s->candidates));
    json_decref(TAKE_PTR(s->racks));
}

bool shortlist_begin(struct shortlist *s, struct place_job *job)
{
    if (s->hosts != NULL)
        return true;
    if (job->count + SPARE_HOSTS + SAMPLES > job->base->n_hosts / SHARE_MAX)
        return false;
    s->candidates = place_candidates(job, &s->n_vms);
    s->hosts = json_array();
    for (size_t i = 0; i < (size_t)job->count + SPARE_HOSTS; i++)
        json_array_append(s->hosts, json_array_get(s->candidates, i));
    add_classes(s, job->base);
    add_samples(s, SAMPLES);
    return true;
}

static const struct model_host *warmest_neighbour(const struct model *m, const struct model_host *h)
{
    const struct model_host *warmest = NULL;
    milli least = (milli)WARM_NEIGHBOUR_CELSIUS * 1000;
    for (const struct model_host *other = m->hosts; other < m->hosts + m->n_hosts; other++)
        if (h->failure_domain != NULL && other->failure_domain == h->failure_domain && other != h &&
            other->cpu_celsius != QUANTITY_UNKNOWN && other->cpu_celsius >= least) {
            warmest = other;
            least = other->cpu_celsius;
        }
    return warmest;
}

/* The balance policy lowers its memory limit for all destinations if any host is short of memory.
 * Policies must therefore see the hosts with the highest memory use and pressure. */
static void add_hosts_short_of_memory(json_t *names, const struct model *m)
{
    const struct model_host *fullest = NULL, *most_pressed = NULL;
    int64_t use = SHORT_MEMORY_USE;
    milli pressure = (milli)SHORT_MEMORY_PRESSURE * 1000;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->state != HOST_UP)
            continue;
        if (h->used_mib > 0 && h->total_mib > 0 &&
            sat_mul(h->used_mib, 100) / h->total_mib >= use) {
            use = sat_mul(h->used_mib, 100) / h->total_mib;
            fullest = h;
        }
        if (h->pressure_memory != QUANTITY_UNKNOWN && h->pressure_memory >= pressure) {
            pressure = h->pressure_memory;
            most_pressed = h;
        }
    }
    if (fullest != NULL)
        json_array_append_new(names, json_string(fullest->name));
    if (most_pressed != NULL)
        json_array_append_new(names, json_string(most_pressed->name));
}

static bool is_in_racks(const struct shortlist *s, const struct model_host *h)
{
    return h->failure_domain != NULL && json_object_get(s->racks, h->failure_domain) != NULL;
}

static void add_rack(struct shortlist *s, const struct model *m, int host)
{
    if (host != MODEL_NONE && m->hosts[host].failure_domain != NULL)
        json_object_set_new(s->racks, m->hosts[host].failure_domain, json_true());
}

/* Adds the racks of the list's hosts and of the VM that the request names. Returns false if these
 * racks have too many hosts. */
static bool add_racks(struct shortlist *s, const struct place_job *job)
{
    const struct model *m = job->base;
    int n = 0;
    if (s->racks == NULL)
        s->racks = json_object();
    JSON_EACH (host, s->hosts)
        add_rack(s, m, model_find_host(m, json_string_value(host)));
    if (job->like != MODEL_NONE)
        add_rack(s, m, m->vms[job->like].host);
    for (int h = 0; h < m->n_hosts; h++)
        n += is_in_racks(s, &m->hosts[h]);
    return n <= m->n_hosts / SHARE_MAX;
}

json_t *shortlist_context(const struct shortlist *s, const struct place_job *job)
{
    const struct model *m = job->base;
    json_t *names = json_copy(s->hosts);
    if (job->like != MODEL_NONE)
        json_array_append_new(names, json_string(m->hosts[m->vms[job->like].host].name));
    JSON_EACH (host, s->hosts) {
        int h = model_find_host(m, json_string_value(host));
        const struct model_host *warm = h != MODEL_NONE ? warmest_neighbour(m, &m->hosts[h]) : NULL;
        if (warm != NULL)
            json_array_append_new(names, json_string(warm->name));
    }
    add_hosts_short_of_memory(names, m);
    for (int h = 0; s->racks != NULL && h < m->n_hosts; h++)
        if (is_in_racks(s, &m->hosts[h]))
            json_array_append_new(names, json_string(m->hosts[h].name));
    return names;
}

/* A script may take any host of the ranking, so the ranking has no host that a guard might reject.
 */
static void keep_judged(json_t *ranking, const json_t *judged)
{
    for (size_t i = json_array_size(ranking); i-- > 0;)
        if (!json_list_contains(judged, text_at(json_array_get(ranking, i), "host")))
            json_array_remove(ranking, i);
}

static enum shortlist_outcome extend(struct shortlist *s, const struct place_job *job,
                                     const json_t *answer)
{
    const json_t *chosen = json_object_get(answer, "hosts");
    size_t before = json_array_size(s->hosts), size = before * GROWTH;
    if (size > (size_t)job->base->n_hosts / SHARE_MAX)
        return SHORTLIST_TOO_SHORT;
    JSON_EACH (item, chosen)
        add_once(s->hosts, item);
    add_samples(s, size - before);
    if (s->racks != NULL && !add_racks(s, job))
        return SHORTLIST_TOO_SHORT;
    return json_array_size(s->hosts) > before ? SHORTLIST_EXTENDED : SHORTLIST_TOO_SHORT;
}

enum shortlist_outcome shortlist_decide(struct shortlist *s, struct place_job *job,
                                        const json_t *notes, json_t **ret)
{
    const json_t *terms = json_object_get(notes, "terms");
    const json_t *judged = json_object_get(terms, "hosts");
    bool guarded = json_path_is_true(notes, "guarded");
    /* A guard judges each VM of a group with the earlier ones in place. */
    if (!json_is_array(judged) || (guarded && s->n_vms > 1))
        return SHORTLIST_TOO_SHORT;
    if (json_path_is_true(notes, "needs_racks") && s->racks == NULL)
        return add_racks(s, job) ? SHORTLIST_EXTENDED : SHORTLIST_TOO_SHORT;
    if (!json_is_false(json_object_get(notes, "needs_cluster")))
        return SHORTLIST_TOO_SHORT;
    json_t *traits = json_object_get(terms, "traits");
    if (!json_equal(traits, s->traits)) {
        size_t before = json_array_size(s->hosts);
        json_decref(s->traits);
        s->traits = json_incref(traits);
        if (!add_classes(s, job->base) && json_object_get(terms, "preferences") != NULL)
            return SHORTLIST_TOO_SHORT;
        if (json_array_size(s->hosts) > before)
            return s->racks == NULL || add_racks(s, job) ? SHORTLIST_EXTENDED : SHORTLIST_TOO_SHORT;
    }
    _cleanup_json_ json_t *answer = place_run(job, &(struct place_policies){.terms = terms});
    JSON_EACH (item, json_object_get(answer, "hosts"))
        if (!json_list_contains(judged, json_string_value(item)))
            return extend(s, job, answer);
    if (guarded)
        keep_judged(json_object_get(answer, "ranking"), judged);
    *ret = TAKE_PTR(answer);
    return SHORTLIST_DECIDED;
}
