/* electors.c - voters that are replaced: which group is the newest, which one each host knows, and
 * what agent/io/consensus/voter_groups.h promises about the way from one to the next. */
#include "tests/sim/sim.h"

static const struct voter_group *newest(const struct sim *s)
{
    return &s->witness_conf.group;
}

size_t electors_list(const struct sim *s, int ret[SIM_HOSTS_MAX])
{
    size_t n = 0;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->replaces ? group_find(newest(s), s->hosts[i].name) != NULL : i < s->n_voters)
            ret[n++] = i;
    return n;
}

bool electors_know(const struct sim *s, const struct sim_host *h)
{
    return !s->replaces || h->conf.group.number == newest(s)->number;
}

/* ---- what a host knows ---- */

/* Up to the group of this number. */
static void set_groups(const struct sim *s, struct sim_host *h, uint64_t number)
{
    Skein__VoterGroups *known = voter_history_copy(s->lineage);
    while (known->groups[known->n_groups - 1]->number > number)
        voter_history_drop(known);
    voter_history_free(h->lineage);
    h->conf.lineage = h->lineage = known;
    voter_history_newest(known, &h->conf.group);
    for (size_t i = 0; i < h->conf.group.n; i++)
        h->voter_names[i] = h->conf.group.voters[i].host;
    h->conf.voters = h->voter_names;
    h->conf.n_voters = h->conf.group.n;
    h->voter = h->conf.seated = group_find(&h->conf.group, h->name) != NULL;
    h->conf.vouched = true;
}

void electors_make(struct sim *s)
{
    struct err err = {0};
    struct voter_group first;
    if (group_first(s->voters, (size_t)s->n_voters, &first, &err) < 0)
        sim_fail(s, "%s", err.msg);
    for (size_t i = 0; i < first.n; i++)
        first.voters[i].store = 1 + (uint64_t)sim_host_index(s, first.voters[i].host);
    s->lineage = voter_history_new(&first);
    s->witness_conf.group = first;
    for (int i = 0; i < s->n_hosts; i++) {
        struct sim_host *h = &s->hosts[i];
        set_groups(s, h, 1);
        h->conf.store = 1 + (uint64_t)i;
        h->conf.voters_patience = 1500; /* crashes last seconds */
        h->own_capability.has_store = h->own_capability.has_vouches = 1;
        h->own_capability.vouches = 1;
        h->own_capability.store = h->conf.store;
    }
}

void electors_tell(struct sim *s, struct sim_host *h)
{
    if (s->replaces)
        agent_step(s, h, &(struct event){.kind = EVENT_VOTERS});
}

/* No entry is applied under another group than its own (agent/io/consensus/voter_groups.c). A voter
 * that has reached the end of its group begins with an image, and any other with the leader's. */
static void enter(struct sim *s, struct sim_host *h, uint64_t number, bool has_reached_end)
{
    SIM_TRACE(s, "%s: knows group %llu of voters", h->name, (unsigned long long)number);
    set_groups(s, h, number);
    if (h->voter && has_reached_end) {
        free(h->image);
        h->image = node_image(h->node, &h->image_len);
        h->image_at = h->applied;
    } else if (h->voter) {
        h->fresh = true;
        h->on_disk = h->applied = h->image_at = 0;
        free(TAKE_PTR(h->image));
    }
    if (h->told_leader >= 0)
        agreement_no_planner(s, h);
    electors_tell(s, h);
}

/* Its log has come to the end of its group. */
bool electors_ended(struct sim *s, struct sim_host *h)
{
    const struct voter_group *next = h->node != NULL ? state_next_group(node_state(h->node)) : NULL;
    if (!s->replaces || next == NULL)
        return false;
    enter(s, h, next->number, true);
    return true;
}

static bool was_one(const struct sim *s, const struct voter_group *g)
{
    struct voter_group other;
    struct err err;
    for (size_t i = 0; i < s->lineage->n_groups; i++)
        if (group_read(s->lineage->groups[i], &other, &err) >= 0 && group_same(&other, g))
            return true;
    return false;
}

/* What is vouched for is what was agreed on: the rest is not followed
 * (agent/core/voters/voter_history.h). */
void electors_follow(struct sim *s, struct sim_host *h, const struct effect *e)
{
    Skein__VoterGroups *said = NULL;
    struct voter_group g;
    struct err err = {0};
    if (voter_history_unpack(e->data, e->len, &said, &err) < 0) {
        sim_fail(s, "%s hands on voters that cannot be read: %s", h->name, err.msg);
        return;
    }
    voter_history_newest(said, &g);
    voter_history_free(said);
    if (g.number > h->conf.group.number && was_one(s, &g))
        enter(s, h, g.number, false);
}

/* ---- what is true ---- */

bool electors_committed(struct sim *s)
{
    const struct voter_group *next = state_next_group(s->witness);
    if (!s->replaces || next == NULL)
        return false;
    s->counts->replaced++;
    voter_history_add(s->lineage, next);
    voter_history_newest(s->lineage, &s->witness_conf.group);
    SIM_TRACE(s, "group %llu of voters: %s", (unsigned long long)next->number, next->reason);
    for (int i = 0; i < s->n_hosts; i++)
        witness_host(s, &s->hosts[i], group_find(newest(s), s->hosts[i].name) != NULL);
    return true;
}

bool electors_under_way(const struct sim *s)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = s->replaces ? electors_list(s, voters) : 0;
    for (size_t i = 0; i < n; i++)
        if (s->hosts[voters[i]].applied != s->agreement.n_log)
            return true;
    return false;
}

static const Skein__VoterGroup *after(const struct sim *s, const struct voter_group *g)
{
    for (size_t i = 0; i < s->lineage->n_groups; i++)
        if (s->lineage->groups[i]->number == g->number + 1)
            return s->lineage->groups[i];
    return NULL;
}

/* A voter that has the entry in its log hears from another that knows that it is committed. */
void electors_tick(struct sim *s)
{
    for (int i = 0; s->replaces && i < s->n_hosts; i++) {
        struct sim_host *h = &s->hosts[i];
        const Skein__VoterGroup *next = after(s, &h->conf.group);
        bool here =
            h->node != NULL && h->voter && !h->fresh && next != NULL && h->on_disk >= next->index;
        bool told = false;
        for (int k = 0; here && k < s->n_hosts; k++)
            told = told || (agent_reachable(s, k, i) &&
                            group_find(&h->conf.group, s->hosts[k].name) != NULL &&
                            s->hosts[k].conf.group.number > h->conf.group.number);
        if (told && sim_chance(s, 30000))
            agreement_catch_up(s, h, (size_t)next->index);
    }
}
