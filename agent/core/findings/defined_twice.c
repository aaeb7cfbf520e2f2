#include "agent/core/findings/defined_twice.h"

#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "proto/base/order.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

static bool is_shut_off(const Skein__VmDetail *vm)
{
    return vm->has_state && vm->state == SKEIN__VM_STATE__VM_STOPPED;
}

static const char *label_of(const Skein__VmDetail *vm)
{
    return vm->name != NULL ? vm->name : vm->uuid;
}

/* Returns true if HA restarted the VM elsewhere, so the host will remove its stale definition. */
static bool is_superseded(const struct ha *ha, const char *uuid, const char *host)
{
    const Skein__VmRecord *record = ha_vm(ha, uuid);
    return record != NULL && ha_is_superseded(record, host);
}

/* Returns true if the host has the current VM. The host's report and the inventory must agree,
 * because the host's clock may be wrong, an outdated copy can start with its host, and the
 * inventory also lists VMs that never ran. */
static bool is_current(const struct ha *ha, const Skein__VmDetail *vm, const char *host)
{
    const Skein__VmRecord *record = ha_vm(ha, vm->uuid);
    if (!is_shut_off(vm))
        return record == NULL || text_is(record->host, host) || ha_holder(record, host) != NULL;
    return vm->last_run_ms > 0 && (record == NULL || strcmp(record->host, host) == 0);
}

/* Fills *ret and returns true if more than one host defines the VM. Of several other definitions,
 * the one that ran last is chosen. */
static bool examine(const struct view *view, const struct ha *ha, const char *uuid,
                    struct defined_twice *ret)
{
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(view, uuid, &host);
    *ret = (struct defined_twice){0};
    for (size_t i = 0; vm != NULL && i < view_count(view); i++) {
        const struct view_host *other = view_at(view, i);
        const Skein__VmDetail *copy;
        if (other == host || reports_recall_vm(other, uuid, &copy) != TRI_YES)
            continue;
        if (!is_shut_off(copy) || is_superseded(ha, uuid, other->name))
            continue;
        if (ret->copy != NULL && ret->copy->last_run_ms >= copy->last_run_ms)
            continue;
        *ret = (struct defined_twice){vm, host->name, other->name, copy,
                                      is_current(ha, vm, host->name)};
    }
    return ret->copy != NULL;
}

/* ---- remedies ---- */

bool duplicate_vm_is_transient(const struct defined_twice *d)
{
    return !is_shut_off(d->vm) && d->vm->has_persistent && !d->vm->persistent;
}

/* After a rename, the VM's name on one host may be that of another VM on the other host. */
static const char *choose_virsh_argument(const struct defined_twice *d)
{
    if (!texts_equal(d->vm->name, d->copy->name))
        return d->vm->uuid;
    return shell_choose_vm_name_or_uuid(d->vm->name, d->vm->uuid);
}

static struct shell_line format_undefine(const struct defined_twice *d)
{
    return shell_format_command("virsh undefine --keep-nvram --keep-tpm %s",
                                choose_virsh_argument(d));
}

/* Returns true if `other` has every disk to which `vm` writes. */
static bool has_writable_disks_of(const Skein__VmDetail *other, const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        bool found = false;
        for (size_t k = 0; k < other->n_disks && !found; k++)
            found = texts_equal(other->disks[k]->target, disk->target) &&
                    texts_equal(other->disks[k]->path, disk->path);
        if (!found && !disk->read_only)
            return false;
    }
    return true;
}

/* The old definition is preferred, because it has the edits that wait for the next start. After an
 * external snapshot or another change of disks, however, it would start the VM with old data. */
static char *describe_how_to_define(const struct defined_twice *d)
{
    const char *argument = choose_virsh_argument(d);
    struct buf text = {0};
    if (!texts_equal(d->vm->name, d->copy->name) || !has_writable_disks_of(d->copy, d->vm) ||
        !has_writable_disks_of(d->vm, d->copy))
        return xasprintf(
            "the definition on %s has another name or other disks, so make the running "
            "VM persistent; on %s, run: %s",
            d->other, d->host,
            SHELL("virsh dumpxml --inactive --security-info %s | virsh define /dev/stdin",
                  argument));
    _cleanup_(freep) char *uri = xasprintf("qemu+tls://%s/system", d->host);
    buf_addf(&text, "move the definition to the VM; on %s, run: ", d->other);
    shell_append_quoted_printf(
        &text, "virsh dumpxml --security-info %s | virsh -c %s define /dev/stdin", argument, uri);
    if (d->copy->autostart)
        shell_append_quoted_printf(&text, " && virsh -c %s autostart %s", uri, argument);
    return buf_take(&text);
}

char *duplicate_vm_describe_remedy(const struct defined_twice *d)
{
    if (duplicate_vm_is_transient(d))
        return describe_how_to_define(d);
    const struct shell_line undefine = format_undefine(d);
    if (!d->is_certain)
        return xasprintf("on the host with the outdated definition, run: %s", undefine.text);
    if (d->copy->n_state_items > 0) /* without further flags, virsh refuses to delete these */
        return xasprintf("only %s has the snapshots, checkpoints or saved memory of that "
                         "definition, so save what you need and remove them; then on %s, run: %s",
                         d->other, d->other, undefine.text);
    return xasprintf("on %s, run: %s", d->other, undefine.text);
}

/* ---- all VMs ---- */

struct definition {
    const char *uuid;
    const struct view_host *host;
    bool has_twin;
};

DEFINE_TEXT_ORDER(by_uuid, struct definition, .uuid)

static bool is_listed(const struct view_host *host, const Skein__VmDetail *vm)
{
    return view_contact(host) != CONTACT_LOST && vm->uuid != NULL && vm->manager == NULL &&
           view_counts(vm) && !vm->leaving;
}

/* Lists the shut-off VMs, sorted by UUID. Most VMs are running, so the list is short. */
static struct definition *list_shut_off(const struct view *view, const struct ha *ha, size_t *ret_n)
{
    struct definition *list = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        for (size_t k = 0; k < host->n_vms; k++) {
            const Skein__VmDetail *vm = host->vms[k];
            if (!is_shut_off(vm) || !is_listed(host, vm) || is_superseded(ha, vm->uuid, host->name))
                continue;
            ARRAY_APPEND(list, n, cap, (struct definition){.uuid = vm->uuid, .host = host});
        }
    }
    ARRAY_SORT(list, n, by_uuid);
    *ret_n = n;
    return list;
}

/* Sets has_twin for each listed VM that another host also defines. */
static void mark_twins(const struct view *view, const struct ha *ha, struct definition *list,
                       size_t n)
{
    for (size_t i = 0; n > 0 && i < view_count(view); i++) {
        const struct view_host *host = view_at(view, i);
        for (size_t k = 0; k < host->n_vms; k++) {
            const Skein__VmDetail *vm = host->vms[k];
            const struct definition key = {.uuid = vm->uuid};
            if (!is_listed(host, vm))
                continue;
            struct definition *found = bsearch(&key, list, n, sizeof *list, by_uuid);
            if (found != NULL && found->host != host && !is_superseded(ha, vm->uuid, host->name))
                found->has_twin = true;
        }
    }
}

size_t duplicate_vm_list_defined_twice(const struct view *view, const struct ha *ha, size_t max,
                                       struct defined_twice **ret, size_t *ret_total)
{
    size_t n, found = 0;
    _cleanup_(freep) struct definition *list = list_shut_off(view, ha, &n);
    mark_twins(view, ha, list, n);
    *ret = xcalloc(max + 1, sizeof **ret);
    *ret_total = 0;
    for (size_t i = 0; i < n; i++) {
        if (!list[i].has_twin)
            continue;
        ++*ret_total;
        if (found < max && examine(view, ha, list[i].uuid, &(*ret)[found]))
            found++;
    }
    return found;
}

/* ---- checks before a VM is started ---- */

/* Refuses the start if the inventory records the VM on another host, which is unreachable. */
static int check_unreachable_home(const struct view *view, const struct ha *ha, const char *uuid,
                                  struct err *err)
{
    const struct view_host *host;
    const Skein__VmDetail *vm = view_vm(view, uuid, &host);
    const Skein__VmRecord *record = ha_vm(ha, uuid);
    if (vm == NULL || record == NULL || record->state != HA_RECORD(STOPPED))
        return 0;
    const struct view_host *home = view_find(view, record->host);
    if (home == NULL || home == host || !remembered_is_away(home))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "VM %s is defined on %s, but is recorded on %s, which is unreachable; bring %s "
                   "back, or, if the definition and disks on %s are current, run there: %s",
                   label_of(vm), host->name, home->name, home->name, host->name,
                   SHELL("virsh start %s", shell_choose_vm_name_or_uuid(vm->name, uuid)));
}

int duplicate_vm_find_allowed_start_host(const struct view *view, const struct ha *ha,
                                         const char *uuid, const char *to, const char **ret,
                                         struct err *err)
{
    struct defined_twice d;
    if (check_unreachable_home(view, ha, uuid, err) < 0)
        return -(int)err->code;
    if (!examine(view, ha, uuid, &d) || !is_shut_off(d.vm)) {
        *ret = NULL;
        return 0;
    }
    const struct shell_line undefine = format_undefine(&d);
    if (!d.is_certain)
        return err_set(err, ERR_CONFLICT,
                       "VM %s is defined on both %s and %s, and it is not known where the VM last "
                       "ran; on the host with the outdated definition, run: %s",
                       label_of(d.vm), d.host, d.other, undefine.text);
    if (to != NULL && strcmp(to, d.host) != 0)
        return err_set(err, ERR_CONFLICT,
                       "VM %s is defined on both %s and %s, so it starts only on %s, where it last "
                       "ran; to remove the outdated definition, run on %s: %s",
                       label_of(d.vm), d.host, d.other, d.host, d.other, undefine.text);
    *ret = d.host;
    return 0;
}

int duplicate_vm_check_offline_move(const struct view *view, const struct ha *ha, const char *uuid,
                                    const char *to, struct err *err)
{
    struct defined_twice d;
    const Skein__VmDetail *there;
    if (reports_recall_vm(view_find(view, to), uuid, &there) == TRI_YES)
        return 0;
    if (!examine(view, ha, uuid, &d) || !is_shut_off(d.vm))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "VM %s is defined on both %s and %s; first remove the outdated definition (see "
                   "skein status)",
                   label_of(d.vm), d.host, d.other);
}
