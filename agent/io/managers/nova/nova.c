#include "agent/io/managers/nova/nova.h"

#include <inttypes.h>
#include <unistd.h>

#include "agent/io/managers/facts.h"
#include "agent/io/managers/nova/look.h"
#include "agent/io/managers/nova/migration.h"
#include "agent/io/managers/nova/server.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "proto/json_read.h"

struct nova {
    struct manager_driver driver;
    struct nova_session *session;
    struct nova_look look;
};

static int talk(struct manager_driver *m, struct nova_talk *ret, struct err *err)
{
    return nova_talk_begin(((struct nova *)m)->session, ret, err);
}

/* The UUID goes into paths. */
static int talk_of(struct manager_driver *m, const struct manager_move *move, struct nova_talk *ret,
                   struct err *err)
{
    if (!uuid_is_valid(move->uuid))
        return err_set(err, ERR_INVALID,
                       "Nova identifies servers by UUID, but the VM has no valid UUID");
    return talk(m, ret, err);
}

static int get_records(struct nova_talk *t, const struct manager_move *move, json_t **ret,
                       struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/os-migrations?instance_uuid=%s%s", move->uuid,
                                            t->version >= NOVA_PAGED_MIGRATIONS ? "&limit=50" : "");
    return nova_get_member(t, path, "migrations", ret, err);
}

static int get_server(struct nova_talk *t, const struct manager_move *move, json_t **ret,
                      struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/servers/%s", move->uuid);
    _cleanup_json_ json_t *server = NULL;
    int rc = nova_get_member(t, path, "server", &server, err);
    if (rc < 0)
        return rc;
    if (nova_server_is_unknown(server)) /* and its migrations are left out of their list */
        return err_set(err, ERR_UNAVAILABLE, "the server's Nova cell is not responding");
    *ret = TAKE_PTR(server);
    return 0;
}

static char *path_of(const struct manager_move *move, const json_t *record, const char *rest)
{
    return xasprintf("/servers/%s/migrations/%" PRId64 "%s", move->uuid,
                     json_integer_at_path(record, "id"), rest);
}

static int look(struct manager_driver *m, Skein__ManagerFacts **ret, struct err *err)
{
    struct nova_talk t;
    int rc = talk(m, &t, err);
    return rc < 0 ? rc : nova_look(&((struct nova *)m)->look, &t, ret, err);
}

static int prepare(struct manager_driver *m, const struct manager_move *move,
                   char ret_mark[MANAGER_TEXT_MAX], struct err *err)
{
    _cleanup_json_ json_t *server = NULL, *records = NULL;
    struct nova_talk t;
    if (talk_of(m, move, &t, err) < 0 || get_records(&t, move, &records, err) < 0 ||
        get_server(&t, move, &server, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *refusal = nova_server_refusal(server);
    if (refusal != NULL)
        return err_set(err, ERR_INCOMPATIBLE, "%s", refusal);
    if (nova_server_busy(server) != NULL)
        return err_set(err, ERR_CONFLICT, "Nova is busy with the server: %s",
                       nova_server_busy(server));
    if (!json_path_equals(server, SERVER_HOST, move->from))
        return err_set(err, ERR_CONFLICT, "Nova reports the server on \"%s\", not on %s",
                       json_string_by_key(server, SERVER_HOST), move->from);
    nova_migration_mark(records, t.user, ret_mark);
    return 0;
}

/* Never with `force`, which up to 2.67 would pass the scheduler by. */
static int begin(struct manager_driver *m, const struct manager_move *move, struct err *err)
{
    struct nova_talk t;
    int rc = talk_of(m, move, &t, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *path = xasprintf("/servers/%s/action", move->uuid);
    return nova_send(
        &t, "POST", path,
        json_pack("{s:{s:s, s:s}}", "os-migrateLive", "host", move->to, "block_migration", "auto"),
        err);
}

/* These two add to what is known already: where Nova does not tell, the rest still holds. */

static void add_bytes(struct nova_talk *t, const struct manager_move *move, const json_t *record,
                      struct manager_progress *progress)
{
    _cleanup_(freep) char *path = path_of(move, record, "");
    _cleanup_json_ json_t *running = NULL;
    struct err err;
    if (nova_get_member(t, path, "migration", &running, &err) == 0)
        nova_migration_bytes(running, progress);
}

static void add_reason(struct nova_talk *t, const struct manager_move *move, const json_t *record,
                       struct manager_progress *progress)
{
    _cleanup_(freep) char *all = xasprintf("/servers/%s/os-instance-actions", move->uuid);
    _cleanup_json_ json_t *actions = NULL, *action = NULL;
    struct err err;
    if (nova_get_member(t, all, "instanceActions", &actions, &err) < 0 ||
        nova_migration_find_abort(actions, record, move, progress))
        return;
    const char *request = nova_migration_request(actions, move);
    if (strncmp(request, "req-", 4) != 0 || !uuid_is_valid(request + 4))
        return;
    _cleanup_(freep) char *one = xasprintf("%s/%s", all, request);
    if (nova_get_member(t, one, "instanceAction", &action, &err) == 0)
        nova_migration_explain(action, record, t->date, progress);
}

static int follow(struct manager_driver *m, const struct manager_move *move,
                  struct manager_progress *ret, struct err *err)
{
    _cleanup_json_ json_t *server = NULL, *records = NULL;
    struct nova_talk t;
    if (talk_of(m, move, &t, err) < 0 || get_records(&t, move, &records, err) < 0)
        return -(int)err->code;
    const json_t *record = nova_migration_find(records, move);
    msec now = t.date;
    if (!nova_migration_is_lively(record, now) && get_server(&t, move, &server, err) < 0 &&
        err->code != ERR_NOT_FOUND)
        return -(int)err->code;
    *ret = nova_migration_progress(records, server, move, now);
    if (ret->phase == SKEIN__CARRY_PHASE__CARRY_RUNS &&
        json_path_equals(record, "status", "running"))
        add_bytes(&t, move, record, ret);
    if (ret->phase == SKEIN__CARRY_PHASE__CARRY_FAILED && !ret->cancelled && server != NULL)
        add_reason(&t, move, record, ret);
    return 0;
}

static int intervene(struct manager_driver *m, const struct manager_move *move, bool force,
                     struct err *err)
{
    _cleanup_json_ json_t *records = NULL;
    struct nova_talk t;
    if (talk_of(m, move, &t, err) < 0 || get_records(&t, move, &records, err) < 0)
        return -(int)err->code;
    const json_t *record = nova_migration_find(records, move);
    bool early = (json_path_equals(record, "status", "queued") && t.newest >= NOVA_ABORT_QUEUED) ||
                 (json_path_equals(record, "status", "preparing") && t.version >= NOVA_ABORT_EARLY);
    if (!json_path_equals(record, "status", "running") && (force || !early))
        return err_set(err, ERR_CONFLICT, "Nova cannot %s a migration that is %.20s",
                       force ? "force-complete" : "abort",
                       record != NULL ? json_string_by_key(record, "status") : "not recorded");
    _cleanup_(freep) char *path = path_of(move, record, force ? "/action" : "");
    return force ? nova_send(&t, "POST", path, json_pack("{s:n}", "force_complete"), err)
                 : nova_send(&t, "DELETE", path, NULL, err);
}

static int abort_move(struct manager_driver *m, const struct manager_move *move, struct err *err)
{
    return intervene(m, move, false, err);
}

static int force_move(struct manager_driver *m, const struct manager_move *move, struct err *err)
{
    return intervene(m, move, true, err);
}

/* reason NULL: enables it. */
static int set_service(struct nova_talk *t, const json_t *service, const char *reason,
                       struct err *err)
{
    if (t->version < NOVA_SERVICE_UUIDS)
        return nova_send(t, "PUT",
                         reason != NULL ? "/os-services/disable-log-reason" : "/os-services/enable",
                         json_pack("{s:s, s:s, s:s*}", "host", json_string_by_key(service, "host"),
                                   "binary", "nova-compute", "disabled_reason", reason),
                         err);
    if (!uuid_is_valid(json_string_by_key(service, "id")))
        return err_set(err, ERR_UNAVAILABLE,
                       "Nova did not report the ID of the compute service on %s",
                       json_string_by_key(service, "host"));
    _cleanup_(freep) char *path = xasprintf("/os-services/%s", json_string_by_key(service, "id"));
    return nova_send(t, "PUT", path,
                     json_pack("{s:s, s:s*}", "status", reason != NULL ? "disabled" : "enabled",
                               "disabled_reason", reason),
                     err);
}

static int close_host(struct manager_driver *m, const char *host, const char *reason,
                      struct err *err)
{
    _cleanup_json_ json_t *services = NULL;
    struct nova_talk t;
    if (talk(m, &t, err) < 0 || nova_get_member(&t, NOVA_SERVICES, "services", &services, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *marked = facts_text(NOVA_MARK "%s", reason); /* 255: Nova's limit, too */
    JSON_EACH (service, services) {
        if (!json_path_equals(service, "host", host))
            continue;
        bool ours = nova_service_is_ours(service);
        if (reason[0] == '\0')
            return ours ? set_service(&t, service, NULL, err) : 0;
        if (ours ? json_path_equals(service, "disabled_reason", marked)
                 : json_path_equals(service, "status", "disabled"))
            return 0;
        return set_service(&t, service, marked, err);
    }
    return err_set(err, ERR_NOT_FOUND, "Nova has no compute service on %s", host);
}

int nova_open(const struct manager_conf *conf, const struct nova_outside *outside,
              struct manager_driver **ret, struct err *err)
{
    struct nova_session *session;
    int rc = nova_session_new(conf, outside, &session, err);
    if (rc < 0)
        return rc;
    struct nova *nova = xmalloc(sizeof *nova);
    *nova = (struct nova){.driver.ops = &manager_nova_ops, .session = session};
    *ret = &nova->driver;
    return 0;
}

static int open_driver(const struct manager_conf *conf, struct manager_driver **ret,
                       struct err *err)
{
    return nova_open(conf, &(struct nova_outside){rest_call, clock_since_power, clock_wall, sleep},
                     ret, err);
}

static void close_driver(struct manager_driver *m)
{
    struct nova *nova = (struct nova *)m;
    nova_look_done(&nova->look);
    nova_session_free(nova->session);
    free(nova);
}

const struct manager_ops manager_nova_ops = {
    .open = open_driver,
    .close = close_driver,
    .look = look,
    .prepare = prepare,
    .begin = begin,
    .follow = follow,
    .abort = abort_move,
    .force = force_move,
    .close_host = close_host,
};
