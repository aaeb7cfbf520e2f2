/* Which reactions of a host count as a sign of life. The host is played by loopback sockets. */
#include "agent/io/hypervisor/fence_driver.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "tests/lib/test.h"

#define PORT_SIZE 8

static int open_port(bool listens, char ret[PORT_SIZE])
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
    assert_true(!listens || listen(fd, 8) == 0);
    snprintf(ret, PORT_SIZE, "%u", ntohs(a.sin_port));
    return fd;
}

static struct fence_result probe(const char *port, const char *guest_port, msec timeout)
{
    struct fence_call call = {
        .op = FENCE_OP_PROBE, .timeout = timeout, .addresses = {"127.0.0.1"}, .n_addresses = 1};
    struct fence_result result = {0};
    struct err err = {0};
    if (guest_port != NULL)
        snprintf(call.guests[call.n_guests++], FENCE_ADDRESS_SIZE, "127.0.0.1:%s", guest_port);
    assert_ok(fence_probe("hv2", port, &call, &result, &err), &err);
    return result;
}

static void *respond(void *listener)
{
    char hello[1];
    int fd = accept(*(int *)listener, NULL, NULL);
    if (read(fd, hello, sizeof hello) == 1)
        shutdown(fd, SHUT_WR);
    close(fd);
    return NULL;
}

static void a_server_that_reacts_is_alive(void **state _unused_)
{
    char port[PORT_SIZE];
    int fd = open_port(true, port);
    pthread_t server;
    assert_int_equal(pthread_create(&server, NULL, respond, &fd), 0);
    assert_true(probe(port, NULL, 30000).libvirt);
    pthread_join(server, NULL);
    close(fd);
}

static void a_connection_that_only_the_kernel_accepts_is_not(void **state _unused_)
{
    char port[PORT_SIZE], guest_port[PORT_SIZE];
    int fd = open_port(true, port), guest = open_port(true, guest_port);
    struct fence_result hung = probe(port, NULL, 50), with_guest = probe(port, guest_port, 500);
    assert_string_equal(hung.alive, "");
    assert_non_null(strstr(with_guest.alive, "one of its VMs responds"));
    close(fd);
    close(guest);
}

static void a_host_with_a_stopped_libvirt_is_alive(void **state _unused_)
{
    char port[PORT_SIZE];
    int fd = open_port(false, port);
    struct fence_result result = probe(port, NULL, 30000);
    assert_non_null(strstr(result.alive, "its kernel responds"));
    assert_false(result.libvirt);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_that_reacts_is_alive),
        cmocka_unit_test(a_connection_that_only_the_kernel_accepts_is_not),
        cmocka_unit_test(a_host_with_a_stopped_libvirt_is_alive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
