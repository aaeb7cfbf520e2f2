/* device_store.h - edits and queries the devices in this host's fence.directory. */
#ifndef SKEIN_AGENT_CTL_FENCE_DEVICE_STORE_H
#define SKEIN_AGENT_CTL_FENCE_DEVICE_STORE_H

#include "agent/ctl/common/run.h"
#include "agent/setup/fence_devices.h"

/* A missing file has no devices, and a file without devices is removed. */
int device_store_load(const char *path, struct fence_devices *ret, struct err *err);
int device_store_save(const char *directory, const char *path, const struct fence_devices *devices,
                      struct err *err);

/* Queries the power status. Several queries can run at a time. ERR_IO: the device has failed. */
int device_query_start(const struct fence_device *device, struct run *ret, struct err *err);
int device_query_end(const struct fence_device *device, struct run *run, bool *ret_on,
                     struct err *err);

#endif
