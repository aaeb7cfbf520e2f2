/* alarms.h - the acknowledgements of alarms in the replicated state. Pure.
 *
 * Only the list of findings reads them (api/alarms.h), so they influence no decision. An expired
 * acknowledgement stays until its alarm ends, so that the alarm can be announced again. */
#ifndef SKEIN_AGENT_CORE_STATE_ALARMS_H
#define SKEIN_AGENT_CORE_STATE_ALARMS_H

#include "agent/core/state/state.h"

#define ALARM_ACKNOWLEDGEMENTS_MAX 2000

struct alarm_command {
    enum alarm_verb verb;
    int64_t extent;
    msec until;
    char comment[COMMAND_REASON_MAX];
};

/* finding_make_key() of t->command identifies the alarm. */
int alarm_command_read(const struct trust_command *t, struct alarm_command *ret, struct err *err);
/* Returns a new list of objects with "code", "about" and "extent": the command, and its "with". */
json_t *alarm_command_list_alarms(const json_t *command);

size_t state_list_acknowledgements(const struct state *st, Skein__Acknowledgement *const **ret);

#endif
