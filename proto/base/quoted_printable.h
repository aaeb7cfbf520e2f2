/* quoted_printable.h - the transfer encoding of mail bodies (RFC 2045, section 6.7). Pure. */
#ifndef SKEIN_PROTO_BASE_QUOTED_PRINTABLE_H
#define SKEIN_PROTO_BASE_QUOTED_PRINTABLE_H

/* Returns the encoded text, which the caller frees. Its lines end with `newline`. */
char *quoted_printable_encode(const char *text, const char *newline);

#endif
