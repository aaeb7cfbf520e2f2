/* duration.h - the value of a flag that takes a duration (proto/base/quantity.h). */
#ifndef SKEIN_AGENT_CTL_COMMON_DURATION_H
#define SKEIN_AGENT_CTL_COMMON_DURATION_H

#include <stdint.h>

#include "proto/base/err.h"

/* Whole seconds from 1 to max; ERR_INVALID names what. */
int duration_parse(const char *what, const char *text, int64_t max, int64_t *ret, struct err *err);

#endif
