/* manager_call.h - what the core asks of another manager (OpenStack Nova, KubeVirt), and what it
 * answers: plain copied structs. Who carries it out: agent/io/managers/driver.h. */
#ifndef SKEIN_AGENT_CORE_BASE_MANAGER_CALL_H
#define SKEIN_AGENT_CORE_BASE_MANAGER_CALL_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/hash.h"
#include "proto/base/units.h"
#include "proto/skein.pb-c.h"

#define MANAGER_TEXT_MAX 256 /* with its end: of names, marks and reasons */

/* One attempt to move a VM. All of it is journaled before the manager is asked. */
struct manager_move {
    char uuid[UUID_SIZE];
    char from[MANAGER_TEXT_MAX], to[MANAGER_TEXT_MAX]; /* by the manager's names */
    char key[33];                /* 32 hex digits that no other attempt has: its permit's id */
    char mark[MANAGER_TEXT_MAX]; /* what prepare() gave; "" before */
    msec since;                  /* wall: when it was journaled; 0 before */
};

enum manager_verb {
    MANAGER_LOOK,    /* -> facts */
    MANAGER_PREPARE, /* -> the mark, as carried.text */
    MANAGER_BEGIN,
    MANAGER_FOLLOW, /* -> carried */
    MANAGER_ABORT,
    MANAGER_FORCE,
    MANAGER_CLOSE, /* -> carried.phase is WAITS if the driver deferred it */
};

struct manager_call {
    enum manager_verb verb;
    struct manager_move move;                              /* from PREPARE to FORCE */
    char host[MANAGER_TEXT_MAX], reason[MANAGER_TEXT_MAX]; /* CLOSE */
};

struct manager_progress {
    Skein__CarryPhase phase;
    bool cancelled;              /* FAILED: because somebody aborted it */
    char text[MANAGER_TEXT_MAX]; /* FAILED: why; else the manager's word for the phase */
    uint64_t total_mib, remaining_mib, transferred_mib; /* 0: not known */
};

#endif
