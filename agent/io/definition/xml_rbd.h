/* xml_rbd.h - the Ceph RBD images to which a VM writes. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_RBD_H
#define SKEIN_AGENT_IO_DEFINITION_XML_RBD_H

#include <stddef.h>

#include "proto/base/err.h"

/* All strings are owned, and all but the first may be NULL. */
struct rbd_disk {
    char *image;    /* POOL/IMAGE */
    char *monitors; /* HOST[:PORT],... */
    char *config;   /* path of a ceph.conf */
    char *user;
    char *secret_uuid, *secret_usage;
};

struct rbd_disks {
    struct rbd_disk *items;
    size_t n;
};

/* Read-only and shareable disks are left out. */
int rbd_disks_parse(const char *text, struct rbd_disks *ret, struct err *err);
void rbd_disks_done(struct rbd_disks *disks);

#endif
