/* tidy.h - other people's text, made safe to show. */
#ifndef SKEIN_PROTO_BASE_TIDY_H
#define SKEIN_PROTO_BASE_TIDY_H

#include <stdbool.h>
#include <stddef.h>

/* In place: each character that a terminal obeys or does not show becomes a question mark. True:
 * there was one. */
bool text_tidy(char *text);
/* A copy in which each such character is written as in JSON: \u0009, \u200e. To be freed. */
char *text_escape(const char *text);
/* The same, but line breaks stay. A JSON document keeps its value. */
char *text_escape_lines(const char *text);
/* A name or reason as messages between agents can carry it: only ASCII control characters and
 * bytes that are not UTF-8 are escaped, and it is cut to max bytes. To be freed. */
char *text_label(const char *text, size_t max);
/* In place: removes white space at both ends, no-break spaces included. Returns text. */
char *text_trim(char *text);
/* In place, to at most max bytes, between two characters. True: it was longer. */
bool text_cut(char *text, size_t max);
/* Returns the length of the valid UTF-8 sequence (RFC 3629) at s, or 0 if it is invalid. Reads at
 * most len bytes, and stops at a NUL. */
size_t utf8_length(const unsigned char *s, size_t len);

#endif
