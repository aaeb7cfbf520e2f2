/* base64.h - binary data as text (RFC 4648). */
#ifndef SKEIN_PROTO_BASE_BASE64_H
#define SKEIN_PROTO_BASE_BASE64_H

#include "proto/base/util.h"

char *base64_encode(const void *data, size_t len); /* to be freed */
/* Appends the data to ret. Returns false if the text is not base64. */
bool base64_decode(const char *text, struct buf *ret);

#endif
