#include "agent/io/libvirt/migration/edits.h"

#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/host/unapplied_edits.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

#define BEFORE "before"
#define EDITED "edited"
#define OWN "own"

/* An edit that is not transferred within this time is reported. A transfer takes only seconds. */
#define UNCLAIMED_MS (5 * 60000)

/* Keeps the cleanup from deleting a new migration's record. Never held during a libvirt call. */
static pthread_mutex_t record_lock = PTHREAD_MUTEX_INITIALIZER;

/* ---- the record ---- */

static char *record_path(const struct libvirt *lv, const char *uuid, const char *kind)
{
    return xasprintf("%s/edits/%s.%s", lv->state_dir, uuid, kind);
}

/* Reads one of the VM's saved definitions. Returns NULL if there is no such file. */
static char *record_read(const struct libvirt *lv, const char *uuid, const char *kind)
{
    char *text = NULL;
    if (lv->state_dir == NULL)
        return NULL;
    _cleanup_(freep) char *path = record_path(lv, uuid, kind);
    file_read(path, LIBVIRT_XML_MAX, &text, NULL, NULL);
    return text;
}

/* Saves one of the VM's definitions. Only root can read the file, as it may contain passwords. */
static int record_write(const struct libvirt *lv, const char *uuid, const char *kind,
                        const char *text, struct err *err)
{
    _cleanup_(freep) char *directory = xasprintf("%s/edits", lv->state_dir);
    _cleanup_(freep) char *path = record_path(lv, uuid, kind);
    if (file_make_directory(directory, 0700, err) < 0)
        return -(int)err->code;
    return file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

static void record_remove(const struct libvirt *lv, const char *uuid, const char *kind)
{
    _cleanup_(freep) char *path = record_path(lv, uuid, kind);
    unlink(path);
}

static void remove_records(const struct libvirt *lv, const char *uuid)
{
    record_remove(lv, uuid, EDITED);
    record_remove(lv, uuid, OWN);
    record_remove(lv, uuid, BEFORE);
}

static char *read_edit(const struct libvirt *lv, const char *uuid)
{
    _cleanup_(freep) char *edited = record_read(lv, uuid, EDITED);
    _cleanup_(freep) char *own = edited != NULL ? record_read(lv, uuid, OWN) : NULL;
    return own != NULL && strcmp(own, edited) == 0 ? NULL : TAKE_PTR(edited);
}

bool edits_vm_has_pending_xml_edit(const struct libvirt *lv, const char *uuid)
{
    _cleanup_(freep) char *edited = read_edit(lv, uuid);
    return edited != NULL;
}

/* ---- during the migration ---- */

/* Returns the persistent definition in the form that a migration sends, or NULL. libvirt returns
 * the live definition of a VM that has just been undefined, so the order of the calls matters. */
static char *read_definition(virDomainPtr dom)
{
    _cleanup_(freep) char *text = virDomainGetXMLDesc(
        dom, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_MIGRATABLE | VIR_DOMAIN_XML_SECURE);
    if (text == NULL || virDomainIsPersistent(dom) != 1)
        return NULL;
    return TAKE_PTR(text);
}

static int report(const struct libvirt *lv, const char *uuid, const char *vm, const char *why,
                  struct err *err)
{
    _cleanup_(freep) char *before = record_read(lv, uuid, BEFORE);
    _cleanup_(freep) char *edited = read_edit(lv, uuid);
    const struct unapplied_edit edit = {
        .uuid = uuid, .vm = vm, .why = why, .before = or_empty(before), .edited = edited};
    return edited != NULL ? unapplied_edits_store(lv->state_dir, &edit, err) : 0;
}

int edits_record_xml_before_migration(struct libvirt *lv, virDomainPtr dom,
                                      const struct hv_move *move, struct err *err)
{
    if (lv->state_dir == NULL || !move->persistent)
        return 0;
    _cleanup_(freep) char *text = read_definition(dom);
    _cleanup_(freep) char *earlier = read_edit(lv, move->uuid);
    if (text == NULL)
        return err_set(err, ERR_UNAVAILABLE, "cannot read the persistent definition of VM \"%s\"",
                       move->vm);
    if (earlier != NULL && strcmp(earlier, text) != 0 &&
        report(lv, move->uuid, move->vm, "the outcome of that migration was unknown", err) < 0)
        return -(int)err->code;
    pthread_mutex_lock(&record_lock);
    record_remove(lv, move->uuid, EDITED);
    int rc = record_write(lv, move->uuid, BEFORE, text, err);
    pthread_mutex_unlock(&record_lock);
    return rc;
}

int edits_record_replaced_xml(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                              const char *sent, struct err *err)
{
    _cleanup_(freep) char *text = read_definition(dom);
    if (text == NULL)
        return err_set(err, ERR_UNAVAILABLE, "cannot read the persistent definition of VM \"%s\"",
                       move->vm);
    pthread_mutex_lock(&record_lock);
    int rc = record_write(lv, move->uuid, OWN, text, err);
    if (rc == 0)
        rc = record_write(lv, move->uuid, BEFORE, sent, err);
    record_remove(lv, move->uuid, EDITED);
    pthread_mutex_unlock(&record_lock);
    return rc;
}

static void save_edit(const struct libvirt *lv, virDomainPtr dom, const char *uuid)
{
    struct err err;
    _cleanup_(freep) char *before = record_read(lv, uuid, BEFORE);
    _cleanup_(freep) char *saved = record_read(lv, uuid, EDITED);
    _cleanup_(freep) char *text = before != NULL ? read_definition(dom) : NULL;
    if (text == NULL || strcmp(text, saved != NULL ? saved : before) == 0)
        return;
    if (record_write(lv, uuid, EDITED, text, &err) < 0)
        log_warn("VM %s was edited during its migration, and the edit cannot be saved: %s", uuid,
                 err.msg);
}

static bool is_unclaimed(const struct libvirt *lv, const char *uuid)
{
    struct stat st;
    _cleanup_(freep) char *path = record_path(lv, uuid, EDITED);
    return stat(path, &st) == 0 && clock_wall() - (msec)st.st_mtime * 1000 >= UNCLAIMED_MS;
}

/* Deletes the saved definitions after a migration, and reports an edit that was not transferred. */
static void drop_record(struct libvirt *lv, const char *uuid, bool has_stayed)
{
    struct err err;
    if (edits_vm_has_pending_xml_edit(lv, uuid) && !is_unclaimed(lv, uuid))
        return;
    if (!has_stayed && report(lv, uuid, uuid, "it could not be transferred in time", &err) < 0)
        return;
    pthread_mutex_lock(&record_lock);
    if (!transfer_vm_is_migrating(lv, uuid))
        remove_records(lv, uuid);
    pthread_mutex_unlock(&record_lock);
}

/* Saves a pending edit, and cleans up once neither this agent nor libvirt is migrating the VM. */
static void observe_record(struct libvirt *lv, virConnectPtr conn, const char *uuid)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    struct hv_seen seen;
    struct err err = {0};
    if (libvirt_domain(conn, uuid, &dom, &err) == 0)
        save_edit(lv, dom, uuid);
    if (!transfer_vm_is_migrating(lv, uuid) && libvirt_look_on(conn, uuid, &seen, &err) == 0 &&
        !seen.job)
        drop_record(lv, uuid, seen.present && seen.state != SKEIN__VM_STATE__VM_STOPPED);
}

void edits_save_xml_edits_of_migrating_vms(struct libvirt *lv, virConnectPtr conn)
{
    glob_t found = {0};
    if (lv->state_dir == NULL)
        return;
    _cleanup_(freep) char *pattern = record_path(lv, "*", BEFORE);
    size_t n = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    for (size_t i = 0; i < n; i++) {
        char uuid[UUID_SIZE];
        snprintf(uuid, sizeof uuid, "%.*s", UUID_SIZE - 1, strrchr(found.gl_pathv[i], '/') + 1);
        observe_record(lv, conn, uuid);
    }
    globfree(&found);
}

/* ---- after the migration ---- */

static bool uses_path(const struct disk_chains *chains, const char *path)
{
    for (const struct disk_chain *c = chains->items; c < chains->items + chains->n; c++)
        if (text_is(c->layers[0].path, path))
            return true;
    return false;
}

/* Refuses an edit that adds a local disk: on the destination, that path is missing or differs. */
static int check_new_disks(virConnectPtr here, const char *before, const char *edited,
                           struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    _cleanup_(disk_chains_done) struct disk_chains old = {0}, new = {0};
    if (host_pools_read(here, &pools, err) < 0 ||
        disks_read_chains(here, pools.mounts, before, &old, err) < 0 ||
        disks_read_chains(here, pools.mounts, edited, &new, err) < 0)
        return -(int)err->code;
    for (const struct disk_chain *c = new.items; c < new.items + new.n; c++) {
        const char *path = c->layers[0].path;
        if (path != NULL && !uses_path(&old, path) && !state_is_shared(&pools, path) &&
            !host_shares_device(path))
            return err_set(err, ERR_INCOMPATIBLE, "the new disk %s is not on shared storage",
                           c->target);
    }
    return 0;
}

static size_t count_line(const char *text, const char *line)
{
    size_t n = 0;
    for (const char *at = text; (at = strstr(at, line)) != NULL; at += strlen(line))
        n++;
    return n;
}

/* Compares two definitions, ignoring line order, because libvirt may reorder the controllers. */
static bool have_same_lines(const char *a, const char *b)
{
    _cleanup_(freep) char *copy = xstrdup(a);
    char *rest = copy;
    if (strlen(a) != strlen(b))
        return false;
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
        if (line[0] != '\0' && count_line(a, line) != count_line(b, line))
            return false;
    return true;
}

/* Defines the edited XML on the destination. Refuses if the definition there has other changes,
 * such as a second edit or remapped networks or paths, which this edit would undo. */
static int apply(virConnectPtr here, virConnectPtr there, const struct hv_move *move,
                 const char *before, const char *edited, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_domain(there, move->uuid, &dom, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *current = read_definition(dom);
    if (text_is(current, edited))
        return 0;
    if (current == NULL || before == NULL || !have_same_lines(current, before))
        return err_set(err, ERR_CONFLICT, "the definition on %s has other changes", move->to);
    if (check_new_disks(here, before, edited, err) < 0)
        return -(int)err->code;
    _cleanup_dom_ virDomainPtr defined = virDomainDefineXML(there, edited);
    if (defined == NULL)
        return libvirt_error(err, "%s refuses the definition", move->to);
    log_info("VM \"%s\" was edited during its migration, and the edit is now defined on %s",
             move->vm, move->to);
    return 0;
}

static int deliver(struct libvirt *lv, const struct hv_move *move, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *key = xasprintf("edit of %s", move->uuid);
    _cleanup_(freep) char *before = record_read(lv, move->uuid, BEFORE);
    _cleanup_(freep) char *edited = read_edit(lv, move->uuid);
    struct err why = {0};
    if (edited == NULL)
        return 0;
    if (libvirt_check_name("host", move->to, "", err) < 0 || libvirt_begin(lv, &call, err) < 0 ||
        libvirt_peer_begin(lv, move->to, key, LIBVIRT_PEER_ASK, &peer, err) < 0)
        return -(int)err->code;
    if (apply(call.conn, peer.conn, move, before, edited, &why) == 0)
        return 0;
    if (virConnectIsAlive(peer.conn) != 1)
        return err_set(err, ERR_UNAVAILABLE, "the connection to %s was lost", move->to);
    return report(lv, move->uuid, move->vm, why.msg, err);
}

int edits_apply_xml_edit_on_destination(struct libvirt *lv, const struct hv_move *move,
                                        struct err *err)
{
    if (!edits_vm_has_pending_xml_edit(lv, move->uuid))
        return 0;
    if (move->arrived && deliver(lv, move, err) < 0)
        return err_wrap(err, "cannot transfer the edited definition of VM \"%s\"", move->vm);
    remove_records(lv, move->uuid);
    return 0;
}
