/* A request to another system's API: what comes back, and whether a failed one may have arrived. */
#include "tests/lib/test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/integrations/rest.h"

/* Takes one connection, and says `answer`. */
struct server {
    int fd;
    const char *answer;
    char url[64], heard[2048];
    pthread_t thread;
};

static void *serve(void *arg)
{
    struct server *s = arg;
    size_t len = 0;
    int fd = accept(s->fd, NULL, NULL);
    for (ssize_t n = 1; n > 0 && strstr(s->heard, "{}") == NULL; len += (size_t)MAX(n, 0))
        n = read(fd, s->heard + len, sizeof s->heard - 1 - len);
    send(fd, s->answer, strlen(s->answer), MSG_NOSIGNAL);
    close(fd);
    return NULL;
}

/* answer NULL: the port is held, and nobody listens. */
static int call(struct server *s, const char *answer, size_t max, struct rest_answer *ret,
                struct err *err)
{
    static const char *const headers[] = {"X-Auth-Token: secret", "accept: text/plain", NULL};
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    *s = (struct server){.fd = socket(AF_INET, SOCK_STREAM, 0), .answer = answer};
    assert_int_equal(bind(s->fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(s->fd, (struct sockaddr *)&at, &size), 0);
    snprintf(s->url, sizeof s->url, "http://127.0.0.1:%d/secret", ntohs(at.sin_port));
    if (answer != NULL) {
        assert_int_equal(listen(s->fd, 1), 0);
        assert_int_equal(pthread_create(&s->thread, NULL, serve, s), 0);
    }
    const struct rest_request request = {
        .method = "PUT", .url = s->url, .headers = headers, .body = "{}", .answer_max = max};
    int rc = rest_call(&request, ret, err);
    if (answer != NULL)
        pthread_join(s->thread, NULL);
    close(s->fd);
    return rc;
}

static void any_status_is_an_answer(void **state)
{
    (void)state;
    struct server s;
    struct err err;
    _cleanup_(rest_answer_done) struct rest_answer a = {0};
    assert_ok(call(&s,
                   "HTTP/1.1 307 Elsewhere\r\nlocation:  /other \r\nContent-Length: 7\r\n\r\n"
                   "{\"a\":1}",
                   0, &a, &err),
              &err);
    assert_int_equal(a.status, 307); /* not followed */
    _cleanup_(freep) char *location = rest_header(&a, "Location");
    assert_string_equal(location, "/other");
    assert_null(rest_header(&a, "Content"));
    json_t *body = rest_json(&a);
    assert_int_equal(json_integer_value(json_object_get(body, "a")), 1);
    json_decref(body);
    assert_ptr_equal(strstr(s.heard, "PUT /secret "), s.heard);
    assert_non_null(strstr(s.heard, "X-Auth-Token: secret\r\n"));
    assert_non_null(strstr(s.heard, "Content-Type: application/json\r\n"));
    assert_null(strstr(s.heard, "Accept: application/json"));
}

static void not_sent_is_told_from_lost(void **state)
{
    (void)state;
    static const char *const two_lines[] = {"X-Auth-Token: a\r\nHost: b", NULL};
    struct server s;
    struct err err;
    struct rest_answer a;
    assert_err(call(&s, NULL, 0, &a, &err), &err, ERR_UNAVAILABLE, "127.0.0.1:");
    assert_null(strstr(err.msg, "secret"));
    rest_answer_done(&a);
    assert_err(call(&s, "", 0, &a, &err), &err, ERR_UNKNOWN, "127.0.0.1:");
    rest_answer_done(&a);
    assert_err(call(&s, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n12345", 4, &a, &err), &err,
               ERR_UNKNOWN, "too large");
    rest_answer_done(&a);
    assert_err(rest_call(&(struct rest_request){.method = "GET", .url = "", .headers = two_lines},
                         &a, &err),
               &err, ERR_INVALID, "contains a line break");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_status_is_an_answer),
        cmocka_unit_test(not_sent_is_told_from_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
