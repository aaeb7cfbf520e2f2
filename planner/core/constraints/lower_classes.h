/* lower_classes.h - group the VMs that fit the same hosts, so that each host is checked only once
 * for each group. Pure. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_CLASSES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_LOWER_CLASSES_H

#include "planner/core/constraints/lower.h"
#include "proto/base/util.h"

struct class_key {
    uint64_t *words;
    size_t n, cap;
};

struct class_table {
    struct arena keys;
    struct intern numbers; /* of the keys */
    struct class_key key;  /* scratch space */
    int64_t least_available_mib;
};

/* The must rules about hosts must already be indexed. */
void lower_classes_begin(struct lower *l, struct class_table *ret);
/* Sets the VM's class and shape. */
void lower_classes_add(struct lower *l, struct class_table *t, int vm);
/* Frees the table. */
void lower_classes_end(struct lower *l, struct class_table *t);

/* Is the VM compatible with the host, and do the must rules about hosts allow the VM there? */
bool lower_class_allows(struct lower *l, int vm, int host);
/* Returns the cached result of copy_rule_check_host_compatibility(). */
enum fit_code lower_class_check_compatibility(struct lower *l, int vm, int host);

#endif
