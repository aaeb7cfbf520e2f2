/* all_findings.c - invariant T for the listings: the hosts, the drains and the health that Skein
 * shows agree with the machines. */
#include <ctype.h>

#include "tests/sim/all.h"

#define FIRST_REPORT_MS 5000
#define REPORTED_MS (2 * ALL_MINUTE_MS)

static bool has_finding_with(const json_t *health, const char *key, const char *text)
{
    JSON_EACH (finding, health)
        if (!json_path_equals(finding, "severity", "info") &&
            strstr(text_of(finding, key), text) != NULL)
            return true;
    return false;
}

static const char *describe_power(const struct sim *s, int host)
{
    if (all_is_removed(s, host))
        return "has been removed";
    if (s->hosts[host].asleep)
        return "is in standby";
    return s->ha->hosts[host].off ? "has failed" : "is running";
}

static bool has_live_action(const struct sim *s, int type, const char *host)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if ((int)at.item->move->type == type && plan_item_live(at.item) &&
            text_is(at.item->move->to, host))
            return true;
    return false;
}

static bool is_listed_truly(const struct sim *s, int index, const json_t *listed)
{
    const struct sim_host *h = &s->hosts[index];
    if (all_is_removed(s, index))
        return listed == NULL;
    if (listed == NULL)
        return s->all->hosts[index].is_joining;
    const char *state = text_of(listed, "state"), *phase = text_of(listed, "phase");
    if (text_is(phase, "entering-standby"))
        return has_live_action(s, PLAN_STANDBY, h->name);
    if (text_is(phase, "booting") && !has_live_action(s, PLAN_WAKE, h->name))
        return false;
    if (all_is_well(s, index))
        return text_is(phase, "on") && !list_has_word("standby offline", ' ', state);
    /* Nobody can know of a boot until the host has been in touch. */
    if (text_is(state, "standby") || text_is(phase, "standby"))
        return h->asleep || !s->all->hosts[index].was_seen_awake;
    return all_is_powered(s, index) || (text_is(state, "offline") && !text_is(phase, "on"));
}

/* docs/reference/health-codes.md, SKEIN_HOST_SILENT */
static bool is_worked_on(const struct sim *s, const char *host)
{
    const Skein__RollHost *update = roll_host(state_roll(s->witness), host);
    if (update != NULL && update->stage == ROLL_STAGE(WORKS) && !update->failed)
        return true;
    return admin_host_state(state_admin(s->witness), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

static void check_host(struct sim *s, int index, const json_t *hosts, const json_t *health,
                       msec elapsed)
{
    struct all_host *host = &s->all->hosts[index];
    const struct sim_host *h = &s->hosts[index];
    const json_t *listed = json_find_object_by_string(hosts, "name", h->name);
    bool is_reported = has_finding_with(health, "message", h->name);
    if (all_watch(&host->listing_ms, !is_listed_truly(s, index, listed), elapsed, ALL_MINUTE_MS))
        all_require(s, T_HOSTS, false, "%s %s, but the host list shows: %s, in the phase %s",
                    h->name, describe_power(s, index), text_or(listed, "state", "nothing"),
                    text_or(listed, "phase", "none"));

    bool is_member = !all_is_removed(s, index) && !host->is_joining;
    bool has_failed = s->ha->hosts[index].off && host->was_seen_awake &&
                      !is_worked_on(s, h->name) && !state_cluster_is_shut_down(s->witness);
    if (all_watch(&host->finding_ms, is_member && has_failed && !is_reported, elapsed, REPORTED_MS))
        all_require(s, T_HEALTH, false, "%s has failed, but no finding names it", h->name);
}

static void check_room(struct sim *s, struct all_room *room, const json_t *health, msec elapsed)
{
    bool is_reported = has_finding_with(health, "code", "COOLING_FAILURE");
    int n_measuring = 0;
    for (int i = 0; i < s->n_hosts; i++)
        n_measuring += all_get_room(s, i) == room && all_is_well(s, i) && !all_is_witness(s, i);
    if (is_reported && room->rise > 0 && room->reported_at == 0)
        room->reported_at = s->now;
    bool is_evident = all_room_is_hot(room) && (n_measuring > 0 || room->reported_at != 0);
    bool is_hidden = is_evident && !is_reported && !has_finding_with(health, "code", "HOT_INLET");
    if (all_watch(&room->finding_ms, is_hidden, elapsed, REPORTED_MS))
        all_require(s, T_HEALTH, false,
                    "a room with %d running hosts is at %lld C, but is %s reported", n_measuring,
                    (long long)room->celsius / 1000, room->reported_at != 0 ? "no longer" : "not");
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = strstr(text, word); at != NULL; at = strstr(at + 1, word))
        if (!isdigit((unsigned char)at[strlen(word)]))
            return true;
    return false;
}

/* The finding must be about outages, and must name the VM or explain why it cannot. */
static bool reports_outage(const struct sim *s, const json_t *finding, int vm)
{
    static const char codes[] = "SKEIN_VMS_DOWN SKEIN_VMS_PANICKED SKEIN_HOST_LOST "
                                "SKEIN_HOST_SILENT SKEIN_START_WAITS SKEIN_NEEDS_OPERATOR "
                                "SKEIN_VM_NOT_STARTED";
    const char *code = text_of(finding, "code"), *message = text_of(finding, "message");
    if (json_path_equals(finding, "severity", "info"))
        return false;
    if (text_is(code, "SKEIN_CLUSTER_SHUT_DOWN"))
        return true;
    if (list_has_word(codes, ' ', code) && has_word(message, s->vm_names[vm]))
        return true;
    int host = sim_host_index(s, text_or(finding, "about", "none"));
    if (host < 0 || !s->doms[host][vm].present)
        return false;
    /* A finding names ten VMs, and counts the others. */
    if (list_has_word(codes, ' ', code) && strstr(message, " more") != NULL)
        return true;
    /* Nobody can know what has happened to a VM while its host is away. */
    return !all_is_well(s, host) &&
           list_has_word("SKEIN_HOST_SILENT SKEIN_HYPERVISOR_SILENT SKEIN_HYPERVISOR_BUSY", ' ',
                         code);
}

/* docs/concepts/high-availability.md: the start gate records the start of a protected VM in
 * advance, but that of another VM is known only from its host's report. */
static bool is_start_known(const struct sim *s, int vm, int host)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    if (record != NULL && record->protect && ha_holder(record, s->hosts[host].name) != NULL)
        return true;
    return all_is_well(s, host) && s->now - s->all->vms[vm].ran_at[host] >= FIRST_REPORT_MS;
}

static void trace_policies(struct sim *s)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    JSON_EACH (policy, json_at(status, "policies"))
        SIM_TRACE(s, "policy %s: %s", text_of(policy, "name"), text_of(policy, "outcome"));
}

static void check_vm(struct sim *s, int vm, const json_t *health, msec elapsed)
{
    struct all_vm *v = &s->all->vms[vm];
    int host = ha_running_on(s, vm);
    if (s->ha->vms[vm].shut_down)
        v->is_given_up = true;
    else if (host >= 0 && is_start_known(s, vm, host))
        v->is_given_up = v->is_start_unreported = false;
    bool is_wanted = !v->is_given_up && !v->is_deleted && !all_may_rest(s, vm);
    bool is_hidden = is_wanted && host < 0;
    JSON_EACH (finding, health) {
        if (!reports_outage(s, finding, vm))
            continue;
        is_hidden = false;
        /* Once the obstacle has gone, the policy needs its usual time to plan the start. */
        if (v->is_resting && json_path_equals(finding, "about", ALL_OFFICE_POLICY))
            v->kept_off_at = all_wall(s);
    }
    if (is_hidden && s->conf.trace)
        trace_policies(s);
    if (!all_watch(&v->finding_ms, is_hidden, elapsed, ALL_MINUTE_MS))
        return;
    _cleanup_(buf_done) struct buf codes = {0};
    JSON_EACH (finding, health)
        buf_addf(&codes, " %s(%s)", text_of(finding, "code"), text_of(finding, "about"));
    all_require(s, T_HEALTH, false, "%s is down, but no finding says so:%s", s->vm_names[vm],
                or_empty(codes.data));
}

static void check_selection(struct sim *s, int vm, msec elapsed)
{
    const struct ha_consent *consent = ha_consent(state_ha(s->witness));
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    int host = ha_running_on(s, vm);
    bool is_selected = consent != NULL && (consent->n_tags == 0 || s->ha->vms[vm].is_gold);
    bool is_due =
        is_selected && s->all->vms[vm].kind != KIND_LOCAL_DISK && host >= 0 && all_is_well(s, host);
    bool is_protected = record != NULL && record->protect;
    s->all->judged[T_SELECTION] |= is_due;
    if (all_watch(&s->all->vms[vm].selection_ms, is_due && !is_protected, elapsed, ALL_MINUTE_MS))
        all_require(s, T_SELECTION, false, "%s is selected, but not protected: %s", s->vm_names[vm],
                    record != NULL ? or_empty(record->obstacle) : "it has no record");
}

/* Returns a running VM that the host had time to report before any fault, or -1. */
static int find_known_vm(const struct sim *s, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        bool is_known =
            s->all->hosts[host].well_at - s->all->vms[vm].ran_at[host] >= ALL_NOTICED_MS;
        /* docs/how-to/drain-host.md: a user has declared that the VM is down. */
        bool is_given_up = s->all->vms[vm].is_given_up && !all_is_well(s, host);
        if (is_known && !is_given_up && ha_running_on(s, vm) == host)
            return vm;
    }
    return -1;
}

/* Users power a host off as soon as its drain has no VMs left. */
static void check_empty_host(struct sim *s, const json_t *drain)
{
    int host = sim_host_index(s, text_of(drain, "host"));
    bool is_drained = list_has_word("draining maintenance", ' ', text_of(drain, "state"));
    bool is_empty =
        json_array_size(json_at(drain, "vms")) == 0 && number_at(drain, "unlisted") == 0;
    if (!is_drained || !is_empty || all_is_open(s, host))
        return;
    int vm = find_known_vm(s, host);
    if (vm >= 0)
        all_require(s, T_EMPTY, false, "%s is reported as empty while %s runs on it",
                    s->hosts[host].name, s->vm_names[vm]);
    if (!all_is_well(s, host))
        return;
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++) {
        /* Skein learns of a migration by virsh only from the hosts' reports. */
        bool is_known = !m->by_hand || s->now - m->began >= ALL_NOTICED_MS;
        bool arrives = m->active && !m->aborted && is_known && m->to == host;
        all_require(s, T_EMPTY, !arrives, "%s is reported as empty while %s migrates to it",
                    s->hosts[host].name, s->vm_names[m->vm]);
    }
}

static bool has_migration_to_closed_host(const struct sim *s)
{
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && !all_is_open(s, m->to))
            return true;
    return false;
}

static bool has_vm_on_faulty_closed_host(const struct sim *s)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (!all_is_well(s, host) && !all_is_open(s, host) && find_known_vm(s, host) >= 0)
            return true;
    return false;
}

void all_check_drains(struct sim *s)
{
    bool may_seem_empty = has_migration_to_closed_host(s) || has_vm_on_faulty_closed_host(s);
    if (!may_seem_empty || !all_has_stable_leader(s))
        return;
    s->all->judged[T_EMPTY] = true;
    _cleanup_json_ json_t *drains = all_get(s, "/v1/maintenance");
    JSON_EACH (drain, json_at(drains, "hosts"))
        check_empty_host(s, drain);
}

void all_check_listings(struct sim *s, msec elapsed)
{
    if (!all_has_stable_leader(s))
        return;
    _cleanup_json_ json_t *hosts = all_get(s, "/v1/hosts");
    _cleanup_json_ json_t *status = days_get_status(s);
    const json_t *health = json_at(status, "health");
    if (hosts == NULL || status == NULL)
        return;
    s->all->judged[T_HOSTS] = s->all->judged[T_HEALTH] = true;
    for (int i = 0; i < s->n_hosts; i++)
        check_host(s, i, json_at(hosts, "hosts"), health, elapsed);
    for (int i = 0; i < ALL_ROOMS; i++)
        check_room(s, &s->all->rooms[i], health, elapsed);
    for (int vm = 0; vm < s->n_vms; vm++) {
        check_vm(s, vm, health, elapsed);
        check_selection(s, vm, elapsed);
    }
}
