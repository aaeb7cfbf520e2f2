/* planning/start_order.h - delays the start of a VM until the VMs it depends on are ready.
 *
 * The VM tag ha.after names the other VMs. Such a VM is ready when it runs and accepts connections
 * at each of its `answers` addresses, which the leader probes. No VM waits longer than its timeout.
 * The timers are not replicated, so they restart under a new leader. */
#ifndef SKEIN_AGENT_CORE_PLANNING_START_ORDER_H
#define SKEIN_AGENT_CORE_PLANNING_START_ORDER_H

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

#define START_ORDER_TAG "ha.after"
#define START_ORDER_TIMEOUT_TAG "ha.after-timeout"

struct start_order; /* opaque */

struct start_order *start_order_new(void);
void start_order_free(struct start_order *o); /* NULL is fine */

/* Returns a new object {"vms": [NAME], "timeout_s", "problem"} that describes the VM's start order,
 * or NULL if the VM has none. vm comes from the VM's stored definition. */
json_t *start_order_describe(struct start_order *o, const struct state *state,
                             const Skein__VmDetail *vm);

/* The inputs of start_order_check_dependencies_ready(). */
struct start_order_context {
    struct start_order *order;
    struct step *step;
    const struct view *view;
    const struct state *state;
    /* Returns true if Skein is going to start this stopped VM. The pointer may be NULL. */
    bool (*is_coming)(const struct state *state, const Skein__VmRecord *vm);
};

/* Returns 0 if the VM may start, or ERR_UNAVAILABLE naming the dependency that is not ready. The
 * first call starts the VM's timeout. Call this every few seconds, as it also starts the probes. */
int start_order_check_dependencies_ready(const struct start_order_context *c,
                                         const Skein__VmRecord *record, const Skein__VmDetail *vm,
                                         struct err *err);

/* Handles a job's result, and ignores other jobs than probes. Returns true if a probe succeeded. */
bool start_order_on_probe_result(struct start_order *o, const struct step *s,
                                 const struct hv_result *result);

#endif
