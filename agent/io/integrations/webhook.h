/* webhook.h - POST a document to a URL, or mail it. The system's certificate authorities judge
 * HTTPS; redirects are not followed.
 *
 * libcurl brings twenty libraries (another TLS, SSH, LDAP), 0.6 MB a process, and few
 * configurations name a URL: so webhook_curl.c is a module, loaded with the first of them. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_WEBHOOK_H
#define SKEIN_AGENT_IO_INTEGRATIONS_WEBHOOK_H

#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/util.h"

#define WEBHOOK_ANSWER_MAX (64u << 10) /* bytes */

/* Is this an http or https URL? */
bool webhook_url_ok(const char *url);

struct proxy {
    const char *url;    /* "": the proxy variables of the environment apply */
    const char *except; /* comma-separated hosts and domains that are reached directly */
};

/* Sends a POST request, and blocks. On a 2xx status, returns 0 with the response in `answer`.
 * Otherwise returns ERR_TIMEOUT, ERR_UNAVAILABLE, ERR_LIMIT or ERR_DENIED (another status). err
 * names only the server, because the rest of a URL is often secret. proxy may be NULL. */
int webhook_ask(const struct proxy *proxy, const char *url, const char *body, long timeout_ms,
                struct buf *answer, struct err *err);

struct mail {
    const char *server;          /* smtp://HOST[:PORT], or smtps:// */
    const char *user, *password; /* user "": it does not log in */
    const char *from, *to;
    const char *text;     /* head and body, with CRLF */
    const char *own_name; /* for the greeting, unless server ends with /NAME */
    const char *ca_file;  /* "": the system's CAs verify the server */
};

/* Hands it to the server and waits. A password goes over TLS only, unless the server is on this
 * machine. */
int webhook_mail(const struct mail *mail, long timeout_ms, struct err *err);

/* The same, in the module. */
int webhook_curl_mail(const struct mail *mail, long timeout_ms, struct err *err);
int webhook_curl(const struct proxy *proxy, const char *url, const char *body, long timeout_ms,
                 struct buf *answer, struct err *err);

#endif
