/* state.h - reads the XML of the things that belong to a VM but are stored outside its definition:
 * snapshots, UEFI variables, network filters and virtual networks. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_STATE_H
#define SKEIN_AGENT_IO_DEFINITION_STATE_H

#include "agent/io/definition/xml.h"

#define STATE_NVRAM_DIRECTORY "/var/lib/libvirt/qemu/nvram"
#define STATE_DIGEST_SIZE 17 /* 16 hexadecimal digits */

struct state_strings {
    char **items;
    size_t n;
};

void state_strings_done(struct state_strings *list);

/* Returns the file that holds the UEFI variables of a <domain>, or NULL. The caller frees it. */
char *state_nvram_path(const char *domain);

/* Adds the paths that a <domainsnapshot> needs for a revert: its memory file and all layers of its
 * writable disks. A volume is added as "POOL/VOLUME". Network disks are left out. */
int state_snapshot_files(const char *snapshot, struct state_strings *files, struct err *err);
/* The same without backing files: only the files that the VM has written itself. */
int state_snapshot_own_files(const char *snapshot, struct state_strings *files, struct err *err);

/* Computes one digest for each of n <filter> documents. A digest covers the filter's rules and
 * those of all filters that it refers to, but no UUID. ret_digests receives "NAME DIGEST" lines. */
void state_filter_digests(char *const *filters, size_t n, struct state_strings *ret_digests);

/* Adds "NETWORK DIGEST" and "NETWORK PORTGROUP DIGEST" for a <network>. A digest covers the
 * settings that decide who can reach a guest: forwarding, port isolation and VLAN tags. */
void state_network_digests(const char *network, struct state_strings *digests);

#endif
