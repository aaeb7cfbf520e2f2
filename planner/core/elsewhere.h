/* elsewhere.h - where else could one VM run? Each host's answer, as people and programs read it.
 * Pure. */
#ifndef SKEIN_PLANNER_CORE_ELSEWHERE_H
#define SKEIN_PLANNER_CORE_ELSEWHERE_H

#include <jansson.h>
#include <stddef.h>

#include "planner/core/model/model.h"
#include "proto/base/err.h"

/* snapshot: skein.snapshot/1. {"places": [{"host", "code", "message", "relax", "possible"}...]}.
 * The texts are null if nothing is in the way, and "possible" is true if a user may request the
 * move; a new reference. ERR_NOT_FOUND: the snapshot has no such VM. */
int elsewhere_ask(const char *snapshot, size_t len, const char *uuid, json_t **ret,
                  struct err *err);

/* Returns the same list for a parsed model, in which it lifts the VM's hold and back-off. */
json_t *elsewhere_list_places(struct model *m, int vm, bool copy_storage);

#endif
