/* unobservable.h - whether the leader lacks the evidence to say that an alarm is resolved. Pure.
 *
 * A finding also disappears from the status if its sensor cannot be read, or if a new leader has
 * not watched for long enough. Neither may end a notification or an acknowledgement. */
#ifndef SKEIN_AGENT_CORE_API_UNOBSERVABLE_H
#define SKEIN_AGENT_CORE_API_UNOBSERVABLE_H

#include "agent/core/fleet/view.h"

struct alarm_observer {
    const struct view *view;
    const struct node_conf *conf;
    struct moment now;
    msec leads_since; /* mono; 0: for a long time */
};

/* key: "CODE ABOUT" of a finding that the status does not list now. */
bool alarm_is_unobservable(const struct alarm_observer *observer, const char *key);

#endif
