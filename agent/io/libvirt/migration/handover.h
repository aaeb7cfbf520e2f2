/* handover.h - resumes or removes the paused copy that migrating a VM without disk locks creates.
 * agent/core/base/handover.h explains the protocol. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_MIGRATION_HANDOVER_H
#define SKEIN_AGENT_IO_LIBVIRT_MIGRATION_HANDOVER_H

#include <jansson.h>

#include "agent/io/libvirt/libvirt.h"

/* The handover state that the source sets up before a migration, if move->handover is set. */
struct handover {
    bool is_active;
    virConnectPtr destination; /* opened early to shorten the downtime; may be NULL */
    struct rbd_watch *ceph;    /* NULL if the VM has no Ceph clients */
};

void handover_prepare_before_migration(struct libvirt *lv, virDomainPtr dom,
                                       const struct hv_move *move, struct handover *ret);
/* After a successful migration: resumes the VM on the destination. */
int handover_resume_vm_on_destination(struct libvirt *lv, const struct handover *h,
                                      const struct hv_move *move, struct err *err);
/* After a failed migration, blocklists the destination's Ceph clients if the VM still runs on the
 * source and a copy may remain. The copy then cannot write even if a user resumes it. */
void handover_blocklist_ceph_clients(const struct handover *h, virDomainPtr dom,
                                     const struct hv_move *move);
void handover_done(struct handover *h);

/* Runs an HV_HANDOVER job, which resumes or removes the paused copy. */
int libvirt_resume_or_remove_paused_dest_vm(struct hypervisor *hv, const struct hv_move *move,
                                            struct err *err);

#endif
