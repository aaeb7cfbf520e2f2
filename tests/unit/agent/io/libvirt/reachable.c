/* How a migration reaches its destination: addresses, reused connections and RDMA. */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/core/model/judge.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "tests/lib/test.h"

static struct sockaddr_in addresses[2];
static struct addrinfo answers[2];

/* Replaces the C library's resolver: every name has the two addresses above. */
int getaddrinfo(const char *name _unused_, const char *service _unused_,
                const struct addrinfo *req _unused_, struct addrinfo **pai)
{
    for (int i = 0; i < 2; i++)
        answers[i] = (struct addrinfo){.ai_family = AF_INET,
                                       .ai_addr = (struct sockaddr *)&addresses[i],
                                       .ai_addrlen = sizeof addresses[i],
                                       .ai_next = i == 0 ? &answers[1] : NULL};
    *pai = answers;
    return 0;
}

void freeaddrinfo(struct addrinfo *ai _unused_)
{
}

/* The socket refuses connections until listen() is called. */
static int bind_loopback(struct sockaddr_in *ret)
{
    socklen_t len = sizeof *ret;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    *ret = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert_int_equal(bind(fd, (struct sockaddr *)ret, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)ret, &len), 0);
    return fd;
}

static void the_second_address_is_tried(void **state _unused_)
{
    static const struct libvirt lv = {.peer_uri = (char *)"qemu+tls://HOST/system"};
    struct err err = {0};
    int first = bind_loopback(&addresses[0]), second = bind_loopback(&addresses[1]);
    assert_int_equal(libvirt_check_reachable(&lv, "hv2", &err), -ERR_UNAVAILABLE);
    assert_string_equal(err.msg, "libvirt at hv2 is not responding: Connection refused");
    assert_int_equal(listen(second, 1), 0);
    assert_ok(libvirt_check_reachable(&lv, "hv2", &err), &err);
    close(first);
    close(second);
}

static void a_drain_reuses_only_idle_connections(void **state _unused_)
{
    int node = memfd_create("node", 0); /* an empty host for libvirt's test driver */
    _cleanup_(freep) char *uri = xasprintf("test:///proc/self/fd/%d?host=HOST", node);
    struct libvirt lv = {.peer_uri = uri, .lock = PTHREAD_MUTEX_INITIALIZER};
    const enum libvirt_peer_use drain =
        libvirt_peer_use_for(&(struct hv_move){.how.concurrent = 8});
    struct libvirt_peer peers[5];
    struct err err = {0};
    assert_int_equal(write(node, "<node/>", 7), 7);
    assert_ok(libvirt_peer_begin(&lv, "hv2", "a", drain, &peers[0], &err), &err);
    virConnectPtr first = peers[0].conn;
    libvirt_peer_end(&peers[0]);
    assert_ok(libvirt_peer_begin(&lv, "hv3", "b", drain, &peers[1], &err), &err);
    assert_ok(libvirt_peer_begin(&lv, "hv2", "c", libvirt_peer_use_for(&(struct hv_move){0}),
                                 &peers[2], &err),
              &err);
    assert_ok(libvirt_peer_begin(&lv, "hv2", "d", drain, &peers[3], &err), &err);
    assert_ok(libvirt_peer_begin(&lv, "hv2", "e", drain, &peers[4], &err), &err);
    for (size_t i = 1; i < ARRAY_SIZE(peers); i++) {
        assert_int_equal(peers[i].conn == first, i == 3);
        libvirt_peer_end(&peers[i]);
    }
    close(node);
}

static unsigned capability_reads;

/* Replaces libvirt's function, to count the calls. */
char *virConnectGetCapabilities(virConnectPtr conn _unused_)
{
    capability_reads++;
    return xstrdup("<capabilities><host><cpu><arch>x86_64</arch></cpu></host></capabilities>");
}

static void concurrent_checks_share_the_capabilities_of_each_host(void **state _unused_)
{
    static const char *const hosts[] = {"hv2", "hv3", "hv2", "hv3"};
    int node = memfd_create("node", 0);
    assert_int_equal(write(node, "<node/>", 7), 7);
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        _cleanup_(freep) char *uri = xasprintf("test:///proc/self/fd/%d?host=%s", node, hosts[i]);
        virConnectPtr conn = virConnectOpen(uri);
        Skein__HostCapability *cap = NULL;
        struct err err = {0};
        assert_ok(host_recent_capability(conn, &cap, &err), &err);
        assert_string_equal(cap->arch, "x86_64");
        assert_int_equal(capability_reads, MIN(i + 1, (size_t)2));
        skein__host_capability__free_unpacked(cap, NULL);
        virConnectClose(conn);
    }
    close(node);
}

static bool offers(const Skein__VmDetail *vm, const char *offer)
{
    int node = memfd_create("node", 0);
    dprintf(node, "<node><network><name>lan</name></network><pool type='dir'><name>images</name>"
                  "<target><path>/images</path></target></pool></node>");
    _cleanup_(freep) char *uri = xasprintf("test:///proc/self/fd/%d", node);
    virConnectPtr conn = virConnectOpen(uri);
    Skein__HostCapability *cap = codec_new_message(&skein__host_capability__descriptor);
    host_offers(conn, vm, cap);
    bool found = texts_contain_n(cap->offers, cap->n_offers, offer);
    skein__host_capability__free_unpacked(cap, NULL);
    virConnectClose(conn);
    close(node);
    return found;
}

static void a_host_is_asked_only_for_what_the_vm_needs(void **state _unused_)
{
    char *needs[] = {(char *)"filter:clean-traffic", (char *)"pool@vda:images"};
    const Skein__VmDetail without_pool = {.needs = needs, .n_needs = 1};
    const Skein__VmDetail with_pool = {.needs = needs, .n_needs = 2};
    assert_true(offers(NULL, "pool:images"));
    assert_true(offers(&with_pool, "pool:images"));
    assert_false(offers(&without_pool, "pool:images"));
    assert_true(offers(&without_pool, "mtu:lan 1500"));
}

static void rdma_is_refused_with_an_old_qemu(void **state _unused_)
{
    const Skein__HostCapability host = {.qemu = (char *)"7.2.22"};
    struct hv_move move = {.how.plain = true};
    struct err err = {0};
    assert_ok(libvirt_check_transport(&move, &host, "server", &err), &err);
    move.how.rdma = true;
    assert_err(libvirt_check_transport(&move, &host, "server", &err), &err, ERR_INCOMPATIBLE,
               "QEMU 8.0");
    assert_string_equal(err.cause, "NO_RDMA");
}

static void rdma_requires_the_module_and_an_address(void **state _unused_)
{
    char *module[] = {(char *)JUDGE_RDMA_OFFER};
    Skein__HostCapability host = {.qemu = (char *)"10.0.2", .offers = module};
    struct hv_move move = {.how.plain = true, .how.rdma = true};
    struct err err = {0};
    assert_err(judge_rdma("hv2", &host, NULL, &err), &err, ERR_INCOMPATIBLE, "rdma_ucm) on hv2");
    host.n_offers = 1;
    assert_ok(libvirt_check_transport(&move, &host, "server", &err), &err);
    assert_err(libvirt_check_transport(&move, &host, "client", &err), &err, ERR_INCOMPATIBLE,
               "migration.address");
    assert_ok(judge_rdma("hv2", &host, "192.0.2.7", &err), &err);
}

static unsigned expansions;

/* Replaces libvirt's function, and returns the CPU unchanged. */
char *virConnectBaselineHypervisorCPU(virConnectPtr conn _unused_, const char *emulator _unused_,
                                      const char *arch _unused_, const char *machine _unused_,
                                      const char *virttype _unused_, const char **xmlCPUs,
                                      unsigned int ncpus _unused_, unsigned int flags _unused_)
{
    expansions++;
    return xstrdup(xmlCPUs[0]);
}

static void equal_guest_cpus_are_expanded_once(void **state _unused_)
{
    static const char *const features[] = {"aes", "avx", "aes", "avx"};
    int node = memfd_create("node", 0);
    dprintf(node, "<node/>");
    _cleanup_(freep) char *uri = xasprintf("test:///proc/self/fd/%d", node);
    virConnectPtr conn = virConnectOpen(uri);
    assert_non_null(conn);
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    for (size_t i = 0; i < ARRAY_SIZE(features); i++) {
        _cleanup_(freep) char *xml =
            xasprintf("<cpu><feature policy='require' name='%s'/></cpu>", features[i]);
        const struct domain_xml d = {.vm = &vm, .type = (char *)"kvm", .cpu = xml};
        _cleanup_(host_capability_drop) Skein__HostCapability *cpu =
            host_expand_guest_cpu(conn, &d);
        assert_int_equal(cpu->n_cpu_features, 1);
        assert_string_equal(cpu->cpu_features[0], features[i]);
    }
    assert_int_equal(expansions, 2);
    virConnectClose(conn);
    close(node);
}

static void busy_ports_are_listed_for_a_vm_with_a_fixed_port(void **state _unused_)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    uint16_t port = 5900;
    do
        address.sin_port = htons(++port);
    while (port < 6000 && bind(fd, (struct sockaddr *)&address, sizeof address) < 0);
    assert_int_equal(listen(fd, 1), 0);
    _cleanup_(freep) char *need = xasprintf("vacant@vnc:%u", port),
                          *busy = xasprintf("busy:%u", port);
    _cleanup_(host_capability_drop) Skein__HostCapability *cap =
        codec_new_message(&skein__host_capability__descriptor);
    host_offer_busy_ports(&(Skein__VmDetail){0}, cap);
    assert_int_equal(cap->n_offers, 0);
    host_offer_busy_ports(&(Skein__VmDetail){.needs = &need, .n_needs = 1}, cap);
    assert_true(texts_contain_n(cap->offers, cap->n_offers, busy));
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_second_address_is_tried),
        cmocka_unit_test(a_drain_reuses_only_idle_connections),
        cmocka_unit_test(concurrent_checks_share_the_capabilities_of_each_host),
        cmocka_unit_test(a_host_is_asked_only_for_what_the_vm_needs),
        cmocka_unit_test(rdma_is_refused_with_an_old_qemu),
        cmocka_unit_test(rdma_requires_the_module_and_an_address),
        cmocka_unit_test(equal_guest_cpus_are_expanded_once),
        cmocka_unit_test(busy_ports_are_listed_for_a_vm_with_a_fixed_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
