#include "agent/core/saving/proposal_text.h"

#include <stdarg.h>

#include "agent/core/saving/local_disks.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/model/write_budget.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Returns the new item, which the list owns. */
__attribute__((format(printf, 3, 4))) static json_t *add_item(json_t *list, const char *code,
                                                              const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_t *item = json_pack("{s:s, s:o?, s:[]}", "code", code, "message",
                             json_vsprintf(format, arguments), "details");
    va_end(arguments);
    json_array_append_new(list, item);
    return item;
}

__attribute__((format(printf, 2, 3))) static void add_detail(json_t *item, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_array_append_new(json_at(item, "details"), json_vsprintf(format, arguments));
    va_end(arguments);
}

/* Without protected VMs, nothing restarts, so a sleeping reserve has no price. */
static void add_price_of_reserve(const struct saving_proposal *p, const struct power_forecast *f,
                                 json_t *item)
{
    if (f->slowest == NULL || !p->facts->has_protected_vms)
        return;
    _cleanup_(freep) char *delay =
        sleeping_reserve_describe_delay(f->slowest->name, f->slowest->wake_seconds);
    add_detail(item, "%s", delay);
}

static void add_size_of_copies(const struct saving_proposal *p, json_t *item)
{
    _cleanup_(freep) char *text = power_local_disks_describe(p->disks);
    add_detail(item, "%s", text);
}

/* ---- the notes ---- */

static void offer_sleeping_reserve(const struct saving_proposal *p, json_t *notes)
{
    struct installation how = saving_plan_installation(p, MIN(p->voters, INSTALLED_VOTERS));
    if (how.reserve_sleeps)
        return;
    how.reserve_sleeps = true;
    struct power_forecast f = power_forecast_compute(p->model, &how, p->model->limits.n_plus);
    if (f.asleep_idle <= p->forecast.asleep_idle)
        return;
    json_t *note = add_item(notes, "offers-reserve",
                            "With --param reserve=standby, up to %d of %d hosts could sleep, and "
                            "would wake after a failure.",
                            f.asleep_idle, p->model->n_hosts);
    add_price_of_reserve(p, &f, note);
    json_object_set_new(note, "request",
                        json_pack("{s:{s:s}}", "params", "reserve", SLEEPING_RESERVE_VALUE));
}

static void offer_copies(const struct saving_proposal *p, json_t *notes)
{
    if (p->disks == NULL || p->allows_copies)
        return;
    json_t *note = add_item(notes, "offers-copies",
                            "To empty the hosts with local disks too, add --copy-disks.");
    add_size_of_copies(p, note);
    json_object_set_new(note, "request", json_pack("{s:b}", "copy_disks", true));
}

/* A preferred or empty host can be a better choice than the voter that the proposal has. */
static void note_connected_host(const struct saving_proposal *p, json_t *notes)
{
    if (p->connected == NULL || p->forecast.voter == NULL ||
        !installed_host_may_sleep(p->connected))
        return;
    json_t *note = add_item(
        notes, "connected-host",
        "%s is left out, because this command would lose its connection during the wake test.",
        p->connected->name);
    add_detail(note,
               "To consider that host too, run the command on another host or a workstation.");
}

json_t *saving_list_notes(const struct saving_proposal *p)
{
    json_t *notes = json_array();
    if (json_path_is_true(p->facts->request, "copy_disks") &&
        p->model->storage_local == STORAGE_LOCAL_STAY)
        add_item(notes, "copies-forbidden",
                 "--copy-disks has no effect while " STORAGE_LOCAL_KEY " is stay.");
    if (p->facts->is_paused)
        add_item(notes, "paused",
                 "Power saving is paused. To end the pause, run: skein power resume");
    note_connected_host(p, notes);
    offer_sleeping_reserve(p, notes);
    offer_copies(p, notes);
    if (p->busy != NULL && saving_is_worthwhile(p))
        add_item(
            notes, "busy-hosts",
            "The estimate omits hosts that must stay up now, such as %s; see: skein power status",
            p->busy->name);
    return notes;
}

/* ---- the changes ---- */

static void add_issuer(const struct saving_proposal *p, json_t *changes)
{
    if (p->issuer.to == NULL)
        return;
    json_t *change =
        add_item(changes, "issuer", "Let %s renew the hosts' certificates, so that %s can sleep.",
                 p->issuer.to, p->issuer.from);
    add_detail(change, "This restarts the agents and libvirt daemons over SSH, but no VM.");
}

static void add_votes(const struct saving_proposal *p, json_t *changes)
{
    if (p->voters != p->facts->voters)
        add_item(
            changes, "voters",
            "Use %d voters instead of %d, because voters stay awake. %d of them may then fail.",
            p->voters, p->facts->voters, p->voters / 2);
    _cleanup_(freep) char *preferred = json_join(p->preferred, ", ");
    if (preferred[0] != '\0')
        add_item(changes, "votes", "Give the votes to %s, which cost the least to keep awake.",
                 preferred);
}

static void add_reserve(const struct saving_proposal *p, json_t *changes)
{
    json_t *change;
    if (!sleeping_reserve_is_requested(p->params))
        return;
    if (p->forecast.voter != NULL && p->forecast.candidates == 1)
        change = add_item(changes, "reserve", "Let %s sleep, and wake it if another host fails.",
                          p->forecast.voter);
    else
        change =
            add_item(changes, "reserve", "Keep no spare host awake, but wake one if a host fails.");
    add_price_of_reserve(p, &p->forecast, change);
}

static void add_copies(const struct saving_proposal *p, json_t *changes)
{
    if (!p->allows_copies && !p->copies_disks)
        return;
    json_t *change = add_item(changes, "copies", "Copy local disks to empty a host%s.",
                              p->allows_copies ? " (" STORAGE_LOCAL_KEY " becomes power)" : "");
    add_detail(change,
               "On average, this writes up to %lld GiB a day to each host (" WRITE_BUDGET_KEY ").",
               (long long)p->model->limits.write_budget_gib);
    if (p->disks == NULL)
        return;
    add_size_of_copies(p, change);
    const json_t *hosts = json_at(p->disks, "hosts");
    const char *first = json_string_value(json_array_get(hosts, 0));
    add_detail(change, "To copy the disks in the background first, run: %s",
               json_array_size(hosts) == 1 ? SHELL("skein copies --prepare --from %s", first)
                                           : "skein copies --prepare");
}

static void add_tests(const struct saving_proposal *p, json_t *changes)
{
    long long migrations = saving_count_test_migrations(p);
    if (p->forecast.untested == 0)
        return;
    json_t *change =
        add_item(changes, "wake-tests",
                 "Test %d of the hosts, one at a time: drain, power off, power on, restore.",
                 p->forecast.untested);
    long long minutes = saving_estimate_test_duration(p) / 60000;
    if (migrations == 0)
        add_detail(change, "The tests take about %lld minutes.", minutes);
    else
        add_detail(change, "The tests take about %lld migration%s and %lld minutes.", migrations,
                   migrations == 1 ? "" : "s", minutes);
    if (p->facts->needs_approver)
        add_detail(change,
                   "Another user must approve the plans of each test, with skein plan approve.");
}

static void add_schedule(const struct saving_proposal *p, json_t *changes)
{
    const char *windows = text_of(p->params, "windows");
    const char *days = text_or(p->params, "days", "mon-sun");
    _cleanup_(buf_done) struct buf hours = {0};
    if (windows[0] == '\0' && !text_is(days, "mon-sun"))
        buf_addf(&hours, "on %s, ", days);
    if (windows[0] != '\0')
        buf_addf(&hours, "during %s", windows);
    else
        buf_addf(&hours, "from %s to %s", text_of(p->params, "from"), text_of(p->params, "to"));
    json_t *change = add_item(changes, "policy", "Make " SAVING_POLICY " automatic, %s (%s).",
                              hours.data, text_of(p->params, "zone"));
    if (!json_path_is_true(p->params, "wake_all"))
        add_detail(change, "Hosts then stay off, also by day, until they are needed.");
}

json_t *saving_list_changes(const struct saving_proposal *p)
{
    json_t *changes = json_array();
    add_issuer(p, changes);
    add_votes(p, changes);
    add_reserve(p, changes);
    add_copies(p, changes);
    add_schedule(p, changes);
    add_tests(p, changes);
    return changes;
}
