/* Two hosts, and what is said of a definition that is to go from one to the other. */
#ifndef SKEIN_TESTS_UNIT_AGENT_IO_LIBVIRT_NEEDS_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_IO_LIBVIRT_NEEDS_FIXTURE_H

#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/core/base/hv_needs.h"
#include "agent/core/model/judge.h"
#include "agent/io/definition/needs.h"
#include "planner/core/model/blocker.h"

/* ---- two hosts ---- */

static void give(char ***items, size_t *n, const char *text)
{
    strings_add(items, n, text);
}

/* It has all that the definitions below want. */
static Skein__HostCapability *good_host(void)
{
    static const char *const offers[] = {"accelerator:kvm",
                                         "address:192.0.2.1",
                                         "emulator:/usr/bin/qemu-system-x86_64",
                                         "file:/usr/share/OVMF/CODE.fd 9",
                                         "file:/srv/iso/a.iso 9",
                                         "file:",
                                         "filter:clean-traffic",
                                         "guest:x86_64",
                                         "label:apparmor",
                                         "mtu:br-vm 1500",
                                         "mtu:ovs 9000",
                                         "nodes:all 3",
                                         "pool:fast",
                                         "port:ovs openvswitch",
                                         "portgroup:ovs blue",
                                         "processors:all 16",
                                         "secret:aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee",
                                         "tpm:emulator",
                                         "vendor:AMD"};
    Skein__HostCapability *c = xmalloc(sizeof *c);
    skein__host_capability__init(c);
    c->arch = xstrdup("x86_64");
    c->qemu = xstrdup("7.2.0");
    c->cpu_model = xstrdup("EPYC-Rome");
    give(&c->machines, &c->n_machines, "pc-q35-7.2");
    give(&c->usable_models, &c->n_usable_models, "qemu64");
    give(&c->cpu_features, &c->n_cpu_features, "aes");
    give(&c->cpu_features, &c->n_cpu_features, "avx2");
    give(&c->networks, &c->n_networks, "br-vm");
    give(&c->networks, &c->n_networks, "card0");
    give(&c->networks, &c->n_networks, "ovs");
    c->hugepages = xcalloc(1, sizeof *c->hugepages);
    Skein__HugePages *pages = c->hugepages[c->n_hugepages++] = xmalloc(sizeof *pages);
    skein__huge_pages__init(pages);
    pages->has_size_kib = pages->has_total = pages->has_free = 1;
    pages->size_kib = 2048;
    pages->total = pages->free = 1024;
    for (size_t i = 0; i < ARRAY_SIZE(offers); i++)
        give(&c->offers, &c->n_offers, offers[i]);
    return c;
}

static void drop(Skein__HostCapability *c)
{
    skein__host_capability__free_unpacked(c, NULL);
}

/* Every file is there, of 9 bytes; those below /srv/shared are on storage that hosts share. */
static bool name_file(const void *arg, const char *path, char *ret, size_t size)
{
    (void)arg;
    snprintf(ret, size, "%s 9", path);
    return strncmp(path, "/srv/shared/", 12) != 0;
}

struct verdict {
    char code[32], text[512]; /* the first */
    char codes[512];          /* all: "ARCH MACHINE " */
};

static void found(void *arg, const char *code, const char *message, const char *remedy)
{
    struct verdict *v = arg;
    size_t len = strlen(v->codes);
    assert_true(message[0] != '\0' && remedy[0] != '\0');
    snprintf(v->codes + len, sizeof v->codes - len, "%s ", code);
    if (v->code[0] != '\0')
        return;
    snprintf(v->code, sizeof v->code, "%s", code);
    snprintf(v->text, sizeof v->text, "%s; %s", message, remedy);
}

/* What the VM says of itself, as planner and pre-check read it. */
static void judge_alone(const Skein__VmDetail *vm, struct verdict *v)
{
    struct blocker b;
    for (size_t i = 0; i < vm->n_devices; i++)
        if (!vm->devices[i]->migratable)
            found(v, "DEVICE", vm->devices[i]->type, "detach it");
    if (vm->manager != NULL)
        found(v, "MANAGED", vm->manager, "move it there");
    for (size_t i = 0; i < vm->n_blockers; i++) {
        blocker_read(vm->blockers[i], vm->name, &b);
        found(v, b.code, b.said, b.remedy);
    }
}

static void judge(const char *text, const Skein__HostCapability *from,
                  const Skein__HostCapability *to, struct verdict *ret)
{
    struct err err = {0};
    struct domain_xml d;
    struct vm_needs n;
    *ret = (struct verdict){0};
    assert_ok(domain_xml_parse(text, &d, &err), &err);
    assert_ok(needs_xml_parse(text, &n, &err), &err);
    needs_tell(&n, from, name_file, NULL, d.vm);
    needs_check_cache(&n, 7002000, d.vm);
    judge_alone(d.vm, ret);
    const struct judge_pair pair = {.vm = d.vm, .from = from, .to = to, .to_name = "hv2"};
    assert_ok(judge_pair(&pair, found, ret, &err), &err);
    needs_done(&n);
    domain_xml_done(&d);
}

/* ---- definitions ---- */

static char *definition(const char *top, const char *devices)
{
    return xasprintf(
        "<domain type='kvm' id='3'><name>vm1</name>"
        "<uuid>0f3c2b1a-1111-4222-8333-444455557777</uuid><memory unit='MiB'>512</memory>"
        "<vcpu>2</vcpu><os><type arch='x86_64' machine='pc-q35-7.2'>hvm</type></os>%s"
        "<devices><emulator>/usr/bin/qemu-system-x86_64</emulator>%s</devices></domain>",
        top, devices);
}

/* What is said of such a running VM, at a host that has one more thing to offer. */
static const char *between(const char *top, const char *devices, const char *here,
                           const char *there)
{
    static struct verdict v;
    Skein__HostCapability *from = good_host(), *to = good_host();
    _cleanup_(freep) char *text = definition(top, devices);
    give(&from->offers, &from->n_offers, here);
    give(&to->offers, &to->n_offers, there);
    judge(text, from, to, &v);
    drop(from);
    drop(to);
    return v.code;
}

#endif
