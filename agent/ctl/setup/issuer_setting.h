/* issuer_setting.h - edits the issuer group of an existing agent.conf, and keeps all other text.
 * Pure. */
#ifndef SKEIN_AGENT_CTL_SETUP_ISSUER_SETTING_H
#define SKEIN_AGENT_CTL_SETUP_ISSUER_SETTING_H

#include <stddef.h>

/* Replaces each retired HOST:PORT in the group with from. If listen is not NULL, adds it to a group
 * that has none. Otherwise, a host that listens on a retired address stops issuing. To be freed. */
char *issuer_setting_update(const char *conf, const char *const *retired, size_t n_retired,
                            const char *from, const char *listen);

#endif
