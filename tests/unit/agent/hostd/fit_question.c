/* A job of skein-hostd gets the same verdict from the agent as from the planner itself. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/hostd/program.h"
#include "agent/io/hostd/fit_answer.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

static void *play_agent(void *fd)
{
    return hostd_await_reply(*(int *)fd, NULL);
}

static void note(void *text, const char *code, const char *message, const char *remedy)
{
    buf_addf(text, "%s: %s; %s\n", code, message, remedy);
}

static void expect_verdict(const struct judge_pair *pair, int rc, bool is_refused)
{
    _cleanup_(buf_done) struct buf direct = {0}, asked = {0};
    struct err direct_err = {0}, asked_err = {0};
    assert_int_equal(judge_pair(pair, note, &direct, &direct_err), rc);
    assert_int_equal(hypervisor_in_hostd.judge(pair, note, &asked, &asked_err), rc);
    assert_int_equal(asked.len > 0, is_refused);
    assert_string_equal(or_empty(asked.data), or_empty(direct.data));
    assert_string_equal(asked_err.msg, direct_err.msg);
}

static void the_agent_judges_the_fit(void **state _unused_)
{
    int fds[2];
    pthread_t agent;
    struct err err = {0};
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_int_equal(pthread_create(&agent, NULL, play_agent, &fds[1]), 0);
    hostd_set_job_connection(fds[0]);

    char *lan[] = {"lan"}, *dmz[] = {"dmz"};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    Skein__HostCapability host = SKEIN__HOST_CAPABILITY__INIT;
    vm.name = "web";
    vm.uuid = "00000000-0000-4000-8000-000000000001";
    CODEC_SET(&vm, vcpus, 1);
    CODEC_SET(&vm, memory_mib, 32);
    vm.networks = host.networks = lan;
    vm.n_networks = host.n_networks = 1;
    struct judge_pair pair = {.vm = &vm, .to = &host, .to_name = "hv2"};
    expect_verdict(&pair, 0, false);
    host.networks = dmz;
    expect_verdict(&pair, 0, true);
    pair.map = &(struct site_map){.networks = "lan=dmz"};
    expect_verdict(&pair, 0, false);
    pair.to_name = "(source)";
    expect_verdict(&pair, -ERR_INVALID, false);

    shutdown(fds[0], SHUT_RDWR);
    pthread_join(agent, NULL);
    assert_int_equal(hypervisor_in_hostd.judge(&pair, note, NULL, &err), -ERR_UNAVAILABLE);
    close(fds[0]);
    close(fds[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_agent_judges_the_fit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
