/* execution/time_limit.c - how long an action's job may run (action.run_until_mono).
 *
 * A job first gets a multiple of its estimate. Each advance (headway.h) then extends the limit, so
 * only a job that has stalled or cannot converge times out. A user's deadline is never extended. */
#include "agent/core/execution/action.h"

#define ESTIMATE_MARGIN 4
/* Storage without an offload for zeroes has to write them. This allows for 50 MiB/s. */
#define ZEROING_MS_PER_MIB 20
/* A copy that has sent data this recently is too slow, and has not stalled. */
#define SENDING_MS 10000

static void set_limit(struct action *a, msec until)
{
    if (a->record->has_deadline_mono_ms)
        until = MIN(until, (msec)a->record->deadline_mono_ms);
    a->run_until_mono = until;
}

msec time_limit_for_estimate(const struct step *s, msec estimate_ms)
{
    return MAX(s->conf->action_timeout, sat_mul(ESTIMATE_MARGIN, estimate_ms));
}

void time_limit_start(struct action *a, const struct step *s)
{
    Skein__JournalRecord *r = a->record;
    if (a->move.how.deadline_s > 0) {
        /* The monotonic clock restarts at boot, so a stored deadline may be too far away. */
        msec latest = sat_add(s->now.mono, (msec)a->move.how.deadline_s * 1000);
        if (!r->has_deadline_mono_ms || (msec)r->deadline_mono_ms > latest)
            CODEC_SET(r, deadline_mono_ms, (uint64_t)latest);
    }
    set_limit(a, sat_add(s->now.mono, time_limit_for_estimate(s, a->estimate_ms)));
}

msec time_limit_target(const struct action *a)
{
    return a->record->has_deadline_mono_ms ? (msec)a->record->deadline_mono_ms : a->run_until_mono;
}

static bool copies_disks(const struct action *a)
{
    return a->type == PLAN_COPY_STORAGE || a->move.how.storage != MIGRATE_STORAGE_NONE;
}

static bool may_still_be_zeroing(const struct exec *e, const struct action *a, const struct step *s)
{
    if (!copies_disks(a))
        return false;
    const Skein__VmDetail *vm;
    enum tri is_listed = action_recall_vm(e, a, s, &vm);
    if (is_listed == TRI_NO)
        return false;
    /* An agent that has just started can follow a copy before it has listed the VM's disks. */
    if (is_listed == TRI_UNKNOWN)
        return s->now.mono - a->since_mono < VIEW_BOOT_MS;
    int64_t mib = 0;
    for (size_t i = 0; i < vm->n_disks; i++)
        mib = sat_add(mib, (int64_t)(vm->disks[i]->capacity_bytes >> 20));
    return s->now.mono - a->since_mono < sat_mul(mib, ZEROING_MS_PER_MIB);
}

void time_limit_follow_progress(const struct exec *e, struct action *a, const struct step *s)
{
    bool extends = false;
    switch (headway_judge(&a->headway, &a->progress)) {
    case HEADWAY_NONE:
        break;
    case HEADWAY_SENDING: /* a user's deadline replaces the judgement of convergence */
        a->resent_mono = s->now.mono;
        extends = a->record->has_deadline_mono_ms;
        break;
    case HEADWAY_ADVANCING:
        extends = true;
        break;
    case HEADWAY_UNMEASURED:
        extends = may_still_be_zeroing(e, a, s);
        break;
    }
    if (extends)
        time_limit_extend(a, s);
}

void time_limit_extend(struct action *a, const struct step *s)
{
    if (a->outcome.code == ERR_OK) /* an abort is never taken back */
        set_limit(a, MAX(a->run_until_mono, sat_add(s->now.mono, s->conf->action_timeout)));
}

/* Synchronous writes slow the guest down, as auto-converge does. Between sites, every write would
 * also wait for a round trip. */
static bool may_use_synchronous_writes(const struct action *a)
{
    if (a->forbids_synchronous_writes)
        return false;
    return a->type == PLAN_COPY_STORAGE ||
           (a->move.how.auto_converge && !a->move.how.between_sites);
}

void time_limit_explain(const struct action *a, const struct step *s, struct err *err)
{
    const struct hv_progress *p = &a->progress;
    bool is_sending = a->resent_mono != 0 && s->now.mono - a->resent_mono < SENDING_MS;
    bool is_outpaced = is_sending && copies_disks(a) && p->iteration == 0;
    if (action_is_late(a, s))
        action_late(a, err);
    else if (is_outpaced && may_use_synchronous_writes(a) && !a->move.synchronous_writes)
        /* The leader retries an action that fails with ERR_UNAVAILABLE. */
        err_set_cause(err, ERR_UNAVAILABLE, CAUSE_COPY_STALLED,
                      "the guest writes faster than its disks are copied; the next attempt slows "
                      "its writes down");
    else if (is_outpaced)
        err_set_cause(err, ERR_TIMEOUT, CAUSE_COPY_STALLED,
                      "the guest writes faster than its disks are copied; raise the bandwidth, or "
                      "try again at a quieter time");
    else if (a->type == PLAN_COPY_STORAGE)
        err_set_cause(err, ERR_TIMEOUT, CAUSE_COPY_STALLED, "the disk copy is making no progress");
    else
        err_set(err, ERR_TIMEOUT,
                "the %s timed out, because it got no closer to its end for %lld s",
                a->type == PLAN_SUSPEND ? "save" : "migration",
                (long long)(s->conf->action_timeout / 1000));
}

bool time_limit_asks_for_synchronous_writes(const struct action *previous)
{
    return previous->move.synchronous_writes ||
           (text_is(previous->record->cause, CAUSE_COPY_STALLED) &&
            text_is(previous->record->code, err_name(ERR_UNAVAILABLE)));
}
