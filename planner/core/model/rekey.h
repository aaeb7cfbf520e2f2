/* rekey.h - keeps migrations away from the TLS key update that crashes QEMU. Pure.
 *
 * GnuTLS replaces a TLS 1.3 key after 2^24 records. This corrupts the session if another thread is
 * reading from it, as QEMU's return path does on the main migration connection. QEMU writes a page
 * and its header as two records, so the update comes after 32 GiB, including resent pages.
 *
 * Parallel (multifd) connections are not affected, because each has one thread and one direction.
 * Neither are disk copies, whose NBD connections are served by coroutines of one thread, unless
 * several I/O threads write synchronously (agent/io/libvirt/migration/move.c).
 *
 * The planner, the command line, the leader and both hosts of a migration use these rules. */
#ifndef SKEIN_PLANNER_CORE_MODEL_REKEY_H
#define SKEIN_PLANNER_CORE_MODEL_REKEY_H

#include "planner/core/model/migration.h"

#define REKEY_RECORDS (UINT64_C(1) << 24)
#define REKEY_RECORDS_PER_MIB UINT64_C(512)
/* The source ends a migration at this many records (24 GiB). The remaining 8 GiB take one
 * connection several seconds, which covers the polling interval and a restart of the agent. */
#define REKEY_RECORD_BUDGET (REKEY_RECORDS / 4 * 3)

/* Completes messages such as "db1 uses 4 connections, because ...". */
#define REKEY_REASON "one TLS connection can crash QEMU after 32 GiB"

struct rekey_vm {
    int64_t memory_mib;
    int64_t forecast_mib; /* the predicted transfer without disks; 0 if there is no prediction */
    const char *machine;  /* the machine type, or NULL if it is unknown */
    const char *qemu;     /* the version of the VM's process, or NULL if it is unknown */
};

enum rekey_risk {
    REKEY_NONE,   /* no memory is sent on an affected connection */
    REKEY_REMOTE, /* the VM is forced to converge, and would have to be sent 128 times */
    REKEY_NEAR,   /* the migration is safe only if its source counts the records */
    REKEY_LIKELY  /* the migration cannot be expected to finish within the budget */
};

/* zstd does not lower the risk, because a source falls back to one connection if zstd fails. */
enum rekey_risk rekey_assess(const struct migration_choice *how, const struct rekey_vm *vm);

/* Returns true if the settings work only on one connection: post-copy, xbzrle or "parallel=1". */
bool rekey_needs_one_connection(const struct migration_choice *how);

/* Returns the number of parallel connections, 2 to 8, that suits the VM and the bandwidth limit. */
uint32_t rekey_count_connections(const struct migration_choice *how, const struct rekey_vm *vm);

/* Changes the migration to pre-copy on parallel connections. TLS and all limits stay. */
void rekey_use_connections(struct migration_choice *how, uint32_t connections);

/* Chooses parallel connections, unless one connection is safe and has an advantage. `is_watched` is
 * false if the source does not count records. Returns true if *how has changed. */
bool rekey_avoid(struct migration_choice *how, const struct rekey_vm *vm, bool is_watched);

/* Returns an upper bound on the records of one connection that has sent `bytes`, including `pages`
 * uncompressed pages that are not zero. */
uint64_t rekey_count_records(uint64_t bytes, uint64_t pages, uint64_t page_bytes);

#endif
