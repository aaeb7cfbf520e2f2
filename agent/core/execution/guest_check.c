#include "agent/core/execution/guest_check.h"

#include "agent/core/model/connectivity.h"
#include "planner/core/model/network.h"
#include "proto/codec.h"

/* About 10 seconds, in which the switches must learn the guest's new port. */
#define PROBES 6
#define ADDRESSES_SIZE 512 /* eight IPv6 addresses with ports */

void guest_check_prepare(const struct exec *e, struct action *a, const struct step *s,
                         const Skein__VmDetail *vm)
{
    if (vm->n_networks == 0 || a->move.how.between_sites)
        return;
    /* A host on which the guest was cut off may reach it only over the local bridge. */
    if (connectivity_is_reported_silent(view_find(e->view, a->record->to), e->view, vm->uuid,
                                        s->now.wall))
        return;
    const Skein__HostCapability *cap = view_find(e->view, s->conf->host)->capability;
    for (size_t i = 0; i < vm->n_networks; i++) {
        const Skein__HostNetwork *network = connectivity_find(cap, vm->networks[i]);
        if (network != NULL && (connectivity_ends_at_host(network) ||
                                network_parse_uplink(network->uplink) < UPLINK_UNKNOWN))
            return;
    }
    a->guest.expects_route = true;
}

/* Starts a probe if one is due. Returns false if no address answered before the migration. */
static bool probe(struct action *a, struct step *s)
{
    char addresses[ADDRESSES_SIZE];
    baseline_answers(a->record->before, a->record->n_before, addresses, sizeof addresses);
    if (addresses[0] == '\0')
        return false;
    if (a->guest.job == 0 && s->now.mono >= a->guest.retry_mono) {
        struct hv_job job = {.kind = HV_REACH, .definition = xstrdup(addresses)};
        job.move.arrived = true; /* tests the network, so a stopped service is no failure */
        a->guest.job = effect_job(s, OWNER_EXEC, &job);
    }
    return true;
}

bool guest_check_has_failed(const struct action *a)
{
    return !a->guest.answered && a->guest.failures >= PROBES;
}

bool guest_check_is_finished(struct action *a, struct step *s)
{
    if (a->there.seen.state != SKEIN__VM_STATE__VM_RUNNING ||
        inventory_has(a->move.how.accepted, ITEM_NETWORKS))
        return true;
    /* If this host has no route to the guest any more, the destination's probe has to suffice. */
    if (!a->guest.expects_route && strstr(a->changed, BASELINE_ANSWER) == NULL)
        a->guest.answered = true;
    return a->guest.answered || guest_check_has_failed(a) || !probe(a, s);
}

static bool is_silent(const struct action *a, msec wall)
{
    return a->state == EXEC_DONE && a->record->n_before > 0 &&
           text_is(a->record->cause, CAUSE_GUEST_SILENT) &&
           sat_sub(wall, (msec)a->record->ended_at_ms) <= CONNECTIVITY_SILENCE_MS;
}

bool guest_check_watch(struct action *a, struct step *s)
{
    return is_silent(a, s->now.wall) && probe(a, s);
}

bool guest_check_hv(struct action *a, struct step *s, const struct hv_result *result)
{
    if (a->guest.job == 0 || a->guest.job != result->job)
        return false;
    a->guest.job = 0;
    a->guest.answered = result->err.code == ERR_OK;
    if (!a->guest.answered) {
        a->guest.failures++;
        if (action_is_terminal(a))
            a->guest.retry_mono = s->now.mono + EXEC_WATCH_EVERY;
    } else if (a->state == EXEC_DONE) {
        action_forget_baseline(a->record);
        action_journal(a, s, a->record->state);
    } else {
        a->next_round_mono = s->now.mono;
    }
    return true;
}

void guest_check_report(const struct exec *e, msec wall, Skein__HostCapability *cap)
{
    for (size_t i = 0; i < e->n; i++) {
        const Skein__JournalRecord *record = e->actions[i]->record;
        if (!is_silent(e->actions[i], wall))
            continue;
        Skein__SilentGuest *guest = codec_new_message(&skein__silent_guest__descriptor);
        guest->uuid = xstrdup(record->uuid);
        guest->host = xstrdup(record->to);
        CODEC_SET(guest, since_ms, record->ended_at_ms);
        ARRAY_PUSH(cap->silent_guests, cap->n_silent_guests, guest);
    }
}
