#include "proto/base/quoted_printable.h"

#include "proto/base/util.h"

#define COLUMNS_MAX 75 /* a line has at most 76 with the "=" of a soft line break */

static bool is_literal(const unsigned char *c)
{
    if (*c == ' ') /* mail servers may remove spaces at the end of a line */
        return c[1] >= ' ';
    return *c > ' ' && *c < 0x7f && *c != '=';
}

char *quoted_printable_encode(const char *text, const char *newline)
{
    struct buf out = {0};
    size_t column = 0;
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        if (*c == '\r' && c[1] == '\n')
            continue;
        if (*c == '\n') {
            buf_adds(&out, newline);
            column = 0;
            continue;
        }
        size_t width = is_literal(c) ? 1 : strlen("=XX");
        if (column + width > COLUMNS_MAX) {
            buf_addf(&out, "=%s", newline);
            column = 0;
        }
        if (is_literal(c))
            buf_add(&out, c, 1);
        else
            buf_addf(&out, "=%02X", *c);
        column += width;
    }
    return buf_take(&out);
}
