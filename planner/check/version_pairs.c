#include "planner/check/version_pairs.h"

#include <string.h>
#include <strings.h>

#include "proto/base/texts.h"
#include "proto/json_read.h"

static const char *text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* `end` is not part of the range, and an unknown version is in no range. */
static bool is_within(const char *version, const char *first, const char *end)
{
    return version != NULL && strverscmp(version, first) >= 0 && strverscmp(version, end) < 0;
}

static bool declares_fix(const json_t *host, const char *defect)
{
    return json_list_contains(json_object_get(host, "fixed_defects"), defect);
}

static bool libvirt_may_have(const json_t *host, const char *defect, const char *first,
                             const char *fixed)
{
    const char *version = text(host, "libvirt");
    return !declares_fix(host, defect) && (version == NULL || is_within(version, first, fixed));
}

static bool topology_fails(const json_t *vm, const json_t *to)
{
    bool gains_flags =
        json_is_true(json_object_get(vm, "implicit_ht")) && !is_within(text(to, "qemu"), "0", "10");
    return gains_flags && libvirt_may_have(to, "topology-flags", "0", "11.10");
}

static bool multifd_fails(const char *running, const json_t *to)
{
    return is_within(running, "0", "9") && is_within(text(to, "qemu"), "9.2", "9.2.1") &&
           !declares_fix(to, "multifd-from-older");
}

static bool virtio_fails(const char *running, const json_t *to)
{
    const char *receiver = text(to, "qemu");
    bool limits_queues = receiver != NULL && strverscmp(receiver, "11.1") >= 0;
    return limits_queues && is_within(running, "10.0.13", "10.1") &&
           !declares_fix(to, "virtio-queue-size");
}

static bool vmx_fails(const json_t *vm, const json_t *from, const json_t *to)
{
    const char *model = text(vm, "cpu_model");
    const char *sender = text(from, "libvirt"), *receiver = text(to, "libvirt");
    bool has_host_cpu = text_is(model, "host-passthrough") || text_is(model, "host-model") ||
                        text_is(model, "maximum");
    if (has_host_cpu || !json_list_contains(json_object_get(vm, "cpu_features"), "vmx"))
        return false;
    if (strcmp(or_empty(sender), or_empty(receiver)) == 0)
        return false;

    bool sender_may_have = libvirt_may_have(from, "vmx-flags", "9.10", "10.2");
    if (!libvirt_may_have(to, "vmx-flags", "9.10", "10.2"))
        return sender_may_have && is_within(receiver, "0", "9.10");
    bool both_have = sender_may_have && sender != NULL && receiver != NULL;
    return !both_have;
}

static bool emulation_fails(const json_t *vm, const json_t *from, const char *running)
{
    const json_t *needs = json_object_get(vm, "needs");
    if (!text_is(text(vm, "state"), "running") || !is_within(running, "0", "9"))
        return false;
    if (text_is(running, text(from, "qemu")) && declares_fix(from, "emulated-writes"))
        return false;

    bool names_emulator = false;
    JSON_EACH (need, needs)
        if (starts_with(or_empty(json_string_value(need)), "emulator:"))
            names_emulator = true;
    return names_emulator && !json_list_contains(needs, "accelerator:kvm");
}

/* Compares the destination's offer of this kind with the source's, if both have one. */
static int compare_offers(const json_t *from, const json_t *to, const char *kind)
{
    const json_t *const hosts[] = {to, from};
    const char *found[] = {NULL, NULL};
    for (size_t i = 0; i < 2; i++)
        JSON_EACH (offer, json_object_get(hosts[i], "offers"))
            if (found[i] == NULL && starts_with(or_empty(json_string_value(offer)), kind))
                found[i] = json_string_value(offer);
    return found[0] != NULL && found[1] != NULL ? strverscmp(found[0], found[1]) : 0;
}

static bool passthrough_fails(const json_t *vm, const json_t *from, const json_t *to,
                              const char *running)
{
    const char *model = text(vm, "cpu_model");
    const char *tag = or_empty(text(json_object_get(vm, "tags"), "cpu.any-revision"));
    if (!text_is(model, "host-passthrough") && !text_is(model, "maximum"))
        return false;
    if (strcasecmp(tag, "yes") == 0 || strcasecmp(tag, "true") == 0)
        return false;
    if (compare_offers(from, to, "cpu-signature:") != 0)
        return true;
    int microcode = compare_offers(from, to, "microcode:");
    int qemu = text(to, "qemu") != NULL ? strverscmp(text(to, "qemu"), running) : 0;
    if (microcode < 0 || qemu < 0)
        return true;
    bool lists_features =
        json_is_array(json_at(from, "cpu.features")) && json_is_array(json_at(to, "cpu.features"));
    return (microcode > 0 || qemu > 0) && !lists_features;
}

const char *version_pairs_copy_problem(const struct world *w, int vm, int source)
{
    const json_t *guest = world_describe_vm(w, vm), *from = w->hosts[source].json;
    const char *installed = text(from, "qemu"), *running = installed;
    if (!text_is(text(guest, "state"), "running"))
        return NULL;
    if (source == w->vms[vm].home && text(guest, "qemu") != NULL)
        running = text(guest, "qemu");
    if (text_is(running, installed) && declares_fix(from, "mirror-writes"))
        return NULL;
    if (is_within(running, "8.2", "10.0.9") || is_within(running, "10.1", "10.1.5") ||
        is_within(running, "10.2", "10.2.2"))
        return "the source's QEMU can lose a write during a disk copy (defect mirror-writes)";
    return NULL;
}

const char *version_pairs_problem(const struct world *w, int vm, int source, int destination)
{
    const json_t *guest = world_describe_vm(w, vm);
    const json_t *from = w->hosts[source].json, *to = w->hosts[destination].json;
    const char *running = text(from, "qemu");
    if (running == NULL || text_is(text(guest, "state"), "stopped"))
        return NULL;
    if (source == w->vms[vm].home && text(guest, "qemu") != NULL)
        running = text(guest, "qemu");

    if (passthrough_fails(guest, from, to, running))
        return "the VM has its host's own CPU, and the destination has another CPU revision, "
               "microcode or QEMU that may not run it";
    if (topology_fails(guest, to))
        return "the destination's libvirt rejects the VM's CPU topology (defect topology-flags)";
    if (emulation_fails(guest, from, running))
        return "the source's QEMU can lose memory writes of a guest without KVM (defect "
               "emulated-writes)";
    if (multifd_fails(running, to))
        return "the destination's QEMU cannot receive from QEMU 8 or older (defect "
               "multifd-from-older)";
    if (virtio_fails(running, to))
        return "the destination's QEMU rejects the VM's virtio queues (defect virtio-queue-size)";
    if (vmx_fails(guest, from, to))
        return "the hosts' libvirt versions disagree on the CPU flag vmx (defect vmx-flags)";
    return NULL;
}
