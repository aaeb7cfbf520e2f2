#include "agent/console/assets.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

struct page {
    const char *path, *ending;
    const void *data;
    size_t len;
    const void *gzip;
    size_t gzip_len;
};

#include "agent/console/pages.h"

static const char *type_of(const char *ending)
{
    if (strcmp(ending, ".html") == 0)
        return "text/html; charset=utf-8";
    if (strcmp(ending, ".css") == 0)
        return "text/css; charset=utf-8";
    return strcmp(ending, ".svg") == 0 ? "image/svg+xml" : "text/javascript; charset=utf-8";
}

/* A gzip file ends with the CRC-32 and the length of its content. The tag is weak, because both
 * encodings share it. */
static void set_etag(struct asset *asset)
{
    uint64_t trailer;
    memcpy(&trailer, (const char *)asset->gzip + asset->gzip_len - sizeof trailer, sizeof trailer);
    snprintf(asset->etag, sizeof asset->etag, "W/\"%016llx\"", (unsigned long long)trailer);
}

bool asset_is_cached(const struct asset *asset, const char *known)
{
    return known != NULL && strstr(known, asset->etag) != NULL;
}

bool asset_find(const char *path, struct asset *ret)
{
    const char *name = strcmp(path, "/") == 0 ? "/index.html" : path;
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++)
        if (strcmp(pages[i].path, name) == 0) {
            *ret = (struct asset){pages[i].data, pages[i].len,      type_of(pages[i].ending),
                                  pages[i].gzip, pages[i].gzip_len, ""};
            set_etag(ret);
            return true;
        }
    return false;
}

bool asset_accepts_gzip(const char *encodings)
{
    /* A weight can forbid gzip. Browsers send none, and the plain file is always correct. */
    return encodings != NULL && strstr(encodings, "gzip") != NULL && strchr(encodings, ';') == NULL;
}

const char *asset_path_at(size_t index)
{
    return index < sizeof pages / sizeof pages[0] ? pages[index].path : NULL;
}
