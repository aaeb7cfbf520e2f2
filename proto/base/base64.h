/* base64.h - base64 encoding and decoding (RFC 4648). */
#ifndef SKEIN_PROTO_BASE_BASE64_H
#define SKEIN_PROTO_BASE_BASE64_H

#include "proto/base/util.h"

char *base64_encode(const void *data, size_t len); /* to be freed */
/* Decodes the text and appends the bytes to ret. Returns false if the text is not base64. */
bool base64_decode(const char *text, struct buf *ret);

#endif
