#include "agent/core/fleet/woken_host.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/tags.h"
#include "agent/core/state/hosts.h"
#include "planner/core/model/network.h"
#include "planner/core/model/pool_fault.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define NAMED_MAX 3 /* differences in one message */
#define DOCKER_NETWORK_ID_DIGITS 12

struct comparison {
    const Skein__HostCapability *before, *now;
    const char *ignored; /* the value of the tag, or NULL */
    size_t n;
    struct buf text;  /* the first differences */
    struct buf names; /* of the items that differ, separated by commas */
};

static void comparison_done(struct comparison *c)
{
    buf_done(&c->text);
    buf_done(&c->names);
}

static bool is_ignored(const struct comparison *c, const char *name)
{
    _cleanup_(freep) char *list = copy_or_null(c->ignored);
    for (char *rest = list; rest != NULL;)
        if (strcmp(text_trim(strsep(&rest, ",")), name) == 0)
            return true;
    return false;
}

static void add_text(struct comparison *c, const char *text)
{
    if (c->n < NAMED_MAX)
        buf_addf(&c->text, "%s%s", c->n > 0 ? ", " : "", text);
    c->n++;
}

static void add_item(struct comparison *c, const char *kind, const char *name, const char *change)
{
    if (is_ignored(c, name))
        return;
    _cleanup_(freep) char *text = xasprintf("%s %s %s", kind, name, change);
    add_text(c, text);
    buf_addf(&c->names, "%s%s", c->names.len > 0 ? "," : "", name);
}

/* ---- the items ---- */

/* The host's pool records decide whether a pool is lost, so skein-hostd --accept-pool counts. */
static void compare_pools(struct comparison *c)
{
    for (size_t i = 0; i < c->before->n_storage; i++) {
        const char *name = or_empty(c->before->storage[i]->name);
        if (pool_fault_find(c->before->offers, c->before->n_offers, name) != NULL)
            continue;
        const char *fault = pool_fault_find(c->now->offers, c->now->n_offers, name);
        if (fault != NULL) {
            _cleanup_(freep) char *change =
                xasprintf("is unusable (%.*s)", (int)strcspn(fault, ";"), fault);
            add_item(c, "storage pool", name, change);
            continue;
        }
        for (size_t k = 0; k < c->now->n_unresponsive; k++)
            if (text_is(c->now->unresponsive[k]->about, name))
                add_item(c, "storage pool", name, "does not respond");
    }
}

static void compare_mounts(struct comparison *c)
{
    for (size_t i = 0; i < c->before->n_mounts; i++)
        if (!texts_contain_n(c->now->mounts, c->now->n_mounts, c->before->mounts[i]))
            add_item(c, "the mount at", c->before->mounts[i], "is missing");
}

/* These devices come and go with containers. */
static bool belongs_to_containers(const char *name)
{
    static const char *const prefixes[] = {"veth", "docker", "podman", "cni",   "flannel",
                                           "cali", "cilium", "lxc",    "lxdbr", "incusbr"};
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (starts_with(name, prefixes[i]))
            return true;
    return starts_with(name, "br-") && is_hex(name + strlen("br-"), DOCKER_NETWORK_ID_DIGITS);
}

static enum network_uplink get_uplink(const Skein__HostCapability *capability, const char *name)
{
    for (size_t i = 0; i < capability->n_connectivity; i++)
        if (text_is(capability->connectivity[i]->name, name))
            return network_parse_uplink(capability->connectivity[i]->uplink);
    return UPLINK_UNKNOWN;
}

static void compare_networks(struct comparison *c)
{
    for (size_t i = 0; i < c->before->n_networks; i++) {
        const char *name = c->before->networks[i];
        if (belongs_to_containers(name))
            continue;
        enum network_uplink uplink = get_uplink(c->now, name);
        bool is_cut_off = uplink == UPLINK_DOWN || uplink == UPLINK_NONE;
        if (!texts_contain_n(c->now->networks, c->now->n_networks, name))
            add_item(c, "network", name, "is missing");
        else if (is_cut_off && get_uplink(c->before, name) == UPLINK_UP)
            add_item(c, "network", name, "has lost its uplink");
    }
}

/* The host needs several of the leader's summaries to measure its clock, so this does not wait. */
static void compare_clock(struct comparison *c, const struct view_host *host, const struct step *s)
{
    msec offset = reports_get_clock_offset(host);
    if (llabs(offset) <= s->conf->clock_skew_limit)
        return;
    _cleanup_(freep) char *text =
        xasprintf("its clock is %lld s %s", llabs(offset) / 1000, offset > 0 ? "fast" : "slow");
    add_text(c, text);
}

/* ---- the host ---- */

/* The host must be running, and have a capability. */
static struct comparison compare(const struct view_host *host, const struct state *state,
                                 const struct step *s)
{
    const Skein__HostPower *record = state_power(state, host->name);
    struct comparison c = {.now = host->capability};
    if (record != NULL && record->detail != NULL)
        c.before = record->detail->capability;
    if (c.before != NULL) {
        c.ignored = tags_get_effective(state_settings(state), TAG_HOST, host->name, c.now->tags,
                                       c.now->n_tags, TAG_STANDBY_IGNORE);
        compare_pools(&c);
        compare_mounts(&c);
        compare_networks(&c);
    }
    compare_clock(&c, host, s);
    return c;
}

static bool is_running(const struct view_host *host, const struct step *s)
{
    return reports_is_awake(host, s, REPORTS_ANY_TIME) && host->capability != NULL;
}

static int check_unchanged(const struct view_host *host, const struct state *state,
                           const struct step *s, struct err *err)
{
    _cleanup_(comparison_done) struct comparison c = compare(host, state, s);
    if (c.n == 0)
        return 0;
    if (c.n > NAMED_MAX)
        buf_addf(&c.text, ", and %zu more", c.n - NAMED_MAX);
    return err_set(err, ERR_CONFLICT, "it has changed since its standby: %s", c.text.data);
}

int woken_host_compare(const struct view_host *host, const struct state *state,
                       const struct step *s, msec since, struct err *err)
{
    /* A capability has no date of its own, but each list of VMs brings a current one. */
    if (!is_running(host, s) || !reports_are_current(host, s) ||
        !reports_has_listed_vms(host, since))
        return err_set(err, ERR_STALE, "it has not reported since it woke");
    return check_unchanged(host, state, s, err);
}

int woken_host_check(const struct view_host *host, const struct state *state, const struct step *s,
                     struct err *err)
{
    if (!is_running(host, s))
        return 0;
    const Skein__HostStatus *status = state_host_status(state, host->name);
    if (status == NULL || !status->awaits_comparison)
        return 0;
    return check_unchanged(host, state, s, err);
}

char *woken_host_suggest_remedy(const struct view_host *host, const struct state *state,
                                const struct step *s)
{
    _cleanup_(comparison_done) struct comparison c = compare(host, state, s);
    if (c.names.len == 0)
        return xasprintf("set the clock of %s, and check its time synchronisation", host->name);
    /* The new value replaces the tag, so it repeats what is already ignored. */
    _cleanup_(freep) char *tag = xasprintf(TAG_STANDBY_IGNORE "=%s%s%s", or_empty(c.ignored),
                                           c.ignored != NULL ? "," : "", c.names.data);
    return xasprintf("restore it so that it survives a reboot; if no VM needs it, run: %s",
                     SHELL("skein host tag %s %s", host->name, tag));
}

bool woken_host_awaits_comparison(const struct view_host *host, const struct state *state,
                                  const struct step *s)
{
    const Skein__HostPower *record = state_power(state, host->name);
    if (record == NULL || record->status == NULL)
        return false;
    if (host_phase_explains_silence(host_record_phase(record)))
        return true;
    if (!record->status->awaits_comparison)
        return false;
    msec woke = reports_since_wall(s, (msec)record->since_ms);
    return woken_host_compare(host, state, s, woke, &(struct err){0}) < 0;
}
