/* all_quorum.c - Skein never gives its quorum away, and the survivors of a failure wake a voter in
 * standby without one. */
#include "agent/core/permits/standby_approval.h"
#include "agent/core/state/hosts.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "proto/canon.h"
#include "tests/sim/all.h"

#define MARGIN_MS (2 * ALL_MINUTE_MS) /* beyond the time that the voter takes to wake */
#define COMMIT_MS 5000                /* from a host's answer to the decision that rests on it */
#define RESERVE_POLICY "night_consolidation"

bool all_is_spare_voter(const struct sim *s, int host)
{
    return s->all->has[WITH_SLEEPING_VOTER] && host == ALL_SPARE_VOTER;
}

void all_let_reserve_sleep(struct sim *s)
{
    static char *source;
    static size_t len;
    if (source == NULL) {
        _cleanup_json_ json_t *params = json_pack("{s:s}", "reserve", "standby");
        const char *shipped = shipped_policy(RESERVE_POLICY, &len);
        REQUIRE(settings_write(shipped, len, params, &source, &len, &(struct err){0}) == 0);
    }
    for (size_t i = 0; i < s->days->n_policies; i++) {
        if (!text_is(s->days->names[i], RESERVE_POLICY))
            continue;
        s->days->policies[i].source = source;
        s->days->policies[i].source_len = len;
    }
}

static bool has_fault(const struct sim *s, int host)
{
    const struct sim_host *h = &s->hosts[host];
    return s->ha->hosts[host].off || h->hung_until > s->now || (!h->asleep && h->node == NULL);
}

static bool has_survivor(const struct sim *s, int sleeper)
{
    for (int i = 0; i < s->n_hosts; i++) {
        if (i == sleeper || !all_is_voter(s, i) || s->hosts[i].asleep || has_fault(s, i))
            continue;
        /* A survivor obeys the orders that it knows, even if the leader has just lifted them. */
        if (s->all->hosts[i].most_applied < s->all->wake_allowed_by)
            continue;
        if (!network_is_cut(s->net, s->now, i, sleeper) &&
            !network_is_cut(s->net, s->now, sleeper, i))
            return true;
    }
    return false;
}

bool all_is_voter_wake_forbidden(const struct sim *s)
{
    int sleeper = s->all->sleeping_voter;
    if (sleeper < 0)
        return false;
    const struct step step = {.now = {.wall = all_wall(s)}, .conf = &s->hosts[sleeper].conf};
    /* No freeze, cordon or tag is among the reasons, and maintenance is one only if forced. */
    if (state_cluster_is_shut_down(s->witness))
        return true;
    if (standby_approval_check_rules(&step, &(struct err){0}) < 0)
        return true;
    return state_check_power_on(s->witness, s->hosts[sleeper].name, NULL, &(struct err){0}) < 0;
}

/* The votes leave a room that has lost its cooling, if a host elsewhere can take them. */
static bool may_vote_move(const struct sim *s, int voter)
{
    for (int i = 0; s->replaces && i < s->n_hosts; i++)
        if (!all_is_voter(s, i) && !all_is_removed(s, i) &&
            all_get_room(s, i) != all_get_room(s, voter))
            return !all_room_is_cool(all_get_room(s, voter));
    return false;
}

static bool may_leave(const struct sim *s, int voter)
{
    return !all_is_well(s, voter) || admin_drains(state_admin(s->witness), s->hosts[voter].name);
}

static bool is_reserve_policy_active(const struct sim *s)
{
    Skein__PolicyRecord *const *records;
    for (size_t i = 0, n = library_records(state_library(s->witness), &records); i < n; i++)
        if (text_is(records[i]->name, RESERVE_POLICY))
            return records[i]->active != NULL && records[i]->switched_to == NULL;
    return false;
}

/* The events of docs/concepts/power.md, "The sleeping voter". */
static bool is_voter_needed(const struct sim *s, int sleeper)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters);
    for (size_t i = 0; i < n; i++)
        if (voters[i] != sleeper && may_leave(s, voters[i]))
            return true;
    if (n % 2 == 0 || may_vote_move(s, sleeper) || !roll_is_over(state_roll(s->witness)))
        return true;
    return s->days->hosts[sleeper].bmc != DAYS_BMC_WORKS || !is_reserve_policy_active(s);
}

void all_note_needed_voters(struct sim *s)
{
    for (int i = 0; s->all->has[WITH_SLEEPING_VOTER] && i < s->n_hosts; i++)
        if (all_is_voter(s, i) && is_voter_needed(s, i))
            s->all->hosts[i].vote_needed_at = s->now;
}

/* ---- orders and changes of the voters ---- */

static bool has_run_since(const struct sim *s, int host, msec since)
{
    const struct sim_host *h = &s->hosts[host];
    return (h->node != NULL && !h->asleep) || s->all->hosts[host].running_at >= since;
}

static bool is_in_maintenance(const struct sim *s, int host)
{
    return admin_host_state(state_admin(s->witness), s->hosts[host].name) ==
           SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

/* The user may now power off all hosts in maintenance. */
static void check_maintenance(struct sim *s, const json_t *hosts, msec since)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters), n_staying = 0, n_leaving = 0, n_successors = 0;
    bool takes_voter = false;
    for (int i = 0; i < s->n_hosts; i++) {
        bool is_named = json_list_contains(hosts, s->hosts[i].name);
        bool runs = has_run_since(s, i, since);
        if (!all_is_voter(s, i))
            n_successors += s->replaces && runs && !is_in_maintenance(s, i);
        else if (is_in_maintenance(s, i))
            n_leaving++;
        else
            n_staying += runs;
        takes_voter = takes_voter || (is_named && all_is_voter(s, i) && runs);
    }
    if (!takes_voter || n < 3)
        return;
    s->all->judged[P_KEPT_QUORUM] = true;
    all_require(s, P_KEPT_QUORUM, n_staying + MIN(n_leaving, n_successors) > n / 2,
                "maintenance is accepted, although only %zu of %zu voters stay", n_staying, n);
}

void all_check_order_is_safe(struct sim *s, const json_t *command, msec sent_at)
{
    const json_t *hosts = json_at(command, "hosts");
    if (json_path_equals(command, "type", "maintenance"))
        check_maintenance(s, hosts, sent_at - ALL_STEP_MS);
    if (!json_path_equals(command, "type", "restore") &&
        !json_path_equals(command, "type", "uncordon"))
        return;
    for (int i = 0; i < s->n_hosts; i++) {
        bool is_updating = all_is_powered(s, i) && s->now < s->all->hosts[i].update_ends_at;
        if (json_list_contains(hosts, s->hosts[i].name) && s->all->hosts[i].updated[0] != '\0')
            all_require(s, T_ROLL, !is_updating, "%s is restored while its update program runs",
                        s->hosts[i].name);
    }
}

static void check_new_voters(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++) {
        struct all_host *host = &s->all->hosts[i];
        bool is_new = all_is_voter(s, i) && !host->was_voter && host->running_at != 0;
        /* An entry can stay uncommitted for as long as there is no leader. */
        bool is_prompt = s->now - s->all->leaderless_at > ALL_NOTICED_MS;
        if (is_new && is_prompt)
            all_require(s, P_KEPT_QUORUM, has_run_since(s, i, s->now - ALL_STEP_MS - COMMIT_MS),
                        "%s has become a voter while it is down", s->hosts[i].name);
        host->was_voter = all_is_voter(s, i);
        if (has_run_since(s, i, s->now))
            host->running_at = s->now;
    }
}

void all_check_quorum(struct sim *s)
{
    check_new_voters(s);
    all_note_needed_voters(s);
    struct all_sim *all = s->all;
    bool has_quorum = all_has_quorum(s);
    if (has_quorum)
        all->sleeping_voter = -1;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->hosts[i].asleep && all_is_voter(s, i))
            all->sleeping_voter = i;

    int sleeper = all->sleeping_voter;
    bool is_due = !has_quorum && sleeper >= 0 && !has_fault(s, sleeper) &&
                  s->days->hosts[sleeper].bmc == DAYS_BMC_WORKS && has_survivor(s, sleeper) &&
                  !all_is_voter_wake_forbidden(s);
    msec limit = s->days->wake_ms + MARGIN_MS;
    all->judged[P_QUORUM] |= is_due;
    if (all_watch(&all->quorum_ms, is_due, ALL_STEP_MS, limit))
        all_require(s, P_QUORUM, false, "there has been no quorum for %lld s, and hv%d could vote",
                    (long long)limit / 1000, sleeper + 1);
}
