/* causes.h - which finding is a consequence of which. Pure. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_CAUSES_H
#define SKEIN_AGENT_CORE_FINDINGS_CAUSES_H

#include <jansson.h>

/* Gives each consequence the member "cause": {"code", "about"}. A cause never has a cause. */
void causes_link(json_t *findings);

/* Returns a new index of the findings for causes_find(). */
json_t *causes_index(const json_t *findings);
/* Returns the finding in the index that is the root cause of this one, or NULL. A cause that does
 * not list its "hosts", as one that has ended, may have affected any host. */
json_t *causes_find(const json_t *index, const json_t *finding);

#endif
