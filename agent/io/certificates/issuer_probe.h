/* issuer_probe.h - checks every few minutes that a certificate issuer responds, so that a lost
 * issuer is noticed months before a renewal needs it. Used on the loop thread only. */
#ifndef SKEIN_AGENT_IO_CERTIFICATES_ISSUER_PROBE_H
#define SKEIN_AGENT_IO_CERTIFICATES_ISSUER_PROBE_H

#include "agent/io/base/background.h"
#include "agent/io/config/config.h"

/* Initialise with {0}. */
struct issuer_probe {
    struct background *running;
    msec started_at;    /* wall; of the last probe */
    msec failing_since; /* wall; 0: the last probe succeeded */
    msec failed_at;     /* wall; the start of the last probe that failed */
    struct err failure;
};

/* Collects the result of a probe, and starts the next one when it is due. Never blocks. */
void issuer_probe_tick(struct issuer_probe *p, const struct config *config, msec wall);
void issuer_probe_done(struct issuer_probe *p);

/* The address at which this host reaches entry i of issuer.from. */
const char *issuer_address(const struct config *config, size_t i);

#endif
