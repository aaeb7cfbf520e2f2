/* plain.h - requests that mean one thing, whoever reads them. */
#ifndef SKEIN_AGENT_IO_HTTP_PLAIN_H
#define SKEIN_AGENT_IO_HTTP_PLAIN_H

#include <microhttpd.h>
#include <stdbool.h>
#include <stddef.h>

/* Do its headers say where it ends, and for whom it is, once? What one reader takes for its body
 * would be the next request to another (RFC 9112, 6.3). */
bool http_is_clear(struct MHD_Connection *connection, const char *version);

/* For MHD_OPTION_UNESCAPE_CALLBACK: a NUL would end the text before its end, so that it becomes
 * what is no letter of ours. */
size_t http_unescape(void *arg, struct MHD_Connection *connection, char *text);

#endif
