/* restart_verdicts.h - what allow, prefer and limits say about the restart of VMs. Inside the
 * worker only. The leader's own search decides, and only takes these verdicts into account. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_RESTART_VERDICTS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_RESTART_VERDICTS_H

#include <jansson.h>

#include "planner/worker/evaluate/task.h"
#include "proto/base/err.h"

/* Only for a policy's tests. */
struct restart_test {
    struct sandbox_coverage *coverage;
    json_t *errors; /* receives {policy: message} */
};

/* Plans the restart of the VMs with these UUIDs, under the policies of the snapshot. *ret is
 * {"pairs": [{"uuid", "wanted": HOST, "unwanted": {HOST: objections}}]}. Each VM is judged after
 * the VMs before it have started on their wanted hosts. If capacity is short, running VMs
 * get verdicts too, and those that should make room have a wanted host. test may be NULL. */
int restart_verdicts_run(const struct worker_request *req, const json_t *uuids,
                         const struct restart_test *test, json_t **ret, struct err *err);

#endif
