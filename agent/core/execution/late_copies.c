#include "agent/core/execution/late_copies.h"

#include <stdio.h>

#include "proto/base/texts.h"

#define BEGIN_MS 5000 /* the other host's answer is valid for this long */
#define JOBS_MAX 8
#define RETRY_MS 10000

static void start_job(struct late_copy *c, struct step *s, enum hv_kind kind)
{
    struct hv_job job = {.kind = kind};
    memcpy(job.move.uuid, c->uuid, sizeof c->uuid);
    memcpy(job.move.vm, c->vm, sizeof c->vm);
    memcpy(job.move.to, c->host, sizeof c->host);
    if (kind == HV_FORGET) {
        job.move.forget = HV_FORGET_LATE_COPY;
        job.begin_by_mono = s->now.mono + BEGIN_MS;
    }
    c->job = effect_job(s, OWNER_GATE, &job);
}

/* A copy that has stopped, or whose record has changed, needs no further check. */
static void update_list(struct late_copies *l, const struct step *s,
                        const struct reporter *reporter)
{
    const Skein__VmRecord *vm;
    size_t cursor = 0;
    for (size_t i = 0; i < l->n; i++)
        l->items[i].is_listed = false;
    while ((vm = reporter_next_late_copy(reporter, s->conf->host, &cursor)) != NULL) {
        struct late_copy *c = FIND_BY_TEXT(l->items, l->n, uuid, vm->uuid);
        if (c == NULL) {
            c = ARRAY_APPEND(l->items, l->n, l->cap, (struct late_copy){0});
            snprintf(c->uuid, sizeof c->uuid, "%s", vm->uuid);
            snprintf(c->vm, sizeof c->vm, "%s", vm->name);
        }
        if (c->job == 0)
            snprintf(c->host, sizeof c->host, "%s", vm->host);
        c->is_recorded_as_running = ha_vm_runs_on_its_host(vm);
        c->is_listed = true;
    }
    for (size_t i = l->n; i-- > 0;)
        if (!l->items[i].is_listed && l->items[i].job == 0)
            l->items[i] = l->items[--l->n];
}

void late_copies_tick(struct late_copies *l, struct step *s, const struct reporter *reporter)
{
    size_t n_jobs = 0;
    update_list(l, s, reporter);
    for (size_t i = 0; i < l->n; i++)
        n_jobs += l->items[i].job != 0;
    for (size_t i = 0; i < l->n && n_jobs < JOBS_MAX; i++) {
        if (l->items[i].job != 0 || s->now.mono < l->items[i].next_mono)
            continue;
        start_job(&l->items[i], s, HV_LOOK_REMOTE);
        n_jobs++;
    }
}

static enum tri belongs_to_other_host(const struct late_copy *c, const struct hv_result *result)
{
    if (result->err.code != ERR_OK)
        return TRI_UNKNOWN;
    if (!result->seen.present)
        return TRI_NO;
    /* Once the shutdown is recorded, the reporter lists only a copy that has disks of its own. */
    if (result->seen.state == SKEIN__VM_STATE__VM_STOPPED)
        return c->is_recorded_as_running ? TRI_UNKNOWN : TRI_YES;
    /* A migration may be one to this host. Any other job, such as a backup, changes nothing. */
    if (result->seen.job && result->seen.job_name[0] == '\0')
        return TRI_UNKNOWN;
    if (result->seen.state == SKEIN__VM_STATE__VM_RUNNING || hv_paused_by_user(&result->seen))
        return TRI_YES;
    return TRI_UNKNOWN;
}

/* Returns true if the copy's check has ended. */
static bool take_result(struct late_copy *c, struct step *s, const struct hv_result *result)
{
    if (result->kind == HV_LOOK_REMOTE) {
        enum tri belongs = belongs_to_other_host(c, result);
        if (belongs == TRI_YES)
            start_job(c, s, HV_FORGET);
        return belongs == TRI_NO;
    }
    if (result->err.code == ERR_OK) {
        effect_audit(s, "ha.copy_removed", "{s:s, s:s, s:s, s:s}", "vm", c->vm, "uuid", c->uuid,
                     "removed", "second copy after a boot", "belongs_to", c->host);
        return true;
    }
    /* ERR_CONFLICT means that this copy must not be stopped. */
    if (result->err.code != ERR_CONFLICT)
        return false;
    effect_notice(s, "the second copy of VM %s keeps running: %s", c->vm, result->err.msg);
    return true;
}

bool late_copies_hv(struct late_copies *l, struct step *s, struct reporter *reporter,
                    const struct hv_result *result)
{
    struct late_copy *c = FIND_BY_VALUE(l->items, l->n, job, result->job);
    if (c == NULL)
        return false;
    c->job = 0;
    c->next_mono = s->now.mono + RETRY_MS;
    if (take_result(c, s, result)) {
        reporter_end_late_copy(reporter, c->uuid);
        *c = l->items[--l->n];
    }
    return true;
}
