#include "agent/sim/answer.h"

#include <stdio.h>

#include "proto/base/texts.h"
#include "proto/codec.h"

static void set_error(Skein__SimReply *reply, const struct err *err)
{
    if (err == NULL || err->code == ERR_OK)
        return;
    reply->code = xstrdup(err_name(err->code));
    reply->cause = err->cause[0] != '\0' ? xstrdup(err->cause) : NULL;
    reply->message = xstrdup(err->msg);
}

Skein__SimReply *answer_empty(uint64_t id, const struct err *err)
{
    Skein__SimReply *reply = codec_new_message(&skein__sim_reply__descriptor);
    CODEC_SET(reply, id, id);
    set_error(reply, err);
    return reply;
}

Skein__SimReply *answer_moved(uint64_t id, const struct world_event *event)
{
    Skein__SimReply *reply = answer_empty(id, &event->err);
    Skein__SimStats *s = codec_new_message(&skein__sim_stats__descriptor);
    CODEC_SET(s, downtime_ms, event->stats.downtime_ms);
    CODEC_SET(s, transferred_mib, event->stats.transferred_mib);
    CODEC_SET(s, elapsed_ms, event->stats.elapsed_ms);
    reply->kind_case = SKEIN__SIM_REPLY__KIND_STATS;
    reply->stats = s;
    return reply;
}

/* ---- what comes in ---- */

static int read_uuid(const char *uuid, struct err *err)
{
    if (uuid != NULL && uuid_is_valid(uuid))
        return 0;
    return err_set(err, ERR_INVALID, "\"%.64s\" is not a valid VM UUID", or_empty(uuid));
}

static int read_move(const Skein__SimMove *from, struct hv_move *ret, struct err *err)
{
    int rc = read_uuid(from->uuid, err);
    if (rc < 0)
        return rc;
    *ret = (struct hv_move){.persistent = from->persistent,
                            .recover = from->recover,
                            .bandwidth_mib_s = from->bandwidth_mib_s,
                            .how = {.downtime_ms = from->downtime_ms,
                                    .auto_converge = from->auto_converge,
                                    .xbzrle = from->xbzrle,
                                    .parallel = from->parallel}};
    if ((from->mode != NULL && !migrate_mode_find(from->mode, &ret->how.mode)) ||
        (from->copy_storage != NULL &&
         !migrate_storage_find(from->copy_storage, &ret->how.storage)))
        return err_set(err, ERR_UNSUPPORTED, "the simulator does not know this migration mode");
    snprintf(ret->uuid, sizeof ret->uuid, "%s", from->uuid);
    snprintf(ret->vm, sizeof ret->vm, "%s", or_empty(from->vm));
    snprintf(ret->to, sizeof ret->to, "%s", or_empty(from->to));
    snprintf(ret->how.disks, sizeof ret->how.disks, "%s", or_empty(from->disk));
    snprintf(ret->how.pool, sizeof ret->how.pool, "%s", or_empty(from->pool));
    snprintf(ret->copy, sizeof ret->copy, "%s", or_empty(from->copy));
    snprintf(ret->left, sizeof ret->left, "%s", or_empty(from->left));
    snprintf(ret->map.networks, sizeof ret->map.networks, "%s", or_empty(from->map_networks));
    snprintf(ret->map.pools, sizeof ret->map.pools, "%s", or_empty(from->map_pools));
    return 0;
}

/* ---- what goes out ---- */

static void set_seen(Skein__SimReply *reply, const struct hv_seen *seen)
{
    Skein__SimSeen *s = codec_new_message(&skein__sim_seen__descriptor);
    CODEC_SET(s, present, seen->present);
    CODEC_SET(s, state, seen->state);
    CODEC_SET(s, persistent, seen->persistent);
    CODEC_SET(s, job, seen->job);
    s->has_job_ms = seen->job_ms > 0;
    s->job_ms = (uint64_t)seen->job_ms;
    s->reason = xstrdup(seen->reason);
    reply->kind_case = SKEIN__SIM_REPLY__KIND_SEEN;
    reply->seen = s;
}

static void set_progress(Skein__SimReply *reply, const struct hv_progress *p)
{
    Skein__SimProgress *s = codec_new_message(&skein__sim_progress__descriptor);
    CODEC_SET(s, postcopy, p->postcopy);
    CODEC_SET(s, running, p->running);
    CODEC_SET(s, total_mib, p->total_mib);
    CODEC_SET(s, remaining_mib, p->remaining_mib);
    CODEC_SET(s, transferred_mib, p->transferred_mib);
    CODEC_SET(s, elapsed_ms, p->elapsed_ms);
    CODEC_SET(s, dirty_milli_mib_s, p->dirty_milli_mib_s);
    CODEC_SET(s, bandwidth_milli_mib_s, p->bandwidth_milli_mib_s);
    CODEC_SET(s, iteration, p->iteration);
    CODEC_SET(s, throttle_percent, p->throttle_percent);
    reply->kind_case = SKEIN__SIM_REPLY__KIND_PROGRESS;
    reply->progress = s;
}

/* ---- of a host that answers ---- */

static int admit(struct world *w, size_t host, const Skein__SimAdmit *request, struct err *err)
{
    struct hv_move move;
    if (request->move == NULL || request->vm == NULL)
        return err_set(err, ERR_INVALID, "the admission request lacks the VM or the migration");
    int rc = read_move(request->move, &move, err);
    return rc < 0 ? rc : world_admit(w, host, &move, request->vm, err);
}

static int disk(struct world *w, size_t host, const Skein__SimDiskRequest *request,
                Skein__SimReply *reply, struct err *err)
{
    struct hv_move move;
    struct hv_disk seen;
    if (request->move == NULL)
        return err_set(err, ERR_INVALID, "the request does not specify a disk");
    int rc = read_move(request->move, &move, err);
    if (rc == 0)
        rc = world_disk(w, host, HV_DISK_LOOK + (enum hv_kind)request->verb, &move, &seen, err);
    if (rc < 0 || request->verb != SKEIN__SIM_DISK_VERB__DISK_LOOK)
        return rc;
    reply->kind_case = SKEIN__SIM_REPLY__KIND_DISK;
    reply->disk = codec_new_message(&skein__sim_disk__descriptor);
    CODEC_SET(reply->disk, running, seen.running);
    CODEC_SET(reply->disk, place, seen.place);
    CODEC_SET(reply->disk, total_mib, seen.total_mib);
    CODEC_SET(reply->disk, done_mib, seen.done_mib);
    reply->disk->path = xstrdup(seen.path);
    return 0;
}

static int start(struct world *w, size_t host, const Skein__SimStart *request, bool describe_only,
                 Skein__SimReply *reply, struct err *err)
{
    _cleanup_(freep) char *definition =
        request->has_definition && request->definition.len > 0
            ? xasprintf("%.*s", (int)request->definition.len, request->definition.data)
            : NULL;
    int rc = read_uuid(request->uuid, err);
    if (rc < 0)
        return rc;
    if (!describe_only)
        return world_start(w, host, request->uuid, definition, err);
    if ((rc = world_describe(w, host, request->uuid, definition, &reply->vm, err)) == 0)
        reply->kind_case = SKEIN__SIM_REPLY__KIND_VM;
    return rc;
}

/* These requests contain only a VM's UUID, so the same union member is used to read all of them. */
static const Skein__SimRequest__KindCase uuid_requests[] = {
    SKEIN__SIM_REQUEST__KIND_LOOK,
    SKEIN__SIM_REQUEST__KIND_PROGRESS,
    SKEIN__SIM_REQUEST__KIND_ABORT,
    SKEIN__SIM_REQUEST__KIND_POSTCOPY,
    SKEIN__SIM_REQUEST__KIND_SHUTDOWN,
    SKEIN__SIM_REQUEST__KIND_SUSPEND,
    SKEIN__SIM_REQUEST__KIND_FORGET,
    SKEIN__SIM_REQUEST__KIND_TIDY,
    SKEIN__SIM_REQUEST__KIND_SHUTDOWN_FOR_POLICY};

static int ask_host(struct world *w, size_t host, const Skein__SimRequest *r,
                    Skein__SimReply *reply, uint64_t *ret_migration, struct err *err)
{
    struct hv_move move;
    struct hv_seen seen;
    struct hv_progress progress;
    int rc;
    if (ARRAY_CONTAINS(uuid_requests, ARRAY_SIZE(uuid_requests), r->kind_case) &&
        (rc = read_uuid(r->look, err)) < 0)
        return rc;
    switch (r->kind_case) {
    case SKEIN__SIM_REQUEST__KIND_WATCH:
        return 0;
    case SKEIN__SIM_REQUEST__KIND_OBSERVE:
        reply->kind_case = SKEIN__SIM_REPLY__KIND_DETAIL;
        reply->detail = world_observe(w, host);
        return 0;
    case SKEIN__SIM_REQUEST__KIND_LOOK:
        world_look(w, host, r->look, &seen);
        set_seen(reply, &seen);
        return 0;
    case SKEIN__SIM_REQUEST__KIND_PRECHECK:
        rc = read_move(r->precheck, &move, err);
        return rc < 0 ? rc : world_precheck(w, host, &move, err);
    case SKEIN__SIM_REQUEST__KIND_ADMIT:
        return admit(w, host, r->admit, err);
    case SKEIN__SIM_REQUEST__KIND_MIGRATE:
        rc = read_move(r->migrate, &move, err);
        return rc < 0 ? rc : world_migrate(w, host, &move, ret_migration, err);
    case SKEIN__SIM_REQUEST__KIND_PROGRESS:
        if ((rc = world_progress(w, host, r->progress, &progress, err)) == 0)
            set_progress(reply, &progress);
        return rc;
    case SKEIN__SIM_REQUEST__KIND_ABORT:
        return world_abort(w, host, r->abort, err);
    case SKEIN__SIM_REQUEST__KIND_POSTCOPY:
        return world_postcopy(w, host, r->postcopy, err);
    case SKEIN__SIM_REQUEST__KIND_SHUTDOWN:
        return world_stop(w, host, r->shutdown, "shut down", err);
    case SKEIN__SIM_REQUEST__KIND_SHUTDOWN_FOR_POLICY:
        return world_stop_for_policy(w, host, r->shutdown_for_policy, err);
    case SKEIN__SIM_REQUEST__KIND_SUSPEND:
        return world_stop(w, host, r->suspend, "saved", err);
    case SKEIN__SIM_REQUEST__KIND_DESCRIBE:
        return start(w, host, r->describe, true, reply, err);
    case SKEIN__SIM_REQUEST__KIND_START:
        return start(w, host, r->start, false, reply, err);
    case SKEIN__SIM_REQUEST__KIND_FORGET:
        return world_forget(w, host, r->forget, err);
    case SKEIN__SIM_REQUEST__KIND_DISK:
        return disk(w, host, r->disk, reply, err);
    case SKEIN__SIM_REQUEST__KIND_TIDY:
        return world_tidy(w, host, r->tidy, err);
    case SKEIN__SIM_REQUEST__KIND_INJECT:
    case SKEIN__SIM_REQUEST__KIND_STATUS:
    case SKEIN__SIM_REQUEST__KIND_SPEED: /* the server's */
    case SKEIN__SIM_REQUEST__KIND__NOT_SET:
    case _SKEIN__SIM_REQUEST__KIND__CASE_IS_INT_SIZE:
        break;
    }
    return err_set(err, ERR_UNSUPPORTED, "the simulator does not know this request");
}

static enum answer answer_host(struct world *w, const Skein__SimRequest *r, Skein__SimReply *reply,
                               uint64_t *ret_migration, struct err *err)
{
    size_t host;
    if (world_find_host(w, or_empty(r->host), &host, err) < 0)
        return ANSWER_NOW;
    switch (world_answers(w, host)) {
    case WORLD_SILENT:
        return ANSWER_HELD;
    case WORLD_REFUSES:
        err_set(err, ERR_UNAVAILABLE, "%s is switched off", r->host);
        return ANSWER_NOW;
    case WORLD_ANSWERS:
        break;
    }
    int rc = ask_host(w, host, r, reply, ret_migration, err);
    return rc == 0 && r->kind_case == SKEIN__SIM_REQUEST__KIND_MIGRATE ? ANSWER_MOVED : ANSWER_NOW;
}

enum answer answer_request(struct world *w, const Skein__SimRequest *r, Skein__SimReply **ret,
                           uint64_t *ret_migration)
{
    struct err err = {0};
    enum answer answer = ANSWER_NOW;
    Skein__SimReply *reply = answer_empty(r->id, NULL);
    if (r->kind_case == SKEIN__SIM_REQUEST__KIND_INJECT) {
        world_inject(w, r->inject, &err);
    } else if (r->kind_case == SKEIN__SIM_REQUEST__KIND_STATUS) {
        reply->kind_case = SKEIN__SIM_REPLY__KIND_STATUS;
        reply->status = world_status(w);
    } else {
        answer = answer_host(w, r, reply, ret_migration, &err);
    }
    if (answer != ANSWER_NOW) {
        skein__sim_reply__free_unpacked(reply, NULL);
        return answer;
    }
    set_error(reply, &err);
    *ret = reply;
    return ANSWER_NOW;
}
