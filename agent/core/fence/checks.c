/* checks.c - a fencer's devices: it reads their files, queries their status regularly, and reports
 * the results to the leader. A device that reports "off" for a running host belongs to another
 * machine, so its drill is revoked. */
#include "agent/core/fence/fence_priv.h"
#include "agent/core/fleet/bmc_state.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

#define LIST_EVERY_MS 3000
#define LIST_PER_DEVICE_MS 20
#define CHECK_EVERY_MS (10 * 60000)
#define RECHECK_MS 60000 /* after a failure */
#define REPORT_EVERY_MS 30000
#define REPORT_PACE_MS 1000
#define MESSAGES_MAX 200 /* further failures are reported without their details */
/* Ends the message of a device whose login was refused. A change of its file clears the message. */
#define AFTER_REFUSAL "; to protect the account, checks stop until you add the device again"

size_t fence_report_devices(const Skein__FenceReport *report, const char *host,
                            Skein__FenceDevice *const **ret)
{
    size_t n = report != NULL ? report->n_devices : 0;
    size_t low = LOWER_BOUND(i, n, strcmp(report->devices[i]->host, host) < 0), high = low;
    while (high < n && strcmp(report->devices[high]->host, host) == 0)
        high++;
    *ret = high > low ? report->devices + low : NULL;
    return high - low;
}

const Skein__FenceDevice *fence_report_find(const Skein__FenceReport *report, const char *host,
                                            const char *id)
{
    Skein__FenceDevice *const *devices = NULL;
    size_t n_devices = fence_report_devices(report, host, &devices);
    for (size_t i = 0; i < n_devices; i++)
        if (text_is(devices[i]->id, id))
            return devices[i];
    return NULL;
}

static Skein__FenceDevice *find(const struct fence_checks *k, const char *host, const char *id)
{
    return (Skein__FenceDevice *)fence_report_find(k->report, host, id);
}

/* ---- to the leader ---- */

static void changed(struct fence_checks *k)
{
    k->report_at = MIN(k->report_at, k->reported_at + REPORT_PACE_MS);
}

void fence_checks_send_report(struct fence_checks *k, const struct fence_context *c)
{
    if (k->report == NULL || c->leader[0] == '\0')
        return;
    k->reported_at = c->step->now.mono;
    k->report_at = k->reported_at + REPORT_EVERY_MS;
    Skein__FenceReport *copy = (Skein__FenceReport *)codec_copy(&k->report->base);
    for (size_t i = 0, messages = 0; i < copy->n_devices; i++) {
        Skein__FenceDevice *device = copy->devices[i];
        device->has_version = device->has_is_bmc = 0;
        device->has_account = device->has_account_failures = device->has_paused_until_ms = 0;
        if (device->message != NULL && ++messages > MESSAGES_MAX)
            replace_copy(&device->message, "see the fencer's log");
    }
    FENCE_SEND(c->step, c->leader, REPORT, report, copy);
    skein__fence_report__free_unpacked(copy, NULL);
}

static void send_revocation(const struct fence_context *c, const Skein__FenceDevice *device,
                            bool removed)
{
    Skein__FenceCase about = SKEIN__FENCE_CASE__INIT;
    Skein__FenceNote note = SKEIN__FENCE_NOTE__INIT;
    about.host = device->host;
    note.about = &about;
    note.removed = removed ? device->id : NULL;
    fence_note(c, &note, FENCE_VERB(REVOKE), device->id,
               removed ? "the device was removed"
                       : "the device reported \"off\" while the host was running");
}

void fence_checks_miswired(struct fence_checks *k, const struct fence_context *c, const char *host,
                           const char *id)
{
    Skein__FenceDevice *device = find(k, host, id);
    if (device == NULL)
        return;
    if (!device->miswired)
        effect_notice(c->step, "fence device %s of %s reports \"off\" although the host is running",
                      device->name, host);
    device->has_miswired = device->miswired = 1;
    send_revocation(c, device, false);
    changed(k);
}

/* ---- results ---- */

static void keep_result(Skein__FenceDevice *device, const Skein__FenceDevice *old)
{
    device->has_power = old->has_power;
    device->power = old->power;
    device->has_miswired = old->has_miswired;
    device->miswired = old->miswired;
    device->has_checked_ms = old->has_checked_ms;
    device->checked_ms = old->checked_ms;
    device->has_account_failures = old->has_account_failures;
    device->account_failures = old->account_failures;
    device->has_paused_until_ms = old->has_paused_until_ms;
    device->paused_until_ms = old->paused_until_ms;
    device->message = copy_or_null(old->message);
}

static void cut_to_limit(Skein__FenceReport *report)
{
    if (report->n_devices <= FENCE_REPORT_DEVICES_MAX)
        return;
    while (report->n_devices > FENCE_REPORT_DEVICES_MAX + 1)
        skein__fence_device__free_unpacked(report->devices[--report->n_devices], NULL);
    Skein__FenceDevice *first_ignored = report->devices[FENCE_REPORT_DEVICES_MAX];
    free(TAKE_PTR(first_ignored->id));
    free(first_ignored->message);
    first_ignored->message = xasprintf("a fencer uses at most %d devices, so it ignores this one "
                                       "and those of all later hosts",
                                       FENCE_REPORT_DEVICES_MAX);
}

static bool was_removed(const Skein__FenceReport *report, const Skein__FenceDevice *old)
{
    Skein__FenceDevice *const *devices;
    size_t n = fence_report_devices(report, old->host, &devices);
    bool unreadable = n > 0 && devices[n - 1]->id == NULL;
    return old->id != NULL && !unreadable && fence_report_find(report, old->host, old->id) == NULL;
}

static void listed(struct fence_checks *k, const struct fence_context *c,
                   const Skein__FenceReport *devices)
{
    Skein__FenceReport *old = k->report;
    Skein__FenceReport *report = (Skein__FenceReport *)codec_copy(&devices->base);
    cut_to_limit(report);
    for (size_t i = 0; i < report->n_devices; i++) {
        const Skein__FenceDevice *before =
            find(k, report->devices[i]->host, report->devices[i]->id);
        if (before != NULL && before->version == report->devices[i]->version)
            keep_result(report->devices[i], before);
    }
    k->report = report;
    k->listed_at = k->list_began;
    if (old == NULL || !codec_equal(&old->base, &report->base))
        fence_checks_send_report(k, c);
    for (size_t i = 0; old != NULL && i < old->n_devices; i++)
        if (was_removed(report, old->devices[i]))
            send_revocation(c, old->devices[i], true);
    skein__fence_report__free_unpacked(old, NULL);
}

/* If a fence agent cannot name a refused login, any failure may be one. The first pause outlasts
 * the time for which firmware usually counts refusals. Returns the pause, or 0 after a success. */
static msec record_login(struct fence_checks *k, const Skein__FenceDevice *device, bool failed,
                         msec now)
{
    static const msec pause_minutes[] = {0, 20, 180, 1440};
    uint32_t failures = 0;
    if (failed)
        failures = MIN(device->account_failures + 1, (uint32_t)ARRAY_SIZE(pause_minutes) - 1);
    msec pause = pause_minutes[failures] * 60000;
    for (size_t i = 0; i < k->report->n_devices; i++) {
        Skein__FenceDevice *other = k->report->devices[i];
        if (other->account != device->account)
            continue;
        CODEC_SET(other, account_failures, failures);
        CODEC_SET(other, paused_until_ms, (uint64_t)(now + pause));
    }
    return pause;
}

static void checked(struct fence_checks *k, const struct fence_context *c,
                    struct fence_check *check, const struct hv_result *result)
{
    Skein__FenceDevice *device = find(k, check->host, check->id);
    char message[FENCE_MESSAGE_SIZE];
    bool failed = result->err.code != ERR_OK;
    check->job = 0;
    if (device == NULL || device->version != check->version)
        return;
    bool is_refused = result->err.code == ERR_UNAUTHENTICATED;
    fence_text(message, "%.400s%s", result->err.msg, is_refused ? AFTER_REFUSAL : "");
    /* A fence agent that is not installed has tried no login. */
    if (device->account != 0 && result->err.code != ERR_NOT_FOUND) {
        msec pause = record_login(k, device, failed, c->step->now.mono);
        fence_text(message,
                   "%.350s; to protect the account, checks pause until %s, or until you add the "
                   "device again",
                   result->err.msg, TIME_TEXT(c->step->now.wall + pause));
    }
    if (failed && device->message == NULL)
        effect_notice(c->step, "fence device %s of %s: %s", device->name, device->host, message);
    free(device->message);
    device->message = failed ? xstrdup(message) : NULL;
    CODEC_SET(device, checked_ms, (uint64_t)c->step->now.wall);
    CODEC_SET(device, power, FENCE_POWER(UNKNOWN));
    if (!failed)
        device->power = result->fence.on ? FENCE_POWER(ON) : FENCE_POWER(OFF);
    if (device->power == FENCE_POWER(ON))
        device->miswired = 0;
    if (device->power == FENCE_POWER(OFF) && check->was_reachable) {
        check->off_at = c->step->now.mono;
        fence_ping(c->step, check->host);
    }
    changed(k);
}

void fence_checks_hv(struct fence_checks *k, const struct fence_context *c,
                     const struct hv_result *result)
{
    if (result->job == k->list_job) {
        k->list_job = 0;
        if (result->fence.devices != NULL)
            listed(k, c, result->fence.devices);
    }
    for (size_t i = 0; i < FENCE_CHECKS_AT_ONCE; i++)
        if (result->job == k->checks[i].job)
            checked(k, c, &k->checks[i], result);
}

void fence_checks_pong(struct fence_checks *k, const struct fence_context *c, const char *from,
                       const Skein__FencePing *pong)
{
    for (size_t i = 0; i < FENCE_CHECKS_AT_ONCE; i++) {
        struct fence_check *check = &k->checks[i];
        if (check->off_at == 0 || strcmp(check->host, from) != 0 ||
            (msec)pong->asked_at < check->off_at)
            continue;
        check->off_at = 0;
        /* An agent that started after the query began may be on a host that really was off. */
        if (pong->incarnation < (uint64_t)check->began_wall)
            fence_checks_miswired(k, c, check->host, check->id);
    }
}

/* ---- time ---- */

/* A fence agent logs in to a host's BMC only during this host's turn to check that BMC
 * (fleet/bmc_turns.h). Other devices have no turns, so their first refusal ends their checks. */
static bool may_log_in(const struct fence_context *c, const Skein__FenceDevice *device)
{
    const Skein__BmcStatus *own =
        bmc_state_find_status(view_find(c->view, c->step->conf->host), device->host);
    bool was_refused = ends_with(or_empty(device->message), AFTER_REFUSAL);
    if (!device->is_bmc || own == NULL)
        return !was_refused;
    if (own->result == BMC_LOGIN_REFUSED)
        return false;
    /* Only a successful check of the BMC shows that the password works again. */
    if (was_refused && own->result != BMC_OK)
        return false;
    return c->bmc_turns == NULL ||
           texts_contain_n(c->bmc_turns->checks, c->bmc_turns->n_checks, device->host);
}

static bool is_due(const struct fence_checks *k, const struct fence_context *c,
                   const Skein__FenceDevice *device)
{
    msec age = c->step->now.wall - (msec)device->checked_ms;
    if (c->step->now.mono < (msec)device->paused_until_ms)
        return false;
    for (size_t i = 0; i < FENCE_CHECKS_AT_ONCE; i++) {
        const struct fence_check *running = &k->checks[i];
        bool shares_account = device->account != 0 && running->account == device->account;
        if (running->job != 0 && (shares_account || strcmp(running->host, device->host) == 0))
            return false;
    }
    msec interval = device->power == FENCE_POWER(ON) ? CHECK_EVERY_MS : RECHECK_MS;
    if (device->id == NULL || (age >= 0 && age < interval))
        return false;
    return may_log_in(c, device);
}

static void start_check(struct fence_checks *k, const struct fence_context *c,
                        struct fence_check *check)
{
    const Skein__FenceDevice *oldest = NULL;
    for (size_t i = 0; i < k->report->n_devices; i++) {
        const Skein__FenceDevice *device = k->report->devices[i];
        if ((oldest == NULL || device->checked_ms < oldest->checked_ms) && is_due(k, c, device))
            oldest = device;
    }
    if (oldest == NULL)
        return;
    *check = (struct fence_check){.version = oldest->version,
                                  .account = oldest->account,
                                  .was_reachable = fence_is_reachable(c, oldest->host),
                                  .began_wall = c->step->now.wall};
    snprintf(check->host, sizeof check->host, "%s", oldest->host);
    snprintf(check->id, sizeof check->id, "%s", oldest->id);
    check->job = fence_device_job(c->step, check->host, FENCE_OP_STATUS, check->id);
}

void fence_checks_tick(struct fence_checks *k, const struct fence_context *c)
{
    const struct node_conf *conf = c->step->conf;
    msec now = c->step->now.mono;
    if (!conf->fences || !fence_is_fencer(c->consent, conf, conf->host))
        return;
    if (k->list_job == 0 && now >= k->list_at) {
        size_t n = k->report != NULL ? k->report->n_devices : 0;
        k->list_began = now;
        k->list_at = now + MAX((msec)LIST_EVERY_MS, (msec)n * LIST_PER_DEVICE_MS);
        k->list_job = fence_job(c->step, "", &(struct fence_call){.op = FENCE_OP_LIST});
    }
    if (k->report == NULL)
        return;
    for (size_t i = 0; i < FENCE_CHECKS_AT_ONCE; i++) {
        struct fence_check *check = &k->checks[i];
        if (check->job == 0 && (check->off_at == 0 || now - check->off_at > FENCE_FORGET_MS))
            start_check(k, c, check);
    }
    if (now >= k->report_at)
        fence_checks_send_report(k, c);
}
