#include "agent/io/libvirt/migration/handover.h"

#include "agent/core/base/handover.h"
#include "agent/io/libvirt/storage/rbd_watch.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"

static int connect_peer(struct libvirt *lv, const struct hv_move *move, enum libvirt_peer_use use,
                        struct libvirt_peer *ret, struct err *err)
{
    _cleanup_(freep) char *key = xasprintf("handover %s", move->uuid);
    if (libvirt_check_name("host", move->to, "", err) < 0)
        return -(int)err->code;
    return libvirt_peer_begin(lv, move->to, key, use, ret, err);
}

/* Both agents may try to resume the VM, so a VM that is already running is not an error. */
static int resume(virConnectPtr destination, const struct hv_move *move, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_domain(destination, move->uuid, &dom, err) < 0)
        return -(int)err->code;
    if (virDomainResume(dom) == 0)
        return 0;
    int rc = libvirt_error(err, "resuming VM \"%s\" on the destination", move->vm);
    if (!libvirt_domain_is_running(dom))
        return rc;
    *err = (struct err){0};
    return 0;
}

/* Destroys and undefines the paused copy, because no lock would stop a later start of that copy. */
static int discard(virConnectPtr destination, const struct hv_move *move, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_domain(destination, move->uuid, &dom, err) < 0)
        return -(int)err->code;
    if (virDomainDestroy(dom) < 0 ||
        (move->persistent && virDomainUndefineFlags(dom, VIR_DOMAIN_UNDEFINE_KEEP_NVRAM |
                                                             VIR_DOMAIN_UNDEFINE_KEEP_TPM) < 0))
        return libvirt_error(err, "removing the paused copy of VM \"%s\" on %s", move->vm,
                             move->to);
    log_info("VM %s: removed the paused copy that a failed migration left on %s", move->vm,
             move->to);
    return 0;
}

int libvirt_resume_or_remove_paused_dest_vm(struct hypervisor *hv, const struct hv_move *move,
                                            struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    struct hv_seen at_source, at_destination;
    msec deadline = clock_mono() + move->timeout_ms;
    if (connect_peer(lv, move, move->arrived ? LIBVIRT_PEER_LOOK : LIBVIRT_PEER_ASK, &peer, err) <
            0 ||
        libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    virConnectPtr source = move->arrived ? peer.conn : call.conn;
    virConnectPtr destination = move->arrived ? call.conn : peer.conn;
    if (libvirt_look_on(destination, move->uuid, &at_destination, err) < 0 ||
        libvirt_look_on(source, move->uuid, &at_source, err) < 0)
        return -(int)err->code;
    enum handover_step step =
        handover_decide_paused_vm_action(&at_source, &at_destination, move->persistent);
    if (move->timeout_ms > 0 && clock_mono() > deadline)
        return err_set(err, ERR_TIMEOUT, "timed out reading the state of VM \"%s\"", move->vm);
    if (step == HANDOVER_RESUME && !move->discards) {
        log_info("VM %s: resuming it after an interrupted handover", move->vm);
        return resume(destination, move, err);
    }
    if (step == HANDOVER_DISCARD && move->discards)
        return discard(destination, move, err);
    return 0;
}

/* ---- within HV_MIGRATE ---- */

void handover_prepare_before_migration(struct libvirt *lv, virDomainPtr dom,
                                       const struct hv_move *move, struct handover *ret)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    struct err ignored;
    *ret = (struct handover){.is_active = move->handover};
    if (!ret->is_active)
        return;
    if (connect_peer(lv, move, LIBVIRT_PEER_ASK, &peer, &ignored) == 0)
        ret->destination = TAKE_PTR(peer.conn);
    ret->ceph = rbd_watch_new(dom);
}

int handover_resume_vm_on_destination(struct libvirt *lv, const struct handover *h,
                                      const struct hv_move *move, struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    struct err first;
    if (!h->is_active || (h->destination != NULL && resume(h->destination, move, &first) == 0))
        return 0;
    if (connect_peer(lv, move, LIBVIRT_PEER_ASK, &peer, err) == 0 &&
        resume(peer.conn, move, err) == 0)
        return 0;
    /* Do not return ERR_CONFLICT, because that code would mean that nothing has changed. */
    err->code = ERR_UNAVAILABLE;
    return err_wrap(err, "the VM has arrived, but is still paused");
}

void handover_blocklist_ceph_clients(const struct handover *h, virDomainPtr dom,
                                     const struct hv_move *move)
{
    struct hv_seen there;
    struct err ignored;
    if (h->ceph == NULL || !libvirt_domain_is_running(dom))
        return;
    /* Use only the existing connection: a new one has no keepalive and could hang on libvirtd. */
    bool is_gone = h->destination != NULL &&
                   libvirt_look_on(h->destination, move->uuid, &there, &ignored) == 0 &&
                   (!there.present || there.state == SKEIN__VM_STATE__VM_STOPPED);
    if (!is_gone)
        rbd_watch_blocklist_destination(h->ceph);
}

void handover_done(struct handover *h)
{
    if (h->destination != NULL)
        virConnectClose(h->destination);
    rbd_watch_free(h->ceph);
}
