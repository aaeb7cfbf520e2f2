/* trace.h - what a fleet's VMs asked for over time, to run policies over again (skein policy
 * backtest). Pure: whoever reads the files hands their texts in.
 *
 * The sources: imports (import.h), recorded snapshots (skein.snapshot/1, one after the other), and
 * the CPU traces of PlanetLab with the hosts of CloudSim's power model (Beloglazov and Buyya, CCPE
 * 24(13), 2012; CloudSim 3.0.3), on which published consolidation heuristics are compared. There, a
 * core is 1,000 MIPS, and 500 with CloudSim's own accounting. */
#ifndef SKEIN_PLANNER_TRACE_TRACE_H
#define SKEIN_PLANNER_TRACE_TRACE_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

struct trace {
    json_t *base; /* the fleet at the start, skein.snapshot/1; owned */
    int n_hosts, n_vms, n_samples;
    msec *at;          /* [n_samples] wall clock, ascending; a sample holds until the next */
    milli *used;       /* [n_samples * n_vms] cores asked for; QUANTITY_UNKNOWN: not running */
    float *memory_mib; /* [n_samples * n_vms] in use, or 0 if unchanged; owned, or NULL */
    bool *is_gap;      /* [n_samples] nothing was measured, so it does not count; owned, or NULL */
    msec last;         /* how long the last sample holds */
    /* [n_samples * n_hosts] how much warmer a watt makes the processor than at the start (1000: no
     * warmer): a fan that fails. NULL: never. Owned. */
    milli *warming;
    /* [n_samples * n_hosts] the enum host_state that an operator or a failure set, or HOST_UP.
     * NULL: the states of the first snapshot hold. Owned. */
    uint8_t *ordered;
    /* The external values, with one item for each sample (recorded.c), or NULL. Owned. */
    json_t *external;
    struct measured *measured;       /* see measured.h; owned, or NULL */
    struct labels *labels;           /* see labels.h; owned, or NULL */
    struct model_sequence *sequence; /* parses further snapshots; owned, or NULL */
    double *first_celsius_per_watt;  /* [n_hosts] while recorded snapshots are added; owned */
    bool empty_takes_off;            /* a host without VMs draws nothing and needs no waking */
    bool cloudsim;                   /* replays count as CloudSim does (replay_cloudsim.c) */
};

/* Returns the index into `used` and `memory_mib`. */
static inline size_t trace_cell(const struct trace *t, int sample, int vm)
{
    return (size_t)sample * (size_t)t->n_vms + (size_t)vm;
}

/* Returns true if this VM of a snapshot is running or paused. */
bool trace_vm_is_active(const json_t *vm);
/* Gives a trace evenly spaced samples, in which no VM runs yet. */
void trace_allocate_samples(struct trace *t, msec first, msec step, int n_samples);
/* Gives the VM the state and the load of the first snapshot in all samples. */
void trace_hold_load(struct trace *t, int vm);

/* ---- recorded */

/* Snapshots come in the order of their taken_at; a new VM starts when it first appears
 * (counted in *ret_added). Later snapshots give the measurements, the labels, the hosts that are
 * cordoned, draining, offline, in maintenance or in quarantine, and large changes of a host's
 * cooling. what names the text in messages. */
int trace_recorded_add(struct trace **t, const char *text, size_t len, const char *what,
                       int *ret_added, struct err *err);

/* Repeats the snapshot's load and host states in n_samples samples. */
int trace_constant(const char *snapshot, size_t len, int n_samples, msec interval,
                   struct trace **ret, struct err *err);

/* ---- PlanetLab */

#define PLANETLAB_SAMPLES 288 /* of five minutes */
#define PLANETLAB_HOSTS 800

/* Parses one VM's file of 288 CPU percentages. Returns 1 if more text follows. */
int planetlab_parse(const char *text, size_t len, const char *what, int ret[PLANETLAB_SAMPLES],
                    struct err *err);

/* percent[n_vms][PLANETLAB_SAMPLES], VMs in the byte order of their files' names. memory_counts:
 * with hosts large enough to hold the VMs' memory, which the published model does not look at. */
struct trace *trace_planetlab(const int (*percent)[PLANETLAB_SAMPLES], int n_vms, msec start,
                              bool memory_counts);

/* Where CloudSim creates each VM. */
enum cloudsim_start {
    CLOUDSIM_LEAST_WATTS, /* for its heuristics: where the power drawn is least above idle */
    CLOUDSIM_FIRST_FIT,   /* for its run without moves ("DVFS") */
};

/* The same day, to be counted as CloudSim 3.0.3 does. Fails where its hosts cannot hold the VMs. */
int trace_cloudsim(const int (*percent)[PLANETLAB_SAMPLES], int n_vms, msec start,
                   enum cloudsim_start where, struct trace **ret, struct err *err);

void trace_free(struct trace *t);
DEFINE_CLEANUP(struct trace, trace_free)

#endif
