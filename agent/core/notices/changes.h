/* changes.h - which differences between the current notices and a receiver's knowledge go into its
 * next message. Pure.
 *
 * An incident causes one message at its start and one at its end:
 *
 *   change                                  causes a message
 *   a finding begins or ends                after the delay, or at once if it is urgent
 *   a consequence of a known cause begins   if it is the first error, or an error that persists
 *   a consequence of a known cause ends     never
 *   a cause ends while its warnings remain  when they end too, or after 20 times the delay
 *
 * A change that causes no message goes with the next one. The morning summary is sent alone. */
#ifndef SKEIN_AGENT_CORE_NOTICES_CHANGES_H
#define SKEIN_AGENT_CORE_NOTICES_CHANGES_H

#include <jansson.h>

#include "proto/base/units.h"

/* The three objects have the keys of notices (wanted.h). */
struct notice_changes {
    const json_t *wanted, *told;
    const json_t *since; /* when each difference between the two appeared */
    msec now, delay;
};

/* Returns a new list of keys, which is empty if no message is due. */
json_t *notice_changes_select(const struct notice_changes *changes);

#endif
