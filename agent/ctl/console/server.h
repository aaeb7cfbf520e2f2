/* server.h - the web page on this machine's loopback, for one person: serves its files, hands calls
 * on to an agent, and signs with the key that `skein console` was started with. Nothing can be read
 * without an address that it printed. */
#ifndef SKEIN_AGENT_CTL_CONSOLE_SERVER_H
#define SKEIN_AGENT_CTL_CONSOLE_SERVER_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/sign.h"

struct console_server; /* opaque; answers in threads of its own */

struct console_user {
    const struct signer *signer; /* NULL: the console is read-only */
    const struct sign_args *sign;
    const char *directory; /* the identity directory; NULL: the console cannot change users */
};

/* Opens the web server, which runs until exit. Port 0: any free port. Arguments are borrowed. */
int console_server_open(const struct cli *cli, const struct console_user *user, unsigned port,
                        struct console_server **ret, struct err *err);

/* A new address that lets one browser in, once; to be freed. */
char *console_server_address(struct console_server *s);

#endif
