#include "agent/core/storage/sought.h"

#include "agent/core/fleet/remembered.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

/* Limits the definitions that one call unpacks. Later VMs follow as the first ones restart. */
#define DOWN_VMS_MAX 256

/* Of "present@kernel:/opt/vmlinuz" or "sought@sda:/data/a.iso"; NULL: it is another need.
 * "inspect@" asks for a checksum or for the state of a copy's target. It is optional, because the
 * destination checks those again, and so it must not displace the other paths. */
static const char *path_of(const char *need, bool optional_too)
{
    const char *colon = strchr(need, ':');
    bool seeks = strncmp(need, "present@", 8) == 0 || strncmp(need, "sought@", 7) == 0 ||
                 (optional_too && strncmp(need, "inspect@", 8) == 0);
    return seeks && colon != NULL ? colon + 1 : NULL;
}

/* A manager's VMs have files of their own by the hundred, which are that manager's business. */
static size_t needs_of(const Skein__VmDetail *vm)
{
    return vm->manager == NULL ? vm->n_needs : 0;
}

static void take(Skein__Sought *sought, const Skein__VmDetail *vm, bool optional_too)
{
    for (size_t i = 0; i < needs_of(vm) && sought->n_paths < SOUGHT_MAX; i++) {
        const char *path = path_of(vm->needs[i], optional_too);
        if (path != NULL && !texts_contain_n(sought->paths, sought->n_paths, path))
            sought->paths[sought->n_paths++] = xstrdup(path);
    }
}

/* A new leader has no report of a failed host, but the restarts of its VMs need their files. */
static void take_down_vms(Skein__Sought *sought, const struct ha *ha)
{
    size_t n_read = 0;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_down_vms(ha, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        if (!vms[i]->protect || n_read++ >= DOWN_VMS_MAX)
            continue;
        Skein__VmDetail *vm = remembered_detail(vms[i]);
        take(sought, vm, true);
        skein__vm_detail__free_unpacked(vm, NULL);
    }
}

Skein__Sought *sought_gather(const struct view *view, const struct ha *ha)
{
    Skein__Sought *sought = codec_new_message(&skein__sought__descriptor);
    sought->paths = xcalloc(SOUGHT_MAX, sizeof *sought->paths);
    if (ha != NULL)
        take_down_vms(sought, ha);
    for (int pass = 0; pass < 2; pass++)
        FOR_EACH_VIEW_HOST (host, view)
            for (size_t v = 0; v < host->n_vms; v++)
                take(sought, host->vms[v], pass == 1);
    qsort(sought->paths, sought->n_paths, sizeof *sought->paths, compare_texts);
    return sought;
}

bool sought_lacks(const Skein__Sought *sought, Skein__VmDetail *const *vms, size_t n_vms)
{
    if (sought != NULL && sought->n_paths >= SOUGHT_MAX)
        return false;
    for (size_t v = 0; v < n_vms; v++)
        for (size_t i = 0; i < needs_of(vms[v]); i++) {
            const char *path = path_of(vms[v]->needs[i], true);
            if (path != NULL &&
                (sought == NULL || !texts_contain_n(sought->paths, sought->n_paths, path)))
                return true;
        }
    return false;
}

bool sought_has_more(const Skein__Sought *sought, const Skein__Sought *than)
{
    for (size_t i = 0; i < sought->n_paths; i++)
        if (than == NULL || !texts_contain_n(than->paths, than->n_paths, sought->paths[i]))
            return true;
    return false;
}

void sought_free(Skein__Sought *sought)
{
    skein__sought__free_unpacked(sought, NULL);
}

void sought_send(struct step *s, const char *to, const Skein__Sought *sought)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_SOUGHT;
    frame.sought = (Skein__Sought *)sought;
    effect_send(s, to, &frame);
}
