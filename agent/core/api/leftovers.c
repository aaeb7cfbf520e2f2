/* api/leftovers.c - GET /v1/leftovers: the files that migrations have left on the hosts. */
#include "agent/core/api/api_priv.h"
#include "agent/core/api/vm_lists.h"
#include "agent/core/orders/leftover_release.h"
#include "agent/core/sites/sites.h"
#include "agent/core/storage/shared_files.h"
#include "proto/json_write.h"

/* ---- whether a file can be released ---- */

static bool uses_copy(const Skein__VmDetail *vm, const char *copy)
{
    for (size_t i = 0; i < vm->n_disks; i++) {
        if (disk_is_copy(vm->disks[i]->path, copy))
            return true;
        for (size_t k = 0; k < vm->disks[i]->n_reads; k++)
            if (disk_is_copy(vm->disks[i]->reads[k]->path, copy))
                return true;
    }
    return false;
}

/* Returns the host on which the VM runs with its copy, or NULL. The file's host checks again. */
static const char *find_copy(const struct api_context *c, const struct view_host *host,
                             const Skein__Leftover *l, const json_t *shared, struct err *why)
{
    const struct view_host *there = NULL;
    const Skein__VmDetail *vm = view_vm(c->view, l->uuid, &there), *user = NULL;
    const char *sharer = shared_file_user(shared, l->path);
    bool is_reachable = vm != NULL && view_reachable(there);
    for (size_t i = 0; i < host->n_vms; i++)
        user = disk_uses_path(host->vms[i], l->path) ? host->vms[i] : user;
    if (!api_leads(c))
        err_set(why, ERR_UNAVAILABLE, "the leader is not responding");
    else if (user != NULL)
        err_set(why, ERR_CONFLICT, "VM %s on %s uses the file",
                user->name != NULL ? user->name : "?", host->name);
    else if (sharer != NULL)
        err_set(why, ERR_CONFLICT,
                "VM %s uses a file of that name on shared storage, which may be this file", sharer);
    else if (shared_file_unexamined_vm(shared) != NULL)
        err_set(why, ERR_UNAVAILABLE, "the disks of VM %s are not known yet; try again shortly",
                shared_file_unexamined_vm(shared));
    else if (!is_reachable || (there == host && l->copy[0] == '/') ||
             (vm->state != SKEIN__VM_STATE__VM_RUNNING && !vm->paused_by_user))
        err_set(why, ERR_CONFLICT, "the VM is not running on another host");
    else if (!uses_copy(vm, l->copy))
        err_set(why, ERR_CONFLICT, "the VM on %s does not use the copy %s", there->name, l->copy);
    else
        return there->name;
    return NULL;
}

static json_t *release_json(const struct api_context *c, const struct view_host *host,
                            const Skein__Leftover *l, const json_t *shared)
{
    struct err why;
    const char *runs_on = find_copy(c, host, l, shared, &why);
    return json_pack("{s:s, s:I, s:s?, s:o}", "copy", l->copy, "since_ms",
                     (json_int_t)MIN(l->since_ms, (uint64_t)INT64_MAX), "runs_on", runs_on,
                     "obstacle", runs_on == NULL ? api_text(why.msg) : json_null());
}

/* ---- the list ---- */

static json_t *leftover_json(const char *host, const Skein__Leftover *l)
{
    json_t *size = l->has_size_mib && l->size_mib <= INT64_MAX
                       ? json_integer((json_int_t)l->size_mib)
                       : json_null();
    return json_pack("{s:s, s:s?, s:s?, s:s?, s:s?, s:o, s:s, s:s?}", "host", host, "path", l->path,
                     "vm", l->vm, "uuid", l->uuid, "kind", l->kind, "size_mib", size, "since",
                     TIME_TEXT((msec)MIN(l->since_ms, (uint64_t)INT64_MAX)), "reason", l->reason);
}

static json_t *kept_copy_json(const struct api_context *c, const char *host,
                              const Skein__KeptCopy *copy)
{
    msec since = sat_signed(copy->since_ms);
    return json_pack("{s:s, s:s?, s:s?, s:s?, s:s?, s:I, s:s, s:I, s:b}", "host", host, "vm",
                     vm_lists_find_name(c, or_empty(copy->uuid)), "uuid", copy->uuid, "disk",
                     copy->name, "path", copy->path, "size_mib",
                     (json_int_t)sat_signed(copy->size_mib), "since", TIME_TEXT(since), "since_ms",
                     (json_int_t)since, "incomplete", copy->incomplete);
}

/* Only the leader has current reports from all hosts. */
json_t *api_show_leftovers(const struct api_context *c)
{
    _cleanup_json_ json_t *sites = sites_read(api_settings(c));
    _cleanup_json_ json_t *shared = shared_file_names(c->view);
    json_t *list = json_array(), *copies = json_array();
    FOR_EACH_VIEW_HOST (host, c->view) {
        const Skein__HostCapability *cap = host->capability;
        const char *site = sites_of_host(sites, c->view, host->name);
        bool current = api_leads(c) || strcmp(host->name, c->step->conf->host) == 0;
        for (size_t k = 0; current && cap != NULL && k < cap->n_leftovers; k++) {
            const Skein__Leftover *l = cap->leftovers[k];
            json_t *o = leftover_json(host->name, l);
            json_put_string(o, "site", site);
            if (l->reason != NULL && strcmp(l->reason, LEFTOVER_MODIFIED) == 0)
                json_object_set_new(o, "modified", json_true());
            if (l->copy != NULL && l->path != NULL && l->uuid != NULL)
                json_object_set_new(o, "release", release_json(c, host, l, shared));
            json_array_append_new(list, o);
        }
        for (size_t k = 0; current && cap != NULL && k < cap->n_kept_copies; k++)
            json_array_append_new(copies, kept_copy_json(c, host->name, cap->kept_copies[k]));
    }
    return json_pack("{s:o, s:o, s:b}", "leftovers", list, "kept_copies", copies, "partial",
                     !api_leads(c));
}
