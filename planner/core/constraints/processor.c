#include "planner/core/constraints/processor.h"

#include <stdio.h>
#include <string.h>

#include "planner/core/model/defects.h"
#include "proto/base/texts.h"

bool processor_is_hosts(const char *cpu_model)
{
    static const char *const words[] = {"host-passthrough", "host-model", "maximum"};
    return cpu_model != NULL && texts_contain_n(words, ARRAY_SIZE(words), cpu_model);
}

/* ---- models by name, where nothing better is known ---- */

/* CPU lines, older first. What comes later can run what stands before it. */
static const char *const cpu_lines[][16] = {
    {"Opteron_G1", "Opteron_G2", "Opteron_G3"},
    {"Opteron_G4", "Opteron_G5"},
    {"EPYC", "EPYC-Rome", "EPYC-Milan", "EPYC-Genoa", "EPYC-Turin"},
    {"Conroe", "Penryn", "Nehalem", "Westmere", "SandyBridge", "IvyBridge", "Haswell", "Broadwell",
     "Skylake-Server", "Cascadelake-Server", "Icelake-Server", "SapphireRapids", "GraniteRapids"},
    {"Skylake-Client", "Icelake-Client"},
};

/* "Haswell-noTSX-IBRS" is of Haswell's place; noTSX says that the transactions are missing. */
static bool is_model(const char *have, const char *base)
{
    static const char *const suffixes[] = {"-v1", "-v2",   "-v3",   "-v4",   "-v5",
                                           "-v6", "-IBRS", "-IBPB", "-noTSX"};
    if (!starts_with(have, base))
        return false;
    const char *rest = have + strlen(base);
    while (*rest != '\0') {
        size_t i = 0;
        while (i < sizeof suffixes / sizeof *suffixes && !starts_with(rest, suffixes[i]))
            i++;
        if (i == sizeof suffixes / sizeof *suffixes)
            return false;
        rest += strlen(suffixes[i]);
    }
    return true;
}

static int cpu_place(const char *model, int *ret_line)
{
    for (size_t line = 0; line < sizeof cpu_lines / sizeof *cpu_lines; line++)
        for (int i = 0; i < 16 && cpu_lines[line][i] != NULL; i++)
            if (is_model(model, cpu_lines[line][i])) {
                *ret_line = (int)line;
                return i;
            }
    return -1;
}

static bool is_later_of_line(const char *have, const char *want)
{
    int have_line = -1, want_line = -1;
    int have_place = cpu_place(have, &have_line), want_place = cpu_place(want, &want_line);
    if (have_place < 0 || want_place < 0 || have_line != want_line || have_place <= want_place)
        return false;
    return strstr(have, "noTSX") == NULL || strstr(want, "noTSX") != NULL;
}

/* QEMU's defaults: every x86-64 processor runs them. */
static bool is_common(const char *model)
{
    return strcmp(model, "qemu64") == 0 || strcmp(model, "kvm64") == 0;
}

int processor_get_cpu_generation_rank(const char *model)
{
    /* The release year, minus 2000, of the first model of each line in cpu_lines. */
    static const int first_years[ARRAY_SIZE(cpu_lines)] = {3, 11, 17, 6, 15};
    int line = 0, place = cpu_place(model, &line);
    const char *version = strstr(model, "-v");
    if (place < 0)
        return is_common(model) ? 1 + (strcmp(model, "qemu64") == 0) : 0;
    /* Within a generation, later versions have more mitigations. */
    int variant = strstr(model, "-IB") != NULL ? 2 : 0;
    if (version != NULL)
        variant = version[2] - '0';
    return (first_years[line] + place + 1) * 100 + variant * 2 + (strstr(model, "noTSX") == NULL);
}

/* ---- features ---- */

#define LACKS_NAMED 6 /* of a much older processor there are dozens */

/* Features that a host lacks, for people. */
struct lacks {
    int n;
    const char *first;
    char names[FIT_TEXT_MAX / 2]; /* "aes, avx2" */
};

static void add_lack(struct lacks *l, const char *f)
{
    size_t len = strlen(l->names);
    if (l->n++ == 0)
        l->first = f;
    if (l->n <= LACKS_NAMED)
        snprintf(l->names + len, sizeof l->names - len, "%s%s", len > 0 ? ", " : "", f);
    else if (l->n == LACKS_NAMED + 1)
        snprintf(l->names + len, sizeof l->names - len, " ...");
}

/* Returns true if QEMU gives the feature to the VM on this host, although the host does not list
 * it. KVM emulates these features, and QEMU 10.1 hides them on AMD CPUs, except from older machine
 * types (x-arch-cap-always-on). */
static bool is_hidden_feature(const struct model_vm *vm, const struct model_host *h, const char *f)
{
    static const char *const emulated[] = {"arch-capabilities", "gds-no",   "mds-no",
                                           "pschange-mc-no",    "rdctl-no", "rfds-no",
                                           "skip-l1dfl-vmentry"};
    if (!texts_contain_n(emulated, ARRAY_SIZE(emulated), f) || h->cpu_model == NULL)
        return false;
    if (!starts_with(h->cpu_model, "EPYC") && !starts_with(h->cpu_model, "Opteron"))
        return false;
    if (vm->machine == NULL || !starts_with(vm->machine, "pc-")) /* an alias is the newest type */
        return false;
    return defect_is_in_version(QEMU_HIDES_ARCH_CAPABILITIES, h->qemu) &&
           !defect_is_in_version(QEMU_HIDES_ARCH_CAPABILITIES, defect_qemu_of_machine(vm->machine));
}

/* The first feature of have, without those of but, that h lacks; NULL: none. Both are sorted. Where
 * all is given, it gets each of them. */
static const char *first_lacking(const struct model_vm *vm, const struct model_host *have,
                                 const struct model_strings *but, const struct model_host *h,
                                 struct lacks *all)
{
    int k = 0;
    for (int i = 0; i < have->cpu_features.n; i++) {
        const char *f = have->cpu_sorted[i];
        while (k < h->cpu_features.n && strcmp(h->cpu_sorted[k], f) < 0)
            k++;
        if ((k < h->cpu_features.n && h->cpu_sorted[k] == f) || model_list_has(but, f))
            continue;
        if (is_hidden_feature(vm, h, f))
            continue;
        if (all == NULL)
            return f;
        add_lack(all, f);
    }
    return all != NULL ? all->first : NULL;
}

static enum fit_code refuse_feature(const struct model_vm *vm, const struct model_host *h,
                                    const struct lacks *l, struct fit_refusal *ret)
{
    enum fit_code c = fit_refuse(ret, FIT_CPU_FEATURE, "%s lacks %s, which %s needs", h->name,
                                 l->names, vm_label(vm));
    return fit_relax(ret, c, "cpu_feature", QUANTITY_UNKNOWN, l->first, "drop %s from %s", l->names,
                     vm_label(vm));
}

static enum fit_code refuse_model(const struct model_vm *vm, const struct model_host *h,
                                  const char *want, const struct lacks *l, struct fit_refusal *ret)
{
    /* libvirt's name for a host's CPU is only its nearest model, so the features come first. */
    enum fit_code c =
        l->n > 0 ? fit_refuse(ret, FIT_CPU_MODEL, "%s needs CPU %s, but the CPU of %s lacks %s",
                              vm_label(vm), want, h->name, l->names)
                 : fit_refuse(ret, FIT_CPU_MODEL, "%s needs CPU %s, %s has %s", vm_label(vm), want,
                              h->name, h->cpu_model != NULL ? h->cpu_model : "another");
    return fit_relax(ret, c, "cpu_model", QUANTITY_UNKNOWN, h->cpu_model,
                     "give %s a CPU model that %s can run", vm_label(vm), h->name);
}

static enum fit_code check_features(const struct model_vm *vm, const struct model_host *h,
                                    struct fit_refusal *ret)
{
    struct lacks lacks = {0};
    if (vm->cpu_features.n == 0)
        return FIT_OK;
    if (!h->cpu_features.known)
        return fit_refuse(ret, FIT_UNKNOWN_CPU_FEATURES, "the CPU features of %s are not known",
                          h->name);
    for (int i = 0; i < vm->cpu_features.n && (ret != NULL || lacks.n == 0); i++)
        if (!model_list_has(&h->cpu_features, vm->cpu_features.items[i]) &&
            !is_hidden_feature(vm, h, vm->cpu_features.items[i]))
            add_lack(&lacks, vm->cpu_features.items[i]);
    return lacks.n > 0 ? refuse_feature(vm, h, &lacks, ret) : FIT_OK;
}

/* ---- the three ways to tell ---- */

/* It was given all that its host's processor has: the other must be one of the same model. */
static enum fit_code check_whole(const struct model_vm *vm, const struct model_host *h,
                                 const struct model_host *from, struct fit_refusal *ret)
{
    static const struct model_strings none = {0};
    struct lacks lacks = {0};
    const char *f = NULL;
    if (h->cpu_model == NULL || from->cpu_model == NULL)
        return fit_refuse(ret, FIT_UNKNOWN_CPU_MODEL, "the CPU model of %s is not known",
                          h->cpu_model == NULL ? h->name : from->name);
    if (h->cpu_features.known && from->cpu_features.known)
        f = first_lacking(vm, from, &none, h, ret != NULL ? &lacks : NULL);
    if (h->cpu_model != from->cpu_model)
        return refuse_model(vm, h, from->cpu_model, &lacks, ret);
    return f == NULL ? check_features(vm, h, ret) : refuse_feature(vm, h, &lacks, ret);
}

bool processor_supports_model(const struct model_host *h, const char *model)
{
    if (h->usable_models.known)
        return model_list_has(&h->usable_models, model);
    return h->cpu_model == model || is_common(model) || is_later_of_line(h->cpu_model, model);
}

static enum fit_code check_named(const struct model_vm *vm, const struct model_host *h,
                                 const struct lacks *lacks, struct fit_refusal *ret)
{
    if (!h->usable_models.known && h->cpu_model == NULL)
        return fit_refuse(ret, FIT_UNKNOWN_CPU_MODEL, "the CPU model of %s is not known", h->name);
    return processor_supports_model(h, vm->cpu_model)
               ? check_features(vm, h, ret)
               : refuse_model(vm, h, vm->cpu_model, lacks, ret);
}

enum fit_code processor_check(const struct model *m, const struct model_vm *vm,
                              const struct model_host *h, const struct model_host *from,
                              struct fit_refusal *ret)
{
    struct lacks lacks = {0};
    const struct model_host *home = vm->home != MODEL_NONE ? &m->hosts[vm->home] : from;
    if (vm->cpu_model == NULL)
        return check_features(vm, h, ret);
    if (vm_boots_afresh(vm) && processor_is_hosts(vm->cpu_model))
        return FIT_OK; /* it is given that of the host where it is started */
    if (h->cpu_class != MODEL_NONE && h->cpu_class == from->cpu_class)
        return FIT_OK; /* a processor like the one that it runs on */
    if (processor_is_hosts(vm->cpu_model))
        return check_whole(vm, h, from, ret);
    if (vm->cpu_without.known && home->cpu_features.known && h->cpu_features.known &&
        first_lacking(vm, home, &vm->cpu_without, h, ret != NULL ? &lacks : NULL) == NULL)
        return FIT_OK;
    return check_named(vm, h, &lacks, ret);
}
