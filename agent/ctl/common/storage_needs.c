#include "agent/ctl/common/storage_needs.h"

#include <stdio.h>

#include "proto/base/shell.h"
#include "proto/json_read.h"

/* Returns false for a blocker that a VM tag causes, because the tag overrides the setting. */
bool storage_blocker_is_missing_disk_lock(const char *blocker)
{
    return blocker != NULL && strstr(blocker, STORAGE_COMMAND_UNLOCKED) != NULL;
}

struct storage_needs storage_count_vms_needing_settings(const json_t *vms)
{
    struct storage_needs needs = {0};
    JSON_EACH (vm, vms) {
        if (json_is_string(json_object_get(vm, "manager")))
            continue;
        needs.local += json_number_value(json_object_get(vm, "local_disk_mib")) > 0;
        JSON_EACH (blocker, json_object_get(vm, "blockers"))
            needs.unlocked += storage_blocker_is_missing_disk_lock(json_string_value(blocker));
    }
    return needs;
}

json_t *storage_propose_settings(const struct storage_needs *needs)
{
    json_t *values = json_object();
    if (needs->local > 0)
        json_object_set_new(values, STORAGE_LOCAL_KEY, json_string("drain"));
    if (needs->unlocked > 0)
        json_object_set_new(values, STORAGE_UNLOCKED_KEY, json_string("allow"));
    return values;
}

char *storage_format_config_command(json_t *values)
{
    struct buf line = {0};
    if (json_object_size(values) == 0)
        return NULL;
    buf_adds(&line, "skein config set");
    JSON_EACH_MEMBER (key, value, values)
        shell_append_quoted_printf(&line, " %s %s", key, json_string_value(value));
    return buf_take(&line);
}

void storage_warn_of_host_tools(void)
{
    static bool has_warned; /* skein setup and skein config apply allow copies in several steps */
    if (has_warned)
        return;
    has_warned = true;
    fflush(stdout);
    fputs("warning: a copied disk is removed from its old path, and the old host keeps at most a "
          "private copy (see skein copies). If Puppet or another tool there "
          "creates a VM whose disk is missing, it creates the moved VM again; see \"Tools that run "
          "on the host\" in the guide \"Use Skein with your other tools\"\n",
          stderr);
}

void storage_warn_if_copies_are_allowed(const json_t *values)
{
    const char *rule = json_string_value(json_object_get(values, STORAGE_LOCAL_KEY));
    if (rule != NULL && storage_parse_local_disk_rule(rule) != STORAGE_LOCAL_STAY)
        storage_warn_of_host_tools();
}
