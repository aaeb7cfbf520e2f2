#include "agent/core/managers/part.h"

#include <strings.h>

#include "planner/core/model/manager.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

/* ---- cutting it out ---- */

static const char *configured_name(const struct node_manager *conf, const char *host)
{
    size_t n = strlen(host);
    for (size_t i = 0; i < conf->n_names; i++)
        if (strncmp(conf->names[i], host, n) == 0 && conf->names[i][n] == '=')
            return conf->names[i] + n + 1;
    return NULL;
}

/* One of the two has no domain, or both have the same. */
static bool alike(const char *a, const char *b)
{
    size_t n = strcspn(a, ".");
    return n == strcspn(b, ".") && strncasecmp(a, b, n) == 0 &&
           (a[n] == '\0' || b[n] == '\0' || strcasecmp(a, b) == 0);
}

const Skein__ManagerHost *part_host(const struct node_manager *conf, const Skein__ManagerFacts *all,
                                    const char *host)
{
    const char *named = configured_name(conf, host);
    const Skein__ManagerHost *near = NULL;
    size_t n_near = 0;
    for (size_t i = 0; i < all->n_hosts; i++) {
        const Skein__ManagerHost *h = all->hosts[i];
        if (text_is(h->name, named != NULL ? named : host))
            return h;
        if (named == NULL && h->name != NULL && alike(h->name, host)) {
            near = h;
            n_near++;
        }
    }
    return n_near == 1 ? near : NULL;
}

DEFINE_TEXT_ORDER(by_uuid, Skein__ManagerVm *, ->vm->uuid)

static int is_uuid(const void *uuid, const void *item)
{
    return strcmp(uuid, (*(Skein__ManagerVm *const *)item)->vm->uuid);
}

static void rename_host(char **name, const char *theirs, const char *ours)
{
    if (text_is(*name, theirs))
        replace_copy(name, ours);
}

static Skein__ManagerVm *cut_vm(const Skein__ManagerVm *whole, const char *theirs, const char *ours)
{
    _cleanup_(freep) Skein__Tag **places = xcalloc(whole->n_places, sizeof *places);
    Skein__ManagerVm here = *whole;
    here.places = places;
    here.n_places = 0;
    for (size_t i = 0; i < whole->n_places; i++)
        if (text_is(whole->places[i]->key, theirs))
            places[here.n_places++] = whole->places[i];
    Skein__ManagerVm *vm = CODEC_COPY(&here);
    rename_host(&vm->host, theirs, ours);
    rename_host(&vm->to, theirs, ours);
    return vm;
}

/* NULL: it is about neither the host nor one of its VMs. */
static Skein__ManagerRule *cut_rule(const Skein__ManagerRule *whole,
                                    const Skein__ManagerFacts *part, const char *theirs)
{
    _cleanup_(freep) char **vms = xcalloc(whole->n_vms, sizeof *vms);
    Skein__ManagerRule here = *whole;
    here.vms = vms;
    here.hosts = &part->hosts[0]->name;
    here.n_vms = here.n_hosts = 0;
    for (size_t i = 0; i < whole->n_vms; i++)
        if (bsearch(whole->vms[i], part->vms, part->n_vms, sizeof *part->vms, is_uuid) != NULL)
            vms[here.n_vms++] = whole->vms[i];
    here.n_hosts = texts_contain_n(whole->hosts, whole->n_hosts, theirs);
    return here.n_vms + here.n_hosts > 0 ? CODEC_COPY(&here) : NULL;
}

Skein__ManagerFacts *part_cut(const struct node_manager *conf, const Skein__ManagerFacts *all,
                              const char *host)
{
    const Skein__ManagerHost *theirs = part_host(conf, all, host);
    Skein__ManagerFacts *part = codec_new_message(&skein__manager_facts__descriptor);
    if (theirs == NULL)
        return part;
    part->hosts = xcalloc(1, sizeof *part->hosts);
    part->hosts[part->n_hosts++] = CODEC_COPY(theirs);
    rename_host(&part->hosts[0]->name, theirs->name, host);
    part->vms = xcalloc(all->n_vms, sizeof *part->vms);
    for (size_t i = 0; i < all->n_vms; i++) {
        const Skein__ManagerVm *vm = all->vms[i];
        if ((text_is(vm->host, theirs->name) || text_is(vm->to, theirs->name)) && vm->vm != NULL &&
            vm->vm->uuid != NULL)
            part->vms[part->n_vms++] = cut_vm(vm, theirs->name, host);
    }
    qsort(part->vms, part->n_vms, sizeof *part->vms, by_uuid);
    part->rules = xcalloc(all->n_rules, sizeof *part->rules);
    for (size_t i = 0; i < all->n_rules; i++) {
        Skein__ManagerRule *rule = cut_rule(all->rules[i], part, theirs->name);
        if (rule != NULL)
            part->rules[part->n_rules++] = rule;
    }
    return part;
}

/* ---- laying it over ---- */

static const Skein__ManagerVm *find_vm(const Skein__ManagerFacts *facts, const char *uuid)
{
    for (size_t i = 0; facts != NULL && i < facts->n_vms; i++)
        if (facts->vms[i]->vm != NULL && text_is(facts->vms[i]->vm->uuid, uuid))
            return facts->vms[i];
    return NULL;
}

/* Takes text, and cuts it to what a message's names may have. */
static char *fitted(char *text)
{
    text_cut(text, CODEC_NAME_MAX);
    return text;
}

/* The manager prepares a destination's disks and networks by itself, and judges what libvirt would
 * refuse. Size, processor, machine and devices count as for any VM. */
static Skein__VmDetail *carried_vm(const Skein__VmDetail *seen, const Skein__VmDetail *known,
                                   const char *manager, char *waits, bool refuses_tpm)
{
    _cleanup_(freep) char **blockers = xcalloc(known->n_blockers + 2, sizeof *blockers);
    Skein__VmDetail vm = *seen;
    vm.manager = (char *)manager;
    vm.has_carried = vm.carried = 1;
    vm.n_storage = vm.n_networks = vm.n_needs = vm.n_block_disks = 0;
    vm.has_local_disk_mib = vm.has_unlocked = vm.unlocked = 0;
    vm.blockers = blockers;
    for (vm.n_blockers = 0; vm.n_blockers < known->n_blockers; vm.n_blockers++)
        blockers[vm.n_blockers] = known->blockers[vm.n_blockers];
    if (refuses_tpm && texts_contain_n(seen->needs, seen->n_needs, "tpm:emulator"))
        blockers[vm.n_blockers++] =
            (char *)"MANAGER_REFUSES: the VM has a virtual TPM, which its manager does not "
                    "live-migrate; use the manager's cold migration";
    if (waits != NULL)
        blockers[vm.n_blockers++] = waits;
    vm.name = is_nonempty(known->name) ? known->name : vm.name;
    vm.owner = known->owner != NULL ? known->owner : vm.owner;
    if (known->n_tags > 0) {
        vm.tags = known->tags;
        vm.n_tags = known->n_tags;
    }
    if (known->has_postcopy_allowed)
        CODEC_SET(&vm, postcopy_allowed, known->postcopy_allowed);
    return CODEC_COPY(&vm);
}

/* Why it has to wait, as a blocker; NULL: it need not. */
static char *why_wait(const struct node_conf *conf, const struct part *part,
                      const Skein__ManagerVm *known)
{
    const char *manager = conf->manager.name;
    if (part->facts == NULL || part->stale)
        return xasprintf(MANAGER_SILENT_BLOCKER
                         "no recent data was received from %s; check the connection (skein status)",
                         manager);
    if (known != NULL && known->busy != NULL)
        return fitted(
            xasprintf(MANAGER_BUSY_BLOCKER
                      "%s is running an operation on the VM (%s); wait for the operation to finish",
                      manager, known->busy));
    if (known == NULL || !text_is(known->host, conf->host))
        return xasprintf(
            MANAGER_BUSY_BLOCKER
            "%s does not list the VM on this host; wait, or correct the manager's records",
            manager);
    return NULL;
}

static Skein__Managed *managed_of(const struct node_conf *conf, const struct part *part,
                                  bool has_vms)
{
    const Skein__ManagerFacts *facts = part->facts;
    const Skein__ManagerHost *host = facts != NULL && facts->n_hosts > 0 ? facts->hosts[0] : NULL;
    _cleanup_(freep) char *problem = NULL;
    if (part->problem != NULL)
        problem = fitted(xstrdup(part->problem));
    else if (facts != NULL && host == NULL && has_vms)
        problem = xasprintf(
            "%s does not know host %s: map the host to its name in the manager with manager.hosts",
            conf->manager.name, conf->host);
    Skein__Managed managed = SKEIN__MANAGED__INIT;
    managed.manager = (char *)conf->manager.name;
    managed.has_member = managed.member = host != NULL;
    managed.closed = host != NULL ? host->closed : NULL;
    managed.problem = problem;
    managed.rules = facts != NULL ? facts->rules : NULL;
    managed.n_rules = facts != NULL ? facts->n_rules : 0;
    return CODEC_COPY(&managed);
}

bool part_lay_over(const struct node_conf *conf, const struct part *part, Skein__HostDetail *detail)
{
    static const Skein__VmDetail nothing = SKEIN__VM_DETAIL__INIT;
    bool has_vms = false, unsettled = false;
    bool stranger = part->facts != NULL && part->facts->n_hosts == 0;
    for (size_t i = 0; i < detail->n_vms; i++) {
        Skein__VmDetail *seen = detail->vms[i];
        const Skein__ManagerVm *known = find_vm(part->facts, seen->uuid);
        if (known == NULL && !text_is(seen->manager, conf->manager.name))
            continue;
        has_vms = true;
        if (stranger) /* they stay refused */
            continue;
        _cleanup_(freep) char *waits = why_wait(conf, part, known);
        unsettled |= waits != NULL && seen->state != SKEIN__VM_STATE__VM_STOPPED;
        detail->vms[i] = carried_vm(seen, known != NULL ? known->vm : &nothing, conf->manager.name,
                                    waits, known != NULL && known->refuses_tpm);
        skein__vm_detail__free_unpacked(seen, NULL);
    }
    skein__managed__free_unpacked(detail->capability->managed, NULL);
    detail->capability->managed = managed_of(conf, part, has_vms);
    /* If Skein has asked for the closure, the user's order defines the host's state. */
    detail->summary->has_closed = detail->summary->closed =
        detail->capability->managed->closed != NULL && !part->facts->hosts[0]->ours;
    return unsettled;
}
