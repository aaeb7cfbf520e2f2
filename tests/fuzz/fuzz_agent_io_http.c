/* The bytes of one connection to the agent's HTTP server. Only a plain path reaches the API. */
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "agent/io/http/http.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"
#include "tests/fuzz/fuzz.h"

#define ROUNDS 20 /* of the loop, for the server to accept, read, answer and close */

static uv_loop_t loop;
static struct http *server;
static char directory[] = "/tmp/skein-fuzz.XXXXXX";
static struct sockaddr_un address = {.sun_family = AF_UNIX};

static void on_call(void *arg _unused_, uint64_t token, const Skein__ApiCall *call)
{
    for (const char *c = call->path; *c != '\0'; c++)
        REQUIRE(*c >= ' ' && *c < 0x7f);
    REQUIRE(call->body.len <= HTTP_BODY_MAX);
    http_answer(server, token, 200, "{}", 2);
}

static void remove_socket(void)
{
    unlink(address.sun_path);
    rmdir(directory);
}

static void start_server(void)
{
    const struct http_conf conf = {.loop = &loop, .socket = address.sun_path, .on_call = on_call};
    struct err err = {0};
    REQUIRE(mkdtemp(directory) != NULL && uv_loop_init(&loop) == 0);
    snprintf(address.sun_path, sizeof address.sun_path, "%s/api", directory);
    REQUIRE(http_open(&conf, &server, &err) == 0 && atexit(remove_socket) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    char answer[4096];
    if (server == NULL)
        start_server();
    _cleanup_(closep) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    REQUIRE(connect(fd, (const struct sockaddr *)&address, sizeof address) == 0);
    send(fd, bytes, len, MSG_NOSIGNAL);
    shutdown(fd, SHUT_WR);
    for (int i = 0; i < ROUNDS && recv(fd, answer, sizeof answer, 0) != 0; i++)
        uv_run(&loop, UV_RUN_NOWAIT);
    return 0;
}
