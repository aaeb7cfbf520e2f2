#include "agent/core/findings/replaced_vm.h"

#include "agent/core/base/health.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/deleted.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/writers.h"
#include "agent/core/orders/tags.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

struct search {
    const struct view *view;
    const struct ha *ha;
    const struct settings *settings;
    size_t max;
    json_t *findings; /* by the UUID of the new VM */
};

struct losses {
    struct buf tags;     /* " KEY=VALUE"..., quoted for a shell */
    struct buf removals; /* " --remove KEY"..., likewise */
    bool protection;
};

static void losses_done(struct losses *lost)
{
    buf_done(&lost->tags);
    buf_done(&lost->removals);
}

/* A tag with another value is taken as intended. */
static void find_lost_tags(const struct settings *settings, const char *old_uuid,
                           const Skein__VmDetail *vm, struct losses *lost)
{
    const struct settings_entry *tags;
    size_t n = tags_list(settings, TAG_VM, old_uuid, &tags);
    for (size_t i = 0; i < n; i++) {
        const char *key = tags_key_of(&tags[i]);
        if (key[0] == '\0' || tags_get_for_vm(settings, vm, key) != NULL)
            continue;
        _cleanup_(freep) char *assignment = xasprintf("%s=%s", key, tags[i].value->setting);
        shell_append_quoted_printf(&lost->tags, " %s", assignment);
        shell_append_quoted_printf(&lost->removals, " --remove %s", key);
    }
}

static bool has_lost_protection(const struct search *s, const Skein__DeletedVm *old,
                                const Skein__VmRecord *record)
{
    const Skein__Vote *consent = ha_consent_vote(s->ha);
    const struct settings_entry *tags;
    bool is_same_selection =
        consent != NULL && old->has_selected_since_ms && old->selected_since_ms == consent->at_ms;
    /* A user who has tagged the new VM has decided what it should be. */
    return is_same_selection && text_is(record->obstacle, HA_OBSTACLE_NOT_SELECTED) &&
           tags_list(s->settings, TAG_VM, record->uuid, &tags) == 0;
}

static json_t *describe_losses(const Skein__DeletedVm *old, const Skein__VmRecord *record,
                               const struct losses *lost)
{
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "VM %s on %s has replaced VM %s (%s), and has lost", record->name, record->host,
             old->name, old->uuid);
    if (lost->protection)
        buf_addf(&text, " its protection by high availability%s", lost->tags.len > 0 ? " and" : "");
    if (lost->tags.len > 0)
        buf_addf(&text, " its tags:%s", lost->tags.data);
    return json_string(text.data);
}

static json_t *describe_remedy(const Skein__DeletedVm *old, const Skein__VmRecord *record,
                               const struct losses *lost)
{
    if (lost->tags.len == 0)
        return json_sprintf("give the VM a tag that skein ha status lists, or any other tag to "
                            "leave it unprotected: %s",
                            SHELL("skein vm tag %s KEY=VALUE", record->uuid));
    return json_sprintf("discard the tags (%s%s), or to restore them, run: %s%s",
                        SHELL("skein vm tag %s", old->uuid), lost->removals.data,
                        SHELL("skein vm tag %s", record->uuid), lost->tags.data);
}

/* record is the VM that has replaced `old`, or NULL. */
static void compare(const struct search *s, const Skein__DeletedVm *old,
                    const Skein__VmRecord *record)
{
    if (record == NULL || json_object_size(s->findings) >= s->max ||
        json_object_get(s->findings, record->uuid) != NULL)
        return;
    const Skein__VmDetail *vm;
    if (reports_recall_vm(view_find(s->view, record->host), record->uuid, &vm) != TRI_YES)
        return; /* the tags in its metadata are not known */
    _cleanup_(losses_done) struct losses lost = {.protection = has_lost_protection(s, old, record)};
    find_lost_tags(s->settings, old->uuid, vm, &lost);
    if (lost.tags.len == 0 && !lost.protection)
        return;
    json_t *finding =
        health_finding(CHECK_VM_REPLACED, record->name, describe_losses(old, record, &lost));
    json_object_set_new(finding, "remedy", describe_remedy(old, record, &lost));
    json_object_set_new(s->findings, record->uuid, finding);
}

static void compare_deleted(const struct search *s)
{
    Skein__DeletedVm *const *deleted;
    Skein__VmRecord *const *vms;
    _cleanup_json_ json_t *by_name = json_object(); /* of the newest with each name: its position */
    for (size_t i = deleted_list(s->ha, &deleted); i-- > 0;) {
        if (ha_vm(s->ha, deleted[i]->uuid) != NULL) /* it was defined again */
            continue;
        compare(s, deleted[i], writers_find_running(s->ha, deleted[i]->disks));
        if (json_object_get(by_name, deleted[i]->name) == NULL)
            json_object_set_new(by_name, deleted[i]->name, json_integer((json_int_t)i));
    }
    for (size_t i = 0, n = ha_vms(s->ha, &vms); i < n; i++) {
        const json_t *position = json_object_get(by_name, vms[i]->name);
        if (position != NULL)
            compare(s, deleted[json_integer_value(position)], vms[i]);
    }
}

static void compare_stopped(const struct search *s)
{
    Skein__VmRecord *const *vms;
    Skein__DeletedVm old;
    for (size_t i = 0, n = ha_vms(s->ha, &vms); i < n; i++) {
        if (vms[i]->state == HA_RECORD(RUNNING) || vms[i]->disks == NULL)
            continue;
        if (deleted_describe(s->ha, s->settings, vms[i], &old))
            compare(s, &old, writers_find_running(s->ha, old.disks));
    }
}

void replaced_vm_add_findings(const struct view *view, const struct ha *ha,
                              const struct settings *settings, size_t max, json_t *health)
{
    bool selects_by_tag = ha_consent(ha) != NULL && ha_consent(ha)->n_tags > 0;
    if (!selects_by_tag && settings_get_usage(settings).tags == 0)
        return; /* nothing can be lost, so the records stay packed */
    _cleanup_json_ json_t *findings = json_object();
    const struct search s = {view, ha, settings, max, findings};
    compare_deleted(&s);
    compare_stopped(&s);
    JSON_EACH_MEMBER (uuid, finding, findings)
        json_array_append(health, finding);
}
