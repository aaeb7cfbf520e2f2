#include "agent/io/http/http.h"

#include <jansson.h>
#include <microhttpd.h>
#include <stdio.h>
#include <unistd.h>
#include <unistr.h>

#include "agent/console/assets.h"
#include "agent/core/api/api.h"
#include "agent/io/http/connection_limit.h"
#include "agent/io/http/plain.h"
#include "agent/io/http/socket.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "tls/pki/handles.h"

/* A name that browsers take only over TLS, for this host alone, from this host alone. */
#define COOKIE "__Host-skein"

/* A site's certificate can have a P-384 key. */
#define API_PRIORITIES TLS_USER_PRIORITIES ":+SIGN-ECDSA-SECP384R1-SHA384"

/* One request, from its first line to its last byte answered. */
struct exchange {
    struct http *http;
    struct door *door;
    struct MHD_Connection *connection;
    uint64_t token; /* 0 until the call is given on */
    char *method, *path;
    char guest[NAME_SIZE]; /* whose session it is; "" at the local socket */
    char cookie[HTTP_COOKIE_SIZE], new_cookie[HTTP_COOKIE_SIZE]; /* shown, given; "": none */
    bool open;                                                   /* for everybody */
    struct buf query, body;
    const char *query_problem; /* why the query is refused, or NULL */
    bool too_large, suspended, answered;
    const char *type;                              /* of the answer's content; NULL: JSON */
    char etag[sizeof((struct asset *)NULL)->etag]; /* of a console file; else "" */
    bool is_gzip;                                  /* the answer is compressed */
    bool follows;                                  /* a stream; else one answer, and done */
    bool ended;                                    /* nothing more comes */
    unsigned status;
    struct buf answer; /* of a stream: what it has not been given yet */
    struct exchange *next;
};

/* Where clients come in: a daemon of MHD's, which the loop watches. */
struct door {
    struct http *http;
    struct MHD_Daemon *daemon; /* NULL: closed */
    uv_poll_t *poll;
    bool secure;              /* TLS */
    char *listen;             /* secure: its address; owned; NULL: there is none */
    uint8_t shown[HASH_SIZE]; /* digest of what it was opened with */
    bool full;                /* as many connections as are allowed, when MHD had run last */
    struct connection_limit crowd;
    struct site_certificate *site; /* owned; may be NULL */
};

struct http {
    struct http_conf conf; /* its texts are not kept */
    char *socket;
    struct door doors[HTTP_DOORS];
    uv_timer_t timer;
    unsigned open_handles;
    struct exchange *exchanges;
    uint64_t last_token;
    bool resumed; /* since MHD ran last: it must run again before the loop sleeps */
    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
};

static void on_timer(uv_timer_t *timer);

static unsigned connections_max(const struct door *door)
{
    bool hosts = door == &door->http->doors[HTTP_HOSTS];
    return hosts ? HTTP_HOSTS_CONNECTIONS_MAX : HTTP_CONNECTIONS_MAX;
}

/* At its limit MHD leaves off listening; once clients have gone it goes on with that only when it
 * runs again, which nothing else may ever make it do. */
static bool was_full(struct door *door)
{
    const union MHD_DaemonInfo *info =
        MHD_get_daemon_info(door->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS);
    bool was = door->full;
    door->full = info != NULL && info->num_connections >= connections_max(door);
    return was && !door->full;
}

static msec now_of(const struct http *http)
{
    return (msec)uv_now(http->conf.loop);
}

/* Closes expired connections on the hosts' listener. Returns the time until the next expiry. */
static uint64_t end_guests(struct http *http)
{
    struct connection_limit *crowd = &http->doors[HTTP_HOSTS].crowd;
    connection_limit_end(crowd, now_of(http) - HTTP_HOSTS_S * 1000);
    msec since = connection_limit_since(crowd);
    return since < 0 ? UINT64_MAX : (uint64_t)(since + HTTP_HOSTS_S * 1000 + 1 - now_of(http));
}

/* Let MHD do what it can, then come back when it wants to. */
static void run(struct http *http)
{
    if (http->closing)
        return;
    bool again;
    do {
        again = http->resumed = false;
        for (struct door *d = http->doors; d < http->doors + HTTP_DOORS; d++)
            if (d->daemon != NULL) {
                MHD_run(d->daemon);
                again |= was_full(d);
            }
    } while (http->resumed || again);
    MHD_UNSIGNED_LONG_LONG wait, soonest = end_guests(http);
    for (struct door *d = http->doors; d < http->doors + HTTP_DOORS; d++)
        if (d->daemon != NULL && MHD_get_timeout(d->daemon, &wait) == MHD_YES)
            soonest = MIN(soonest, wait);
    if (soonest != UINT64_MAX)
        uv_timer_start(&http->timer, on_timer, soonest, 0);
    else
        uv_timer_stop(&http->timer);
}

static void on_timer(uv_timer_t *timer)
{
    run(timer->data);
}

static void on_poll(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    run(poll->data);
}

/* ---- a request comes in ---- */

static enum MHD_Result add_argument(void *arg, enum MHD_ValueKind kind _unused_, const char *key,
                                    const char *value)
{
    struct exchange *x = arg;
    /* Ignoring such a filter would return the records of all hosts and VMs. */
    if (ends_with(key, "_hex"))
        x->query_problem = "the parameters *_hex no longer exist; use vm, host or user with "
                           "percent-encoding, or upgrade skein";
    if (value != NULL && u8_check((const uint8_t *)value, strlen(value)) != NULL)
        x->query_problem = "a value in the query is not UTF-8 text";
    if (x->query.len > 0)
        buf_adds(&x->query, "&");
    buf_add_url_encoded(&x->query, key, "-._");
    buf_adds(&x->query, "=");
    buf_add_url_encoded(&x->query, or_empty(value), API_QUERY_LITERALS);
    return MHD_YES;
}

static struct exchange *exchange_new(struct door *door, struct MHD_Connection *connection,
                                     const char *path, const char *method)
{
    struct http *http = door->http;
    struct exchange *x = xcalloc(1, sizeof *x);
    x->http = http;
    x->door = door;
    x->connection = connection;
    x->method = xstrdup(method);
    x->path = xstrdup(path);
    MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, add_argument, x);
    const char *cookie = MHD_lookup_connection_value(connection, MHD_COOKIE_KIND, COOKIE);
    if (cookie != NULL && strlen(cookie) < sizeof x->cookie)
        memcpy(x->cookie, cookie, strlen(cookie) + 1);
    x->open =
        door == &http->doors[HTTP_PEOPLE] && http->conf.is_open != NULL && http->conf.is_open(path);
    x->next = http->exchanges;
    http->exchanges = x;
    return x;
}

static void exchange_free(struct exchange *x)
{
    for (struct exchange **p = &x->http->exchanges; *p != NULL; p = &(*p)->next)
        if (*p == x) {
            *p = x->next;
            break;
        }
    free(x->method);
    free(x->path);
    buf_done(&x->query);
    buf_done(&x->body);
    buf_done(&x->answer);
    free(x);
}

static bool is_hosts(const struct exchange *x)
{
    return x->door == &x->http->doors[HTTP_HOSTS];
}

static size_t body_max(const struct exchange *x)
{
    return is_hosts(x) ? x->http->conf.hosts_body_max : HTTP_BODY_MAX;
}

static void take_body(struct exchange *x, const char *data, size_t len)
{
    if (x->body.len + len > body_max(x))
        x->too_large = true;
    else
        buf_add(&x->body, data, len);
}

static void set_answer(struct exchange *x, unsigned status, const void *body, size_t len)
{
    x->answered = true;
    x->status = status;
    x->answer.len = 0;
    buf_add(&x->answer, body, len);
}

static void set_error(struct exchange *x, unsigned status, const char *code, const char *message)
{
    json_t *doc = json_pack("{s:{s:s, s:s}}", "error", "code", code, "message", message);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT);
    json_decref(doc);
    REQUIRE(text != NULL);
    set_answer(x, status, text, strlen(text));
}

/* MHD asks for more of a stream: what waits, or to be left alone until there is something. */
static ssize_t give_more(void *arg, uint64_t at _unused_, char *to, size_t max)
{
    struct exchange *x = arg;
    if (x->answer.len > HTTP_BEHIND_MAX)
        return (ssize_t)MHD_CONTENT_READER_END_WITH_ERROR;
    if (x->answer.len == 0 && x->ended)
        return (ssize_t)MHD_CONTENT_READER_END_OF_STREAM;
    if (x->answer.len == 0) {
        x->suspended = true;
        MHD_suspend_connection(x->connection);
        return 0;
    }
    size_t n = MIN(max, x->answer.len);
    memcpy(to, x->answer.data, n);
    memmove(x->answer.data, x->answer.data + n, x->answer.len - n);
    x->answer.len -= n;
    return (ssize_t)n;
}

static enum MHD_Result queue(struct exchange *x, struct MHD_Response *response)
{
    if (response == NULL)
        return MHD_NO;
    MHD_add_response_header(response, "Content-Type",
                            x->type != NULL ? x->type : "application/json");
    MHD_add_response_header(response, "Cache-Control",
                            x->etag[0] != '\0' ? "no-cache" : "no-store");
    if (x->etag[0] != '\0') {
        MHD_add_response_header(response, "ETag", x->etag);
        MHD_add_response_header(response, "Vary", "Accept-Encoding");
    }
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    const char *methods = x->status == MHD_HTTP_METHOD_NOT_ALLOWED && x->http->conf.methods != NULL
                              ? x->http->conf.methods(x->path)
                              : NULL;
    if (methods != NULL)
        MHD_add_response_header(response, "Allow", methods);
    if (x->door->secure)
        MHD_add_response_header(response, "Strict-Transport-Security", "max-age=31536000");
    if (x->door == &x->http->doors[HTTP_PEOPLE]) {
        MHD_add_response_header(response, "Content-Security-Policy", CONTENT_POLICY);
        MHD_add_response_header(response, "Referrer-Policy", "no-referrer");
    }
    if (x->is_gzip)
        MHD_add_response_header(response, "Content-Encoding", "gzip");
    if (x->follows) /* nginx would otherwise hold the events back */
        MHD_add_response_header(response, "X-Accel-Buffering", "no");
    if (x->new_cookie[0] != '\0') {
        _cleanup_(freep) char *text =
            xasprintf(COOKIE "=%s; Path=/; Secure; HttpOnly; SameSite=Strict", x->new_cookie);
        MHD_add_response_header(response, "Set-Cookie", text);
    }
    enum MHD_Result rc = MHD_queue_response(x->connection, x->status, response);
    MHD_destroy_response(response);
    return rc;
}

static enum MHD_Result send_answer(struct exchange *x)
{
    if (x->follows)
        return queue(
            x, MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 16384, give_more, x, NULL));
    return queue(
        x, MHD_create_response_from_buffer(x->answer.len, x->answer.data, MHD_RESPMEM_MUST_COPY));
}

static void *session_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    return info != NULL ? info->tls_session : NULL;
}

static const struct sockaddr *address_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    static const struct sockaddr unknown = {.sa_family = AF_UNSPEC};
    return info != NULL && info->client_addr != NULL ? info->client_addr : &unknown;
}

static void set_answers(struct MHD_Connection *connection, bool answers)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    if (info != NULL && info->socket_context != NULL)
        connection_limit_answers(info->socket_context, answers);
}

static void give_on(struct exchange *x)
{
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    x->token = ++x->http->last_token;
    call.method = x->method;
    call.path = x->path;
    call.query = x->query.data;
    call.guest = x->guest[0] != '\0' ? x->guest : NULL;
    call.has_body = x->body.len > 0;
    call.body = (ProtobufCBinaryData){.data = (uint8_t *)x->body.data, .len = x->body.len};
    x->suspended = true;
    set_answers(x->connection, true);
    MHD_suspend_connection(x->connection);
    if (is_hosts(x)) {
        char network[HTTP_NETWORK_SIZE];
        http_network(address_of(x->connection), network);
        x->http->conf.on_host(x->http->conf.arg, x->token, session_of(x->connection), network,
                              &call);
    } else if (x->open)
        x->http->conf.on_anyone(x->http->conf.arg, x->token, x->guest, &call);
    else
        x->http->conf.on_call(x->http->conf.arg, x->token, &call);
}

/* May this client ask at all? */
static int judge(struct exchange *x, struct err *err)
{
    const struct http *http = x->http;
    if (!x->door->secure || is_hosts(x))
        return 0; /* who can open the socket's file; who brings a token with his request */
    void *session = session_of(x->connection);
    if (x->cookie[0] != '\0' && http->conf.admit_cookie != NULL &&
        http->conf.admit_cookie(http->conf.arg, x->cookie, x->guest, err) == 0)
        return 0;
    if (session == NULL)
        err_set(err, ERR_UNAUTHENTICATED, "no TLS session");
    else if (http->conf.admit(http->conf.arg, session, x->guest, err) == 0 ||
             (http->conf.admit_request != NULL &&
              http->conf.admit_request(http->conf.arg, session, x->method, x->path)))
        return 0;
    return err_wrap(err, err->code == ERR_DENIED || err->code == ERR_EXPIRED
                             ? "the user certificate was rejected"
                             : "a user certificate is required");
}

static void admit(struct exchange *x)
{
    struct err err = {0};
    if (judge(x, &err) < 0 && !x->open)
        set_error(x, err.code == ERR_DENIED ? MHD_HTTP_FORBIDDEN : MHD_HTTP_UNAUTHORIZED,
                  err_name(err.code), err.msg);
}

static void set_too_large(struct exchange *x)
{
    char text[64];
    snprintf(text, sizeof text, "the request body is larger than %zu KiB", body_max(x) >> 10);
    set_error(x, 413, "LIMIT", text);
}

static enum MHD_Result handle(void *arg, struct MHD_Connection *connection, const char *path,
                              const char *method, const char *version, const char *data,
                              size_t *data_len, void **state)
{
    struct door *door = arg;
    struct exchange *x = *state;
    if (x == NULL) {
        *state = x = exchange_new(door, connection, path, method);
        if (!http_is_clear(connection, version)) {
            set_error(x, MHD_HTTP_BAD_REQUEST, "INVALID",
                      "the request's Host, Content-Length or Transfer-Encoding headers are missing "
                      "or ambiguous");
            return send_answer(x); /* now: then nothing more is read from there */
        }
        admit(x); /* before a byte of its body is read */
        return MHD_YES;
    }
    if (*data_len > 0) {
        if (!x->answered)
            take_body(x, data, *data_len);
        *data_len = 0;
        return MHD_YES;
    }
    if (!x->answered && x->token == 0) {
        if (x->too_large)
            set_too_large(x);
        else if (!api_target_is_plain(x->path))
            set_error(x, MHD_HTTP_BAD_REQUEST, "INVALID", "the path is not plain ASCII");
        else if (x->query_problem != NULL)
            set_error(x, MHD_HTTP_BAD_REQUEST, "INVALID", x->query_problem);
        else if (door->http->closing)
            set_error(x, MHD_HTTP_SERVICE_UNAVAILABLE, "UNAVAILABLE", "the agent is stopping");
        else
            give_on(x);
    }
    return x->answered && !x->suspended ? send_answer(x) : MHD_YES;
}

static void completed(void *arg _unused_, struct MHD_Connection *connection, void **state,
                      enum MHD_RequestTerminationCode why _unused_)
{
    set_answers(connection, false);
    if (*state != NULL)
        exchange_free(*state);
    *state = NULL;
}

static struct exchange *find_exchange(struct http *http, uint64_t token)
{
    struct exchange *x = http->exchanges;
    while (x != NULL && x->token != token)
        x = x->next;
    return x;
}

static void resume(struct exchange *x)
{
    struct http *http = x->http;
    x->suspended = false;
    http->resumed = true;
    MHD_resume_connection(x->connection);
    if (!http->closing)
        uv_timer_start(&http->timer, on_timer, 0, 0);
}

void http_answer(struct http *http, uint64_t token, unsigned status, const void *body, size_t len)
{
    struct exchange *x = find_exchange(http, token);
    if ((token & HTTP_TOKEN_FORWARDED) != 0 && http->conf.on_forwarded != NULL)
        http->conf.on_forwarded(http->conf.arg, token, status, body, len);
    if (x == NULL || x->answered)
        return;
    set_answer(x, status, body, len);
    resume(x);
}

void http_answer_text(struct http *http, uint64_t token, const char *content_type, const void *body,
                      size_t len)
{
    struct exchange *x = find_exchange(http, token);
    if (x != NULL && !x->answered)
        x->type = content_type;
    http_answer(http, token, MHD_HTTP_OK, body, len);
}

void http_answer_asset(struct http *http, uint64_t token, const struct asset *asset)
{
    struct exchange *x = find_exchange(http, token);
    if (x == NULL || x->answered)
        return;
    memcpy(x->etag, asset->etag, sizeof x->etag);
    if (asset_is_cached(
            asset, MHD_lookup_connection_value(x->connection, MHD_HEADER_KIND, "If-None-Match"))) {
        x->type = asset->type;
        http_answer(http, token, MHD_HTTP_NOT_MODIFIED, "", 0);
        return;
    }
    x->is_gzip = asset_accepts_gzip(
        MHD_lookup_connection_value(x->connection, MHD_HEADER_KIND, "Accept-Encoding"));
    if (x->is_gzip)
        http_answer_text(http, token, asset->type, asset->gzip, asset->gzip_len);
    else
        http_answer_text(http, token, asset->type, asset->data, asset->len);
}

const char *http_get_cookie(struct http *http, uint64_t token)
{
    const struct exchange *x = find_exchange(http, token);
    return x != NULL ? x->cookie : "";
}

void http_answer_cookie(struct http *http, uint64_t token, const char *cookie, const char *body)
{
    struct exchange *x = find_exchange(http, token);
    if (x != NULL && !x->answered)
        snprintf(x->new_cookie, sizeof x->new_cookie, "%s", cookie);
    http_answer(http, token, MHD_HTTP_OK, body, strlen(body));
}

static bool may_follow(const struct exchange *one)
{
    unsigned n = 0;
    for (const struct exchange *x = one->http->exchanges; x != NULL; x = x->next)
        n += x->follows && x->door == one->door;
    return n < HTTP_FOLLOW_MAX;
}

void http_follow(struct http *http, uint64_t token, const char *content_type, const void *data,
                 size_t len)
{
    struct exchange *x = find_exchange(http, token);
    if (x == NULL || x->answered)
        return;
    if (!may_follow(x)) {
        set_error(x, MHD_HTTP_TOO_MANY_REQUESTS, "LIMIT",
                  "too many clients are already following events; try again later");
        resume(x);
        return;
    }
    x->answered = x->follows = true;
    x->type = content_type;
    x->status = MHD_HTTP_OK;
    buf_add(&x->answer, data, len);
    resume(x);
}

void http_stream(struct http *http, const void *data, size_t len)
{
    for (struct exchange *x = http->exchanges; x != NULL; x = x->next) {
        if (!x->follows || x->ended || x->answer.len > HTTP_BEHIND_MAX)
            continue;
        buf_add(&x->answer, data, len);
        if (x->suspended)
            resume(x);
    }
}

void http_judge(struct http *http)
{
    struct err err = {0};
    for (struct exchange *x = http->exchanges; x != NULL; x = x->next) {
        if (!x->follows || x->ended || judge(x, &err) == 0)
            continue;
        x->answer.len = 0;
        x->ended = true;
        if (x->suspended)
            resume(x);
    }
}

/* ---- the doors ---- */

static enum MHD_Result may_come(void *arg, const struct sockaddr *from, socklen_t len _unused_)
{
    const struct door *door = arg;
    bool hosts = door == &door->http->doors[HTTP_HOSTS];
    return !hosts || connection_limit_admits(&door->crowd, from, HTTP_HOSTS_PER_NETWORK) ? MHD_YES
                                                                                         : MHD_NO;
}

/* One came, or went. */
static void on_guest(void *arg, struct MHD_Connection *connection, void **guest,
                     enum MHD_ConnectionNotificationCode what)
{
    struct door *door = arg;
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    if (what == MHD_CONNECTION_NOTIFY_STARTED && info != NULL) {
        uv_update_time(door->http->conf.loop);
        *guest = connection_limit_add(&door->crowd, address_of(connection), info->connect_fd,
                                      now_of(door->http));
        connection_limit_give_way(&door->crowd, HTTP_CROWDED);
        site_certificate_offer(door->site, session_of(connection));
    } else if (what == MHD_CONNECTION_NOTIFY_CLOSED && *guest != NULL) {
        connection_limit_remove(&door->crowd, *guest);
        *guest = NULL;
    }
}

static struct MHD_Daemon *start(struct door *door, int listener, const struct http_tls *tls)
{
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | (door->secure ? MHD_USE_TLS : 0u);
    bool hosts = door == &door->http->doors[HTTP_HOSTS];
    struct MHD_OptionItem secure[] = {
        {MHD_OPTION_HTTPS_MEM_CERT, 0, (void *)(uintptr_t)(tls != NULL ? tls->certificate : NULL)},
        {MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)(uintptr_t)(tls != NULL ? tls->key : NULL)},
        {MHD_OPTION_HTTPS_MEM_TRUST, 0, (void *)(uintptr_t)(tls != NULL ? tls->people : NULL)},
        {MHD_OPTION_HTTPS_PRIORITIES, 0,
         (void *)(uintptr_t)(hosts ? TLS_PRIORITIES : API_PRIORITIES)},
        {MHD_OPTION_END, 0, NULL},
    };
    return MHD_start_daemon(
        flags, 0, may_come, door, handle, door, MHD_OPTION_LISTEN_SOCKET, listener,
        MHD_OPTION_NOTIFY_COMPLETED, completed, NULL, MHD_OPTION_CONNECTION_LIMIT,
        connections_max(door), MHD_OPTION_NOTIFY_CONNECTION, on_guest, door,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)HTTP_IDLE_S, MHD_OPTION_UNESCAPE_CALLBACK,
        http_unescape, NULL, MHD_OPTION_ARRAY,
        door->secure ? secure : &secure[ARRAY_SIZE(secure) - 1], MHD_OPTION_END);
}

/* Takes the listener. */
static int door_open(struct http *http, struct door *door, int listener, const struct http_tls *tls,
                     struct err *err)
{
    door->http = http;
    door->secure = tls != NULL;
    door->full = false;
    door->daemon = start(door, listener, tls);
    if (door->daemon == NULL) {
        close(listener);
        return err_set(err, ERR_IO, "%s: cannot start the HTTP server%s",
                       door->secure ? door->listen : "api.socket",
                       door->secure ? "; check that the certificate is valid" : "");
    }
    door->site = tls != NULL ? site_certificate_new(tls) : NULL;
    const union MHD_DaemonInfo *info = MHD_get_daemon_info(door->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    REQUIRE(info != NULL);
    door->poll = xcalloc(1, sizeof *door->poll);
    uv_poll_init(http->conf.loop, door->poll, info->epoll_fd);
    door->poll->data = http;
    http->open_handles++;
    uv_poll_start(door->poll, UV_READABLE, on_poll);
    return 0;
}

static void handle_over(struct http *http)
{
    if (--http->open_handles > 0)
        return;
    if (http->closed != NULL)
        http->closed(http->closed_arg);
    free(http->socket);
    for (size_t i = 0; i < HTTP_DOORS; i++)
        free(http->doors[i].listen);
    free(http);
}

static void poll_closed(uv_handle_t *handle)
{
    struct http *http = handle->data;
    free(handle);
    handle_over(http);
}

static void timer_closed(uv_handle_t *handle)
{
    handle_over(handle->data);
}

/* Those who wait are told why, those who follow that it is over; nobody is left suspended. */
static void door_close(struct http *http, struct door *door, const char *why)
{
    if (door->daemon == NULL)
        return;
    for (struct exchange *x = http->exchanges; x != NULL; x = x->next) {
        if (x->door != door)
            continue;
        x->ended = true;
        if (x->suspended && !x->follows)
            set_error(x, MHD_HTTP_SERVICE_UNAVAILABLE, "UNAVAILABLE", why);
        if (x->suspended)
            resume(x);
    }
    MHD_run(door->daemon);
    uv_close((uv_handle_t *)door->poll, poll_closed);
    door->poll = NULL;
    MHD_stop_daemon(door->daemon); /* closes the listener */
    door->daemon = NULL;
    site_certificate_free(TAKE_PTR(door->site));
}

const struct site_certificate *http_site_certificate(const struct http *http)
{
    return http->doors[HTTP_PEOPLE].site;
}

static int open_secure(struct http *http, struct door *door, const struct http_tls *tls,
                       struct err *err)
{
    int fd, rc = http_socket_tcp(door->listen, &fd, err);
    if (rc == 0)
        rc = door_open(http, door, fd, tls, err);
    return rc;
}

static void digest_of(const struct http_tls *tls, uint8_t ret[HASH_SIZE])
{
    _cleanup_(buf_done) struct buf all = {0};
    buf_addf(&all, "%s%s%s%s%s%s", tls->certificate, tls->key, tls->people,
             or_empty(tls->site_certificate), or_empty(tls->site_key), tls->site_failure.msg);
    hash_domain("skein.http-tls/1", all.data, all.len, ret);
    explicit_bzero(all.data, all.len);
}

int http_renew(struct http *http, enum http_door which, const struct http_tls *tls, struct err *err)
{
    uint8_t digest[HASH_SIZE];
    struct door *door = &http->doors[which];
    if (door->listen == NULL || http->closing)
        return 0;
    digest_of(tls, digest);
    if (door->daemon != NULL && memcmp(digest, door->shown, sizeof digest) == 0)
        return 0;
    memcpy(door->shown, digest, sizeof digest);
    door_close(http, door, "the server's certificate is being replaced; retry the request");
    int rc = open_secure(http, door, tls, err);
    run(http);
    return rc;
}

static int open_if_wanted(struct http *http, enum http_door which, const char *listen,
                          const struct http_tls *tls, struct err *err)
{
    struct door *door = &http->doors[which];
    if (listen == NULL || listen[0] == '\0')
        return 0;
    door->listen = xstrdup(listen);
    digest_of(tls, door->shown);
    return open_secure(http, door, tls, err);
}

int http_open(const struct http_conf *conf, struct http **ret, struct err *err)
{
    int fd, rc = http_socket_unix(conf->socket, &fd, err);
    if (rc < 0)
        return rc;
    struct http *http = xcalloc(1, sizeof *http);
    http->conf = *conf;
    http->socket = xstrdup(conf->socket);
    uv_timer_init(conf->loop, &http->timer);
    http->timer.data = http;
    http->open_handles = 1;
    rc = door_open(http, &http->doors[HTTP_LOCAL], fd, NULL, err);
    if (rc < 0 || (rc = open_if_wanted(http, HTTP_PEOPLE, conf->listen, conf->tls, err)) < 0 ||
        (rc = open_if_wanted(http, HTTP_HOSTS, conf->hosts_listen, conf->hosts_tls, err)) < 0) {
        http_close(http, NULL, NULL);
        return rc;
    }
    run(http);
    *ret = http;
    return 0;
}

void http_close(struct http *http, void (*closed)(void *arg), void *arg)
{
    http->closing = true;
    http->closed = closed;
    http->closed_arg = arg;
    for (struct door *d = http->doors; d < http->doors + HTTP_DOORS; d++)
        door_close(http, d, "the agent is stopping");
    unlink(http->socket);
    uv_close((uv_handle_t *)&http->timer, timer_closed);
}
