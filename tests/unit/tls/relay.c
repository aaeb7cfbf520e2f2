/* The relay passes data only to a server whose certificate names the host, and only for this
 * process. */
#include "tls/transport/relay.h"

#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "tests/unit/tls/tls_fixture.h"

/* Plays libvirtd: it requires a client certificate, accepts it with one byte, and then echoes. */
struct server {
    struct world world;
    struct pki_pair pair;
    char verdict;
    int fd;
    int n_records; /* that it has received */
    pthread_t thread;
};

static void *serve(void *arg)
{
    struct server *s = arg;
    gnutls_certificate_credentials_t credentials;
    gnutls_session_t session;
    char buffer[4096];
    gnutls_certificate_allocate_credentials(&credentials);
    gnutls_certificate_set_x509_key(credentials, &s->pair.crt, 1, s->pair.key);
    gnutls_init(&session, GNUTLS_SERVER | GNUTLS_NO_SIGNAL);
    gnutls_set_default_priority(session);
    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, credentials);
    gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUIRE);
    gnutls_transport_set_int(session, s->fd);
    if (gnutls_handshake(session) == 0) {
        gnutls_record_send(session, &s->verdict, 1);
        for (ssize_t n; (n = gnutls_record_recv(session, buffer, sizeof buffer)) > 0;) {
            s->n_records++;
            gnutls_record_send(session, buffer, (size_t)n);
        }
    }
    gnutls_deinit(session);
    gnutls_certificate_free_credentials(credentials);
    close(s->fd);
    return NULL;
}

static void issue(const struct world *w, const char *host, struct pki_pair *ret)
{
    struct err err = {0};
    const struct pki_request request = {
        .use = USE_LIBVIRT, .name = host, .dns = &host, .n_dns = 1, .days = 1};
    assert_ok(pki_issue(&w->machines, &w->cluster, &request, clock_wall(), ret, &err), &err);
}

/* GnuTLS checks certificates against the real clock, so the fixture's root CA is replaced. */
static void server_init(struct server *s)
{
    struct err err = {0};
    struct world *w = &s->world;
    _cleanup_(pki_pair_done) struct pki_pair client = {0};
    *s = (struct server){.verdict = '\1'};
    world_init(w, "dc1", UUID_ONE);
    pki_root_done(&w->machines);
    assert_ok(pki_root_create(&w->cluster, ROOT_MACHINES, 9, clock_wall(), &w->machines, &err),
              &err);
    issue(w, "hv2", &s->pair);
    issue(w, "hv1", &client);
    const char *const directories[] = {"CA", "libvirt", "libvirt/private"};
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
        _cleanup_(freep) char *path = path_in(w, directories[i]);
        assert_ok(file_make_directory(path, 0700, &err), &err);
    }
    _cleanup_(freep) char *root = pki_crt_pem(w->machines.crt), *crt = pki_crt_pem(client.crt);
    _cleanup_(freep) char *key = NULL;
    assert_ok(pki_key_pem(client.key, NULL, &key, &err), &err);
    write_text(w, "CA/cacert.pem", root);
    write_text(w, "libvirt/clientcert.pem", crt);
    write_text(w, "libvirt/private/clientkey.pem", key);
}

/* The server's thread ends only when the relay has closed its connection. */
static void server_done(struct server *s)
{
    pthread_join(s->thread, NULL);
    pki_pair_done(&s->pair);
    world_done(&s->world);
}

static int start(struct server *s, const char *host, char **ret_socket)
{
    struct err err = {0};
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    s->fd = ends[0];
    assert_int_equal(pthread_create(&s->thread, NULL, serve, s), 0);
    return relay_start(ends[1], host, s->world.directory, ret_socket, &err);
}

/* Returns true if two messages that are sent through the relay at once come back. */
static bool echoes(const char *name)
{
    static const char messages[16] = "\0\0\0\10ping\0\0\0\10pong";
    char answer[sizeof messages];
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path + 1, name + 1, strlen(name));
    _cleanup_(closep) int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    if (connect(fd, (struct sockaddr *)&address, sizeof address) < 0)
        return false;
    send(fd, messages, sizeof answer, MSG_NOSIGNAL);
    return recv(fd, answer, sizeof answer, MSG_WAITALL) == sizeof answer &&
           memcmp(answer, messages, sizeof answer) == 0;
}

static void only_this_process_reaches_the_server(void **state _unused_)
{
    struct server s;
    _cleanup_(freep) char *name = NULL;
    int status;
    server_init(&s);
    assert_int_equal(start(&s, "hv2", &name), 0);
    pid_t child = fork();
    if (child == 0)
        _exit(echoes(name));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_true(echoes(name));
    server_done(&s);
}

static void each_message_has_its_own_record(void **state _unused_)
{
    struct server s;
    _cleanup_(freep) char *name = NULL;
    server_init(&s);
    assert_int_equal(start(&s, "hv2", &name), 0);
    assert_true(echoes(name));
    server_done(&s);
    assert_int_equal(s.n_records, 2);
}

static void the_connection_outlives_a_killed_process(void **state _unused_)
{
    struct server s;
    int ends[2], status;
    server_init(&s);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    pid_t child = fork();
    if (child == 0) {
        char *name = NULL;
        if (relay_start(ends[1], "hv2", s.world.directory, &name, &(struct err){0}) == 0 &&
            echoes(name))
            raise(SIGKILL);
        _exit(1);
    }
    close(ends[1]);
    s.fd = ends[0];
    msec began = clock_mono();
    assert_int_equal(pthread_create(&s.thread, NULL, serve, &s), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    server_done(&s);
    assert_true(clock_mono() - began >= 2000);
}

static void another_host_is_refused(void **state _unused_)
{
    struct server s;
    char *name = NULL;
    server_init(&s);
    assert_int_equal(start(&s, "hv3", &name), -ERR_TLS);
    server_done(&s);
}

static void a_revoked_server_is_refused(void **state _unused_)
{
    struct server s;
    struct err err = {0};
    _cleanup_(freep) char *name = NULL, *crl = NULL;
    server_init(&s);
    assert_ok(pki_crl(&s.world.machines, NULL, s.pair.crt, 1, clock_wall(), &crl, &err), &err);
    write_text(&s.world, "CA/cacrl.pem", crl);
    assert_int_equal(start(&s, "hv2", &name), -ERR_TLS);
    server_done(&s);
}

static void a_refusal_by_the_server_is_an_error(void **state _unused_)
{
    struct server s;
    char *name = NULL;
    server_init(&s);
    s.verdict = '\0';
    assert_int_equal(start(&s, "hv2", &name), -ERR_TLS);
    server_done(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_this_process_reaches_the_server),
        cmocka_unit_test(each_message_has_its_own_record),
        cmocka_unit_test(the_connection_outlives_a_killed_process),
        cmocka_unit_test(another_host_is_refused),
        cmocka_unit_test(a_revoked_server_is_refused),
        cmocka_unit_test(a_refusal_by_the_server_is_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
