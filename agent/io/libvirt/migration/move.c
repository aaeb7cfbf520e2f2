/* move.c - what a move consists of: look, migrate, tune, abort, tidy, repair.
 * What is checked before it: migration/check.c. */
#include <ctype.h>
#include <errno.h>
#include <libvirt/libvirt-qemu.h>
#include <unistd.h>

#include "agent/core/storage/disk_check.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/libvirt/host/file_copy.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/migration/difference.h"
#include "agent/io/libvirt/migration/handover.h"
#include "agent/io/libvirt/migration/site_link.h"
#include "agent/io/libvirt/migration/site_move.h"
#include "agent/io/libvirt/storage/disks_proof.h"
#include "agent/io/libvirt/storage/disks_send.h"
#include "agent/io/libvirt/storage/kept_prepare.h"
#include "agent/io/libvirt/storage/overlay_obstacles.h"
#include "agent/io/libvirt/vm/media.h"
#include "agent/io/libvirt/vm/state.h"
#include "agent/io/libvirt/vm/tpm.h"
#include "planner/core/model/rekey.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/codec.h"

#define COMPLETED_PATIENCE 500   /* for libvirt's event with a migration's figures */
#define ABORT_PATIENCE 5000      /* for a migration that was told to start but has not begun */
#define ABORT_INTERVAL 100000000 /* ns */

#ifndef VIR_MIGRATE_PARAM_COMPRESSION_ZSTD_LEVEL /* libvirt 9.4 */
#define VIR_MIGRATE_PARAM_COMPRESSION_ZSTD_LEVEL "compression.zstd.level"
#endif

/* ---- look ---- */

int libvirt_look_on(virConnectPtr conn, const char *uuid, struct hv_seen *ret, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    *ret = (struct hv_seen){0};
    int rc = libvirt_domain(conn, uuid, &dom, err);
    if (rc == 0)
        rc = libvirt_seen(dom, ret, err);
    if (rc == -(int)ERR_NOT_FOUND) { /* which is an answer */
        *err = (struct err){0};
        rc = 0;
    }
    return rc;
}

int libvirt_look(struct hypervisor *hv, const char *uuid, struct hv_seen *ret, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    int rc = libvirt_begin((struct libvirt *)hv, &call, err);
    if (rc == 0)
        rc = libvirt_look_on(call.conn, uuid, ret, err);
    if (rc == 0)
        rc = disks_sync_incoming_files(uuid, err);
    if (rc == 0)
        ret->transfer_pending = transfer_is_pending((struct libvirt *)hv, uuid);
    if (rc == 0)
        ret->awaits_proof = disks_proof_is_awaited(uuid);
    patch_receiver_renew_kept(uuid);
    if (rc == 0)
        ret->receives_disks = patch_receiver_is_active(uuid);
    if (rc == 0 && !ret->job)
        site_link_tidy((struct libvirt *)hv, uuid);
    return rc;
}

/* Names and addresses become parts of URIs. */
int libvirt_check_name(const char *what, const char *name, const char *also, struct err *err)
{
    bool valid = *name != '\0' && *name != '-';
    for (const char *c = name; valid && *c != '\0'; c++)
        valid = isalnum((unsigned char)*c) || strchr(".-_", *c) != NULL || strchr(also, *c) != NULL;
    if (!valid)
        return err_set(err, ERR_INVALID, "%s \"%.64s\" is not valid", what, name);
    return 0;
}

/* Refuses a peer that is this host under another name. Otherwise the local VM could be mistaken for
 * a copy on the peer. */
static int check_other_host(virConnectPtr peer, const char *name, struct err *err)
{
    char own[HV_NAME_MAX] = "";
    _cleanup_(freep) char *other = virConnectGetHostname(peer);
    if (other == NULL)
        return libvirt_error(err, "reading the host name of %s", name);
    gethostname(own, sizeof own - 1);
    size_t len = strlen(own); /* libvirt may append the DNS domain to the name */
    if (strncasecmp(own, other, len) == 0 && (other[len] == '\0' || other[len] == '.'))
        return err_set(err, ERR_CONFLICT, "%s is this host", name);
    return 0;
}

int libvirt_look_remote(struct hypervisor *hv, const struct hv_move *move, struct hv_seen *ret,
                        struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    /* Checks by skein-hostd use the VM's UUID as the key, so that they can run in parallel. */
    const char *key = move->confirms ? move->uuid : move->to;
    if (libvirt_check_name("host", move->to, "", err) < 0 ||
        libvirt_peer_begin((struct libvirt *)hv, move->to, key, LIBVIRT_PEER_LOOK, &peer, err) < 0)
        return -(int)err->code;
    if (move->confirms && check_other_host(peer.conn, move->to, err) < 0)
        return -(int)err->code;
    return libvirt_look_on(peer.conn, move->uuid, ret, err);
}

/* ---- migrate ---- */

struct params {
    virTypedParameterPtr items;
    int n, max;
};

static void params_done(struct params *p)
{
    virTypedParamsFree(p->items, p->n);
}

static int add_text(struct params *p, const char *name, const char *value)
{
    return virTypedParamsAddString(&p->items, &p->n, &p->max, name, value);
}

/* libvirt refuses post-copy for a paused VM, which converges in one pass anyway. */
static bool uses_postcopy(const struct hv_move *move, int state)
{
    return migrate_is_postcopy(move->how.mode) && (state != VIR_DOMAIN_PAUSED || move->recover);
}

static int migrate_params(const struct hv_move *move, const struct libvirt_disks *disks, int state,
                          bool is_shaped, struct params *p, struct err *err)
{
    int rc = 0;
    bool has_address = move->migration_address[0] != '\0';
    /* libvirt must not choose an address that is not shaped. */
    if (has_address || is_shaped || move->how.rdma) {
        const char *address = has_address ? move->migration_address : move->to;
        bool six = strchr(address, ':') != NULL;
        _cleanup_(freep) char *uri =
            xasprintf(six ? "%s://[%s]" : "%s://%s", move->how.rdma ? "rdma" : "tcp", address);
        rc |= add_text(p, VIR_MIGRATE_PARAM_URI, uri);
        if (move->how.rdma) /* QEMU finds the RDMA device by this address */
            rc |= add_text(p, VIR_MIGRATE_PARAM_LISTEN_ADDRESS, address);
    }
    /* The certificate names the host, not its address. Without an address, libvirt still needs the
     * name (LIBVIRT_DISK_TLS_NAME in defects.h). */
    if (!move->how.plain)
        rc |= add_text(p, VIR_MIGRATE_PARAM_TLS_DESTINATION, move->to);
    if (move->bandwidth_mib_s > 0)
        rc |= virTypedParamsAddULLong(&p->items, &p->n, &p->max, VIR_MIGRATE_PARAM_BANDWIDTH,
                                      site_link_libvirt_limit(move, is_shaped, disks->n));
    if (move->bandwidth_mib_s > 0 && uses_postcopy(move, state))
        rc |= virTypedParamsAddULLong(&p->items, &p->n, &p->max,
                                      VIR_MIGRATE_PARAM_BANDWIDTH_POSTCOPY, move->bandwidth_mib_s);
    if (migration_uses_multifd(&move->how))
        rc |=
            virTypedParamsAddInt(&p->items, &p->n, &p->max, VIR_MIGRATE_PARAM_PARALLEL_CONNECTIONS,
                                 (int)MIN(MAX(move->how.parallel, 1u), 255u));
    if (move->how.zstd_level > 0) {
        rc |= add_text(p, VIR_MIGRATE_PARAM_COMPRESSION, "zstd");
        rc |= virTypedParamsAddInt(&p->items, &p->n, &p->max,
                                   VIR_MIGRATE_PARAM_COMPRESSION_ZSTD_LEVEL,
                                   (int)move->how.zstd_level);
    }
    if (move->how.xbzrle)
        rc |= add_text(p, VIR_MIGRATE_PARAM_COMPRESSION, "xbzrle");
    for (size_t i = 0; i < disks->n; i++)
        rc |= add_text(p, VIR_MIGRATE_PARAM_MIGRATE_DISKS, disks->targets[i]);
    return rc < 0 ? libvirt_error(err, "the migration's parameters") : 0;
}

/* Synchronous writes of several I/O threads would share the copy's TLS session, which a key update
 * can then corrupt (rekey.h). libvirt breaks the line only in a device's list of threads. */
static bool shares_tls_session(const struct subject *s, const struct hv_move *move)
{
    return !move->how.plain && strstr(or_empty(s->text), "<iothreads>\n") != NULL;
}

static unsigned migrate_flags(const struct subject *s, const struct hv_move *move,
                              const struct libvirt_disks *disks, bool has_overlays, int state)
{
    bool running = state != VIR_DOMAIN_SHUTOFF;
    unsigned flags = VIR_MIGRATE_PEER2PEER;
    if (move->persistent || !running)
        flags |= VIR_MIGRATE_PERSIST_DEST | VIR_MIGRATE_UNDEFINE_SOURCE;
    if (!running)
        return flags | VIR_MIGRATE_OFFLINE; /* no memory, no connection between the QEMUs */
    flags |= VIR_MIGRATE_LIVE | VIR_MIGRATE_ABORT_ON_ERROR;
    if (!move->how.plain)
        flags |= VIR_MIGRATE_TLS;
    if (move->how.auto_converge)
        flags |= VIR_MIGRATE_AUTO_CONVERGE;
    if (migration_uses_multifd(&move->how))
        flags |= VIR_MIGRATE_PARALLEL;
    if (move->how.xbzrle || move->how.zstd_level > 0)
        flags |= VIR_MIGRATE_COMPRESSED;
    if (uses_postcopy(move, state))
        flags |= VIR_MIGRATE_POSTCOPY;
    if (move->handover)
        flags |= VIR_MIGRATE_PAUSED;
    if (move->recover)
        flags |= VIR_MIGRATE_POSTCOPY_RESUME;
    if (disks->n > 0 && move->synchronous_writes && !shares_tls_session(s, move))
        flags |= VIR_MIGRATE_NON_SHARED_SYNCHRONOUS_WRITES;
    /* Set the copy flag only if disks are listed, or libvirt would copy shared disks too. */
    bool is_shallow = has_overlays || move->how.storage != MIGRATE_STORAGE_ALL;
    if (disks->n > 0)
        flags |= is_shallow ? VIR_MIGRATE_NON_SHARED_INC : VIR_MIGRATE_NON_SHARED_DISK;
    return flags;
}

static int move_begin(struct libvirt *lv, struct libvirt_move *self, struct err *err)
{
    bool twice = false;
    pthread_mutex_lock(&lv->lock);
    for (const struct libvirt_move *m = lv->moves; m != NULL; m = m->next)
        twice = twice || strcmp(m->uuid, self->uuid) == 0;
    if (!twice) {
        self->next = lv->moves;
        lv->moves = self;
    }
    pthread_mutex_unlock(&lv->lock);
    if (twice)
        return err_set(err, ERR_CONFLICT, "VM %s is already being migrated", self->uuid);
    pool_refresh_wait_for_migration(lv, self->uuid);
    return 0;
}

/* Waits a little for the figures of a migration that ended well. */
static void move_end(struct libvirt *lv, struct libvirt_move *self, bool well)
{
    pool_refresh_wait_for_migration(NULL, NULL);
    msec end = clock_mono() + COMPLETED_PATIENCE;
    struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    pthread_mutex_lock(&lv->lock);
    while (well && !self->completed &&
           pthread_cond_timedwait(&lv->cond, &lv->lock, &until) != ETIMEDOUT)
        ;
    struct libvirt_move **at = &lv->moves;
    while (*at != self)
        at = &(*at)->next;
    *at = self->next;
    pthread_cond_broadcast(&lv->cond);
    pthread_mutex_unlock(&lv->lock);
}

struct libvirt_move *libvirt_find_move(struct libvirt *lv, const char *uuid)
{
    struct libvirt_move *m = lv->moves;
    while (m != NULL && strcmp(m->uuid, uuid) != 0)
        m = m->next;
    return m;
}

bool libvirt_is_cancelled(struct libvirt *lv, const char *uuid)
{
    bool cancelled = false;
    pthread_mutex_lock(&lv->lock);
    for (const struct libvirt_move *m = lv->moves; m != NULL; m = m->next)
        cancelled = cancelled || (m->cancelled && strcmp(m->uuid, uuid) == 0);
    pthread_mutex_unlock(&lv->lock);
    return cancelled;
}

static bool is_in_state(virDomainPtr dom, int state, int reason)
{
    int has_state, has_reason;
    return virDomainGetState(dom, &has_state, &has_reason, 0) == 0 && has_state == state &&
           has_reason == reason;
}

/* An abort of ours shows as whatever it broke first: "canceled by client", or a channel that QEMU
 * had closed. Breaking a post-copy's connection is no end. */
static int migrate_failed(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                          struct err *err)
{
    libvirt_error(err, "migrating VM \"%s\" to %s", move->vm, move->to);
    transfer_note_failure(lv, dom, move);
    if (err->code == ERR_HYPERVISOR && libvirt_is_cancelled(lv, move->uuid) &&
        !is_in_state(dom, VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_POSTCOPY) &&
        !is_in_state(dom, VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_POSTCOPY_FAILED))
        err->code = ERR_CANCELLED;
    return -(int)err->code;
}

/* QEMU copies the disks of a running VM during the migration, or only their overlays if
 * *ret_difference is set. All other files are sent now. */
static int prepare_disk_copy(struct libvirt *lv, virDomainPtr dom, struct subject *s,
                             const struct hv_move *move, struct libvirt_disks *ret_mirrored,
                             struct disks_originals *ret_originals,
                             struct difference **ret_difference, struct err *err)
{
    if (move->how.mode != MIGRATE_OFFLINE && libvirt_copied_disks(s, move, ret_mirrored, err) < 0)
        return -(int)err->code;
    if (move->recover) /* the first attempt has recorded and sent everything */
        return 0;
    /* libvirt reads all definitions again to load the gate. The other disk copies of a drain wait
     * here meanwhile, so the reload precedes all of their overlays and switchovers. */
    libvirt_guard_overlays(lv, move);
    if (disks_leaving(s, move, err) < 0 || disks_send(lv, dom, s, move, ret_originals, err) < 0)
        return -(int)err->code;
    return ret_mirrored->n > 0 ? difference_begin(lv, dom, s, move, ret_difference, err) : 0;
}

/* `s` describes the VM if the migration copies disks. */
static int migrate(struct libvirt *lv, virDomainPtr dom, struct subject *s,
                   const struct hv_move *move, bool is_shaped, struct disks_originals *originals,
                   struct err *err)
{
    int state, reason;
    struct params params __attribute__((cleanup(params_done))) = {0};
    struct libvirt_disks disks __attribute__((cleanup(libvirt_disks_done))) = {0};
    _cleanup_(difference_freep) struct difference *difference = NULL;
    _cleanup_(freep) char *uri = libvirt_peer_uri(lv, move->to);
    if (virDomainGetState(dom, &state, &reason, 0) < 0)
        return libvirt_error(err, "VM \"%s\"", move->vm);
    bool running = state != VIR_DOMAIN_SHUTOFF;
    if (running == (move->how.mode == MIGRATE_OFFLINE)) /* it was stopped or started since */
        return err_set(err, ERR_CONFLICT, "VM \"%s\" %s", move->vm,
                       running ? "is running, so it cannot be migrated offline"
                               : "is shut off; use --mode offline");
    if (libvirt_check_reachable(lv, move->to, err) < 0 ||
        (running && libvirt_check_ports(move, NULL, err) < 0) ||
        (running && !move->recover && media_eject_vanished(dom, err) < 0) ||
        (move->how.storage != MIGRATE_STORAGE_NONE &&
         prepare_disk_copy(lv, dom, s, move, &disks, originals, &difference, err) < 0) ||
        (disks.n > 0 &&
         disks_add_sparse_params(s, move, &params.items, &params.n, &params.max, err) < 0) ||
        migrate_params(move, &disks, state, is_shaped, &params, err) < 0 ||
        site_move_add_definitions(lv, dom, move, &disks, &params.items, &params.n, &params.max,
                                  err) < 0 ||
        (!move->recover && transfer_begin(lv, dom, move, err) < 0))
        return -(int)err->code;
    uint32_t pause = move->first_downtime_ms > 0 ? move->first_downtime_ms : move->how.downtime_ms;
    if (running && pause > 0 && !move->recover && virDomainMigrateSetMaxDowntime(dom, pause, 0) < 0)
        return libvirt_error(err, "setting the maximum downtime of VM \"%s\"", move->vm);
    if (difference != NULL && difference_send_last(difference, originals, err) < 0)
        return -(int)err->code;
    if (!move->recover && disks_verify_uploads(lv, dom, s, move, originals, err) < 0)
        return -(int)err->code;
    if (libvirt_is_cancelled(lv, move->uuid))
        return err_set(err, ERR_CANCELLED, "VM \"%s\": cancelled before the migration began",
                       move->vm);
    if (disks.n > 0 && libvirt_check_mirror(dom, move, err) < 0)
        return -(int)err->code;
    bool has_overlays = difference != NULL;
    if (has_overlays &&
        difference_add_definitions(difference, &params.items, &params.n, &params.max, err) < 0)
        return -(int)err->code;
    difference_free(TAKE_PTR(difference));
    unsigned flags = migrate_flags(s, move, &disks, has_overlays, state);
    int rc = 0;
    if (virDomainMigrateToURI3(dom, uri, params.items, (unsigned)params.n, flags) < 0)
        rc = migrate_failed(lv, dom, move, err);
    if (has_overlays && rc != -ERR_CANCELLED)
        overlay_obstacles_note_result(lv, move->uuid, rc < 0);
    return rc;
}

static int check_destination_names(const struct hv_move *move, struct err *err)
{
    if (libvirt_check_name("host", move->to, "", err) < 0)
        return -(int)err->code;
    if (move->migration_address[0] == '\0')
        return 0;
    return libvirt_check_name("migration address", move->migration_address, ":", err);
}

/* QEMU counts the holes of mirrored disks as processed data, although it does not send them.
 * Returns their size if it has processed the whole disks. */
static uint64_t count_holes_mib(const struct subject *s, const struct hv_move *move,
                                uint64_t processed_mib)
{
    uint64_t capacity_mib = 0, holes_mib = 0;
    for (size_t i = 0; s->d.vm != NULL && i < s->d.vm->n_disks; i++) {
        const Skein__DiskImage *disk = s->d.vm->disks[i];
        uint64_t mib = disk->capacity_bytes >> 20;
        if (!disk_is_copied(disk, &move->how))
            continue;
        capacity_mib += mib;
        holes_mib += mib - MIN(disk_copy_mib(disk, &move->how), mib);
    }
    return processed_mib >= capacity_mib ? holes_mib : 0;
}

int libvirt_migrate(struct hypervisor *hv, const struct hv_move *move, struct hv_stats *ret,
                    struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    struct libvirt_move self = {.uuid = move->uuid, .files.limit_mib_s = move->bandwidth_mib_s};
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(subject_done) struct subject s = {0};
    _cleanup_(disks_originals_done) struct disks_originals originals = {0};
    if (check_destination_names(move, err) < 0)
        return -(int)err->code;
    /* An abort finds only listed migrations, so the listing precedes the first call to libvirt. */
    if (move_begin(lv, &self, err) < 0)
        return -(int)err->code;
    if (libvirt_begin_domain(hv, move->uuid, &call, err) < 0) {
        move_end(lv, &self, false);
        return -(int)err->code;
    }
    if (!move->recover)
        disks_close_records(move->uuid);
    _cleanup_(handover_done) struct handover handover = {0};
    handover_prepare_before_migration(lv, call.dom, move, &handover);
    msec start = clock_mono();
    int rc = move->how.storage != MIGRATE_STORAGE_NONE ? subject_read(call.dom, &s, err) : 0;
    if (rc == 0)
        rc = site_link_begin(lv, &self, move, err);
    if (rc == 0)
        rc = migrate(lv, call.dom, &s, move, self.shaped != NULL, &originals, err);
    int resumed = rc == 0 ? handover_resume_vm_on_destination(lv, &handover, move, err) : 0;
    msec took = clock_mono() - start;
    move_end(lv, &self, rc == 0);
    site_link_end(&self);
    if (rc < 0)
        disks_stayed(call.dom, move);
    if (rc < 0)
        handover_blocklist_ceph_clients(&handover, call.dom, move);
    *ret = self.stats;
    if (move->handover && self.paused_at != 0) /* libvirt's downtime excludes the handover */
        ret->downtime_ms = MAX(ret->downtime_ms, (uint32_t)(start + took - self.paused_at));
    ret->elapsed_ms = (uint64_t)took;
    ret->saved_mib = file_copy_get_unchanged_mib(&self.files, originals.data_bytes);
    if (!originals.has_disks)
        ret->transferred_mib -= count_holes_mib(&s, move, self.disk_mib);
    /* A move that ends in its early pass has no originals yet. */
    if (originals.has_disks || move->how.mode == MIGRATE_OFFLINE || rc < 0)
        ret->transferred_mib += self.files.sent_bytes >> 20;
    return rc < 0 ? rc : resumed;
}

/* ---- progress and abort ---- */

static uint64_t job_number(virTypedParameterPtr params, int n, const char *field)
{
    unsigned long long value = 0;
    return virTypedParamsGetULLong(params, n, field, &value) == 1 ? value : 0;
}

static uint32_t job_rate(uint64_t bytes_s)
{
    return (uint32_t)MIN((bytes_s * 125) >> 17, UINT32_MAX); /* thousandths of MiB/s */
}

int libvirt_progress(struct hypervisor *hv, const char *uuid, struct hv_progress *ret,
                     struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    struct params p __attribute__((cleanup(params_done))) = {0};
    int type = VIR_DOMAIN_JOB_NONE, state, reason;
    *ret = (struct hv_progress){.copy_stage = disks_proof_get_stage((struct libvirt *)hv, uuid)};
    /* libvirt has no job yet, and refuses the question for a VM that is shut off. */
    if (file_copy_get_progress((struct libvirt *)hv, uuid, ret))
        return 0;
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0)
        return -(int)err->code;
    if (virDomainGetJobStats(call.dom, &type, &p.items, &p.n, 0) < 0)
        return libvirt_error(err, "progress");
    if (virDomainGetState(call.dom, &state, &reason, 0) < 0)
        return libvirt_error(err, "the VM's state");
    ret->postcopy = state == VIR_DOMAIN_PAUSED && reason == VIR_DOMAIN_PAUSED_POSTCOPY;
    uint64_t page = job_number(p.items, p.n, VIR_DOMAIN_JOB_MEMORY_PAGE_SIZE);
    ret->running = libvirt_job_runs(type);
    ret->shaped = site_link_keep((struct libvirt *)hv, uuid);
    ret->total_mib = job_number(p.items, p.n, VIR_DOMAIN_JOB_DATA_TOTAL) >> 20;
    ret->remaining_mib = job_number(p.items, p.n, VIR_DOMAIN_JOB_DATA_REMAINING) >> 20;
    ret->transferred_mib = job_number(p.items, p.n, VIR_DOMAIN_JOB_DATA_PROCESSED) >> 20;
    ret->elapsed_ms = job_number(p.items, p.n, VIR_DOMAIN_JOB_TIME_ELAPSED);
    ret->tls_records =
        rekey_count_records(job_number(p.items, p.n, VIR_DOMAIN_JOB_MEMORY_PROCESSED),
                            job_number(p.items, p.n, VIR_DOMAIN_JOB_MEMORY_NORMAL), page);
    ret->dirty_milli_mib_s =
        job_rate(job_number(p.items, p.n, VIR_DOMAIN_JOB_MEMORY_DIRTY_RATE) * page);
    ret->bandwidth_milli_mib_s = job_rate(job_number(p.items, p.n, VIR_DOMAIN_JOB_MEMORY_BPS));
    ret->iteration =
        (uint32_t)MIN(job_number(p.items, p.n, VIR_DOMAIN_JOB_MEMORY_ITERATION), UINT32_MAX);
    int throttle = 0; /* an int, unlike the others; absent while the guest is not slowed */
    virTypedParamsGetInt(p.items, p.n, VIR_DOMAIN_JOB_AUTO_CONVERGE_THROTTLE, &throttle);
    ret->throttle_percent = (uint32_t)MIN(MAX(throttle, 0), 100);
    return 0;
}

int libvirt_tune(struct hypervisor *hv, const struct hv_move *move, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    file_copy_set_bandwidth((struct libvirt *)hv, move->uuid, move->bandwidth_mib_s);
    if (move->how.mode == MIGRATE_OFFLINE)
        return 0;
    if (libvirt_begin_domain(hv, move->uuid, &call, err) < 0)
        return -(int)err->code;
    if (virDomainMigrateSetMaxDowntime(call.dom, move->first_downtime_ms, 0) < 0)
        return libvirt_error(err, "setting the maximum downtime of VM \"%s\"", move->vm);
    if (move->bandwidth_mib_s > 0 &&
        virDomainMigrateSetMaxSpeed(call.dom, move->bandwidth_mib_s, 0) < 0)
        return libvirt_error(err, "setting the migration bandwidth of VM \"%s\"", move->vm);
    return 0;
}

int libvirt_postcopy(struct hypervisor *hv, const char *uuid, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0)
        return -(int)err->code;
    return virDomainMigrateStartPostCopy(call.dom, 0) < 0
               ? libvirt_error(err, "switching VM %s to post-copy", uuid)
               : 0;
}

/* Marks our migration of this VM, if there is one, so that it does not begin any more. */
static bool move_cancel(struct libvirt *lv, const char *uuid)
{
    bool found = false;
    pthread_mutex_lock(&lv->lock);
    for (struct libvirt_move *m = lv->moves; m != NULL; m = m->next)
        if (strcmp(m->uuid, uuid) == 0)
            found = m->cancelled = true;
    pthread_mutex_unlock(&lv->lock);
    return found;
}

/* libvirt refuses to abort what has not begun; a migration of ours that is about to begin is waited
 * for. One of an earlier life of this agent is libvirt's alone: it runs or it does not. */
int libvirt_abort(struct hypervisor *hv, const char *uuid, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    msec end = clock_mono() + ABORT_PATIENCE;
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0)
        return -(int)err->code;
    for (;;) {
        bool ours = move_cancel(lv, uuid);
        bool is_postcopy = is_in_state(call.dom, VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_POSTCOPY);
        if (virDomainAbortJobFlags(call.dom, is_postcopy ? VIR_DOMAIN_ABORT_JOB_POSTCOPY : 0) == 0)
            return 0;
        libvirt_error(err, "aborting the migration of VM %s", uuid);
        if (!ours || err->code != ERR_CONFLICT || clock_mono() >= end)
            return -(int)err->code;
        nanosleep(&(struct timespec){.tv_nsec = ABORT_INTERVAL}, NULL);
    }
}

/* ---- preparing a copy ---- */

static int send_copy(struct libvirt *lv, const struct hv_move *move, struct hv_stats *ret,
                     struct err *err)
{
    struct libvirt_move self = {
        .uuid = move->uuid,
        .only_prepares = true,
        .files = {.limit_mib_s = move->bandwidth_mib_s, .limits_reading = true}};
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(subject_done) struct subject s = {0};
    if (check_destination_names(move, err) < 0 || move_begin(lv, &self, err) < 0)
        return -(int)err->code;
    msec start = clock_mono();
    int rc = libvirt_begin_domain(&lv->base, move->uuid, &call, err);
    if (rc == 0)
        rc = subject_read(call.dom, &s, err);
    if (rc == 0)
        rc = difference_prepare(lv, call.dom, &s, move, err);
    move_end(lv, &self, false);
    const struct libvirt_uploads *files = &self.files;
    *ret =
        (struct hv_stats){.elapsed_ms = (uint64_t)(clock_mono() - start),
                          .transferred_mib = files->sent_bytes >> 20,
                          .saved_mib = file_copy_get_unchanged_mib(files, files->expected_bytes)};
    return rc;
}

/* Returns when the copy has ended. */
static int stop_copy(struct libvirt *lv, const char *uuid, struct err *err)
{
    msec end = clock_mono() + ABORT_PATIENCE;
    const struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    int rc = 0;
    pthread_mutex_lock(&lv->lock);
    for (struct libvirt_move *m; rc == 0 && (m = libvirt_find_move(lv, uuid)) != NULL;) {
        if (!m->only_prepares)
            break;
        m->cancelled = true;
        if (pthread_cond_timedwait(&lv->cond, &lv->lock, &until) == ETIMEDOUT)
            rc = err_set(err, ERR_UNAVAILABLE, "the copy of VM %s is still ending", uuid);
    }
    pthread_mutex_unlock(&lv->lock);
    return rc;
}

int libvirt_prepare_copy(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                         const Skein__VmDetail *vm, struct hv_stats *ret, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    if (kind == HV_ADMIT)
        return kept_prepare_receive(lv, move, vm, err);
    if (kind == HV_MIGRATE)
        return send_copy(lv, move, ret, err);
    if (kind == HV_ABORT)
        return stop_copy(lv, move->uuid, err);
    REQUIRE(kind == HV_TUNE);
    file_copy_set_bandwidth(lv, move->uuid, move->bandwidth_mib_s);
    return 0;
}

/* ---- the old definition ---- */

int libvirt_tidy(struct hypervisor *hv, const char *uuid, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    struct hv_seen seen;
    int rc = libvirt_begin_domain(hv, uuid, &call, err);
    if (rc == -(int)ERR_NOT_FOUND) { /* tidy already */
        *err = (struct err){0};
        return 0;
    }
    if (rc < 0 || libvirt_seen(call.dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.state != SKEIN__VM_STATE__VM_STOPPED)
        return err_set(
            err, ERR_CONFLICT,
            "cannot remove the definition of VM %s, because the VM is active on this host (%s)",
            uuid, seen.reason);
    /* The variables' file and the TPM's state may be the ones that the VM now uses elsewhere. A
     * saved image or snapshots make libvirt refuse, rightly. Checkpoints have been transferred. */
    if (virDomainUndefineFlags(call.dom, VIR_DOMAIN_UNDEFINE_KEEP_NVRAM |
                                             VIR_DOMAIN_UNDEFINE_KEEP_TPM |
                                             (virDomainListAllCheckpoints(call.dom, NULL, 0) > 0
                                                  ? VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA
                                                  : 0)) < 0)
        return libvirt_error(err, "removing the definition of VM %s", uuid);
    return 0;
}

/* ---- what an unfinished migration has left ---- */

/* Has a migration left it paused, and does nothing work on it any more? */
static int check_halted(virDomainPtr dom, const char *uuid, struct err *err)
{
    struct hv_seen seen;
    if (libvirt_seen(dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.job || seen.state != SKEIN__VM_STATE__VM_PAUSED ||
        strcmp(seen.reason, HV_REASON_MIGRATING) != 0)
        return err_set(
            err, ERR_CONFLICT,
            "VM %s is not in the paused state that an interrupted migration leaves (%s%s)", uuid,
            seen.reason, seen.job ? ", with a job" : "");
    return 0;
}

/* When a migration is cancelled while QEMU (7.2) hands over the disks, the VM may go on here
 * without them: QEMU dies when the guest writes, or at the next migration
 * ("bdrv_inactivate_recurse: Assertion"). To continue takes them back, and changes nothing else
 * where the VM runs; libvirt's own call for that refuses unless it is paused. */
static int take_disks_back(virDomainPtr dom, const char *uuid, struct err *err)
{
    _cleanup_(freep) char *answer = NULL;
    if (virDomainQemuMonitorCommand(dom, "{\"execute\": \"cont\"}", &answer, 0) < 0)
        return libvirt_error(err, "reactivating the disks of VM %s", uuid);
    if (strstr(answer, "\"error\"") != NULL)
        return err_set(err, ERR_HYPERVISOR, "reactivating the disks of VM %s: %s", uuid, answer);
    return 0;
}

int libvirt_resume(struct hypervisor *hv, const char *uuid, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0)
        return -(int)err->code;
    if (is_in_state(call.dom, VIR_DOMAIN_RUNNING, VIR_DOMAIN_RUNNING_UNPAUSED))
        return take_disks_back(call.dom, uuid, err);
    if (check_halted(call.dom, uuid, err) < 0)
        return -(int)err->code;
    return virDomainResume(call.dom) < 0 ? libvirt_error(err, "resuming VM %s", uuid) : 0;
}

int libvirt_discard(struct hypervisor *hv, const char *uuid, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0 || check_halted(call.dom, uuid, err) < 0)
        return -(int)err->code;
    if (tpm_guard_if_transient(call.dom, err) < 0)
        return -(int)err->code;
    /* its definition is tidied when it was seen shut off */
    return virDomainDestroy(call.dom) < 0 ? libvirt_error(err, "removing paused VM %s", uuid) : 0;
}

int libvirt_autostart(struct hypervisor *hv, const char *uuid, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    struct hv_seen seen;
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0 || libvirt_seen(call.dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.state == SKEIN__VM_STATE__VM_STOPPED)
        return err_set(err, ERR_NOT_FOUND, "VM %s is %s here", uuid, seen.reason);
    if (!seen.persistent)
        return err_set(err, ERR_CONFLICT, "VM %s is not persistent on this host yet (%s)", uuid,
                       seen.reason);
    return virDomainSetAutostart(call.dom, 1) < 0
               ? libvirt_error(err, "enabling autostart for VM %s", uuid)
               : 0;
}
