#include "agent/core/api/vm_lists.h"

#define NAMED_VMS 10 /* in one finding */

void vm_names_add(struct vm_names *names, const Skein__VmRecord *vm)
{
    if (names->n++ < NAMED_VMS)
        buf_addf(&names->text, "%s%s", names->n > 1 ? ", " : "", vm->name);
}

const char *vm_names_text(struct vm_names *names)
{
    if (names->n > NAMED_VMS)
        buf_addf(&names->text, " and %zu more", names->n - NAMED_VMS);
    return names->text.data != NULL ? names->text.data : "";
}

void vm_names_done(struct vm_names *names)
{
    buf_done(&names->text);
}

const char *vm_lists_find_name(const struct api_context *c, const char *uuid)
{
    const Skein__VmDetail *vm = view_vm(c->view, uuid, NULL);
    if (vm != NULL)
        return vm->name;
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), uuid);
    return record != NULL ? record->name : NULL;
}

const char *vm_lists_noun(size_t n)
{
    return n == 1 ? "VM" : "VMs";
}

static int by_host_and_name(const void *a, const void *b)
{
    const Skein__VmRecord *x = *(Skein__VmRecord *const *)a, *y = *(Skein__VmRecord *const *)b;
    int order = strcmp(x->host, y->host);
    return order != 0 ? order : strcmp(x->name, y->name);
}

void vm_lists_sort(Skein__VmRecord **vms, size_t n)
{
    qsort(vms, n, sizeof(Skein__VmRecord *), by_host_and_name);
}

void vm_lists_check_by_host(const struct api_context *c, vm_lists_source *list,
                            vm_lists_check *check, json_t *health)
{
    Skein__VmRecord *const *listed;
    size_t n = list(state_ha(c->state), &listed);
    if (n == 0)
        return;
    _cleanup_(freep) Skein__VmRecord **vms = xmemdup(listed, n * sizeof(Skein__VmRecord *));
    vm_lists_sort(vms, n);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && strcmp(vms[end]->host, vms[first]->host) == 0)
            end++;
        if (view_find(c->view, vms[first]->host) != NULL)
            check(c, &vms[first], end - first, health);
    }
}
