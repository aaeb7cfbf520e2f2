/* xml_disk.h - the disks of a domain definition, layer by layer. Pure.
 *
 * The parser has a list of the attributes and child elements of <disk> and <source> that a copy is
 * known to preserve (libvirt's domaincommon.rng, up to version 11). Anything else, including what a
 * later libvirt adds, is reported in disk_chain.unsupported. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_DISK_H
#define SKEIN_AGENT_IO_DEFINITION_XML_DISK_H

#include "agent/io/definition/xml.h"

#define DISK_LAYERS_MAX 200 /* libvirt's own limit */

/* All strings are owned and may be NULL. */
struct disk_layer {
    enum disk_kind kind;
    char *path; /* FILE, BLOCK; for a VOLUME the caller may fill it in */
    char *pool, *volume;
    char *format;
    char *data_file; /* of <dataStore> */
    bool encrypted;
};

struct disk_chain {
    char *target;
    struct disk_layer *layers; /* the top layer comes first; there is at least one */
    size_t n_layers;
    bool discards;   /* discard='unmap' */
    bool terminated; /* an empty <backingStore/> says that there are no more layers */
    char *secret_uuid, *secret_usage; /* of the top layer's encryption; or NULL */
    char *source_children; /* XML of the <encryption> and <seclabel> that a copy needs; or "" */
    char unsupported[96];  /* a feature that a copy would not preserve; "": none */
};

struct disk_chains {
    struct disk_chain *items;
    size_t n;
};

/* Empty drives are left out. */
int disk_chains_parse(const char *text, struct disk_chains *ret, struct err *err);
void disk_chains_done(struct disk_chains *chains);
const struct disk_chain *disk_chains_find(const struct disk_chains *chains, const char *target);

/* Returns a disk whose chain contains path, or NULL. The top layer of disk `target` is ignored. */
const struct disk_chain *disk_chains_find_other_disk_using_path(const struct disk_chains *chains,
                                                                const char *target,
                                                                const char *path);

/* Appends a layer that only the image header names. format may be NULL. */
void disk_chain_append(struct disk_chain *chain, const char *path, const char *format);

/* Removes the top layer of a chain that has several. */
void disk_chain_drop_top(struct disk_chain *chain);

/* Escapes text for XML content or an attribute value. The caller frees the result. */
char *disk_xml_escape(const char *text);

#endif
