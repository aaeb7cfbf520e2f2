#include "agent/core/api/dead_host.h"

#include "agent/core/base/health.h"
#include "agent/core/findings/causes.h"
#include "agent/core/ha/protection.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define NAMED_VMS 3 /* of each group; the finding's message names more */

/* How a VM of a failed host runs again. */
enum way_back {
    AFTER_CONFIRMATION, /* high availability restarts it */
    WITH_ITS_HOST,      /* its disks exist nowhere else */
    BY_HAND,            /* an operator waits for the host, or defines the VM on another one */
    WAYS_BACK
};

struct group {
    const char *names[NAMED_VMS];
    size_t n;
};

static bool was_running_on(const Skein__VmRecord *vm, const char *host)
{
    if (!text_is(vm->host, host))
        return false;
    return vm->state == HA_RECORD(RUNNING) || vm->state == HA_RECORD(INTERRUPTED);
}

static enum way_back find_way_back(const Skein__VmRecord *vm)
{
    if (vm->protect)
        return AFTER_CONFIRMATION;
    return text_is(vm->obstacle, HA_OBSTACLE_LOCAL_DISK) ? WITH_ITS_HOST : BY_HAND;
}

static void sort_vms(const struct ha *ha, const char *host, struct group groups[WAYS_BACK])
{
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(ha, host, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        const Skein__VmRecord *vm = vms[i];
        if (!was_running_on(vm, host) || text_is(vm->obstacle, HA_OBSTACLE_MANAGED))
            continue;
        if (vm->protect && ha_holder(vm, host) == NULL) /* the proof exists already */
            continue;
        struct group *group = &groups[find_way_back(vm)];
        if (group->n < NAMED_VMS)
            group->names[group->n] = vm->name;
        group->n++;
    }
}

static void add_names(struct buf *text, const struct group *group)
{
    for (size_t i = 0; i < MIN(group->n, (size_t)NAMED_VMS); i++)
        buf_addf(text, "%s%s", i > 0 ? ", " : "", group->names[i]);
    if (group->n > NAMED_VMS)
        buf_addf(text, " and %zu more", group->n - NAMED_VMS);
}

static void advise_confirmation(struct buf *text, const char *host, const struct group *group)
{
    if (group->n == 0)
        return;
    buf_adds(text, "; if the host has failed, make sure that it is powered off, and restart ");
    add_names(text, group);
    buf_addf(text, " on other hosts with: %s", SHELL("skein ha confirm %s", host));
}

static void advise_repair(struct buf *text, const char *host, const struct group *group)
{
    if (group->n == 0)
        return;
    buf_adds(text, "; VMs with local disks (");
    add_names(text, group);
    buf_addf(text,
             ") need %s, so repair it and switch it on: those with autostart then start, and skein "
             "vm start VM starts the others",
             host);
}

static void advise_definition(struct buf *text, const char *host, const struct group *group,
                              bool is_ha_enabled)
{
    if (group->n == 0)
        return;
    buf_adds(text, is_ha_enabled ? "; high availability does not protect "
                                 : "; high availability is disabled, so Skein does not restart ");
    add_names(text, group);
    buf_addf(text,
             ": wait for %s to return, or make sure that it stays off, and pass the output of "
             "skein ha definition VM to virsh define and virsh start on another host",
             host);
}

static void extend_remedy(const struct ha *ha, json_t *finding, bool with_confirmation)
{
    const char *host = text_of(finding, "about");
    struct group groups[WAYS_BACK] = {0};
    _cleanup_(buf_done) struct buf text = {0};
    if (finding == NULL)
        return;
    sort_vms(ha, host, groups);
    buf_adds(&text, text_of(finding, "remedy"));
    if (with_confirmation)
        advise_confirmation(&text, host, &groups[AFTER_CONFIRMATION]);
    advise_repair(&text, host, &groups[WITH_ITS_HOST]);
    advise_definition(&text, host, &groups[BY_HAND], ha_consent(ha) != NULL);
    json_t *remedy = json_string(text.data);
    if (remedy != NULL)
        json_object_set_new(finding, "remedy", remedy);
}

void dead_host_add_remedies(const struct ha *ha, json_t *health)
{
    _cleanup_json_ json_t *index = causes_index(health);
    const json_t *lost = json_object_get(index, health_check(CHECK_HOST_LOST)->code);
    const json_t *down = json_object_get(index, health_check(CHECK_VMS_DOWN)->code);
    const json_t *silent = json_object_get(index, health_check(CHECK_HOST_SILENT)->code);
    JSON_EACH_MEMBER (host, finding, silent) {
        extend_remedy(ha, finding, true);
        extend_remedy(ha, json_object_get(lost, host), false);
        extend_remedy(ha, json_object_get(down, host), false);
    }
}
