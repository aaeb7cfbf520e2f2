/* assets.h - the files of the web page (page/), which agents and `skein console` serve. */
#ifndef SKEIN_AGENT_CONSOLE_ASSETS_H
#define SKEIN_AGENT_CONSOLE_ASSETS_H

#include <stdbool.h>
#include <stddef.h>

/* Pages may load resources and call APIs only from this origin, and cannot be framed. */
#define CONTENT_POLICY                                                                             \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "                    \
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

struct asset {
    const void *data;
    size_t len;
    const char *type; /* of its content */
    const void *gzip; /* the same data, compressed */
    size_t gzip_len;
    char etag[32]; /* with its quotes; changes with the content */
};

/* "/" and "/index.html", "/main.js" ...; false: there is none of this path. */
bool asset_find(const char *path, struct asset *ret);
/* Does this value of the header Accept-Encoding, which may be NULL, allow gzip? */
bool asset_accepts_gzip(const char *encodings);
/* Does the browser have this file? `known` is the header If-None-Match, or NULL. */
bool asset_is_cached(const struct asset *asset, const char *known);
/* Returns the path of a file, or NULL after the last one. */
const char *asset_path_at(size_t index);

#endif
