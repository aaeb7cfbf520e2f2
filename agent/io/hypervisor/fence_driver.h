/* fence_driver.h - runs standard fence agents, and probes a host for signs of life. The calls
 * block, and run in workers. The device files are read for every call, so a change needs no
 * restart. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_FENCE_DRIVER_H
#define SKEIN_AGENT_IO_HYPERVISOR_FENCE_DRIVER_H

#include "agent/core/base/fence_call.h"
#include "proto/base/err.h"

/* All operations except FENCE_OP_PROBE and FENCE_OP_LEASE. directory: see
 * agent/setup/fence_devices.h. */
int fence_driver_call(const char *directory, const char *host, const struct fence_call *call,
                      struct fence_result *ret, struct err *err);

/* Powers the host on through its BMC. Returns ERR_EXISTS if the power was not off. */
int fence_driver_wake(const char *directory, const char *host, struct err *err);

/* FENCE_OP_PROBE. port: libvirt's TLS port. Fails if the host cannot be probed at all. */
int fence_probe(const char *host, const char *port, const struct fence_call *call,
                struct fence_result *ret, struct err *err);

struct fence_device;

/* Checks that the fence agent can read the power state. */
int fence_driver_query(const struct fence_device *device, struct err *err);

#endif
