/* cluster_version.h - replicated states of a given cluster version, for fixtures. */
#ifndef SKEIN_TESTS_LIB_CLUSTER_VERSION_H
#define SKEIN_TESTS_LIB_CLUSTER_VERSION_H

#include "agent/core/state/state_priv.h"

/* Puts a state at either version, without a log entry. Entries that a test then applies to a state
 * of CLUSTER_VERSION_0_7 follow the rules of 0.7.0 only if they have its marks (entry_set_marks()).
 */
static inline void test_set_cluster_version(struct state *st, enum cluster_version version)
{
    st->version = version;
    st->has_large_tables = st->records_stopped_vms = true;
}

/* Makes the state apply entries without marks as the oldest releases did. */
static inline void test_replay_old_log(struct state *st)
{
    st->version = CLUSTER_VERSION_0_7;
    st->has_large_tables = st->records_stopped_vms = false;
}

/* Returns an empty state that applies today's rules. In contrast, state_new() returns the state
 * before the first entry of any release's log. */
static inline struct state *test_state_new(const struct node_conf *conf)
{
    struct state *st = state_new(conf);
    test_set_cluster_version(st, CLUSTER_VERSION_NEWEST);
    return st;
}

#endif
