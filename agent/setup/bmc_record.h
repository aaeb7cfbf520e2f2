/* bmc_record.h - a host's BMC, which serves power management, sensors and fencing. Pure.
 *
 * The record is the first IPMI or Redfish device in the host's device file (fence_devices.h), so a
 * BMC that was added for fencing needs no second description. */
#ifndef SKEIN_AGENT_SETUP_BMC_RECORD_H
#define SKEIN_AGENT_SETUP_BMC_RECORD_H

#include "agent/setup/fence_devices.h"

enum bmc_protocol { BMC_IPMI, BMC_REDFISH };

/* The connection settings, for clients other than a fence agent. All strings are owned. */
struct bmc_record {
    enum bmc_protocol protocol;
    char *endpoint;        /* HOST[:PORT], with an IPv6 address in brackets */
    char *user, *password; /* "" if not set */
    char *certificate;     /* the pinned certificate as base64 of DER; NULL: use the system's CAs */
    bool insecure;         /* the certificate is not verified */
    char *system;          /* the path of the host's Redfish system, or NULL */
    long cipher;           /* IPMI's cipher suite, or 0 */
    bool verifies_identity;
    const char *agent_option; /* static; an option that only the fence agent supports, or NULL */
};

/* Returns the host's BMC among its devices, or NULL. */
const struct fence_device *bmc_find_device(const struct fence_devices *devices);

/* The device must be a result of bmc_find_device(). */
struct bmc_record bmc_record_from_device(const struct fence_device *device);
void bmc_record_done(struct bmc_record *record);

/* Compares two results of fence_device_identify_target(). One without a system matches each system
 * of the same BMC, because skein bmc add can select the system. */
bool bmc_targets_overlap(const char *a, const char *b);

#endif
