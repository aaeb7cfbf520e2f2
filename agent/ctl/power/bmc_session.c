/* bmc_session.c - runs the jobs of bmc_jobs.h on the cluster's hosts, over SSH. */
#include <unistd.h>

#include "agent/ctl/common/context.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/power/bmc_jobs.h"
#include "agent/ctl/setup/fleet.h"
#include "agent/ctl/show/text.h"
#include "agent/setup/fence_devices.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* A holder that cannot run its job fails for each of the job's hosts. Returns NULL if there are
 * none. */
static json_t *read_result(const char *holder, const json_t *job, struct ssh_task *task)
{
    json_t *result = task->status == 0 ? json_loads(or_empty(task->out), 0, NULL) : NULL;
    struct err err;
    if (result != NULL)
        return result;
    if (task->status == 2) /* the usage error of a version without skein bmc */
        err_set(&err, ERR_UNSUPPORTED, "upgrade Skein on %s", holder);
    else
        err_set(&err, ERR_IO, "%s", ssh_complaint(task));
    if (json_object_size(job) == 0) {
        fprintf(stderr, "warning: skipping %s: %s\n", holder, err.msg);
        return NULL;
    }
    result = json_object();
    JSON_EACH_MEMBER (host, bmc, job)
        json_object_set_new(result, host, json_pack("{s:s}", "error", err.msg));
    return result;
}

static void run_remotely(const struct bmc_session *s, const char *operation, const json_t *jobs,
                         json_t *results)
{
    size_t n = json_object_size(jobs), i = 0;
    _cleanup_(inventory_done) struct inventory holders = {
        .hosts = xcalloc(n + 1, sizeof *holders.hosts), .n = n};
    _cleanup_(freep) struct ssh_task *tasks = xcalloc(n + 1, sizeof *tasks);
    char **inputs = xcalloc(n + 1, sizeof *inputs);
    JSON_EACH_MEMBER (holder, job, jobs) {
        holders.hosts[i].name = xstrdup(holder);
        inputs[i] = json_dumps(job, JSON_COMPACT);
        tasks[i] = (struct ssh_task){
            .host = &holders.hosts[i], .input = inputs[i], .len = strlen(inputs[i])};
        i++;
    }
    if (s->cli->context != NULL)
        fleet_fill_ssh_settings(context_text(s->cli->context, "identity_directory"), &holders);
    ssh_all(&s->ssh, SHELL("skein bmc job --directory %s %s", s->place.directory, operation), tasks,
            n);
    i = 0;
    JSON_EACH_MEMBER (holder, job, jobs) {
        json_object_set_new(results, holder, read_result(holder, job, &tasks[i]));
        ssh_task_done(&tasks[i++]);
    }
    texts_free(inputs, n);
}

json_t *bmc_session_run(const struct bmc_session *s, const char *operation, const json_t *jobs)
{
    json_t *results = json_object();
    if (s->place.local)
        json_object_set_new(results, BMC_LOCAL_HOLDER,
                            bmc_job_run_here(s->place.directory, operation,
                                             json_object_get(jobs, BMC_LOCAL_HOLDER)));
    else
        run_remotely(s, operation, jobs, results);
    text_tidy_json(&results);
    return results;
}

int bmc_session_open(struct bmc_session *s, struct err *err)
{
    _cleanup_json_ json_t *response = NULL, *jobs = json_object();
    if (s->place.local && geteuid() != 0 && strcmp(s->place.directory, FENCE_DIRECTORY) == 0)
        return err_set(err, ERR_DENIED, "only root can read %s; use sudo", s->place.directory);
    if (!s->place.local &&
        (cli_get(s->cli, "/v1/hosts", &response, err) < 0 || ssh_open(&s->ssh, err) < 0))
        return -(int)err->code;
    s->hosts = json_object();
    JSON_EACH (host, json_at(response, "hosts")) {
        const char *name = text_of(host, "name");
        if (!fence_name_is_valid(name)) /* it becomes an argument of ssh */
            continue;
        json_object_set(s->hosts, name, host);
        if (json_path_equals(host, "state", "standby") ||
            json_path_equals(host, "state", "offline"))
            fprintf(stderr, "note: skipping the records on %s, whose state is %s\n", name,
                    text_of(host, "state"));
        else
            json_put_object(jobs, name);
    }
    s->stored = bmc_session_run(s, "list", jobs);
    if (json_object_size(s->stored) == 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "cannot log in to any host; this command needs SSH as root or with sudo, "
                       "like skein setup");
    return 0;
}

json_t *bmc_session_fetch_machines(const struct bmc_session *s)
{
    _cleanup_json_ json_t *response = fetch_optional(s->cli, "/v1/bmcs");
    json_t *machines = json_object();
    JSON_EACH (row, json_at(response, "bmcs"))
        json_object_set(machines, text_of(row, "host"), json_at(row, "machine"));
    return machines;
}

void bmc_session_close(struct bmc_session *s)
{
    ssh_close(&s->ssh);
    json_decref(s->hosts);
    json_decref(s->stored);
}
