#include "agent/core/fleet/bmc_state.h"

#include "proto/base/sorted.h"
#include "proto/machine.h"

/* systemd forces a power-off that hangs after 30 minutes, but a shutdown rarely takes five. */
#define POWER_OFF_MS ((msec)10 * 60000)

struct bmc_checkers bmc_checkers_list(const struct view *view)
{
    struct bmc_checkers checkers = {.view = view};
    FOR_EACH_VIEW_HOST (h, view) {
        bool checks = h->capability != NULL && h->capability->n_bmc_statuses > 0;
        if (checks && view_reachable(h))
            ARRAY_PUSH(checkers.hosts, checkers.n, h);
    }
    return checkers;
}

void bmc_checkers_done(struct bmc_checkers *checkers)
{
    free(checkers->hosts);
}

const Skein__BmcStatus *bmc_state_find_status(const struct view_host *checker, const char *host)
{
    const Skein__HostCapability *c = checker != NULL ? checker->capability : NULL;
    if (c == NULL)
        return NULL;
    size_t at =
        LOWER_BOUND(i, c->n_bmc_statuses, strcmp(or_empty(c->bmc_statuses[i]->host), host) < 0);
    if (at == c->n_bmc_statuses || !text_is(c->bmc_statuses[at]->host, host))
        return NULL;
    return c->bmc_statuses[at];
}

static void add_refusals(struct bmc_refusals *sum, const Skein__BmcStatus *status,
                         uint64_t record_ms, uint64_t recovered_ms)
{
    if (status == NULL || status->refusals == 0 || status->refused_ms <= recovered_ms)
        return;
    /* A status without the time of a record is about other credentials. */
    if (status->record_ms == 0 || status->record_ms + BMC_SAME_RECORD_MS < record_ms)
        return;
    sum->count += MIN(status->refusals, (uint32_t)BMC_REFUSALS_MAX);
    sum->last_at = MAX(sum->last_at, sat_signed(status->refused_ms));
    sum->record_ms = MAX(sum->record_ms, status->record_ms);
}

struct bmc_refusals bmc_state_count_refusals(const struct bmc_checkers *checkers, const char *host,
                                             uint64_t record_ms)
{
    const struct view_host *own = view_find(checkers->view, host);
    struct bmc_refusals sum = {0};
    uint64_t recovered_ms = 0;
    for (size_t i = 0; i < checkers->n; i++) {
        const Skein__BmcStatus *status = bmc_state_find_status(checkers->hosts[i], host);
        if (status != NULL)
            recovered_ms = MAX(recovered_ms, status->recovered_ms);
    }
    for (size_t i = 0; i < checkers->n; i++)
        add_refusals(&sum, bmc_state_find_status(checkers->hosts[i], host), record_ms,
                     recovered_ms);
    if (own != NULL && own->capability != NULL)
        add_refusals(&sum, own->capability->bmc_sensors, record_ms, recovered_ms);
    return sum;
}

static struct bmc_state judge(const Skein__BmcStatus *status, const Skein__Machine *machine)
{
    struct bmc_state state = {.result = status->result, .lasting = status->lasting};
    enum machine_match match =
        machine_check_record(machine, status->machine, status->ambiguous, &state.why);
    state.verified = match == MACHINE_SAME;
    if (match == MACHINE_DIFFERENT) {
        state.result = BMC_MISMATCH;
        state.lasting = true;
    } else if (state.result == BMC_PENDING) {
        err_set(&state.why, ERR_STALE, "it has not been checked yet");
    } else if (state.result != BMC_OK) {
        err_set(&state.why, ERR_CONFLICT, "%s",
                status->message != NULL ? status->message : "the last check has failed");
    }
    return state;
}

/* The result with the highest rank counts. */
static int rank(const struct bmc_state *state)
{
    if (state->result == BMC_MISMATCH) /* even one wrong record could switch another machine */
        return 5;
    if (state->result == BMC_OK)
        return 4;
    if (state->result == BMC_LOGIN_REFUSED || state->result == BMC_CERTIFICATE)
        return 3;
    if (state->result == BMC_PENDING)
        return 0;
    /* A host that never reaches the BMC must not turn another's brief outage into a finding. */
    return state->lasting ? 1 : 2;
}

struct bmc_state bmc_state_get(const struct bmc_checkers *checkers, const char *host,
                               const Skein__HostCapability *capability)
{
    struct bmc_state best = {0};
    for (size_t i = 0; i < checkers->n; i++) {
        const Skein__BmcStatus *status = bmc_state_find_status(checkers->hosts[i], host);
        if (status == NULL)
            continue;
        struct bmc_state state = judge(status, capability != NULL ? capability->machine : NULL);
        /* After another host's refusal, this one does not check any more. */
        if (state.result != BMC_MISMATCH && state.result != BMC_LOGIN_REFUSED &&
            bmc_state_count_refusals(checkers, host, status->record_ms).count > 0) {
            state.result = BMC_LOGIN_REFUSED;
            state.lasting = true;
            err_set(&state.why, ERR_CONFLICT,
                    "the login was refused; check the user name and the password");
        }
        state.checker = checkers->hosts[i]->name;
        if (best.checker == NULL || rank(&state) > rank(&best))
            best = state;
    }
    return best;
}

int bmc_state_check_power_is_off(const struct view *view, const Skein__HostPower *record, msec wall,
                                 struct err *err)
{
    if (record == NULL || !record->asleep || record->detail == NULL ||
        sat_sub(wall, sat_signed(record->since_ms)) < POWER_OFF_MS)
        return 0;
    /* A suspended host has power, and so has one that is being woken. */
    const Skein__HostCapability *capability = record->detail->capability;
    if (capability == NULL || !text_is(capability->power, "bmc") || record->status == NULL ||
        record->status->phase != SKEIN__HOST_PHASE__PHASE_STANDBY)
        return 0;
    _cleanup_(bmc_checkers_done) struct bmc_checkers checkers = bmc_checkers_list(view);
    size_t n_answers = 0, n_powered = 0;
    for (size_t i = 0; i < checkers.n; i++) {
        const Skein__BmcStatus *status = bmc_state_find_status(checkers.hosts[i], record->host);
        if (status == NULL || status->result != BMC_OK)
            continue;
        n_answers++;
        if (status->powered)
            n_powered++;
    }
    if (n_answers == 0 || n_powered < n_answers)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "%s is silent, but its BMC reports that its power is still on, so it probably "
                   "hangs",
                   record->host);
}

int bmc_state_check_wake(const struct bmc_checkers *checkers, const struct view_host *host,
                         struct err *err)
{
    if (host->capability == NULL || !text_is(host->capability->power, "bmc"))
        return 0;
    struct bmc_state state = bmc_state_get(checkers, host->name, host->capability);
    if (state.result == BMC_OK)
        return 0;
    return err_set(err, state.why.code, "its BMC might not wake it: %s", state.why.msg);
}
