/* history_text.c - the result of a replay in sentences, for the terminal and the page. */
#include <math.h>

#include "agent/ctl/survey/history.h"
#include "agent/ctl/survey/survey_text.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/kept_copies.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define LITTLE_PERCENT 5
#define MANY_STOPPED_PERCENT 5
#define SAME_SHARE 0.005 /* of the hosts' energy; a smaller difference is noise */
#define NAMES_SHOWN 5
#define WEEK_DAYS 6.9 /* a week, less a few missing samples */

#define say(to, ...) json_array_append_new(to, json_sprintf(__VA_ARGS__))

char *history_format_money(const json_t *history, double kwh)
{
    const char *currency = text_of(history, "currency");
    double money = kwh * history_number(history, "price");
    return xasprintf("%.*f%s%s", fabs(money) < 100 ? 2 : 0, money, currency[0] != '\0' ? " " : "",
                     currency);
}

static void say_surplus_hosts(const json_t *h, json_t *to)
{
    _cleanup_json_ json_t *hosts = estimate_list_surplus_hosts(h);
    if (json_array_size(hosts) == 0)
        return;
    double hours = 0;
    JSON_EACH (host, json_at(h, "hosts"))
        if (json_path_is_true(host, "never_needed"))
            hours += history_number(host, "standby_hours");
    _cleanup_(freep) char *names = survey_names(hosts, NAMES_SHOWN);
    say(to,
        "The VMs never needed %s, which accounts for %.0f %% of the time in standby. You could "
        "save that much by switching such a host off by hand. Skein adds the wake-up after a "
        "failure or under load.",
        names, 100 * hours / history_number(h, "standby_host_hours"));
}

/* Names the hosts with a duty, such as serving storage, once for each duty. */
static void say_hosts_that_stay_awake(const json_t *h, json_t *to)
{
    _cleanup_json_ json_t *by_reason = json_object();
    JSON_EACH (host, json_at(h, "hosts")) {
        const char *reason = text_at(host, "stays_awake");
        if (reason == NULL)
            continue;
        if (json_object_get(by_reason, reason) == NULL)
            json_put_array(by_reason, reason);
        json_array_append(json_object_get(by_reason, reason), json_at(host, "host"));
    }
    JSON_EACH_MEMBER (reason, hosts, by_reason) {
        _cleanup_(freep) char *names = survey_names(hosts, NAMES_SHOWN);
        say(to, "A host stays on if %s. This applies to %s.", reason, names);
    }
}

void history_say_verdict(const json_t *h, json_t *to)
{
    double kwh = history_number(h, "kwh"), days = history_number(h, "days");
    double percent = 100 * kwh / fmax(history_number(h, "without.kwh"), 0.001);
    double best_percent = fmax(percent, 100 * history_number(h, "other_reserve.kwh") /
                                            fmax(history_number(h, "without.kwh"), 0.001));
    _cleanup_(freep) char *money = history_format_money(h, kwh);
    _cleanup_(freep) char *yearly = history_format_money(h, estimate_yearly_kwh(h));
    _cleanup_(freep) char *period =
        days < 2 ? xasprintf("%.1f hours", days * 24) : xasprintf("%.3g days", days);
    json_array_extend(to, json_at(h, "warnings"));
    if (history_number(h, "standby_host_hours") == 0)
        say(to,
            "In %s, Skein would have saved little or nothing, because no host could enter standby.",
            period);
    else if (kwh <= 0)
        say(to,
            "In %s, Skein would have saved nothing, because the hosts in standby and the busier "
            "remaining hosts would together have used more power.",
            period);
    else
        say(to, "In %s, Skein would have saved %s%.1f kWh (%s), or %.0f %% of the hosts' energy.",
            period, percent < LITTLE_PERCENT ? "little: " : "", kwh, money, percent);
    if (days < WEEK_DAYS)
        say(to, "The history is shorter than a week, so it may not be typical.");
    else if (best_percent < LITTLE_PERCENT)
        say(to, "Power saving alone is no reason to install Skein on this fleet.");
    else if (percent >= LITTLE_PERCENT)
        say(to, "At that rate, a year saves about %.0f kWh (%s).", estimate_yearly_kwh(h), yearly);
    say_surplus_hosts(h, to);
    say_hosts_that_stay_awake(h, to);
    size_t n_without_load = json_array_size(json_at(h, "import.without_load"));
    if (n_without_load > 0)
        say(to, "This assumes a constant load for %zu of the VMs, which the history lacks.",
            n_without_load);
    if (number_at(h, "import.stopped_pct") >= MANY_STOPPED_PERCENT)
        say(to,
            "The VMs that run now have no readings for %.0f %% of their time, which counts as "
            "stopped. If they did run, the saving is too high.",
            history_number(h, "import.stopped_pct"));
}

void history_say_effects(const json_t *h, json_t *to)
{
    size_t n_sleeping = 0;
    JSON_EACH (host, json_at(h, "hosts"))
        n_sleeping += json_array_size(json_at(host, "periods")) > 0;
    say(to,
        "%zu of %zu hosts would have been in standby, for %.0f host-hours. Migrations: %.0f. "
        "Wake-ups: %.0f.",
        n_sleeping, json_array_size(json_at(h, "hosts")), history_number(h, "standby_host_hours"),
        history_number(h, "migrations"), history_number(h, "wake_ups"));
    double most_gib = 0;
    JSON_EACH (host, json_at(h, "hosts"))
        most_gib = fmax(most_gib, history_number(host, "gib_written"));
    if (most_gib > 0)
        say(to, "Disk copies would have written %.0f GiB, and at most %.0f GiB to one host.",
            history_number(h, "gib_written"), most_gib);
    say(to, "CPU shortage: %.3f %% of the VMs' demand with Skein, and %.3f %% without it.",
        history_number(h, "with.unmet_pct"), history_number(h, "without.unmet_pct"));
}

void history_say_other_reserve(const json_t *h, json_t *to)
{
    const json_t *other = json_at(h, "other_reserve");
    if (other == NULL)
        return;
    double kwh = history_number(other, "kwh"), all = fmax(history_number(h, "without.kwh"), 0.001);
    bool would_sleep = json_path_equals(other, "reserve", SLEEPING_RESERVE_VALUE);
    const char *variant = would_sleep ? "With a sleeping reserve (--param reserve=standby)"
                                      : "Without the sleeping reserve";
    if (fabs(kwh - history_number(h, "kwh")) < SAME_SHARE * all) {
        say(to, "%s, the saving would have been about the same.", variant);
        return;
    }
    _cleanup_(freep) char *money = history_format_money(h, kwh);
    say(to, "%s, Skein would have saved %.1f kWh (%s), or %.0f %%%s.", variant, kwh, money,
        100 * kwh / all,
        json_path_is_true(other, "extrapolated") ? ", judging by the first week" : "");
    if (would_sleep)
        say(to, "After a failure, restarts would then wait for a host to boot.%s",
            json_array_size(json_at(h, "hosts")) == 2 ? " Two hosts also need a witness." : "");
}

void history_say_limit(const json_t *h, json_t *to)
{
    const json_t *limit = json_at(h, "limit");
    if (!json_is_object(limit)) {
        say(to, "The survey found no single change to the VMs, hosts, rules or reserves that would "
                "raise the saving noticeably. It did not try a longer night, such as --param "
                "from=18:00.");
        return;
    }
    _cleanup_(freep) char *names = survey_names(json_at(limit, "names"), 3);
    _cleanup_(freep) char *money = history_format_money(h, history_number(limit, "kwh"));
    say(to, "The saving is limited most by %s%s%s. %s would have saved about %.1f kWh (%s) more%s.",
        text_of(limit, "cause"), names[0] != '\0' ? ": " : "", names, text_of(limit, "remedy"),
        history_number(limit, "kwh"), money,
        json_path_is_true(limit, "extrapolated") ? ", judging by the first week" : "");
}

void history_say_power(const json_t *h, json_t *to)
{
    size_t n = json_array_size(json_at(h, "hosts"));
    if (number_at(h, "power.measured") > 0)
        say(to, "The power of %.0f of %zu hosts was measured at several loads.",
            history_number(h, "power.measured"), n);
    if (number_at(h, "power.estimated") > 0)
        say(to,
            "The power of %.0f of %zu hosts was measured at only one level of load. Their idle "
            "power is "
            "assumed to be %.0f %% of their full power.",
            history_number(h, "power.estimated"), n, 100 * ENERGY_IDLE_SHARE);
    if (number_at(h, "power.assumed") > 0)
        say(to,
            "The power of %.0f of %zu hosts was not measured. They are assumed to draw %d W when "
            "idle, and "
            "%.0f W at full load.",
            history_number(h, "power.assumed"), n, ENERGY_ASSUMED_IDLE_WATTS,
            ENERGY_ASSUMED_IDLE_WATTS / ENERGY_IDLE_SHARE);
    if (json_path_is_true(h, "price_assumed"))
        say(to, "One kWh is assumed to cost %g %s; to change that, use --price.",
            history_number(h, "price"), text_of(h, "currency"));
}

void history_say_assumptions(const json_t *h, json_t *to)
{
    _cleanup_json_ json_t *voters = json_array();
    JSON_EACH (host, json_at(h, "hosts"))
        if (json_path_is_true(host, "voter"))
            json_array_append(voters, json_at(host, "host"));
    _cleanup_(freep) char *names = survey_names(voters, json_array_size(voters));
    _cleanup_(freep) char *policies = survey_names(json_at(h, "policies"), CLI_MANY_MAX);
    const char *currency = text_of(h, "currency");
    history_say_power(h, to);
    if (!json_path_is_true(h, "price_assumed"))
        say(to, "One kWh costs %g%s%s.", history_number(h, "price"), currency[0] != '\0' ? " " : "",
            currency);
    say(to, "A host in standby draws %g W. Cooling is not counted.",
        history_number(h, "standby_watts"));
    say(to, "Without Skein, all hosts run, and each VM stays on its present host.");
    say(to, "Skein runs %s without waiting for approvals. The night lasts from %s.", policies,
        text_of(h, "window"));
    bool reserve_sleeps = json_path_equals(h, "params.reserve", "standby");
    say(to,
        "The voters, which keep the cluster's state, stay on%s: %s. The other hosts have a working "
        "BMC, and boot in three minutes unless a time was measured.",
        reserve_sleeps ? ", except for one" : "", names);
    if (reserve_sleeps)
        say(to, "Hosts in standby count as spare capacity. After a failure, restarts wait for them "
                "to boot.");
    if (reserve_sleeps && json_array_size(json_at(h, "hosts")) == 2)
        say(to, "A witness has the third vote, and wakes the host in standby after a failure. Its "
                "power is not counted.");
    if (number_at(h, "params.n_plus") > 0)
        say(to, "A host enters standby only if spare capacity for host failures remains (N+%.0f).",
            history_number(h, "params.n_plus"));
    if (text_at(h, "usual_load_from") != NULL)
        say(to, "Skein already knows the fleet's usual total load, which is taken from %s.",
            text_at(h, "usual_load_from"));
    else
        say(to, "Skein starts without knowing the usual load, so its first week can save more than "
                "later ones.");
    say(to, "Every migration succeeds, and slows its VM by 10 %%, which counts as CPU shortage.");
    if (history_number(h, "gib_written") > 0)
        say(to,
            "A host keeps a copy of a disk that leaves, and %d %% of each disk changes in a day.",
            KEPT_COPIES_DAILY_CHANGE_PERMILLE / 10);
    say(to, "The replay evaluates the policies hourly and when hosts become busy. Installed, Skein "
            "reacts more often.");
    say(to, "The history hides short bursts, and demand that a full host did not serve. "
            "Temperatures, traffic "
            "and the hosts' own load are not replayed.");
    say(to, "Each VM has its present size%s throughout.",
        json_path_is_true(h, "memory_replayed") ? "" : " and memory use");
}
