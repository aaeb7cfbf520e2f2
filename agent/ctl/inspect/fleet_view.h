/* fleet_view.h - hosts and VMs as tables. Documents must be tidy (text.h). */
#ifndef SKEIN_AGENT_CTL_INSPECT_FLEET_VIEW_H
#define SKEIN_AGENT_CTL_INSPECT_FLEET_VIEW_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "proto/base/err.h"

struct fleet_view;
extern const struct fleet_view fleet_hosts; /* "hosts" of /v1/hosts */
extern const struct fleet_view fleet_vms;   /* "vms" of /v1/vms */

/* By name, or what uses most first: a host's share of what it has, a VM's cores and memory. */
enum fleet_order { FLEET_BY_NAME, FLEET_BY_CPU, FLEET_BY_MEMORY, FLEET_BY_HEAT, FLEET_ORDERS };

/* The first `most` of the list (SIZE_MAX: all). */
void fleet_print(FILE *to, const struct fleet_view *view, const json_t *list,
                 enum fleet_order order, size_t most, bool wide);
/* Sorts by a column's title, and then by name. Numbers descend, and a leading "-" reverses that. */
int fleet_sort(const struct fleet_view *view, json_t *list, const char *title, struct err *err);
/* These functions keep the order of the list. CSV has all columns, with plain numbers. */
void fleet_print_table(FILE *to, const struct fleet_view *view, const json_t *list, bool wide);
void fleet_print_csv(FILE *to, const struct fleet_view *view, const json_t *list);
void fleet_print_names(FILE *to, const json_t *list);
void fleet_print_item(FILE *to, const struct fleet_view *view, const json_t *item);
/* If there are any, these print an empty line and a table of a host's pools or a VM's disks. */
void fleet_print_pools(FILE *to, const json_t *host);
void fleet_print_disks(FILE *to, const json_t *vm);

#endif
