/* warnings.h - the warnings in previews of commands and plans (docs/reference/previews.md). Pure.
 * A client shows them all, and asks the user before it signs. */
#ifndef SKEIN_AGENT_CORE_API_WARNINGS_H
#define SKEIN_AGENT_CORE_API_WARNINGS_H

#include <jansson.h>

// clang-format off

/* Constant, code and remedy. */
#define API_WARNINGS(X) \
    X(REPLACES, "replaces", NULL) \
    X(SHORTENS_HOLD, "shortens-hold", NULL) \
    X(ALREADY_FROZEN, "already-frozen", NULL) \
    X(FROZEN, "frozen", "to end the freeze, run: skein unfreeze") \
    X(SHUT_DOWN, "shut-down", "to start it, run: skein cluster start") \
    X(STARTS_VMS, "starts-vms", NULL) \
    X(CANCELS_ACTION, "cancels-action", NULL) \
    X(NO_EFFECT, "no-effect", NULL) \
    X(NO_MATCH, "no-match", "check the spelling with: skein vm list -o wide") \
    X(FOREIGN_VERSION, "foreign-version", NULL) \
    X(SUSPENDS_AUTOMATION, "suspends-automation", "to keep it automatic, choose the level auto") \
    X(ENDS_SHUTDOWN_DRAINS, "ends-shutdown-drains", NULL) \
    X(CANNOT_UNDO, "cannot-undo", NULL) \
    X(POLICIES_PAUSED, "policies-paused", "to end that, run: skein policy resume") \
    X(HOST_DOWN, "host-down", "when it has been repaired, restore it") \
    X(UPDATE_FAILED, "update-failed", "for the cause, run: skein roll show") \
    X(DRAIN_CONTINUES, "drain-continues", "to end the drain, restore the host") \
    X(SUSPENDS_HA, "suspends-ha", "to leave restarts working, freeze with --keep-ha") \
    X(ABANDONS_VMS, "abandons-vms", "once a VM's host is up, run: skein vm start VM") \
    X(HOST_LOST, "host-lost", \
      "when it returns, check that it does not start the VMs that were restarted elsewhere") \
    X(NO_RESTART, "no-restart", NULL) \
    X(OVERRIDES_HOLD, "overrides-hold", NULL) \
    X(HOST_CLOSED, "host-closed", NULL) \
    X(PAUSES_DRAIN, "pauses-drain", NULL) \
    X(OVERLAPS, "overlaps", NULL) \
    X(STOPS_VMS, "stops-vms", NULL) \
    X(SUSPENDS_VMS, "suspends-vms", NULL) \
    X(ACCEPTS_LOSS, "accepts-loss", NULL) \
    X(NOT_ENCRYPTED, "not-encrypted", NULL) \
    X(HOT_DESTINATION, "hot-destination", NULL) \
    X(VM_NOT_RUNNING, "vm-not-running", NULL)

// clang-format on

#define API_WARNING_CONSTANT(constant, ...) WARNING_##constant,

enum api_warning { API_WARNINGS(API_WARNING_CONSTANT) };

/* Appends {"code", "message", "remedy"}, unless the list has that warning already. */
void api_warn(json_t *list, enum api_warning code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
