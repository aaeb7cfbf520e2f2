/* xml_backup.h - the signs of a running backup in a domain definition. Pure.
 *
 * The usual backup script puts a temporary overlay on each disk, copies the file below it, and then
 * commits and deletes the overlay. libvirt runs no job while the script copies.
 *
 * libvirt numbers the images of a running VM in the order in which it opens them (the attribute
 * "index"), and opens an existing chain from the top down. An image with a higher number than its
 * backing file was therefore added while the VM ran. libvirt keeps the numbers across its own
 * restarts, so the agent needs no record of its own. A linked clone starts with its overlay. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_BACKUP_H
#define SKEIN_AGENT_IO_DEFINITION_XML_BACKUP_H

#include "agent/io/definition/xml.h"
#include "proto/base/units.h"

/* An image that was put on top of a writable disk while the VM ran. All strings are owned. */
struct backup_overlay {
    char *target;
    char *path;    /* NULL: the overlay is a network disk */
    char *backing; /* the path of the image directly below; NULL: it has none */
};

struct backup_xml {
    bool is_held;                    /* the VM has a local hold that has not expired */
    msec hold_until;                 /* wall; TIME_MAX if the time cannot be parsed */
    char *hold_reason;               /* owned; or NULL */
    struct backup_overlay *overlays; /* excludes overlays that an operator told Skein to ignore */
    size_t n_overlays;
};

/* now is the wall clock. */
int backup_xml_parse(const char *text, msec now, struct backup_xml *ret, struct err *err);
void backup_xml_done(struct backup_xml *b);

#endif
