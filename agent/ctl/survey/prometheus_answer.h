/* prometheus_answer.h - reads the answer to a Prometheus range query. Pure.
 * An answer can have millions of values, so it is read one series at a time. */
#ifndef SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_ANSWER_H
#define SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_ANSWER_H

#include <jansson.h>

#include "proto/base/err.h"

/* The times first, first + step, ... at which a query is evaluated, in seconds since 1970. */
struct prometheus_grid {
    int64_t first, step;
    int n;
};

struct prometheus_point {
    int index;    /* in the grid */
    double value; /* finite, and not negative */
};

struct prometheus_series {
    json_t *labels;
    struct prometheus_point *points;
    size_t n;
};

struct prometheus_reader {
    struct prometheus_grid grid;
    /* Called for each series that has points, and again for each further answer. */
    void (*take)(void *arg, const struct prometheus_series *series);
    void *arg;
    size_t n_points; /* taken so far */
};

/* Appends the server's new warnings to the list. Fails unless the answer reports success. */
int prometheus_read_answer(const char *text, size_t len, struct prometheus_reader *reader,
                           json_t *warnings, struct err *err);

#endif
