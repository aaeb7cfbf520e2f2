/* real_plans.h - answers an evaluation with the real worker and the shell's own translation, but
 * within this process and with a low search effort. */
#ifndef SKEIN_TESTS_SIM_REAL_PLANS_H
#define SKEIN_TESTS_SIM_REAL_PLANS_H

#include "agent/io/effects/worker_exchange.h"

/* A policy with this text hangs in a library function whenever another policy consults it. */
#define REAL_PLANS_HANG "this hook hangs"

/* *ret must be zeroed. End it with evaluated_done(). */
int real_plan(const struct evaluation *e, struct evaluated *ret, struct err *err);

#endif
