/* api/status.c - the cluster on one page: who plans, how healthy it is, what goes on, and why
 * nothing does. What a host can see by itself is said by itself; plans and policies by the planner.
 */
#include <stdio.h>

#include "agent/core/api/api_priv.h"
#include "agent/core/api/bmcs.h"
#include "agent/core/api/capacity_health.h"
#include "agent/core/api/command_warnings.h"
#include "agent/core/api/decisions.h"
#include "agent/core/api/ha.h"
#include "agent/core/api/host_order_check.h"
#include "agent/core/api/ignored_shutdowns.h"
#include "agent/core/api/network_health.h"
#include "agent/core/api/next_steps.h"
#include "agent/core/api/policy_conflicts.h"
#include "agent/core/api/pools.h"
#include "agent/core/api/reception_health.h"
#include "agent/core/api/status_definitions.h"
#include "agent/core/api/thermal_health.h"
#include "agent/core/api/upgrade_status.h"
#include "agent/core/api/vm_count.h"
#include "agent/core/arbiter/approval_rules.h"
#include "agent/core/execution/voter_wake.h"
#include "agent/core/findings/duplicate_vm.h"
#include "agent/core/findings/quorum.h"
#include "agent/core/fleet/agent_versions.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/gossip/membership.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/plan/plan.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/cluster.h"
#include "planner/core/model/blocker.h"
#include "planner/core/quorum.h"
#include "proto/base/format.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/local_hold.h"

#define NAMED_HOSTS 10 /* in one line */

void api_add_finding(json_t *health, enum check check, const char *about, json_t *message)
{
    json_array_append_new(health, health_finding(check, about, message));
}

/* about: the host, plan or policy; a code is said once of each. */
static void add_health(json_t *list, enum check check, const char *about, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

static void add_health(json_t *list, enum check check, const char *about, const char *fmt, ...)
{
    char text[1024];
    FORMAT_ARGS(text, sizeof text, fmt);
    api_add_finding(list, check, about, api_text(text));
}

/* ---- hosts and voters ---- */

/* It lives, but its vote went with its store. */
static bool has_lost_vote(const struct api_context *c, const struct group_voter *v)
{
    const struct node_conf *conf = c->step->conf;
    if (strcmp(v->host, conf->host) == 0)
        return v->store != 0 && v->store != conf->store && !conf->begins;
    return view_lost_store(view_find(c->view, v->host), v);
}

static size_t votes_lost(const struct api_context *c)
{
    const struct voter_group *g = &c->step->conf->group;
    size_t lost = 0;
    for (size_t i = 0; i < g->n; i++)
        lost += has_lost_vote(c, &g->voters[i]);
    return lost;
}

/* Nobody is linked with this host, though there are others. */
static bool is_alone(const struct api_context *c)
{
    struct gossip_stats m = {.links = 1};
    if (c->membership != NULL)
        membership_stats(c->membership, &m);
    return m.links == 0;
}

void api_no_planner(const struct api_context *c, struct err *err)
{
    size_t n = c->step->conf->n_voters, lost = votes_lost(c);
    size_t up = quorum_count_reachable_voters(c->view, c->step->conf, c->step->now);
    bool enough = up > n / 2;
    if (enough && up - MIN(lost, up) <= n / 2) {
        err_set(err, ERR_UNAVAILABLE,
                "no leader is elected: %zu of %zu voters have lost their state and cannot vote; no "
                "new action starts until you appoint other voters: skein recover --help",
                lost, n);
        return;
    }
    _cleanup_(freep) char *wake = voter_wake_describe(c->voter_wake, c->step);
    if (wake != NULL && !enough) {
        err_set(err, ERR_UNAVAILABLE, "no leader is elected: %s reaches %zu of %zu voters; %s",
                c->step->conf->host, up, n, wake);
        return;
    }
    if (enough && up < n && c->step->conf->begins) {
        err_set(err, ERR_UNAVAILABLE,
                "no leader is elected: %s has no state and reaches %zu of %zu voters; an empty "
                "state begins only when all hosts in raft.voters are running",
                c->step->conf->host, up, n);
        return;
    }
    err_set(err, ERR_UNAVAILABLE,
            "no leader is elected: %s reaches %zu of %zu voters, %zu are needed%s",
            c->step->conf->host, up, n, n / 2 + 1,
            enough        ? "; an election should end soon"
            : is_alone(c) ? "; no other host is connected: check that mesh.seeds lists running "
                            "hosts, and read the agent's log"
                          : "; no new action starts without a quorum; if the voters are "
                            "permanently lost, see skein recover");
}

bool api_has_no_leader(const struct api_context *c)
{
    return c->leader[0] == '\0' || votes_lost(c) > c->step->conf->n_voters / 2 ||
           quorum_is_lost(c->view, c->step->conf, c->leader, c->step->now);
}

bool api_host_is_being_updated(const struct api_context *c, const char *host)
{
    const Skein__RollHost *h = roll_host(state_roll(c->state), host);
    return h != NULL && h->stage == ROLL_STAGE(WORKS) && !h->failed &&
           !quorum_is_lost(c->view, c->step->conf, c->leader, c->step->now);
}

/* A host that was restored while it was off still has maintenance in its last report, so that
 * report counts only where the commands are not known. */
static bool is_worked_on(const struct api_context *c, const char *name)
{
    const struct view_host *host = view_find(c->view, name);
    if (admin_host_state(state_admin(c->state), name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return true;
    if (step_votes(c->step->conf, c->step->conf->host) || host == NULL || host->summary == NULL)
        return false;
    return host->summary->state == SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

/* Returns true if the voters have a quorum, which the next failure would cost. */
static bool quorum_lacks_margin(const struct api_context *c)
{
    struct quorum_seats seats = {0};
    seats.n[SEAT_UP] = quorum_count_reachable_voters(c->view, c->step->conf, c->step->now);
    seats.n[SEAT_AWAY] = c->step->conf->n_voters - seats.n[SEAT_UP];
    return quorum_judge(seats) == QUORUM_KEPT && !quorum_survives_failure(seats);
}

static json_t *voters_json(const struct api_context *c, json_t *health)
{
    const struct node_conf *conf = c->step->conf;
    const char *sleeper = sleeping_voter_find(c->step, c->view, c->state);
    json_t *list = json_array();
    if (sleeper == NULL && c->voter_wake != NULL) /* the state may not have been applied yet */
        sleeper = voter_wake_get_sleeper(c->voter_wake);
    for (size_t i = 0; i < conf->n_voters; i++) {
        const char *name = conf->voters[i];
        bool up = quorum_reaches(c->view, conf, name, c->step->now);
        bool sleeps = !up && text_is(sleeper, name);
        bool is_off_for_work = !up && is_worked_on(c, name);
        json_array_append_new(list, json_pack("{s:s, s:b, s:o*, s:o*}", "host", name, "up", up,
                                              "standby", sleeps ? json_true() : NULL, "maintenance",
                                              is_off_for_work ? json_true() : NULL));
        const struct group_voter *v = group_find(&conf->group, name);
        if (sleeps || api_host_is_being_updated(c, name))
            continue;
        /* Without a quorum, switching this voter on is one of the remedies. */
        if (is_off_for_work && !quorum_is_lost(c->view, conf, c->leader, c->step->now))
            continue;
        if (!up)
            add_health(health, CHECK_VOTER_DOWN, name, "%s cannot reach voter %s", conf->host,
                       name);
        else if (v != NULL && has_lost_vote(c, v))
            add_health(health, CHECK_VOTER_DOWN, name,
                       "voter %s has lost its state: it cannot vote until the leader adds it to "
                       "the voters again",
                       name);
    }
    return list;
}

static const char *describe_likely_cause(const struct view_host *host)
{
    const Skein__HostChecks *checks = host->capability != NULL ? host->capability->checks : NULL;
    for (size_t i = 0; checks != NULL && i < checks->n_findings; i++)
        if (text_is(checks->findings[i]->code, health_check(CHECK_STATE_DISK_LOW)->code))
            return "; its state directory was almost full";
    return "";
}

static void check_silence(const struct api_context *c, const struct view_host *host, json_t *health)
{
    msec silence = view_silence(host, c->step->now);
    if (is_worked_on(c, host->name) || reports_judge(host, c->state, c->step) == CONDITION_ASLEEP)
        return;
    if (silence < 0)
        add_health(health, CHECK_HOST_SILENT, host->name,
                   "%s: the host has not sent a status update yet", host->name);
    else
        add_health(health, CHECK_HOST_SILENT, host->name, "%s: %s%lld s%s", host->name,
                   view_agent_was_stopped(host) ? "its agent was stopped; unreachable for "
                                                : "unreachable for ",
                   (long long)silence / 1000, describe_likely_cause(host));
}

static void check_certificate(const struct api_context *c, const struct view_host *host,
                              json_t *health)
{
    const Skein__HostCapability *cap = host->capability;
    if (cap == NULL || cap->ending == NULL || cap->ending_at_ms > INT64_MAX)
        return;
    add_health(health, CHECK_CERTIFICATE_ENDS, host->name, "%s: %s certificate %s at %s",
               host->name, cap->ending,
               (msec)cap->ending_at_ms > c->step->now.wall ? "ends" : "has ended",
               TIME_TEXT((msec)cap->ending_at_ms));
    health_set_extent(health, (msec)cap->ending_at_ms <= c->step->now.wall);
}

static void check_host(const struct api_context *c, const struct view_host *host, json_t *health)
{
    const struct node_conf *conf = c->step->conf;
    const Skein__HostSummary *s = host->summary;
    if (api_host_is_being_updated(c, host->name))
        return;
    if (!reports_are_recent(host, c->step)) {
        check_silence(c, host, health);
        return;
    }
    check_certificate(c, host, health);
    if (view_is_cloned(host) || s->state == SKEIN__HOST_STATE__HOST_QUARANTINE)
        add_health(health, CHECK_QUARANTINE, host->name,
                   "%s: two hosts use this identity; no VM migrates to or from it", host->name);
    if (s->hung_mount != NULL)
        add_health(health, CHECK_STORAGE_HUNG, host->name,
                   "%s: shared mount %s does not respond; no migration that uses it will start",
                   host->name, s->hung_mount);
    if (s->hypervisor_busy)
        add_health(health, CHECK_HYPERVISOR_BUSY, host->name,
                   "%s: the agent is waiting for the hypervisor to list its VMs", host->name);
    else if (reports_hypervisor_is_down(host, c->step))
        add_health(health, CHECK_HYPERVISOR_SILENT, host->name,
                   "%s: the hypervisor is not responding; Skein does not act on its VMs",
                   host->name);
    if (s->has_clock_offset_ms && (s->clock_offset_ms > conf->clock_skew_limit ||
                                   s->clock_offset_ms < -conf->clock_skew_limit))
        add_health(health, CHECK_CLOCK_SKEW, host->name,
                   "%s: its clock differs from the leader's by %d ms; approvals are refused beyond "
                   "%lld ms",
                   host->name, s->clock_offset_ms, (long long)conf->clock_skew_limit);
}

/* One line for all of them: a fleet without sensors is no hundred findings. */
static void check_sensors(const struct api_context *c, json_t *health)
{
    _cleanup_(buf_done) struct buf names = {0};
    size_t n = 0;
    FOR_EACH_VIEW_HOST (host, c->view) {
        const Skein__HostSummary *s = host->summary;
        if (!reports_are_recent(host, c->step) || reports_get_hypervisor_state(s) != TRI_YES)
            continue;
        if (s->witness || s->has_cpu_millicelsius)
            continue;
        if (n++ < NAMED_HOSTS)
            buf_addf(&names, "%s%s", n > 1 ? ", " : "", host->name);
    }
    if (n > NAMED_HOSTS)
        buf_addf(&names, " and %zu more", n - NAMED_HOSTS);
    if (n > 0)
        add_health(health, CHECK_NO_TEMPERATURE, "hosts",
                   "%s: no CPU temperature sensor was found, so thermal policies cannot act there; "
                   "for details, run skein sensors on the host",
                   names.data);
}

/* One line, in the words of the first host that has trouble. The planner hears all hosts; any other
 * knows how it is just now of itself alone. */
static void check_managers(const struct api_context *c, json_t *health)
{
    const struct view_host *first = NULL;
    size_t n = 0;
    FOR_EACH_VIEW_HOST (host, c->view) {
        const Skein__Managed *m = host->capability != NULL ? host->capability->managed : NULL;
        bool heard =
            strcmp(host->name, c->step->conf->host) == 0 || (api_leads(c) && view_reachable(host));
        if (heard && m != NULL && m->manager != NULL && m->problem != NULL && n++ == 0)
            first = host;
    }
    if (first == NULL)
        return;
    const Skein__Managed *m = first->capability->managed;
    _cleanup_(freep) char *more = n > 1 ? xasprintf(" and %zu more", n - 1) : xstrdup("");
    add_health(health, CHECK_MANAGER_SILENT, m->manager, "%s%s: %s", first->name, more, m->problem);
}

static void put_hosts(const struct api_context *c, json_t *o, json_t *health)
{
    json_t *hosts = json_object();
    FOR_EACH_VIEW_HOST (host, c->view) {
        enum host_state state = fleet_host_state(host, c->state, c->step);
        if (state == HOST_OFFLINE && is_worked_on(c, host->name))
            state = HOST_MAINTENANCE;
        json_count_up(hosts, host_state_name(state));
        check_host(c, host, health);
    }
    check_sensors(c, health);
    api_check_thermal(c, health);
    check_managers(c, health);
    json_object_set_new(o, "hosts", hosts);
    json_object_set_new(o, "vms", json_integer(api_count_active_vms(c)));
}

/* VMs of a manager that is not asked for moves: they stay, and their hosts cannot be emptied. */
static void put_managed(const struct api_context *c, json_t *o)
{
    json_t *list = json_array();
    FOR_EACH_VIEW_HOST (host, c->view) {
        for (size_t k = 0; k < host->n_vms; k++) {
            const Skein__VmDetail *vm = host->vms[k];
            if (vm->manager != NULL && !vm->carried)
                json_array_append_new(
                    list, json_pack("{s:o, s:s, s:o}", "vm",
                                    api_text(vm->name != NULL ? vm->name : vm->uuid), "host",
                                    host->name, "manager", api_text(vm->manager)));
        }
    }
    json_object_set_new(o, "managed_elsewhere", list);
}

/* ---- VMs, plans and policies: the planner's part ---- */

static void check_copies(const struct api_context *c, json_t *health)
{
    struct duplicate_vm *items;
    size_t n = duplicate_vm_find(c->view, &items);
    for (size_t i = 0; i < n; i++) {
        const char *vm = items[i].vm->name != NULL ? items[i].vm->name : items[i].vm->uuid;
        add_health(health, CHECK_RUNS_TWICE, vm,
                   "VM %s runs on %s and on %s: stop one copy at once (virsh destroy)", vm,
                   items[i].hosts[0], items[i].hosts[1]);
    }
    free(items);
}

static void check_plan(const struct plan *plan, json_t *health)
{
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const struct plan_item *item = &plan->items[i];
        if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR)
            continue;
        const char *message = item->report != NULL ? item->report->message : NULL;
        add_health(health, CHECK_NEEDS_OPERATOR, plan->body->id,
                   "plan %s: %s %s (%s -> %s) needs an operator: %s", plan->body->id,
                   plan_move_what(item->move), item->move->vm, item->move->from, item->move->to,
                   message != NULL ? message : "see the report");
    }
}

static void put_plans(const struct api_context *c, json_t *o, json_t *health)
{
    const struct plan *last = NULL;
    json_t *counts = json_object(), *waiting = json_array(), *running = json_array();
    FOR_EACH_PLAN (p, c->state) {
        last = p;
        json_count_up(counts, plan_state_name(p->state));
        check_plan(p, health);
        if (plan_state_waits(p->state))
            json_array_append_new(waiting, plan_summary(p));
        else if (!plan_state_ended(p->state))
            json_array_append_new(running, plan_summary(p));
    }
    json_object_set_new(o, "plans", counts);
    json_object_set_new(o, "waiting", waiting);
    json_object_set_new(o, "running", running);
    json_object_set_new(o, "in_flight", api_in_flight(c));
    json_object_set_new(o, "last_plan", last != NULL ? plan_summary(last) : json_null());
}

static void put_duty(const struct api_context *c, json_t *o, json_t *health)
{
    json_t *duty = leader_status(c->duty);
    decisions_add(c, duty);
    JSON_EACH (policy, json_object_get(duty, "policies")) {
        const char *about = text_of(policy, "name"), *name = text_or(policy, "name", "?");
        const char *outcome = text_or(policy, "outcome", "see the log");
        const char *stranded = text_at(policy, "health.stranded");
        if (text_at(policy, "health.not_started") != NULL)
            add_health(health, CHECK_VM_NOT_STARTED, about, "policy %s: %s", name,
                       text_at(policy, "health.not_started"));
        if (text_at(policy, "guard_error") != NULL)
            add_health(health, CHECK_GUARD_FAILS, about, "%s", text_at(policy, "guard_error"));
        if (json_object_get(policy, "broken") != NULL)
            add_health(
                health, CHECK_POLICY_FAILS, about,
                "policy %s: the active version fails, so the previous version runs instead: %s",
                name, text_or(policy, "broken.reason", "see the log"));
        else if (json_integer_at_path(policy, "failures") > 0)
            add_health(health, CHECK_POLICY_FAILS, about, "policy %s fails: %s", name, outcome);
        else if (json_path_is_true(policy, "blocked") && stranded != NULL)
            add_health(health, CHECK_POLICY_BLOCKED, about,
                       "policy %s has been violated for at least 15 minutes: %s", name, stranded);
        else if (json_path_is_true(policy, "blocked"))
            add_health(
                health, CHECK_POLICY_BLOCKED, about,
                "policy %s has been triggered for at least 15 minutes, but cannot move any VM: %s",
                name, outcome);
    }
    JSON_EACH (id, json_object_get(duty, "stalled_plans"))
        add_health(health, CHECK_PLAN_STALLED, json_string_value(id),
                   "plan %s is approved, but has made no progress for %d minutes",
                   json_string_value(id), LEADER_STALLED_MS / 60000);
    json_object_del(duty, "stalled_plans");
    const char *stop = text_at(duty, "planning_stopped");
    if (stop != NULL && !state_cluster_is_shut_down(c->state))
        add_health(health, CHECK_PLANNING_STOPPED, "", "no policy or drain is being planned: %s",
                   stop);
    json_object_del(duty, "planning_stopped");
    json_object_update_new(o, duty);
}

/* ---- the mesh ---- */

static void put_mesh(const struct api_context *c, json_t *o, json_t *health)
{
    struct gossip_stats m;
    const struct node_conf *conf = c->step->conf;
    if (conf->links_max > 0 && view_count(c->view) > conf->links_max)
        add_health(health, CHECK_FEW_FILES, conf->host,
                   "%s: the limit of open files allows links with %u of %zu hosts; raise "
                   "LimitNOFILE= in the agent's systemd unit",
                   conf->host, conf->links_max, view_count(c->view));
    if (c->membership == NULL)
        return;
    membership_stats(c->membership, &m);
    json_object_set_new(o, "mesh",
                        json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b}", "members",
                                  (json_int_t)m.alive, "links", (json_int_t)m.links, "mesh_links",
                                  (json_int_t)m.mesh_links, "summaries", (json_int_t)m.summaries,
                                  "repeats", (json_int_t)m.repeats, "pulls", (json_int_t)m.pulls,
                                  "votes", (json_int_t)m.votes, "refutations",
                                  (json_int_t)m.refutations, "slow", (json_int_t)m.slow, "in_tree",
                                  !m.orphan));
}

/* ---- what people ordered ---- */

static void check_failures(const struct api_context *c, json_t *health)
{
    struct err open;
    struct backoff *items;
    if (breaker_check(c->state, WORK_OPTIMISE, c->step->now.wall, &open) < 0)
        add_health(health, CHECK_BREAKER_OPEN, "", "%s", open.msg);
    size_t n = setbacks(c->state, c->step->now.wall, &items);
    for (size_t i = 0; i < n; i++) {
        add_health(health, CHECK_BACKING_OFF, items[i].vm,
                   "VM %s: %u move%s failed; no policy moves it until %s (last destination: %s)",
                   items[i].vm, items[i].failures, items[i].failures == 1 ? "" : "s in a row",
                   TIME_TEXT(items[i].until), items[i].to);
        health_set_extent(health, items[i].failures);
    }
    free(items);
}

/* Returns a running VM of the host that is being backed up, or NULL. */
static const Skein__VmDetail *find_backup(const struct view_host *host, struct blocker *ret)
{
    for (size_t i = 0; host != NULL && i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        if (vm->name == NULL || vm->state == SKEIN__VM_STATE__VM_STOPPED)
            continue;
        for (size_t k = 0; k < vm->n_blockers; k++) {
            blocker_read(vm->blockers[k], vm->name, ret);
            if (strcmp(ret->code, "BACKUP") == 0)
                return vm;
        }
    }
    return NULL;
}

/* Reports an overdue drain. Without a deadline, only a long wait for a backup makes it overdue. */
static void check_drain(const struct api_context *c, const Skein__HostAdmin *r, json_t *health)
{
    struct blocker backup;
    msec due = sat_add((msec)r->since_ms, BACKUP_WAIT_MS);
    if (r->has_deadline_ms)
        due = (msec)r->deadline_ms;
    if (r->state != SKEIN__HOST_STATE__HOST_DRAINING || due > c->step->now.wall)
        return;
    const Skein__VmDetail *vm = find_backup(view_find(c->view, r->host), &backup);
    if (vm != NULL)
        add_health(health, CHECK_DRAIN_OVERDUE, r->host,
                   "%s: the drain was due at %s, but still waits for the backup of VM %s: %s",
                   r->host, TIME_TEXT(due), vm->name, backup.said);
    else if (r->has_deadline_ms && api_host_vms(c, r->host) > 0)
        add_health(health, CHECK_DRAIN_OVERDUE, r->host,
                   "%s: the drain was due at %s, but %zu VMs still run there", r->host,
                   TIME_TEXT(due), api_host_vms(c, r->host));
}

static void put_orders(const struct api_context *c, json_t *o, json_t *health)
{
    const Skein__Freeze *f =
        admin_find_freeze_blocking_ha(state_admin(c->state), c->step->now.wall);
    if (f == NULL)
        f = admin_freeze(state_admin(c->state), c->step->now.wall);
    json_object_update_new(o, api_show_freezes(c));
    api_warn_of_freezes(c, json_put_array(o, "request_warnings"));
    if (f != NULL && !f->shutdown) {
        const char *effect = "";
        if (ha_consent(state_ha(c->state)) != NULL)
            effect = f->keeps_ha ? ", which does not stop restarts"
                                 : ", which also suspends high availability";
        add_health(health, CHECK_FROZEN, f->id, "frozen by %s until %s%s%s%s", f->vote->person,
                   TIME_TEXT((msec)f->until_ms), effect, f->vote->reason[0] != '\0' ? ": " : "",
                   f->vote->reason);
    }
    check_failures(c, health);
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = admin_hosts(state_admin(c->state), &hosts); i-- > 0;)
        check_drain(c, hosts[i], health);
}

/* The rolling update no longer reports a host that a user has skipped, or after a cancellation. */
static void check_abandoned_updates(const struct api_context *c, json_t *health)
{
    const Skein__Roll *r = state_roll(c->state);
    Skein__HostAdmin *const *orders;
    for (size_t i = 0, n = admin_hosts(state_admin(c->state), &orders); i < n; i++) {
        const char *host = orders[i]->host;
        const Skein__RollHost *turn = roll_host(r, host);
        bool is_abandoned = roll_is_over(r) || turn == NULL || turn->stage == ROLL_STAGE(SKIPPED);
        if (is_abandoned && api_host_update_has_failed(c->state, host))
            add_health(health, CHECK_UPDATE_FAILED, host,
                       "the update of %s has failed, and the host takes no VMs", host);
    }
}

static void put_roll(const struct api_context *c, json_t *o, json_t *health)
{
    const Skein__Roll *r = state_roll(c->state);
    json_object_set_new(o, "roll", roll_is_over(r) ? json_null() : api_roll(c));
    if (r != NULL && r->state == ROLL_STATE(STOPPED))
        add_health(health, CHECK_ROLL_STOPPED, r->id,
                   "rolling update %s has stopped after %zu of %zu hosts: %.600s", r->id,
                   roll_count(r, ROLL_STAGE(DONE)) + roll_count(r, ROLL_STAGE(SKIPPED)), r->n_hosts,
                   r->reason);
    check_abandoned_updates(c, health);
}

/* ---- the whole ---- */

/* A simulated world's own clock: {at, speed}, at null until it is known. */
static void put_world(const struct api_context *c, json_t *o)
{
    const struct moment *now = &c->step->now;
    const char *at = TIME_TEXT(moment_world(now) / 1000 * 1000);
    json_t *world = now->clock.speed_milli == 0
                        ? json_pack("{s:n, s:n}", "at", "speed")
                        : json_pack("{s:s, s:o}", "at", at, "speed",
                                    canon_milli((int64_t)now->clock.speed_milli));
    json_object_set_new(o, "world", world);
}

void api_check_all_vms(const struct api_context *c, json_t *status, json_t *health)
{
    api_check_guards(c, health);
    check_copies(c, health);
    api_add_definition_findings(c, health);
    api_check_networks(c, health);
    api_check_reception(c, health);
    api_check_pools(c, health);
    put_managed(c, status);
}

json_t *api_status(const struct api_context *c)
{
    const struct node_conf *conf = c->step->conf;
    json_t *health = json_array();
    json_t *o =
        json_pack("{s:s, s:s, s:s, s:s, s:n}", "cluster", conf->cluster, "cluster_uuid",
                  conf->cluster_uuid, "host", conf->host, "version", skein_version, "idle_reason");
    bool has_no_leader = api_has_no_leader(c);
    json_object_set_new(
        o, "planner",
        has_no_leader ? json_null()
                      : json_pack("{s:s, s:I}", "host", c->leader, "term", (json_int_t)c->term));
    if (has_no_leader) {
        struct err why;
        api_no_planner(c, &why);
        json_object_set_new(o, "idle_reason", json_string(why.msg));
        add_health(health, CHECK_NO_PLANNER, "", "%s", why.msg);
    }
    json_object_set_new(o, "stale", json_boolean(!api_leads(c)));
    const struct gate_rules *rules = state_gates(c->state);
    json_object_set_new(o, "one_person", json_boolean(rules != NULL && rules->one_person));
    const struct arbiter arbiter = {.s = c->step, .view = c->view, .state = c->state};
    json_object_set_new(o, "evacuation_windows", approval_rules_list_emergency_windows(&arbiter));
    if (conf->simulated)
        put_world(c, o);
    json_object_set_new(o, "voters", voters_json(c, health));
    json_object_set_new(o, "quorum_lacks_margin", json_boolean(quorum_lacks_margin(c)));
    json_object_set_new(o, "versions", agent_versions_count(c->view));
    api_put_upgrade(c, o, health);
    put_hosts(c, o, health);
    /* A former voter keeps the state that it last had, whose findings would never end. */
    _cleanup_json_ json_t *outdated = json_array();
    json_t *state_health = state_has_whole_log(c->state) ? health : outdated;
    api_put_ha(c, o, state_health);
    put_mesh(c, o, health);
    put_plans(c, o, state_health);
    put_orders(c, o, health);
    put_roll(c, o, state_health);
    api_put_sites(c, o, health);
    api_add_cluster_state_findings(c, state_health);
    if (!api_leads(c))
        api_check_guards(c, health);
    api_check_fencing(c, health);
    api_check_automation(c, health);
    api_check_hosts_reports(c, health);
    if (api_leads(c)) {
        vm_findings_add(c, o, health);
        api_add_capacity_findings(c, health);
        api_add_ignored_shutdowns(c, health);
        api_add_bmc_findings(c, health);
        api_add_policy_conflict_findings(c, health);
        put_duty(c, o, health);
        next_steps_add(c, json_at(o, "policies"), health);
    } else if (has_no_leader) {
        next_steps_add_without_leader(c, health);
    }
    json_object_set_new(o, "health", health);
    alarms_triage(c, o);
    return o;
}

json_t *api_merge_status(const struct api_context *c, const json_t *planner, const char *why)
{
    static const char *const theirs[] = {
        "plans",      "waiting",     "running",         "in_flight",         "last_plan",
        "policies",   "idle_reason", "freezes",         "managed_elsewhere", "roll",
        "one_person", "ha",          "site_drains",     "site_links",        "site_warnings",
        "vms",        "versions",    "cluster_version", "request_warnings"};
    json_t *own = api_status(c);
    if (planner == NULL) {
        json_object_set_new(own, "idle_reason", json_string(why));
        add_health(json_at(own, "health"), CHECK_PLANNER_SILENT, "", "%s", why);
        next_steps_add_without_leader(c, json_at(own, "health"));
        alarms_triage(c, own);
        return own;
    }
    json_object_set_new(own, "stale", json_false());
    for (size_t i = 0; i < ARRAY_SIZE(theirs); i++) {
        json_t *value = json_object_get(planner, theirs[i]);
        if (value != NULL)
            json_object_set(own, theirs[i], value);
    }
    alarms_merge(own, planner);
    return own;
}
