/* mesh.h - the TLS transport (tls/transport/transport.h) on the agent's loop.
 * ZMQ_FD is edge-triggered and says little: before the loop sleeps the socket is asked again
 * (prepare), and an idle handle keeps the loop awake while there is more (check drains a budget).
 */
#ifndef SKEIN_AGENT_IO_DAEMON_CLUSTER_MESH_H
#define SKEIN_AGENT_IO_DAEMON_CLUSTER_MESH_H

#include <uv.h>

#include "proto/base/err.h"
#include "proto/skein.pb-c.h"
#include "tls/transport/transport.h"

struct mesh; /* opaque; belongs to the loop thread */

/* Binds. Which links there are is decided by the cores. */
int mesh_open(uv_loop_t *loop, const struct transport_conf *conf, struct mesh **ret,
              struct err *err);
/* Best effort: 0, or negative when it is known that it cannot arrive. */
int mesh_send(struct mesh *mesh, const char *host, const Skein__Frame *frame, struct err *err);
/* Likewise; without a link the frame waits for one for three seconds, as requests do. */
int mesh_send_soon(struct mesh *mesh, const char *host, const uint8_t *bytes, size_t len,
                   struct err *err);
/* Sends the frames that wait for this host. Call it when the link to the host is up. */
void mesh_send_queued(struct mesh *mesh, const char *host);
struct transport *mesh_get_transport(const struct mesh *mesh); /* borrowed */
void mesh_close(struct mesh *mesh);

#endif
