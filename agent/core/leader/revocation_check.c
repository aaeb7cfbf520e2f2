#include "agent/core/leader/revocation_check.h"

#include "agent/core/ha/signed.h"
#include "proto/canon.h"

static bool verifies(const struct trust *trust, const Skein__VmRecord *vm, msec wall)
{
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err ignored;
    return host_signed_open(trust, vm->definition, &skein__vm_definition__descriptor, wall, &m,
                            &ignored) == 0;
}

/* Returns a VM whose definition `next` would make unusable, or NULL. */
static const Skein__VmRecord *find_stranded_vm(const struct trust *own, const struct trust *next,
                                               const struct view *view, const struct ha *ha,
                                               msec wall)
{
    _cleanup_json_ json_t *judged = json_object(); /* one definition stands for its signer */
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms(ha, &vms); i < n; i++) {
        const char *signer = vms[i]->definition != NULL ? vms[i]->definition->host : NULL;
        if (signer == NULL || json_object_get(judged, signer) != NULL)
            continue;
        json_object_set_new(judged, signer, json_true());
        const struct view_host *host = view_find(view, signer);
        if (host != NULL && view_reachable(host))
            continue;
        if (verifies(own, vms[i], wall) && !verifies(next, vms[i], wall))
            return vms[i];
    }
    return NULL;
}

int revocation_check_definitions(const struct trust *own, const struct view *view,
                                 const struct ha *ha, const struct trust_roots *roots, msec wall,
                                 struct err *err)
{
    struct trust *next;
    struct err invalid;
    if (own->follow == NULL || own->follow(own->arg, roots, NULL, wall, &next, &invalid) < 0)
        return 0;
    const Skein__VmRecord *vm = find_stranded_vm(own, next, view, ha, wall);
    own->drop(next);
    if (vm == NULL)
        return 0;
    return err_set(err, ERR_DENIED,
                   "nothing was published, because %s is absent, and the revocation would make the "
                   "stored definitions of its VMs unusable, such as that of %s; first restart "
                   "these VMs or save the output of skein ha definition for each, and then run: "
                   "skein cert publish --force",
                   vm->definition->host, vm->name);
}
