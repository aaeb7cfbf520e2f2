/* starts.h - which VMs the leader starts, and how. Pure.
 *
 * This is the only place that selects a VM for a start without a request. needs/starts.c
 * plans all of them. There is more than one method, because the safety of a start rests on
 * different facts:
 *
 *   Method        Definition          What excludes a second copy        Approval
 *   Recovery      The stored one      A proof that the old host is off   skein ha enable
 *   In place      That of its host    The same host has lost the VM      None is needed
 *   After a stop  That of its host    The VM was seen to shut down       That of the shutdown
 *
 * Users, policies and `skein cluster start` request their own starts. */
#ifndef SKEIN_AGENT_CORE_STATE_STARTS_H
#define SKEIN_AGENT_CORE_STATE_STARTS_H

#include "agent/core/state/state.h"

enum start_method {
    /* The VM runs, should be off, or cannot start safely now. */
    START_METHOD_NONE,
    /* High availability restarts the protected VM on any host. */
    START_METHOD_RECOVERY,
    /* The unprotected VM has crashed, or its host has failed. It starts on that host again. */
    START_METHOD_IN_PLACE,
    /* Skein has stopped the VM, and the cause has ended. It may move before it starts. */
    START_METHOD_AFTER_STOP,
};

/* Judges by the replicated state alone. A plan also needs current reports of the hosts. */
enum start_method state_choose_start_method(const struct state *st, const Skein__VmRecord *vm,
                                            msec wall);

/* Refuses a start of a defined VM on a cordoned host for as long as the rules of 0.7.0 apply. */
int state_check_start_despite_cordon(const struct state *st, const struct plan_move *move,
                                     struct err *err);

#endif
