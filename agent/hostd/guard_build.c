/* guard_build.c - completes a job after its evidence has been verified (operations.c).
 * The job of an action contains nothing of the agent's request, unless a function here takes it. */
#include <stdio.h>

#include "agent/hostd/guard_priv.h"
#include "planner/core/model/rekey.h"
#include "proto/base/endpoint.h"
#include "proto/base/texts.h"

#define SHUTDOWN_REPEAT_MS (11 * (msec)60000) /* a little longer than the action waits */

/* How long the firewall stays open for a source. A broken post-copy may connect again much later.
 */
#define OPEN_MAX_MS 300000
#define OPEN_POSTCOPY_MAX_MS 3600000

/* ---- facts from libvirt ---- */

static int look(const struct check *c, enum hv_kind kind, struct hv_seen *ret, struct err *err)
{
    _cleanup_(hv_result_done) struct hv_result r;
    struct hv_job job = {.kind = kind, .move = c->job->move};
    job.move.confirms = true;
    hypervisor_call(c->guard->hv, &job, &r);
    *ret = r.seen;
    *err = r.err;
    return -(int)err->code;
}

static int require_on_peer(const struct check *c, bool must_run, struct err *err)
{
    const struct hv_move *move = &c->job->move;
    struct hv_seen seen;
    struct err why;
    if (look(c, HV_LOOK_REMOTE, &seen, &why) < 0)
        return err_set(err, ERR_CONFLICT, "cannot confirm that %s has VM %s: %s", move->to,
                       move->vm, why.msg);
    /* A VM in post-copy does not count as running, because it still needs this host's memory. */
    bool runs = (seen.state == SKEIN__VM_STATE__VM_RUNNING || hv_paused_by_user(&seen)) &&
                !starts_with(seen.reason, HV_REASON_POSTCOPY);
    if (!seen.present || (must_run && !runs))
        return err_set(err, ERR_CONFLICT, "VM %s is not %s on %s", move->vm,
                       must_run ? "running" : "defined", move->to);
    return 0;
}

int guard_require_running_on_peer(struct check *c, struct err *err)
{
    return require_on_peer(c, true, err);
}

int guard_require_defined_on_peer(struct check *c, struct err *err)
{
    return require_on_peer(c, false, err);
}

/* ERR_CONFLICT makes the agent accept this host's copy, so a missing answer has another code. */
int guard_require_second_copy(struct check *c, struct err *err)
{
    const struct hv_move *move = &c->job->move;
    struct hv_seen seen;
    struct err why;
    if (look(c, HV_LOOK_REMOTE, &seen, &why) < 0)
        return err_set(err, ERR_UNAVAILABLE, "cannot confirm that %s has VM %s: %s", move->to,
                       move->vm, why.msg);
    if (!seen.present)
        return err_set(err, ERR_CONFLICT, "VM %s is not defined on %s", move->vm, move->to);
    return 0;
}

/* A grant never expires, but the approval of a shutdown must not stop the VM on another day. */
int guard_require_recent_shutdown(struct check *c, struct err *err)
{
    msec age = sat_sub(c->wall, c->grant.granted_at);
    if (age < 0 || age > SHUTDOWN_REPEAT_MS)
        return err_set(err, ERR_EXPIRED, "the approved shutdown of VM %s is over",
                       c->grant.move.vm);
    c->job->move.run = c->asked->move.run;
    return 0;
}

/* ---- the source of a migration ---- */

/* Returns the stricter of two limits, of which 0 means none. */
static uint32_t stricter_limit(uint32_t asked, uint32_t approved)
{
    if (asked == 0 || approved == 0)
        return MAX(asked, approved);
    return MIN(asked, approved);
}

static void take_limits(const struct check *c)
{
    struct hv_move *move = &c->job->move;
    const struct hv_move *asked = &c->asked->move;
    move->bandwidth_mib_s = stricter_limit(asked->bandwidth_mib_s, move->how.bandwidth_mib_s);
    move->first_downtime_ms = stricter_limit(asked->first_downtime_ms, move->how.downtime_ms);
    move->timeout_ms = asked->timeout_ms;
}

/* A persistent VM that migrated as a transient one would stay defined on the source. */
static int read_persistence(const struct check *c, struct err *err)
{
    struct hv_seen seen;
    int rc = look(c, HV_LOOK, &seen, err);
    c->job->move.persistent = seen.persistent;
    return rc;
}

int guard_build_migrate(struct check *c, struct err *err)
{
    const struct hv_move *asked = &c->asked->move;
    struct hv_move *move = &c->job->move, *granted = &c->grant.move;
    if (guard_verify_migration_address(c, err) < 0)
        return -(int)err->code;
    /* The grant keeps the path for the recovery of a post-copy. */
    memcpy(granted->migration_address, asked->migration_address, sizeof asked->migration_address);
    if (port_range_is_valid(asked->migration_ports))
        memcpy(granted->migration_ports, asked->migration_ports, sizeof asked->migration_ports);
    *move = *granted;

    uint32_t connections = MIN(asked->how.parallel, (uint32_t)MIGRATION_CONNECTIONS_MAX);
    if (connections > 1 && rekey_assess(&move->how, &(struct rekey_vm){0}) != REKEY_NONE)
        rekey_use_connections(&move->how, connections);
    if (asked->how.zstd_level == 0)
        move->how.zstd_level = 0;
    move->handover = asked->handover;
    move->keeps_copies = asked->keeps_copies;
    move->synchronous_writes = asked->synchronous_writes;
    move->loses_writes = asked->loses_writes;
    take_limits(c);
    return read_persistence(c, err);
}

int guard_build_recover_postcopy(struct check *c, struct err *err)
{
    if (!migrate_is_postcopy(c->job->move.how.mode))
        return err_set(err, ERR_DENIED, "the approved migration does not use post-copy");
    c->job->move.recover = true;
    take_limits(c);
    return read_persistence(c, err);
}

int guard_build_tune(struct check *c, struct err *err _unused_)
{
    take_limits(c);
    return 0;
}

int guard_build_transfer(struct check *c, struct err *err _unused_)
{
    c->job->move.arrived = c->asked->move.arrived;
    return 0;
}

int guard_build_take_proof(struct check *c, struct err *err)
{
    c->job->proof = TAKE_PTR(c->asked->proof);
    if (c->job->proof == NULL)
        return err_set(err, ERR_INVALID, "the job lacks the destination's proof");
    if (c->job->proof->stage != SKEIN__COPY_STAGE__COPY_ARRIVED)
        return 0;
    return guard_require_defined_on_peer(c, err);
}

/* ---- the destination of a migration ---- */

int guard_build_admit(struct check *c, struct err *err _unused_)
{
    snprintf(c->job->move.to, sizeof c->job->move.to, "%s", c->guard->conf.host);
    c->job->vm = TAKE_PTR(c->asked->vm);
    return 0;
}

/* The ports come from root's configuration. A grant outlasts its migration, so it must be recent,
 * unless the VM or its disks are still arriving. */
int guard_build_open_firewall(struct check *c, struct err *err)
{
    const struct hv_move *asked = &c->asked->move;
    struct hv_move *move = &c->job->move;
    struct hv_seen seen;
    if (strchr(asked->sources, ' ') != strrchr(asked->sources, ' '))
        return err_set(err, ERR_DENIED, "a source has at most two addresses");
    if (llabs(c->wall - c->grant.granted_at) > OPEN_MAX_MS) {
        if (look(c, HV_LOOK, &seen, err) < 0)
            return -(int)err->code;
        bool is_incoming = seen.present && seen.state == SKEIN__VM_STATE__VM_INCOMING;
        if (!is_incoming && !seen.receives_disks)
            return err_set(err, ERR_CONFLICT, "VM %s is no longer arriving", move->vm);
    }
    uint32_t longest = migrate_is_postcopy(move->how.mode) ? OPEN_POSTCOPY_MAX_MS : OPEN_MAX_MS;
    memcpy(move->sources, asked->sources, sizeof move->sources);
    move->timeout_ms = MIN(asked->timeout_ms, longest);
    return 0;
}

/* ---- either host ---- */

/* The job itself queries libvirt on both hosts before it resumes or removes the paused copy. */
int guard_build_handover(struct check *c, struct err *err _unused_)
{
    struct hv_move *move = &c->job->move;
    move->arrived = !c->grant.is_source;
    move->discards = c->asked->move.discards;
    move->persistent = c->asked->move.persistent;
    move->timeout_ms = c->asked->move.timeout_ms;
    return 0;
}

int guard_build_tidy(struct check *c, struct err *err)
{
    if (c->grant.type == PLAN_MIGRATE)
        return guard_require_defined_on_peer(c, err);
    if (!c->grant.defines)
        return err_set(err, ERR_DENIED, "VM %s was defined before its start", c->job->move.vm);
    return 0;
}

/* ---- other actions ---- */

/* A restart in place keeps the local definition. */
int guard_build_start(struct check *c, struct err *err _unused_)
{
    if (c->job->move.restarts)
        free(TAKE_PTR(c->job->definition));
    return 0;
}

int guard_build_disk_copy(struct check *c, struct err *err _unused_)
{
    c->job->move.synchronous_writes = c->asked->move.synchronous_writes;
    c->job->move.loses_writes = c->asked->move.loses_writes;
    take_limits(c);
    return 0;
}

int guard_build_disk_tidy(struct check *c, struct err *err)
{
    const char *left = c->asked->move.left;
    if (left[0] == '\0') /* remove the copy instead of the old disk */
        c->job->move.left[0] = '\0';
    else if (strcmp(left, c->job->move.left) != 0)
        return err_set(err, ERR_DENIED, "%s is not the disk that was copied", left);
    return 0;
}

/* The MAC address is passed to a command. */
int guard_build_wake(struct check *c, struct err *err _unused_)
{
    /* For a voter, the job is the request itself. */
    if (consists_of(c->asked->mac, DIGITS "abcdefABCDEF:", HV_MAC_SIZE))
        memmove(c->job->mac, c->asked->mac, HV_MAC_SIZE);
    else
        c->job->mac[0] = '\0';
    return 0;
}

/* ---- jobs without an action ---- */

int guard_build_admit_start(struct check *c, struct err *err _unused_)
{
    c->job->move.starts = true;
    return 0;
}

int guard_build_tell(struct check *c, struct err *err)
{
    if (c->job->facts == NULL)
        return err_set(err, ERR_INVALID, "the job lacks the manager's data");
    return 0;
}

int guard_build_power_off(struct check *c, struct err *err _unused_)
{
    c->job->power_off = true;
    return 0;
}

/* Without a list, the job would remove the gate. */
int guard_build_store_gate(struct check *c, struct err *err)
{
    if (c->job->definition == NULL)
        return err_set(err, ERR_INVALID, "the job lacks the list of protected VMs");
    return 0;
}
