/* silent_moves.h - what the stored plans say about guests that have stopped answering. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_SILENT_MOVES_H
#define SKEIN_AGENT_CORE_MODEL_SILENT_MOVES_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* Returns true if the leader should propose the guest's return. It does not while a return or a
 * rollback is open, after a user has refused the return, or if the silence has followed a return.
 */
bool silent_moves_needs_return(const struct state *state, const char *uuid);

bool silent_moves_host_takes_guests_back(const struct state *state, const struct view_host *source);

/* Returns a silent guest that the leader is about to return to the host, or NULL. */
const Skein__VmDetail *silent_moves_find_due_guest(const struct view *view,
                                                   const struct state *state, const char *host,
                                                   msec wall);

/* Returns the return plan of the VM that waits for approval, or NULL. */
const struct plan *silent_moves_find_waiting_return(const struct state *state, const char *uuid);

/* Returns true for a return plan whose guest has answered, stopped or left. */
bool silent_moves_is_return_obsolete(const struct view *view, const struct plan *p, msec wall);

struct silent_move {
    const struct plan_move *move; /* borrowed from the state */
    bool is_undone;
};

/* Lists the migrations that have cut a guest off, and that a return or a rollback has undone. No
 * guest can show any more that their destinations work, so these stay closed until a user accepts
 * the risk for one migration. The caller frees the list. */
struct silent_move *silent_moves_list_undone(const struct state *state, msec wall, size_t *ret_n);

#endif
