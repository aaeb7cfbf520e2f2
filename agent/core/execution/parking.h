/* parking.h - this host's part in a shutdown and start of the whole cluster (state/cluster.h).
 * Pure. The host acts only on a command whose signature it has verified itself. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_PARKING_H
#define SKEIN_AGENT_CORE_EXECUTION_PARKING_H

#include "agent/core/inventory/reporter.h"

/* Concurrent requests to shut down. A request to a guest agent occupies one of libvirtd's 20
 * workers for up to a second. */
#define PARKING_SHUTDOWNS_MAX 16

/* A running job that starts or stops a VM, or powers the host off. */
struct parking_job {
    uint64_t token;
    char uuid[UUID_SIZE], vm[HV_NAME_MAX];
};

/* This host's progress in a cluster shutdown or start. Initialise it with zeros. */
struct parking {
    uint64_t index;      /* log index of the command being executed; 0: none */
    bool is_signed;      /* this host has verified the command's signature */
    bool powers_off;     /* the command requests a power-off that has not been issued yet */
    msec power_off_mono; /* when to power off; 0: the cluster is not down yet */
    struct parking_job jobs[PARKING_SHUTDOWNS_MAX + 1]; /* one more for the power-off */
    size_t n_jobs;
    json_t *next_attempt; /* owned; maps a VM's UUID to the monotonic time of its retry */
};

void parking_done(struct parking *p);
void parking_advance_cluster_shutdown(struct parking *p, struct step *s,
                                      const struct reporter *reporter);
/* Returns true while this host stops its VMs for a shutdown that it has verified. */
bool parking_is_stopping(const struct parking *p, const struct reporter *reporter);
bool parking_on_shutdown_job_result(struct parking *p, struct step *s,
                                    const struct hv_result *result); /* true if handled */

#endif
