/* judge.h - may this VM go from that host to this one? By the planner's own rules
 * (planner/core/constraints/fit.h), for those who look at a single pair: doctor, pre-check and the
 * destination. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_JUDGE_H
#define SKEIN_AGENT_CORE_MODEL_JUDGE_H

#include <stdbool.h>

#include "planner/core/model/inventory.h"
#include "planner/core/model/site_map.h"
#include "proto/base/err.h"
#include "proto/skein.pb-c.h"

struct judge_pair {
    const Skein__VmDetail *vm;
    const Skein__HostCapability *from; /* what the host has that it leaves; NULL: not known */
    const Skein__HostCapability *to;
    const char *to_name;
    bool copy_storage;
    bool offline;               /* only its definition goes */
    inventory_set accepted;     /* refusals that these accepted losses lift are not reported */
    const struct site_map *map; /* may be NULL */
    const char *on_demand;      /* the setting network.on_demand, or NULL */
};

/* One thing that the other host lacks; all text is borrowed for the call. */
typedef void (*judge_found)(void *arg, const char *code, const char *message, const char *remedy);

/* Tells of each. ERR_INVALID: what the hosts say cannot be understood. */
int judge_pair(const struct judge_pair *pair, judge_found found, void *arg, struct err *err);

#define JUDGE_RDMA_OFFER "module:rdma_ucm" /* a host offers this while the module is loaded */

/* Fails with NO_RDMA if the host cannot use RDMA. address is the destination's migration address,
 * or NULL if it is not to be checked. */
int judge_rdma(const char *name, const Skein__HostCapability *host, const char *address,
               struct err *err);

#endif
