/* xml_map.h - rewrites a definition for the destination of a migration. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_MAP_H
#define SKEIN_AGENT_IO_DEFINITION_XML_MAP_H

#include "agent/io/definition/xml_disk.h"
#include "planner/core/model/site_map.h"

struct xml_map {
    const struct site_map *map;
    /* The mapped networks that are libvirt networks on the destination, separated by commas. The
     * others are bridges or physical interfaces. */
    const char *libvirt_networks;
    const struct disk_layer *copied; /* the top layers of the copied disks, with their paths */
    size_t n_copied;
    bool merges_layers; /* the copies have no backing files */
};

/* Rewrites XML whose root element is `root` ("domain" or "domainsnapshot"). Only interface sources,
 * and the sources and backing files of copied disks, change. The caller frees *ret. */
int xml_map_apply(const struct xml_map *m, const char *text, const char *root, char **ret,
                  struct err *err);

#endif
