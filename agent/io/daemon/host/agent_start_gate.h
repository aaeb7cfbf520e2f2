/* agent_start_gate.h - the socket on which libvirt's hook asks the start gate
 * (agent/io/hypervisor/start_gate.h). Only root can connect to it. */
#ifndef SKEIN_AGENT_IO_DAEMON_HOST_AGENT_START_GATE_H
#define SKEIN_AGENT_IO_DAEMON_HOST_AGENT_START_GATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct agent;
struct gate_socket;

/* Logs the cause and returns NULL if it cannot listen. The hook then refuses protected VMs. */
struct gate_socket *gate_socket_open(struct agent *a);
void gate_socket_close(struct gate_socket *g);            /* NULL is fine */
void gate_socket_take_files_again(struct gate_socket *g); /* likewise */
/* True if the core's answer was for the hook. g may be NULL. */
bool gate_socket_answered(struct gate_socket *g, uint64_t token, const void *text, size_t len);

#endif
