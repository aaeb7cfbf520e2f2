/* tag_catalog.h - the hosts, VMs and tags that the tag commands need, fetched in a few requests. */
#ifndef SKEIN_AGENT_CTL_COMMON_TAG_CATALOG_H
#define SKEIN_AGENT_CTL_COMMON_TAG_CATALOG_H

#include "agent/ctl/common/cli.h"

struct tag_catalog {
    /* Maps "vm/NAME", "vm/UUID", "host/NAME" and the same without the kind to the subject
     * {"id", "name", "is_host"}, or to null if the word is ambiguous. */
    json_t *subjects;
    json_t *rows; /* of the listing, by the name of the tag's setting */
};

void tag_catalog_done(struct tag_catalog *c);
/* Fetches the hosts and VMs with their effective tags, and replaces the catalog's content. */
int tag_catalog_load(const struct cli *cli, struct tag_catalog *c, struct err *err);
/* Adds the signed tags of the listed subjects to the rows, and possibly others. Without subjects,
 * adds all signed tags, including those of hosts and VMs that are gone. */
int tag_catalog_add_signed(const struct cli *cli, struct tag_catalog *c, const json_t *subjects,
                           struct err *err);

#endif
