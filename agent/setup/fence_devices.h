/* fence_devices.h - a host's fence devices, and the interface of the standard fence agents
 * (fencing.py in the package fence-agents). Pure.
 *
 * A fencer has one file for each host, DIRECTORY/HOST.conf. Each section is one device, and the
 * devices are tried in the order of the file:
 *
 *     [bmc]
 *     agent = fence_ipmilan
 *     ip = 192.0.2.13
 *
 * Sections with names such as [pdu/a] and [pdu/b] are the parts of one device, pdu. Such a device
 * is off only if all of its parts are off.
 *
 * All other options go to the agent's standard input, so that no secret is on a command line. */
#ifndef SKEIN_AGENT_SETUP_FENCE_DEVICES_H
#define SKEIN_AGENT_SETUP_FENCE_DEVICES_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

#define FENCE_DIRECTORY "/etc/skein/fence"
#define FENCE_FILE_SUFFIX ".conf"
#define FENCE_FILE_MAX (64u << 10)
#define FENCE_DEVICES_MAX 4   /* of one host */
#define FENCE_SECTIONS_MAX 16 /* maximum per host, counting each part of a device */
#define FENCE_NAME_MAX 200    /* the name plus a suffix must fit in a file name */
#define FENCE_NAME_RULE                                                                            \
    "a device name may contain only letters, digits, '.', '_' and '-', and one '/' before the "    \
    "name of a part"
#define FENCE_OPTIONS_MAX 32
#define FENCE_AGENT_TIMEOUT_MS 60000 /* longer than the fence agents' own default timeouts */
#define FENCE_AGENT_TIMEOUT_MAX_MS 600000

/* Options that Skein interprets itself, and does not pass to the fence agent. */
#define FENCE_OPTION_FENCING "fencing"                /* "no": the device only wakes the host */
#define FENCE_OPTION_CERTIFICATE "pinned_certificate" /* Redfish; base64 of DER */
#define FENCE_OPTION_VERIFY "verify_identity" /* "no": the BMC's identity is known to be wrong */

#define BMC_CERTIFICATE_CHANGED                                                                    \
    "the BMC's certificate has changed; if you expect that, accept it with "                       \
    "skein bmc add --new-certificate"
#define BMC_CERTIFICATE_UNTRUSTED "the BMC's certificate is not trusted; skein bmc add can pin it"

struct fence_option {
    char *key, *value; /* owned */
};

struct fence_device {
    char *name, *agent; /* owned */
    struct fence_option options[FENCE_OPTIONS_MAX];
    size_t n_options;
};

struct fence_devices {
    struct fence_device items[FENCE_SECTIONS_MAX];
    size_t n;
};

/* Errors name the line, but never quote a value. */
int fence_devices_parse(const char *text, struct fence_devices *ret, struct err *err);
char *fence_devices_format(const struct fence_devices *devices); /* to be freed */
void fence_devices_done(struct fence_devices *devices);
/* The device with this name, emptied, or a new one at the end. */
int fence_devices_put(struct fence_devices *devices, const char *name, struct fence_device **ret,
                      struct err *err);
/* Removes one part, or a device with all of its parts. Returns false if the name is unknown. */
bool fence_devices_remove(struct fence_devices *devices, const char *name);

/* Sets "agent" or an option. */
int fence_device_set(struct fence_device *device, const char *key, const char *value,
                     struct err *err);
const char *fence_device_get(const struct fence_device *device, const char *key); /* or NULL */
/* alias: the option's older name, or NULL. */
const char *fence_device_get_or(const struct fence_device *device, const char *key,
                                const char *alias, const char *fallback);
bool fence_device_may_fence(const struct fence_device *device);
bool fence_device_uses_ipmi(const struct fence_device *device);
bool fence_device_uses_redfish(const struct fence_device *device);
bool fence_value_is_true(const char *value); /* as the fence agents read a flag */
bool fence_option_is_secret(const char *key);
bool fence_name_is_valid(const char *name);         /* of a host or a device */
bool fence_section_name_is_valid(const char *name); /* DEVICE or DEVICE/PART */

/* A device as the fencer uses it: one section, or all parts of a device. */
struct fence_group {
    char name[FENCE_NAME_MAX + 1];
    const struct fence_device *parts[FENCE_SECTIONS_MAX]; /* borrowed */
    size_t n_parts;
};

/* Groups the sections into devices, in order of first appearance. Returns the number of devices. */
size_t fence_group_config_sections_by_device(const struct fence_devices *devices,
                                             struct fence_group ret[FENCE_DEVICES_MAX]);
/* Like fence_device_id(). The ID depends on the set of parts, but not on their order. */
void fence_group_compute_device_id(const struct fence_group *group, char *ret, size_t size);

/* Identifies the outlet that a device switches, in hexadecimal digits. A new password or timeout
 * keeps the ID, and with it the result of the drill. A new address or plug changes the ID. */
void fence_device_id(const struct fence_device *device, char *ret, size_t size);

/* Returns a text that identifies the machine that the device switches. To be freed. */
char *fence_device_identify_target(const struct fence_device *device);
/* True if both devices certainly switch the same machine. */
bool fence_device_same_target(const struct fence_device *a, const struct fence_device *b);

/* How to run the agent for one action. */
struct fence_command {
    char *program;
    char *wrapper; /* if not NULL, run this instead; it starts the program */
    char *input;
    char *variables[3]; /* "NAME=VALUE" with the secrets for its environment; ends with NULL */
    msec timeout;       /* derived from the device's options, such as power_timeout and delay */
};

/* Builds the call for "status", "off" or "on". `wrappers` locates deploy/fence-*; may be NULL. */
struct fence_command fence_command_make(const struct fence_device *device, const char *action,
                                        const char *wrappers);
void fence_command_done(struct fence_command *command);

/* Returns a number that identifies the login of a device whose fence agent does not tell a refused
 * login from other failures. Returns 0 for any other device. */
uint64_t fence_group_find_blind_account(const struct fence_group *group);

/* Interprets the agent's exit status and output. ret_on is set for "status", and is NULL for the
 * other actions. ERR_UNAUTHENTICATED: a BMC has refused the login. No message contains a secret. */
int fence_command_result(const struct fence_device *device, int status, const char *output,
                         bool *ret_on, struct err *err);

#endif
