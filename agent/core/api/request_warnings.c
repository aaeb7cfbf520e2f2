/* request_warnings.c - the warnings in the previews of commands that move VMs. */
#include "agent/core/api/command_warnings.h"
#include "agent/core/api/warnings.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/orders/tags.h"
#include "agent/core/state/scheduled_drains.h"
#include "planner/core/model/way.h"
#include "planner/core/site_report.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* ---- one VM ---- */

static void warn_of_hold(const struct preview *p, const Skein__VmDetail *vm, const char *holder,
                         uint64_t until)
{
    api_warn(p->warnings, WARNING_OVERRIDES_HOLD,
             "%s is held by %s until %s; your request overrides the hold", or_empty(vm->name),
             holder, TIME_TEXT((msec)MIN(until, (uint64_t)TIME_MAX) / 1000 * 1000));
}

static void check_holds(const struct preview *p, const Skein__VmDetail *vm)
{
    const struct admin *admin = state_admin(p->c->state);
    const Skein__Hold *hold = admin_hold(admin, vm->uuid, p->now);
    uint64_t metadata = admin_get_vm_hold_expiry_times(admin, vm, p->now).metadata_ms;
    if (metadata > (uint64_t)moment_world(&p->c->step->now))
        warn_of_hold(p, vm, "its metadata", metadata);
    if (hold != NULL)
        warn_of_hold(p, vm, hold->vote->person, hold->until_ms);
}

static void check_heat(const struct preview *p, const struct view_host *to)
{
    fleet_update_thermal(p->c->view, p->c->state, p->c->step);
    const struct view_thermal *heat = view_thermal_of(to, false);
    if (heat != NULL && heat->verdict.state >= THERMAL_STRAINED)
        api_warn(p->warnings, WARNING_HOT_DESTINATION,
                 "the destination %s is hot: %s; omit the host to let Skein choose a destination",
                 to->name, or_empty(heat->verdict.reason));
}

static void check_migration_tags(const struct preview *p, const Skein__VmDetail *reported)
{
    Skein__VmDetail *tagged = tags_add_to_vm(state_settings(p->c->state), reported);
    const Skein__VmDetail *vm = tagged != NULL ? tagged : reported;
    for (size_t i = 0; i < vm->n_tags; i++) {
        struct err doubt;
        if (way_check_tag(or_empty(vm->tags[i]->key), or_empty(vm->tags[i]->value), &doubt) < 0)
            api_warn(p->warnings, WARNING_NO_EFFECT, "%s: %s", or_empty(vm->name), doubt.msg);
    }
    skein__vm_detail__free_unpacked(tagged, NULL);
}

void preview_check_migration(const struct preview *p)
{
    const struct view_host *from, *to = view_find(p->c->view, text_of(p->command, "to"));
    const Skein__VmDetail *vm = view_vm(p->c->view, text_of(p->command, "uuid"), &from);
    if (vm == NULL || json_path_is_true(p->command, "start"))
        return;
    check_holds(p, vm);
    check_migration_tags(p, vm);
    if (to != NULL && to != from && vm->state != SKEIN__VM_STATE__VM_STOPPED)
        check_heat(p, to);
}

/* ---- rollbacks ---- */

/* Returns true if the voters would remove the order of a site drain. */
static bool check_site_drains(const struct preview *p, const struct plan *plan)
{
    Skein__Vote *const *orders;
    struct order terms;
    for (size_t i = state_orders(p->c->state, &orders); i-- > 0;) {
        if (state_read_order(orders[i], &terms, &(struct err){0}) < 0 ||
            !site_drain_repeats(&terms, plan))
            continue;
        _cleanup_json_ json_t *order =
            json_loadb((const char *)orders[i]->command.data, orders[i]->command.len, 0, NULL);
        _cleanup_(freep) char *resume = site_drain_format_command(order);
        api_warn(p->warnings, WARNING_PAUSES_DRAIN,
                 "this rollback pauses the drain of site %s; to resume the drain later, run: %s",
                 text_of(order, "site"), resume);
        return true;
    }
    return false;
}

void preview_check_rollback(const struct preview *p)
{
    const struct plan *plan = state_plan(p->c->state, text_of(p->command, "plan"));
    if (plan == NULL || check_site_drains(p, plan))
        return;
    JSON_EACH (move, json_at(p->command, "moves")) {
        const char *host = text_of(move, "to");
        Skein__HostState state = admin_host_state(state_admin(p->c->state), host);
        if (state != SKEIN__HOST_STATE__HOST_UP)
            api_warn(p->warnings, WARNING_HOST_CLOSED,
                     "%s accepts no VMs (%s); before the rollback, run: %s", host,
                     admin_state_name(state), SHELL("skein restore --no-return %s", host));
    }
}

/* ---- scheduled drains ---- */

static bool have_common_host(const json_t *a, const json_t *b)
{
    JSON_EACH (host, json_at(a, "hosts"))
        if (json_list_contains(json_at(b, "hosts"), json_string_value(host)))
            return true;
    return false;
}

void preview_check_schedule(const struct preview *p)
{
    struct order schedule;
    if (order_read(p->command, &schedule, &(struct err){0}) < 0)
        return;
    const Skein__Vote *replaced = state_find_waiting_drain(p->c->state, &schedule, p->now);
    _cleanup_json_ json_t *orders = api_show_orders(p->c);
    JSON_EACH (order, json_at(orders, "orders")) {
        if (!json_is_false(json_at(order, "started")) || !have_common_host(order, p->command))
            continue;
        if (replaced != NULL && starts_with(replaced->key, text_of(order, "id")))
            api_warn(p->warnings, WARNING_REPLACES,
                     "this replaces the drain that is scheduled for %s",
                     text_of(order, "start_at"));
        else
            api_warn(p->warnings, WARNING_OVERLAPS,
                     "the order %s also drains some of these hosts, at %s", text_of(order, "id"),
                     text_of(order, "start_at"));
    }
}
