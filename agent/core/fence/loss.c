/* loss.c - a fencer's work on one loss.
 *
 * Nothing happens until a majority of the voters confirms the loss. The fencer then queries the
 * host's verified devices, and probes the host for signs of life. The first row that matches
 * decides the next step:
 *
 *   a voter reaches the host, or the probe finds life   wait
 *   a device reports "off", and none contradicts it     sign the proof
 *   no device reports "on"                              wait, and query again
 *   a majority has not failed to reach the host for
 *     the whole timeout, or has an objection            wait
 *   the power-off is not committed                      request it, which uses the hourly limit
 *   otherwise                                           run "off" on the first working device
 *
 * The result of "off" is never a proof. Only a separate "status" is. While the host shows no sign
 * of life, the fencer also tries the sanlock leases of its VMs (leases.c).
 *
 * After the proof, the fencer that has cut the power restores it if a majority reports that VMs
 * wait for the host. The voters know that fencer, so it continues after a restart of its agent. */
#include "agent/core/fence/fence_priv.h"
#include "proto/base/texts.h"

#define WATCH_MIN_MS 2000  /* voters and probes try for this long, however short the timeout is */
#define RANK_DELAY_MS 3000 /* a fencer leaves this much time to each fencer before it */
/* A status query changes nothing, but a BMC accepts only a few sessions at a time. */
#define STATUS_RANK_DELAY_MS 1000
#define COMMIT_SPREADS_MS 1000 /* a voter learns of a commit with the next Raft heartbeat */
/* The first probe runs beside the first status query, and must not delay its proof. */
#define FIRST_PROBE_MS 400
#define PROBE_MS 1500
#define PROBE_EVERY_MS 500
#define PROBE_ALIVE_EVERY_MS 3000 /* libvirt logs every probe */
#define PROBE_FRESH_MS 4000
#define STATUS_EVERY_MS 5000 /* grows to the maximum during a long loss */
#define STATUS_EVERY_MAX_MS 60000
#define OFF_RETRY_MS 15000 /* meanwhile the next device has its turn */
/* After this many refused logins in a row, the queries pause, so that the account stays usable. */
#define REFUSALS_MAX 2
#define REFUSAL_PAUSE_MS (15 * (msec)60000)
/* If a failure may be a refusal or an outage, one more query follows after a switch's recovery. */
#define OUTAGE_PAUSE_MS 100000
#define POWER_ON_ATTEMPTS 4
#define POWER_ON_RETRY_MS 15000

struct device {
    char id[FENCE_ID_SIZE], name[HV_NAME_MAX], agent[HV_NAME_MAX];
    uint64_t job; /* 0: none is running */
    enum fence_op op;
    Skein__FencePower power;
    msec status_at;      /* when the last status arrived */
    msec query_at;       /* when the next one is due */
    msec off_at;         /* when the last "off" ended; 0: never */
    bool has_cut_power;  /* an "off" has succeeded */
    uint64_t version;    /* of its file */
    unsigned refusals;   /* consecutive logins that were, or may have been, refused */
    bool hides_refusals; /* its fence agent reports a refused login like any other failure */
    bool distrusted;     /* it has reported "off" while libvirt responded */
    char error[FENCE_MESSAGE_SIZE];
};

struct fence_loss {
    struct fence_poll poll;
    msec began, ordered_at;
    unsigned rank;
    struct device devices[FENCE_HOST_DEVICES_MAX];
    size_t n_devices;
    struct fence_leases leases;

    uint64_t probe_job;
    msec probe_began, probe_at;     /* of the last probe; when the next one is due */
    msec probed_at;                 /* when the last probe ended; 0: none has */
    msec silent_since;              /* the start of the first probe without a sign of life */
    char alive[FENCE_MESSAGE_SIZE]; /* the last probe's sign of life, or its error */
    bool has_lived;                 /* any probe has found a sign of life */

    const struct device *proof; /* NULL: there is none yet */
    char said[FENCE_MESSAGE_SIZE];
    msec note_at;

    msec proven_at;   /* when a majority first reported a committed proof; 0: it has not */
    msec power_on_at; /* the earliest time of the next attempt */
    unsigned power_on_attempts;
    bool is_powered_on;
};

struct fence_loss *fence_loss_new(const struct step *s, const Skein__FenceCase *about)
{
    struct fence_loss *l = xcalloc(1, sizeof *l);
    fence_poll_init(&l->poll, about);
    l->began = l->ordered_at = s->now.mono;
    return l;
}

void fence_loss_free(struct fence_loss *l)
{
    fence_poll_done(&l->poll);
    free(l);
}

struct fence_poll *fence_loss_poll(struct fence_loss *l)
{
    return &l->poll;
}

void fence_loss_ordered(struct fence_loss *l, const struct step *s, unsigned rank)
{
    l->ordered_at = s->now.mono;
    l->rank = MIN(rank, (unsigned)HA_FENCERS_MAX);
}

/* ---- tests of the voters' answers ---- */

static bool is_proven(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->proven;
}

static bool is_needed(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->proven && a->needed;
}

static bool names_switch(const Skein__FenceAnswer *a, const void *id)
{
    return a->proven && text_is(a->device, id);
}

static bool reaches(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->open && a->reachable;
}

static bool objects(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->open && a->reason != NULL;
}

static bool has_addresses(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->open && a->n_addresses > 0;
}

static bool agrees(const Skein__FenceAnswer *a, const void *wait)
{
    return a->open && a->reason == NULL && a->unreachable_ms >= WATCH_MIN_MS &&
           (msec)a->silent_ms >= *(const msec *)wait;
}

static bool grants(const Skein__FenceAnswer *a, const void *wait)
{
    return agrees(a, wait) && a->granted;
}

/* ---- jobs ---- */

static void take_devices(struct fence_loss *l, const struct step *s, const struct fence_checks *k)
{
    Skein__FenceDevice *const *own;
    size_t n = fence_report_devices(k->report, l->poll.about->host, &own);
    for (size_t i = 0; i < l->n_devices; i++) {
        struct device *d = &l->devices[i];
        const Skein__FenceDevice *listed = fence_report_find(k->report, l->poll.about->host, d->id);
        if (listed == NULL || listed->version == d->version)
            continue;
        /* The password may have been corrected. */
        d->version = listed->version;
        d->refusals = 0;
        d->query_at = s->now.mono;
    }
    for (size_t i = 0; i < n && l->n_devices < FENCE_HOST_DEVICES_MAX; i++) {
        bool known = own[i]->id == NULL || own[i]->miswired ||
                     FIND_BY_TEXT(l->devices, l->n_devices, id, own[i]->id) != NULL;
        if (known || !fence_poll_majority(&l->poll, s, fence_is_verified, own[i]->id))
            continue;
        struct device *d = &l->devices[l->n_devices++];
        snprintf(d->id, sizeof d->id, "%s", own[i]->id);
        snprintf(d->name, sizeof d->name, "%s", own[i]->name);
        snprintf(d->agent, sizeof d->agent, "%s", own[i]->agent);
        d->version = own[i]->version;
        d->hides_refusals = own[i]->account != 0;
    }
}

static void run(struct fence_loss *l, struct step *s, struct device *d, enum fence_op op)
{
    d->op = op;
    d->job = fence_device_job(s, l->poll.about->host, op, d->id);
}

static void probe(struct fence_loss *l, struct step *s)
{
    const struct fence_vote *vote = fence_poll_find(&l->poll, s, has_addresses, NULL);
    if (vote == NULL)
        vote = fence_poll_find(&l->poll, s, fence_is_open, NULL);
    const Skein__FenceAnswer *a = vote->answer;
    struct fence_call call = {
        .op = FENCE_OP_PROBE,
        .timeout = l->probed_at == 0 ? FIRST_PROBE_MS : PROBE_MS,
        .n_addresses = MIN(a->n_addresses, (size_t)FENCE_ADDRESSES_MAX),
        .n_guests = MIN(a->n_guests, (size_t)FENCE_GUESTS_MAX),
    };
    for (size_t i = 0; i < call.n_addresses; i++)
        snprintf(call.addresses[i], FENCE_ADDRESS_SIZE, "%s", a->addresses[i]);
    for (size_t i = 0; i < call.n_guests; i++)
        snprintf(call.guests[i], FENCE_ADDRESS_SIZE, "%s", a->guests[i]);
    l->probe_began = s->now.mono;
    l->probe_job = fence_job(s, l->poll.about->host, &call);
}

static void observe(struct fence_loss *l, struct step *s)
{
    if (l->probe_job == 0 && s->now.mono >= l->probe_at)
        probe(l, s);
    if (s->now.mono < l->began + (msec)l->rank * STATUS_RANK_DELAY_MS)
        return;
    for (size_t i = 0; i < l->n_devices; i++) {
        struct device *d = &l->devices[i];
        if (d->job == 0 && !d->distrusted && s->now.mono >= d->query_at)
            run(l, s, d, FENCE_OP_STATUS);
    }
}

static void probed(struct fence_loss *l, const struct fence_context *c, struct fence_checks *k,
                   const struct hv_result *result)
{
    msec now = c->step->now.mono;
    bool was_alive = l->alive[0] != '\0';
    fence_text(l->alive, "%s", result->err.code != ERR_OK ? result->err.msg : result->fence.alive);
    bool alive = l->alive[0] != '\0';
    l->probe_job = 0;
    l->probed_at = now;
    l->has_lived = l->has_lived || alive;
    l->probe_at = now + (alive ? PROBE_ALIVE_EVERY_MS : PROBE_EVERY_MS);
    if (alive || l->silent_since == 0)
        l->silent_since = alive ? 0 : l->probe_began;
    for (size_t i = 0; i < l->n_devices; i++) {
        struct device *d = &l->devices[i];
        if (result->fence.libvirt && d->power == FENCE_POWER(OFF) &&
            d->status_at < l->probe_began) {
            d->distrusted = true;
            d->power = FENCE_POWER(UNKNOWN);
            fence_text(d->error, "it reported \"off\" while the host was running");
            fence_checks_miswired(k, c, l->poll.about->host, d->id);
        } else if (was_alive && !alive) { /* the host may have lost power just now */
            d->power = FENCE_POWER(UNKNOWN);
            if (d->refusals < REFUSALS_MAX)
                d->query_at = now;
        }
    }
}

static msec query_interval(const struct fence_loss *l, const struct fence_context *c,
                           const struct device *d)
{
    msec age = c->step->now.mono - l->began;
    if (d->hides_refusals && d->refusals == REFUSALS_MAX)
        return OUTAGE_PAUSE_MS;
    if (d->refusals >= REFUSALS_MAX)
        return REFUSAL_PAUSE_MS;
    /* A host that loses power during the timeout need not wait for its end. */
    if (d->power == FENCE_POWER(ON) && c->consent != NULL && age < c->consent->fence_timeout)
        return STATUS_EVERY_MS;
    return MIN(STATUS_EVERY_MS + age / 10, (msec)STATUS_EVERY_MAX_MS);
}

static bool may_be_refusal(const struct device *d, enum err_code code)
{
    /* A fence agent that is not installed has tried no login. */
    if (code == ERR_OK || code == ERR_NOT_FOUND)
        return false;
    return d->hides_refusals || code == ERR_UNAUTHENTICATED;
}

static void device_answered(struct fence_loss *l, const struct fence_context *c, struct device *d,
                            const struct hv_result *result)
{
    msec now = c->step->now.mono;
    bool failed = result->err.code != ERR_OK;
    d->job = 0;
    d->power = FENCE_POWER(UNKNOWN);
    if (failed)
        fence_text(d->error, "%s", result->err.msg);
    if (d->op == FENCE_OP_ON) {
        if (failed)
            effect_notice(c->step, "fencing of %s: device %s cannot power the host on: %s",
                          l->poll.about->host, d->name, d->error);
        l->is_powered_on = !failed;
        l->power_on_at = now + POWER_ON_RETRY_MS;
        return;
    }
    if (d->op == FENCE_OP_OFF) {
        d->has_cut_power = d->has_cut_power || !failed;
        if (!failed)
            fence_text(d->error, "it accepted the command, but still reports \"on\"");
        d->off_at = d->query_at = now;
        return;
    }
    if (!failed)
        d->power = result->fence.on ? FENCE_POWER(ON) : FENCE_POWER(OFF);
    if (!failed && d->off_at == 0)
        d->error[0] = '\0';
    d->status_at = now;
    d->refusals = may_be_refusal(d, result->err.code) ? d->refusals + 1 : 0;
    d->query_at = now + query_interval(l, c, d);
}

void fence_loss_hv(struct fence_loss *l, const struct fence_context *c, struct fence_checks *k,
                   const struct hv_result *result)
{
    fence_leases_hv(&l->leases, c->step, result);
    if (result->job == l->probe_job)
        probed(l, c, k, result);
    for (size_t i = 0; i < l->n_devices; i++)
        if (result->job == l->devices[i].job)
            device_answered(l, c, &l->devices[i], result);
}

/* ---- decisions ---- */

struct news {
    char text[FENCE_MESSAGE_SIZE];
    bool blocked;
    Skein__FenceVerb verb;
    const struct device *device; /* of the verb */
};

static void tell(struct fence_loss *l, const struct fence_context *c, const struct news *news)
{
    Skein__FenceNote note = SKEIN__FENCE_NOTE__INIT;
    bool changed = strcmp(news->text, l->said) != 0;
    if (!changed && c->step->now.mono < l->note_at)
        return;
    if (changed)
        effect_notice(c->step, "fencing of %s: %s", l->poll.about->host, news->text);
    memcpy(l->said, news->text, sizeof l->said);
    l->note_at = c->step->now.mono + FENCE_NOTE_EVERY_MS;
    note.about = l->poll.about;
    note.message = l->said;
    CODEC_SET(&note, blocked, news->blocked);
    fence_note(c, &note, news->verb, news->device != NULL ? news->device->id : NULL, l->said);
}

static const struct device *find_proof(const struct fence_loss *l)
{
    const struct device *off = NULL;
    bool on = false;
    for (size_t i = 0; i < l->n_devices; i++) {
        const struct device *d = &l->devices[i];
        if (d->power == FENCE_POWER(OFF) && d->off_at != 0)
            return d;
        if (d->power == FENCE_POWER(OFF) && off == NULL)
            off = d;
        on = on || d->power == FENCE_POWER(ON);
    }
    return on ? NULL : off;
}

/* The first device that reports "on" and has not just failed. NULL also while a device is being
 * switched off, and until the status that follows has arrived. */
static struct device *find_switch(struct fence_loss *l, msec now, struct news *news)
{
    struct device *found = NULL;
    fence_text(news->text, "querying the power status");
    for (size_t i = l->n_devices; i-- > 0;) {
        struct device *d = &l->devices[i];
        if ((d->job != 0 && d->op == FENCE_OP_OFF) || d->off_at > d->status_at) {
            fence_text(news->text, "powering the host off with device %s", d->name);
            news->blocked = false;
            return NULL;
        }
        if (d->power == FENCE_POWER(ON) && (d->off_at == 0 || now - d->off_at >= OFF_RETRY_MS)) {
            if (found == NULL || d->off_at <= found->off_at)
                found = d;
        } else if (d->error[0] != '\0') {
            fence_text(news->text, "device %s failed: %s", d->name, d->error);
            news->blocked = true;
        }
    }
    news->blocked = news->blocked && found == NULL;
    return found;
}

static void consider_power_off(struct fence_loss *l, const struct fence_context *c,
                               struct news *news)
{
    struct step *s = c->step;
    msec wait = c->consent->fence_timeout + (msec)l->rank * RANK_DELAY_MS;
    struct device *d = find_switch(l, s->now.mono, news);
    const struct fence_vote *objection = fence_poll_find(&l->poll, s, objects, NULL);
    if (d == NULL)
        return;
    /* After a sign of life, the whole timeout starts again. */
    bool silent = s->now.mono - l->silent_since >= (l->has_lived ? wait : WATCH_MIN_MS);
    if (silent && fence_poll_majority(&l->poll, s, agrees, &(msec){wait - FENCE_ASK_EVERY_MS}))
        fence_poll_hurry(&l->poll);
    if (!silent || !fence_poll_majority(&l->poll, s, agrees, &wait)) {
        news->blocked = objection != NULL;
        if (objection != NULL)
            fence_text(news->text, "the host is on, but is not powered off, because %s",
                       objection->answer->reason);
        else
            fence_text(news->text, "the host is on; it is powered off after %lld s of silence",
                       (long long)c->consent->fence_timeout / 1000);
    } else if (!fence_poll_majority(&l->poll, s, grants, &wait)) {
        fence_text(news->text, "requesting permission to power the host off");
        news->verb = FENCE_VERB(GRANT);
        news->device = d;
    } else {
        effect_audit(s, "fence.off", "{s:s, s:I, s:s, s:s}", "about", l->poll.about->host, "loss",
                     (json_int_t)l->poll.about->loss, "device", d->name, "agent", d->agent);
        run(l, s, d, FENCE_OP_OFF); /* the result of a status query in progress is dropped */
        fence_text(news->text, "powering the host off with device %s", d->name);
    }
}

static void decide(struct fence_loss *l, const struct fence_context *c, struct news *news)
{
    const struct fence_vote *witness = fence_poll_find(&l->poll, c->step, reaches, NULL);
    if (witness != NULL || l->alive[0] != '\0') {
        news->blocked = true;
        if (witness != NULL)
            fence_text(news->text, "the host is not fenced, because %s reaches it", witness->voter);
        else
            fence_text(news->text, "the host is not fenced: %s", l->alive);
    } else if (l->probed_at == 0 || c->step->now.mono - l->probed_at > PROBE_FRESH_MS) {
        fence_text(news->text, "querying the power status");
    } else if ((l->proof = find_proof(l)) == NULL) {
        consider_power_off(l, c, news);
        fence_leases_step(&l->leases, c, &l->poll);
    }
    if (l->n_devices == 0 && !news->blocked)
        fence_text(news->text, "%s",
                   l->leases.error[0] != '\0'
                       ? l->leases.error
                       : "waiting for the sanlock leases of its VMs to expire");
}

static bool is_switching(const struct fence_loss *l)
{
    for (size_t i = 0; i < l->n_devices; i++)
        if (l->devices[i].job != 0 && l->devices[i].op == FENCE_OP_OFF)
            return true;
    return false;
}

/* ---- after the proof ---- */

/* Returns the device with which this fencer has powered the host off, or NULL. */
static struct device *find_used_switch(struct fence_loss *l, const struct step *s)
{
    struct device *found = NULL;
    for (size_t i = 0; i < l->n_devices; i++) {
        struct device *d = &l->devices[i];
        if (d == l->proof && d->off_at != 0)
            return d;
        /* The "off" was run before this agent restarted. */
        if (d->off_at == 0 && fence_poll_majority(&l->poll, s, names_switch, d->id))
            d->has_cut_power = true;
        if (d->has_cut_power) /* another fencer may have been faster with the proof */
            found = d;
    }
    return found;
}

/* The start gate makes this safe: no later boot starts a protected VM without a claim. Returns
 * false when there is nothing more to do. */
static bool consider_power_on(struct fence_loss *l, const struct fence_context *c)
{
    struct step *s = c->step;
    struct device *d = find_used_switch(l, s);
    if (d == NULL || l->is_powered_on)
        return false;
    if (d->job != 0 && d->op == FENCE_OP_ON)
        return true;
    if (l->power_on_attempts == POWER_ON_ATTEMPTS ||
        s->now.mono - l->proven_at > FENCE_POWER_ON_WITHIN_MS)
        return false;
    bool is_wanted =
        fence_poll_majority(&l->poll, s, c->consent->power_on ? is_proven : is_needed, NULL);
    if (!is_wanted || s->now.mono < l->power_on_at)
        return true;
    effect_audit(s, "fence.on", "{s:s, s:s}", "about", l->poll.about->host, "device", d->name);
    effect_notice(s, "fencing of %s: powering the host on again with device %s",
                  l->poll.about->host, d->name);
    l->power_on_attempts++;
    run(l, s, d, FENCE_OP_ON);
    return true;
}

bool fence_loss_step(struct fence_loss *l, const struct fence_context *c,
                     const struct fence_checks *k)
{
    struct step *s = c->step;
    struct news news = {0};
    if (c->consent == NULL || !fence_is_fencer(c->consent, s->conf, s->conf->host))
        return false;
    if (l->proven_at == 0 && !is_switching(l) && fence_poll_majority(&l->poll, s, is_proven, NULL))
        l->proven_at = s->now.mono;
    if (l->proven_at != 0) {
        fence_poll_tick(&l->poll, s);
        take_devices(l, s, k);
        /* While the leader repeats its order, a dropped case would return, and power on again. */
        return consider_power_on(l, c) || s->now.mono - l->ordered_at <= FENCE_FORGET_MS;
    }
    if (!is_switching(l) && s->now.mono - l->ordered_at > FENCE_FORGET_MS)
        return false;
    fence_poll_tick(&l->poll, s);
    if (!fence_poll_majority(&l->poll, s, fence_is_open, NULL)) {
        if (s->now.mono - l->began < COMMIT_SPREADS_MS)
            fence_poll_hurry(&l->poll);
        return true;
    }
    take_devices(l, s, k);
    if (l->n_devices == 0 && !fence_leases_exist(&l->poll, s))
        return true;
    if (l->proof == NULL)
        decide(l, c, &news);
    if (l->proof == NULL) {
        observe(l, s);
    } else {
        news = (struct news){.verb = FENCE_VERB(PROVE), .device = l->proof};
        fence_text(news.text, "device %s (%s) %s", l->proof->name, l->proof->agent,
                   l->proof->off_at != 0 ? "has powered the host off"
                                         : "reports that the host is off");
    }
    tell(l, c, &news);
    return true;
}
