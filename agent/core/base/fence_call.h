/* fence_call.h - the arguments and results of HV_FENCE, a fencer's job. */
#ifndef SKEIN_AGENT_CORE_BASE_FENCE_CALL_H
#define SKEIN_AGENT_CORE_BASE_FENCE_CALL_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/units.h"

#define FENCE_ID_SIZE 17      /* 16 hexadecimal digits */
#define FENCE_ADDRESS_SIZE 64 /* "[2001:db8::7]:22" */
#define FENCE_ADDRESSES_MAX 2 /* mesh and migration */
#define FENCE_GUESTS_MAX 8
#define FENCE_LEASE_SIZE 256
/* Instead of an ID in FENCE_OP_STATUS: the host's BMC, even if it may not fence. */
#define FENCE_DEVICE_BMC "bmc"

enum fence_op {
    FENCE_OP_LIST,   /* read the configured devices -> devices */
    FENCE_OP_STATUS, /* -> on */
    FENCE_OP_OFF,
    FENCE_OP_ON,
    FENCE_OP_PROBE, /* does the host's libvirt or one of its VMs respond? -> alive */
    FENCE_OP_LEASE, /* acquire and release a sanlock lease; ERR_CONFLICT: it is held */
};

/* The host is the job's move.to. */
struct fence_call {
    enum fence_op op;
    char device[FENCE_ID_SIZE]; /* STATUS, OFF, ON */
    char lease[FENCE_LEASE_SIZE];
    /* PROBE */
    msec timeout;
    char addresses[FENCE_ADDRESSES_MAX][FENCE_ADDRESS_SIZE]; /* none: resolve the host's name */
    char guests[FENCE_GUESTS_MAX][FENCE_ADDRESS_SIZE];
    size_t n_addresses, n_guests;
};

struct Skein__FenceReport;

struct fence_result {
    bool on;
    bool libvirt;                       /* the sign of life is a response from libvirt */
    char alive[128];                    /* the sign of life, as a clause; "": there is none */
    struct Skein__FenceReport *devices; /* owned */
};

#endif
