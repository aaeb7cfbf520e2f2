/* drill.c - a fencer proves that each of a host's devices powers off that very host.
 *
 * A BMC that reports another machine's identity fails the drill before any power is switched.
 * For each device, the fencer checks that the host is idle, commits its intent, powers the host
 * off, sees the host stop responding, powers it on, and waits for its agent to return. After the
 * intent is committed, every failure first powers the host on again. A fencer that finds a
 * committed intent at its start does the same, so the intent also serves as the journal. */
#include "agent/core/fence/fence_priv.h"

#include "agent/core/fleet/bmc_state.h"
#include "agent/core/fleet/reports.h"

#define PING_EVERY_MS 250
#define CHECK_MS 10000         /* for the voters and the host to answer */
#define CHECK_BOOTED_MS 120000 /* the same after a boot, when libvirt may still be starting */
#define SILENCE_MS 3000
#define RETURN_MS (15 * 60000)
#define LIST_MS 4000      /* a device that was added just before the drill is listed by then */
#define IDENTITY_MS 90000 /* the hosts that store a BMC take turns to check it */

enum stage {
    STAGE_BEGIN,
    STAGE_STATUS_ON,
    STAGE_GRANT,
    STAGE_OFF,
    STAGE_STATUS_OFF,
    STAGE_SILENCE,
    STAGE_ON,
    STAGE_RETURN,
    STAGE_VERIFY,
    STAGE_END,
};

struct fence_drill {
    struct fence_poll poll;
    ProtobufCBinaryData envelope; /* owned: the signed command */
    enum stage stage;
    msec stage_at, ordered_at, ping_at, note_at;
    Skein__FenceReport *devices; /* owned: the host's devices when the drill began */
    size_t current;
    char id[FENCE_ID_SIZE], name[HV_NAME_MAX]; /* of the current device */
    uint64_t job;
    bool has_switched_power;
    Skein__FencePing *pong; /* owned: the newest */
    uint64_t incarnation;   /* of the host's agent before the power-off */
    char failure[FENCE_MESSAGE_SIZE];
};

static const char *host_of(const struct fence_drill *d)
{
    return d->poll.about->host;
}

static void enter(struct fence_drill *d, const struct step *s, enum stage stage)
{
    d->stage = stage;
    d->stage_at = s->now.mono;
    d->note_at = 0;
}

static void run(struct fence_drill *d, struct step *s, enum stage stage, enum fence_op op)
{
    struct fence_call call = {.op = op};
    memcpy(call.device, d->id, sizeof call.device);
    struct hv_job job = fence_build_fence_agent_job(s, host_of(d), &call);
    hv_job_attach_signed_command(&job, &d->envelope, s->now.wall);
    enter(d, s, stage);
    d->job = effect_job(s, OWNER_FENCE, &job);
    if (op == FENCE_OP_STATUS)
        return;
    d->has_switched_power = true;
    effect_audit(s, op == FENCE_OP_OFF ? "fence.off" : "fence.on", "{s:s, s:I, s:s}", "about",
                 host_of(d), "drill", (json_int_t)d->poll.about->drill, "device", d->name);
}

/* d->failure is set. */
static void fail(struct fence_drill *d, struct step *s)
{
    if (d->stage >= STAGE_OFF && d->stage < STAGE_ON)
        run(d, s, STAGE_ON, FENCE_OP_ON);
    else
        enter(d, s, STAGE_END);
}

static int verify_command(const struct fence_context *c, const Skein__FenceOrder *order,
                          struct err *err)
{
    const struct node_conf *conf = c->step->conf;
    _cleanup_(trust_command_done) struct trust_command signed_command = {0};
    _cleanup_(ha_command_done) struct ha_command command = {0};
    if (command_open(conf->trust, conf->cluster_uuid, order->envelope.data, order->envelope.len,
                     c->step->now.wall, &signed_command, err) < 0 ||
        ha_command_read(&signed_command, &command, err) < 0)
        return -(int)err->code;
    if (command.verb != HA_DRILL || strcmp(command.host, order->about->host) != 0)
        return err_set(err, ERR_DENIED, "the command does not request this drill");
    return 0;
}

struct fence_drill *fence_drill_new(const struct fence_context *c, const Skein__FenceOrder *order)
{
    struct fence_drill *d = xcalloc(1, sizeof *d);
    struct err err = {0};
    fence_poll_init(&d->poll, order->about);
    d->envelope.len = order->envelope.len;
    d->envelope.data = xmemdup(order->envelope.data, order->envelope.len);
    d->stage_at = d->ordered_at = c->step->now.mono;
    if (verify_command(c, order, &err) < 0)
        fence_text(d->failure, "%s does not accept the signed command: %s", c->step->conf->host,
                   err.msg);
    return d;
}

void fence_drill_free(struct fence_drill *d)
{
    if (d == NULL)
        return;
    fence_poll_done(&d->poll);
    free(d->envelope.data);
    skein__fence_report__free_unpacked(d->devices, NULL);
    skein__fence_ping__free_unpacked(d->pong, NULL);
    free(d);
}

struct fence_poll *fence_drill_poll(struct fence_drill *d)
{
    return &d->poll;
}

void fence_drill_ordered(struct fence_drill *d, const struct step *s)
{
    d->ordered_at = s->now.mono;
}

void fence_drill_pong(struct fence_drill *d, const char *from, const Skein__FencePing *pong)
{
    if (strcmp(from, host_of(d)) != 0 || (d->pong != NULL && pong->asked_at < d->pong->asked_at))
        return;
    skein__fence_ping__free_unpacked(d->pong, NULL);
    d->pong = (Skein__FencePing *)codec_copy(&pong->base);
}

/* Has the host answered a ping that was sent at this time or later? */
static bool responds_since(const struct fence_drill *d, msec since)
{
    return d->pong != NULL && (msec)d->pong->asked_at >= since;
}

void fence_drill_hv(struct fence_drill *d, const struct fence_context *c,
                    const struct hv_result *result)
{
    struct step *s = c->step;
    if (result->job != d->job)
        return;
    d->job = 0;
    if (result->err.code != ERR_OK && d->stage == STAGE_ON)
        fence_text(d->failure, "%s%sdevice %s cannot power the host on, so do that by hand: %s",
                   d->failure, d->failure[0] != '\0' ? "; " : "", d->name, result->err.msg);
    else if (result->err.code != ERR_OK)
        fence_text(d->failure, "device %s: %s", d->name, result->err.msg);
    else if (d->stage == STAGE_STATUS_ON && !result->fence.on)
        fence_text(d->failure,
                   "device %s reports \"off\" although %s is running; check its address and plug",
                   d->name, host_of(d));
    else if (d->stage == STAGE_STATUS_OFF && result->fence.on)
        fence_text(d->failure, "device %s accepted the power-off, but still reports \"on\"",
                   d->name);
    if (d->failure[0] != '\0')
        fail(d, s);
    else if (d->stage == STAGE_OFF)
        run(d, s, STAGE_STATUS_OFF, FENCE_OP_STATUS);
    else
        enter(d, s, d->stage + 1);
}

/* ---- stages without a job ---- */

static bool has_intent(const Skein__FenceAnswer *a, const void *id)
{
    return a->open && a->device != NULL && (id == NULL || strcmp(a->device, id) == 0);
}

static bool objects(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->reason != NULL;
}

static bool is_closed(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return !a->open;
}

/* Would a power-off now be harmless? Fails the drill if that does not become true in time. */
static bool is_safe(struct fence_drill *d, struct step *s)
{
    const struct fence_vote *objection = fence_poll_find(&d->poll, s, objects, NULL);
    char reason[FENCE_MESSAGE_SIZE];
    bool certain = false;
    if (!fence_poll_majority(&d->poll, s, fence_is_open, NULL)) {
        fence_text(reason, "the voters would have no quorum without %s", host_of(d));
    } else if (!responds_since(d, s->now.mono - FENCE_FRESH_MS)) {
        fence_text(reason, "the agent of %s does not respond to %s", host_of(d), s->conf->host);
    } else if (objection != NULL || d->pong->reason != NULL) {
        fence_text(reason, "%s", objection != NULL ? objection->answer->reason : d->pong->reason);
        certain = d->current == 0;
    } else {
        return true;
    }
    if (certain || s->now.mono - d->stage_at > (d->current == 0 ? CHECK_MS : CHECK_BOOTED_MS)) {
        memcpy(d->failure, reason, sizeof d->failure);
        fail(d, s);
    }
    return false;
}

static void test_device(struct fence_drill *d, struct step *s)
{
    const Skein__FenceDevice *device = d->devices->devices[d->current];
    snprintf(d->id, sizeof d->id, "%s", device->id);
    snprintf(d->name, sizeof d->name, "%s", device->name);
    run(d, s, STAGE_STATUS_ON, FENCE_OP_STATUS);
}

/* A copied file with an unchanged address would power off the wrong host. */
static const Skein__FenceDevice *find_twin(const Skein__FenceReport *report,
                                           const Skein__FenceDevice *device)
{
    for (size_t i = 0; i < report->n_devices; i++) {
        const Skein__FenceDevice *other = report->devices[i];
        if (other->id != NULL && strcmp(other->id, device->id) == 0 &&
            strcmp(other->host, device->host) != 0)
            return other;
    }
    return NULL;
}

static void take_devices(struct fence_drill *d, struct step *s, const Skein__FenceReport *report)
{
    Skein__FenceReport own = SKEIN__FENCE_REPORT__INIT;
    Skein__FenceDevice *const *devices;
    size_t n = fence_report_devices(report, host_of(d), &devices);
    if (n == 0)
        fence_text(d->failure, "%s has no fence device for %s; see: skein fence add --help",
                   s->conf->host, host_of(d));
    for (size_t i = 0; i < n; i++) {
        const Skein__FenceDevice *twin =
            devices[i]->id != NULL ? find_twin(report, devices[i]) : NULL;
        if (devices[i]->id == NULL)
            fence_text(d->failure, "on %s: %s", s->conf->host, devices[i]->message);
        else if (twin != NULL)
            fence_text(d->failure, "on %s, device %s has the same address as device %s of %s",
                       s->conf->host, devices[i]->name, twin->name, twin->host);
    }
    if (d->failure[0] != '\0') {
        fail(d, s);
        return;
    }
    own.devices = (Skein__FenceDevice **)devices;
    own.n_devices = n;
    d->devices = (Skein__FenceReport *)codec_copy(&own.base);
    test_device(d, s);
}

/* A missing device is reported first, so that nobody drains the host in vain. */
static bool lacks_devices(struct fence_drill *d, struct step *s, const struct fence_checks *k)
{
    Skein__FenceDevice *const *devices;
    return fence_report_devices(k->report, host_of(d), &devices) == 0 &&
           fence_poll_majority(&d->poll, s, fence_is_open, NULL);
}

int fence_drill_check_identity(const struct view *view, const char *fencer, const char *host,
                               struct err *err)
{
    const struct view_host *own = view_find(view, fencer), *target = view_find(view, host);
    const struct bmc_checkers checkers = {.hosts = &own, .n = 1, .view = view};
    struct bmc_state bmc =
        bmc_state_get(&checkers, host, target != NULL ? target->capability : NULL);
    if (bmc.result == BMC_PENDING)
        return err_set(err, ERR_STALE,
                       "%s has not read the identity of the BMC of %s yet; run the drill again",
                       fencer, host);
    if (bmc.result == BMC_MISMATCH)
        return err_set(err, ERR_CONFLICT,
                       "the BMC that %s has for %s belongs to another machine (%s); correct the "
                       "device's address",
                       fencer, host, bmc.why.msg);
    return 0;
}

/* Returns false while the drill waits for the BMC's identity, and after it has failed. */
static bool may_control_host(struct fence_drill *d, const struct fence_context *c)
{
    struct step *s = c->step;
    struct err why;
    msec waited = s->now.mono - d->stage_at;
    /* An older observation may describe the device's previous address. */
    if (waited <= LIST_MS && !reports_is_awake(view_find(c->view, s->conf->host), s, d->stage_at))
        return false;
    int rc = fence_drill_check_identity(c->view, s->conf->host, host_of(d), &why);
    if (rc == 0 || (rc == -ERR_STALE && waited <= IDENTITY_MS))
        return rc == 0;
    fence_text(d->failure, "%s", why.msg);
    fail(d, s);
    return false;
}

static void begin(struct fence_drill *d, const struct fence_context *c,
                  const struct fence_checks *k)
{
    struct step *s = c->step;
    const struct fence_vote *intent = fence_poll_find(&d->poll, s, has_intent, NULL);
    if (intent != NULL && fence_poll_majority(&d->poll, s, has_intent, intent->answer->device)) {
        snprintf(d->id, sizeof d->id, "%s", intent->answer->device);
        snprintf(d->name, sizeof d->name, "%s", d->id);
        fence_text(d->failure, "the fencer was interrupted; run the drill again");
        run(d, s, STAGE_ON, FENCE_OP_ON);
    } else if (d->failure[0] != '\0') {
        if (fence_poll_majority(&d->poll, s, fence_is_open, NULL))
            fail(d, s);
    } else if (intent == NULL &&
               (k->listed_at >= d->stage_at || s->now.mono - d->stage_at > LIST_MS) &&
               (lacks_devices(d, s, k) || (is_safe(d, s) && may_control_host(d, c)))) {
        take_devices(d, s, k->report);
    }
}

static void wait_for_silence(struct fence_drill *d, struct step *s)
{
    if (responds_since(d, d->stage_at)) {
        fence_text(d->failure,
                   "%s kept running after device %s was switched off, so the device powers "
                   "another machine or only one of several power supplies",
                   host_of(d), d->name);
        fail(d, s);
    } else if (s->now.mono - d->stage_at >= SILENCE_MS) {
        run(d, s, STAGE_ON, FENCE_OP_ON);
    }
}

static void wait_for_return(struct fence_drill *d, struct step *s)
{
    bool back = responds_since(d, d->stage_at);
    if (back && d->pong->incarnation != d->incarnation) {
        enter(d, s, STAGE_VERIFY);
        return;
    }
    if (back)
        fence_text(d->failure, "%s did not reboot, so device %s has not cut its power", host_of(d),
                   d->name);
    else if (s->now.mono - d->stage_at > RETURN_MS)
        fence_text(d->failure, "the agent of %s did not return within %d minutes of the power-on",
                   host_of(d), RETURN_MS / 60000);
    if (d->failure[0] != '\0')
        fail(d, s);
}

static void advance(struct fence_drill *d, const struct fence_context *c,
                    const struct fence_checks *k)
{
    struct step *s = c->step;
    if (d->stage == STAGE_BEGIN) {
        begin(d, c, k);
    } else if (d->stage == STAGE_GRANT) {
        if (is_safe(d, s) && fence_poll_majority(&d->poll, s, has_intent, d->id)) {
            d->incarnation = d->pong->incarnation;
            run(d, s, STAGE_OFF, FENCE_OP_OFF);
        }
    } else if (d->stage == STAGE_SILENCE) {
        wait_for_silence(d, s);
    } else if (d->stage == STAGE_RETURN) {
        wait_for_return(d, s);
    } else if (d->stage == STAGE_VERIFY &&
               fence_poll_majority(&d->poll, s, fence_is_verified, d->id)) {
        if (++d->current < d->devices->n_devices)
            test_device(d, s);
        else
            enter(d, s, STAGE_END);
    }
}

static void tell(struct fence_drill *d, const struct fence_context *c)
{
    static const struct {
        const char *text;
        Skein__FenceVerb verb;
    } stages[] = {
        [STAGE_BEGIN] = {"checking that the host is idle, and the identity of its BMC", 0},
        [STAGE_STATUS_ON] = {"querying the power status", 0},
        [STAGE_GRANT] = {"powering the host off", FENCE_VERB(GRANT)},
        [STAGE_OFF] = {"powering the host off", 0},
        [STAGE_STATUS_OFF] = {"powering the host off", 0},
        [STAGE_SILENCE] = {"checking that the host has stopped responding", 0},
        [STAGE_ON] = {"powering the host on", 0},
        [STAGE_RETURN] = {"waiting for the host to boot", 0},
        [STAGE_VERIFY] = {"the host is back", FENCE_VERB(VERIFY)},
        [STAGE_END] = {"finishing", FENCE_VERB(END)},
    };

    Skein__FenceNote note = SKEIN__FENCE_NOTE__INIT;
    char text[FENCE_MESSAGE_SIZE];
    bool of_device = d->stage != STAGE_BEGIN && d->stage != STAGE_END;
    if (c->step->now.mono < d->note_at)
        return;
    d->note_at = c->step->now.mono + FENCE_NOTE_EVERY_MS;
    if (of_device)
        fence_text(text, "device %s: %s", d->name, stages[d->stage].text);
    else
        fence_text(text, "%s", stages[d->stage].text);
    note.about = d->poll.about;
    note.message = text;
    fence_note(c, &note, stages[d->stage].verb, of_device ? d->id : NULL,
               d->stage == STAGE_END && d->failure[0] != '\0' ? d->failure : NULL);
}

bool fence_drill_step(struct fence_drill *d, const struct fence_context *c,
                      const struct fence_checks *k)
{
    struct step *s = c->step;
    bool host_is_off = d->stage >= STAGE_OFF && d->stage <= STAGE_ON;
    /* Once the drill has changed something, it outlives an election and a missing leader. */
    msec patience = d->has_switched_power ? FENCE_DRILL_STEP_MS : FENCE_FORGET_MS;
    bool abandoned = s->now.mono - d->ordered_at > patience;
    bool closed = d->stage != STAGE_BEGIN && fence_poll_majority(&d->poll, s, is_closed, NULL);
    if (!host_is_off && (abandoned || closed))
        return false;
    fence_poll_tick(&d->poll, s);
    advance(d, c, k);
    if (s->now.mono >= d->ping_at) {
        d->ping_at = s->now.mono + PING_EVERY_MS;
        fence_ping(s, host_of(d));
    }
    tell(d, c);
    return true;
}
