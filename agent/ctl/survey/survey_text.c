#include "agent/ctl/survey/survey_text.h"

#include "agent/ctl/show/text.h"
#include "agent/ctl/survey/survey_policy.h"
#include "planner/core/common_cpu.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* Appends the sentence, and frees it. */
static void say_text(json_t *to, char *sentence)
{
    json_array_append_new(to, json_string(sentence));
    free(sentence);
}

#define say(to, ...) json_array_append_new(to, json_sprintf(__VA_ARGS__))

static const char *plural(size_t n)
{
    return n == 1 ? "" : "s";
}

char *survey_names(const json_t *names, size_t most)
{
    struct buf out = {0};
    size_t n = json_array_size(names), shown = n <= most + 1 ? n : most;
    for (size_t i = 0; i < shown; i++)
        buf_addf(&out, "%s%s",
                 i == 0       ? ""
                 : i + 1 == n ? " and "
                              : ", ",
                 json_string_value(json_array_get(names, i)));
    if (shown < n)
        buf_addf(&out, " and %zu more", n - shown);
    return buf_take(&out);
}

static void add_uri(struct buf *out, const json_t *uris, const char *host)
{
    const char *known = json_string_value(json_object_get(uris, host));
    _cleanup_(freep) char *usual = xasprintf("qemu+ssh://%s/system", host);
    shell_append_quoted_printf(out, " %s", known != NULL ? known : usual);
}

char *survey_command(const json_t *move, const json_t *uris)
{
    struct buf out = {0};
    buf_adds(&out, "virsh -c");
    add_uri(&out, uris, text_or(move, "from", "?"));
    buf_adds(&out, " migrate --live --persistent --undefinesource");
    shell_append_quoted_printf(
        &out, " %s", shell_choose_vm_name_or_uuid(text_or(move, "vm", "?"), text_at(move, "uuid")));
    add_uri(&out, uris, text_or(move, "to", "?"));
    /* virsh's --copy-storage-all would also overwrite shared disks and the destination's files. */
    if (text_at(move, "copy_storage") != NULL)
        buf_adds(&out, " # incomplete: this VM also needs a copy of its local disks");
    return buf_take(&out);
}

const json_t *survey_stuck(const json_t *advice, const char *host, const char *vm)
{
    JSON_EACH (one, json_object_get(advice, "stuck"))
        if (strcmp(text_or(one, "host", ""), host) == 0 && strcmp(text_or(one, "vm", ""), vm) == 0)
            return one;
    return NULL;
}

char *survey_loss(const json_t *advice, const json_t *host)
{
    const json_t *vms = json_at(host, "loss.vms");
    size_t n = json_array_size(vms);
    if (n == 0)
        return NULL;
    const char *first = json_string_value(json_array_get(vms, 0));
    const json_t *stuck = survey_stuck(advice, text_or(host, "name", ""), first);
    _cleanup_(freep) char *names = survey_names(vms, 3);
    const char *why = "the other hosts lack the capacity";
    if (number_at(host, "local_vms") >= (int64_t)n)
        why = "the disks are on the failed host";
    else if (number_at(host, "local_vms") > 0)
        why = "some disks are on the failed host";
    return xasprintf("%s (%s) cannot restart on another host: %s", names,
                     MIB_TEXT(number_at(host, "loss.missing_mib")), text_or(stuck, "message", why));
}

int64_t survey_percent(milli part, milli whole)
{
    if (part == QUANTITY_UNKNOWN || whole == QUANTITY_UNKNOWN || whole <= 0)
        return QUANTITY_UNKNOWN;
    return (int64_t)(100.0 * (double)part / (double)whole + 0.5);
}

/* ---- the sentences ---- */

struct extreme {
    const json_t *host;
    int64_t share; /* percent */
};

static struct extreme fullest(const json_t *hosts, const char *part, const char *whole)
{
    struct extreme top = {NULL, QUANTITY_UNKNOWN};
    JSON_EACH (host, hosts) {
        int64_t share = survey_percent(milli_at(host, part), milli_at(host, whole));
        if (share != QUANTITY_UNKNOWN && (top.host == NULL || share > top.share))
            top = (struct extreme){host, share};
    }
    return top;
}

static void say_load(const json_t *hosts, json_t *to)
{
    struct extreme cpu = fullest(hosts, "used_cores", "cores"),
                   memory = fullest(hosts, "used_mib", "total_mib");
    if (cpu.host != NULL && memory.host != NULL)
        say(to, "Busiest: %s, at %lld %% CPU. Fullest: %s, at %lld %% memory.",
            text_or(cpu.host, "name", "?"), (long long)cpu.share, text_or(memory.host, "name", "?"),
            (long long)memory.share);
}

/* The hosts that are above their maximum temperature; a new reference. */
static json_t *overheated(const json_t *hosts)
{
    json_t *names = json_array();
    JSON_EACH (host, hosts) {
        milli now = milli_at(host, "cpu_celsius"), max = milli_at(host, "cpu_max_celsius");
        if (now != QUANTITY_UNKNOWN && max != QUANTITY_UNKNOWN && now > max)
            json_array_append_new(names, json_sprintf("%s (%.0f °C, maximum %.0f °C)",
                                                      text_or(host, "name", "?"),
                                                      (double)now / 1000, (double)max / 1000));
    }
    return names;
}

static void say_heat(const json_t *hosts, json_t *to)
{
    const json_t *hottest = NULL;
    size_t silent = 0;
    JSON_EACH (host, hosts) {
        milli now = milli_at(host, "cpu_celsius");
        silent += now == QUANTITY_UNKNOWN;
        if (now != QUANTITY_UNKNOWN && (hottest == NULL || now > milli_at(hottest, "cpu_celsius")))
            hottest = host;
    }
    size_t equal = 0;
    JSON_EACH (host, hosts)
        equal +=
            hottest != NULL && milli_at(host, "cpu_celsius") == milli_at(hottest, "cpu_celsius");
    if (equal > 1 && equal == json_array_size(hosts))
        say(to, "All hosts report a CPU temperature of %s °C.",
            MILLI_TEXT(milli_at(hottest, "cpu_celsius")));
    else if (hottest != NULL)
        say(to, "Hottest: %s, %s °C.%s", text_or(hottest, "name", "?"),
            MILLI_TEXT(milli_at(hottest, "cpu_celsius")),
            silent > 0 ? " Some hosts report no temperature." : "");
    else
        say(to, "No host reports its temperature.");
    _cleanup_json_ json_t *over = overheated(hosts);
    if (json_array_size(over) == 0)
        return;
    _cleanup_(freep) char *names = survey_names(over, 3);
    say(to,
        "Warning: %s %s above the maximum CPU temperature. Check the cooling; the "
        "policy thermal_relief moves VMs off such hosts.",
        names, json_array_size(over) == 1 ? "is" : "are");
}

static void say_losses(const json_t *advice, json_t *to)
{
    enum { SPELT_OUT = 2 };

    const json_t *hosts = json_object_get(advice, "hosts");
    _cleanup_json_ json_t *others = json_array();
    size_t bad = 0;
    JSON_EACH (host, hosts) {
        _cleanup_(freep) char *loss = survey_loss(advice, host);
        if (loss == NULL)
            continue;
        bad++;
        if (bad <= SPELT_OUT)
            say(to, "If %s fails, %s.", text_or(host, "name", "?"), loss);
        else
            json_array_append_new(others, json_string(text_or(host, "name", "?")));
    }
    _cleanup_(freep) char *names = survey_names(others, 3);
    if (bad == 0)
        say(to, "N+1 holds: if any one host fails, its VMs fit on the other hosts.");
    else if (bad > SPELT_OUT)
        say(to, "Some VMs of %s could not restart on another host either.", names);
    else if (bad < json_array_size(hosts))
        say(to, "If any other host fails, its VMs fit on the remaining hosts.");
}

char *survey_describe_evacuation(const json_t *forecast)
{
    size_t n_vms = (size_t)number_at(forecast, "vms"),
           n_wakes = (size_t)number_at(forecast, "wakes");
    size_t n_staying = json_array_size(json_at(forecast, "stays"));
    if (n_vms == 0)
        return xstrdup("no VM is affected");
    if (n_staying > 0)
        return xasprintf("%zu of its %zu VM%s cannot leave", n_staying, n_vms, plural(n_vms));
    struct buf text = {0};
    buf_addf(&text, "its %zu VM%s can leave within %lld min", n_vms, plural(n_vms),
             (long long)number_at(forecast, "seconds") / 60 + 1);
    if (n_wakes > 0)
        buf_addf(&text, ", which includes waking %zu host%s", n_wakes, plural(n_wakes));
    return buf_take(&text);
}

static bool is_harder_to_evacuate(const json_t *zone, const json_t *other)
{
    size_t n = json_array_size(json_at(zone, "stays")),
           n_other = json_array_size(json_at(other, "stays"));
    return n != n_other ? n > n_other : number_at(zone, "seconds") > number_at(other, "seconds");
}

static void say_cooling(const json_t *forecasts, json_t *to)
{
    const json_t *worst = NULL;
    JSON_EACH (zone, forecasts)
        if (worst == NULL || is_harder_to_evacuate(zone, worst))
            worst = zone;
    if (worst == NULL)
        return;
    _cleanup_(freep) char *outcome = survey_describe_evacuation(worst);
    say(to, "If %s loses its cooling, %s. For all zones, use skein cooling.",
        text_of(worst, "zone"), outcome);
}

static void say_stuck(const json_t *stuck, json_t *to)
{
    size_t n = json_array_size(stuck);
    const json_t *first = json_array_get(stuck, 0);
    const char *vm = text_or(first, "vm", "?"), *why = text_or(first, "message", "?");
    bool named = strstr(why, vm) != NULL;
    if (n == 0)
        say(to, "Every VM could move to another host.");
    else
        say(to, "%zu VM%s cannot move%s %s%s%s.", n, plural(n), n == 1 ? ":" : ". For example,",
            named ? "" : vm, named ? "" : ": ", why);
    if (strstr(text_or(first, "relax", ""), "storage.") != NULL)
        say(to, "To let %s move, %s.", vm, text_at(first, "relax"));
}

/* A prediction is not accurate to the millisecond. */
static const char *about(int64_t ms, char ret[TEXT_SIZE])
{
    return text_age(MAX(sat_add(ms, 500) / 1000, 1) * 1000, ret);
}

static void say_storage(const json_t *storage, json_t *to)
{
    char time[TEXT_SIZE];
    int64_t copies = number_at(storage, "copies.vms"),
            unlocked = number_at(storage, "unlocked.vms");
    if (copies > 0)
        say(to, "%lld %s with a disk copy of %s in about %s.", (long long)copies,
            copies == 1 ? "VM moves" : "VMs move", MIB_TEXT(number_at(storage, "copies.mib")),
            about(number_at(storage, "copies.ms"), time));
    if (unlocked > 0)
        say(to, "%lld %s on shared disks that no lock guards, such as Ceph RBD images.",
            (long long)unlocked, unlocked == 1 ? "VM moves" : "VMs move");
    if (text_at(storage, "command") != NULL)
        say(to,
            "This report assumes that you allow migrations of VMs with local or unlocked disks. "
            "skein setup asks you, or you can run: %s",
            text_at(storage, "command"));
}

static void say_local_networks(const json_t *networks, json_t *to)
{
    JSON_EACH (network, networks) {
        _cleanup_(freep) char *names = survey_names(json_object_get(network, "vms"), 3);
        say(to, "The %s network %s of %s ends at its host: after a migration, %s.%s",
            text_of(network, "kind"), text_of(network, "name"), names, text_of(network, "change"),
            json_path_is_true(network, "movable")
                ? ""
                : " Drains and policies move such VMs only if the setting network.movable lists "
                  "the network.");
    }
}

/* The planner says that nothing moves within its reason, and this sentence says it only once. */
static void say_no_moves(json_t *to, const char *policy, const char *reason)
{
    static const char *const repetitions[] = {"no moves: ", "nothing can be moved: "};
    _cleanup_(freep) char *text = xstrdup(reason);
    for (size_t i = 0; i < ARRAY_SIZE(repetitions); i++) {
        char *at = strstr(text, repetitions[i]);
        size_t n = strlen(repetitions[i]);
        if (at != NULL)
            memmove(at, at + n, strlen(at + n) + 1);
    }
    say(to, "The policy %s would move nothing: %s.", policy, text);
    if (strstr(text, "under pressure") != NULL)
        say(to, "On a host under pressure, tasks wait for a CPU (/proc/pressure/cpu), which can "
                "happen at a low CPU use.");
}

static void say_balance(const json_t *advice, json_t *to)
{
    char text[TEXT_SIZE];
    size_t n = json_array_size(json_at(advice, "balance.moves"));
    if (n > 0)
        say(to, "The policy balance would make %zu move%s, in about %s: %s.", n, plural(n),
            about(number_at(advice, "balance.ms"), text), text_or(advice, "balance.reason", "?"));
    else if (fullest(json_object_get(advice, "hosts"), "used_cores", "cores").host == NULL)
        say(to, "No host reports its CPU use.");
    else
        say_no_moves(to, "balance", text_or(advice, "balance.reason", "?"));
}

const char *survey_no_standby(const json_t *advice)
{
    int64_t voters = number_at(advice, "night.voters");
    int64_t hosts = (int64_t)json_array_size(json_object_get(advice, "hosts"));
    if (voters < hosts)
        return "At this load, no host could enter standby.";
    if (hosts < SLEEPING_RESERVE_VOTERS)
        return "No host could enter standby: every host would be a voter, which keeps the "
               "cluster state and stays awake.";
    if (json_path_is_true(advice, "night.reserve_sleeps"))
        return "No host could enter standby, even with reserve=standby: no host can be emptied at "
               "this load and with these settings.";
    return "By default, no host enters standby: every host would be a voter, which keeps the "
           "cluster state and stays awake. With reserve=standby, one voter may sleep; to see "
           "the saving, repeat the survey with --param reserve=standby.";
}

char *survey_format_nightly_power_saving(const json_t *night)
{
    int64_t wakes = number_at(night, "wake_ups");
    milli bound = MAX(number_at(night, "bound"), wakes) * milli_at(night, "hours");
    return xasprintf(
        "A night from %s saves %s of at most %s host hours and %s kWh, with up to %lld wake-up%s.",
        text_of(night, "window"), MILLI_TEXT(milli_at(night, "host_hours")), MILLI_TEXT(bound),
        MILLI_TEXT(milli_at(night, "kwh")), (long long)wakes, plural((size_t)wakes));
}

static void say_night(const json_t *advice, json_t *to)
{
    const json_t *night = json_object_get(advice, "night"), *asleep = json_at(night, "hosts");
    size_t n = json_array_size(json_object_get(night, "moves"));
    if (json_array_size(asleep) == 0) {
        say(to, "%s", survey_no_standby(advice));
        return;
    }
    _cleanup_(freep) char *names = survey_names(asleep, 3);
    _cleanup_(freep) char *assumed =
        xasprintf(", assuming %d W for an idle host", ENERGY_ASSUMED_IDLE_WATTS);
    say(to, "At %s, %s could enter standby after %zu move%s, which saves about %lld W%s.",
        json_path_is_true(night, "usual_load") ? "the usual night load" : "this load", names, n,
        plural(n), (long long)number_at(night, "watts"),
        json_is_true(json_object_get(night, "assumed")) ? assumed : "");
    say_text(to, survey_format_nightly_power_saving(night));
    if (json_path_is_true(night, "copies_disks"))
        say(to, SURVEY_COPIES_DISKS);
}

static void say_works(const json_t *hosts, json_t *to)
{
    char text[TEXT_SIZE];
    const json_t *longest = NULL;
    size_t bound = 0;
    JSON_EACH (host, hosts) {
        bound += json_array_size(json_at(host, "works.stays")) > 0;
        if (number_at(host, "works.moves") > 0 &&
            (longest == NULL || number_at(host, "works.ms") > number_at(longest, "works.ms")))
            longest = host;
    }
    if (longest == NULL)
        return;
    size_t moves = (size_t)number_at(longest, "works.moves");
    _cleanup_(freep) char *rest =
        xasprintf("; %zu host%s cannot be drained completely", bound, plural(bound));
    say(to, "Draining a host takes up to %s (%s, %zu move%s)%s.",
        about(number_at(longest, "works.ms"), text), text_or(longest, "name", "?"), moves,
        plural(moves), bound > 0 ? rest : "");
}

static void say_policy(const json_t *policy, json_t *to)
{
    char text[TEXT_SIZE];
    size_t n = json_array_size(json_object_get(policy, "moves"));
    const char *name = text_or(policy, "name", "?"), *reason = text_or(policy, "reason", "?");
    if (policy == NULL)
        return;
    if (n == 0)
        say_no_moves(to, name, reason);
    else
        say(to, "The policy %s would move %zu VM%s, in about %s: %s.", name, n, plural(n),
            about(number_at(policy, "ms"), text), reason);
}

static void say_differences(const json_t *differences, json_t *to)
{
    static const char storage[] = "shared storage ";
    const json_t *first = json_array_get(differences, 0);
    if (first == NULL)
        return;
    const char *what = text_or(first, "what", "?");
    _cleanup_(freep) char *subject =
        starts_with(what, storage) ? xasprintf("the shared storage pool %s", what + strlen(storage))
                                   : xstrdup(what);
    _cleanup_(freep) char *on = survey_names(json_at(first, "on"), 3);
    _cleanup_(freep) char *not_on = survey_names(json_at(first, "not_on"), 3);
    size_t n = json_array_size(differences);
    say(to, "The hosts have %zu difference%s%s %s is on %s, but not on %s.", n, plural(n),
        n == 1 ? ":" : ". For example,", subject, on, not_on);
}

json_t *survey_sentences(const json_t *advice)
{
    const json_t *hosts = json_object_get(advice, "hosts");
    json_t *out = json_array();
    int64_t vms = 0;
    JSON_EACH (host, hosts)
        vms += number_at(host, "vms");
    say(out, "%zu host%s, %lld running VM%s.", json_array_size(hosts),
        plural(json_array_size(hosts)), (long long)vms, plural((size_t)vms));
    say_load(hosts, out);
    say_heat(hosts, out);
    say_losses(advice, out);
    say_cooling(json_object_get(advice, "cooling"), out);
    say_stuck(json_object_get(advice, "stuck"), out);
    if (json_object_get(advice, "common_cpu") != NULL)
        say_text(out, common_cpu_format_recommendation(json_object_get(advice, "common_cpu")));
    say_storage(json_object_get(advice, "storage"), out);
    say_local_networks(json_object_get(advice, "local_networks"), out);
    say_balance(advice, out);
    if (json_object_get(advice, "history") == NULL)
        say_night(advice, out);
    say_works(hosts, out);
    say_policy(json_object_get(advice, "policy"), out);
    say_differences(json_object_get(advice, "differences"), out);
    return out;
}
