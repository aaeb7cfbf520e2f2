/* recheck.h - are the remaining actions of a plan still allowed in a newer snapshot?
 *
 * check.h judges a whole plan against the snapshot that it was made from. This judges each action
 * that has not started against the fleet as it is now: every must rule, and N+1. Refusing one
 * action can make others unsafe, such as the rest of an affinity group; those are refused too.
 * As in check.h, a rule that is already broken must not get worse. Pure. */
#ifndef SKEIN_PLANNER_CHECK_RECHECK_H
#define SKEIN_PLANNER_CHECK_RECHECK_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "planner/check/vm_source.h"
#include "proto/base/err.h"

enum recheck_type { RECHECK_MIGRATE, RECHECK_STANDBY, RECHECK_WAKE };

enum recheck_phase {
    RECHECK_OPEN,      /* not started: it gets a verdict */
    RECHECK_UNDER_WAY, /* started */
    RECHECK_DONE,      /* succeeded */
};

enum recheck_verdict {
    RECHECK_ALLOWED,
    RECHECK_WAIT, /* allowed once other migrations have finished */
    RECHECK_REFUSED,
};

/* Strings are borrowed. */
struct recheck_action {
    enum recheck_type type;
    enum recheck_phase phase;
    const char *vm, *uuid; /* migrations only */
    const char *from, *to; /* standby and wake: to is the host */
    bool copies_storage;
    bool accepts_losses; /* its compatibility is then left to the two hosts */
    bool of_other_plan;  /* such actions must be RECHECK_UNDER_WAY */
    unsigned step;
    const char *veto; /* why the plan's policy refuses it now; NULL: it does not */

    enum recheck_verdict verdict; /* the result, with a sentence unless it is allowed */
    char message[512];
    /* A must rule makes the verdict depend on the VMs of other hosts than the destination. */
    bool depends_on_other_hosts;
};

struct recheck_options {
    int64_t n_plus;       /* host failures that the plan promised to survive */
    int64_t n_plus_asked; /* standby also keeps the capacity that exists for this many */
    bool skips_tied;      /* true if the N+k check skips VMs that no other host can run */
    /* If the fleet has lost that reserve anyway: true refuses every migration, false only protects
     * what is left of the reserve. Standby always needs the full reserve. */
    bool needs_full_reserve;
    /* Also check capacity and compatibility. Before a start, the two hosts check those themselves,
     * with newer data. */
    bool with_fit;
    const struct vm_source *vms; /* replaces the VMs of the snapshot; may be NULL */
};

/* Sets the verdict of every open action. The plan's own actions must be in the order of their
 * steps. An action whose VM is not on its source any more is left as allowed. */
int plan_recheck(json_t *snapshot, const struct recheck_options *options,
                 struct recheck_action *actions, size_t n, struct err *err);

#endif
