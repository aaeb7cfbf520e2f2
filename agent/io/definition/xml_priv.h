/* xml_priv.h - a text of libvirt's as a tree, bounded: what the reading of VMs
 * (definition/xml.c) and of hosts (definition/xml_host.c) share. A node may be NULL
 * everywhere but in xml_is: it has no children, attributes and content. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_XML_PRIV_H
#define SKEIN_AGENT_IO_LIBVIRT_XML_PRIV_H

#include <libxml/parser.h>
#include <libxml/tree.h>

#include "agent/io/definition/xml.h"

/* Disks, networks, machines, models, features: beyond that it is no host. */
#define XML_ITEMS_MAX 1024
#define XML_BYTES_MAX (UINT64_C(1) << 60)

/* The metadata in which libvirt/vm/autostart.c records a suspended autostart. */
#define XML_AUTOSTART_URI "https://skein.dev/suspended-autostart/1"

typedef const xmlNode *node_t;

DEFINE_CLEANUP(xmlDoc, xmlFreeDoc)

/* what: for messages; root: what the document must be. */
int xml_parse(const char *what, const char *text, const char *root, xmlDoc **ret, struct err *err);

#define ANY_ELEMENT NULL /* an element name that matches every element */
bool xml_is(node_t n, const char *name);
node_t xml_next(node_t n, const char *name); /* n or the next beside it of that name */
node_t xml_child(node_t n, const char *name);

/* Loops over the child elements of `of` that have this name. */
#define foreach(it, of, name)                                                                      \
    for (node_t it = xml_child(of, name); it != NULL; it = xml_next(it->next, name))

/* To be freed by xmlFree: _xml_text_. */
char *xml_attr(node_t n, const char *name);
char *xml_content(node_t n);

#define _xml_text_ _cleanup_(xml_text_freep) char *

static inline void xml_text_freep(char **p)
{
    xmlFree(*p);
}

bool xml_attr_is(node_t n, const char *name, const char *want);
/* Reads an unsigned decimal number of at most limit. */
bool xml_parse_number(const char *text, uint64_t limit, uint64_t *ret);
uint32_t xml_attr_number(node_t n, const char *name); /* 0 if it is missing or invalid */
/* Reads a size in n's unit from an attribute, or from n's content if `attribute` is NULL. */
bool xml_bytes(node_t n, const char *attribute, uint64_t *ret);
/* <x unit='KiB'>N</x> in KiB, rounded up. */
bool xml_kib(node_t n, uint64_t *ret);

/* The size of the huge pages that a <domain>'s memory is in, 2048 where none is named; 0: in none.
 */
uint32_t xml_hugepages_kib(node_t domain);
/* Returns a new list as in planner/core/model/cpu_list.h, or NULL if the VM has no such CPUs. */
char *xml_read_dedicated_cpus(node_t domain, uint32_t vcpus);

/* A copy, or NULL when there is no text or it may not stand in a message. */
char *xml_clean(const char *text);
char *xml_clean_attr(node_t n, const char *name);
char *xml_clean_content(node_t n);
char *xml_empty_if_null(char *text); /* returns text, or a new "" if text is NULL */

enum disk_kind xml_disk_kind(node_t n); /* of a <disk> or a <backingStore> */

/* A node as text; the caller frees it. */
char *xml_dump(node_t n);

/* definition/xml_devices.c: something in the way of the VM (planner/core/model/blocker.h); a device
 * of its host's. */
void xml_add_blocker(Skein__VmDetail *vm, const char *code, const char *remedy, const char *said,
                     ...) __attribute__((format(printf, 4, 5)));
/* One that some QEMUs have and others not: it holds unless the VM's own says otherwise. */
void xml_add_doubted(struct domain_xml *d, const char *code, const char *remedy, const char *said);
void xml_read_devices(struct domain_xml *d, node_t root);

void xml_read_metadata(struct domain_xml *d, node_t root); /* definition/xml_metadata.c */

/* definition/xml_paths.c: adds the files and places that a <domain> names. */
struct vm_needs;
void xml_read_paths(struct vm_needs *n, node_t root);

/* To a message's strings, where they are clean. */
void xml_add_attr(char ***items, size_t *n, node_t node, const char *name);
void xml_add_content(char ***items, size_t *n, node_t node);
/* Appends a formatted string to the list. Returns false if it is too long or not valid text. */
bool xml_string_list_append_printf(char ***items, size_t *n, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
#define XML_OFFER_ACCOUNT "runs-as" /* QEMU's user and group, as in "runs-as:+107:+107" */
/* Adds "KIND:VALUE" to the features that the host offers. value may be NULL. */
void xml_add_host_feature(Skein__HostCapability *cap, const char *kind, const char *value);
/* The names of the features that a <cpu> requires, sorted. */
void xml_add_features(char ***items, size_t *n, node_t cpu);

#endif
