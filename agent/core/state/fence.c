#include "agent/core/state/fence.h"

#include "agent/core/orders/freeze.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

#define HOUR_MS 3600000
/* If the proof takes longer after the grant, an operator may have switched the host off. */
#define POWER_OFF_WITHIN_MS 60000

static const Skein__FenceState *fence_of(const struct state *st)
{
    static const Skein__FenceState empty = SKEIN__FENCE_STATE__INIT;
    return st->fence != NULL ? st->fence : &empty;
}

static Skein__FenceState *writable(struct state *st)
{
    if (st->fence == NULL)
        st->fence = codec_new_message(&skein__fence_state__descriptor);
    return st->fence;
}

bool fence_is_fencer(const struct ha_consent *consent, const struct node_conf *conf,
                     const char *host)
{
    if (consent == NULL || consent->n_fencers == 0)
        return step_votes(conf, host);
    return texts_contain_n(consent->fencers, consent->n_fencers, host);
}

/* ---- lists of changes ---- */

/* Inserts a copy, which records the fencer and the time. */
static void insert(const struct state *st, Skein__FenceChange ***list, size_t *n, size_t at,
                   const Skein__FenceChange *change, const char *fencer)
{
    Skein__FenceChange stored = SKEIN__FENCE_CHANGE__INIT;
    stored.about = change->about;
    stored.device = change->device;
    stored.fencer = (char *)fencer;
    CODEC_SET(&stored, at_ms, (uint64_t)st->last.at);
    *list = xrealloc(*list, *n + 1, sizeof(Skein__FenceChange *));
    memmove(*list + at + 1, *list + at, (*n - at) * sizeof(Skein__FenceChange *));
    (*list)[at] = CODEC_COPY(&stored);
    (*n)++;
}

/* ---- verified devices ---- */

/* Returns the position of the host's first device. */
static size_t range_of(const Skein__FenceState *f, const char *host, size_t *ret_n)
{
    size_t low = LOWER_BOUND(i, f->n_verified, strcmp(f->verified[i]->about->host, host) < 0);
    size_t high = low;
    while (high < f->n_verified && strcmp(f->verified[high]->about->host, host) == 0)
        high++;
    *ret_n = high - low;
    return low;
}

size_t state_fence_devices(const struct state *st, const char *host,
                           Skein__FenceChange *const **ret)
{
    const Skein__FenceState *f = fence_of(st);
    size_t n = f->n_verified, first = host != NULL ? range_of(f, host, &n) : 0;
    *ret = n > 0 ? f->verified + first : NULL;
    return n;
}

const Skein__FenceChange *state_fence_device(const struct state *st, const char *host,
                                             const char *id)
{
    Skein__FenceChange *const *devices;
    size_t n = state_fence_devices(st, host, &devices);
    for (size_t i = 0; id != NULL && i < n; i++)
        if (strcmp(devices[i]->device, id) == 0)
            return devices[i];
    return NULL;
}

bool state_fence_verified(const struct state *st, const char *host)
{
    Skein__FenceChange *const *devices;
    return state_fence_devices(st, host, &devices) > 0;
}

static bool revoke_device(struct state *st, const char *host, const char *id)
{
    size_t n, first = range_of(fence_of(st), host, &n);
    for (size_t i = first; i < first + n; i++)
        if (strcmp(st->fence->verified[i]->device, id) == 0) {
            messages_remove(st->fence->verified, &st->fence->n_verified, i);
            return true;
        }
    return false;
}

static void verify_device(struct state *st, const Skein__FenceChange *change, const char *fencer)
{
    Skein__FenceState *f = writable(st);
    size_t n, first = range_of(f, change->about->host, &n);
    insert(st, &f->verified, &f->n_verified, first + n, change, fencer);
    if (n == FENCE_VERIFIED_MAX)
        messages_remove(f->verified, &f->n_verified, first);
}

/* ---- losses ---- */

static const Skein__FenceChange *find_grant(const struct state *st, const char *host, uint64_t loss)
{
    const Skein__FenceState *f = fence_of(st);
    for (size_t i = 0; loss != 0 && i < f->n_grants; i++)
        if (f->grants[i]->about->loss == loss && strcmp(f->grants[i]->about->host, host) == 0)
            return f->grants[i];
    return NULL;
}

bool state_fence_granted(const struct state *st, const char *host, uint64_t loss)
{
    return find_grant(st, host, loss) != NULL;
}

const Skein__FenceChange *state_fence_find_power_off(const struct state *st,
                                                     const Skein__HostRecord *host, msec wall)
{
    if (!ha_is_proven_lost(host) || host->proof->kind != HA_PROOF(FENCE))
        return NULL;
    const Skein__FenceChange *granted = find_grant(st, host->host, host->loss);
    msec proven_at = (msec)host->proof->at_ms;
    if (granted == NULL || proven_at - (msec)granted->at_ms > POWER_OFF_WITHIN_MS)
        return NULL;
    return wall - proven_at <= FENCE_POWER_ON_WITHIN_MS ? granted : NULL;
}

static bool holds_protected_vm(const struct ha *ha, const char *host)
{
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(ha, host, &vms);
    for (size_t i = 0; i < n_vms; i++)
        if (vms[i]->protect && ha_holder(vms[i], host) != NULL)
            return true;
    return false;
}

static int check_limit(const struct state *st, unsigned per_hour, msec wall, struct err *err)
{
    const Skein__FenceState *f = fence_of(st);
    if (per_hour == 0)
        return err_set(err, ERR_DENIED, "high availability was enabled with --fences-per-hour 0");
    if (f->n_grants < per_hour)
        return 0;
    msec free_at = (msec)f->grants[f->n_grants - per_hour]->at_ms + HOUR_MS;
    if (wall >= free_at)
        return 0;
    return err_set(err, ERR_LIMIT, "the limit of %u power-off%s per hour is reached until %s",
                   per_hour, per_hour == 1 ? "" : "s", TIME_TEXT(free_at));
}

int state_fence_check(const struct state *st, const char *host, uint64_t loss, msec wall,
                      struct err *err)
{
    const struct ha_consent *consent = ha_consent(st->ha);
    const Skein__HostRecord *record = ha_host(st->ha, host);
    if (consent == NULL)
        return err_set(err, ERR_DENIED, "high availability is disabled");
    if (!ha_is_lost(record) || record->loss != loss || ha_is_proven_lost(record))
        return err_set(err, ERR_STALE, "the loss is closed");
    if (!holds_protected_vm(st->ha, host))
        return err_set(err, ERR_DENIED, "it runs no protected VM");
    if (admin_find_freeze_blocking_ha(st->admin, wall) != NULL)
        return err_set(err, ERR_DENIED, "the cluster is frozen");
    return state_fence_granted(st, host, loss)
               ? 0
               : check_limit(st, consent->fences_per_hour, wall, err);
}

static int grant(struct state *st, const Skein__FenceChange *change, const char *fencer,
                 struct err *err)
{
    const Skein__FenceCase *about = change->about;
    if (state_fence_check(st, about->host, about->loss, st->last.at, err) < 0)
        return -(int)err->code;
    if (state_fence_granted(st, about->host, about->loss))
        return err_set(err, ERR_EXISTS, "the power-off is already granted");
    Skein__FenceState *f = writable(st);
    while (f->n_grants > 0 && (msec)f->grants[0]->at_ms + HOUR_MS <= st->last.at)
        messages_remove(f->grants, &f->n_grants, 0);
    insert(st, &f->grants, &f->n_grants, f->n_grants, change, fencer);
    return 0;
}

char *fence_lease_of(const Skein__VmRecord *vm, const char *host)
{
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err err;
    if (!vm->protect || vm->n_holders != 1 || ha_holder(vm, host) == NULL ||
        vm->definition == NULL || strcmp(vm->definition->host, host) != 0 ||
        host_signed_peek(vm->definition, &skein__vm_definition__descriptor, &m, &err) < 0)
        return NULL;
    const Skein__VmDetail *detail = ((const Skein__VmDefinition *)m)->vm;
    return detail != NULL && detail->lease != NULL ? xstrdup(detail->lease) : NULL;
}

bool state_fence_has_leases(const struct state *st, const char *host)
{
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(st->ha, host, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        _cleanup_(freep) char *lease = fence_lease_of(vms[i], host);
        if (lease != NULL)
            return true;
    }
    return false;
}

static int prove_lease(struct state *st, const Skein__FenceChange *change, struct err *err)
{
    const char *host = change->about->host;
    const Skein__HostRecord *record = ha_host(st->ha, host);
    const Skein__FenceLease *acquired = change->lease;
    if (acquired == NULL || acquired->uuid == NULL || acquired->lease == NULL)
        return err_set(err, ERR_INVALID, "the change names no lease");
    const Skein__VmRecord *vm = ha_vm(st->ha, acquired->uuid);
    _cleanup_(freep) char *lease = vm != NULL ? fence_lease_of(vm, host) : NULL;
    if (!ha_is_lost(record) || record->loss != change->about->loss)
        return err_set(err, ERR_STALE, "the loss is closed");
    if (lease == NULL || strcmp(lease, acquired->lease) != 0)
        return err_set(err, ERR_STALE, "the VM does not hold that lease on %s", host);
    ha_remove_holder(st->ha, acquired->uuid, host, HA_PROOF(LEASE), state_ha_time(st));
    return 0;
}

static int apply_to_loss(struct state *st, const Skein__FenceChange *change, const char *fencer,
                         struct err *err)
{
    Skein__LossProof proof = SKEIN__LOSS_PROOF__INIT;
    if (change->verb == FENCE_VERB(PROVE_LEASE))
        return prove_lease(st, change, err);
    if (state_fence_device(st, change->about->host, change->device) == NULL)
        return err_set(err, ERR_DENIED, "the device has not passed a drill");
    if (change->verb == FENCE_VERB(GRANT))
        return grant(st, change, fencer, err);
    if (change->verb != FENCE_VERB(PROVE))
        return err_set(err, ERR_INVALID, "the change does not apply to a loss");
    CODEC_SET(&proof, loss, change->about->loss);
    CODEC_SET(&proof, kind, HA_PROOF(FENCE));
    proof.by = (char *)fencer;
    proof.message = change->message;
    return ha_prove_loss(st->ha, change->about->host, &proof, state_ha_time(st), err);
}

/* ---- drills ---- */

const Skein__FenceDrill *state_fence_drill(const struct state *st)
{
    return fence_of(st)->drill;
}

bool fence_drill_is_open(const Skein__FenceDrill *drill, msec wall)
{
    return drill != NULL && !drill->ended && wall < (msec)drill->at_ms + FENCE_DRILL_STEP_MS;
}

int state_begin_fence_drill(struct state *st, const struct ha_command *c,
                            const ProtobufCBinaryData *envelope, struct err *err)
{
    const Skein__FenceDrill *old = state_fence_drill(st);
    Skein__FenceCase about = SKEIN__FENCE_CASE__INIT;
    Skein__FenceDrill drill = SKEIN__FENCE_DRILL__INIT;
    if (fence_drill_is_open(old, st->last.at) && old->fencer != NULL)
        return err_set(err, ERR_CONFLICT,
                       "the fence drill of %s is still running; try: skein fence list",
                       old->about->host);
    about.host = (char *)c->host;
    CODEC_SET(&about, drill, st->index);
    drill.about = &about;
    CODEC_SET(&drill, envelope, *envelope);
    drill.person = (char *)c->person;
    CODEC_SET(&drill, at_ms, (uint64_t)st->last.at);
    skein__fence_drill__free_unpacked(writable(st)->drill, NULL);
    st->fence->drill = CODEC_COPY(&drill);
    return 0;
}

static int apply_to_drill(struct state *st, const Skein__FenceChange *change, const char *fencer,
                          struct err *err)
{
    Skein__FenceDrill *drill = fence_of(st)->drill;
    if (!fence_drill_is_open(drill, st->last.at) ||
        !codec_equal(&drill->about->base, &change->about->base))
        return err_set(err, ERR_STALE, "the drill has ended");
    if (change->verb == FENCE_VERB(END)) {
        drill->has_ended = drill->ended = 1;
        replace_copy(&drill->message, change->message);
        return 0;
    }
    if (change->device == NULL || (drill->fencer != NULL && strcmp(drill->fencer, fencer) != 0))
        return err_set(err, ERR_DENIED, "another fencer runs the drill");
    bool current = drill->device != NULL && strcmp(drill->device, change->device) == 0;
    if (change->verb == FENCE_VERB(GRANT) && drill->device == NULL) {
        revoke_device(st, drill->about->host, change->device);
        replace_copy(&drill->fencer, fencer);
        replace_copy(&drill->device, change->device);
        drill->at_ms = (uint64_t)st->last.at;
    } else if (change->verb == FENCE_VERB(VERIFY) && current) {
        verify_device(st, change, fencer);
        replace_copy(&drill->device, NULL);
    } else {
        return err_set(err, ERR_STALE, "the drill is at another step");
    }
    return 0;
}

/* ---- entries and images ---- */

static const char *event_of(const Skein__FenceChange *change)
{
    static const char *const events[] = {[FENCE_VERB(GRANT)] = "fence.granted",
                                         [FENCE_VERB(VERIFY)] = "fence.verified",
                                         [FENCE_VERB(END)] = "fence.drill_passed",
                                         [FENCE_VERB(REVOKE)] = "fence.revoked",
                                         [FENCE_VERB(PROVE)] = "fence.proven",
                                         [FENCE_VERB(PROVE_LEASE)] = "fence.lease_expired"};
    bool failed = change->verb == FENCE_VERB(END) && change->message != NULL;
    return failed ? "fence.drill_failed" : events[change->verb];
}

static int apply_change(struct state *st, const Skein__FenceChange *change, const char *fencer,
                        struct err *err)
{
    if (change->about == NULL || change->about->host == NULL || !change->has_verb)
        return err_set(err, ERR_INVALID, "the change is incomplete");
    if (!fence_is_fencer(ha_consent(st->ha), st->conf, fencer))
        return err_set(err, ERR_DENIED, "%s is not a fencer", fencer);
    if (change->verb == FENCE_VERB(REVOKE))
        return change->device != NULL && revoke_device(st, change->about->host, change->device)
                   ? 0
                   : err_set(err, ERR_STALE, "the device is not verified");
    if (strcmp(change->about->host, fencer) == 0)
        return err_set(err, ERR_DENIED, "a host cannot fence itself");
    return change->about->drill != 0 ? apply_to_drill(st, change, fencer, err)
                                     : apply_to_loss(st, change, fencer, err);
}

int state_apply_fence(struct state *st, const Skein__HostSigned *m, struct err *err)
{
    const struct trust *trust;
    _cleanup_(decoded_freep) ProtobufCMessage *opened = NULL;
    if (state_trust(st, &trust, err) < 0 ||
        host_signed_open(trust, m, &skein__fence_change__descriptor, st->last.at, &opened, err) < 0)
        return err_wrap(err, "fencing");
    const Skein__FenceChange *change = (const Skein__FenceChange *)opened;
    if (apply_change(st, change, m->host, err) < 0)
        return err_wrap(err, "fencing");
    note_applied(st, STATE_FENCE, change->about->host, change->message);
    st->last.stage = event_of(change);
    set_text(st->last.who, sizeof st->last.who, m->host);
    set_text(st->last.digest, sizeof st->last.digest, change->device);
    return 0;
}

void state_clear_fence_operations(struct state *st, bool keeps_limit)
{
    if (st->fence == NULL)
        return;
    skein__fence_drill__free_unpacked(TAKE_PTR(st->fence->drill), NULL);
    for (size_t i = 0; i < st->fence->n_grants; i++)
        st->fence->grants[i]->about->loss = 0; /* it permits nothing any more */
    while (!keeps_limit && st->fence->n_grants > 0)
        messages_remove(st->fence->grants, &st->fence->n_grants, 0);
}

static bool has_host(const Skein__FenceCase *about)
{
    return about != NULL && about->host != NULL;
}

int state_fence_restore(struct state *st, const Skein__StateImage *m, struct err *err)
{
    if (!m->has_fence)
        return 0;
    if (codec_unpack(&skein__fence_state__descriptor, "fencing", m->fence.data, m->fence.len,
                     (ProtobufCMessage **)&st->fence, err) < 0)
        return -(int)err->code;
    const Skein__FenceState *f = st->fence;
    bool valid = f->drill == NULL || (has_host(f->drill->about) && f->drill->person != NULL);
    for (size_t i = 0; valid && i < f->n_grants; i++)
        valid = has_host(f->grants[i]->about) && f->grants[i]->at_ms <= INT64_MAX / 2;
    for (size_t i = 0; valid && i < f->n_verified; i++)
        valid = has_host(f->verified[i]->about) && f->verified[i]->device != NULL;
    if (!valid || (f->drill != NULL && f->drill->at_ms > INT64_MAX / 2))
        return err_set(err, ERR_INVALID, "fencing: a record is incomplete");
    return 0;
}
