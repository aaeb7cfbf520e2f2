/* settings_transfer.h - sends the cluster settings, or their recent changes, to one host. Pure.
 *
 * A store with many tags exceeds what a link can queue, so a transfer takes several turns. It keeps
 * its own copy, and therefore finishes even while the store keeps changing. */
#ifndef SKEIN_AGENT_CORE_LEADER_SETTINGS_TRANSFER_H
#define SKEIN_AGENT_CORE_LEADER_SETTINGS_TRANSFER_H

#include "agent/core/base/step.h"
#include "agent/core/orders/settings.h"

struct settings_transfer; /* opaque */

struct settings_transfer *settings_transfer_new(const Skein__Settings *message);
/* Starts another transfer of the same message, without copying it. */
struct settings_transfer *settings_transfer_share(const struct settings_transfer *other);
void settings_transfer_free(struct settings_transfer *t); /* NULL is fine */
/* Returns a message that has only changed_ms and since_ms. */
const Skein__Settings *settings_transfer_get_versions(const struct settings_transfer *t);

/* Sends the next part, and adds its size to *sent. Returns true after the last part. */
bool settings_transfer_continue(struct settings_transfer *t, struct step *s, const char *host,
                                size_t *sent);

bool settings_transfer_is_finished(const struct settings_transfer *t);

#endif
