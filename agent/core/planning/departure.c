#include "agent/core/planning/departure.h"

#include "agent/core/fleet/bmc_state.h"
#include "agent/core/fleet/wake_on_lan.h"
#include "agent/core/fleet/woken_host.h"
#include "agent/core/ha/desired.h"
#include "agent/core/model/connectivity.h"
#include "agent/core/model/fleet.h"
#include "agent/core/orders/tags.h"
#include "agent/core/permits/stopped_vms.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_pause.h"
#include "agent/core/planning/sleeping_reserve.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/state/cluster.h"
#include "planner/core/awake.h"
#include "planner/core/model/manager.h"
#include "proto/base/shell.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The highest target of the consolidation policies. A packed host exceeds it only in a spike. */
#define STANDBY_CPU_PCT 95
#define UPDATE_CPU_PCT 100
#define OTHER_GUESTS_TAG "update.other_guests"

struct departures departures_open(const struct step *s, const struct view *view,
                                  const struct state *state)
{
    struct departures d = {.step = s, .view = view, .state = state, .leaving = json_object()};
    const Skein__Roll *roll = state_roll(state);
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; plan_state_running(p->state) && k < p->body->n_moves; k++)
            if (p->items[k].move->type == PLAN_STANDBY &&
                !plan_action_ended(plan_item_state(&p->items[k])))
                departures_add(&d, p->items[k].move->to);
    for (size_t i = 0; !roll_is_over(roll) && i < roll->n_hosts; i++)
        if (roll->hosts[i]->stage == ROLL_STAGE(WORKS))
            departures_add(&d, roll->hosts[i]->host);
    return d;
}

void departures_add(struct departures *d, const char *host)
{
    json_object_set_new(d->leaving, host, json_true());
}

void departures_done(struct departures *d)
{
    json_decref(TAKE_PTR(d->leaving));
}

/* Returns true if the host is up, and is still up after `departing` has gone. h may be NULL. */
static bool remains(const struct departures *d, const struct view_host *h, const char *departing)
{
    return h != NULL && h->summary != NULL && view_reachable(h) &&
           h->summary->state != SKEIN__HOST_STATE__HOST_STANDBY && !text_is(h->name, departing) &&
           json_object_get(d->leaving, h->name) == NULL;
}

bool departure_host_remains(const struct departures *d, const char *host)
{
    return remains(d, view_find(d->view, host), NULL);
}

/* ---- duties ---- */

bool departure_host_has_tag(const struct state *state, const char *host,
                            const Skein__HostCapability *capability, const char *key,
                            const char *value)
{
    if (capability == NULL)
        return false;
    const char *found = tags_get_effective(state_settings(state), TAG_HOST, host, capability->tags,
                                           capability->n_tags, key);
    return found != NULL && strcasecmp(found, value) == 0;
}

static size_t count_served_storage(const struct state *state, const struct view_host *h)
{
    if (h->capability == NULL || h->capability->n_serves == 0 ||
        departure_host_has_tag(state, h->name, h->capability, DEPARTURE_STORAGE_TAG, "ignore"))
        return 0;
    return h->capability->n_serves;
}

static int refuse_storage(const char *host, const char *service, struct err *err)
{
    return err_set(err, ERR_CONFLICT, "it serves %s storage; if nothing depends on that, run: %s",
                   service, SHELL("skein host tag %s " DEPARTURE_STORAGE_TAG "=ignore", host));
}

static bool is_named_fencer(const struct state *state, const char *host)
{
    const struct ha_consent *consent = ha_consent(state_ha(state));
    return consent != NULL && texts_contain_n(consent->fencers, consent->n_fencers, host);
}

/* A Kubernetes node runs pods that Skein does not count, and oVirt's engine fences a host that
 * disappears. Only the user's own command can prepare such a host. */
static int check_manager_allows_power_off(const struct view_host *h, struct err *err)
{
    const Skein__Managed *managed = h->capability != NULL ? h->capability->managed : NULL;
    if (managed == NULL || text_is(h->capability->power, "command"))
        return 0;
    if (!text_is(managed->manager, MANAGER_KUBEVIRT) && !text_is(managed->manager, MANAGER_OVIRT))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "it belongs to %s; set a power.command that first takes it out of service there",
                   managed->manager);
}

int departure_check_manager(const struct view_host *h, struct err *err)
{
    const Skein__Managed *m = h != NULL && h->capability != NULL ? h->capability->managed : NULL;
    if (m == NULL)
        return 0;
    bool is_kubevirt = text_is(m->manager, MANAGER_KUBEVIRT);
    if (!is_kubevirt && !text_is(m->manager, MANAGER_OVIRT)) /* a drain disables a Nova host */
        return 0;
    if (m->problem != NULL)
        return err_set(err, ERR_UNAVAILABLE, "it is not known whether %s can start VMs on %s: %s",
                       m->manager, h->name, m->problem);
    if (!m->member || m->closed != NULL)
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "%s can still start VMs on %s; %s", m->manager, h->name,
                   is_kubevirt ? "cordon its node with kubectl cordon until the host is back"
                               : "the engine must have it in maintenance mode");
}

/* A user's maintenance makes Skein request oVirt's maintenance mode, but it cannot cordon a node.
 */
static int check_node_is_cordoned(const struct view_host *h, struct err *err)
{
    const Skein__Managed *m = h->capability != NULL ? h->capability->managed : NULL;
    return m != NULL && text_is(m->manager, MANAGER_KUBEVIRT) ? departure_check_manager(h, err) : 0;
}

static int check_no_duty(const struct state *state, const struct view_host *h, struct err *err)
{
    if (is_named_fencer(state, h->name))
        return err_set(err, ERR_CONFLICT, "it is a fencer");
    if (h->capability != NULL && count_served_storage(state, h) > 0)
        return refuse_storage(h->name, h->capability->serves[0], err);
    if (check_manager_allows_power_off(h, err) < 0)
        return -(int)err->code;
    /* skein power enable can move this duty, which helps only if it is the last one. */
    if (h->capability != NULL && h->capability->issuer)
        return err_set(err, ERR_CONFLICT, AWAKE_ISSUER_DUTY);
    return 0;
}

bool departure_host_stays_awake(const struct state *state, const struct view_host *host)
{
    const Skein__HostCapability *c = host->capability;
    struct err duty;
    return c == NULL || !c->can_wake || !c->standby_allowed ||
           departure_host_has_tag(state, host->name, c, "standby", "never") ||
           check_no_duty(state, host, &duty) < 0;
}

static int check_may_stop_other_guest(const struct departures *d, const struct view_host *h,
                                      struct err *err)
{
    if (h->capability == NULL || h->capability->other_guest == NULL)
        return 0;
    if (departure_host_has_tag(d->state, h->name, h->capability, OTHER_GUESTS_TAG, "ignore"))
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "%s, or run: %s", h->capability->other_guest,
                   SHELL("skein host tag %s " OTHER_GUESTS_TAG "=ignore", h->name));
}

/* The guest's network is known to work on this host, so the guest must be able to return. */
static int check_no_guest_is_silent(const struct departures *d, const struct view_host *h,
                                    enum err_code code, struct err *err)
{
    for (size_t i = 0; h->capability != NULL && i < h->capability->n_silent_guests; i++) {
        const Skein__SilentGuest *guest = h->capability->silent_guests[i];
        const Skein__VmDetail *vm = connectivity_silent_vm(d->view, guest, d->step->now.wall);
        if (vm != NULL)
            return err_set(err, code,
                           "VM %s has not answered since it left for %s; repair that host's "
                           "network, or migrate the VM back",
                           vm->name, guest->host);
    }
    return 0;
}

/* Unlike a duty, this work ends, so it does not attract a vote. */
static int check_no_own_work(const struct departures *d, const struct view_host *h,
                             enum departure_kind kind, struct err *err)
{
    /* An update waits for the work, whereas a standby is planned again later. */
    enum err_code code = kind == DEPARTURE_UPDATE ? ERR_UNAVAILABLE : ERR_CONFLICT;
    struct err hold;
    if (h->capability != NULL && h->capability->own_work != NULL)
        return err_set(err, code, "%s", h->capability->own_work);
    if (stopped_vms_check_holds(state_admin(d->state), h->vms, h->n_vms, &d->step->now, &hold) < 0)
        return err_set(err, code, "%s", hold.msg);
    if (check_no_guest_is_silent(d, h, code, err) < 0)
        return -(int)err->code;
    /* An update may itself have shut VMs down, and those should start again. */
    if (kind == DEPARTURE_UPDATE)
        return check_may_stop_other_guest(d, h, err);
    if (h->capability != NULL && h->capability->other_guest != NULL)
        return err_set(err, code, "%s", h->capability->other_guest);
    /* Another standby would record the changed state as the right one. */
    if (woken_host_check(h, d->state, d->step, err) < 0)
        return -(int)err->code;
    return stopped_vms_check_autostart(d->state, state_settings(d->state), h->vms, h->n_vms, err);
}

static int check_quorum_remains(const struct departures *d, const char *host, struct err *err)
{
    const struct seat_change change = {.leaving = &host, .n_leaving = 1, .answers = d->answers};
    if (!step_votes(d->step->conf, host))
        return 0;
    if (quorum_allows_short_absence(quorum_judge(voter_seats_count(d, &change))))
        return 0;
    if (voter_seats_await_answers(d, &change))
        return err_set(err, ERR_STALE, "the other voters have only just been asked");
    _cleanup_(freep) char *absent = voter_seats_describe_absent(d, &change);
    return err_set(err, ERR_UNAVAILABLE, "the remaining voters would have no quorum, because %s",
                   absent);
}

static int check_fencer_remains(const struct departures *d, const char *host, struct err *err)
{
    const struct ha_consent *consent = ha_consent(state_ha(d->state));
    if (!is_named_fencer(d->state, host) || consent->n_fencers == 1)
        return 0;
    for (size_t i = 0; i < consent->n_fencers; i++)
        if (remains(d, view_find(d->view, consent->fencers[i]), host))
            return 0;
    return err_set(err, ERR_UNAVAILABLE, "it is the last fencer that is up");
}

/* A host in maintenance does not count, because it can be powered off at any time. */
static bool stays_in_service(const struct departures *d, const struct view_host *h,
                             const char *departing)
{
    return remains(d, h, departing) &&
           admin_host_state(state_admin(d->state), h->name) != SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

static int check_service_remains(const struct departures *d, const char *host, const char *service,
                                 struct err *err)
{
    bool is_replicated = strcmp(service, "Ceph") == 0 || strcmp(service, "Gluster") == 0;
    if (!is_replicated)
        return refuse_storage(host, service, err);
    FOR_EACH_VIEW_HOST (other, d->view) {
        size_t n = count_served_storage(d->state, other);
        if (n > 0 && strcmp(other->name, host) != 0 && !stays_in_service(d, other, host) &&
            texts_contain_n(other->capability->serves, n, service))
            return err_set(err, ERR_UNAVAILABLE,
                           "it serves %s storage, and %s, which does too, is away", service,
                           other->name);
    }
    return 0;
}

static int check_storage_remains(const struct departures *d, const struct view_host *h,
                                 struct err *err)
{
    for (size_t i = 0; i < count_served_storage(d->state, h); i++)
        if (check_service_remains(d, h->name, h->capability->serves[i], err) < 0)
            return -(int)err->code;
    return 0;
}

/* For a short absence, it is enough that other hosts cover the duties. */
static int check_duties_are_covered(const struct departures *d, const struct view_host *h,
                                    struct err *err)
{
    if (check_storage_remains(d, h, err) < 0 || check_quorum_remains(d, h->name, err) < 0)
        return -(int)err->code;
    return check_fencer_remains(d, h->name, err);
}

/* ---- wake paths ---- */

const Skein__HostCapability *departure_find_capability(const struct view *view,
                                                       const struct state *state, const char *host)
{
    const struct view_host *h = view_find(view, host);
    const Skein__HostPower *p = state_power(state, host);
    if (h != NULL && h->capability != NULL)
        return h->capability;
    return p != NULL && p->detail != NULL ? p->detail->capability : NULL;
}

/* A command reaches any host, a BMC record one host, and a packet the hosts of one segment. */
bool departure_can_wake(const Skein__HostCapability *waker, const char *host,
                        const Skein__HostCapability *sleeper)
{
    if (waker != NULL && text_is(waker->power, "command"))
        return true;
    if (waker == NULL || sleeper == NULL)
        return false;
    if (text_is(sleeper->power, "bmc")) {
        size_t at = LOWER_BOUND(i, waker->n_bmcs, strcmp(waker->bmcs[i], host) < 0);
        return at < waker->n_bmcs && strcmp(waker->bmcs[at], host) == 0;
    }
    return text_is(sleeper->power, "suspend") && sleeper->wake_mac != NULL &&
           wake_on_lan_reaches(waker, sleeper);
}

static bool is_waker(const struct departures *d, const struct view_host *h, const char *host,
                     const char *departing)
{
    return stays_in_service(d, h, departing) && strcmp(h->name, host) != 0 &&
           departure_can_wake(h->capability, host,
                              departure_find_capability(d->view, d->state, host));
}

/* Prefers a voter, which stays awake anyway. Returns NULL if no remaining host can wake `host`. */
static const char *find_waker(const struct departures *d, const char *host, const char *departing)
{
    const struct node_conf *conf = d->step->conf;
    for (size_t i = 0; i < conf->n_voters; i++)
        if (is_waker(d, view_find(d->view, conf->voters[i]), host, departing))
            return conf->voters[i];
    FOR_EACH_VIEW_HOST (h, d->view)
        if (is_waker(d, h, host, departing))
            return h->name;
    return NULL;
}

static int refuse_without_waker(const struct view_host *h, struct err *err)
{
    bool uses_bmc = h->capability != NULL && text_is(h->capability->power, "bmc");
    return err_set(err, ERR_CONFLICT, "no host that stays up can wake it; %s",
                   uses_bmc ? "give its BMC to the voters with skein bmc add"
                            : "wake-on-LAN needs a voter in the same subnet or power.segment");
}

static int check_sleepers_keep_waker(const struct departures *d, const struct view_host *h,
                                     struct err *err)
{
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(d->state, &records); i < n; i++) {
        const char *host = records[i]->host;
        if (strcmp(host, h->name) != 0 &&
            planning_host_is_in_standby(d->step, d->view, d->state, host) &&
            departure_can_wake(h->capability, host,
                               departure_find_capability(d->view, d->state, host)) &&
            find_waker(d, host, h->name) == NULL)
            return err_set(err, ERR_CONFLICT, "no other host can wake %s; first run: %s", host,
                           SHELL("skein host wake %s", host));
    }
    return 0;
}

int departure_check_wakers(const struct departures *d, const char *host, struct err *err)
{
    const struct node_conf *conf = d->step->conf;
    const Skein__HostCapability *sleeper = departure_find_capability(d->view, d->state, host);
    const char *waker = find_waker(d, host, NULL);
    if (sleeper == NULL || (waker != NULL && find_waker(d, host, waker) != NULL))
        return 0;
    FOR_EACH_VIEW_HOST (h, d->view)
        if (remains(d, h, host) && h->capability == NULL)
            return 0; /* it has not reported to a new leader yet */
    if (waker == NULL)
        return err_set(err, ERR_CONFLICT, "no running host can wake %s", host);
    for (size_t i = 0; text_is(sleeper->power, "bmc") && i < conf->n_voters; i++) {
        const struct view_host *voter = view_find(d->view, conf->voters[i]);
        if (remains(d, voter, host) && !departure_can_wake(voter->capability, host, sleeper))
            return err_set(err, ERR_CONFLICT,
                           "only %s can wake %s, because voter %s does not store its BMC", waker,
                           host, voter->name);
    }
    return 0;
}

/* ---- the checks ---- */

static int check_no_vm_awaits_start(const struct departures *d, const struct view_host *h,
                                    enum departure_kind kind, struct err *err)
{
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = 0, n = ha_vms_of(state_ha(d->state), h->name, &vms); i < n; i++) {
        const Skein__VmRecord *vm = vms[i];
        if (!text_is(vm->host, h->name))
            continue;
        if (state_get_cluster_shutdown_or_start(d->state) != NULL &&
            state_vm_starts_with_cluster(d->state, vm))
            return err_set(err, ERR_CONFLICT, "its VM %s starts with the cluster", vm->name);
        if (kind == DEPARTURE_STANDBY && desired_awaits_own_host(vm))
            return err_set(
                err, ERR_CONFLICT, "its VM %s is due to start again; to leave it off, run: %s",
                vm->name,
                SHELL("skein ha acknowledge %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
    }
    return 0;
}

static int check_vote(const struct departures *d, const char *host, enum departure_kind kind,
                      struct err *err)
{
    if (kind == DEPARTURE_UPDATE || !step_votes(d->step->conf, host))
        return 0;
    if (!fleet_reserve_may_sleep(d->state, d->step->conf))
        return err_set(err, ERR_CONFLICT, "it is a voter");
    if (sleeping_voter_check_conditions(d, host, kind, err) < 0)
        return err_wrap(err, "it is a voter");
    return 0;
}

static int find_obstacle_to_maintenance(const struct departures *d, const struct view_host *h,
                                        struct err *err)
{
    if (check_storage_remains(d, h, err) < 0 || check_may_stop_other_guest(d, h, err) < 0)
        return -(int)err->code;
    if (check_no_guest_is_silent(d, h, ERR_CONFLICT, err) < 0 ||
        check_fencer_remains(d, h->name, err) < 0 || check_node_is_cordoned(h, err) < 0)
        return -(int)err->code;
    return check_sleepers_keep_waker(d, h, err);
}

static int find_obstacle(const struct departures *d, const struct view_host *h,
                         enum departure_kind kind, struct err *err)
{
    if (kind == DEPARTURE_MAINTENANCE)
        return find_obstacle_to_maintenance(d, h, err);
    if (check_vote(d, h->name, kind, err) < 0)
        return -(int)err->code;
    if (kind == DEPARTURE_STANDBY && check_no_duty(d->state, h, err) < 0)
        return -(int)err->code;
    if (kind == DEPARTURE_WAKE_TEST && check_manager_allows_power_off(h, err) < 0)
        return -(int)err->code;
    if (check_no_vm_awaits_start(d, h, kind, err) < 0 || check_duties_are_covered(d, h, err) < 0 ||
        check_no_own_work(d, h, kind, err) < 0)
        return -(int)err->code;
    if (kind != DEPARTURE_UPDATE && wake_on_lan_check_card(h->capability, err) < 0)
        return -(int)err->code;
    if (kind != DEPARTURE_UPDATE && find_waker(d, h->name, NULL) == NULL)
        return refuse_without_waker(h, err);
    _cleanup_(bmc_checkers_done) struct bmc_checkers checkers = bmc_checkers_list(d->view);
    if (kind != DEPARTURE_UPDATE && bmc_state_check_wake(&checkers, h, err) < 0)
        return -(int)err->code;
    return check_sleepers_keep_waker(d, h, err);
}

int departure_check(const struct departures *d, const char *host, enum departure_kind kind,
                    struct err *err)
{
    const struct view_host *h = view_find(d->view, host), unseen = {.name = host};
    if (find_obstacle(d, h != NULL ? h : &unseen, kind, err) < 0)
        return err_wrap(err, "%s must stay up", host);
    return 0;
}

/* Only the load of VMs counts, because the host's own processes cannot move to another host. */
static int64_t sum_vm_millicores(const struct view_host *h)
{
    int64_t sum = 0;
    for (size_t i = 0; i < h->n_vms; i++)
        if (h->vms[i]->state == SKEIN__VM_STATE__VM_RUNNING)
            sum += h->vms[i]->cpu_used_millicores;
    return sum;
}

int departure_check_load(const struct departures *d, const char *host, enum departure_kind kind,
                         struct err *err)
{
    int64_t limit_pct = kind == DEPARTURE_UPDATE ? UPDATE_CPU_PCT : STANDBY_CPU_PCT;
    int64_t demand = 0, supply = 0;
    FOR_EACH_VIEW_HOST (h, d->view) {
        if (h->summary == NULL || !view_reachable(h))
            continue;
        int64_t used = sum_vm_millicores(h), capacity = (int64_t)h->summary->cores * 1000;
        demand += used;
        if (!remains(d, h, host) || admin_drains(state_admin(d->state), h->name) || capacity == 0)
            continue;
        supply += capacity;
        /* A saturated host hides the real demand of its VMs, so the sum is too low. */
        if (kind == DEPARTURE_STANDBY && h->summary->vms > 1 && used * 100 > capacity * limit_pct)
            return err_set(err, ERR_UNAVAILABLE, "%s must stay up: the CPUs of %s are saturated",
                           host, h->name);
    }
    if (supply == 0 || demand * 100 <= supply * limit_pct)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "%s must stay up: the VMs need %lld %% of the remaining hosts' CPUs", host,
                   (long long)(demand * 100 / supply));
}

/* Keeps one host awake that can wake `host`. Returns false if there is none. */
static bool reserve_waker(const struct departures *d, const char *host, json_t *obstacles)
{
    const char *waker = find_waker(d, host, NULL);
    if (waker == NULL || step_votes(d->step->conf, waker))
        return waker != NULL;
    JSON_EACH_MEMBER (awake, reason, obstacles)
        if (is_waker(d, view_find(d->view, awake), host, NULL))
            return true;
    json_object_set_new(obstacles, waker, json_sprintf("it is needed to wake %s", host));
    return true;
}

json_t *departure_list_standby_obstacles(const struct departures *d)
{
    json_t *obstacles = json_object();
    Skein__HostPower *const *records;
    struct err why;
    _cleanup_(bmc_checkers_done) struct bmc_checkers checkers = bmc_checkers_list(d->view);
    FOR_EACH_VIEW_HOST (h, d->view)
        if (remains(d, h, NULL) && bmc_state_check_wake(&checkers, h, &why) == -ERR_CONFLICT)
            json_object_set_new(obstacles, h->name, json_string(why.msg));
    FOR_EACH_VIEW_HOST (h, d->view) {
        if (h->capability == NULL || !h->capability->can_wake)
            continue;
        int rc = check_no_duty(d->state, h, &why);
        if (rc == 0 && remains(d, h, NULL))
            rc = check_no_own_work(d, h, DEPARTURE_STANDBY, &why);
        if (rc == 0 && remains(d, h, NULL))
            rc = wake_on_lan_check_card(h->capability, &why);
        if (rc < 0)
            json_object_set_new(obstacles, h->name, json_string(why.msg));
    }
    for (size_t i = 0, n = state_powers(d->state, &records); i < n; i++)
        if (planning_host_is_in_standby(d->step, d->view, d->state, records[i]->host))
            reserve_waker(d, records[i]->host, obstacles);
    FOR_EACH_VIEW_HOST (h, d->view) {
        if (!remains(d, h, NULL) || step_votes(d->step->conf, h->name) ||
            departure_host_stays_awake(d->state, h) ||
            json_object_get(obstacles, h->name) != NULL || reserve_waker(d, h->name, obstacles))
            continue;
        refuse_without_waker(h, &why);
        json_object_set_new(obstacles, h->name, json_string(why.msg));
    }
    return obstacles;
}

void departure_mark_fleet(const struct step *s, const struct view *view, const struct state *state,
                          struct fleet_model *fleet)
{
    if (FIND_BY_VALUE(fleet->hosts, fleet->n_hosts, standby_allowed, TRI_YES) == NULL)
        return;
    _cleanup_(departures_done) struct departures d = departures_open(s, view, state);
    _cleanup_json_ json_t *obstacles = departure_list_standby_obstacles(&d);
    sleeping_reserve_mark_fleet(s, view, state, fleet);
    JSON_EACH_MEMBER (host, reason, obstacles) {
        struct model_host *h = fleet_find_host(fleet, host);
        if (h == NULL)
            continue;
        h->standby_allowed = TRI_NO;
        h->stays_awake = fleet_copy_text(fleet, json_string_value(reason));
    }
    power_pause_mark_fleet(state, s->now.wall, fleet);
}
