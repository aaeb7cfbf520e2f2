/* leftovers_release.c - deletes a source disk that was kept after a move to another site.
 * This host asks the other host's libvirt itself whether the VM runs there with its own copy. */
#include "agent/core/storage/disk_check.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/libvirt/storage/disks.h"
#include "proto/base/log.h"

static int find_record(const struct hv_move *move, struct file_record *ret, struct err *err)
{
    if (!file_record_get(move->left, ret) || ret->since != move->released ||
        strcmp(ret->uuid, move->uuid) != 0)
        return err_set(err, ERR_STALE,
                       "%s is no longer the leftover file that was released; try: skein leftovers",
                       move->left);
    if (!file_record_is_kept_for_site(ret) || ret->copy[0] == '\0')
        return err_set(err, ERR_CONFLICT,
                       "%s is not a disk that was completely copied to another site; if you do not "
                       "need the file, delete it on its host",
                       move->left);
    enum file_state state = file_record_state(ret, NULL);
    if (state == FILE_UNKNOWN || ret->version[0] == '\0')
        return err_set(err, ERR_UNAVAILABLE,
                       "%s cannot be examined now, or its migration has not ended", move->left);
    if (state != FILE_INTACT)
        return err_set(err, ERR_CONFLICT, "%s was modified or replaced after the migration",
                       move->left);
    return 0;
}

/* A later external snapshot makes the copy a backing file. */
static bool has_layer(virConnectPtr there, const struct disk_chain *chain, const char *path)
{
    for (size_t i = 0; i < chain->n_layers; i++) {
        const struct disk_layer *layer = &chain->layers[i];
        _cleanup_(freep) char *volume = layer->pool != NULL && layer->volume != NULL
                                            ? host_volume_path(there, layer->pool, layer->volume)
                                            : NULL;
        if (disk_is_copy(volume != NULL ? volume : layer->path, path))
            return true;
    }
    return false;
}

static int check_definition(virDomainPtr dom, unsigned flags, const char *host,
                            const struct file_record *record, struct err *err)
{
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, flags);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s on %s", record->vm, host);
    if (disk_chains_parse(text, &chains, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < chains.n; i++)
        if (has_layer(virDomainGetConnect(dom), &chains.items[i], record->copy))
            return 0;
    return err_set(err, ERR_CONFLICT, "the %s definition of VM %s on %s does not use the copy %s",
                   flags == 0 ? "running" : "persistent", record->vm, host, record->copy);
}

static int check_copy_on(virConnectPtr there, const char *host, const struct file_record *record,
                         struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    struct hv_seen seen;
    if (libvirt_look_on(there, record->uuid, &seen, err) < 0)
        return -(int)err->code;
    if (!seen.present || seen.job ||
        (seen.state != SKEIN__VM_STATE__VM_RUNNING && !hv_paused_by_user(&seen)))
        return err_set(err, ERR_CONFLICT, "VM %s is not running on %s, or has a job in progress",
                       record->vm, host);
    if (libvirt_domain(there, record->uuid, &dom, err) < 0 ||
        check_definition(dom, 0, host, record, err) < 0)
        return -(int)err->code;
    return seen.persistent ? check_definition(dom, VIR_DOMAIN_XML_INACTIVE, host, record, err) : 0;
}

/* An empty name stands for this host, to which the VM has returned. */
static int check_copy(struct libvirt *lv, virConnectPtr conn, const char *host,
                      const struct file_record *record, struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *key = xasprintf("release of %s", record->uuid);
    if (host[0] == '\0')
        return check_copy_on(conn, "the file's host", record, err);
    if (libvirt_check_name("host", host, "", err) < 0 ||
        libvirt_peer_begin(lv, host, key, LIBVIRT_PEER_LOOK, &peer, err) < 0)
        return -(int)err->code;
    return check_copy_on(peer.conn, host, record, err);
}

/* The VM may have begun to migrate back while the other host was being asked. */
static int delete_locked(virConnectPtr conn, const struct host_pools *pools,
                         const struct hv_move *move, struct err *err)
{
    struct file_record record;
    if (find_record(move, &record, err) < 0)
        return -(int)err->code;
    record.keep[0] = '\0';
    if (leftovers_delete_unused(conn, pools, &record, err) < 0)
        return -(int)err->code;
    log_info("VM %s: deleted the released file %s", record.vm, record.path);
    file_record_forget(record.path);
    return 0;
}

int leftovers_release(struct libvirt *lv, virConnectPtr conn, const struct hv_move *move,
                      struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    struct file_record record;
    if (kept_copies_has_path(move->left)) {
        const struct kept_deletion how = {"a user requested it", .person = move->released_by};
        return MIN(kept_copies_delete(move->left, &how, err), 0);
    }
    if (find_record(move, &record, err) < 0 || check_copy(lv, conn, move->to, &record, err) < 0 ||
        host_pools_read(conn, &pools, err) < 0 || leftovers_lock(err) < 0)
        return -(int)err->code;
    int rc = delete_locked(conn, &pools, move, err);
    leftovers_unlock();
    return rc;
}
