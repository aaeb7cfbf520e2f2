/* finding.h - the order of the status's health findings, which every display follows. Pure.
 *
 * docs/openapi.json describes a finding. An alarm is a finding that is a warning or an error. An
 * incident is a finding together with its consequences, which name it as their "cause". */
#ifndef SKEIN_PROTO_FINDING_H
#define SKEIN_PROTO_FINDING_H

#include <jansson.h>
#include <stdbool.h>

#define FINDING_ACKNOWLEDGED_MAX_S (30 * 86400)

enum finding_severity { FINDING_ERROR, FINDING_WARNING, FINDING_INFO };

enum finding_severity finding_get_severity(const json_t *finding);
bool finding_is_acknowledged(const json_t *finding);
bool finding_is_consequence(const json_t *finding);
/* Returns "CODE ABOUT" of any object with these members, as a valid name for the replicated state.
 * To be freed. */
char *finding_make_key(const json_t *finding);

/* Sorts the list. An incident stays together, with its cause first, and ranks as its most urgent
 * member. Errors precede warnings, acknowledged alarms and information. Within each of these
 * levels, every code appears once before any code repeats. */
void finding_rank_all(json_t *findings);

#endif
