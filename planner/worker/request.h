/* request.h - what the parent hands to the worker: one sealed memory file, and the clock page. */
#ifndef SKEIN_PLANNER_WORKER_REQUEST_H
#define SKEIN_PLANNER_WORKER_REQUEST_H

#include <stdint.h>

#include "planner/worker/sandbox/sandbox.h"
#include "planner/worker/worker.h"

/* Where the stem finds its only file, and each worker those that the stem was sent for it. */
enum {
    WORKER_FD_CONTROL = 3,
    WORKER_FD_REPLY,
    WORKER_FD_REQUEST,
    WORKER_FD_CLOCK,
};

/* A simulation replaces its worker after this time, because a process has a limit of CPU time. */
#define WORKER_REUSE_MS 60000

#define WORKER_MAGIC 0x31776e6965c7e1ULL

enum request_text {
    TEXT_SNAPSHOT,
    TEXT_POLICY,
    TEXT_POLICY_NAME,
    TEXT_PARAMS,
    TEXT_TEST,
    TEXT_TEST_NAME,
    TEXT_MOVES,
    TEXT_EXPLAIN_VM,
    TEXT_EXPLAIN_HOST,
    N_TEXTS
};

#define TEXT_ABSENT UINT64_MAX

/* At the request file's start; after it the texts, one behind the other, each with a NUL. Both ends
 * are the same program, so that a plain struct will do. */
struct request_header {
    uint64_t magic;
    uint64_t len[N_TEXTS]; /* without the NUL; TEXT_ABSENT: none */
    uint64_t seed;
    int64_t effort;
    int64_t at;
    int32_t task;
    uint8_t has_seed, has_at, power, is_simulated;
    struct worker_limits limits;
};

/* The answer is a uint64_t of its length, then that many bytes of JSON.
 * In a simulation, further requests follow on the reply's socket, each after its length likewise.
 */

/* Parent's side: is this answer well-formed? Fills *ret, or says what the worker reported. */
int reply_parse(const char *text, size_t len, enum worker_task task, struct worker_result *ret,
                struct err *err);

#endif
