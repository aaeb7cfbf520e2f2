/* world_start.c - guests are defined and started, and obsolete copies are removed.
 *
 * The world reads only the name and the size from a definition, and only for a guest that is new.
 * A guest that runs on another host holds its disk lock. */
#include <stdlib.h>

#include "agent/sim/world_priv.h"
#include "proto/codec.h"

static struct api_client *find_guest(const struct world *w, const char *uuid)
{
    return FIND_POINTER_BY_TEXT(w->guests, w->n_guests, uuid, uuid);
}

/* The content of the first element with this name, or "". *ret_tag is where the element begins. */
static const char *content_of(const char *xml, const char *name, const char **ret_tag)
{
    size_t n = strlen(name);
    for (const char *at = xml; (at = strchr(at, '<')) != NULL; at++)
        if (strncmp(at + 1, name, n) == 0 && (at[n + 1] == '>' || at[n + 1] == ' ') &&
            strchr(at, '>') != NULL) {
            *ret_tag = at;
            return strchr(at, '>') + 1;
        }
    return *ret_tag = "";
}

static uint64_t read_memory_mib(const char *xml)
{
    const char *tag, *content = content_of(xml, "memory", &tag), *unit = strstr(tag, "unit=");
    uint64_t size = MIN(strtoull(content, NULL, 10), 1ull << 40);
    const char *letter = unit != NULL && unit < content ? unit + strlen("unit='") : "K";
    if (*letter == 'G')
        return size << 10;
    return *letter == 'M' ? size : size >> 10;
}

static int read_definition(const char *uuid, const char *xml, Skein__VmDetail **ret,
                           struct err *err)
{
    const char *tag, *content = content_of(xml, "name", &tag);
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(content, "<"), content);
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.uuid = (char *)(uintptr_t)uuid;
    vm.name = name;
    CODEC_SET(&vm, vcpus, (uint32_t)MIN(strtoul(content_of(xml, "vcpu", &tag), NULL, 10), 65536ul));
    CODEC_SET(&vm, memory_mib, read_memory_mib(xml));
    if (name[0] == '\0' || !codec_text_ok(name, CODEC_NAME_MAX) || vm.vcpus == 0 ||
        vm.memory_mib == 0)
        return err_set(err, ERR_INVALID,
                       "the definition of VM %s lacks a valid <name>, <vcpu> or <memory>", uuid);
    *ret = (Skein__VmDetail *)codec_copy(&vm.base);
    return 0;
}

int world_describe(const struct world *w, size_t host, const char *uuid, const char *definition,
                   Skein__VmDetail **ret, struct err *err)
{
    const struct api_client *g = find_guest(w, uuid);
    if (definition == NULL && domain_find(w->hosts[host], uuid) == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s is not on this host", uuid);
    if (g == NULL)
        return read_definition(uuid, definition, ret, err);
    Skein__VmDetail vm = *g->detail;
    CODEC_SET(&vm, vcpus, g->vcpus);
    CODEC_SET(&vm, memory_mib, (uint64_t)g->memory_mib);
    *ret = (Skein__VmDetail *)codec_copy(&vm.base);
    return 0;
}

static struct api_client *define_guest(struct world *w, struct host *h, const Skein__VmDetail *vm)
{
    struct api_client *g = make_guest(w, h, vm->uuid, vm->name, SKEIN__VM_STATE__VM_STOPPED);
    CODEC_SET(g->detail, vcpus, vm->vcpus);
    CODEC_SET(g->detail, memory_mib, vm->memory_mib);
    g->vcpus = vm->vcpus;
    g->memory_mib = (double)vm->memory_mib;
    g->used_mib = g->wset_mib = g->memory_mib / 2;
    g->cores = g->vcpus / 10.0;
    return g;
}

int world_start(struct world *w, size_t host, const char *uuid, const char *definition,
                struct err *err)
{
    struct host *h = w->hosts[host];
    Skein__VmDetail *vm = NULL;
    if (world_describe(w, host, uuid, definition, &vm, err) < 0)
        return -(int)err->code;
    struct api_client *g = find_guest(w, uuid);
    if (g == NULL)
        g = define_guest(w, h, vm);
    skein__vm_detail__free_unpacked(vm, NULL);
    struct domain *d = domain_find(h, uuid);
    if (d == NULL)
        d = domain_add(w, h, g, SKEIN__VM_STATE__VM_STOPPED, "shut down");
    d->persistent = true;
    g->given_up = false;
    if (domain_active(d))
        return err_set(err, ERR_CONFLICT, "VM %s is already active", uuid);
    for (const struct domain *other = g->domains; other != NULL; other = other->next)
        if (domain_active(other))
            return err_set_cause(err, ERR_HYPERVISOR, CAUSE_DISK_LOCK,
                                 "another process is using the disk of VM %s", uuid);
    g->starts++;
    domain_set(w, d, SKEIN__VM_STATE__VM_RUNNING, "booted");
    moves_rates(w);
    return 0;
}

int world_forget(struct world *w, size_t host, const char *uuid, struct err *err)
{
    struct domain *d = domain_find(w->hosts[host], uuid);
    if (d != NULL && d->job != NULL)
        return err_set(err, ERR_CONFLICT, "VM %s is being migrated", uuid);
    if (d != NULL)
        domain_give_up(w, d);
    moves_rates(w);
    return 0;
}
