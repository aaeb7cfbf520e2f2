/* all_hosts.c - the life of hosts: users switch them off, remove them and add them again, and a
 * restart of all agents must change no verdict. */
#include "tests/sim/all.h"

#define VERDICT_MS 46000 /* for an election, the first reports and the correction of a record */
#define ELECTION_LIMIT_MS (10 * ALL_MINUTE_MS)

/* ---- retirement ---- */

static bool has_quorum_without(const struct sim *s, int host)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters), n_running = 0;
    for (size_t i = 0; i < n; i++)
        n_running += voters[i] != host && all_is_powered(s, voters[i]);
    return n_running > n / 2;
}

bool all_stays_off(const struct sim *s, int host)
{
    enum all_service service = s->all->hosts[host].service;
    return service == SERVICE_OFF || service == SERVICE_MAINTENANCE_OFF;
}

static void keep_running(struct sim *s, int host)
{
    enum all_service *service = &s->all->hosts[host].service;
    *service = *service == SERVICE_OFF ? SERVICE_NORMAL : SERVICE_MAINTENANCE;
}

void all_retire_hosts(struct sim *s)
{
    json_t *names = json_array();
    for (int i = 0; i < s->n_hosts; i++)
        if (all_is_retired(s, i) && s->all->hosts[i].service != SERVICE_OFF)
            json_array_append_new(names, json_string(s->hosts[i].name));
    _cleanup_json_ json_t *command = json_pack("{s:s, s:o}", "type", "maintenance", "hosts", names);
    if (json_array_size(names) > 0 && all_force(s, json_incref(command)))
        sim_wait(s, ALL_NOTICED_MS); /* other hosts take over their votes */
    for (int i = 0; i < s->n_hosts; i++) {
        if (!all_stays_off(s, i))
            continue;
        if (has_quorum_without(s, i))
            ha_power_off(s, &s->hosts[i], HA_FOR_GOOD);
        else
            keep_running(s, i);
    }
    if (all_count_serving_hosts(s) == s->n_hosts)
        return;
    for (msec until = s->now + ELECTION_LIMIT_MS; !all_has_stable_leader(s) && !s->failed;) {
        sim_wait(s, ALL_STEP_MS);
        all_require(s, R_REST, s->now < until, "there is no stable leader after the retirement");
    }
}

/* ---- what users do ---- */

static bool has_domains(const struct sim *s, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (s->doms[host][vm].present)
            return true;
    return false;
}

static bool is_dispensable(const struct sim *s, int host)
{
    bool votes = all_is_voter(s, host) || s->hosts[host].voter;
    return !votes && !has_domains(s, host) && !all_is_removed(s, host);
}

/* Returns -1 if there is none. */
static int draw_dispensable_host(struct sim *s)
{
    int first = all_draw(s, s->n_hosts);
    for (int i = 0; i < s->n_hosts; i++)
        if (is_dispensable(s, (first + i) % s->n_hosts))
            return (first + i) % s->n_hosts;
    return -1;
}

void all_switch_host_off(struct sim *s)
{
    int host = draw_dispensable_host(s);
    if (host >= 0)
        ha_power_off(s, &s->hosts[host], all_between(s, ALL_NOTICED_MS, 10 * ALL_MINUTE_MS));
}

bool all_is_removed(const struct sim *s, int host)
{
    return s->all->hosts[host].removed_at != 0;
}

static int find_removed_host(const struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (all_is_removed(s, i))
            return i;
    return -1;
}

/* The steps of skein host remove --force, which leaves a host in standby off. */
void all_remove_host(struct sim *s)
{
    int host = draw_dispensable_host(s);
    if (host < s->n_voters || find_removed_host(s) >= 0) /* rules name the first hosts */
        return;
    struct sim_host *h = &s->hosts[host];
    if (!all_force(s, json_pack("{s:s, s:[s]}", "type", "maintenance", "hosts", h->name)))
        return;
    sim_wait(s, ALL_STEP_MS);
    if (!is_dispensable(s, host)) /* a VM or a vote was already on its way */
        return;
    SIM_TRACE(s, "%s is removed", h->name);
    s->all->hosts[host].removed_at = s->now;
    s->all->hosts[host].service = SERVICE_NORMAL;
    all_get_room(s, host)->reported_at = 0; /* it may have been the only witness of the heat */
    agent_crash(s, h, 0);
    sim_wait(s, ALL_NOTICED_MS);
    all_force(
        s, json_pack("{s:s, s:[s], s:b}", "type", "restore", "hosts", h->name, "no_return", true));
}

void all_add_removed_host(struct sim *s)
{
    int host = find_removed_host(s);
    if (host < 0)
        return;
    if (!all_is_powered(s, host)) { /* skein host add needs SSH */
        all_press_power_button(s, host);
        return;
    }
    SIM_TRACE(s, "%s is added again", s->hosts[host].name);
    agent_lose_disk(&s->hosts[host]);
    json_decref(TAKE_PTR(s->all->hosts[host].known_hosts));
    s->all->hosts[host].removed_at = 0;
    s->all->hosts[host].is_joining = true;
}

void all_spread_revocations(struct sim *s)
{
    int removed = find_removed_host(s);
    for (int i = 0; removed >= 0 && i < s->n_hosts; i++)
        if (agent_reachable(s, i, i))
            node_forget_host(s->hosts[i].node, s->hosts[removed].name);
}

/* ---- the restart ---- */

/* A host that wakes in a room that has cooled down is strained for ten minutes from its last hot
 * reading (docs/reference/thermal.md). That finding ends by itself, with or without a restart. */
static void drop_past_heat(const struct sim *s, json_t *verdicts)
{
    for (int host = 0; host < s->n_hosts; host++) {
        _cleanup_(freep) char *text = xasprintf("SKEIN_HOT_INLET %s", s->hosts[host].name);
        if (all_get_room(s, host)->settling_ms > 0)
            json_object_del(verdicts, text);
    }
}

/* Returns the set of all statements about the hosts and the health. */
static json_t *list_verdicts(struct sim *s)
{
    for (msec until = s->now + VERDICT_MS; s->now < until;)
        all_wait(s);
    _cleanup_json_ json_t *hosts = all_get(s, "/v1/hosts");
    _cleanup_json_ json_t *status = days_get_status(s);
    json_t *verdicts = json_object();
    JSON_EACH (host, json_at(hosts, "hosts")) {
        _cleanup_(freep) char *text = xasprintf(
            "%s is %s in the phase %s, with the wake proof \"%s\"", text_of(host, "name"),
            text_of(host, "state"), text_of(host, "phase"), text_of(host, "power.last_wake_proof"));
        json_object_set_new(verdicts, text, json_true());
    }
    JSON_EACH (finding, json_at(status, "health")) {
        _cleanup_(freep) char *text =
            xasprintf("%s %s", text_of(finding, "code"), text_of(finding, "about"));
        if (!json_path_equals(finding, "severity", "info"))
            json_object_set_new(verdicts, text, json_true());
    }
    drop_past_heat(s, verdicts);
    return verdicts;
}

/* A freeze does not keep a rule's timed suspension from ending, which changes its findings. */
static void drop_resumed_rules(const struct sim *s, json_t *verdicts, msec since_wall)
{
    Skein__Rule *const *rules;
    for (size_t i = rulebook_rules(state_rulebook(s->witness), &rules); i-- > 0;) {
        static const char *const codes[] = {"SKEIN_RULE_VIOLATED", "SKEIN_RULE_BLOCKS_DRAINS",
                                            "SKEIN_PLACEMENT_RULE_UNMATCHED"};
        msec until = (msec)rules[i]->suspended_until_ms;
        if (until < since_wall || until > all_wall(s))
            continue;
        for (size_t k = 0; k < ARRAY_SIZE(codes); k++) {
            _cleanup_(freep) char *text = xasprintf("%s %s", codes[k], rules[i]->name);
            json_object_del(verdicts, text);
        }
    }
}

static void require_subset(struct sim *s, json_t *part, const json_t *whole, const char *when)
{
    JSON_EACH_MEMBER (verdict, value, part)
        all_require(s, T_RESTART, json_object_get(whole, verdict) != NULL,
                    "only %s the restart of all agents: %s", when, verdict);
}

/* Only the record tells a host that has failed after a standby from one that is still in it. */
static void fail_one_host(struct sim *s)
{
    int host = draw_dispensable_host(s);
    if (host < 0 || s->ha->hosts[host].bmc != BMC_NONE) /* a fencer would power it on again */
        return;
    if (s->hosts[host].asleep) {
        all_press_power_button(s, host);
        sim_wait(s, s->days->wake_ms + ALL_NOTICED_MS);
    }
    ha_power_off(s, &s->hosts[host], HA_FOR_GOOD);
}

void all_check_restart(struct sim *s)
{
    /* The freeze keeps the facts the same. */
    if (!all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 3600)))
        return;
    if (json_at(s->all->answer, "wakes_voter") != NULL)
        sim_wait(s, s->days->wake_ms + ALL_NOTICED_MS);
    if (all_percent(s, 50))
        fail_one_host(s);
    msec began = all_wall(s);
    _cleanup_json_ json_t *before = list_verdicts(s);
    bool loses_caches = all_percent(s, 50);
    SIM_TRACE(s, "all agents restart %s their lists of hosts", loses_caches ? "without" : "with");
    for (int i = 0; i < s->n_hosts; i++) {
        agent_crash(s, &s->hosts[i], sim_between(s, 3000, 8000));
        if (loses_caches)
            json_decref(TAKE_PTR(s->all->hosts[i].known_hosts));
    }
    _cleanup_json_ json_t *after = list_verdicts(s);
    drop_resumed_rules(s, before, began);
    drop_resumed_rules(s, after, began);
    require_subset(s, before, after, "before");
    require_subset(s, after, before, "after");
}
