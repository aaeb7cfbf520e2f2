/* The console's ssh tunnel. When this program is started with arguments, it plays a slow ssh. */
#include "tests/lib/test.h"

#include <sys/socket.h>
#include <sys/un.h>

#include "agent/ctl/console/tunnel.h"
#include "proto/base/fd.h"
#include "proto/frame.h"

#define LISTEN_DELAY_US 300000

/* bind() creates the socket file, and connections are refused until listen() follows. */
static int play_ssh(char **argv)
{
    while (strcmp(*argv, "-L") != 0)
        argv++;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path, argv[1], strcspn(argv[1], ":"));
    _cleanup_(closep) int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) < 0)
        return 1;
    usleep(LISTEN_DELAY_US);
    if (listen(fd, SOMAXCONN) < 0)
        return 1;
    return pause();
}

static void an_open_tunnel_accepts_connections(void **state _unused_)
{
    char directory[] = "/tmp/skein-tunnel-XXXXXX";
    assert_non_null(mkdtemp(directory));
    _cleanup_(freep) char *ssh = xasprintf("%s/ssh", directory);
    assert_int_equal(symlink("/proc/self/exe", ssh), 0);
    setenv("PATH", directory, 1);

    struct err err;
    const char *path = "/run/skein/agent.sock";
    int rc = tunnel_open("hv1", &path, &err);
    unlink(ssh);
    rmdir(directory);
    assert_ok(rc, &err);

    _cleanup_(closep) int fd = frame_connect(path, &err);
    assert_ok(fd, &err);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        return play_ssh(argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_open_tunnel_accepts_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
