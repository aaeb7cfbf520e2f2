/* tls.h - what the HTTPS door shows and asks for, read from the TLS directory. */
#ifndef SKEIN_AGENT_IO_HTTP_TLS_H
#define SKEIN_AGENT_IO_HTTP_TLS_H

#include "proto/base/err.h"
#include "proto/base/util.h"

#define SITE_CERTIFICATE_FILE "console.pem"
#define SITE_KEY_FILE "console.key"

/* PEM texts: what this host shows, and the root of those who may call. */
struct http_tls {
    char *certificate, *key, *people;  /* owned */
    char *site_certificate, *site_key; /* owned; optional, see site_certificate.h */
    struct err site_failure;           /* why these two could not be read */
};

/* DIRECTORY/{host.pem,host.key,people.pem}, and the site's files if they exist. */
int http_tls_read(const char *directory, struct http_tls *ret, struct err *err);
/* The same for the hosts' door: it shows the root too, which those who join know by its digest, and
 * asks for certificates of machines. */
int http_tls_read_hosts(const char *directory, struct http_tls *ret, struct err *err);
void http_tls_done(struct http_tls *tls); /* the key is wiped */

#endif
