#include "agent/ctl/removal/bmc_forget.h"

#include "agent/ctl/power/bmc_jobs.h"
#include "agent/setup/fence_devices.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static bool is_stored_elsewhere(const json_t *stored, const char *host, const char *leaving)
{
    JSON_EACH_MEMBER (holder, records, stored) {
        const json_t *copy = json_object_get(records, host);
        if (strcmp(holder, leaving) != 0 && copy != NULL && text_at(copy, "error") == NULL)
            return true;
    }
    return false;
}

static bool is_unnecessary(const json_t *stored, const char *holder, const char *host,
                           const char *leaving)
{
    if (strcmp(host, leaving) == 0)
        return true;
    return strcmp(holder, leaving) == 0 && is_stored_elsewhere(stored, host, leaving);
}

json_t *bmc_forget_plan(const json_t *stored, const char *leaving)
{
    json_t *jobs = json_object();
    JSON_EACH_MEMBER (holder, records, stored)
        JSON_EACH_MEMBER (host, record, records)
            if (is_unnecessary(stored, holder, host, leaving))
                json_put_object(json_put_object(jobs, holder), host);
    return jobs;
}

static void report(const json_t *stored, const json_t *results, const char *leaving)
{
    size_t n_deleted = 0;
    JSON_EACH_MEMBER (holder, records, stored)
        JSON_EACH_MEMBER (host, record, records) {
            const json_t *result = json_object_get(json_object_get(results, holder), host);
            if (result != NULL && text_at(result, "error") == NULL)
                n_deleted++;
            else if (result != NULL || strcmp(holder, leaving) == 0)
                fprintf(stderr, "warning: %s keeps the BMC password of %s in %s: %s\n", holder,
                        host, FENCE_DIRECTORY, text_or(result, "error", "it is the only copy"));
        }
    if (n_deleted > 0)
        printf("deleted %zu BMC record%s of %s, or stored on it\n", n_deleted,
               n_deleted == 1 ? "" : "s", leaving);
}

void bmc_forget_host(const struct cli *cli, const char *leaving)
{
    _cleanup_(bmc_session_close) struct bmc_session s = {.cli = cli,
                                                         .place.directory = FENCE_DIRECTORY};
    struct err err;
    if (bmc_session_open(&s, &err) < 0) {
        fprintf(stderr, "warning: no BMC records were deleted: %s\n", err.msg);
        return;
    }
    _cleanup_json_ json_t *jobs = bmc_forget_plan(s.stored, leaving);
    _cleanup_json_ json_t *results = bmc_session_run(&s, "remove", jobs);
    report(s.stored, results, leaving);
    if (json_object_get(s.stored, leaving) == NULL)
        fprintf(stderr, "note: if %s stores BMC passwords, delete %s on it, or change them\n",
                leaving, FENCE_DIRECTORY);
}
