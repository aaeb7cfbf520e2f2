/* leader/start_order.h - delays the start of a VM until the VMs it depends on are ready.
 *
 * The VM tag ha.after names the other VMs. Such a VM is ready when it runs and accepts connections
 * at each of its `answers` addresses, which the leader probes. No VM waits longer than its timeout.
 * The timers are not replicated, so they restart under a new leader. */
#ifndef SKEIN_AGENT_CORE_LEADER_START_ORDER_H
#define SKEIN_AGENT_CORE_LEADER_START_ORDER_H

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

#define START_ORDER_TAG "ha.after"
#define START_ORDER_TIMEOUT_TAG "ha.after-timeout"

struct start_order; /* opaque */

struct start_order *start_order_new(void);
void start_order_free(struct start_order *o); /* NULL is fine */

/* {"vms": [NAME], "timeout_s", "problem"} as a new reference, or NULL if the VM waits for no other
 * VM. vm is the detail in the VM's stored definition. */
json_t *start_order_describe(struct start_order *o, const struct state *state,
                             const Skein__VmDetail *vm);

/* What start_order_check() works with. */
struct start_order_context {
    struct start_order *order;
    struct step *step;
    const struct view *view;
    const struct state *state;
    /* Returns true if Skein will start this VM, which was stopped on purpose. May be NULL. */
    bool (*is_coming)(const struct state *state, const Skein__VmRecord *vm);
};

/* Returns 0 if the VM may start, or ERR_UNAVAILABLE with the VM that it waits for. The first call
 * begins the VM's timeout. Repeat the call every few seconds, because it also starts the probes. */
int start_order_check(const struct start_order_context *c, const Skein__VmRecord *record,
                      const Skein__VmDetail *vm, struct err *err);

/* Accepts the result of any job. Returns true if the job was a successful probe. */
bool start_order_on_probe(struct start_order *o, const struct step *s,
                          const struct hv_result *result);

#endif
