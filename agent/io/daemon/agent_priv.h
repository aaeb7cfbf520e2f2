/* agent_priv.h - what the agent's rooms share: agent.c (opens and closes, time, the hypervisor's
 * answers), agent_effects.c (effects out), agent_peers.c (links and what comes over them),
 * agent_voters.c (the voters' agreement), agent_callers.c (the API), agent_issuer.c (hosts that
 * join), agent_trust.c (roots and certificates that change), agent_hosts.c (who there was before),
 * agent_roll.c (this host's turn in a roll).
 */
#ifndef SKEIN_AGENT_IO_DAEMON_AGENT_PRIV_H
#define SKEIN_AGENT_IO_DAEMON_AGENT_PRIV_H

#include <uv.h>

#include "agent/core/base/pace.h"
#include "agent/core/base/task.h"
#include "agent/core/node.h"
#include "agent/core/orders/leftover_release.h"
#include "agent/io/base/loop_meter.h"
#include "agent/io/daemon/agent.h"
#include "agent/io/effects/task_policy.h"
#include "agent/io/hostd/client.h"
#include "proto/skein.pb-c.h"

struct agent {
    const struct config *config;    /* as in the file */
    const struct config *effective; /* with the cluster settings for notices, reports and issuers */
    uv_loop_t loop;
    struct loop_meter meter;
    uv_timer_t tick, trim, left;
    msec began, tick_at; /* clock_since_power(): the first tick; the next one, 0: none is set */
    msec resign_by;      /* uv_now(): told to stop, it waits until then for another planner */
    uv_signal_t signals[5];
    uint64_t incarnation;
    char *store_path;

    struct trust_store *trust;
    struct node_conf *node_conf;
    struct store *store;           /* of what this host does */
    struct store *consensus_store; /* of what the voters agree on */
    struct node *node;
    struct performer *performer;
    struct voter_groups *council;
    struct jobs *jobs;
    struct mesh *mesh;
    struct evaluator *evaluator;
    struct child_tasks *children; /* NULL once the agent is stopping */
    struct task_runner task_runner;
    struct task_policy task_policy;
    struct recorder *recorder;
    struct http *http;
    struct console *console;
    struct agent_places *places;
    struct agent_archive *archive;
    struct doctor *doctor;
    struct gate_socket *gate_socket; /* NULL: it could not be opened */
    struct agent_audit *audit;
    bool in_roots_request, files_changed; /* the next tick loads the changed certificates */
    uint64_t roster_followed; /* the newest roster version that the audit log mentions */
    struct agent_settings *settings;
    struct agent_checks *checks;
    struct exporter *exporter; /* NULL: nobody is sent reports */
    struct notifier *notifier; /* NULL: nobody is sent notices */
    struct renewer *renewer;   /* NULL: this host does not renew by itself */
    struct issuer *issuer;     /* NULL: this host issues no certificates */

    struct {
        bool is_open;
        struct revoker *revoker;     /* NULL: no hypervisor that reads lists */
        char complaint[ERR_MSG_MAX]; /* of the hypervisor, as it was logged last */
        char refusal[ERR_MSG_MAX];   /* of other hosts' roots, likewise */
        struct pace refusals;
        char *saved_withdrawn; /* owned; the text of withdrawn.json */
        json_t *removals;      /* owned; see agent/io/certificates/local_removals.h */
        uint64_t told_agreed;  /* the digest that all peers were last told as agreed */
    } roots;

    struct {
        struct roll_look *examined; /* waits for the hypervisor's findings; owned */
        struct background *thread;
    } roll;

    struct {
        uint64_t token; /* of the call that waits for the deletion; 0: none */
        struct leftover_release command;
        unsigned observations_left; /* until the answer, once the file is deleted; otherwise 0 */
    } release;

    struct {
        bool is_marked;     /* the membership marker file exists */
        msec due;           /* mono */
        struct err failure; /* of the last attempt */
    } backups;

    struct forwarded_call {
        uint64_t token; /* 0: answered */
        uint64_t id;    /* of the other agent's request */
        char host[HV_NAME_MAX];
    } forwarded[32]; /* the newest requests of other agents */

    uint64_t n_forwarded;

    msec refused_at;  /* mono: when a stranger was last logged */
    unsigned refused; /* not logged since */
    msec dropped_at;  /* mono: when a member's frame was last logged that makes no sense */
    unsigned dropped; /* not logged since */
    bool leaving, stopping;
    enum cluster_version version_of_links; /* see agent_close_outdated_links() */
    int64_t week_seen;                     /* of node_week() */
    char hosts_kept[HASH_HEX_SIZE];        /* digest of what was written last */
    bool abandons;    /* a migration's call goes on in libvirt while this process ends */
    struct err fatal; /* why it cannot go on; ERR_OK: it was told to stop */
};

struct moment agent_now(void);
void agent_step(struct agent *a, const struct event *event); /* nothing when it stops */
/* It cannot go on. */
void agent_fail(struct agent *a, const struct err *err, const char *what);
void agent_store_failed(void *arg, const struct err *err);

/* Each opens its own part, after those that it uses. */
void agent_open_tasks(struct agent *a); /* in agent_tasks.c */
void agent_open_performer(struct agent *a);
int agent_open_mesh(struct agent *a, struct err *err);
/* Closes the links that the handshake would refuse now that the cluster version has risen. */
void agent_close_outdated_links(struct agent *a);
int agent_open_http(struct agent *a, struct err *err);
int agent_open_council(struct agent *a, struct err *err);

/* Writes a record to this host's audit log. fmt and its arguments are as for json_pack(). */
void agent_record(struct agent *a, const char *event, const char *fmt, ...);
/* Proposes a Raft log entry without waiting for the outcome. arg is the agent. */
void agent_propose_raft_entry(void *arg, const uint8_t *entry, size_t len);

/* Before the doors are opened, where the configuration wants it. */
int agent_open_issuer(struct agent *a, struct err *err);
/* True: it was an answer for the issuer. */
bool agent_issuer_answered(struct agent *a, uint64_t token, unsigned status, const void *body,
                           size_t len);
void agent_host_asks(void *arg, uint64_t token, void *session, const char *network,
                     const Skein__ApiCall *call);

/* True if the frame is a forwarded request for this host's shell; the answer follows. */
bool agent_forwarded_frame(struct agent *a, const char *host, const Skein__Frame *frame);
void agent_forwarded_answer(void *arg, uint64_t token, unsigned status, const void *body,
                            size_t len);
/* Handles GET /v1/snapshots/DIGEST and replies later. Returns false for any other call. */
bool agent_handle_get_snapshot_request(struct agent *a, uint64_t token, const Skein__ApiCall *call);
struct doctor_conf agent_doctor_conf(const struct agent *a);

/* The performer's hand; and true: the result was for it. */
void agent_roll_asked(struct agent *a, const char *asker, const struct roll_task *task,
                      const void *ask, size_t len);
bool agent_roll_examined(struct agent *a, const struct hv_result *result);
void agent_roll_stop(struct agent *a);

/* At the start; and every now and then. */
void agent_recall_hosts(struct agent *a);
void agent_keep_hosts(struct agent *a);
/* Runs the periodic housekeeping early, so that a revoked host is forgotten within seconds. */
void agent_tidy_soon(struct agent *a);

/* Opens the exporter, the notifier and the renewer, if they are configured and not open. */
int agent_open_senders(struct agent *a, struct err *err);

/* agent_settings.c: this host's copy of the cluster settings. */
void agent_open_settings(struct agent *a);
void agent_settings_applied(struct agent *a); /* the replicated state may have changed */
void agent_settings_received(struct agent *a, const Skein__Settings *part);
void agent_settings_store_again(struct agent *a); /* if a copy could not be written; call often */
void agent_settings_report(const struct agent *a, Skein__HostChecks *checks);
bool agent_settings_call(struct agent *a, uint64_t token, const Skein__ApiCall *call);
void agent_stop_settings(struct agent *a);
void agent_free_settings(struct agent *a);

/* agent_leftovers.c: deletes the files that users release. True: the call or result was for it. */
bool agent_leftovers_call(struct agent *a, uint64_t token, const Skein__ApiCall *call);
bool agent_leftovers_result(struct agent *a, const struct hv_result *result);
/* Call this after the core has passed an observation on to the leader. */
void agent_leftovers_observed(struct agent *a, const struct hv_result *result);

/* agent_checks.c: the problems that this host reports to the leader. */
struct api_client;
void agent_open_checks(struct agent *a);
void agent_start_checks(struct agent *a);
void agent_checks_again(struct agent *a); /* certificates or settings have changed */
void agent_checks_user(const struct agent *a, const struct api_client *user);
void agent_stop_checks(struct agent *a);
void agent_free_checks(struct agent *a);

/* With the certificate that its directory holds now. */
int agent_renew_http(struct agent *a, struct err *err);

void agent_open_roots(struct agent *a);
/* Others' files were followed: who reads them has to read them again. */
void agent_reload_after_root_ca_change(struct agent *a);
/* Passes this host's current trust settings to its hypervisor. */
void agent_pass_trust_settings_to_hypervisor(struct agent *a);
int agent_open_renewer(struct agent *a, struct err *err);
/* The host says so when one of its certificates ends soon. */
void agent_watch_certificates(struct agent *a);
/* The files of tls.directory are new. */
void agent_read_again(struct agent *a);
/* True: the call brought roots, and is answered. */
bool agent_admits_roots(void *arg, void *session, const char *method, const char *path);
void agent_use_changed_files(struct agent *a);
bool agent_roots_call(struct agent *a, uint64_t token, const Skein__ApiCall *call);

/* agent_sites.c */
void agent_report_round_trips(const struct agent *a, const Skein__HostChecks *previous,
                              Skein__HostChecks *checks);

#endif
