#include "agent/core/api/bmcs.h"

#include "agent/core/fleet/bmc_state.h"
#include "agent/core/fleet/wake_on_lan.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/needed.h"
#include "proto/json_write.h"
#include "proto/machine.h"

#define WAKERS_SHOWN 8
#define NO_SENSORS "its inlet air and fans are not monitored for a cooling failure"

static enum check choose_check(enum bmc_result result)
{
    if (result == BMC_LOGIN_REFUSED)
        return CHECK_BMC_LOGIN_REFUSED;
    if (result == BMC_CERTIFICATE)
        return CHECK_BMC_CERTIFICATE;
    return result == BMC_MISMATCH ? CHECK_BMC_MISMATCH : CHECK_BMC_UNREACHABLE;
}

static const char *describe_loss(const struct api_context *c, const char *host,
                                 const Skein__HostCapability *capability)
{
    if (!text_is(capability->power, "bmc"))
        return "cannot be fenced through its BMC";
    if (planning_host_is_in_standby(c->step, c->view, c->state, host))
        return "is in standby, and cannot be woken through its BMC";
    return "stays on, and cannot be woken or fenced through its BMC";
}

static void check_host(const struct api_context *c, const struct bmc_checkers *checkers,
                       const char *host, json_t *health)
{
    const Skein__HostCapability *capability = departure_find_capability(c->view, c->state, host);
    const struct view_host *h = view_find(c->view, host);
    bool may_be_unplugged =
        admin_host_state(state_admin(c->state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE;
    if (capability == NULL || may_be_unplugged)
        return;
    struct bmc_state state = bmc_state_get(checkers, host, capability);
    const Skein__BmcStatus *sensors = capability->bmc_sensors;
    bool is_running = h != NULL && view_reachable(h);
    bool is_blind = sensors != NULL && sensors->lasting && is_running;
    _cleanup_(freep) char *text = NULL;
    if (state.lasting) {
        text = xasprintf("%s %s%s; the check from %s failed: %s", host,
                         describe_loss(c, host, capability), is_blind ? "; " NO_SENSORS : "",
                         state.checker, state.why.msg);
        api_add_finding(health, choose_check(state.result), host, api_text(text));
    } else if (is_blind) {
        text = xasprintf("%s cannot read its BMC, so " NO_SENSORS ": %s", host,
                         or_empty(sensors->message));
        api_add_finding(health, choose_check(sensors->result), host, api_text(text));
    }
}

void api_add_bmc_findings(const struct api_context *c, json_t *health)
{
    _cleanup_(bmc_checkers_done) struct bmc_checkers checkers = bmc_checkers_list(c->view);
    FOR_EACH_VIEW_HOST (h, c->view)
        check_host(c, &checkers, h->name, health);
    /* A restarted leader has never seen the hosts in standby. */
    Skein__HostPower *const *powers = NULL;
    for (size_t i = 0, n = state_powers(c->state, &powers); i < n; i++)
        if (view_find(c->view, powers[i]->host) == NULL)
            check_host(c, &checkers, powers[i]->host, health);
}

/* Shows the card before the host uses it, so that skein power wake-on-lan can check it. */
static json_t *show_card(const struct api_context *c, const char *host,
                         const Skein__HostCapability *capability)
{
    const Skein__WakeCard *card = capability->wake_card;
    bool is_used = text_is(capability->power, "suspend");
    json_t *shown = json_pack("{s:b}", "used", is_used);
    json_put_text(shown, "card", card->name);
    json_put_text(shown, "mac", card->mac);
    json_put_text(shown, "network", card->network);
    json_put_text(shown, "error", card->obstacle);
    json_t *wakers = json_put_array(shown, "wakers");
    FOR_EACH_VIEW_HOST (other, c->view) {
        if (card->obstacle != NULL || json_array_size(wakers) == WAKERS_SHOWN)
            break;
        if (other->capability != NULL && !text_is(other->name, host) &&
            wake_on_lan_reaches(other->capability, capability))
            json_array_append_new(wakers, json_string(other->name));
    }
    return shown;
}

json_t *api_show_bmcs(const struct api_context *c)
{
    _cleanup_(bmc_checkers_done) struct bmc_checkers checkers = bmc_checkers_list(c->view);
    json_t *rows = json_array();
    FOR_EACH_VIEW_HOST (h, c->view) {
        const Skein__HostCapability *capability =
            departure_find_capability(c->view, c->state, h->name);
        struct bmc_state state = bmc_state_get(&checkers, h->name, capability);
        json_t *row = json_pack("{s:s, s:b}", "host", h->name, "verified", state.verified);
        json_put_text(row, "checked_by", state.checker);
        json_put_text(row, "error", state.why.msg);
        if (capability != NULL && capability->machine != NULL)
            json_object_set_new(row, "machine", machine_to_json(capability->machine));
        if (capability != NULL && capability->wake_card != NULL)
            json_object_set_new(row, "wake_on_lan", show_card(c, h->name, capability));
        json_array_append_new(rows, row);
    }
    return json_pack("{s:o}", "bmcs", rows);
}
