/* local_removals.h - removals and revocations that this host has applied, but that the voters have
 * not accepted. Pure.
 *
 * Without a quorum, an admin installs a roster and a revocation list as files. The voters may then
 * accept documents from another copy of the identity directory, which lack that change. The host
 * must follow the voters, or it would miss their later removals. It therefore keeps this record
 * until the voters' documents have the change too.
 *
 * The record is a JSON object, which starts empty and can be stored. */
#ifndef SKEIN_AGENT_IO_CERTIFICATES_LOCAL_REMOVALS_H
#define SKEIN_AGENT_IO_CERTIFICATES_LOCAL_REMOVALS_H

#include "agent/core/base/trust.h"
#include "proto/skein.pb-c.h"
#include "tls/signed/roster.h"

/* Records what the host's documents have withdrawn since the last call. Returns true if the record
 * has changed. */
bool local_removals_note(json_t *record, const struct trust_roots *own, msec wall);
/* Forgets the changes that the voters' documents have, and marks the others as missing from the
 * cluster. Returns true if the record has changed. */
bool local_removals_compare(json_t *record, const struct trust_roots *agreed);

/* Fails with ERR_DENIED if the host's roster lists this user only because the cluster has missed a
 * removal. */
int local_removals_admit(const json_t *record, const struct roster *own, const char *user,
                         struct err *err);
/* Adds a finding for each change that is missing from the cluster. */
void local_removals_report(const json_t *record, msec wall, Skein__HostChecks *checks);

#endif
