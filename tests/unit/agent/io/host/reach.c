/* Who accepts connections: a socket of ours does; one without a listener, and none at all, do not.
 */
#include "tests/lib/test.h"

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/io/host/network/reach.h"
#include "proto/base/clock.h"
#include "proto/base/endpoint.h"
#include "proto/base/util.h"

static void addresses_are_told_from_names(void **state)
{
    (void)state;
    static const char *const good[] = {"192.0.2.7:22", "[2001:db8::7]:22", "127.0.0.1:65535"};
    static const char *const bad[] = {"",          "192.0.2.7",      "192.0.2.7:",
                                      ":22",       "192.0.2.7:0",    "192.0.2.7:65536",
                                      "web1:22",   "2001:db8::7:22", "[2001:db8::7]",
                                      "[]:22",     "192.0.2.7:22x",  "[192.0.2.7]:22",
                                      "192.0.2:1", "192.0.2.7:-1",   "192.0.2.7:000022"};
    for (size_t i = 0; i < ARRAY_SIZE(good); i++)
        assert_true(endpoint_is_valid(good[i]));
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_false(endpoint_is_valid(bad[i]));
}

/* A port of this machine's own; *ret_fd listens there where wanted. */
static char *port_of_own(bool listens, int *ret_fd)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    *ret_fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(*ret_fd, (struct sockaddr *)&a, len), 0);
    assert_int_equal(getsockname(*ret_fd, (struct sockaddr *)&a, &len), 0);
    if (listens)
        assert_int_equal(listen(*ret_fd, 1), 0);
    return xasprintf("127.0.0.1:%u", ntohs(a.sin_port));
}

/* Nobody has come, as far as the listener knows. */
static bool is_undisturbed(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    return poll(&p, 1, 300) == 0;
}

static void who_listens_is_heard(void **state)
{
    (void)state;
    int fds[2];
    _cleanup_(freep) char *open = port_of_own(true, &fds[0]);
    _cleanup_(freep) char *closed = port_of_own(false, &fds[1]);
    char *all[] = {closed, open, (char *)(uintptr_t) "nonsense"};
    enum reach heard[ARRAY_SIZE(all)];
    msec began = clock_mono();
    reach_ask(all, ARRAY_SIZE(all), 60000, heard);
    assert_true(clock_mono() - began < 30000); /* nobody is left to be waited for */
    assert_int_equal(heard[0], REACH_REFUSED);
    assert_int_equal(heard[1], REACH_ACCEPTED);
    assert_int_equal(heard[2], REACH_SILENT);
    assert_true(is_undisturbed(fds[0]));
    close(fds[0]);
    close(fds[1]);
}

static void a_stopped_service_is_no_lost_network(void **state _unused_)
{
    char *const probed[] = {"192.0.2.7:80", "192.0.2.7:443", "192.0.2.70:80"};

    const enum reach results[] = {REACH_SILENT, REACH_REFUSED, REACH_BARRED};

    assert_true(reach_host_responds(probed[0], probed, results, ARRAY_SIZE(probed)));
    assert_false(reach_host_responds(probed[2], probed, results, ARRAY_SIZE(probed)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stopped_service_is_no_lost_network),
        cmocka_unit_test(addresses_are_told_from_names),
        cmocka_unit_test(who_listens_is_heard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
