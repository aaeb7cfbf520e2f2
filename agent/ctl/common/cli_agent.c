/* cli_agent.c - asking an agent: over its socket, or over HTTPS. */
#include <curl/curl.h>
#include <errno.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/unlocked_key.h"
#include "agent/ctl/show/text.h"
#include "proto/backup_limit.h"
#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/canon.h"
#include "tls/pki/identity.h"

#define PEM_FILE_MAX (1 << 20)
#define ANSWER_MAX ((size_t)CLUSTER_BACKUP_BYTES_MAX) /* a backup is the largest response */
#define TIMEOUT_S 30L                                 /* the agent itself gives up after 10 */
#define CONNECT_TIMEOUT_S 4L /* until the next server is tried; includes the TLS handshake */

/* curl says "could not connect"; why, and what to do, the socket itself tells. */
static int why_not_connected(const char *path, struct err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path)
        return err_set(err, ERR_INVALID, "socket %.40s...: the path is too long", path);
    strcpy(address.sun_path, path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int rc = connect(fd, (struct sockaddr *)&address, sizeof address);
    int why = rc < 0 ? errno : 0;
    close(fd);
    if (why == EACCES || why == EPERM)
        return err_set(err, ERR_DENIED,
                       "socket %s: permission denied; run the command as root or as a member of "
                       "the socket's group",
                       path);
    return err_set(err, ERR_UNAVAILABLE,
                   "no agent answers at %s%s%s; try: systemctl status "
                   "skein-agent, or --socket PATH; on a workstation, see skein context --help",
                   path, why != 0 ? ": " : "", why != 0 ? strerror(why) : "");
}

/* Where the agent is, for people. */
static const char *place(const struct cli *cli)
{
    return cli->url != NULL ? cli->url : cli->socket;
}

static int transport_error(CURLcode rc, const struct cli *cli, const char *detail, struct err *err)
{
    if (rc == CURLE_COULDNT_CONNECT && cli->url == NULL)
        return why_not_connected(cli->socket, err);
    if (rc == CURLE_COULDNT_CONNECT || rc == CURLE_COULDNT_RESOLVE_HOST)
        return err_set(
            err, ERR_UNAVAILABLE,
            "no agent answers at %s: %s; check api.listen on that host, or try another host",
            cli->url, detail[0] != '\0' ? detail : curl_easy_strerror(rc));
    if (rc == CURLE_PEER_FAILED_VERIFICATION)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "%s: %s; --tls-ca must be the host root CA (machines.pem), and the URL must "
                       "use a name or address from the agent's certificate",
                       cli->url, detail[0] != '\0' ? detail : curl_easy_strerror(rc));
    /* With GnuTLS, a key that does not match the certificate is a general connection error. */
    if (rc == CURLE_SSL_CERTPROBLEM ||
        (rc == CURLE_SSL_CONNECT_ERROR && strstr(detail, "error reading X.509") != NULL))
        return err_set(err, ERR_UNAUTHENTICATED,
                       "cannot load the key %s with the certificate %s; check the passphrase, and "
                       "that the certificate belongs to the key",
                       cli->tls_key, cli->tls_certificate);
    if (rc == CURLE_OPERATION_TIMEDOUT)
        return err_set(err, ERR_TIMEOUT, "the agent at %s did not answer within %ld s", place(cli),
                       TIMEOUT_S);
    if (rc == CURLE_WRITE_ERROR)
        return err_set(err, ERR_LIMIT, "the agent's response is larger than %zu MiB",
                       ANSWER_MAX >> 20);
    return err_set(err, ERR_IO, "request to the agent at %s failed: %s", place(cli),
                   detail[0] != '\0' ? detail : curl_easy_strerror(rc));
}

static int check_readable(const char *what, const char *path, struct err *err)
{
    struct stat st;
    if (stat(path, &st) == 0 && st.st_size > PEM_FILE_MAX)
        return err_set(err, ERR_LIMIT, "your %s %s is larger than 1 MiB", what, path);
    _cleanup_(args_wipep) char *text = NULL;
    struct err why;
    if (args_is_regular_file(path) &&
        file_read_text(path, PEM_FILE_MAX, &text, NULL, &why) == -ERR_INVALID)
        return err_set(err, ERR_INVALID, "cannot read your %s %s", what, why.msg);
    if (identity_is_url(path) || access(path, R_OK) == 0)
        return 0;
    return err_set(err, ERR_NOT_FOUND, "cannot read your %s %s: %m%s", what, path,
                   strcmp(what, "private key") == 0
                       ? "; if the key is lost, see skein user recover --help"
                       : "");
}

static const char *passphrase_file(const struct cli *cli)
{
    const char *file = getenv("SKEIN_TLS_PASSPHRASE_FILE");
    if (file != NULL)
        return file;
    return cli->passphrase_file != NULL ? cli->passphrase_file
                                        : cli_passphrase_file(cli, cli->tls_key);
}

/* A person's certificate and key, and the root that the agent's must lead to. */
static int set_tls(const struct cli *cli, CURL *curl, struct err *err)
{
    if (cli->tls_certificate == NULL || cli->tls_key == NULL || cli->tls_ca == NULL)
        return err_set(err, ERR_INVALID,
                       "--url requires --tls-cert, --tls-key and --tls-ca (or SKEIN_TLS_CERT, "
                       "SKEIN_TLS_KEY and SKEIN_TLS_CA)");
    int rc;
    if ((rc = check_readable("private key", cli->tls_key, err)) < 0 ||
        (rc = check_readable("certificate", cli->tls_certificate, err)) < 0 ||
        (rc = check_readable("CA certificate", cli->tls_ca, err)) < 0)
        return rc;
    curl_easy_setopt(curl, CURLOPT_SSLCERT, cli->tls_certificate);
    curl_easy_setopt(curl, CURLOPT_SSLKEY, cli->tls_key);
    curl_easy_setopt(curl, CURLOPT_CAINFO, cli->tls_ca);
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL); /* by default, libcurl adds the system's CAs */
    curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_3);
    if (!key_file_is_encrypted(cli->tls_key))
        return 0;
    _cleanup_(args_wipep) char *passphrase =
        args_ask_passphrase((void *)(uintptr_t)passphrase_file(cli), cli->tls_key);
    if (passphrase == NULL)
        return err_set(
            err, ERR_UNAUTHENTICATED,
            "%s is encrypted; set SKEIN_PASSPHRASE_FILE to a file that contains the passphrase",
            cli->tls_key);
    const char *unlocked = unlocked_key_path(cli->tls_key, passphrase);
    if (unlocked != NULL)
        curl_easy_setopt(curl, CURLOPT_SSLKEY, unlocked);
    else
        curl_easy_setopt(curl, CURLOPT_KEYPASSWD, passphrase); /* copied */
    return 0;
}

/* What every call has in common; NULL with err set. detail has CURL_ERROR_SIZE bytes. */
static CURL *prepare(const struct cli *cli, const char *path, char *detail, struct err *err)
{
    size_t n = cli->url != NULL ? strlen(cli->url) : 0;
    while (n > 0 && cli->url[n - 1] == '/')
        n--;
    _cleanup_(freep) char *url = cli->url != NULL ? xasprintf("%.*s%s", (int)n, cli->url, path)
                                                  : xasprintf("http://localhost%s", path);
    CURL *curl = curl_easy_init();
    detail[0] = '\0';
    if (curl == NULL) {
        err_set(err, ERR_INTERNAL, "cannot initialise libcurl");
        return NULL;
    }
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
    if (cli->url == NULL) {
        curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, cli->socket);
    } else if (set_tls(cli, curl, err) < 0) {
        curl_easy_cleanup(curl);
        return NULL;
    }
    return curl;
}

/* One request, which may be sent to several servers in turn. */
struct request {
    const char *path, *body;
    size_t (*take)(char *data, size_t size, size_t n, void *arg);
    void *arg;
    bool stream;
    const char *connect_to; /* as CURLOPT_CONNECT_TO; NULL: the URL's host */
    long status;
};

/* *ret_retry: another server may be asked. A command that may have arrived is never repeated. */
static int send_to(const struct cli *cli, struct request *r, bool others, bool *ret_retry,
                   struct err *err)
{
    char detail[CURL_ERROR_SIZE];
    long sent = 0;
    CURL *curl = prepare(cli, r->path, detail, err);
    *ret_retry = false;
    if (curl == NULL)
        return -(int)err->code;
    struct curl_slist *headers = curl_slist_append(NULL, "Expect:");
    headers = curl_slist_append(headers, "Content-Type: application/json");
    if (r->stream) {
        curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
    } else {
        curl_easy_setopt(curl, CURLOPT_TIMEOUT, TIMEOUT_S);
        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    }
    struct curl_slist *route =
        r->connect_to != NULL ? curl_slist_append(NULL, r->connect_to) : NULL;
    curl_easy_setopt(curl, CURLOPT_CONNECT_TO, route);
    if (others)
        curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, r->take);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, r->arg);
    if (r->body != NULL) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, r->body);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)strlen(r->body));
    }
    CURLcode rc = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &r->status);
    curl_easy_getinfo(curl, CURLINFO_REQUEST_SIZE, &sent);
    curl_slist_free_all(headers);
    curl_easy_cleanup(curl);
    curl_slist_free_all(route);
    if (rc == CURLE_OK)
        return 0;
    *ret_retry = rc != CURLE_SSL_CERTPROBLEM && r->status == 0 && (sent == 0 || r->body == NULL);
    if (rc == CURLE_OPERATION_TIMEDOUT && sent == 0 && others)
        rc = CURLE_COULDNT_CONNECT;
    return transport_error(rc, cli, detail, err);
}

/* Hosts report their addresses, but a certificate may contain only the host's name. */
static int send_by_name(const struct cli *cli, const char *host, struct request *r, bool *ret_retry,
                        struct err *err)
{
    const char *address = cli->url + strlen("https://");
    _cleanup_(freep) char *route = xasprintf("::%.*s", (int)strcspn(address, "/"), address);
    _cleanup_(freep) char *url = xasprintf("https://%s", host);
    struct cli named = *cli;
    named.url = url;
    r->connect_to = route;
    int rc = send_to(&named, r, true, ret_retry, err);
    r->connect_to = NULL;
    return rc;
}

static int send_request(const struct cli *cli, struct request *r, struct err *err)
{
    _cleanup_json_ json_t *servers = cli_context_servers(cli);
    size_t n = json_array_size(servers);
    int rc = cli_context_check(err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n; i++) {
        const char *host = text_at(json_array_get(servers, i), "host");
        struct cli one = *cli;
        bool retry;
        one.url = text_at(json_array_get(servers, i), "url");
        rc = send_to(&one, r, n > 1, &retry, err);
        if (rc == -ERR_UNAUTHENTICATED && retry && host != NULL && one.url != NULL)
            rc = send_by_name(&one, host, r, &retry, err);
        if (rc == 0)
            *err = (struct err){0};
        if (rc == 0 && i > 0)
            cli_context_prefer(cli, one.url);
        if (rc == 0 || !retry || n == 1)
            return rc;
    }
    return err_wrap(err, "none of the %zu hosts of context %s answers; the last error was", n,
                    cli->context->name);
}

int cli_exchange(const struct cli *cli, const char *path, const char *body, struct buf *answer,
                 long *ret_status, struct err *err)
{
    struct buf_sink sink = {answer, ANSWER_MAX};
    struct request r = {.path = path, .body = body, .take = buf_sink_write, .arg = &sink};
    int rc = send_request(cli, &r, err);
    *ret_status = r.status;
    return rc;
}

/* Keeps the context's servers in step with the cluster's hosts. */
static void learn_servers(const struct cli *cli, const char *path, const json_t *doc)
{
    static const char hosts[] = "/v1/hosts";
    _cleanup_(buf_done) struct buf answer = {0};
    _cleanup_json_ json_t *fetched = NULL;
    struct err err;
    long status = 0;
    if (strcmp(path, hosts) != 0) {
        if (!cli_context_should_learn(cli) ||
            cli_exchange(cli, hosts, NULL, &answer, &status, &err) < 0 || answer.data == NULL)
            return;
        doc = fetched = json_loadb(answer.data, answer.len, 0, NULL);
    }
    if (json_is_array(json_object_get(doc, "hosts")))
        cli_context_learn(cli, json_object_get(doc, "hosts"));
}

/* {"error": {"code", "message"}} */
static int refusal(const json_t *doc, long status, struct err *err)
{
    const char *code = text_at(doc, "error.code"), *message = text_at(doc, "error.message");
    if (message == NULL)
        return err_set(err, ERR_INTERNAL,
                       "the agent returned HTTP status %ld without an error message", status);
    enum err_code known = err_from_name(or_empty(code));
    return err_set(err, known > ERR_OK && known < ERR_COUNT ? known : ERR_UNKNOWN, "%s", message);
}

int cli_call(const struct cli *cli, const char *path, const char *body, json_t **ret,
             struct err *err)
{
    _cleanup_(buf_done) struct buf answer = {0};
    long status = 0;
    int rc = cli_exchange(cli, path, body, &answer, &status, err);
    if (rc < 0)
        return rc;
    _cleanup_json_ json_t *doc =
        json_loadb(or_empty(answer.data), answer.len, JSON_REJECT_DUPLICATES, NULL);
    if (!json_is_object(doc))
        return err_set(
            err, ERR_INTERNAL,
            "the agent at %s returned HTTP status %ld with a body that is not a JSON object",
            place(cli), status);
    if (status != 200)
        return refusal(doc, status, err);
    learn_servers(cli, path, doc);
    *ret = TAKE_PTR(doc);
    return 0;
}

int cli_http_get_json(const struct cli *cli, json_t **ret, struct err *err, const char *fmt, ...)
{
    _cleanup_(freep) char *path = NULL;
    va_list ap;
    va_start(ap, fmt);
    int len = vasprintf(&path, fmt, ap);
    va_end(ap);
    REQUIRE(len >= 0);
    return cli_call(cli, path, NULL, ret, err);
}

int cli_get(const struct cli *cli, const char *path, json_t **ret, struct err *err)
{
    int rc = cli_call(cli, path, NULL, ret, err);
    if (rc == 0 && cli->format != CLI_JSON)
        text_tidy_json(ret);
    return rc;
}

/* ---- events ---- */

struct stream {
    int (*each)(void *arg, const char *data, struct err *err);
    void *arg;
    struct buf line;
    struct err *err;
    bool stopped; /* each said so */
};

/* A line of the stream (WHATWG, server-sent events); ours have their data in one line. */
static void take_line(struct stream *s)
{
    static const char data[] = "data: ";
    if (s->line.len >= sizeof data && strncmp(s->line.data, data, sizeof data - 1) == 0)
        s->stopped = s->each(s->arg, s->line.data + sizeof data - 1, s->err) < 0;
    s->line.len = 0;
}

static size_t on_stream(char *data, size_t size, size_t n, void *arg)
{
    struct stream *s = arg;
    for (size_t i = 0; i < size * n && !s->stopped; i++) {
        if (data[i] == '\n')
            take_line(s);
        else if (s->line.len >= ANSWER_MAX)
            return 0;
        else
            buf_add(&s->line, &data[i], 1);
    }
    return s->stopped ? 0 : size * n;
}

int cli_stream(const struct cli *cli, const char *path,
               size_t (*take)(char *data, size_t size, size_t n, void *arg), void *arg,
               struct err *err)
{
    struct request r = {.path = path, .take = take, .arg = arg, .stream = true};
    int rc = send_request(cli, &r, err);
    if (rc < 0)
        return rc;
    return err_set(err, ERR_UNAVAILABLE, "the agent at %s closed the event stream", place(cli));
}

int cli_follow(const struct cli *cli, const char *path,
               int (*each)(void *arg, const char *data, struct err *err), void *arg,
               struct err *err)
{
    struct err own = {0}, ended = {0};
    struct stream s = {.each = each, .arg = arg, .err = &own};
    cli_stream(cli, path, on_stream, &s, &ended);
    buf_done(&s.line);
    *err = s.stopped ? own : ended;
    return -(int)err->code;
}
