/* command.h - the signed commands of high availability. Pure.
 *   {"type": "ha-enable", "until_revoked": true, "tags": ["KEY=VALUE" or "KEY"...],
 *    "fencers": [HOST...], "fence_timeout_s": N, "fences_per_hour": N, "power_on": BOOL}
 *   {"type": "ha-disable"}
 *   {"type": "ha-drill", "host": HOST}
 *   {"type": "ha-confirm", "host": HOST, "loss": N}
 *   {"type": "ha-restart", "uuids": [UUID...]}
 *   {"type": "ha-acknowledge", "uuids": [UUID...]} or {"type": "ha-acknowledge", "host": HOST}
 * Each may have a "reason". */
#ifndef SKEIN_AGENT_CORE_HA_COMMAND_H
#define SKEIN_AGENT_CORE_HA_COMMAND_H

#include "agent/core/orders/command.h"
#include "proto/base/util.h"

#define HA_NAME_SIZE 256
#define HA_TAGS_MAX 16
#define HA_FENCERS_MAX 16
#define HA_COMMAND_VMS_MAX 200

/* What an admin has agreed to with "ha-enable". */
struct ha_consent {
    char tags[HA_TAGS_MAX][HA_NAME_SIZE]; /* a VM needs one of them; none: all VMs are selected */
    size_t n_tags;
    char fencers[HA_FENCERS_MAX][HA_NAME_SIZE]; /* hosts that may fence; none: the voters */
    size_t n_fencers;
    msec fence_timeout;       /* a host that is powered on must be unreachable for this long */
    unsigned fences_per_hour; /* running hosts that may be powered off; 0: none */
    bool power_on;            /* a fenced host is powered on again */
};

struct ha_command {
    enum ha_verb verb;
    char person[128], key[HASH_HEX_SIZE], reason[COMMAND_REASON_MAX];
    unsigned roles;
    msec issued_at, expires_at;
    struct ha_consent consent; /* ENABLE */
    json_t *json;              /* owned: the command as it was signed */
    char host[HA_NAME_SIZE];   /* CONFIRM, ACKNOWLEDGE */
    uint64_t loss;             /* CONFIRM */
    char uuids[HA_COMMAND_VMS_MAX][UUID_SIZE];
    size_t n_uuids;
};

const char *ha_verb_name(enum ha_verb verb);

/* Checks the command's form and the signer's role. End *ret with ha_command_done(), also after a
 * failure. */
int ha_command_read(const struct trust_command *c, struct ha_command *ret, struct err *err);
void ha_command_done(struct ha_command *c);

/* Reads an "ha-enable" command without checking who signed it. */
int ha_consent_read(const json_t *command, struct ha_consent *ret, struct err *err);
/* Verifies a stored consent against this trust. Works on every agent. */
int ha_consent_verify(const struct trust *trust, const char *cluster_uuid, const Skein__Vote *vote,
                      msec wall, struct ha_consent *ret, struct err *err);
bool ha_consent_selects(const struct ha_consent *consent, const Skein__VmDetail *vm);

#endif
