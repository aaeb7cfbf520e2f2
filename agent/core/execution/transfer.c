/* execution/transfer.c - a migration does not end while the source still holds state of the VM
 * that belongs with the VM, such as checkpoints or snapshot metadata
 * (agent/io/libvirt/migration/transfer.c). The hypervisor keeps that fact durably and reports it
 * with every look, so it needs no journal. */
#include "agent/core/execution/proof.h"

#define RENEWAL_PERIOD 10000 /* ms; well below the lifetime of a reservation */

/* The destination sees no incoming VM. It deletes an incomplete copy only under its reservation,
 * and it writes the received data to disk at each look. */
void transfer_renew_reservation(struct action *a, struct step *s)
{
    if (!migration_is_verbatim_copy(&a->move.how) || s->now.mono < a->transfer.renewal_mono)
        return;
    a->transfer.renewal_mono = s->now.mono + RENEWAL_PERIOD;
    settle_ask_there(a, s);
}

void transfer_give_up(struct action *a, struct step *s)
{
    const struct err *err = &a->transfer.err;
    if (a->proof.is_awaited) {
        _cleanup_(freep) char *why =
            xasprintf("the VM was migrated, but %s has not proven that the disk copies are intact; "
                      "%s keeps the originals and keeps asking%s%s",
                      a->record->to, a->record->from, a->proof.err.code != ERR_OK ? ": " : "",
                      a->proof.err.msg);
        action_needs_operator(a, s, why);
        return;
    }
    _cleanup_(freep) char *why =
        xasprintf("the snapshots, checkpoints or saved state of %s have not been transferred to "
                  "the VM's host yet; the agent on %s keeps trying: %s",
                  a->record->vm, a->record->from,
                  err->code != ERR_OK ? err->msg : "it is not known yet which host has the VM");
    action_needs_operator_for(a, s, err->cause, why);
}

bool transfer_is_finished(struct action *a, struct step *s, bool arrived)
{
    struct state_transfer *t = &a->transfer;
    /* The proof comes first, because registering a saved state writes to the disks. */
    if (arrived && !proof_is_finished(a, s))
        return false;
    if (!t->pending && t->job == 0)
        return true;
    if (t->job != 0 && a->state == EXEC_SETTLE && a->move.how.mode == MIGRATE_OFFLINE)
        move_poll_progress(a, s); /* the reports keep the leader waiting */
    if (t->job != 0 || a->migrating || s->now.mono < t->retry_mono)
        return false;
    a->move.arrived = arrived;
    if (a->state == EXEC_SETTLE && t->failing_mono != 0 &&
        s->now.mono - t->failing_mono >= EXEC_TIDY_PATIENCE) {
        transfer_give_up(a, s);
        return false;
    }
    /* The destination loads and saves a saved state again, which takes about as long as its copy.
     */
    msec copy_ms = sat_sub(a->since_mono, (msec)a->record->started_mono_ms);
    a->move.timeout_ms = (uint32_t)MIN(time_limit_for_estimate(s, copy_ms), (msec)UINT32_MAX);
    t->job = action_job(a, s, HV_TRANSFER);
    return false;
}

bool transfer_hv(struct action *a, const struct step *s, const struct hv_result *result)
{
    struct state_transfer *t = &a->transfer;
    if (t->job == 0 || t->job != result->job)
        return false;
    t->job = 0;
    t->err = result->err;
    if (result->err.code == ERR_OK) {
        t->failing_mono = 0;
        a->round = false; /* its answers may show the VM in the middle of the transfer */
        a->look_job = a->remote_job = a->look_request = 0;
        a->next_round_mono = s->now.mono;
        a->deadline_mono = MAX(a->deadline_mono, s->now.mono + EXEC_TIDY_PATIENCE);
        return true;
    }
    if (t->failing_mono == 0)
        t->failing_mono = MAX(s->now.mono, (msec)1);
    t->retry_mono = s->now.mono + EXEC_RETRY;
    return true;
}
