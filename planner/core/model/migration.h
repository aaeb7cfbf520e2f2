/* migration.h - the ways in which a VM can be migrated, and which of them go together. Pure.
 *
 * One table says what is refused and why; planner, agents and people are held to the same one. It
 * is stricter than libvirt 9 and QEMU 7.2 where these accept what breaks later. */
#ifndef SKEIN_PLANNER_CORE_MODEL_MIGRATION_H
#define SKEIN_PLANNER_CORE_MODEL_MIGRATION_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "planner/core/model/inventory.h"
#include "proto/base/err.h"

#define MIGRATE_MODES(X)                                                                           \
    X(PRECOPY, "precopy")                                                                          \
    X(POSTCOPY, "postcopy") /* pre-copy first, switched when it does not converge */               \
    X(POSTCOPY_AFTER_PRECOPY, "postcopy-after-precopy") /* switched after the first round */       \
    X(OFFLINE, "offline") /* a shut-off VM: no memory is transferred */                            \
    X(STORAGE, "storage") /* the VM stays, one of its disks goes to another pool of its host */    \
    X(PREPARE, "prepare") /* the VM stays, and the destination gets kept copies of its disks */

enum migrate_mode {

#define X(name, text) MIGRATE_##name,
    MIGRATE_MODES(X)
#undef X
        MIGRATE_MODE_COUNT
};

#define MIGRATE_STORAGES(X)                                                                        \
    X(NONE, "none")               /* all disks are on storage that both hosts see */               \
    X(ALL, "all")                 /* local disks are copied whole */                               \
    X(INCREMENTAL, "incremental") /* ... only the top layer: the backing file is there already */

enum migrate_storage {

#define X(name, text) MIGRATE_STORAGE_##name,
    MIGRATE_STORAGES(X)
#undef X
        MIGRATE_STORAGE_COUNT
};

const char *migrate_mode_name(enum migrate_mode mode);
const char *migrate_storage_name(enum migrate_storage storage);
bool migrate_mode_find(const char *name, enum migrate_mode *ret);
bool migrate_storage_find(const char *name, enum migrate_storage *ret);
bool migrate_is_postcopy(enum migrate_mode mode); /* it may be switched to post-copy */

#define MIGRATION_PAUSE_MAX_MS 2000000 /* QEMU allows no longer one (MAX_MIGRATE_DOWNTIME) */
#define MIGRATION_DEADLINE_MAX_S (7 * 86400)
#define MIGRATION_ZSTD_LEVEL_MAX 20 /* QEMU's upper limit */
/* The maximum number of concurrent migrations in a drain if no limit is configured. */
#define MIGRATION_CONCURRENT_MAX 8
/* How many of a drain's concurrent migrations may send data from one host at once. The remaining
 * slots let the next migrations be prepared while the link is still busy. */
#define MIGRATION_COPYING(concurrent) ((concurrent) > 4 ? (concurrent) / 2 : ((concurrent) + 1) / 2)
/* Upper bound on the time from a permit to the start of the data transfer, even on busy hosts. */
#define MIGRATION_PREPARATION_MS 3000
/* The time for the connection, the TLS handshake and the device state on ordinary hosts. Forecasts
 * assume it until migrations have been measured. */
#define MIGRATION_SETUP_MS 800
/* Skein chooses one parallel connection for this much bandwidth, up to the maximum. */
#define MIGRATION_MIB_S_PER_CONNECTION 600
#define MIGRATION_CONNECTIONS_MAX 8
#define MIGRATION_DISKS_SIZE 128
#define MIGRATION_POOL_SIZE 128
#define MIGRATION_ANSWERS_SIZE 256

/* How one VM is to be migrated. */
struct migration_choice {
    enum migrate_mode mode;
    enum migrate_storage storage;
    bool auto_converge;
    bool xbzrle;                      /* pages sent again are sent as differences */
    uint32_t parallel;                /* connections (multifd); 0, 1: one ordinary */
    bool plain;                       /* without TLS: only where an admin has excepted the VM */
    bool rdma;                        /* the memory is sent over RDMA, which requires `plain` */
    uint32_t bandwidth_mib_s;         /* at most; 0: not said */
    uint32_t downtime_ms;             /* the guest stands still so long at most; 0: not said */
    uint32_t deadline_s;              /* so long after it began it has ended; 0: not said */
    char disks[MIGRATION_DISKS_SIZE]; /* "vda,vdb": copy these; "": all that are local */
    char pool[MIGRATION_POOL_SIZE];   /* STORAGE: where the one disk goes */
    /* Where the guest accepts TCP connections, separated by blanks (proto/base/endpoint.h): tried
     * before and after. Beside what the VM's own metadata says. */
    char answers[MIGRATION_ANSWERS_SIZE];
    inventory_set accepted; /* the items whose loss the requester accepts: "accept_loss" */
    /* The hosts are in different sites. The source keeps its disk files, and the bandwidth limit
     * applies to all disks together. Only the planner sets this. */
    bool between_sites;
    uint32_t link_mbps; /* the budget of the link between the sites; 0: none. Set by the planner. */
    uint32_t zstd_level; /* compresses the memory on each multifd connection; 0: no zstd */
    /* If the step has more migrations than the default limits allow (a "rolling" step), the planner
     * sets how many of them may run concurrently. 0 in any other step. */
    uint32_t concurrent;
};

/* The table's rows and columns. */
#define MIGRATION_FEATURES(X)                                                                      \
    X(PRECOPY, "pre-copy")                                                                         \
    X(POSTCOPY, "post-copy")                                                                       \
    X(POSTCOPY_AFTER_PRECOPY, "post-copy after pre-copy")                                          \
    X(OFFLINE, "offline")                                                                          \
    X(STORAGE, "storage alone")                                                                    \
    X(PREPARE, "preparing a copy")                                                                 \
    X(AUTO_CONVERGE, "auto-converge")                                                              \
    X(XBZRLE, "xbzrle")                                                                            \
    X(PARALLEL, "parallel connections (multifd)")                                                  \
    X(ZSTD, "zstd")                                                                                \
    X(RDMA, "RDMA")                                                                                \
    X(STORAGE_ALL, "storage copy")                                                                 \
    X(STORAGE_INCREMENTAL, "incremental storage copy")

enum migration_feature {

#define X(name, text) MIGRATION_##name,
    MIGRATION_FEATURES(X)
#undef X
        MIGRATION_FEATURE_COUNT
};

/* NULL where the two go together; else why not, in a few words. Symmetric. */
const char *migration_conflict(enum migration_feature a, enum migration_feature b);
/* 0, or ERR_UNSUPPORTED naming the first two that do not go together; ERR_INVALID: disks are named
 * and none is copied, or they are not named as disks are; storage alone wants one disk and a pool,
 * and has no deadline. */
int migration_check(const struct migration_choice *c, struct err *err);
enum inventory_mode migration_inventory_mode(const struct migration_choice *c);

/* Returns true if the migration copies the local files of a shut-off VM, byte for byte. */
bool migration_is_verbatim_copy(const struct migration_choice *c);
bool migration_uses_multifd(const struct migration_choice *c); /* zstd always requires multifd */
/* The rate by which the migration can exceed the bandwidth limit that QEMU is given. */
uint32_t migration_multifd_excess_mib_s(const struct migration_choice *c);
/* Returns false if that excess alone could use up the source's limit (0: none), when as many such
 * migrations send as their step or the source's limit of `outflow` migrations allows. */
bool migration_can_keep_limit(const struct migration_choice *c, int64_t limit_mib_s,
                              int64_t outflow);
/* Adds one to answers. ERR_INVALID: it is no address with a port; ERR_LIMIT. */
int migration_add_answer(struct migration_choice *c, const char *endpoint, struct err *err);

/* Parses and validates an action's parameters: mode, tls, auto_converge, compression, parallel,
 * bandwidth_mib_s, downtime_ms, deadline_s, copy_storage, disks, pool, answers, accept_loss,
 * zstd_level, concurrent, rdma. Absent ones keep their value in *ret. `place` prefixes errors. */
int migration_read(const json_t *parameters, const char *place, struct migration_choice *ret,
                   struct err *err);
/* Does a migration done like this keep to what was asked for? It may take less bandwidth, a shorter
 * pause and less time. */
bool migration_keeps_to(const struct migration_choice *c, const struct migration_choice *asked);
/* Adds to an action's parameters what is chosen beside mode, tls, auto_converge, parallel and the
 * two limits. */
void migration_write(const struct migration_choice *c, json_t *parameters);
/* The parameters of a request to move in this way; a limit of 0 is left to the planner. */
json_t *migration_request(const struct migration_choice *c);

/* The capability string of a host that accepts small read-only files with a disk copy. */
#define MIGRATION_ACCEPTS_FILES "accepts:files"

/* Returns true for QEMU 9.1 and later, which allocates the holes of a copied raw image unless the
 * disk has discard='unmap' (QEMU commit d05ae948). `version` is like "9.1.0", or NULL. */
bool migration_qemu_allocates_sparse_holes(const char *version);

/* Returns why this way needs a full mirror of a running VM's disks, or NULL. */
const char *migration_find_difference_obstacle(const struct migration_choice *how);

#endif
