#include "agent/core/execution/parking.h"

#include <stdio.h>

#include "agent/core/ha/whole.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/state/cluster.h"
#include "proto/base/texts.h"

/* A guest that is still booting misses the request to shut down, so the request is repeated. */
#define REPEAT_MS 10000
#define STARTS_MAX 4 /* concurrent starts, so that one large VM does not delay the others */
/* Power-off is delayed so that clients can fetch the result and all hosts learn of the shutdown. */
#define POWER_OFF_DELAY_MS 3000
#define POWER_OFF_DELAY_VOTER_MS 8000

void parking_done(struct parking *p)
{
    json_decref(p->next_attempt);
}

static void verify(struct parking *p, struct step *s, const Skein__ClusterPower *power)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    struct cluster_command c = {0};
    struct err err;
    bool starts = power->stage == POWER_STAGE(STARTING);
    /* Verify a start command as of its own timestamp, so that it works even if the clock is wrong.
     * Only a shutdown command can expire. */
    msec wall = starts ? (msec)power->vote->at_ms : MAX(s->now.wall, (msec)power->vote->at_ms);
    const ProtobufCBinaryData *envelope = &power->vote->envelope;
    int rc = command_open(s->conf->trust, s->conf->cluster_uuid, envelope->data, envelope->len,
                          wall, &t, &err);
    if (rc == 0)
        rc = cluster_command_parse(&t, &c, &err);
    if (rc < 0)
        effect_notice(s, "this host refuses the cluster shutdown or start command: %s", err.msg);
    p->index = power->index;
    p->is_signed = rc == 0 && c.verb == (starts ? CLUSTER_START : CLUSTER_SHUTDOWN);
    p->powers_off = c.power_off;
    p->power_off_mono = 0;
    json_decref(p->next_attempt);
    p->next_attempt = json_object();
}

/* Returns true if the command applies to this agent. An agent that started after the command stops
 * its VMs but leaves its host on, because an operator may have just switched that host on again. */
static bool takes_part(const struct step *s, const Skein__ClusterPower *power)
{
    for (size_t i = 0; i < power->n_agents; i++)
        if (power->agents[i] == s->conf->incarnation)
            return true;
    return power->stage != POWER_STAGE(DOWN);
}

static bool is_due(const Skein__VmRecord *vm, const char *host, bool starts)
{
    if (!starts)
        return desired_get_turn(vm) == CLUSTER_TURN(STOP) && ha_holder(vm, host) != NULL;
    if (desired_get_turn(vm) != CLUSTER_TURN(START) || desired_awaits_recovery(vm))
        return false;
    return vm->n_holders == 0 && strcmp(vm->host, host) == 0;
}

static void start_job(struct parking *p, struct step *s, struct hv_job *job,
                      const Skein__Vote *vote)
{
    struct parking_job *running = &p->jobs[p->n_jobs++];
    snprintf(running->uuid, sizeof running->uuid, "%s", job->move.uuid);
    snprintf(running->vm, sizeof running->vm, "%s", job->move.vm);
    hv_job_attach_signed_command(job, &vote->envelope, (msec)vote->at_ms);
    running->token = effect_job(s, OWNER_GATE, job);
}

/* Returns the due VM that has waited longest, so that every VM is asked once before any request is
 * repeated. Returns NULL if no VM is due. */
static const Skein__VmRecord *find_next_vm(const struct parking *p, const struct step *s,
                                           const struct reporter *reporter, bool starts)
{
    Skein__VmRecord *const *vms;
    const Skein__VmRecord *next = NULL;
    msec earliest = s->now.mono + 1;
    for (size_t i = 0, n = reporter_records(reporter, &vms); i < n; i++) {
        msec at = json_integer_value(json_object_get(p->next_attempt, vms[i]->uuid));
        if (at < earliest && is_due(vms[i], s->conf->host, starts) &&
            FIND_BY_TEXT(p->jobs, p->n_jobs, uuid, vms[i]->uuid) == NULL) {
            next = vms[i];
            earliest = at;
        }
    }
    return next;
}

static void order_due_vms(struct parking *p, struct step *s, const struct reporter *reporter,
                          const Skein__ClusterPower *power)
{
    bool starts = power->stage == POWER_STAGE(STARTING);
    size_t limit = starts ? STARTS_MAX : PARKING_SHUTDOWNS_MAX;
    while (p->n_jobs < limit) {
        const Skein__VmRecord *vm = find_next_vm(p, s, reporter, starts);
        if (vm == NULL)
            return;
        struct hv_job job = {.kind = starts ? HV_START : HV_SHUTDOWN};
        /* A request that has waited for libvirt must not reach the guest after a cluster start. */
        if (!starts)
            job.begin_by_mono = s->now.mono + REPEAT_MS;
        snprintf(job.move.uuid, sizeof job.move.uuid, "%s", vm->uuid);
        snprintf(job.move.vm, sizeof job.move.vm, "%s", vm->name);
        json_object_set_new(p->next_attempt, vm->uuid, json_integer(s->now.mono + REPEAT_MS));
        start_job(p, s, &job, power->vote);
    }
}

static void power_off(struct parking *p, struct step *s, const Skein__Vote *vote)
{
    struct hv_job job = {.kind = HV_STANDBY, .power_off = true};
    bool votes = step_votes(s->conf, s->conf->host);
    if (p->power_off_mono == 0)
        p->power_off_mono = s->now.mono + (votes ? POWER_OFF_DELAY_VOTER_MS : POWER_OFF_DELAY_MS);
    if (!p->powers_off || s->now.mono < p->power_off_mono || p->n_jobs == ARRAY_SIZE(p->jobs))
        return;
    p->powers_off = false;
    effect_audit(s, "cluster.power_off", "{s:s}", "about", s->conf->host);
    start_job(p, s, &job, vote);
}

void parking_advance_cluster_shutdown(struct parking *p, struct step *s,
                                      const struct reporter *reporter)
{
    const Skein__ClusterPower *power = reporter_get_cluster_shutdown_or_start(reporter);
    if (power == NULL || power->vote == NULL || !takes_part(s, power)) {
        p->index = 0;
        return;
    }
    if (power->index != p->index)
        verify(p, s, power);
    if (!p->is_signed)
        return;
    if (power->stage == POWER_STAGE(DOWN))
        power_off(p, s, power->vote);
    else
        order_due_vms(p, s, reporter, power);
}

bool parking_is_stopping(const struct parking *p, const struct reporter *reporter)
{
    const Skein__ClusterPower *power = reporter_get_cluster_shutdown_or_start(reporter);
    if (power == NULL || power->stage != POWER_STAGE(STOPPING))
        return false;
    return p->index == power->index && p->is_signed;
}

bool parking_on_shutdown_job_result(struct parking *p, struct step *s,
                                    const struct hv_result *result)
{
    struct parking_job *job = FIND_BY_VALUE(p->jobs, p->n_jobs, token, result->job);
    if (job == NULL)
        return false;
    if (result->kind == HV_STANDBY && result->err.code != ERR_OK)
        effect_audit(s, "cluster.power_off_failed", "{s:s, s:s}", "about", s->conf->host, "reason",
                     result->err.msg);
    else if (result->kind != HV_STANDBY)
        effect_audit(s, result->kind == HV_START ? "cluster.vm_start" : "cluster.vm_shutdown",
                     "{s:s, s:s, s:s*}", "vm", job->vm, "uuid", job->uuid, "reason",
                     result->err.code != ERR_OK ? result->err.msg : NULL);
    *job = p->jobs[--p->n_jobs];
    return true;
}
