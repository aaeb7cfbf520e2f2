#include "agent/io/http/plain.h"

#include <string.h>
#include <strings.h>

#include "proto/base/util.h"

/* Headers that say where a request ends, and for whom it is. */
struct framing {
    unsigned lengths, encodings, hosts;
    bool unknown; /* an encoding that the server does not undo */
    bool spaced;  /* "Transfer-Encoding :", which MHD takes for a header of another name */
};

static enum MHD_Result see_header(void *arg, enum MHD_ValueKind kind _unused_, const char *key,
                                  const char *value)
{
    struct framing *f = arg;
    f->spaced = f->spaced || strpbrk(key, " \t") != NULL;
    f->lengths += strcasecmp(key, MHD_HTTP_HEADER_CONTENT_LENGTH) == 0;
    f->hosts += strcasecmp(key, MHD_HTTP_HEADER_HOST) == 0;
    if (strcasecmp(key, MHD_HTTP_HEADER_TRANSFER_ENCODING) != 0)
        return MHD_YES;
    f->encodings++;
    f->unknown = f->unknown || value == NULL || strcasecmp(value, "chunked") != 0;
    return MHD_YES;
}

bool http_is_clear(struct MHD_Connection *connection, const char *version)
{
    struct framing f = {.lengths = 0};
    MHD_get_connection_values(connection, MHD_HEADER_KIND, see_header, &f);
    bool names_host = f.hosts == 1 || (f.hosts == 0 && strcmp(version, "HTTP/1.0") == 0);
    return f.lengths + f.encodings <= 1 && names_host && !f.unknown && !f.spaced;
}

size_t http_unescape(void *arg _unused_, struct MHD_Connection *connection _unused_, char *text)
{
    size_t len = MHD_http_unescape(text);
    for (size_t i = 0; i < len; i++)
        if (text[i] == '\0')
            text[i] = '\x01';
    return len;
}
