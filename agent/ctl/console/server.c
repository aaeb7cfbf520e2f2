#include "agent/ctl/console/server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/random.h>
#include <unistd.h>

#include "agent/console/assets.h"
#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/batch.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define KEYS_MAX 64 /* browsers at a time; the oldest is forgotten */
#define BODY_MAX ((size_t)1 << 20)
#define KEY_HEADER "X-Skein-Key"

typedef char key[HASH_HEX_SIZE];

struct console_server {
    const struct cli *cli;
    struct console_user user;
    pthread_mutex_t roster_lock; /* serializes changes to the identity directory */
    unsigned port;
    pthread_mutex_t lock; /* of the keys */
    key invitations[KEYS_MAX], sessions[KEYS_MAX];
    unsigned next_invitation, next_session;
};

/* One request: its body as it comes. */
struct request {
    struct buf body;
    bool too_large;
};

static void draw_key(struct console_server *s, key *list, unsigned *next, key ret)
{
    uint8_t random[HASH_SIZE];
    REQUIRE(getrandom(random, sizeof random, 0) == sizeof random);
    hash_hex(random, ret);
    pthread_mutex_lock(&s->lock);
    memcpy(list[(*next)++ % KEYS_MAX], ret, sizeof(key));
    pthread_mutex_unlock(&s->lock);
}

/* spend: it is good for nothing any more. */
static bool find_key(struct console_server *s, key *list, const char *shown, bool spend)
{
    bool found = false;
    pthread_mutex_lock(&s->lock);
    for (unsigned i = 0; shown != NULL && shown[0] != '\0' && i < KEYS_MAX && !found; i++) {
        found = strcmp(list[i], shown) == 0;
        if (found && spend)
            list[i][0] = '\0';
    }
    pthread_mutex_unlock(&s->lock);
    return found;
}

/* ---- answers ---- */

static enum MHD_Result queue(struct MHD_Connection *c, unsigned status, const char *type,
                             struct MHD_Response *r)
{
    MHD_add_response_header(r, "Content-Type", type);
    MHD_add_response_header(r, "Cache-Control",
                            MHD_get_response_header(r, "ETag") != NULL ? "no-cache" : "no-store");
    MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
    MHD_add_response_header(r, "Referrer-Policy", "no-referrer");
    MHD_add_response_header(r, "Content-Security-Policy", CONTENT_POLICY);
    enum MHD_Result rc = MHD_queue_response(c, status, r);
    MHD_destroy_response(r);
    return rc;
}

static enum MHD_Result answer(struct MHD_Connection *c, unsigned status, const char *type,
                              const void *data, size_t len)
{
    return queue(
        c, status, type,
        MHD_create_response_from_buffer(len, (void *)(uintptr_t)data, MHD_RESPMEM_MUST_COPY));
}

static enum MHD_Result answer_asset(struct MHD_Connection *c, const struct asset *asset)
{
    bool is_cached =
        asset_is_cached(asset, MHD_lookup_connection_value(c, MHD_HEADER_KIND, "If-None-Match"));
    bool is_gzip =
        asset_accepts_gzip(MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Accept-Encoding"));
    /* The server omits the body of a response with status 304. */
    struct MHD_Response *r = MHD_create_response_from_buffer(
        is_gzip ? asset->gzip_len : asset->len,
        (void *)(uintptr_t)(is_gzip ? asset->gzip : asset->data), MHD_RESPMEM_PERSISTENT);
    if (is_gzip)
        MHD_add_response_header(r, "Content-Encoding", "gzip");
    MHD_add_response_header(r, "ETag", asset->etag);
    MHD_add_response_header(r, "Vary", "Accept-Encoding");
    return queue(c, is_cached ? 304 : 200, asset->type, r);
}

static enum MHD_Result answer_json(struct MHD_Connection *c, unsigned status, json_t *doc)
{
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT);
    json_decref(doc);
    REQUIRE(text != NULL);
    return answer(c, status, "application/json", text, strlen(text));
}

static enum MHD_Result answer_err(struct MHD_Connection *c, unsigned status, const struct err *err)
{
    return answer_json(
        c, status,
        json_pack("{s:{s:s, s:s}}", "error", "code", err_name(err->code), "message", err->msg));
}

__attribute__((format(printf, 4, 5))) static enum MHD_Result
refuse(struct MHD_Connection *c, unsigned status, enum err_code code, const char *fmt, ...)
{
    struct err err;
    va_list ap;
    va_start(ap, fmt);
    err_setv(&err, code, fmt, ap);
    va_end(ap);
    return answer_err(c, status, &err);
}

/* ---- events: a thread reads the agent's stream into a pipe, whose other end the browser reads
 * ---- */

struct relay {
    const struct cli *cli;
    int to;
};

static size_t relay_take(char *data, size_t size, size_t n, void *arg)
{
    const struct relay *r = arg;
    /* Returning 0 aborts the transfer if the browser has closed the connection. */
    return write_all(r->to, data, size * n) == 0 ? size * n : 0;
}

static void *relay_run(void *arg)
{
    struct relay *r = arg;
    struct err unused = {0};
    cli_stream(r->cli, "/v1/events", relay_take, r, &unused);
    close(r->to);
    free(r);
    return NULL;
}

static enum MHD_Result answer_events(const struct console_server *s, struct MHD_Connection *c)
{
    int ends[2];
    pthread_t thread;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return refuse(c, 503, ERR_IO, "cannot create a pipe for the event stream: %s",
                      strerror(errno));
    struct relay *r = xcalloc(1, sizeof *r);
    *r = (struct relay){s->cli, ends[1]};
    if (pthread_create(&thread, NULL, relay_run, r) != 0) {
        close(ends[0]);
        close(ends[1]);
        free(r);
        return refuse(c, 503, ERR_IO, "cannot create a thread for the event stream");
    }
    pthread_detach(thread);
    return queue(c, 200, "text/event-stream", MHD_create_response_from_pipe(ends[0]));
}

/* ---- calls ---- */

static bool changes_users(const struct console_server *s)
{
    return s->user.signer != NULL && s->user.directory != NULL;
}

static enum MHD_Result say_session(struct console_server *s, struct MHD_Connection *c,
                                   const char *shown)
{
    _cleanup_json_ json_t *status = NULL;
    struct err err = {0};
    key new = "";
    if (find_key(s, s->invitations, shown, true))
        draw_key(s, s->sessions, &s->next_session, new);
    else if (!find_key(s, s->sessions, shown, false))
        return refuse(c, 401, ERR_UNAUTHENTICATED,
                      "this URL has already been used, or you have signed out; press Enter in the "
                      "terminal that runs skein "
                      "console to get a new one");
    if (cli_call(s->cli, "/v1/status", NULL, &status, &err) < 0)
        return answer_err(c, 502, &err);
    json_t *lifetime = NULL;
    if (s->user.signer != NULL && sign_is_lifetime_fixed(s->user.signer))
        lifetime = json_integer(sign_get_lifetime(s->user.signer, 0));
    return answer_json(c, 200,
                       json_pack("{s:b, s:b, s:s?, s:s, s:O, s:O, s:[s], s:s, s:s, s:o*}",
                                 "can_sign_out", true, "changes_users", changes_users(s), "person",
                                 s->user.signer != NULL ? sign_name(s->user.signer) : NULL, "signs",
                                 s->user.signer != NULL ? "key" : "passkey", "cluster",
                                 json_object_get(status, "cluster"), "cluster_uuid",
                                 json_object_get(status, "cluster_uuid"), "domains", "localhost",
                                 "challenge", "", "key", new, "lifetime_ms", lifetime));
}

/* Signs a command, or a list of commands as a batch. */
static enum MHD_Result sign(const struct console_server *s, struct MHD_Connection *c,
                            const struct buf *body)
{
    _cleanup_(freep) char *envelope = NULL;
    _cleanup_json_ json_t *request = NULL, *steps = json_array();
    struct err err = {0};
    int rc = canon_parse(body->data, body->len, "command", &request, &err);
    if (rc == 0 && s->user.signer == NULL) {
        rc = err_set(&err, ERR_DENIED, "skein console was started without --key");
    } else if (rc == 0 && json_is_array(request)) {
        JSON_EACH (command, request)
            batch_add(steps, "", json_incref(command));
        rc = sign_seal_batch(s->user.signer, steps, &envelope, &err);
    } else if (rc == 0) {
        /* The page passes the lifetime that the work needs beside the members of the command. */
        msec needed = json_integer_value(json_object_get(request, "lifetime_ms"));
        json_object_del(request, "lifetime_ms");
        rc = sign_seal_for(s->user.signer, needed, json_incref(request), &envelope, &err);
    }
    return rc < 0 ? answer_err(c, 400, &err)
                  : answer(c, 200, "application/json", envelope, strlen(envelope));
}

static enum MHD_Result change_user(struct console_server *s, struct MHD_Connection *c,
                                   const struct buf *body)
{
    _cleanup_json_ json_t *request = NULL;
    json_t *result = NULL;
    struct err err = {0};
    if (!changes_users(s))
        return refuse(c, 403, ERR_DENIED,
                      "to change users, start skein console with --key and --directory");
    if (canon_parse(body->data, body->len, "request", &request, &err) < 0)
        return answer_err(c, 400, &err);
    pthread_mutex_lock(&s->roster_lock);
    int rc =
        user_add_set_or_remove(s->cli, s->user.sign, s->user.directory, request, &result, &err);
    pthread_mutex_unlock(&s->roster_lock);
    if (rc < 0)
        return answer_err(c, 400, &err);
    return answer_json(c, 200, result);
}

static enum MHD_Result add_argument(void *arg, enum MHD_ValueKind kind _unused_, const char *name,
                                    const char *value)
{
    struct buf *path = arg;
    buf_adds(path, memchr(path->data, '?', path->len) == NULL ? "?" : "&");
    buf_add_url_encoded(path, name, "-._");
    buf_adds(path, "=");
    buf_add_url_encoded(path, or_empty(value), "-._,");
    return MHD_YES;
}

static enum MHD_Result hand_on(const struct console_server *s, struct MHD_Connection *c,
                               const char *path, const char *method, const struct buf *body)
{
    _cleanup_(buf_done) struct buf out = {0}, whole = {0};
    struct err err = {0};
    long status = 0;
    bool post = strcmp(method, "POST") == 0;
    if (strcmp(path, "/v1/events") == 0)
        return answer_events(s, c);
    buf_adds(&whole, path);
    MHD_get_connection_values(c, MHD_GET_ARGUMENT_KIND, add_argument, &whole);
    if (cli_exchange(s->cli, whole.data, post ? body->data : NULL, &out, &status, &err) < 0)
        return answer_err(c, 502, &err);
    return answer(c, (unsigned)status, "application/json", out.data, out.len);
}

/* Only this address is ours: a name that leads here from elsewhere (DNS rebinding) is refused. */
static bool is_ours(const struct console_server *s, const char *host)
{
    char name[32], address[32];
    snprintf(name, sizeof name, "localhost:%u", s->port);
    snprintf(address, sizeof address, "127.0.0.1:%u", s->port);
    return host != NULL && (strcmp(host, name) == 0 || strcmp(host, address) == 0);
}

static enum MHD_Result respond(struct console_server *s, struct MHD_Connection *c, const char *path,
                               const char *method, const struct request *r)
{
    const char *shown = MHD_lookup_connection_value(c, MHD_HEADER_KIND, KEY_HEADER);
    struct asset asset;
    bool get = strcmp(method, "GET") == 0;
    if (!is_ours(s, MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Host")))
        return refuse(c, 403, ERR_DENIED, "the console can only be opened at http://localhost:%u",
                      s->port);
    if (get && asset_find(path, &asset))
        return answer_asset(c, &asset);
    if (get && strcmp(path, "/console/session") == 0)
        return say_session(s, c, shown);
    if (!find_key(s, s->sessions, shown, false))
        return refuse(c, 401, ERR_UNAUTHENTICATED, "open the URL that skein console printed");
    if (r->too_large)
        return refuse(c, 413, ERR_LIMIT, "the request body is larger than %zu KiB", BODY_MAX >> 10);
    if (!get && strcmp(path, "/console/sign") == 0)
        return sign(s, c, &r->body);
    if (!get && strcmp(path, "/console/sign-out") == 0) {
        find_key(s, s->sessions, shown, true);
        return answer_json(c, 200, json_object());
    }
    if (!get && strcmp(path, "/console/users") == 0)
        return change_user(s, c, &r->body);
    if (strncmp(path, "/v1/", 4) == 0)
        return hand_on(s, c, path, method, &r->body);
    return refuse(c, 404, ERR_NOT_FOUND, "there is no such page");
}

static enum MHD_Result handle(void *arg, struct MHD_Connection *c, const char *path,
                              const char *method, const char *version _unused_, const char *data,
                              size_t *len, void **state)
{
    struct request *r = *state;
    if (r == NULL) {
        *state = xcalloc(1, sizeof *r);
        return MHD_YES;
    }
    if (*len == 0)
        return respond(arg, c, path, method, r);
    r->too_large |= r->body.len + *len > BODY_MAX;
    if (!r->too_large)
        buf_add(&r->body, data, *len);
    *len = 0;
    return MHD_YES;
}

static void completed(void *arg _unused_, struct MHD_Connection *c _unused_, void **state,
                      enum MHD_RequestTerminationCode why _unused_)
{
    struct request *r = *state;
    if (r != NULL)
        buf_done(&r->body);
    free(r);
    *state = NULL;
}

int console_server_open(const struct cli *cli, const struct console_user *user, unsigned port,
                        struct console_server **ret, struct err *err)
{
    struct sockaddr_in loopback = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct console_server *s = xcalloc(1, sizeof *s);
    s->cli = cli;
    s->user = *user;
    pthread_mutex_init(&s->roster_lock, NULL);
    pthread_mutex_init(&s->lock, NULL);
    struct MHD_Daemon *daemon = MHD_start_daemon(
        MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION, (uint16_t)port, NULL, NULL,
        handle, s, MHD_OPTION_SOCK_ADDR, &loopback, MHD_OPTION_NOTIFY_COMPLETED, completed, NULL,
        MHD_OPTION_CONNECTION_LIMIT, 64u, MHD_OPTION_END);
    if (daemon == NULL) {
        free(s);
        return err_set(err, ERR_UNAVAILABLE,
                       "cannot listen on local port %u; choose another with --port", port);
    }
    s->port = MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
    *ret = s;
    return 0;
}

char *console_server_address(struct console_server *s)
{
    key invitation;
    draw_key(s, s->invitations, &s->next_invitation, invitation);
    return xasprintf("http://localhost:%u/#key=%s", s->port, invitation);
}
