/* exporter.h - the report of each plan that has ended, to those whom the configuration names: a
 * CMDB, a ticket system. The agent that plans sends it, as JSON like that of `skein report -o
 * json`: to a URL by POST, to a program on its standard input.
 *
 * Each target gets the reports in the order of the plans' ends, one at a time, until it takes it:
 * for about an hour, then that one is given up and logged. How far each is stands in a file. When
 * another agent plans from now on, it sends what ended in the ten minutes before once more: a
 * report comes at least once, and who gets it knows the plan by its id. Belongs to the loop thread.
 */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_EXPORTER_H
#define SKEIN_AGENT_IO_INTEGRATIONS_EXPORTER_H

#include <stdbool.h>
#include <uv.h>

#include "agent/core/state/state.h"
#include "proto/base/err.h"

struct exporter; /* opaque */

struct exporter_conf {
    uv_loop_t *loop;
    const char *state_dir;
    const char *const *targets; /* "https://...", "command:/PATH"; borrowed */
    size_t n_targets;
    const struct state *(*state)(void *arg); /* NULL while this agent does not plan */
    void *arg;
};

int exporter_check(const char *what, const char *target, struct err *err);
/* One document to a target; blocks. */
int exporter_deliver(const char *where, const char *document, int timeout_ms, struct err *err);

struct exporter *exporter_open(const struct exporter_conf *conf);
/* What is under way is not waited for. NULL is fine. */
void exporter_close(struct exporter *x);

#endif
