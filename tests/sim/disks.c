/* disks.c - the disks of VMs that stay: copied to another file while the VM runs, and what is left
 * of it. Files are on storage that all hosts share. As agent/io/libvirt/storage/disk.c. */
#include "agent/core/ha/signed.h"
#include "tests/sim/ha.h"

#define STUCK 5000      /* in 100000 copies: it does not get on */
#define BREAKS 10000    /* ... the pool gets full */
#define ODD_ANSWER 3000 /* in 100000 orders: carried out, and said to have failed */
#define NOT_MINE 10000  /* in 100000 files: it is not for this host to remove */
#define FOR_EVER (INT64_MAX / 4)

void disks_make(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        snprintf(s->disks[vm].used, sizeof s->disks[vm].used, "%s.img", s->vm_names[vm]);
}

static void end_job(struct disk *d)
{
    d->copy[0] = '\0';
}

static const char *job_of(const struct sim *s, struct disk *d)
{
    if (d->copy[0] != '\0' && d->breaks_at <= s->now)
        end_job(d);
    return d->copy;
}

bool disks_busy(struct sim *s, int vm)
{
    return job_of(s, &s->disks[vm])[0] != '\0';
}

void disks_stopped(struct sim *s, int vm)
{
    end_job(&s->disks[vm]);
}

/* ---- files that no VM uses ---- */

static void add_file(struct disk *d, const char *name)
{
    if (d->n_files < ARRAY_SIZE(d->files))
        memmove(d->files[d->n_files++], name, strlen(name) + 1);
}

static bool drop_file(struct disk *d, const char *name)
{
    for (size_t i = 0; i < d->n_files; i++)
        if (strcmp(d->files[i], name) == 0) {
            memmove(d->files[i], d->files[--d->n_files], DISK_NAME);
            return true;
        }
    return false;
}

/* ---- calls ---- */

static enum hv_disk_place place_of(const struct sim *s, struct disk *d, const char *copy)
{
    const char *job = job_of(s, d);
    if (strcmp(d->used, copy) == 0)
        return HV_DISK_NEW;
    if (job[0] == '\0')
        return HV_DISK_OLD;
    if (strcmp(job, copy) != 0)
        return HV_DISK_BUSY;
    return d->whole_at <= s->now ? HV_DISK_WHOLE : HV_DISK_COPYING;
}

static void begin(struct sim *s, int vm, const char *copy)
{
    struct disk *d = &s->disks[vm];
    bool stuck = s->faults && sim_chance(s, STUCK), breaks = s->faults && sim_chance(s, BREAKS);
    snprintf(d->copy, sizeof d->copy, "%s", copy);
    add_file(d, copy);
    d->whole_at = stuck ? FOR_EVER : s->now + sim_between(s, 300, 8000);
    d->breaks_at = breaks ? s->now + sim_between(s, 100, 6000) : FOR_EVER;
    s->counts->copies++;
}

static void pivot(struct disk *d)
{
    drop_file(d, d->copy);
    add_file(d, d->used);
    memcpy(d->used, d->copy, DISK_NAME);
    end_job(d);
}

static void remove_file(struct sim *s, struct disk *d, const struct hv_move *move, struct err *err)
{
    const char *name = move->left[0] != '\0' ? move->left : move->copy;
    if (strcmp(name, d->used) == 0 || strcmp(name, job_of(s, d)) == 0)
        err_set(err, ERR_CONFLICT, "%s: VM %s names it", name, move->vm);
    else if (s->faults && sim_chance(s, NOT_MINE))
        err_set(err, ERR_UNSUPPORTED, "%s: other hosts may use it", name);
    else
        drop_file(d, name);
}

static void order(struct sim *s, const struct hv_job *job, bool runs, enum hv_disk_place place,
                  struct err *err)
{
    int vm = sim_vm_index(s, job->move.uuid);
    struct disk *d = &s->disks[vm];
    if (job->kind == HV_DISK_COPY && (!runs || place != HV_DISK_OLD || s->migrations[vm].active))
        err_set(err, ERR_CONFLICT, "a job runs on it, or it does not run");
    else if (job->kind == HV_DISK_COPY)
        begin(s, vm, job->move.copy);
    else if (job->kind == HV_DISK_PIVOT && place != HV_DISK_WHOLE)
        err_set(err, ERR_CONFLICT, "the copy is not whole");
    else if (job->kind == HV_DISK_PIVOT)
        pivot(d);
    else if (place == HV_DISK_WHOLE || place == HV_DISK_COPYING)
        end_job(d);
    if (err->code == ERR_OK && s->faults && sim_chance(s, ODD_ANSWER))
        err_set(err, ERR_HYPERVISOR, "the connection broke");
}

void disks_call(struct sim *s, const struct sim_host *h, const struct hv_job *job,
                struct hv_result *r)
{
    int vm = sim_vm_index(s, job->move.uuid);
    const struct dom *dom = &s->doms[h->index][vm];
    struct disk *d = &s->disks[vm];
    if (!dom->present) {
        err_set(&r->err, ERR_NOT_FOUND, "no such VM here");
        return;
    }
    bool runs = dom->state == SKEIN__VM_STATE__VM_RUNNING;
    enum hv_disk_place place = place_of(s, d, job->move.copy);
    if (job->kind == HV_DISK_TIDY) {
        remove_file(s, d, &job->move, &r->err);
    } else if (job->kind != HV_DISK_LOOK) {
        order(s, job, runs, place, &r->err);
    } else {
        msec left = MAX(d->whole_at - s->now, (msec)0);
        r->disk = (struct hv_disk){.running = runs, .place = place, .total_mib = 1000};
        r->disk.done_mib = left < 1000 ? 1000 - (uint64_t)left : 0;
        snprintf(r->disk.path, sizeof r->disk.path, "%s", d->used);
    }
}

/* ---- definitions ---- */

char *disks_format_definition(const struct sim *s, int vm)
{
    return xasprintf("<domain><uuid>%s</uuid><disk>%s</disk></domain>", s->uuids[vm],
                     s->disks[vm].used);
}

uint64_t disks_hash_definition(const struct sim *s, int vm)
{
    uint64_t digest = 1;
    for (const char *c = s->disks[vm].used; *c != '\0'; c++)
        digest = digest * 31 + (unsigned char)*c;
    return digest;
}

/* Copies the name of the definition's image. Returns false if it has none. */
static bool read_image(const char *xml, char ret[DISK_NAME])
{
    const char *element = strstr(xml, "<disk>");
    if (element == NULL)
        return false;
    element += strlen("<disk>");
    snprintf(ret, DISK_NAME, "%.*s", (int)strcspn(element, "<"), element);
    return true;
}

void disks_check_definition(struct sim *s, int vm, const char *xml)
{
    char image[DISK_NAME];
    if (read_image(xml, image) && !text_is(image, s->disks[vm].used))
        sim_fail(s, "invariant H15 is broken: %s starts from %s, but has last written to %s",
                 s->vm_names[vm], image, s->disks[vm].used);
}

void disks_accept_stored_definition(struct sim *s, int vm, const Skein__VmRecord *record)
{
    _cleanup_(decoded_freep) ProtobufCMessage *decoded = NULL;
    if (record->definition == NULL ||
        host_signed_peek(record->definition, &skein__vm_definition__descriptor, &decoded,
                         &(struct err){0}) < 0)
        return;
    const ProtobufCBinaryData *xml = &((const Skein__VmDefinition *)decoded)->xml;
    _cleanup_(freep) char *text = xasprintf("%.*s", (int)xml->len, xml->data);
    struct disk *d = &s->disks[vm];
    char image[DISK_NAME];
    if (!read_image(text, image) || text_is(image, d->used))
        return;
    if (drop_file(d, image))
        add_file(d, d->used);
    memcpy(d->used, image, DISK_NAME);
}

/* ---- what is said of it ---- */

/* Whoever says what became of a copy says the truth, and whether a file is left. */
void disks_reported(struct sim *s, const struct plan_item *i, const char *outcome)
{
    int vm = sim_vm_index(s, i->move->uuid);
    struct disk *d = &s->disks[vm];
    char copy[DISK_NAME];
    if (i->permit == NULL) /* it was never begun */
        return;
    /* A user's confirmation that the VM is gone says nothing about its disk. */
    if (strstr(or_empty(i->report->message), "has confirmed that the VM was deleted") != NULL)
        return;
    snprintf(copy, sizeof copy, "%s-vda-%.12s", s->vm_names[vm], i->permit->id);
    bool told = strcmp(outcome, "needs-operator") == 0, copied = strcmp(d->used, copy) == 0;
    if (!told && copied != (strcmp(outcome, "succeeded") == 0))
        sim_fail(s,
                 "invariant 3 is broken: the copy of %s's disk is said to have %s, but it uses %s",
                 i->move->vm, outcome, d->used);
    const char *message = i->report->message != NULL ? i->report->message : "";
    told = told || strstr(message, "not deleted") != NULL || strstr(message, "may remain") != NULL;
    if (!told && d->n_files > 0)
        sim_fail(s, "invariant 9 is broken: %s is left over, and nobody says so", d->files[0]);
    d->n_files = 0; /* people see to it */
}

void disks_end(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms && !s->captured; vm++)
        if (disks_busy(s, vm) || s->disks[vm].n_files > 0)
            sim_fail(s, "invariant 9 is broken: a copy of %s's disk %s, and nobody sees to it",
                     s->vm_names[vm], disks_busy(s, vm) ? "is being made" : "is left over");
}
