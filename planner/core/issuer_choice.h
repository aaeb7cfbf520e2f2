/* issuer_choice.h - chooses the host that issues the certificates from now on. Pure.
 *
 * The issuer never enters standby, so the duty belongs on a host that stays awake anyway. */
#ifndef SKEIN_PLANNER_CORE_ISSUER_CHOICE_H
#define SKEIN_PLANNER_CORE_ISSUER_CHOICE_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* Returns the running host that is least likely to sleep, or NULL. It is one of the keys of
 * `reachable`, and not `leaving`. The name is borrowed from the model. */
const char *issuer_choose_successor(const struct model *m, const json_t *reachable,
                                    const char *leaving);

#endif
