/* errand.h - one notification on its way to one receiver. An errand copies all that it needs, so
 * it can run in any thread. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_ERRAND_H
#define SKEIN_AGENT_IO_INTEGRATIONS_ERRAND_H

#include <jansson.h>

#include "agent/io/integrations/notifier_settings.h"
#include "proto/base/err.h"

struct errand; /* opaque */

/* The receiver is settings->to[index]. settings must have passed notifier_check(). */
struct errand *errand_new(const struct notifier_settings *settings, size_t index,
                          const char *cluster, const char *host, const json_t *message,
                          int timeout_ms);

/* Delivers the notification, and blocks. The signatures are those of agent/io/base/background.h. */
void errand_run(void *errand);
void errand_free(void *errand);

/* The code is ERR_OK if the receiver accepted the notification. */
const struct err *errand_result(const struct errand *errand);

#endif
