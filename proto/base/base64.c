#include "proto/base/base64.h"

#include <gnutls/gnutls.h>
#include <string.h>

#include "proto/base/err.h"

char *base64_encode(const void *data, size_t len)
{
    gnutls_datum_t text;
    int rc = gnutls_base64_encode2(&(gnutls_datum_t){(void *)data, (unsigned)len}, &text);
    REQUIRE(rc == 0);
    char *copy = xasprintf("%.*s", (int)text.size, text.data);
    gnutls_free(text.data);
    return copy;
}

bool base64_decode(const char *text, struct buf *ret)
{
    gnutls_datum_t data;
    if (gnutls_base64_decode2(&(gnutls_datum_t){(void *)text, (unsigned)strlen(text)}, &data) < 0)
        return false;
    buf_add(ret, data.data, data.size);
    gnutls_free(data.data);
    return true;
}
