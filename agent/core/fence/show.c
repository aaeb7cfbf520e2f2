/* show.c - the leader's view of fencing, as JSON and as health findings. */
#include "agent/core/fence/fence_priv.h"

#include "agent/core/base/health.h"
#include "agent/core/state/hosts.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define REPORTS_WITHIN_MS 10000 /* after an election */
#define FINDINGS_MAX 10         /* of one kind; skein fence list shows all */

static json_t *time_or_null(uint64_t wall)
{
    return wall != 0 ? canon_time(MIN(wall, (uint64_t)INT64_MAX / 2)) : json_null();
}

static json_t *device_json(const struct fence_context *c, const char *fencer,
                           const Skein__FenceDevice *device)
{
    const Skein__FenceChange *drill = state_fence_device(c->state, device->host, device->id);
    const char *status = "unchecked";
    if (device->message != NULL)
        status = "failing";
    else if (device->miswired)
        status = "miswired";
    else if (device->power != FENCE_POWER(UNKNOWN))
        status = device->power == FENCE_POWER(ON) ? "on" : "off";
    return json_pack("{s:s, s:s, s:s?, s:s?, s:s?, s:s, s:s?, s:o, s:b, s:o}", "host", device->host,
                     "fencer", fencer, "name", device->name, "id", device->id, "agent",
                     device->agent, "status", status, "message", device->message, "checked_at",
                     time_or_null(device->checked_ms), "verified", drill != NULL, "verified_at",
                     time_or_null(drill != NULL ? drill->at_ms : 0));
}

static json_t *drill_json(const struct fence_dispatch *d, const struct fence_context *c)
{
    const Skein__FenceDrill *drill = state_fence_drill(c->state);
    if (drill == NULL)
        return json_null();
    const struct fence_news *news = fence_dispatch_news(d, drill->about);
    const char *state = "failed", *message = drill->message, *fencer = drill->fencer;
    if (fence_drill_is_open(drill, c->step->now.wall)) {
        state = "running";
        fencer = news != NULL ? news->fencer : NULL;
        message = news != NULL ? news->note->message : "waiting for a fencer";
    } else if (!drill->ended) {
        message = "no fencer finished the drill; check that the host is powered on";
    } else if (message == NULL) {
        state = "passed";
    }
    return json_pack("{s:s, s:I, s:s, s:s, s:s?, s:s?}", "host", drill->about->host, "number",
                     (json_int_t)drill->about->drill, "person", drill->person, "state", state,
                     "fencer", fencer, "message", message);
}

/* NULL unless the host is lost, and a fencer works on the loss. */
static const struct fence_news *news_of(const struct fence_dispatch *d,
                                        const Skein__HostRecord *host)
{
    Skein__FenceCase about = SKEIN__FENCE_CASE__INIT;
    about.host = host->host;
    CODEC_SET(&about, loss, host->loss);
    return ha_is_lost(host) && !ha_is_proven_lost(host) ? fence_dispatch_news(d, &about) : NULL;
}

json_t *fence_show(const struct fence *f, const struct fence_context *c)
{
    json_t *fencers = json_array(), *devices = json_array(), *losses = json_array();
    const char *fencer;
    for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++) {
        const Skein__FenceReport *report = fence_dispatch_report_of(&f->dispatch, fencer);
        json_array_append_new(fencers,
                              json_pack("{s:s, s:b, s:b}", "host", fencer, "reachable",
                                        fence_is_reachable(c, fencer), "reported", report != NULL));
        for (size_t k = 0; report != NULL && k < report->n_devices; k++)
            json_array_append_new(devices, device_json(c, fencer, report->devices[k]));
    }
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(c->state), &hosts);
    for (size_t j = 0; j < n_hosts; j++) {
        const struct fence_news *news = news_of(&f->dispatch, hosts[j]);
        if (news != NULL)
            json_array_append_new(losses,
                                  json_pack("{s:s, s:s, s:s, s:b}", "host", hosts[j]->host,
                                            "fencer", news->fencer, "message", news->note->message,
                                            "blocked", news->note->blocked));
    }
    return json_pack("{s:o, s:o, s:o, s:o}", "fencers", fencers, "devices", devices, "losses",
                     losses, "drill", drill_json(&f->dispatch, c));
}

json_t *fence_show_fencers(const struct fence *f, const struct fence_context *c, const char *host)
{
    json_t *names = json_array();
    const char *fencer;
    for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++)
        if (fence_dispatch_can_fence(&f->dispatch, c, fencer, host))
            json_array_append_new(names, json_string(fencer));
    return names;
}

/* ---- health ---- */

/* Adds at most one finding of a kind for each host. Takes message. */
/* Returns the new finding, or NULL if the list does not take it. */
static json_t *add(json_t *health, enum check check, const char *host, json_t *message)
{
    const char *code = health_check(check)->code;
    size_t n = 0;
    JSON_EACH (other, health) {
        if (strcmp(text_at(other, "code"), code) != 0)
            continue;
        if (++n == FINDINGS_MAX || strcmp(text_at(other, "about"), host) == 0) {
            json_decref(message);
            return NULL;
        }
    }
    json_t *finding = health_finding(check, host, message);
    json_array_append_new(health, finding);
    return finding;
}

static void add_unverified(const struct fence_context *c, json_t *health, const char *host,
                           const char *device)
{
    json_t *finding =
        add(health, CHECK_FENCE_UNVERIFIED, host,
            json_sprintf("%s: fence device %s has not passed a drill, so Skein does not use it",
                         host, device));
    if (finding == NULL)
        return;
    /* A host in maintenance that is off has no alarm of its own that says to switch it on. */
    if (host_record_phase(state_power(c->state, host)) == HOST_PHASE(STANDBY))
        json_object_set_new(finding, "remedy",
                            json_sprintf("the drill needs a running host, so first run: %s",
                                         SHELL("skein host wake %s", host)));
    else if (!view_reachable(view_find(c->view, host)))
        json_object_set_new(
            finding, "remedy",
            json_sprintf("the drill needs a running host, so first switch on %s", host));
}

static void check_device(const struct fence_context *c, const char *fencer,
                         const Skein__FenceDevice *device, json_t *health)
{
    const char *host = device->host;
    if (state_host_is_removed(c->state, host))
        return;
    if (device->id == NULL)
        add(health, CHECK_FENCE_DEVICE_FAILS, host,
            json_sprintf("%s: fencer %s cannot read its fence devices: %s", host, fencer,
                         device->message != NULL ? device->message : "no reason is known"));
    else if (strcmp(host, fencer) == 0)
        return; /* a host never uses its own device */
    else if (device->miswired)
        add(health, CHECK_FENCE_DEVICE_WRONG, host,
            json_sprintf("%s: fence device %s on %s reports \"off\" although the host is running, "
                         "so Skein does not use the device",
                         host, device->name, fencer));
    else if (device->message != NULL)
        add(health, CHECK_FENCE_DEVICE_FAILS, host,
            json_sprintf("%s: fence device %s does not work from %s: %s", host, device->name,
                         fencer, device->message));
    else if (state_fence_device(c->state, host, device->id) == NULL)
        add_unverified(c, health, host, device->name);
}

static bool has_fencer(const struct fence_dispatch *d, const struct fence_context *c,
                       const char *host)
{
    const char *fencer;
    for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++)
        if (strcmp(fencer, host) != 0 && fence_is_reachable(c, fencer) &&
            fence_dispatch_count(d, c, fencer, host, true) > 0)
            return true;
    return false;
}

static void check_host(const struct fence_dispatch *d, const struct fence_context *c,
                       const Skein__HostRecord *host, json_t *health)
{
    const struct fence_news *news = news_of(d, host);
    if (news != NULL && news->note->blocked)
        add(health, CHECK_FENCE_BLOCKED, host->host,
            json_sprintf("%s: %s (fencer %s)", host->host, news->note->message, news->fencer));
    if (state_fence_verified(c->state, host->host) && !ha_is_proven_lost(host) &&
        view_find(c->view, host->host) != NULL &&
        c->step->now.mono - d->leads_since >= REPORTS_WITHIN_MS && !has_fencer(d, c, host->host))
        add(health, CHECK_NO_FENCER, host->host,
            json_sprintf("%s: no other reachable fencer has the host's verified fence device",
                         host->host));
}

void fence_health(const struct fence *f, const struct fence_context *c, json_t *health)
{
    const char *fencer;
    for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++) {
        const Skein__FenceReport *report = fence_dispatch_report_of(&f->dispatch, fencer);
        for (size_t k = 0; report != NULL && k < report->n_devices; k++)
            if (fence_is_reachable(c, fencer))
                check_device(c, fencer, report->devices[k], health);
    }
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(c->state), &hosts);
    for (size_t j = 0; j < n_hosts; j++)
        check_host(&f->dispatch, c, hosts[j], health);
}
