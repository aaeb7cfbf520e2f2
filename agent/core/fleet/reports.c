#include "agent/core/fleet/reports.h"

#include "agent/core/fleet/view_priv.h"
#include "agent/core/state/hosts.h"
#include "proto/codec.h"

#define EARLY_LIST_MS 1000

/* ---- the list of VMs ---- */

enum tri reports_recall_vm(const struct view_host *host, const char *uuid,
                           const Skein__VmDetail **ret_vm)
{
    const struct host_evidence *e = evidence_of(host);
    *ret_vm = NULL;
    if (e->view == NULL)
        return TRI_UNKNOWN;
    for (const struct vm_copy *c = vm_index_find(&e->view->index, uuid); c != NULL; c = c->next) {
        if (c->host == host) {
            *ret_vm = c->vm;
            return TRI_YES;
        }
    }
    return e->detail_mono == 0 || e->has_partial_list ? TRI_UNKNOWN : TRI_NO;
}

bool reports_leader_lacks_list(const struct view_host *host)
{
    const struct host_evidence *e = evidence_of(host);
    if (e->view == NULL || !e->view->has_led || e->view->is_follower)
        return false;
    return e->detail_mono == 0 || (!e->own && e->detail_mono < e->view->lists_valid_since);
}

bool reports_has_valid_list(const struct view_host *host)
{
    const struct host_evidence *e = evidence_of(host);
    if (e->detail_mono == 0)
        return false;
    if (e->own)
        return true;
    /* The host has restarted its agent, and may have rebooted. */
    if (e->list_incarnation != host->summary->incarnation)
        return false;
    return !e->view->is_follower && e->detail_mono >= e->view->lists_valid_since;
}

bool reports_has_list_since_reconnection(const struct view_host *host)
{
    const struct host_evidence *e = evidence_of(host);
    return reports_has_valid_list(host) && (e->own || e->detail_mono >= e->link_changed_mono);
}

void reports_set_leading(struct view *view, const struct step *s, bool leads)
{
    bool has_led = view->has_led && !view->is_follower;
    if (has_led && !leads)
        view->led_until = s->now.mono;

    /* The hosts keep sending their lists to a leader that is elected again at once. */
    bool resumes = view->has_led && s->now.mono - view->led_until <= s->conf->stale_after;
    /* A host can learn of the election, and send its list, just before the winner learns of it. */
    if (leads && !has_led && !resumes)
        view->lists_valid_since = s->now.mono - EARLY_LIST_MS;
    view->has_led = view->has_led || leads;
    view->is_follower = !leads;
}

/* ---- the judgement ---- */

/* Returns CONDITION_UNREACHABLE for every silent host. */
static enum host_condition judge_reports(const struct view_host *host, const struct step *s)
{
    const struct host_evidence *e = evidence_of(host);
    if (host == NULL || host->summary == NULL || view_contact(host) == CONTACT_LOST)
        return CONDITION_UNREACHABLE;
    if (view_silence(host, s->now) > s->conf->stale_after)
        return CONDITION_UNREACHABLE;

    if (reports_get_hypervisor_state(host->summary) == TRI_NO) {
        bool is_booting = e->booting_mono != 0 && s->now.mono - e->booting_mono < VIEW_BOOT_MS;
        return is_booting ? CONDITION_BOOTING : CONDITION_HYPERVISOR_SILENT;
    }
    return reports_has_valid_list(host) ? CONDITION_CURRENT : CONDITION_UNREPORTED;
}

static enum host_condition judge_silence(const struct view_host *host, const struct state *state)
{
    const Skein__HostStatus *status = state_host_status(state, host->name);
    bool is_recorded_as_off = status != NULL && (status->phase == HOST_PHASE(OFF) ||
                                                 status->phase == HOST_PHASE(REMOVED));
    /* A host that has returned is connected a moment before it reports. */
    enum host_condition off = view_reachable(host) ? CONDITION_UNREACHABLE : CONDITION_OFF;
    if (is_recorded_as_off)
        return off;

    /* The record follows a report within seconds, but an agent that does not vote has no record. */
    bool is_asleep = false;
    if (host_status_predates(status, host->summary))
        is_asleep = host->summary->state == SKEIN__HOST_STATE__HOST_STANDBY;
    else if (state != NULL)
        is_asleep = host_phase_explains_silence(host_record_phase(state_power(state, host->name)));
    if (is_asleep)
        return CONDITION_ASLEEP;

    /* The record also follows a confirmation, and exists only if all voters support it. */
    if (state != NULL && state_host_is_confirmed_off(state, host->name))
        return off;
    return CONDITION_UNREACHABLE;
}

enum host_condition reports_judge(const struct view_host *host, const struct state *state,
                                  const struct step *s)
{
    enum host_condition condition = judge_reports(host, s);
    return condition == CONDITION_UNREACHABLE ? judge_silence(host, state) : condition;
}

enum host_condition reports_judge_by_name(const struct view *view, const struct state *state,
                                          const struct step *s, const char *name)
{
    const struct view_host *host = view_find(view, name), unseen = {.name = name};
    return reports_judge(host != NULL ? host : &unseen, state, s);
}

const char *reports_describe(enum host_condition condition)
{
    static const char *const texts[] = {
        [CONDITION_CURRENT] = "is up",
        [CONDITION_BOOTING] = "is starting, and its hypervisor has not responded yet",
        [CONDITION_HYPERVISOR_SILENT] = "has a hypervisor that is not responding",
        [CONDITION_UNREPORTED] = "has not reported its VMs to the leader yet",
        [CONDITION_UNREACHABLE] = "is unreachable",
        [CONDITION_ASLEEP] = "is in standby",
        [CONDITION_OFF] = "is powered off",
    };
    return texts[condition];
}

bool reports_are_recent(const struct view_host *host, const struct step *s)
{
    return judge_reports(host, s) != CONDITION_UNREACHABLE;
}

bool reports_are_current(const struct view_host *host, const struct step *s)
{
    return judge_reports(host, s) == CONDITION_CURRENT;
}

bool reports_hypervisor_works(const struct view_host *host, const struct step *s)
{
    enum host_condition condition = judge_reports(host, s);
    return condition == CONDITION_CURRENT || condition == CONDITION_UNREPORTED;
}

bool reports_hypervisor_is_down(const struct view_host *host, const struct step *s)
{
    enum host_condition condition = judge_reports(host, s);
    return condition == CONDITION_BOOTING || condition == CONDITION_HYPERVISOR_SILENT;
}

msec reports_get_outage_duration(const struct view_host *host, struct moment now)
{
    msec since = evidence_of(host)->outage_mono;
    return since != 0 ? now.mono - since : 0;
}

struct reports_census reports_count_hosts(const struct view *view, const struct state *state,
                                          const struct step *s)
{
    struct reports_census census = {0};
    FOR_EACH_VIEW_HOST (host, view) {
        if (host->summary != NULL && host->summary->witness)
            continue;
        switch (reports_judge(host, state, s)) {
        case CONDITION_CURRENT:
            census.current++;
            break;
        case CONDITION_HYPERVISOR_SILENT:
        case CONDITION_UNREPORTED:
        case CONDITION_UNREACHABLE:
            census.silent += admin_host_state(state_admin(state), host->name) !=
                             SKEIN__HOST_STATE__HOST_MAINTENANCE;
            break;
        case CONDITION_BOOTING:
        case CONDITION_ASLEEP:
        case CONDITION_OFF:
            break;
        }
    }
    return census;
}

/* ---- questions that can demand a new report ---- */

msec reports_since_wall(const struct step *s, msec wall)
{
    if (wall > s->now.wall + s->conf->clock_skew_limit)
        return s->now.mono - s->conf->stale_after;
    /* A report from the same millisecond may precede the event. */
    return sat_sub(s->now.mono, sat_sub(s->now.wall, wall)) + 1;
}

enum tri reports_find_vm(const struct view_host *host, const struct step *s, const char *uuid,
                         msec since, const Skein__VmDetail **ret_vm)
{
    if (!reports_are_current(host, s) || evidence_of(host)->listed_mono < since)
        return TRI_UNKNOWN;
    return reports_recall_vm(host, uuid, ret_vm);
}

enum tri reports_has_vm(const struct view_host *host, const struct step *s, const char *uuid,
                        msec since)
{
    const Skein__VmDetail *vm = NULL;
    return reports_find_vm(host, s, uuid, since, &vm);
}

enum tri reports_has_active_vm(const struct view_host *host, const struct step *s, const char *uuid,
                               msec since)
{
    const Skein__VmDetail *vm = NULL;
    enum tri has_vm = reports_find_vm(host, s, uuid, since, &vm);
    if (has_vm != TRI_YES)
        return has_vm;
    if (!vm->has_state)
        return TRI_UNKNOWN;
    if (vm->state != SKEIN__VM_STATE__VM_STOPPED)
        return TRI_YES;
    /* A partial list can show a VM that is starting as shut off. */
    return evidence_of(host)->has_partial_list ? TRI_UNKNOWN : TRI_NO;
}

bool reports_has_listed_vms(const struct view_host *host, msec since)
{
    msec listed = evidence_of(host)->listed_mono;
    return listed != 0 && listed >= since;
}

bool reports_has_counted_vms(const struct view_host *host, msec since)
{
    msec counted = evidence_of(host)->counted_mono;
    return counted != 0 && counted >= since;
}

bool reports_is_awake(const struct view_host *host, const struct step *s, msec since)
{
    if (!reports_hypervisor_works(host, s))
        return false;
    if (host->summary->state == SKEIN__HOST_STATE__HOST_STANDBY)
        return false;
    return evidence_of(host)->observed_mono >= since;
}

/* ---- the clock ---- */

msec reports_get_clock_offset(const struct view_host *host)
{
    return evidence_of(host)->clock_offset;
}

bool reports_clock_is_wrong(const struct view_host *host, const struct step *s)
{
    if (llabs(reports_get_clock_offset(host)) <= s->conf->clock_skew_limit)
        return false;
    /* The host's own measurement is robust against delays, but follows a correction slowly. */
    return reports_are_recent(host, s) &&
           llabs(host->summary->clock_offset_ms) > s->conf->clock_skew_limit;
}

/* ---- the hypervisor's state in a summary ---- */

void reports_put_hypervisor_state(Skein__HostSummary *summary, bool responds)
{
    CODEC_SET(summary, hypervisor_ok, responds);
}

enum tri reports_get_hypervisor_state(const Skein__HostSummary *summary)
{
    if (summary == NULL || !summary->has_hypervisor_ok)
        return TRI_UNKNOWN;
    return summary->hypervisor_ok ? TRI_YES : TRI_NO;
}
