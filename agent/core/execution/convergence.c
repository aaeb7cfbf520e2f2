#include "agent/core/execution/convergence.h"

#include <stdio.h>

#include "proto/base/util.h"

#define FIRST_SHARE 8       /* the first step allows this part of the limit ... */
#define FIRST_LEAST 50      /* ... but not less ms: QEMU's own switch takes as long */
#define STEP_EVERY 3000     /* ms that a step gets to show that it is enough */
#define SETTLE_ITERATIONS 2 /* of the first one, all memory, nothing is to be learnt */
#define STALL 30000         /* ms without a byte: the other end is gone, and TCP has not said so */
/* Busy storage can pause a disk copy. The more work an abort would discard, the longer it waits. */
#define DISK_STALL_SHARE 10
#define DISK_STALL_MAX 300000
#define HOPELESS 60000 /* ms that a migration which cannot end is watched before it is given up */
#define MOMENT_PATIENCE 10000 /* ms that a good moment to switch is waited for */
#define LIVELY 3000           /* ms: bytes that moved so lately move still */
#define RETURNS 15000 /* ms from the job's end until the hypervisor's call must have returned */

void convergence_init(struct convergence *l, uint32_t limit_ms, const struct migration_choice *how,
                      msec deadline)
{
    uint32_t limit = limit_ms > 0 ? MIN(limit_ms, MIGRATION_PAUSE_MAX_MS) : CONVERGENCE_LIMIT_MS;
    *l = (struct convergence){.limit_ms = limit,
                              .downtime_ms = MIN(limit, MAX(limit / FIRST_SHARE, FIRST_LEAST)),
                              .throttles = how->auto_converge,
                              .mode = how->mode,
                              .deadline = deadline,
                              .strict = deadline != 0 && how->deadline_s > 0};
}

/* In which so much could be sent; 0 where the rate is not known. */
static uint32_t time_for(uint64_t mib, const struct hv_progress *p)
{
    if (p->bandwidth_milli_mib_s == 0)
        return 0;
    int64_t ms =
        sat_mul((int64_t)MIN(mib, (uint64_t)INT32_MAX), 1000000) / p->bandwidth_milli_mib_s;
    return (uint32_t)MAX(MIN(ms, (int64_t)UINT32_MAX), (int64_t)1);
}

static bool stalls(struct convergence *l, const struct hv_progress *p, msec now)
{
    if (l->moved == 0 || p->transferred_mib != l->transferred) {
        l->moved = now;
        l->transferred = p->transferred_mib;
    }
    msec limit = STALL;
    if (p->iteration == 0 && !l->switched)
        limit = MAX(limit, (msec)MIN(p->elapsed_ms / DISK_STALL_SHARE, (uint64_t)DISK_STALL_MAX));
    return now - l->moved >= limit;
}

/* It is dirtied as fast as it is sent: more rounds bring it no nearer to its end. */
static bool diverges(const struct hv_progress *p)
{
    return p->iteration > SETTLE_ITERATIONS && p->bandwidth_milli_mib_s > 0 &&
           (uint64_t)p->dirty_milli_mib_s * 10 >= (uint64_t)p->bandwidth_milli_mib_s * 9;
}

/* The least step that would end it now, or the next one: twice as much. */
static uint32_t next_step(const struct convergence *l)
{
    uint32_t twice = (uint32_t)MIN((uint64_t)l->downtime_ms * 2, (uint64_t)l->limit_ms);
    return MIN(MAX(twice, l->needed_ms <= l->limit_ms ? l->needed_ms : 0), l->limit_ms);
}

static enum convergence_advice look_hopeless(struct convergence *l, const struct hv_progress *p,
                                             msec now, struct err *err)
{
    bool none_left = l->downtime_ms >= l->limit_ms && l->needed_ms > l->limit_ms;
    if (l->throttles || !none_left || !diverges(p)) {
        l->hopeless = 0;
        return CONVERGENCE_GO_ON;
    }
    if (l->hopeless == 0)
        l->hopeless = now;
    if (now - l->hopeless < HOPELESS)
        return CONVERGENCE_GO_ON;
    err_set(err, ERR_TIMEOUT,
            "the migration does not converge: the dirty rate is %u MiB/s and the transfer rate %u "
            "MiB/s, so it needs %u ms of downtime, but %u ms are allowed; allow auto-converge or a "
            "longer downtime",
            p->dirty_milli_mib_s / 1000, p->bandwidth_milli_mib_s / 1000, l->needed_ms,
            l->limit_ms);
    return CONVERGENCE_ABORT;
}

static void note_round(struct convergence *l, const struct hv_progress *p, msec now)
{
    if (l->round_since != 0 && p->iteration == l->iteration)
        return;
    l->iteration = p->iteration;
    l->round_mib = p->remaining_mib;
    l->round_since = now;
}

/* Bytes move, and most of the round is over: little is left for the guest to wait for. It is not
 * waited for longer than so: where QEMU slows the guest down (10.0), it begins a round every 5 s.
 */
static bool good_moment(const struct convergence *l, const struct hv_progress *p, msec now)
{
    return now - l->moved <= LIVELY &&
           (p->remaining_mib <= l->round_mib / 2 || now - l->round_since >= MOMENT_PATIENCE ||
            now - l->wanted >= MOMENT_PATIENCE);
}

/* Another round like this one would leave no time to end it otherwise. */
static bool is_late(const struct convergence *l, const struct hv_progress *p, msec now)
{
    msec round = time_for(MAX(l->round_mib, p->remaining_mib), p);
    return l->deadline != 0 && now + round + STEP_EVERY >= l->deadline;
}

/* Shall it be switched to post-copy? Nothing ends it then but its end: not where that would come
 * after a deadline that people gave. */
static bool wants_switch(struct convergence *l, const struct hv_progress *p, msec now)
{
    if (!migrate_is_postcopy(l->mode) || p->iteration < SETTLE_ITERATIONS ||
        (l->strict && now + l->needed_ms >= l->deadline))
        return false;
    if (l->mode == MIGRATE_POSTCOPY_AFTER_PRECOPY || is_late(l, p, now))
        return now - l->moved <= LIVELY;
    bool tried = l->stepped != 0 && now - l->stepped >= STEP_EVERY;
    if (!tried || l->needed_ms <= l->limit_ms) {
        l->wanted = 0;
        return false;
    }
    l->wanted = l->wanted != 0 ? l->wanted : now;
    return good_moment(l, p, now);
}

/* There was a job and there is none, while whoever was called for it has not come back: QEMU may
 * hang in a connection that is gone, and libvirt waits for it. */
static enum convergence_advice look_ended(struct convergence *l, msec now, struct err *err)
{
    if (l->looked == 0 || l->switched)
        return CONVERGENCE_GO_ON;
    if (l->ended == 0)
        l->ended = now;
    if (now - l->ended < RETURNS)
        return CONVERGENCE_GO_ON;
    err_set(err, ERR_CONFLICT,
            "libvirt aborted the migration but has not released the VM, which is still running; "
            "restart libvirtd on the source, and restart the VM if it still cannot be migrated");
    return CONVERGENCE_OVER;
}

static enum convergence_advice allow(struct convergence *l, uint32_t downtime_ms, msec now)
{
    l->downtime_ms = downtime_ms;
    l->stepped = now;
    return CONVERGENCE_ALLOW;
}

enum convergence_advice convergence_look(struct convergence *l, const struct hv_progress *p,
                                         msec now, struct err *err)
{
    if (!p->running)
        return look_ended(l, now, err);
    l->ended = 0;
    if (p->total_mib == 0)
        return CONVERGENCE_GO_ON;
    l->looked = now;
    l->switched = l->switched || p->postcopy;
    if (l->switched) /* there is no way back, only another connection */
        return stalls(l, p, now) ? CONVERGENCE_BREAK : CONVERGENCE_GO_ON;
    l->needed_ms = time_for(p->remaining_mib, p);
    note_round(l, p, now);
    /* The disks that report progress are complete, and QEMU is still zeroing the target of another
     * one. time_limit.c bounds that phase. */
    if (p->iteration == 0 && p->remaining_mib == 0)
        l->moved = now;
    if (stalls(l, p, now)) {
        err_set(err, ERR_UNAVAILABLE, "no data was sent for %d s; the destination is unreachable",
                (int)((now - l->moved) / 1000));
        return CONVERGENCE_ABORT;
    }
    if (p->iteration < SETTLE_ITERATIONS)
        return CONVERGENCE_GO_ON;
    if (l->stepped == 0)
        l->stepped = now; /* the first step counts from the second round on */
    bool step_left = l->downtime_ms < l->limit_ms && l->needed_ms > l->downtime_ms;
    if (step_left && is_late(l, p, now)) /* all that is allowed, and at once */
        return allow(l, l->limit_ms, now);
    if (wants_switch(l, p, now))
        return CONVERGENCE_POSTCOPY;
    if (step_left && now - l->stepped >= STEP_EVERY)
        return allow(l, next_step(l), now);
    return look_hopeless(l, p, now, err);
}

void convergence_phase(const struct convergence *l, char *ret, size_t size)
{
    if (l->mode == MIGRATE_OFFLINE)
        snprintf(ret, size, "offline");
    else if (l->switched)
        snprintf(ret, size, "post-copy, running on the destination");
    else if (l->hopeless != 0)
        snprintf(ret, size, "pre-copy, does not converge");
    else
        snprintf(ret, size, "pre-copy, downtime up to %u ms", l->downtime_ms);
}
