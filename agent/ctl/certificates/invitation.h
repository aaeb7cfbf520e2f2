/* invitation.h - receives a user's new passkey through agents that need not be trusted.
 *
 * 1. The command draws a nonce. The link contains a digest of the nonce, which is the ID.
 * 2. The browser creates a passkey, and sends its public key.
 * 3. The command keeps the first passkey that arrives, and only then reveals the nonce.
 * 4. The browser checks the nonce against the link, and shows a code of the nonce and its passkey.
 * 5. The admin types that code, and the command compares it with the code of the kept passkey.
 *
 * An attacker must choose a substitute before the nonce is known, and cannot give the browser
 * another nonce. Searching for a passkey with the same code is therefore impossible, although the
 * code is short. The command never prints the code, so the admin cannot skip the comparison.
 * agent/console/page/invite.js is the other end. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_INVITATION_H
#define SKEIN_AGENT_CTL_CERTIFICATES_INVITATION_H

#include "agent/ctl/common/cli.h"
#include "proto/base/hash.h"

#define INVITATION_ID_SIZE 33 /* 128 bits in hexadecimal */

struct invitation {
    /* Set by the caller, and borrowed. */
    const struct cli *cli;
    const char *user;
    FILE *to; /* for the link and for progress */

    char *origin;  /* of the console; owned */
    msec deadline; /* by clock_since_power() */
    char nonce[HASH_HEX_SIZE], id[INVITATION_ID_SIZE];
    json_t *passkey; /* owned; NULL until one arrives, and never replaced */
};

/* Registers the invitation and prints its link. If `address` is NULL, notices.console is used. */
int invitation_open(struct invitation *inv, const char *address, msec lifetime, struct err *err);
/* Waits for the passkey, and reads its code from standard input. Trust inv->passkey only if this
 * function succeeds. */
int invitation_confirm(struct invitation *inv, struct err *err);
/* Sends the final state to the browser. */
void invitation_close(struct invitation *inv, const char *state);
void invitation_done(struct invitation *inv);

#endif
