/* One pair of hosts, judged as the planner would; also where the source is an older agent that says
 * nothing of itself. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "agent/core/model/judge.h"
#include "proto/base/util.h"

static char said[64], text[256];

static void found(void *arg, const char *code, const char *message, const char *remedy)
{
    (void)arg;
    assert_true(message[0] != '\0' && remedy[0] != '\0');
    if (said[0] != '\0')
        return;
    snprintf(said, sizeof said, "%s", code);
    snprintf(text, sizeof text, "%s", message);
}

static const char *judge(const Skein__VmDetail *vm, const Skein__HostCapability *from,
                         const Skein__HostCapability *to, bool copy, bool offline)
{
    struct err err = {0};
    const struct judge_pair pair = {.vm = vm,
                                    .from = from,
                                    .to = to,
                                    .to_name = "hv2",
                                    .copy_storage = copy,
                                    .offline = offline};
    said[0] = '\0';
    assert_ok(judge_pair(&pair, found, NULL, &err), &err);
    return said;
}

static void a_pair_is_judged(void **state)
{
    (void)state;
    char *models[] = {(char *)"qemu64"}, *features[] = {(char *)"aes"}, *fewer[] = {(char *)"abm"};
    char *networks[] = {(char *)"br0"}, *storage[] = {(char *)"own"};
    Skein__Pool own = SKEIN__POOL__INIT, *pools[] = {&own};
    own.name = (char *)"own";
    own.has_shared = own.has_free_mib = 1;
    own.free_mib = 100;
    Skein__HostCapability host = SKEIN__HOST_CAPABILITY__INIT;
    host.arch = (char *)"x86_64";
    host.cpu_model = (char *)"EPYC";
    host.usable_models = models;
    host.cpu_features = features;
    host.networks = networks;
    host.storage = pools;
    host.n_usable_models = host.n_cpu_features = host.n_networks = host.n_storage = 1;
    Skein__HostCapability other = host;
    other.cpu_features = fewer;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.uuid = (char *)"00000000-0000-4000-8000-000000000001";
    vm.cpu_model = (char *)"EPYC";
    vm.networks = networks;
    vm.n_networks = 1;
    assert_string_equal(judge(&vm, &host, &host, false, false), "");
    assert_string_equal(judge(&vm, &host, &other, false, false), "CPU_MODEL");
    assert_string_equal(judge(&vm, NULL, &host, false, false), "CPU_MODEL");
    vm.cpu_model = (char *)"host-passthrough";
    assert_string_equal(judge(&vm, &host, &other, false, false), "CPU_FEATURE");
    assert_string_equal(judge(&vm, &host, &other, false, true), ""); /* its definition alone */
    assert_string_equal(judge(&vm, NULL, &host, false, false), "");
    vm.storage = storage;
    vm.n_storage = 1;
    vm.has_local_disk_mib = 1;
    vm.local_disk_mib = 8;
    assert_string_equal(judge(&vm, &host, &host, true, false), "");
    assert_string_equal(judge(&vm, NULL, &host, true, false), "");
    assert_string_equal(judge(&vm, &host, &host, false, false), "LOCAL_DISK");
    other.n_networks = 0;
    other.cpu_features = features;
    assert_string_equal(judge(&vm, &host, &other, true, false), "NETWORK");
    assert_string_equal(judge(&vm, &host, &other, true, true), ""); /* nothing is plugged in */
}

/* Whoever drops one feature is not to hear of the next one only then. */
static void all_missing_features_are_named(void **state)
{
    (void)state;
    char *features[] = {(char *)"abm",  (char *)"aes",  (char *)"avx", (char *)"avx2",
                        (char *)"bmi1", (char *)"bmi2", (char *)"erms"};
    char *models[] = {(char *)"qemu64"};
    Skein__HostCapability host = SKEIN__HOST_CAPABILITY__INIT;
    host.cpu_model = (char *)"EPYC";
    host.cpu_features = features;
    host.usable_models = models;
    host.n_cpu_features = ARRAY_SIZE(features);
    host.n_usable_models = 1;
    Skein__HostCapability other = host;
    other.n_cpu_features = 5;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.name = (char *)"web1";
    vm.uuid = (char *)"00000000-0000-4000-8000-000000000001";
    vm.cpu_model = (char *)"host-passthrough";
    assert_string_equal(judge(&vm, &host, &other, false, false), "CPU_FEATURE");
    assert_string_equal(text, "hv2 lacks bmi2, erms, which web1 needs");
    other.cpu_features = models; /* and no feature */
    other.n_cpu_features = 1;
    assert_string_equal(judge(&vm, &host, &other, false, false), "CPU_FEATURE");
    assert_string_equal(text, "hv2 lacks abm, aes, avx, avx2, bmi1, bmi2 ..., which web1 needs");
    /* one that was given a model by name, and runs */
    vm.cpu_model = (char *)"EPYC";
    vm.has_cpu_compared = vm.cpu_compared = 1;
    other.cpu_features = features;
    other.n_cpu_features = 5;
    assert_string_equal(judge(&vm, &host, &other, false, false), "CPU_MODEL");
    assert_string_equal(text, "web1 needs CPU EPYC, but the CPU of hv2 lacks bmi2, erms");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pair_is_judged),
        cmocka_unit_test(all_missing_features_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
