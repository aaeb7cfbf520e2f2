/* api_metrics.h - GET /metrics: the node in numbers (agent/core/api/metrics.h), and what this
 * process takes. */
#ifndef SKEIN_AGENT_IO_DAEMON_API_API_METRICS_H
#define SKEIN_AGENT_IO_DAEMON_API_API_METRICS_H

#include "agent/core/node.h"
#include "agent/core/orders/settings.h"
#include "agent/io/base/loop_meter.h"
#include "agent/io/config/config.h"
#include "agent/io/consensus/voter_groups.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/http/http.h"

struct energy_metrics {
    double saving_watts, saved_joules;
};

/* Everything is borrowed. True when the call was this one; it is answered. */
bool api_metrics_call(struct http *http, struct node *node, const struct mesh *mesh,
                      const struct config *config, const struct settings *settings,
                      const struct loop_meter *meter, const struct energy_metrics *energy,
                      const struct voter_groups *voters, struct moment now, uint64_t token,
                      const Skein__ApiCall *call);
/* What is left to the roots, and to the certificate by which this host issues others'. */
void api_metrics_authorities(struct buf *b, const struct config *config, msec wall);
/* What is left to libvirt's and QEMU's certificates, by their folders: see libvirt_conf.h. */
void api_metrics_hypervisor(struct buf *b, const char *libvirt, const char *pki, msec wall);

#endif
