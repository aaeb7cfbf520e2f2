/* preparations.c - the copies of disks that a source prepares while the VM stays. */
#include "tests/sim/sim.h"

#define STEP_MS 1000
#define CALL_MS 30

static void deliver(struct sim *s, struct later *l)
{
    agent_step(s, &s->hosts[l->host], &(struct event){.kind = EVENT_HV, .result = l->data});
}

static void answer(struct sim *s, int host, unsigned life, const struct hv_result *result)
{
    struct later *l = sim_later(s, CALL_MS, host, deliver);
    l->life = life;
    l->data = xmemdup(result, sizeof *result);
}

static void end(struct sim *s, struct preparation *p, enum err_code code, const char *why)
{
    struct hv_result result = {.job = p->job, .kind = HV_MIGRATE};
    if (code != ERR_OK)
        err_set(&result.err, code, "%s", why);
    p->active = false;
    answer(s, p->from, p->life, &result);
}

static bool works(const struct sim *s, int host)
{
    const struct sim_host *h = &s->hosts[host];
    return !h->asleep && h->power_until <= s->now && h->libvirt_down_until <= s->now;
}

static void schedule(struct sim *s, int vm);

static void advance(struct sim *s, struct later *l)
{
    const struct hv_job *job = l->data;
    int vm = sim_vm_index(s, job->move.uuid);
    struct preparation *p = &s->preparations[vm];
    if (!p->active || p->job != job->id)
        return;
    if (!works(s, p->from) || !works(s, p->to) || network_is_cut(s->net, s->now, p->from, p->to)) {
        end(s, p, ERR_UNAVAILABLE, "the destination no longer receives the disk");
        return;
    }
    p->sent_mib = MIN(p->sent_mib + p->mib_s * STEP_MS / 1000, (uint64_t)PREPARATION_MIB);
    if (p->sent_mib == PREPARATION_MIB)
        end(s, p, ERR_OK, NULL);
    else
        schedule(s, vm);
}

/* The copy goes on without the agent. */
static void schedule(struct sim *s, int vm)
{
    struct hv_job job = {.id = s->preparations[vm].job};
    memcpy(job.move.uuid, s->uuids[vm], sizeof job.move.uuid);
    struct later *l = sim_later(s, STEP_MS, s->preparations[vm].from, advance);
    l->always = true;
    l->data = xmemdup(&job, sizeof job);
}

static void begin(struct sim *s, const struct sim_host *h, const struct hv_job *job, int vm)
{
    struct preparation *p = &s->preparations[vm];
    int to = sim_host_index(s, job->move.to);
    if (p->active)
        sim_fail(s, "%s prepares two copies of %s at once", h->name, job->move.vm);
    *p = (struct preparation){.active = true,
                              .from = h->index,
                              .to = to,
                              .job = job->id,
                              .life = h->life,
                              .mib_s = job->move.bandwidth_mib_s,
                              .sent_mib = p->to == to ? p->sent_mib : 0};
    schedule(s, vm);
}

/* skein-hostd would refuse to stop the preparation afterwards. */
static void check_other_order(struct sim *s, const struct sim_host *h, const struct hv_job *job)
{
    if (job->kind != HV_MIGRATE && job->kind != HV_SHUTDOWN && job->kind != HV_DISK_COPY)
        return;
    const struct preparation *p = &s->preparations[sim_vm_index(s, job->move.uuid)];
    if (job->action != NULL && p->active && p->from == h->index)
        sim_fail(s, "%s acts on %s while it still prepares a copy", h->name, job->move.vm);
}

bool preparations_job(struct sim *s, struct sim_host *h, const struct hv_job *job)
{
    if (job->move.how.mode != MIGRATE_PREPARE) {
        check_other_order(s, h, job);
        return false;
    }
    if (job->kind == HV_LOOK)
        return false;
    int vm = sim_vm_index(s, job->move.uuid);
    struct preparation *p = &s->preparations[vm];
    struct hv_result result = {.job = job->id, .kind = job->kind};
    if (job->kind == HV_MIGRATE) {
        begin(s, h, job, vm);
        return true;
    }
    if (job->kind == HV_ABORT && p->active)
        end(s, p, ERR_CANCELLED, "the copy was cancelled");
    if (job->kind == HV_TUNE)
        p->mib_s = job->move.bandwidth_mib_s;
    if (job->kind == HV_PROGRESS && p->active)
        result.progress = (struct hv_progress){.is_comparing = true,
                                               .total_mib = PREPARATION_MIB,
                                               .remaining_mib = PREPARATION_MIB - p->sent_mib,
                                               .checked_bytes = p->sent_mib << 20};
    answer(s, h->index, h->life, &result);
    return true;
}
