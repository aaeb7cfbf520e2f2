#include "agent/core/api/peer_query.h"

#include "agent/core/api/api.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define HEX_SUFFIX "_hex"

char *peer_query_write(const char *encoded)
{
    struct buf out = {0};
    _cleanup_(freep) char *copy = xstrdup(encoded);
    for (char *rest = copy; rest != NULL;) {
        char *value = strsep(&rest, "&");
        const char *separator = rest != NULL ? "&" : "";
        if (strchr(or_empty(strchr(value, '=')), '%') == NULL) {
            buf_addf(&out, "%s%s", value, separator);
            continue;
        }
        const char *key = strsep(&value, "=");
        _cleanup_(freep) char *text = url_decode(value, strlen(value));
        _cleanup_(freep) char *hex = xcalloc(2 * strlen(text) + 1, 1);
        hex_encode(text, strlen(text), hex);
        buf_addf(&out, "%s" HEX_SUFFIX "=%s%s", key, hex, separator);
    }
    return buf_take(&out);
}

char *peer_query_read(const Skein__ApiCall *call)
{
    if (call->encoded_query != NULL)
        return xstrdup(call->encoded_query);

    struct buf out = {0};
    _cleanup_(freep) char *copy = xstrdup(or_empty(call->query));
    for (char *rest = copy; rest != NULL;) {
        char *value = strsep(&rest, "&");
        const char *key = strsep(&value, "=");
        if (value == NULL) {
            buf_adds(&out, key);
        } else if (ends_with(key, HEX_SUFFIX)) {
            buf_addf(&out, "%.*s=", (int)(strlen(key) - strlen(HEX_SUFFIX)), key);
            for (; value[0] != '\0' && value[1] != '\0'; value += 2) {
                const char escape[] = {'%', value[0], value[1]};
                _cleanup_(freep) char *byte = url_decode(escape, sizeof escape);
                buf_add_url_encoded(&out, byte, API_QUERY_LITERALS);
            }
        } else {
            buf_addf(&out, "%s=", key);
            buf_add_url_encoded(&out, value, API_QUERY_LITERALS);
        }
        if (rest != NULL)
            buf_adds(&out, "&");
    }
    return buf_take(&out);
}
