/* agent_archive.h - connects the archive of measurements and events (archive/) to the agent.
 *
 * Every voter keeps a copy. If there is only one voter, so does one other host. Each of these
 * keepers records the hosts itself, so a change of leader leaves no gap. Only the leader can record
 * VMs, alarms and the saving. The keepers merge their copies outside the Raft log. */
#ifndef SKEIN_AGENT_IO_DAEMON_ARCHIVE_AGENT_ARCHIVE_H
#define SKEIN_AGENT_IO_DAEMON_ARCHIVE_AGENT_ARCHIVE_H

#include "agent/io/archive/import.h"
#include "agent/io/archive/queries.h"
#include "agent/io/archive/queue.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/api/api_metrics.h"

/* All times are monotonic, unless stated otherwise. */
struct agent_archive {
    struct archive_queue *queue;
    uv_timer_t timer;
    char *state_dir;              /* owned, because jobs read it */
    struct archive_import import; /* only jobs use it */
    struct archive_collector collector;
    struct summary_settings settings;
    msec settings_version;
    char power_policy_digest[HASH_HEX_SIZE]; /* from which settings.night comes, or "" */
    struct err failure;                      /* of the last commit */
    json_t *alarms;                          /* for the next sample, or NULL */
    bool has_all_alarms;

    msec started_at, leader_since; /* leader_since is 0 on a follower */
    int64_t sampled_until;         /* seconds, on the clock of the measurements */
    msec commit_due, alarms_due, pull_due, day_due, notice_due, bound_due;

    milli standby_bound;
    msec bound_expires;
    json_t *origins;         /* see archive_sample; only the leader has them */
    double net_saved_joules; /* unlike the counter in `energy`, this can fall */
    struct energy_metrics energy;
    json_t *night_summary; /* that the receivers should get now, or NULL */
};

/* ---- agent_archive.c: recording ---- */

void agent_archive_open(struct agent *a);
void agent_archive_stop(struct agent *a);
void agent_archive_free(struct agent *a); /* after the loop has ended */
void agent_archive_report(const struct agent *a, Skein__HostChecks *checks);
/* Offers a policy's snapshot, from which the best possible saving is computed now and then. */
void agent_archive_offer_snapshot(struct agent *a, const char *text, size_t len);
/* Submits the new events of the replicated state. Returns false if some are still missing. */
bool agent_archive_collect_events(struct agent *a);
const struct summary_settings *agent_archive_get_settings(struct agent *a);
bool agent_archive_is_leader(const struct agent *a);

/* ---- agent_archive_sync.c: replication ---- */

bool agent_archive_is_keeper(const struct agent *a, const char *host);
void agent_archive_pull(struct agent *a);
void agent_archive_receive(struct agent *a, const char *host, const Skein__ArchiveSync *message);

/* ---- agent_archive_calls.c: queries ---- */

/* Returns true if this agent's archive answers the call. Otherwise the core relays it. */
bool agent_archive_accepts(struct agent *a, const Skein__ApiCall *call);
void agent_archive_answer(struct agent *a, uint64_t token, const Skein__ApiCall *call);
/* Runs a query for the agent itself, and replaces *result when it has succeeded. */
void agent_archive_refresh(struct agent *a, archive_query *query, const char *parameters,
                           json_t **result);

#endif
