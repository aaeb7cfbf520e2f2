/* tags.h - the tags of skein tag, which are keys of the cluster settings. Pure.
 *
 * A host also has the tags of its agent.conf, and a VM those of its libvirt metadata; these are
 * the local tags. In snapshots and listings, a signed tag replaces a local tag with the same key.
 * An approval rule matches either, so that a signed tag never switches an approval rule off. */
#ifndef SKEIN_AGENT_CORE_ORDERS_TAGS_H
#define SKEIN_AGENT_CORE_ORDERS_TAGS_H

#include "agent/core/orders/settings.h"
#include "planner/core/model/tag_key.h"
#include "proto/gates.h"

/* Every `settings` below may be NULL. */

/* Lists the signed tags of one host or VM, sorted by key. id may be NULL. */
size_t tags_list(const struct settings *settings, enum tag_kind kind, const char *id,
                 const struct settings_entry **ret);

/* Returns the tag's own key for a result of tags_list(). The key is empty if the tag is invalid. */
const char *tags_key_of(const struct settings_entry *tag);

/* A new copy of the VM with its signed tags added; NULL if the VM has no signed tag. */
Skein__VmDetail *tags_add_to_vm(const struct settings *settings, const Skein__VmDetail *vm);

/* The value of a signed tag, or NULL. id is a host's name or a VM's UUID, and may be NULL. */
const char *tags_get(const struct settings *settings, enum tag_kind kind, const char *id,
                     const char *key);
/* Like tags_get(), but without a signed tag, these return the host's or VM's own tag. */
const char *tags_get_effective(const struct settings *settings, enum tag_kind kind, const char *id,
                               Skein__Tag *const *own, size_t n_own, const char *key);
const char *tags_get_for_vm(const struct settings *settings, const Skein__VmDetail *vm,
                            const char *key);

/* Returns the host's signed sensor settings, which borrow from the store. */
Skein__SensorSettings tags_get_sensor_settings(const struct settings *settings, const char *host);

/* A failure domain decides a host's site, so only an admin's tag counts. Returns the normalised
 * path to be freed, or NULL. */
char *tags_copy_failure_domain(const struct settings *settings, const char *host);

/* Does the VM or host have all tags of the approval rule? NULL has no tags. */
bool tags_vm_matches(const struct settings *settings, const struct gate_rule *rule,
                     const Skein__VmDetail *vm);
bool tags_host_matches(const struct settings *settings, const struct gate_rule *rule,
                       const char *name, const Skein__HostCapability *host);

/* Refuses a settings command with a malformed tag, or one with which a user who is no admin
 * changes a tag that an approval rule uses. rules may be NULL. */
int tags_check_command(const struct gate_rules *rules, const struct trust_command *c,
                       struct err *err);

#endif
