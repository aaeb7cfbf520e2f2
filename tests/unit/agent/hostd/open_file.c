/* Which files of the TLS directory skein-hostd opens for the agent. */
#include "tests/lib/test.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/hostd/hostd.h"
#include "agent/io/http/tls.h"
#include "proto/base/fd.h"

#define DIRECTORY "/nonexistent/skein"

/* Returns true if skein-hostd tries to open the file, which does not exist. */
static bool is_allowed(const char *path)
{
    struct config config = {.tls_directory = (char *)DIRECTORY,
                            .policies_directory = (char *)"/nonexistent/policies"};
    config.notices.smtp_password_file = config.manager_credentials = (char *)"";
    struct hostd h = {.config = &config, .config_path = "/nonexistent/agent.conf"};
    Skein__Hostd__OpenFile open_file = SKEIN__HOSTD__OPEN_FILE__INIT;
    open_file.path = (char *)(uintptr_t)path;
    const Skein__Hostd__Request request = hostd_request_wrap(&open_file.base);
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_true(hostd_send(fds[0], &request.base, -1));
    hostd_serve_request(&h, fds[1]);
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = hostd_receive_reply(fds[0], NULL);
    closep(&fds[0]);
    closep(&fds[1]);
    assert_non_null(reply);
    return reply->error == NULL && reply->open_errno == ENOENT;
}

static void the_agent_gets_the_consoles_files(void **state _unused_)
{
    assert_true(is_allowed(DIRECTORY "/" SITE_CERTIFICATE_FILE));
    assert_true(is_allowed(DIRECTORY "/" SITE_KEY_FILE));
    assert_false(is_allowed(DIRECTORY "/issuer.key"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_agent_gets_the_consoles_files)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
