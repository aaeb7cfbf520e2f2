/* prometheus_labels.h - finds the host and the VM that a series describes. Pure.
 * Names are matched here and never put into a query, so any name is safe. */
#ifndef SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_LABELS_H
#define SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_LABELS_H

#include "planner/trace/import.h"

#define LABELS_OF_HOST "host, hostname, node, nodename, instance"

struct labels {
    const struct import *import;
    json_t *hosts; /* {NAME or ADDRESS: the host's index, or -1 if it is ambiguous} */
    json_t *votes; /* {ADDRESS: {HOST: the number of its VMs}} */
};

void labels_init(struct labels *l, const struct import *im);
void labels_done(struct labels *l);

/* An exporter's address that is no host name belongs to the host that has most of its VMs. Pass
 * the labels of each recent series to the first function, and then call the second. */
void labels_note_location(struct labels *l, const json_t *labels);
void labels_resolve_addresses(struct labels *l);

/* Also recognises a BMC's name, such as hv1-ipmi. Returns the host's index, or -1. */
int labels_find_host(const struct labels *l, const json_t *labels);
const char *labels_get_host_name(const struct labels *l, int host); /* NULL for -1 */
/* Returns the result of import_find_vm(). *ret_name is NULL if no label names a VM. */
int labels_find_vm(const struct labels *l, const json_t *labels, const char **ret_name);

#endif
