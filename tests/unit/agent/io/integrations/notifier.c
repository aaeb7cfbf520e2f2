/* The route of a notification: proxies, and the names and CA of a mail. Servers are on loopback. */
#include "tests/lib/test.h"

#include <arpa/inet.h>
#include <gnutls/x509.h>
#include <pthread.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/integrations/notifier.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define TIMEOUT_MS 60000

/* Accepts one connection, and records the lines that it receives. */
struct server {
    bool is_mail;
    gnutls_certificate_credentials_t credentials; /* NULL: no TLS */
    int listener, client;
    gnutls_session_t tls;
    pthread_t thread;
    char url[64];
    struct buf received;
};

static bool read_line(struct server *s, char line[static 1024])
{
    for (size_t n = 0; n < 1023; n++) {
        ssize_t got =
            s->tls != NULL ? gnutls_record_recv(s->tls, line + n, 1) : read(s->client, line + n, 1);
        if (got != 1)
            return false;
        line[n + 1] = '\0';
        if (line[n] == '\n')
            break;
    }
    buf_adds(&s->received, line);
    return true;
}

static bool reply(const struct server *s, const char *text)
{
    return (s->tls != NULL ? gnutls_record_send(s->tls, text, strlen(text))
                           : write(s->client, text, strlen(text))) > 0;
}

static void talk(struct server *s)
{
    char line[1024];
    bool in_body = false;
    if (s->is_mail)
        reply(s, "220 ready\r\n");
    while (read_line(s, line)) {
        if (s->is_mail) {
            bool begins = strcmp(line, "DATA\r\n") == 0;
            in_body = in_body && strcmp(line, ".\r\n") != 0;
            if (!in_body)
                reply(s, begins ? "354 go on\r\n" : "250 ok\r\n");
            in_body |= begins;
        } else if (strcmp(line, "\r\n") == 0) {
            reply(s, strncmp(s->received.data, "CONNECT", 7) == 0
                         ? "HTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n"
                         : "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
        }
    }
}

static void *serve(void *arg)
{
    struct server *s = arg;
    if ((s->client = accept(s->listener, NULL, NULL)) < 0)
        return NULL;
    if (s->credentials != NULL) {
        gnutls_init(&s->tls, GNUTLS_SERVER);
        gnutls_set_default_priority(s->tls);
        gnutls_credentials_set(s->tls, GNUTLS_CRD_CERTIFICATE, s->credentials);
        gnutls_transport_set_int(s->tls, s->client);
    }
    if (s->tls == NULL || gnutls_handshake(s->tls) == 0)
        talk(s);
    if (s->tls != NULL)
        gnutls_deinit(s->tls);
    close(s->client);
    return NULL;
}

static void server_start(struct server *s, const char *scheme, const char *path)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof address;
    buf_adds(&s->received, "");
    s->listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(s->listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(s->listener, 1), 0);
    assert_int_equal(getsockname(s->listener, (struct sockaddr *)&address, &len), 0);
    snprintf(s->url, sizeof s->url, "%s://127.0.0.1:%u%s", scheme, ntohs(address.sin_port), path);
    assert_int_equal(pthread_create(&s->thread, NULL, serve, s), 0);
}

/* Checks that the server received the text, or nothing at all if the text is NULL. */
static void server_end(struct server *s, const char *text)
{
    shutdown(s->listener, SHUT_RDWR); /* ends an accept() that is still waiting */
    pthread_join(s->thread, NULL);
    close(s->listener);
    if (text == NULL)
        assert_string_equal(s->received.data, "");
    else if (strstr(s->received.data, text) == NULL)
        fail_msg("\"%s\" is not in: %s", text, s->received.data);
    buf_done(&s->received);
}

static struct notifier_settings settings_for(char **to)
{
    static char none[] = "", smtp[] = "smtp://127.0.0.1:1";
    return (struct notifier_settings){.to = to,
                                      .n_to = 1,
                                      .console = none,
                                      .from = none,
                                      .smtp = smtp,
                                      .smtp_user = none,
                                      .smtp_password_file = none,
                                      .smtp_ca_file = none,
                                      .proxy = none,
                                      .no_proxy = none};
}

/* error is a part of the expected message, or NULL for success. */
static void assert_delivery(const struct notifier_settings *s, const char *error)
{
    struct err err = {0};
    assert_ok(notifier_check(s, &err), &err);
    _cleanup_json_ json_t *results = notifier_test(s, "dc1", "hv1.example.org", NULL, TIMEOUT_MS);
    const char *got = json_string_value(json_object_get(json_array_get(results, 0), "error"));
    if (error == NULL ? got != NULL : got == NULL || strstr(got, error) == NULL)
        fail_msg("the result is: %s", got != NULL ? got : "delivered");
}

static void notifications_use_the_proxy(void **state _unused_)
{
    char *to[] = {(char[]){"http://chat.invalid/hook"}};
    struct notifier_settings s = settings_for(to);
    struct server proxy = {0};
    s.proxy = proxy.url;
    server_start(&proxy, "http", "");
    assert_delivery(&s, NULL);
    server_end(&proxy, "POST http://chat.invalid/hook HTTP/1.1");

    char secure[] = "slack:https://chat.invalid/hook";
    to[0] = secure;
    server_start(&proxy, "http", "");
    assert_delivery(&s, "the proxy refused the connection to chat.invalid with status 403");
    server_end(&proxy, "CONNECT chat.invalid:443");
}

static void assert_direct(struct notifier_settings s, bool is_in_file)
{
    struct server proxy = {0}, receiver = {0};
    s.to = (char *[]){receiver.url};
    const struct notifier_settings file = settings_for(s.to);
    s.file = is_in_file ? &file : NULL;
    s.proxy = proxy.url;
    server_start(&proxy, "http", "");
    server_start(&receiver, "http", "/secret");
    assert_delivery(&s, NULL);
    server_end(&receiver, "POST /secret HTTP/1.1");
    server_end(&proxy, NULL);
}

static void some_receivers_bypass_the_proxy(void **state _unused_)
{
    struct notifier_settings s = settings_for(NULL);
    assert_direct(s, true);
    s.no_proxy = (char[]){"example.org, 127.0.0.1"};
    assert_direct(s, false);
}

static void a_test_ignores_the_proxy_of_the_shell(void **state _unused_)
{
    struct server proxy = {0}, receiver = {0};
    const struct notifier_settings s = settings_for((char *[]){receiver.url});
    struct err err = {0};
    char output[1024] = "";
    FILE *out = fmemopen(output, sizeof output, "w");
    server_start(&proxy, "http", "");
    server_start(&receiver, "http", "/hook");
    setenv("http_proxy", proxy.url, 1);
    assert_ok(notifier_try(&s, "dc1", "hv1", out, &err), &err);
    fclose(out);
    assert_non_null(strstr(output, "ignoring http_proxy"));
    server_end(&receiver, "POST /hook HTTP/1.1");
    server_end(&proxy, NULL);
}

static void mail_has_the_qualified_host_name(void **state _unused_)
{
    struct notifier_settings s = settings_for((char *[]){(char[]){"mail:ops@example.org"}});
    struct server relay = {.is_mail = true};
    s.smtp = relay.url;
    server_start(&relay, "smtp", "");
    assert_delivery(&s, NULL);
    server_end(&relay, "EHLO hv1.example.org\r\nMAIL FROM:<skein@hv1.example.org>");
    server_start(&relay, "smtp", "/other.example.org");
    assert_delivery(&s, NULL);
    server_end(&relay, "EHLO other.example.org\r\n");
}

/* Writes a self-signed certificate for 127.0.0.1 to the file. */
static gnutls_certificate_credentials_t self_signed(const char *path)
{
    static const uint8_t loopback[] = {127, 0, 0, 1};
    gnutls_certificate_credentials_t credentials;
    gnutls_x509_privkey_t key;
    gnutls_x509_crt_t crt;
    gnutls_datum_t pem;
    struct err err = {0};
    gnutls_x509_privkey_init(&key);
    gnutls_x509_privkey_generate(key, GNUTLS_PK_ECDSA, 256, 0);
    gnutls_x509_crt_init(&crt);
    gnutls_x509_crt_set_version(crt, 3);
    gnutls_x509_crt_set_serial(crt, "\1", 1);
    gnutls_x509_crt_set_dn(crt, "CN=relay", NULL);
    gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_IPADDRESS, loopback, sizeof loopback, 0);
    gnutls_x509_crt_set_activation_time(crt, time(NULL) - 3600);
    gnutls_x509_crt_set_expiration_time(crt, time(NULL) + 3600);
    gnutls_x509_crt_set_key(crt, key);
    assert_int_equal(gnutls_x509_crt_sign2(crt, crt, key, GNUTLS_DIG_SHA256, 0), 0);
    assert_int_equal(gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &pem), 0);
    assert_ok(file_write(path, pem.data, pem.size, FILE_PUBLIC_MODE, FILE_ANY_GROUP, &err), &err);
    gnutls_certificate_allocate_credentials(&credentials);
    assert_int_equal(gnutls_certificate_set_x509_key(credentials, &crt, 1, key), 0);
    gnutls_free(pem.data);
    gnutls_x509_crt_deinit(crt);
    gnutls_x509_privkey_deinit(key);
    return credentials;
}

static void a_relay_can_have_its_own_ca(void **state _unused_)
{
    char path[] = "/tmp/skein-relay-XXXXXX";
    close(mkstemp(path));
    struct notifier_settings s = settings_for((char *[]){(char[]){"mail:ops@example.org"}});
    struct server relay = {.is_mail = true, .credentials = self_signed(path)};
    s.smtp = relay.url;
    server_start(&relay, "smtps", "");
    assert_delivery(&s, "SSL");
    server_end(&relay, NULL);
    s.smtp_ca_file = path;
    server_start(&relay, "smtps", "");
    assert_delivery(&s, NULL);
    server_end(&relay, "RCPT TO:<ops@example.org>");
    gnutls_certificate_free_credentials(relay.credentials);
    unlink(path);
}

int main(void)
{
    static const char *const variables[] = {"http_proxy", "all_proxy", "ALL_PROXY", "no_proxy",
                                            "NO_PROXY"};
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(notifications_use_the_proxy),
        cmocka_unit_test(some_receivers_bypass_the_proxy),
        cmocka_unit_test(a_test_ignores_the_proxy_of_the_shell),
        cmocka_unit_test(mail_has_the_qualified_host_name),
        cmocka_unit_test(a_relay_can_have_its_own_ca),
    };
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++)
        unsetenv(variables[i]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
