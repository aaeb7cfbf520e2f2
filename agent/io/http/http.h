/* http.h - the API's doors: HTTP on a Unix socket, which its file's permissions guard, and HTTPS on
 * an address, where people show their certificates; and a door of its own for hosts that join or
 * renew, where nobody has to show one. On the agent's loop, with libmicrohttpd.
 * Turns requests into calls with a token and waits; whoever has the answer gives it by the token,
 * at once or later. Bodies over 1 MiB, more connections than allowed and clients that dawdle are
 * refused here. Belongs to the loop thread. */
#ifndef SKEIN_AGENT_IO_HTTP_HTTP_H
#define SKEIN_AGENT_IO_HTTP_HTTP_H

#include <uv.h>

#include "agent/io/http/site_certificate.h"
#include "agent/io/http/tls.h"
#include "proto/base/err.h"
#include "proto/skein.pb-c.h"
#include "tls/pki/names.h"

#define HTTP_BODY_MAX (1u << 20)
#define HTTP_CONNECTIONS_MAX 128
#define HTTP_CROWDED 96    /* from so many on, who does nothing gives way to who comes */
#define HTTP_FOLLOW_MAX 64 /* at one door: they leave room for those who ask */
#define HTTP_BEHIND_MAX (1u << 20)
#define HTTP_IDLE_S 30 /* a client that neither asks nor reads that long is cut */

#define HTTP_HOSTS_CONNECTIONS_MAX 32 /* at the hosts' door, ... */
#define HTTP_HOSTS_PER_NETWORK 8      /* ... and of one address, or IPv6 network */
#define HTTP_HOSTS_S 30               /* a connection there ends after that, whatever it does */

/* Marks the token of a request that another agent has forwarded; see on_forwarded. */
#define HTTP_TOKEN_FORWARDED (UINT64_C(1) << 63)

struct http; /* opaque */

enum http_door { HTTP_LOCAL, HTTP_PEOPLE, HTTP_HOSTS, HTTP_DOORS };

struct http_conf {
    uv_loop_t *loop;
    const char *socket;         /* path; a stale socket file is replaced, a live one is an error */
    const char *listen;         /* "HOST:PORT" of the HTTPS door; "" or NULL: there is none */
    const struct http_tls *tls; /* for that door */
    const char *hosts_listen;   /* likewise of the hosts' door */
    const struct http_tls *hosts_tls;
    size_t hosts_body_max; /* bytes of a request there */
    void *arg;
    /* Who calls over HTTPS? session: a gnutls_session_t; judged at each request. */
    int (*admit)(void *arg, void *session, char ret_name[NAME_SIZE], struct err *err);
    /* May a client that admit refuses make this request nevertheless? NULL: never. */
    bool (*admit_request)(void *arg, void *session, const char *method, const char *path);
    /* The same of who shows no certificate, but the cookie that http_answer_cookie gave. */
    int (*admit_cookie)(void *arg, const char *cookie, char ret_name[NAME_SIZE], struct err *err);
    /* Paths of the HTTPS door that are for everybody: they are given to on_anyone, and to nobody
     * else. NULL: none. guest: who has been admitted all the same, or "". */
    bool (*is_open)(const char *path);
    void (*on_anyone)(void *arg, uint64_t token, const char *guest, const Skein__ApiCall *call);
    /* Those that go with a path, for who came with another: "GET, POST"; NULL: nobody knows it. */
    const char *(*methods)(const char *path);
    /* A whole request; call is borrowed. Answer it with http_answer, also from within. */
    void (*on_call)(void *arg, uint64_t token, const Skein__ApiCall *call);
    /* Receives what http_answer is given for a token with HTTP_TOKEN_FORWARDED. */
    void (*on_forwarded)(void *arg, uint64_t token, unsigned status, const void *body, size_t len);
    /* As on_call, at the hosts' door. session: as for admit; whoever it is may have shown nothing.
     * network: whence (http_network). */
    void (*on_host)(void *arg, uint64_t token, void *session, const char *network,
                    const Skein__ApiCall *call);
};

int http_open(const struct http_conf *conf, struct http **ret, struct err *err);
/* Another certificate for an HTTPS door, which opens anew: its clients' connections end. On error
 * the old one stays in use. Nothing where there is no such door, or nothing changed. */
int http_renew(struct http *http, enum http_door which, const struct http_tls *tls,
               struct err *err);
/* Returns the certificate of site_certificate.h that is loaded, or NULL. */
const struct site_certificate *http_site_certificate(const struct http *http);
/* JSON. A token whose client is gone is fine. The body is copied. */
void http_answer(struct http *http, uint64_t token, unsigned status, const void *body, size_t len);
void http_answer_text(struct http *http, uint64_t token, const char *content_type, const void *body,
                      size_t len); /* status 200, and something else than JSON */
struct asset;
/* Responds with a file of the console, which is compressed if the client accepts that. */
void http_answer_asset(struct http *http, uint64_t token, const struct asset *asset);
/* JSON, with a cookie that this browser will show from then on, to this door alone. */
void http_answer_cookie(struct http *http, uint64_t token, const char *cookie, const char *body);
/* Returns the cookie that came with the request, or "". */
const char *http_get_cookie(struct http *http, uint64_t token);
#define HTTP_COOKIE_SIZE 65
/* The client of this token follows: it is sent data, and then everything that is streamed, as it
 * comes. One that does not read is cut when HTTP_BEHIND_MAX bytes wait for it. */
void http_follow(struct http *http, uint64_t token, const char *content_type, const void *data,
                 size_t len);
void http_stream(struct http *http, const void *data, size_t len);
/* Those who follow are judged again: who has been revoked since, or has expired, hears no more. */
void http_judge(struct http *http);
/* Waiting clients get 503; those who follow are told the end; the socket file is removed; closed is
 * called from the loop. */
void http_close(struct http *http, void (*closed)(void *arg), void *arg);

#endif
