#include "agent/core/ha/failures.h"

#include <strings.h>

#include "agent/core/ha/ha_priv.h"
#include "proto/base/quantity.h"
#include "proto/base/shell.h"

#define CRASH_RESTARTS_MAX 10
/* Hosts that fail within this time are assumed to share a cause, such as a rack's power supply. */
#define COMMON_CAUSE_MS 60000

/* ---- settings ---- */

static int read_setting(const char *key, const char *text, struct ha_rules *rules, struct err *err)
{
    int64_t count;
    if (strcmp(key, HA_CRASH_RESTARTS_KEY) == 0) {
        if (!quantity_parse_count(text, 0, CRASH_RESTARTS_MAX, &count))
            return err_set(err, ERR_INVALID,
                           "%s: expected a whole number from 0 (no restarts) to %d", key,
                           CRASH_RESTARTS_MAX);
        rules->crash_restarts = (size_t)count;
        return 0;
    }
    if (strcasecmp(text, "restart") != 0 && strcasecmp(text, "alert") != 0)
        return err_set(err, ERR_INVALID, "%s: expected alert or restart", key);
    rules->restarts_panicked = strcasecmp(text, "restart") == 0;
    return 0;
}

int ha_validate_failure_setting(const char *key, const char *text, struct err *err)
{
    return read_setting(key, text, &(struct ha_rules){0}, err);
}

struct ha_rules ha_read_vm_failure_settings(const struct settings *settings)
{
    static const char *const defaults[][2] = {{HA_CRASH_RESTARTS_KEY, HA_CRASH_RESTARTS_DEFAULT},
                                              {HA_ON_PANIC_KEY, HA_ON_PANIC_DEFAULT}};
    struct ha_rules rules = {0};
    struct err err;
    for (size_t i = 0; i < ARRAY_SIZE(defaults); i++) {
        const char *key = defaults[i][0], *text = settings_get(settings, key);
        if (text == NULL || read_setting(key, text, &rules, &err) < 0)
            read_setting(key, defaults[i][1], &rules, &err);
    }
    return rules;
}

/* Returns true if a and b are at most `period` apart, in either order, as clocks may differ. */
static bool are_within(uint64_t a, uint64_t b, msec period)
{
    return MAX(a, b) - MIN(a, b) <= (uint64_t)period;
}

/* ---- failures of hosts ---- */

/* Returns true if any host has a boot ID or a failure, which only the failure rules record. */
bool ha_failure_rules_were_used(const struct ha *ha)
{
    for (size_t i = 0; i < ha->n_hosts; i++)
        if (ha->hosts[i]->boot != 0 || ha->hosts[i]->failure != 0)
            return true;
    return false;
}

void ha_record_host_failure(Skein__HostRecord *host, struct ha_time now)
{
    if (now.rules == NULL)
        return;
    HA_SET(host, failure, now.index);
    HA_SET(host, failed_at_ms, (uint64_t)now.at);
}

void ha_record_quorum_outage(struct ha *ha, struct ha_time now)
{
    if (now.rules != NULL && now.rules->after_outage)
        ha->outage = now.index;
}

static bool was_interrupted_on(const Skein__VmRecord *vm, const char *host)
{
    return FIND_POINTER_BY_TEXT(vm->interruptions, vm->n_interruptions, host, host) != NULL;
}

/* Returns true if the VM may have caused this interruption. The VM is not blamed if the cluster
 * lost its quorum at or after the interruption, or if an unrelated host failed at the same time. */
static bool counts_against(const struct ha *ha, const Skein__VmRecord *vm,
                           const Skein__VmInterruption *event)
{
    if (event->failure == 0) /* an older log entry, or a restart that an operator requested */
        return true;
    if (event->failure <= ha->outage ||
        !are_within(event->at_ms, vm->interruptions[vm->n_interruptions - 1]->at_ms, HA_HOUR_MS))
        return false;
    for (size_t i = 0; i < ha->n_hosts; i++) {
        const Skein__HostRecord *other = ha->hosts[i];
        if (other->failure != 0 &&
            are_within(other->failed_at_ms, event->failed_at_ms, COMMON_CAUSE_MS) &&
            !was_interrupted_on(vm, other->host))
            return false;
    }
    return true;
}

/* A VM that was on two hosts when they failed may be the cause. An operator who confirms a loss has
 * already made that decision. */
int ha_reject_vm_causing_host_failures(const struct ha *ha, const Skein__VmRecord *vm,
                                       struct err *err)
{
    const char *first = NULL;
    size_t counted = 0;
    if (vm->n_interruptions < 2)
        return 0;
    for (size_t i = 0; i < vm->n_interruptions; i++) {
        const Skein__VmInterruption *event = vm->interruptions[i];
        if (!counts_against(ha, vm, event))
            continue;
        counted++;
        if (first != NULL && strcmp(first, event->host) != 0)
            return err_set(
                err, ERR_DENIED,
                "VM %s was running on both %s and %s when they failed within an hour, "
                "so it may be the cause; to restart it, run: %s",
                vm->name, first, event->host,
                SHELL("skein ha restart %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
        if (event->proof != HA_PROOF(REQUEST))
            first = event->host;
    }
    if (counted >= HA_INTERRUPTIONS_MAX)
        return err_set(
            err, ERR_DENIED,
            "VM %s was interrupted %zu times within an hour; to restart it, run: %s", vm->name,
            counted,
            SHELL("skein ha restart %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
    return 0;
}

/* ---- crashes of VMs ---- */

/* Keeps the crashes of the last hour. */
static void count_crash(Skein__VmRecord *vm, struct ha_time now)
{
    size_t kept = 0;
    for (size_t i = 0; i < vm->n_crashes_ms; i++)
        if (are_within(vm->crashes_ms[i], (uint64_t)now.at, HA_HOUR_MS) &&
            vm->n_crashes_ms - i <= CRASH_RESTARTS_MAX + 1)
            vm->crashes_ms[kept++] = vm->crashes_ms[i];
    vm->crashes_ms = xrealloc(vm->crashes_ms, kept + 1, sizeof *vm->crashes_ms);
    vm->crashes_ms[kept] = (uint64_t)now.at;
    vm->n_crashes_ms = kept + 1;
}

void ha_restart_unprotected_after_crash(Skein__VmRecord *vm, struct ha_time now)
{
    if (!now.keeps_desired || now.rules == NULL || vm->protect)
        return;
    count_crash(vm, now);
    if (vm->n_crashes_ms <= now.rules->crash_restarts)
        replace_copy(&vm->interrupted_on, vm->host);
}

bool ha_count_crash_and_check_limit(Skein__VmRecord *vm, struct ha_time now)
{
    if (now.rules == NULL || now.rules->crash_restarts == 0 || !vm->protect)
        return false;
    count_crash(vm, now);
    /* Ignore the limit if the VM has several holders or is recorded as stopped. Such a VM cannot be
     * marked as crashed, so without a restart it would appear shut down and raise no alert. */
    if (vm->n_holders > 1 || vm->state == HA_RECORD(STOPPED))
        return true;
    return vm->n_crashes_ms <= now.rules->crash_restarts + 1;
}

bool ha_vm_is_down_after_crash(const Skein__VmRecord *vm)
{
    return vm->n_crashes_ms > 0 && vm->crashes_ms[vm->n_crashes_ms - 1] == vm->down_since_ms;
}
