/* all_settings.c - draws cluster settings, and applies them with the shell's own code. */
#include <sys/mman.h>
#include <unistd.h>

#include "agent/io/config/effective.h"
#include "agent/io/daemon/node_conf.h"
#include "tests/sim/all.h"

#define VALUES_MAX 3

/* Each setting that `skein config show` lists needs a row here or in the next table. */
static const struct {
    const char *key;
    const char *values[VALUES_MAX];
    msec ahead; /* without values, the setting is a time, this far in the future */
} settings[] = {
    {"limits.total", .values = {"1", "2", "10"}},
    {"limits.inflow_per_host", .values = {"1", "2"}},
    {"limits.outflow_per_host", .values = {"1", "3"}},
    {"limits.moves_per_hour", .values = {"4", "100"}},
    {"limits.min_gain", .values = {"0.1", "2"}},
    {"limits.min_up_s", .values = {"60", "600"}},
    {"plans.lifetime_s", .values = {"120", "4h"}},
    {"policies.evaluate_interval_s", .values = {"20", "60"}},
    {"policies.agreement", .values = {"1", "2"}},
    {"policies.hold_s", .values = {"0", "30"}},
    {"policies.drain", .values = {ADMIN_DRAIN_POLICY}},
    {"raft.wanted", .values = {"3", "5"}},
    {"breaker.reset_at", .ahead = 0},
    {"power.paused_until", .ahead = 4 * ALL_MINUTE_MS},
    {"storage.local", .values = {"stay", "drain", "always"}},
    {"ha.crash_restarts", .values = {"1", "3"}},
    {"ha.on_panic", .values = {"restart"}},
};

static const struct {
    const char *prefix, *reason;
} exemptions[] = {
    {"notices.", "the I/O shell sends notifications"},
    {"report.", "the I/O shell exports reports"},
    {"summary.", "the I/O shell writes the summary of the night"},
    {"energy.", "only reports use it"},
    {"issuer.", "the I/O shell renews certificates"},
    {"network.", "the simulated VMs have no networks"},
    {"power.write_budget_gib", "no simulated day copies that much"},
    {"storage.keep_copies", "the simulated hosts keep no copies"},
    {"storage.unlocked", "all disks have locks in this mode"},
};

_Static_assert(ARRAY_SIZE(settings) <= ALL_SETTINGS_MAX, "the report counts each setting");

/* ---- the configuration ---- */

/* Returns the defaults of agent.conf. */
static const struct config *get_defaults(void)
{
    static const char text[] = "cluster = \"dc1\"; host = \"hv1\";\n"
                               "mesh = { listen = \"10.0.0.1:7440\"; };\n"
                               "migration = { ports = \"49152-49215\"; };\n"
                               "raft = { voters = [\"hv1\"]; };\n";
    static struct config *config;
    if (config != NULL)
        return config;
    struct err err;
    int fd = memfd_create("agent.conf", MFD_CLOEXEC);
    REQUIRE(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text));
    _cleanup_(freep) char *path = xasprintf("/proc/self/fd/%d", fd);
    if (config_parse(path, &config, &err) < 0)
        fprintf(stderr, "%s\n", err.msg);
    REQUIRE(config != NULL);
    close(fd);
    return config;
}

static void apply(struct sim *s, json_t *values)
{
    struct err problem;
    struct config file = *get_defaults();
    file.raft_wanted = s->all->voters_wanted;
    _cleanup_(effective_freep) struct effective *effective = effective_new(&file, values, &problem);
    if (problem.code != ERR_OK)
        sim_fail(s, "the simulation has drawn an invalid setting: %s", problem.msg);
    for (int i = 0; i < s->n_hosts; i++)
        node_conf_shared(&s->hosts[i].conf, effective_config(effective));
    const struct node_conf *conf = &s->hosts[0].conf;
    s->all->policy_delay = MAX(s->all->policy_delay,
                               conf->evaluate_every * conf->policy_agreement + conf->policy_hold);
}

void all_apply_defaults(struct sim *s)
{
    apply(s, NULL);
}

void all_copy_settings(struct sim *s)
{
    const struct settings *store = state_settings(s->witness);
    uint64_t version = (uint64_t)settings_changed_at(store);
    if (version != s->all->hosts[0].checks.settings_ms)
        apply(s, settings_values(store));
    const char *restarts = settings_get(store, "ha.crash_restarts");
    if (restarts != NULL)
        s->all->crash_restarts = MIN(s->all->crash_restarts, (unsigned)strtoul(restarts, NULL, 10));
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].conf.settings = store;
        CODEC_SET(&s->all->hosts[i].checks, settings_ms, version);
    }
}

/* ---- drawing ---- */

static json_t *draw_value(struct sim *s, size_t row)
{
    int n = 0;
    while (n < VALUES_MAX && settings[row].values[n] != NULL)
        n++;
    if (n == 0)
        return json_string(TIME_TEXT(all_wall(s) + settings[row].ahead));
    return json_string(settings[row].values[all_draw(s, n)]);
}

json_t *all_draw_settings(struct sim *s, unsigned percent)
{
    json_t *values = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        if (!all_percent(s, percent))
            continue;
        bool is_set = settings_get(state_settings(s->witness), settings[i].key) != NULL;
        bool removes = is_set && all_percent(s, 30);
        json_object_set_new(values, settings[i].key, removes ? json_null() : draw_value(s, i));
        s->conf.report->settings[i]++;
    }
    return values;
}

/* ---- coverage ---- */

static bool is_covered(const struct all_report *report, const char *key)
{
    for (size_t i = 0; i < ARRAY_SIZE(exemptions); i++)
        if (starts_with(key, exemptions[i].prefix))
            return true;
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        if (text_is(settings[i].key, key))
            return report->settings[i] > 0;
    return false;
}

void all_list_undrawn_settings(const struct all_report *report, struct buf *ret)
{
    struct err problem;
    _cleanup_(effective_freep) struct effective *defaults =
        effective_new(get_defaults(), NULL, &problem);
    JSON_EACH (setting, effective_shown(defaults))
        if (!is_covered(report, text_of(setting, "key")))
            buf_addf(ret, "the setting %s was never drawn; see tests/sim/all_settings.c\n",
                     text_of(setting, "key"));
}

void all_print_exempt_settings(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(exemptions); i++)
        printf("the settings %s* are exempt: %s\n", exemptions[i].prefix, exemptions[i].reason);
}
