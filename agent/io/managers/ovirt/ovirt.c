/* A move's mark is the engine's ID of the destination host. */
#include "agent/io/managers/ovirt/ovirt.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/managers/facts.h"
#include "agent/io/managers/ovirt/inventory.h"
#include "agent/io/managers/ovirt/migration.h"
#include "proto/base/clock.h"

#define PAGE 250             /* VMs of about 10 kB each */
#define VMS_MAX 100000       /* ends the listing if an engine ignores the page number */
#define EVENTS_MAX 100       /* the engine returns the newest first */
#define GROUPS_EVERY_MS 8000 /* around a migration, the inventory is read every two seconds */
#define EVENT_DELAY_S 2      /* the engine logs a failure after it has updated the VM's status */

struct ovirt {
    struct manager_driver driver;
    struct ovirt_io io;
    struct ovirt_session *session;
    json_t *groups, *labels; /* cached by look() until groups_due */
    msec groups_due;
};

static struct ovirt_operation start_operation(struct manager_driver *m)
{
    const struct ovirt *o = (struct ovirt *)m;
    return (struct ovirt_operation){o->session, o->io.now()};
}

/* Lists /COLLECTION/ID/CHILDREN. The ID comes from the engine, so it is checked first. */
static int list_children(const struct ovirt_operation *op, const char *collection, const char *id,
                         const char *children, const char *item, json_t **ret, struct err *err)
{
    if (!uuid_is_valid(id))
        return err_set(err, ERR_UNAVAILABLE, "the oVirt engine returned an invalid ID in its %s",
                       collection);
    _cleanup_(freep) char *path = xasprintf("/%s/%s/%s", collection, id, children);
    return ovirt_list(op, path, item, ret, err);
}

/* ---- the inventory ---- */

static int read_vms(const struct ovirt_operation *op, json_t *vms, struct err *err)
{
    for (int number = 1; number <= VMS_MAX / PAGE; number++) {
        _cleanup_(freep) char *path =
            xasprintf("/vms?max=%d&search=sortby%%20name%%20asc%%20page%%20%d", PAGE, number);
        _cleanup_json_ json_t *page = NULL;
        int rc = ovirt_list(op, path, "vm", &page, err);
        if (rc < 0)
            return rc;
        ovirt_inventory_add_vms(vms, page);
        if (json_array_size(page) < PAGE)
            return 0;
    }
    return err_set(err, ERR_LIMIT, "the oVirt engine lists more than %d VMs", VMS_MAX);
}

static int read_groups(const struct ovirt_operation *op, const json_t *hosts, json_t *groups,
                       struct err *err)
{
    JSON_EACH (host, hosts) {
        const char *cluster = text_of(host, "cluster.id");
        _cleanup_json_ json_t *list = NULL;
        if (json_find_object_by_string(hosts, "cluster.id", cluster) !=
            host) /* the cluster was read before */
            continue;
        int rc =
            list_children(op, "clusters", cluster, "affinitygroups", "affinity_group", &list, err);
        if (rc < 0)
            return rc;
        json_array_extend(groups, list);
    }
    return 0;
}

static bool is_label_used(const json_t *label, const json_t *groups)
{
    const char *id = text_of(label, "id");
    JSON_EACH (group, groups)
        if (json_find_object_by_string(json_at(group, "vm_labels.affinity_label"), "id", id) !=
                NULL ||
            json_find_object_by_string(json_at(group, "host_labels.affinity_label"), "id", id) !=
                NULL)
            return true;
    return ovirt_flag(label, "has_implicit_affinity_group");
}

static int read_label_members(const struct ovirt_operation *op, json_t *label, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *hosts = NULL;
    const char *id = text_of(label, "id");
    if (list_children(op, "affinitylabels", id, "vms", "vm", &vms, err) < 0 ||
        list_children(op, "affinitylabels", id, "hosts", "host", &hosts, err) < 0)
        return -(int)err->code;
    json_object_set_new(label, "vms", json_pack("{s:O}", "vm", vms));
    json_object_set_new(label, "hosts", json_pack("{s:O}", "host", hosts));
    return 0;
}

static int refresh_groups(struct ovirt *o, const struct ovirt_operation *op, const json_t *hosts,
                          struct err *err)
{
    if (o->groups != NULL && op->began < o->groups_due)
        return 0;
    _cleanup_json_ json_t *groups = json_array(), *labels = NULL;
    if (read_groups(op, hosts, groups, err) < 0 ||
        ovirt_list(op, "/affinitylabels", "affinity_label", &labels, err) < 0)
        return -(int)err->code;
    JSON_EACH (label, labels)
        if (is_label_used(label, groups) && read_label_members(op, label, err) < 0)
            return -(int)err->code;
    json_decref(o->groups);
    json_decref(o->labels);
    o->groups = TAKE_PTR(groups);
    o->labels = TAKE_PTR(labels);
    o->groups_due = op->began + GROUPS_EVERY_MS;
    return 0;
}

static int look(struct manager_driver *m, Skein__ManagerFacts **ret, struct err *err)
{
    struct ovirt *o = (struct ovirt *)m;
    const struct ovirt_operation op = start_operation(m);
    _cleanup_json_ json_t *hosts = NULL, *vms = json_object();
    if (ovirt_list(&op, "/hosts", "host", &hosts, err) < 0 || read_vms(&op, vms, err) < 0 ||
        refresh_groups(o, &op, hosts, err) < 0)
        return -(int)err->code;
    *ret = ovirt_inventory_facts(&(struct ovirt_inventory){hosts, vms, o->groups, o->labels});
    return 0;
}

/* ---- one migration ---- */

/* The UUID and the key become parts of URLs. */
static int check_move(const struct manager_move *move, struct err *err)
{
    if (!uuid_is_valid(move->uuid) || move->key[0] == '\0' ||
        move->key[strspn(move->key, "0123456789abcdef")] != '\0')
        return err_set(err, ERR_INVALID, "the VM's UUID or the permit ID is not valid for oVirt");
    return 0;
}

/* *ret stays NULL if the VM does not exist. Call this after another request has succeeded, because
 * an engine that is starting also returns 404. */
static int find_vm(const struct ovirt_operation *op, const char *uuid, json_t **ret,
                   struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/vms/%s", uuid);
    int rc = ovirt_get(op, path, ret, err);
    if (rc == 0 && !json_path_equals(*ret, "id", uuid))
        return err_set(err, ERR_UNAVAILABLE, "the oVirt engine did not return VM %s", uuid);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

/* NULL, with err set, if the engine has no such host. */
static const json_t *find_host(const json_t *hosts, const char *name, struct err *err)
{
    const json_t *host = json_find_object_by_string(hosts, "name", name);
    if (uuid_is_valid(text_of(host, "id")))
        return host;
    err_set(err, ERR_INCOMPATIBLE, "oVirt has no host %s", name);
    return NULL;
}

static int prepare(struct manager_driver *m, const struct manager_move *move,
                   char ret_mark[MANAGER_TEXT_MAX], struct err *err)
{
    const struct ovirt_operation op = start_operation(m);
    _cleanup_json_ json_t *hosts = NULL, *vm = NULL;
    if (check_move(move, err) < 0 || ovirt_list(&op, "/hosts", "host", &hosts, err) < 0 ||
        find_vm(&op, move->uuid, &vm, err) < 0)
        return -(int)err->code;
    const json_t *from = find_host(hosts, move->from, err), *to = find_host(hosts, move->to, err);
    if (from == NULL || to == NULL)
        return -(int)err->code;
    if (vm == NULL)
        return err_set(err, ERR_INCOMPATIBLE, "the VM no longer exists in oVirt");
    const char *refusal = ovirt_vm_refusal(vm), *busy = ovirt_vm_busy(vm);
    if (refusal != NULL)
        return err_set(err, ERR_INCOMPATIBLE, "%s", refusal);
    if (!json_path_equals(to, "cluster.id", text_of(from, "cluster.id")))
        return err_set(err, ERR_INCOMPATIBLE, "hosts %s and %s are in different oVirt clusters",
                       move->from, move->to);
    if (busy != NULL)
        return err_set(err, ERR_CONFLICT, "the VM's status in oVirt is %s", busy);
    if (!json_path_equals(vm, "host.id", text_of(from, "id")))
        return err_set(err, ERR_CONFLICT, "oVirt does not list the VM on host %s", move->from);
    if (!json_path_equals(to, "status", "up"))
        return err_set(err, ERR_CONFLICT, "the status of host %s in oVirt is %s", move->to,
                       text_of(to, "status"));
    snprintf(ret_mark, MANAGER_TEXT_MAX, "%s", text_of(to, "id"));
    return 0;
}

/* If the request names a host, the engine does not try another host after a failure. */
static int begin(struct manager_driver *m, const struct manager_move *move, struct err *err)
{
    const struct ovirt_operation op = start_operation(m);
    int rc = check_move(move, err);
    if (rc < 0)
        return rc;
    if (!uuid_is_valid(move->mark))
        return err_set(err, ERR_INVALID, "oVirt's ID of host %s is not known", move->to);
    _cleanup_(freep) char *path = xasprintf("/vms/%s/migrate", move->uuid);
    return ovirt_post(&op, path, json_pack("{s:{s:s}}", "host", "id", move->mark), move->key, err);
}

static int read_events(const struct ovirt_operation *op, const struct manager_move *move,
                       struct ovirt_migration *ret, struct err *err)
{
    _cleanup_json_ json_t *own = NULL, *later = NULL;
    _cleanup_(freep) char *own_path =
        xasprintf("/events?max=%d&search=correlation_id%%3D%s", EVENTS_MAX, move->key);
    *ret = (struct ovirt_migration){0};
    if (check_move(move, err) < 0 || ovirt_list(op, own_path, "event", &own, err) < 0)
        return -(int)err->code;
    ovirt_migration_read_own(ret, move, own);
    if (!ovirt_migration_is_open(ret))
        return 0;
    _cleanup_(freep) char *later_path =
        xasprintf("/events?max=%d&search=_event_vm_id%%3D%s", EVENTS_MAX, move->uuid);
    int rc = ovirt_list(op, later_path, "event", &later, err);
    if (rc < 0)
        return rc;
    ovirt_migration_read_later(ret, move, later);
    return 0;
}

static int follow(struct manager_driver *m, const struct manager_move *move,
                  struct manager_progress *ret, struct err *err)
{
    const struct ovirt_operation op = start_operation(m);
    _cleanup_json_ json_t *vm = NULL, *statistics = NULL;
    struct ovirt_migration migration;
    struct err ignored;
    if (read_events(&op, move, &migration, err) < 0 || find_vm(&op, move->uuid, &vm, err) < 0)
        return -(int)err->code;
    struct manager_progress progress = ovirt_migration_progress(&migration, move, vm);
    if (progress.phase == SKEIN__CARRY_PHASE__CARRY_FAILED && !progress.cancelled &&
        ovirt_migration_is_open(&migration)) {
        ((struct ovirt *)m)->io.sleep(EVENT_DELAY_S);
        if (read_events(&op, move, &migration, err) < 0)
            return -(int)err->code;
        progress = ovirt_migration_progress(&migration, move, vm);
    }
    if (progress.phase == SKEIN__CARRY_PHASE__CARRY_RUNS &&
        list_children(&op, "vms", move->uuid, "statistics", "statistic", &statistics, &ignored) ==
            0)
        ovirt_migration_add_sizes(vm, statistics, &progress);
    *ret = progress;
    return 0;
}

/* The engine cancels whichever migration of the VM is running, so the events must show that the
 * latest migration is this one. */
static int abort_move(struct manager_driver *m, const struct manager_move *move, struct err *err)
{
    const struct ovirt_operation op = start_operation(m);
    struct ovirt_migration migration;
    int rc = read_events(&op, move, &migration, err);
    if (rc < 0 || !ovirt_migration_is_open(&migration) || migration.cancelled)
        return rc;
    _cleanup_(freep) char *path = xasprintf("/vms/%s/cancelmigration", move->uuid);
    return ovirt_post(&op, path, json_object(), NULL, err);
}

/* ---- maintenance mode ---- */

static int host_action(const struct ovirt_operation *op, const json_t *host, const char *name,
                       json_t *action, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/hosts/%s/%s", text_of(host, "id"), name);
    return ovirt_post(op, path, action, NULL, err);
}

static bool is_out_of_service(const char *reason)
{
    return starts_with(reason, "maintenance") || strcmp(reason, "standby") == 0;
}

/* oVirt cannot cordon a host. Its maintenance mode also migrates the host's VMs, without a plan or
 * an approval, so Skein requests that mode only for an empty host that goes out of service. */
static int close_host(struct manager_driver *m, const char *name, const char *reason,
                      struct err *err)
{
    const struct ovirt_operation op = start_operation(m);
    _cleanup_json_ json_t *hosts = NULL;
    if (reason[0] != '\0' && !is_out_of_service(reason))
        return MANAGER_CLOSE_DEFERRED;
    int rc = ovirt_list(&op, "/hosts", "host", &hosts, err);
    if (rc < 0)
        return rc;
    const json_t *host = find_host(hosts, name, err);
    if (host == NULL)
        return -(int)err->code;
    if (reason[0] == '\0')
        return ovirt_host_is_ours(host) ? host_action(&op, host, "activate", json_object(), err)
                                        : 0;
    if (!json_path_equals(host, "status", "up"))
        return 0;
    if (json_at(host, "summary.total") == NULL || ovirt_number(host, "summary.total") > 0)
        return MANAGER_CLOSE_DEFERRED;
    _cleanup_(freep) char *marked = facts_text(OVIRT_REASON_PREFIX "%s", reason);
    return host_action(&op, host, "deactivate", json_pack("{s:s}", "reason", marked), err);
}

int ovirt_open(const struct manager_conf *conf, const struct ovirt_io *io,
               struct manager_driver **ret, struct err *err)
{
    struct ovirt_session *session = NULL;
    int rc = ovirt_session_new(conf, io, &session, err);
    if (rc < 0)
        return rc;
    struct ovirt *o = xmalloc(sizeof *o);
    *o = (struct ovirt){.driver.ops = &manager_ovirt_ops, .io = *io, .session = session};
    *ret = &o->driver;
    return 0;
}

static int open_driver(const struct manager_conf *conf, struct manager_driver **ret,
                       struct err *err)
{
    return ovirt_open(conf, &(struct ovirt_io){rest_call, clock_mono, sleep}, ret, err);
}

static void close_driver(struct manager_driver *m)
{
    struct ovirt *o = (struct ovirt *)m;
    ovirt_session_free(o->session);
    json_decref(o->groups);
    json_decref(o->labels);
    free(o);
}

const struct manager_ops manager_ovirt_ops = {
    .open = open_driver,
    .close = close_driver,
    .look = look,
    .prepare = prepare,
    .begin = begin,
    .follow = follow,
    .abort = abort_move,
    .close_host = close_host,
};
