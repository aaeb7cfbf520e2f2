/* voter.c - a voter's answer to a fencer. The voter relies on neither the leader nor gossip: it
 * pings the lost host itself for as long as a fencer asks. */
#include "agent/core/fence/fence_priv.h"
#include "agent/core/fleet/agent_versions.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/hosts.h"
#include "proto/base/texts.h"

#define PING_EVERY_MS 500
#define REACHED_FOR_MS 2000 /* after a response, the host counts as reachable */
#define LEASES_MAX 8        /* in one answer */
/* Gossip declares a host dead about this long after the host's last message. A voter that has no
 * connection of its own to the host assumes the minimum. */
#define DETECTION_MIN_MS 3000
#define DETECTION_MAX_MS 6000
/* A longer time without a leader is a loss of quorum, and a shorter one is an election. */
#define ELECTION_MS 5000
/* A host that has not been seen since the quorum returned gets this much time to reconnect, because
 * links come back one at a time. After this agent's start, the host may still be booting. */
#define QUIET_MS 60000
#define QUIET_AFTER_START_MS 300000
/* After a host was fenced, its protected VMs get this much time to restart elsewhere. */
#define RESTART_GRACE_MS 60000

struct watch {
    char host[HV_NAME_MAX];
    msec since; /* the first ping without a response */
    msec silent_since;
    msec asked_at, ping_at, reached_at;
    char guests[FENCE_GUESTS_MAX][FENCE_ADDRESS_SIZE];
    size_t n_guests;
    bool has_leases;
};

void fence_voter_role(struct fence_voter *v, const struct fence_context *c)
{
    msec now = c->step->now.mono;
    if (c->leader[0] == '\0') {
        if (v->leaderless_since == 0 && v->quiet_until != 0)
            v->leaderless_since = now;
        return;
    }
    if (v->quiet_until == 0) {
        v->quiet_until = now + QUIET_AFTER_START_MS;
    } else if (v->leaderless_since != 0 && now - v->leaderless_since > ELECTION_MS) {
        v->quiet_until = MAX(v->quiet_until, now + QUIET_MS);
        v->seen_after = now;
    }
    v->leaderless_since = 0;
}

void fence_voter_tick(struct fence_voter *v, const struct step *s)
{
    size_t kept = 0;
    if (v->seen_after == 0)
        v->seen_after = s->now.mono;
    for (size_t i = 0; i < v->n; i++)
        if (s->now.mono - v->watches[i].asked_at <= FENCE_FORGET_MS)
            v->watches[kept++] = v->watches[i];
    v->n = kept;
}

static struct watch *find_watch(const struct fence_voter *v, const char *host)
{
    return FIND_BY_TEXT(v->watches, v->n, host, host);
}

void fence_heard(struct fence *f, const struct step *s, const char *host)
{
    uint64_t hash = hash_fnv(HASH_FNV_START, host, strlen(host));
    f->voter.neighbours[hash % FENCE_NEIGHBOURS] = (struct fence_neighbour){hash, s->now.mono};
}

static msec last_heard(const struct fence_voter *v, const char *host, msec now)
{
    uint64_t hash = hash_fnv(HASH_FNV_START, host, strlen(host));
    const struct fence_neighbour *n = &v->neighbours[hash % FENCE_NEIGHBOURS];
    return n->hash == hash && now - n->heard_at <= DETECTION_MAX_MS ? n->heard_at
                                                                    : now - DETECTION_MIN_MS;
}

void fence_voter_pong(struct fence_voter *v, const struct step *s, const char *from)
{
    struct watch *w = find_watch(v, from);
    if (w != NULL)
        w->since = w->silent_since = w->reached_at = s->now.mono;
}

/* The first address of each VM, so that many VMs are represented. */
static void find_guests(struct watch *w, const struct ha *ha)
{
    Skein__VmRecord *const *vms;
    size_t n = ha_vms_of(ha, w->host, &vms);
    for (size_t i = 0; i < n && w->n_guests < FENCE_GUESTS_MAX; i++) {
        _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
        struct err err;
        if (vms[i]->n_holders != 1 || ha_holder(vms[i], w->host) == NULL ||
            host_signed_peek(vms[i]->definition, &skein__vm_definition__descriptor, &m, &err) < 0)
            continue;
        const Skein__VmDetail *vm = ((const Skein__VmDefinition *)m)->vm;
        if (vm != NULL && vm->n_answers > 0)
            snprintf(w->guests[w->n_guests++], FENCE_ADDRESS_SIZE, "%s", vm->answers[0]);
    }
}

static struct watch *watch(struct fence_voter *v, const struct fence_context *c, const char *host)
{
    msec now = c->step->now.mono;
    fence_voter_tick(v, c->step);
    struct watch *w = find_watch(v, host);
    if (w == NULL) {
        w = ARRAY_APPEND(v->watches, v->n, v->cap,
                         (struct watch){.since = now, .silent_since = last_heard(v, host, now)});
        snprintf(w->host, sizeof w->host, "%s", host);
        find_guests(w, state_ha(c->state));
        w->has_leases = state_fence_has_leases(c->state, host);
    }
    w->asked_at = now;
    if (now >= w->ping_at) {
        w->ping_at = now + PING_EVERY_MS;
        fence_ping(c->step, host);
    }
    return w;
}

static int check_quiet(const struct fence_voter *v, const struct fence_context *c, const char *name,
                       struct err *err)
{
    const struct view_host *host = view_find(c->view, name);
    msec left = v->quiet_until - c->step->now.mono;
    if (c->leader[0] == '\0')
        return err_set(err, ERR_UNAVAILABLE, "no leader is elected");
    if (left <= 0 || (host != NULL && view_get_last_sign_of_life(host) >= v->seen_after))
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "it has not been seen since the quorum formed, and has %lld s left to reconnect",
                   (long long)(left + 9999) / 10000 * 10);
}

/* Copies the IP address of ADDRESS[:PORT]. Returns false if it does not identify the host. */
static bool address_of(const char *text, char ret[FENCE_ADDRESS_SIZE])
{
    if (text == NULL)
        return false;
    bool bracket = text[0] == '[', bare_six = !bracket && strchr(text, ':') != strrchr(text, ':');
    size_t len = bare_six ? strlen(text) : strcspn(text + bracket, bracket ? "]" : ":");
    if (len == 0 || len >= FENCE_ADDRESS_SIZE)
        return false;
    snprintf(ret, FENCE_ADDRESS_SIZE, "%.*s", (int)len, text + bracket);
    bool numeric = bracket || bare_six || strspn(ret, "0123456789.") == len;
    return numeric && strcmp(ret, "0.0.0.0") != 0 && strcmp(ret, "::") != 0 &&
           strcmp(ret, "::1") != 0 && strncmp(ret, "127.", 4) != 0;
}

/* The strings of an answer. */
struct answer_parts {
    struct err reason;
    char *verified[FENCE_VERIFIED_MAX], *addresses[FENCE_ADDRESSES_MAX], *guests[FENCE_GUESTS_MAX];
    char address_texts[FENCE_ADDRESSES_MAX][FENCE_ADDRESS_SIZE];
    Skein__FenceLease lease_items[LEASES_MAX], *leases[LEASES_MAX]; /* "lease" is owned */
};

static void add_addresses(const struct view_host *host, Skein__FenceAnswer *a,
                          struct answer_parts *parts)
{
    if (host == NULL || host->capability == NULL)
        return;
    const char *texts[] = {host->capability->mesh_address, host->capability->migration_address};
    a->addresses = parts->addresses;
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (address_of(texts[i], parts->address_texts[i]))
            a->addresses[a->n_addresses++] = parts->address_texts[i];
}

static void add_leases(const struct ha *ha, Skein__FenceAnswer *a, struct answer_parts *parts)
{
    Skein__VmRecord *const *vms;
    size_t n = ha_vms_of(ha, a->about->host, &vms);
    a->leases = parts->leases;
    for (size_t i = 0; i < n && a->n_leases < LEASES_MAX; i++) {
        Skein__FenceLease *item = &parts->lease_items[a->n_leases];
        skein__fence_lease__init(item);
        item->uuid = vms[i]->uuid;
        item->lease = fence_lease_of(vms[i], a->about->host);
        if (item->lease != NULL)
            a->leases[a->n_leases++] = item;
    }
}

static bool waits_for_host(const struct ha *ha, const Skein__VmRecord *vm,
                           const Skein__HostRecord *host, msec wall)
{
    if (vm->state != HA_RECORD(INTERRUPTED) || strcmp(vm->host, host->host) != 0)
        return false;
    if (!vm->protect)
        return true;
    /* It is starting elsewhere, or only an operator may start it. */
    if (ha_check_restart(ha, vm, &(struct err){0}) < 0)
        return false;
    return wall - (msec)host->proof->at_ms >= RESTART_GRACE_MS;
}

/* Decides whether a host whose loss is proven should be powered on again. */
static bool is_needed(const struct fence_context *c, const Skein__HostRecord *host)
{
    const struct ha *ha = state_ha(c->state);
    const struct admin *admin = state_admin(c->state);
    msec wall = c->step->now.wall;
    /* An operator who has confirmed the loss may be working on the machine. */
    if (host->proof->kind != HA_PROOF(FENCE))
        return false;
    if (admin_host_state(admin, host->host) == SKEIN__HOST_STATE__HOST_MAINTENANCE ||
        state_host_is_removed(c->state, host->host))
        return false;
    /* This includes a cluster shutdown. */
    if (admin_find_freeze_blocking_ha(admin, wall) != NULL)
        return false;
    Skein__VmRecord *const *vms;
    size_t n = ha_vms_of(ha, host->host, &vms);
    for (size_t i = 0; i < n; i++)
        if (waits_for_host(ha, vms[i], host, wall))
            return true;
    return false;
}

static void answer_loss(struct fence_voter *v, const struct fence_context *c, const char *fencer,
                        Skein__FenceAnswer *a, struct answer_parts *parts)
{
    const Skein__FenceCase *about = a->about;
    const Skein__HostRecord *record = ha_host(state_ha(c->state), about->host);
    struct moment now = c->step->now;
    if (!ha_is_lost(record) || record->loss != about->loss)
        return;
    a->proven = ha_is_proven_lost(record);
    a->open = !a->proven;
    if (a->proven) {
        const Skein__FenceChange *off = state_fence_find_power_off(c->state, record, now.wall);
        if (off != NULL && text_is(off->fencer, fencer))
            a->device = off->device;
        CODEC_SET(a, needed, is_needed(c, record));
        return;
    }
    struct watch *w = watch(v, c, about->host);
    const struct view_host *seen = view_find(c->view, about->host);
    if (seen != NULL) /* a host that has just reconnected may not have answered a ping yet */
        w->since = MAX(w->since, view_get_last_sign_of_life(seen));
    if (agent_versions_is_refused(c->view, about->host, now.mono)) /* it cannot answer pings */
        fence_voter_pong(v, c->step, about->host);
    a->reachable = w->reached_at != 0 && now.mono - w->reached_at < REACHED_FOR_MS;
    a->unreachable_ms = (uint32_t)MIN(now.mono - w->since, (msec)UINT32_MAX);
    a->silent_ms = (uint32_t)MIN(now.mono - w->silent_since, (msec)UINT32_MAX);
    a->granted = state_fence_granted(c->state, about->host, about->loss);
    if (state_fence_check(c->state, about->host, about->loss, now.wall, &parts->reason) == 0)
        check_quiet(v, c, about->host, &parts->reason);
    add_addresses(view_find(c->view, about->host), a, parts);
    if (w->has_leases)
        add_leases(state_ha(c->state), a, parts);
    a->guests = parts->guests;
    for (size_t i = 0; i < w->n_guests; i++)
        a->guests[a->n_guests++] = w->guests[i];
}

static void answer_drill(const struct fence_context *c, Skein__FenceAnswer *a,
                         struct answer_parts *parts)
{
    const Skein__FenceDrill *drill = state_fence_drill(c->state);
    a->open = fence_drill_is_open(drill, c->step->now.wall) &&
              codec_equal(&drill->about->base, &a->about->base);
    if (!a->open)
        return;
    a->device = drill->device;
    if (admin_find_freeze_blocking_ha(state_admin(c->state), c->step->now.wall) != NULL)
        err_set(&parts->reason, ERR_DENIED, "the cluster is frozen");
}

void fence_voter_asked(struct fence_voter *v, const struct fence_context *c, const char *from,
                       const Skein__FenceAsk *ask)
{
    const struct node_conf *conf = c->step->conf;
    Skein__FenceAnswer a = SKEIN__FENCE_ANSWER__INIT;
    Skein__FenceChange *const *verified;
    struct answer_parts parts = {0};
    if (!step_votes(conf, conf->host) ||
        !fence_is_fencer(ha_consent(state_ha(c->state)), conf, from))
        return;
    a.has_asked_at = a.has_open = a.has_proven = a.has_reachable = 1;
    a.has_unreachable_ms = a.has_silent_ms = a.has_granted = 1;
    a.about = ask->about;
    a.asked_at = ask->asked_at;
    if (ask->about->drill != 0)
        answer_drill(c, &a, &parts);
    else
        answer_loss(v, c, from, &a, &parts);
    size_t n = state_fence_devices(c->state, ask->about->host, &verified);
    a.verified = parts.verified;
    for (size_t i = 0; i < MIN(n, (size_t)FENCE_VERIFIED_MAX); i++)
        a.verified[a.n_verified++] = verified[i]->device;
    a.reason = parts.reason.code != ERR_OK ? parts.reason.msg : NULL;
    FENCE_SEND(c->step, from, ANSWER, answer, &a);
    for (size_t i = 0; i < a.n_leases; i++)
        free(a.leases[i]->lease);
}
