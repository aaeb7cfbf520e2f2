#include "planner/core/constraints/passthrough.h"

#include <string.h>

#include "planner/core/constraints/fit_defects.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

bool passthrough_applies(const struct model_vm *vm)
{
    if (!text_is(vm->cpu_model, "host-passthrough") && !text_is(vm->cpu_model, "maximum"))
        return false;
    return !tag_value_is_yes(model_tag(&vm->tags, TAG_ANY_CPU_REVISION));
}

static const char *find_offer(const struct model_host *host, const char *prefix)
{
    for (int i = 0; i < host->offers.n; i++)
        if (starts_with(host->offers.items[i], prefix))
            return host->offers.items[i];
    return NULL;
}

const char *passthrough_find_microcode(const struct model_host *host)
{
    return find_offer(host, "microcode:");
}

const char *passthrough_find_signature(const struct model_host *host)
{
    return find_offer(host, "cpu-signature:");
}

/* Only x86 hosts report microcode and a signature, so an absent value is no difference. */
static int compare(const char *a, const char *b)
{
    return a != NULL && b != NULL ? strverscmp(a, b) : 0;
}

static enum fit_code refuse(const struct model_vm *vm, const struct model_host *to,
                            const char *difference, const char *remedy, struct fit_refusal *ret)
{
    if (ret == NULL)
        return FIT_CPU_MODEL;
    fit_refuse(ret, FIT_CPU_MODEL,
               "%s has its host's own CPU (%s), and could crash on %s, which has %s", vm_label(vm),
               vm->cpu_model, to->name, difference);
    return fit_relax(ret, FIT_CPU_MODEL, NULL, QUANTITY_UNKNOWN, NULL,
                     "%s, or accept the risk (%s)", remedy,
                     SHELL("skein vm tag %s " TAG_ANY_CPU_REVISION "=yes",
                           shell_choose_vm_name_or_uuid(vm->name, vm->id)));
}

enum fit_code passthrough_check(const struct model *m, const struct model_vm *vm,
                                const struct model_host *from, const struct model_host *to,
                                struct fit_refusal *ret)
{
    static const char update[] = "update that host first";
    static const char name_model[] = "give the VM a named CPU model";
    if (vm_boots_afresh(vm) || !passthrough_applies(vm))
        return FIT_OK;
    if (compare(passthrough_find_signature(to), passthrough_find_signature(from)) != 0)
        return refuse(vm, to, "another CPU family, model or stepping", name_model, ret);
    int microcode = compare(passthrough_find_microcode(to), passthrough_find_microcode(from));
    if (microcode < 0)
        return refuse(vm, to, "older microcode", update, ret);
    int qemu = compare(to->qemu, fit_running_qemu(m, vm, from));
    if (qemu < 0)
        return refuse(vm, to, "an older QEMU", update, ret);
    bool are_features_known = from->cpu_features.known && to->cpu_features.known;
    if ((microcode > 0 || qemu > 0) && !are_features_known)
        return refuse(vm, to, "newer microcode or QEMU, with features that cannot be compared",
                      name_model, ret);
    return FIT_OK;
}
