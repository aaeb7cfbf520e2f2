/* prometheus_load.h - imports the VMs' load and the hosts' power from Prometheus. */
#ifndef SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_LOAD_H
#define SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_LOAD_H

#include "agent/ctl/survey/prometheus.h"
#include "planner/trace/import.h"

struct prometheus_load {
    int64_t from, until, step; /* seconds */
    const char *match;         /* label matchers for the libvirt metrics, or NULL */
    const char *cpu_query, *memory_query, *power_query; /* the user's own, or NULL */
    bool is_percent;                                    /* the unit of cpu_query; otherwise cores */
};

int prometheus_load_import(struct prometheus *p, const struct prometheus_load *load,
                           struct import *im, struct err *err);

#endif
