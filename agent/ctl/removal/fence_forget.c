#include "agent/ctl/removal/fence_forget.h"

#include "agent/ctl/power/bmc_jobs.h"
#include "agent/setup/fence_devices.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static bool is_stored_elsewhere(const json_t *stored, const char *host, const char *id,
                                const char *leaving)
{
    JSON_EACH_MEMBER (holder, files, stored) {
        const json_t *devices = json_object_get(json_object_get(files, host), "devices");
        if (strcmp(holder, leaving) != 0 && json_object_get(devices, id) != NULL)
            return true;
    }
    return false;
}

int fence_forget_check_copies(const json_t *stored, const json_t *members, const char *leaving,
                              struct err *err)
{
    JSON_EACH_MEMBER (host, file, json_object_get(stored, leaving)) {
        if (strcmp(host, leaving) == 0 || json_object_get(members, host) == NULL)
            continue;
        if (text_at(file, "error") != NULL)
            return err_set(err, ERR_CONFLICT,
                           "%s may have the only copy of a fence device of %s (%s); correct or "
                           "delete that file, or use --force",
                           leaving, host, text_at(file, "error"));
        JSON_EACH_MEMBER (id, name, json_at(file, "devices"))
            if (!is_stored_elsewhere(stored, host, id, leaving))
                return err_set(err, ERR_CONFLICT,
                               "no running host but %s stores the device %s, which fences or wakes "
                               "%s; add it to another host with skein bmc add or skein fence add "
                               "--on HOST, or use --force to delete it",
                               leaving, json_string_value(name), host);
    }
    return 0;
}

json_t *fence_forget_plan(const json_t *stored, const char *leaving)
{
    json_t *jobs = json_object();
    JSON_EACH_MEMBER (holder, files, stored) {
        /* Every holder gets this job, so that one that cannot list its devices fails visibly. */
        json_t *job = json_put_object(jobs, holder);
        json_put_object(job, leaving);
        if (strcmp(holder, leaving) != 0)
            continue;
        JSON_EACH_MEMBER (host, file, files)
            json_put_object(job, host);
    }
    return jobs;
}

static json_t *list_devices(const struct bmc_session *s)
{
    _cleanup_json_ json_t *jobs = json_object();
    JSON_EACH_MEMBER (holder, records, s->stored)
        json_put_object(jobs, holder);
    return bmc_session_run(s, "devices", jobs);
}

int fence_forget_check(const struct cli *cli, const char *leaving, struct err *err)
{
    _cleanup_(bmc_session_close) struct bmc_session s = {.cli = cli,
                                                         .place.directory = FENCE_DIRECTORY};
    if (bmc_session_open(&s, &(struct err){0}) < 0)
        return 0;
    _cleanup_json_ json_t *stored = list_devices(&s);
    return fence_forget_check_copies(stored, s.hosts, leaving, err);
}

static void report(const json_t *results, const char *leaving)
{
    size_t n_deleted = 0;
    JSON_EACH_MEMBER (holder, files, results)
        JSON_EACH_MEMBER (host, result, files) {
            n_deleted += json_path_is_true(result, "deleted");
            if (text_at(result, "error") != NULL)
                fprintf(stderr,
                        "warning: %s may keep passwords in %s/%s" FENCE_FILE_SUFFIX ": %s\n",
                        holder, FENCE_DIRECTORY, host, text_at(result, "error"));
        }
    if (n_deleted > 0)
        printf("deleted %zu file%s with fence devices of %s, or stored on it\n", n_deleted,
               n_deleted == 1 ? "" : "s", leaving);
    if (json_object_get(results, leaving) == NULL)
        fprintf(stderr,
                "note: if %s stores the passwords of fence devices, delete %s on it, or change "
                "them\n",
                leaving, FENCE_DIRECTORY);
}

void fence_forget_host(const struct cli *cli, const char *leaving)
{
    _cleanup_(bmc_session_close) struct bmc_session s = {.cli = cli,
                                                         .place.directory = FENCE_DIRECTORY};
    struct err err;
    if (bmc_session_open(&s, &err) < 0) {
        fprintf(stderr, "warning: no fence devices were deleted: %s\n", err.msg);
        return;
    }
    _cleanup_json_ json_t *stored = list_devices(&s);
    _cleanup_json_ json_t *jobs = fence_forget_plan(stored, leaving);
    _cleanup_json_ json_t *results = bmc_session_run(&s, "forget", jobs);
    report(results, leaving);
}
