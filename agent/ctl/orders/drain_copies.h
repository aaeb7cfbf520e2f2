/* drain_copies.h - a drain with --include-shut-off also deletes the kept copies on its hosts. */
#ifndef SKEIN_AGENT_CTL_ORDERS_DRAIN_COPIES_H
#define SKEIN_AGENT_CTL_ORDERS_DRAIN_COPIES_H

#include "agent/ctl/common/sign.h"
#include "agent/ctl/orders/drain.h"

/* Call this after the last VM has left. Fails unless the hosts then have no kept copies. */
int drain_copies_delete(const struct cli *cli, const struct signer *signer,
                        const struct drain_hosts *hosts, struct err *err);

#endif
