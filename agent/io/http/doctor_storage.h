/* doctor_storage.h - the findings of skein doctor that depend on the storage settings. */
#ifndef SKEIN_AGENT_IO_HTTP_DOCTOR_STORAGE_H
#define SKEIN_AGENT_IO_HTTP_DOCTOR_STORAGE_H

#include "agent/core/base/hv.h"
#include "agent/core/fleet/view.h"
#include "agent/core/orders/storage.h"

/* Adds advice if the host's running VMs need a storage setting that has not been set yet. */
void doctor_report_missing_storage_settings(const struct settings *settings,
                                            const struct admin *orders,
                                            const struct view_host *host, msec wall,
                                            struct hv_findings *f);

/* Adjusts the hypervisor's findings about a VM's local disks for the storage settings, which the
 * hypervisor does not know. vm may be NULL. */
void doctor_adjust_local_disk_findings(const struct settings *settings, const Skein__VmDetail *vm,
                                       struct hv_findings *f);

#endif
