/* xml_backup.h - detects a running backup from a domain's XML. Pure.
 *
 * A typical backup script adds a temporary overlay to each disk, copies the backing file, and then
 * commits and deletes the overlay. libvirt shows no job while the script is copying.
 *
 * libvirt numbers a running VM's images (attribute "index") in the order in which it opens them,
 * and opens an existing chain from the top down. An image with a higher index than its backing file
 * was therefore added while the VM ran, unlike the overlay of a linked clone. The indexes survive a
 * restart of libvirt, but not a shutdown of the VM. The persistent definition therefore gets a
 * record of such overlays (proto/local_hold.h). */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_BACKUP_H
#define SKEIN_AGENT_IO_DEFINITION_XML_BACKUP_H

#include "agent/io/definition/xml.h"
#include "proto/base/units.h"

struct backup_xml {
    bool is_held;      /* the VM has a local hold that has not expired */
    msec hold_until;   /* wall-clock expiry of the hold; TIME_MAX if it cannot be parsed */
    char *hold_reason; /* owned; or NULL */
    /* Owned. The target of the first writable disk that got an overlay while the VM ran, or NULL.
     * Overlays that an operator has told Skein to ignore do not count. */
    char *overlaid_disk;
};

/* Returns true for an overlay that is known not to belong to a backup. The path may be NULL. */
typedef bool (*backup_xml_filter)(const char *path);

/* Parses the local hold and the backup overlays from domain XML. `now` is the wall-clock time. */
int backup_xml_parse_hold_and_overlays(const char *text, msec now, backup_xml_filter is_exempt,
                                       struct backup_xml *ret, struct err *err);
void backup_xml_done(struct backup_xml *b);

/* Compares the record in the persistent definition with the running VM's overlays. Returns true if
 * it must change, and sets *ret to the new element, or to NULL for none. The caller frees it. */
bool backup_xml_update_record(const char *live, const char *persistent, msec now,
                              backup_xml_filter is_exempt, char **ret);

#endif
