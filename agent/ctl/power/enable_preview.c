#include "agent/ctl/power/enable_preview.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/power/local_disks.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/spare_order.h"
#include "planner/core/model/write_budget.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define HOSTS_NAMED 4

/* ---- computing the estimate ---- */

static const char *find_setting(const json_t *config, const char *key)
{
    return text_of(json_find_object_by_string(json_at(config, "settings"), "key", key), "value");
}

/* Other policies in the replay have parameters of the same names, such as "zone". To be freed. */
static char *qualify(const char *text)
{
    bool is_qualified = text[strcspn(text, ".=")] == '.';
    return xasprintf("%s%s", is_qualified ? "" : POWER_POLICY ".", text);
}

/* Of the voters, only the one that is going to sleep takes a wake test. */
static void leave_other_voters_untested(const struct enabling *e, json_t *snapshot)
{
    JSON_EACH (host, json_at(snapshot, "hosts")) {
        if (!json_path_is_true(host, "voter") || json_path_equals(host, "name", e->forecast.voter))
            continue;
        if (text_at(host, "power.last_wake_proof") == NULL)
            json_put_flag(json_at(host, "power"), "can_wake", false);
    }
}

static int replay(struct enabling *e, const struct installation *how,
                  struct estimate_request request, struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    if (cli_call(e->steps.cli, "/v1/snapshot", NULL, &snapshot, err) < 0)
        return -(int)err->code;
    estimate_assume_installed(snapshot, e->model, how);
    if (e->forecast.voter != NULL)
        leave_other_voters_untested(e, snapshot);
    _cleanup_json_ json_t *stored = estimate_resume_vms(snapshot);
    request.stored = stored;
    estimate_week(snapshot, &request, &e->week, &(struct err){0});
    return estimate_night(snapshot, &request, &e->night, err);
}

void enable_preview_estimate(struct enabling *e, const char *const *typed, bool has_fixed_voters)
{
    static const char *const policies[] = {POWER_POLICY, NULL};
    _cleanup_json_ json_t *config = fetch_optional(e->steps.cli, "/v1/config");
    _cleanup_json_ json_t *params = json_object();
    JSON_EACH_MEMBER (name, value, e->params) {
        _cleanup_(freep) char *qualified = qualify(name);
        json_object_set(params, qualified, value);
    }
    char *texts[CLI_MANY_MAX + 1] = {NULL};
    for (size_t i = 0; typed[i] != NULL; i++)
        texts[i] = qualify(typed[i]);
    const char *standby = find_setting(config, "energy.standby_watts");
    const struct estimate_request request = {
        .policies = policies,
        .params = params,
        .assumes_idle = true,
        .typed_params = (const char *const *)texts,
        .standby_watts = standby[0] != '\0' ? strtod(standby, NULL) : ENERGY_STANDBY_WATTS};
    energy_parse_price(find_setting(config, "energy.price"), &e->price);

    struct installation how = enabling_plan_installation(e, e->voters);
    e->lacks_bmcs = how.adds_bmcs = e->forecast.candidates == 0 && enabling_lacks_drivers(e);
    if (e->lacks_bmcs && !has_fixed_voters)
        how.voters = MIN(e->voters, INSTALLED_VOTERS);
    struct err err = {0};
    if (replay(e, &how, request, &err) < 0)
        fprintf(stderr, "warning: cannot estimate the saving: %s\n", err.msg);
    for (size_t i = 0; texts[i] != NULL; i++)
        free(texts[i]);
}

/* ---- the saving ---- */

static void print_yearly_saving(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    double kwh = estimate_yearly_kwh(e->week);
    if (kwh <= 0)
        return;
    bool is_measured = json_path_is_true(e->week, "usual_load");
    if (is_measured)
        steps_print(s, "With the hours in standby by day, a year saves about %.0f kWh", kwh);
    else
        steps_print(s, "If the days are quiet too, a year saves up to %.0f kWh", kwh);
    if (e->price.per_kwh > 0)
        steps_print(s, " (%.0f%s%s)", kwh * e->price.per_kwh,
                    e->price.currency[0] != '\0' ? " " : "", e->price.currency);
    steps_print(s, ".\n");
    _cleanup_json_ json_t *surplus = estimate_list_surplus_hosts(e->week);
    _cleanup_(freep) char *names = json_join(surplus, ", ");
    if (is_measured && json_array_size(surplus) > 0)
        steps_print(
            s,
            "At this load, the VMs never need %s. Compared with switching a host off by hand,\n"
            "Skein adds the wake-up after a failure or under load.\n",
            names);
}

static void print_sleepers(const struct enabling *e, const json_t *hosts)
{
    _cleanup_(freep) char *names = json_join(hosts, ", ");
    steps_print(&e->steps, "%s%zu of %d hosts %s sleep at night",
                e->lacks_bmcs ? "With BMCs or wake-on-LAN, " : "", json_array_size(hosts),
                e->model->n_hosts, e->lacks_bmcs ? "could" : "can");
    if (json_array_size(hosts) <= HOSTS_NAMED)
        steps_print(&e->steps, ": %s", names);
    steps_print(&e->steps, ".\n");
}

static const char *describe_load(const json_t *night)
{
    if (json_path_is_true(night, "idle_load"))
        return "in a quiet night";
    return json_path_is_true(night, "usual_load") ? "at the usual night load"
                                                  : "at the present load";
}

static void print_saving(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    const json_t *hosts = json_at(e->night, "hosts");
    const char *load = describe_load(e->night);
    if (e->night == NULL)
        return;
    if (json_array_size(hosts) == 0) {
        steps_print(s, "Expected saving %s: none.\n", load);
        if (json_path_is_true(e->night, "too_short"))
            steps_print(s, "This night is too short, because no host is emptied within last_start "
                           "(default: 90 minutes) of its end.\n");
        return;
    }
    print_sleepers(e, hosts);
    steps_print(s, "Expected saving %s: %lld W, or %.1f kWh each night", load,
                (long long)number_at(e->night, "watts"),
                json_number_value(json_at(e->night, "kwh")));
    if (json_path_is_true(e->night, "assumed"))
        steps_print(s, ", assuming %d W for a host without a power sensor",
                    ENERGY_ASSUMED_IDLE_WATTS);
    steps_print(s, ".\n");
    print_yearly_saving(e);
    if (json_path_is_true(e->night, "idle_load"))
        steps_print(s, "Skein has not measured a night yet, so repeat the command tomorrow for a "
                       "better estimate.\n");
}

/* Without protected VMs, nothing restarts, so a sleeping reserve has no price. */
static void print_price_of_reserve(const struct enabling *e, const struct power_forecast *f)
{
    if (f->slowest == NULL || !e->has_protected_vms)
        return;
    _cleanup_(freep) char *delay =
        sleeping_reserve_describe_delay(f->slowest->name, f->slowest->wake_seconds);
    steps_print(&e->steps, "    %s\n", delay);
}

static void offer_sleeping_reserve(const struct enabling *e)
{
    struct installation how = enabling_plan_installation(e, MIN(e->voters, INSTALLED_VOTERS));
    if (how.reserve_sleeps)
        return;
    how.reserve_sleeps = true;
    struct power_forecast f = power_forecast_compute(e->model, &how, e->model->limits.n_plus);
    if (f.asleep_idle <= e->forecast.asleep_idle)
        return;
    steps_print(&e->steps,
                "With --param reserve=standby, up to %d of %d hosts could sleep, and would wake "
                "after a failure.\n",
                f.asleep_idle, e->model->n_hosts);
    print_price_of_reserve(e, &f);
}

static void offer_copies(const struct enabling *e)
{
    if (e->disks == NULL || e->allows_copies)
        return;
    _cleanup_(freep) char *text = power_local_disks_describe(e->disks);
    steps_print(&e->steps, "To empty the hosts with local disks too, add --copy-disks.\n    %s\n",
                text);
}

static void print_ignored_preferences(const struct enabling *e)
{
    const struct model *m = e->model;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (e->night == NULL || !spare_order_host_is_chosen(h))
            continue;
        bool is_explained = json_object_get(e->pinned, h->name) != NULL;
        if (!is_explained && !json_list_contains(json_at(e->night, "hosts"), h->name))
            steps_print(&e->steps,
                        "%s stays awake despite standby=prefer; for the reason, run: %s\n", h->name,
                        SHELL("skein why %s", h->name));
    }
}

void enable_preview_print_estimate(const struct enabling *e)
{
    JSON_EACH_MEMBER (host, reason, e->pinned)
        steps_print(&e->steps, "%s stays awake, because %s\n", host, json_string_value(reason));
    print_saving(e);
    print_ignored_preferences(e);
    if (e->is_paused)
        steps_print(&e->steps,
                    "Power saving is paused. To end the pause, run: skein power resume\n");
    _cleanup_(freep) char *veto = standby_fetch_policy_veto(e->steps.cli);
    if (veto != NULL)
        steps_print(&e->steps, "The estimate ignores other policies. At present, %s.\n", veto);
    offer_sleeping_reserve(e);
    offer_copies(e);
}

int enable_preview_explain_no_saving(const struct enabling *e)
{
    print_saving(e);
    offer_sleeping_reserve(e);
    offer_copies(e);

    /* The reasons must not name what this command would have changed. */
    const struct installation how = enabling_plan_installation(e, e->voters);
    _cleanup_(installed_draft_done) struct model after = installed_draft(e->model);
    installed_assume(&after, &how);
    for (struct model_host *h = after.hosts; h < after.hosts + after.n_hosts; h++)
        if (json_object_get(e->pinned, h->name) != NULL)
            h->stays_awake = json_string_value(json_object_get(e->pinned, h->name));
    _cleanup_(freep) char *why = standby_describe_obstacles(&after, after.limits.n_plus);
    fprintf(stderr, "error: %s\n", why);
    return 1;
}

/* ---- the changes ---- */

static void print_votes(const struct enabling *e)
{
    if (e->voters != e->voters_now)
        steps_print(&e->steps,
                    "  - Use %d voters instead of %d, because voters stay awake. %d of them may "
                    "then fail.\n",
                    e->voters, e->voters_now, e->voters / 2);
    _cleanup_(freep) char *preferred = json_join(e->preferred, ", ");
    if (preferred[0] != '\0')
        steps_print(&e->steps, "  - Give the votes to %s, which cost the least to keep awake.\n",
                    preferred);
}

static void print_reserve(const struct enabling *e)
{
    if (!sleeping_reserve_is_requested(e->params))
        return;
    if (e->forecast.voter != NULL && e->forecast.candidates == 1)
        steps_print(&e->steps, "  - Let %s sleep, and wake it if another host fails.\n",
                    e->forecast.voter);
    else
        steps_print(&e->steps, "  - Keep no spare host awake, but wake one if a host fails.\n");
    print_price_of_reserve(e, &e->forecast);
}

static void print_copies(const struct enabling *e)
{
    if (!e->allows_copies && !e->steps.copies_disks)
        return;
    steps_print(&e->steps, "  - Copy local disks to empty a host%s.\n",
                e->allows_copies ? " (" STORAGE_LOCAL_KEY " becomes power)" : "");
    steps_print(&e->steps,
                "    On average, this writes up to %lld GiB a day to each host (" WRITE_BUDGET_KEY
                ").\n",
                (long long)e->model->limits.write_budget_gib);
    if (e->disks == NULL)
        return;
    _cleanup_(freep) char *text = power_local_disks_describe(e->disks);
    const json_t *hosts = json_at(e->disks, "hosts");
    steps_print(&e->steps, "    %s\n    To copy the disks in the background first, run: ", text);
    if (json_array_size(hosts) == 1)
        steps_print(
            &e->steps, "%s\n",
            SHELL("skein copies --prepare --from %s", json_string_value(json_array_get(hosts, 0))));
    else
        steps_print(&e->steps, "skein copies --prepare\n");
}

static void print_wake_ups(const struct enabling *e)
{
    JSON_EACH_MEMBER (sleeper, preferred, e->replaced)
        steps_print(&e->steps, "  - Wake %s, so that %s can sleep in its place.\n", sleeper,
                    json_string_value(preferred));
}

static void print_tests(const struct enabling *e)
{
    long long migrations = enabling_scale_to_all_tests(e, e->previewed.migrations);
    if (e->forecast.untested == 0)
        return;
    steps_print(&e->steps,
                "  - Test %d of the hosts, one at a time: drain, power off, power on, restore.\n"
                "    The tests take about %lld migration%s and %lld minutes.\n",
                e->forecast.untested, migrations, migrations == 1 ? "" : "s",
                (long long)enabling_scale_to_all_tests(e, e->previewed.duration) / 60000);
}

static void print_schedule(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    const char *windows = text_of(e->params, "windows");
    const char *days = text_or(e->params, "days", "mon-sun");
    steps_print(s, "  - Make " POWER_POLICY " automatic, ");
    if (windows[0] == '\0' && !text_is(days, "mon-sun"))
        steps_print(s, "on %s, ", days);
    if (windows[0] != '\0')
        steps_print(s, "during %s", windows);
    else
        steps_print(s, "from %s to %s", text_of(e->params, "from"), text_of(e->params, "to"));
    steps_print(s, " (%s).\n", text_of(e->params, "zone"));
    if (!json_path_is_true(e->params, "wake_all"))
        steps_print(s, "    Hosts then stay off, also by day, until they are needed.\n");
}

void enable_preview_print_changes(const struct enabling *e)
{
    steps_print(&e->steps, "\nChanges:\n");
    if (e->issuer.to != NULL)
        steps_print(&e->steps,
                    "  - Let %s renew the hosts' certificates, so that %s can sleep.\n"
                    "    This restarts the agents and libvirt daemons over SSH, but no VM.\n",
                    e->issuer.to, e->issuer.from);
    print_votes(e);
    print_reserve(e);
    print_copies(e);
    print_wake_ups(e);
    print_tests(e);
    print_schedule(e);
    if (e->forecast.untested > 0 && e->steps.needs_approver)
        steps_print(&e->steps,
                    "Another user must approve the plans of each test, with skein plan approve.\n");
}
