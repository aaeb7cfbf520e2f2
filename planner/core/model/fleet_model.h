/* fleet_model.h - the stated facts of all hosts and VMs, typed and indexed. Pure.
 *
 * A decision builds a fleet (agent/core/model/fleet.h), edits it, and then resolves it into a
 * struct model for a search, or writes it as a snapshot (fleet_json.h).
 *
 * Hosts and VMs use the structs of model.h, but only the members that have a row in model_fields.c
 * are set. Unlike in a struct model, no defaults apply, and strings are borrowed and not interned.
 */
#ifndef SKEIN_PLANNER_CORE_MODEL_FLEET_MODEL_H
#define SKEIN_PLANNER_CORE_MODEL_FLEET_MODEL_H

#include <jansson.h>

#include "planner/core/model/model.h"
#include "proto/base/text_index.h"
#include "proto/base/util.h"

#define SNAPSHOT_SCHEMA "skein.snapshot/1"

struct fleet_model {
    struct model_host *hosts;
    size_t n_hosts, cap_hosts;
    struct model_vm *vms;
    size_t n_vms, cap_vms;
    struct text_index host_index, vm_index;
    /* The other members of a snapshot, such as the rules, the limits and the policies. Most are
     * documents that users have signed, or that only Lua reads. */
    json_t *terms;
    struct arena arena; /* for lists, and for strings that nothing else owns */

    struct fleet_growth {
        void *items;
        int n, capacity;
    } growth; /* the last result of fleet_grow() */
};

/* The body must not add hosts or VMs. */
#define FOR_EACH_FLEET_HOST(h, fleet)                                                              \
    for (struct model_host *h = (fleet)->hosts;                                                    \
         h != NULL && h < (fleet)->hosts + (fleet)->n_hosts; h++)
#define FOR_EACH_FLEET_VM(vm, fleet)                                                               \
    for (struct model_vm *vm = (fleet)->vms; vm != NULL && vm < (fleet)->vms + (fleet)->n_vms; vm++)

struct fleet_model *fleet_model_new(void);
void fleet_model_free(struct fleet_model *fleet); /* NULL is fine */
DEFINE_CLEANUP(struct fleet_model, fleet_model_free)

/* Both return a record whose other facts are unknown. It replaces any record of the same name or
 * UUID. Earlier pointers to hosts, or to VMs, become invalid. uuid may be NULL. */
struct model_host *fleet_put_host(struct fleet_model *fleet, const char *name);
struct model_vm *fleet_put_vm(struct fleet_model *fleet, const char *uuid);

/* Both return NULL if there is none. */
struct model_host *fleet_find_host(const struct fleet_model *fleet, const char *name);
struct model_vm *fleet_find_vm(const struct fleet_model *fleet, const char *uuid);

/* Removes a host that has no VMs. The last host takes its position. */
void fleet_remove_host(struct fleet_model *fleet, struct model_host *host);

/* Returns a copy that lives as long as the fleet, or NULL for NULL. */
const char *fleet_copy_text(struct fleet_model *fleet, const char *text);

/* Returns the n items, or a copy of them, with room for one more. */
void *fleet_grow(struct fleet_model *fleet, const void *items, int n, size_t size);

/* Appends a copy of the text. */
void fleet_append_text(struct fleet_model *fleet, struct model_strings *list, const char *text);

/* Both borrow their strings, and keep the list sorted. A NULL or invalid tag is ignored. */
void fleet_set_tag(struct fleet_model *fleet, struct model_tags *tags, const char *key,
                   const char *value);
void fleet_set_value(struct fleet_model *fleet, struct model_values *values, const char *name,
                     milli value);

/* Gives the same model as model_parse() of the fleet's snapshot, but without a digest. The model
 * borrows nothing. Defined in model_parse.c. */
int model_from_fleet(const struct fleet_model *fleet, struct model **ret, struct err *err);

#endif
