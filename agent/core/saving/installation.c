#include "agent/core/saving/installation.h"

#include <math.h>

#include "agent/core/voters/voters.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/spare_order.h"
#include "planner/core/standby_bound.h"
#include "proto/base/util.h"

#define CHANGES_MAX (4 * VOTERS_MAX)

struct model installed_draft(const struct model *m)
{
    struct model draft = *m;
    draft.hosts = m->n_hosts > 0 ? xmemdup(m->hosts, (size_t)m->n_hosts * sizeof *m->hosts) : NULL;
    return draft;
}

void installed_draft_done(struct model *draft)
{
    free(draft->hosts);
}

int installed_count_voters(const struct model *m)
{
    int n = 0;
    for (int h = 0; h < m->n_hosts; h++)
        n += m->hosts[h].voter == TRI_YES;
    return n;
}

bool installed_lacks_drivers(const struct model *m)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_UP && h->standby_allowed == TRI_UNKNOWN)
            return true;
    return false;
}

bool installed_host_may_sleep(const struct model_host *h)
{
    struct model_host ready = *h;
    ready.voter = TRI_NO;
    ready.can_wake = TRI_YES;
    return standby_find_obstacle(&ready) == STANDBY_POSSIBLE;
}

/* Without any BMC in the snapshot, all hosts are assumed to get them. */
static bool knows_bmc_holders(const struct model *m)
{
    return FIND_BY_VALUE(m->hosts, m->n_hosts, stores_bmcs, TRI_YES) != NULL;
}

static double get_awake_cost(const struct model *m, const struct model_host *h)
{
    if (sleeping_reserve_host_has_pinned_vm(m, (int)(h - m->hosts), NULL))
        return 0;
    /* A host that a user has chosen to sleep gets a vote last. */
    return spare_order_host_is_chosen(h) ? HUGE_VAL : sleeping_reserve_get_idle_cost(h);
}

static struct voters_host describe_host(const struct model *m, const struct model_host *h)
{
    /* A hold or a package update ends, so it must not attract a vote. If a tested host gets a
     * lasting duty, the leader gives it the vote anyway. */
    bool is_only_busy = h->can_wake == TRI_YES && h->stays_awake != NULL;
    return (struct voters_host){.name = h->name,
                                .site = h->site,
                                .domain = h->failure_domain,
                                .votes = h->voter == TRI_YES,
                                .there = true,
                                .fit = h->state == HOST_UP,
                                .may_sleep = is_only_busy || installed_host_may_sleep(h),
                                .awake_cost = get_awake_cost(m, h)};
}

bool installed_choice_of_voters_matters(const struct model *m)
{
    if (m->n_hosts == 0)
        return false;
    struct voters_host best = describe_host(m, m->hosts), worst = best;
    for (int i = 1; i < m->n_hosts; i++) {
        struct voters_host h = describe_host(m, &m->hosts[i]);
        if (voters_is_cheaper(&h, &best))
            best = h;
        if (voters_is_cheaper(&worst, &h))
            worst = h;
    }
    return voters_is_cheaper(&best, &worst);
}

static void choose_first_voter(struct voters_host *hosts, size_t n)
{
    struct voters_host *best = NULL;
    for (struct voters_host *h = hosts; h < hosts + n; h++) {
        if (h->votes)
            return;
        if (h->fit && (best == NULL || voters_is_cheaper(h, best)))
            best = h;
    }
    if (best != NULL)
        best->votes = true;
}

static void choose_voters(struct model *m, int wanted, int witnesses)
{
    const struct voters_conf conf = {.wanted = (unsigned)wanted};
    const struct voters_host witness = {.name = "", .votes = true, .there = true, .witness = true};
    size_t n = (size_t)m->n_hosts + (size_t)witnesses;
    _cleanup_(freep) struct voters_host *hosts = xcalloc(n + 1, sizeof *hosts);
    struct voters_change change;
    for (size_t i = 0; i < n; i++)
        hosts[i] = i < (size_t)m->n_hosts ? describe_host(m, &m->hosts[i]) : witness;
    bool knows_holders = knows_bmc_holders(m);
    for (int h = 0; h < m->n_hosts; h++)
        hosts[h].lacks_bmcs = knows_holders && m->hosts[h].stores_bmcs != TRI_YES;
    choose_first_voter(hosts, n);
    for (int round = 0; round < CHANGES_MAX && voters_choose(&conf, hosts, n, &change); round++)
        for (struct voters_host *h = hosts; h < hosts + n; h++)
            if (h->name == change.add || h->name == change.remove)
                h->votes = h->name == change.add;
    for (int h = 0; h < m->n_hosts; h++)
        m->hosts[h].voter = hosts[h].votes ? TRI_YES : TRI_NO;
}

static void assume_reserve(struct model *m, int n_voters)
{
    for (struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        h->spare_voter = false;
        if (sleeping_reserve_is_on(m) && n_voters < SLEEPING_RESERVE_VOTERS)
            h->reserve_obstacle = SLEEPING_RESERVE_FEW_VOTERS;
    }
    int spare = sleeping_reserve_find_spare_voter(m);
    if (spare != MODEL_NONE)
        m->hosts[spare].spare_voter = true;
}

void installed_assume(struct model *m, const struct installation *how)
{
    bool adds_witness = how->adds_witness && how->reserve_sleeps && m->n_hosts == 2;
    m->limits.reserve = how->reserve_sleeps ? SLEEPING_RESERVE_VALUE : NULL;
    if (how->copies_disks)
        m->storage_local = STORAGE_LOCAL_POWER;
    for (struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        /* Whether a voter may sleep is decided again below, as for a running one. */
        if (h->voter == TRI_YES && h->state == HOST_STANDBY)
            h->state = HOST_UP;
        if (how->adds_bmcs && h->standby_allowed == TRI_UNKNOWN)
            h->standby_allowed = TRI_YES;
        bool is_tested = h->can_wake == TRI_UNKNOWN || how->repeats_tests;
        if (is_tested && installed_host_may_sleep(h))
            h->can_wake = TRI_YES;
        if (adds_witness)
            h->reserve_obstacle = NULL;
    }
    int n_hosts = installed_count_voters(m), witnesses = how->witnesses, wanted = how->voters;
    /* The number of voters is odd, and a snapshot does not list a witness. */
    bool hides_witness = wanted == 0 && n_hosts > 0 && n_hosts % 2 == 0;
    if (witnesses == 0 && (adds_witness || hides_witness))
        witnesses = 1;
    if (wanted == 0)
        wanted = n_hosts > 0 && !adds_witness ? n_hosts + witnesses : INSTALLED_VOTERS;
    choose_voters(m, wanted, witnesses);
    assume_reserve(m, installed_count_voters(m) + witnesses);
}

json_t *installed_describe(const struct model *m, const struct installation *how)
{
    _cleanup_(installed_draft_done) struct model after = installed_draft(m);
    json_t *hosts = json_object();
    installed_assume(&after, how);
    for (const struct model_host *h = after.hosts; h < after.hosts + after.n_hosts; h++)
        json_object_set_new(hosts, h->name,
                            json_pack("{s:s, s:b, s:{s:b, s:b, s:s*}}", "state",
                                      host_state_name(h->state), "voter", h->voter == TRI_YES,
                                      "power", "can_wake", h->can_wake == TRI_YES,
                                      "standby_allowed", h->standby_allowed == TRI_YES,
                                      "reserve_obstacle", h->reserve_obstacle));
    return json_pack("{s:s*, s:s*, s:o}", "storage_local",
                     storage_local_disk_rule_to_string(after.storage_local), "reserve",
                     after.limits.reserve, "hosts", hosts);
}

json_t *installed_list_new_voters(const struct model *m, const struct installation *how)
{
    json_t *names = json_array();
    if (!installed_choice_of_voters_matters(m))
        return names;
    _cleanup_(installed_draft_done) struct model after = installed_draft(m);
    installed_assume(&after, how);
    bool has_changed = false;
    for (int h = 0; h < m->n_hosts; h++) {
        if (after.hosts[h].voter == TRI_YES)
            json_array_append_new(names, json_string(after.hosts[h].name));
        if ((after.hosts[h].voter == TRI_YES) != (m->hosts[h].voter == TRI_YES))
            has_changed = true;
    }
    if (!has_changed)
        json_array_clear(names);
    return names;
}
