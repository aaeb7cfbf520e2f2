/* agent_leftovers.c - POST /v1/leftovers/release: this host verifies a user's command, and deletes
 * one kept source disk or kept copy. libvirt/storage/leftovers_release.c decides whether that is
 * safe. */

#include "agent/core/api/api.h"
#include "agent/core/orders/command_schema.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/effects/jobs.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/http/json.h"
#include "proto/base/clock.h"

#define JOB (UINT64_C(1) << 61) /* no other job of this agent has this ID */
#define OBSERVATIONS_MAX 5 /* a slow scan of the pools must not hold the answer back for long */

static void record(struct agent *a, const char *event, const struct err *err)
{
    const struct leftover_release *r = &a->release.command;
    agent_record(a, event, "{s:s, s:s, s:s, s:s, s:s, s:s, s:s*}", "person", r->person, "command",
                 r->digest, "path", r->path, "uuid", r->uuid, "runs_on", r->runs_on, "reason",
                 err != NULL ? err->msg : r->reason, "code",
                 err != NULL ? err_name(err->code) : NULL);
}

static int start(struct agent *a, const Skein__ApiCall *call, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    struct leftover_release r;
    struct file_record file;
    const struct node_conf *conf = a->node_conf;
    if (command_open_request(conf->trust, conf->cluster_uuid, call->body.data, call->body.len,
                             clock_wall(), &c, err) < 0 ||
        leftover_release_read(&c, conf->host, &r, err) < 0)
        return -(int)err->code;
    if (!node_knows_host(a->node, r.runs_on))
        return err_set(err, ERR_NOT_FOUND, "%s does not know the host %s", conf->host, r.runs_on);
    /* skein-hostd, if used, checks the record itself. A kept copy has none. */
    bool needs_record = !hostd_is_connected() && !kept_copies_has_path(r.path);
    if (needs_record && !file_record_get(r.path, &file))
        return err_set(err, ERR_NOT_FOUND, "%s has no leftover file %s; try: skein leftovers",
                       conf->host, r.path);
    if (a->release.token != 0)
        return err_set(err, ERR_UNAVAILABLE, "%s is deleting another file; try again shortly",
                       conf->host);
    struct hv_job job = {.id = JOB, .kind = HV_DISK_TIDY, .move.released = r.since};
    memcpy(job.move.uuid, r.uuid, sizeof job.move.uuid);
    if (strcmp(r.runs_on, conf->host) != 0)
        memcpy(job.move.to, r.runs_on, sizeof job.move.to);
    memcpy(job.move.left, r.path, sizeof job.move.left);
    memcpy(job.move.released_by, r.person, sizeof job.move.released_by);
    hv_job_attach_signed_command(&job, &call->body, clock_wall());
    a->release.command = r;
    record(a, "leftover.released", NULL);
    jobs_submit(a->jobs, &job);
    return 0;
}

bool agent_leftovers_call(struct agent *a, uint64_t token, const Skein__ApiCall *call)
{
    struct err err;
    if (strcmp(call->method, "POST") != 0 || strcmp(call->path, LEFTOVER_RELEASE_PATH) != 0)
        return false;
    if (start(a, call, &err) < 0)
        http_json_err(a->http, token, &err, api_status_of_command(&err));
    else
        a->release.token = token;
    return true;
}

bool agent_leftovers_result(struct agent *a, const struct hv_result *result)
{
    if (result->job != JOB)
        return false;
    uint64_t token = a->release.token;
    a->release.token = 0;
    if (a->stopping)
        return true;
    if (result->err.code == ERR_TIMEOUT) { /* the call continues, and may still delete the file */
        struct err err;
        err_set(&err, ERR_UNKNOWN, "outcome unknown: %s; check later with: skein leftovers",
                result->err.msg);
        record(a, "leftover.unknown", &err);
        http_json_err(a->http, token, &err, api_status_of(err.code));
        return true;
    }
    if (result->err.code != ERR_OK) {
        record(a, "leftover.failed", &result->err);
        http_json_err(a->http, token, &result->err, api_status_of(result->err.code));
        return true;
    }
    record(a, "leftover.deleted", NULL);
    /* The answer waits until the leader's list no longer has the file. */
    a->release.token = token;
    a->release.observations_left = OBSERVATIONS_MAX;
    agent_step(a, &(struct event){.kind = EVENT_CHANGED});
    return true;
}

static bool lists_file(const Skein__HostDetail *detail, const char *path)
{
    const Skein__HostCapability *cap = detail != NULL ? detail->capability : NULL;
    if (cap == NULL)
        return false;
    return FIND_POINTER_BY_TEXT(cap->kept_copies, cap->n_kept_copies, path, path) != NULL ||
           FIND_POINTER_BY_TEXT(cap->leftovers, cap->n_leftovers, path, path) != NULL;
}

void agent_leftovers_observed(struct agent *a, const struct hv_result *result)
{
    const char *path = a->release.command.path;
    if (a->release.observations_left == 0 || a->stopping)
        return;
    a->release.observations_left--;
    if (a->release.observations_left > 0 && lists_file(result->detail, path)) {
        agent_step(a, &(struct event){.kind = EVENT_CHANGED});
        return;
    }
    uint64_t token = a->release.token;
    a->release.token = 0;
    a->release.observations_left = 0;
    http_json_answer(
        a->http, token, 200,
        json_pack("{s:s, s:s, s:b}", "host", a->config->host, "path", path, "deleted", true));
}
