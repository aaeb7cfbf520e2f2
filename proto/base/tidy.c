#include "proto/base/tidy.h"

#include <stdint.h>

#include "proto/base/util.h"

/* Characters that a terminal obeys, or does not show: with them one name looks like another. */
static const struct {
    uint32_t first, last;
} hidden[] = {
    {0x01, 0x1f},     {0x7f, 0x9f},     {0xad, 0xad},     {0x034f, 0x034f},
    {0x061c, 0x061c}, {0x115f, 0x1160}, {0x17b4, 0x17b5}, {0x180e, 0x180e},
    {0x200b, 0x200f}, {0x2028, 0x202e}, {0x2060, 0x206f}, {0x3164, 0x3164},
    {0xfeff, 0xfeff}, {0xffa0, 0xffa0}, {0xfff9, 0xfffb}, {0xe0000, 0xe0fff},
};

/* A character of UTF-8, and how many bytes it has; what is none counts as one byte. */
static uint32_t character_at(const unsigned char *s, size_t *ret_len)
{
    size_t len = s[0] >= 0xf0 ? 4 : s[0] >= 0xe0 ? 3 : s[0] >= 0xc0 ? 2 : 1;
    uint32_t c = len == 1 ? s[0] : s[0] & (0x7fu >> len);
    *ret_len = 1;
    if (s[0] >= 0xf8)
        return s[0];
    for (size_t i = 1; i < len; i++) {
        if ((s[i] & 0xc0) != 0x80)
            return s[0];
        c = c << 6 | (s[i] & 0x3fu);
    }
    *ret_len = len;
    return c;
}

static bool is_hidden(uint32_t c)
{
    for (size_t i = 0; i < ARRAY_SIZE(hidden); i++)
        if (c >= hidden[i].first && c <= hidden[i].last)
            return true;
    return false;
}

bool text_tidy(char *text)
{
    char *to = text;
    bool found = false;
    for (const char *from = text; *from != '\0';) {
        size_t len;
        bool hides = is_hidden(character_at((const unsigned char *)from, &len));
        if (hides)
            *to++ = '?';
        for (size_t i = 0; i < len && !hides; i++)
            *to++ = from[i];
        from += len;
        found = found || hides;
    }
    *to = '\0';
    return found;
}

static char *escape(const char *text, bool (*must_escape)(uint32_t c, size_t len))
{
    struct buf out = {0};
    for (size_t len; *text != '\0'; text += len) {
        uint32_t c = character_at((const unsigned char *)text, &len);
        if (!must_escape(c, len))
            buf_add(&out, text, len);
        else if (c < 0x10000)
            buf_addf(&out, "\\u%04x", c);
        else /* a UTF-16 surrogate pair, as JSON requires */
            buf_addf(&out, "\\u%04x\\u%04x", 0xd800 + ((c - 0x10000) >> 10), 0xdc00 + (c & 0x3ff));
    }
    return buf_take(&out);
}

static bool breaks_messages(uint32_t c, size_t len)
{
    static const uint32_t least[] = {0, 0x20, 0x80, 0x800, 0x10000}; /* by length; RFC 3629 */
    return c < least[len] || (len == 1 && c >= 0x7f) || (c >= 0xd800 && c < 0xe000) || c > 0x10ffff;
}

static bool is_unfit_to_show(uint32_t c, size_t len)
{
    return is_hidden(c) || breaks_messages(c, len);
}

static bool is_unfit_in_lines(uint32_t c, size_t len)
{
    return c != '\n' && is_unfit_to_show(c, len);
}

char *text_escape(const char *text)
{
    return escape(text, is_unfit_to_show);
}

char *text_escape_lines(const char *text)
{
    return escape(text, is_unfit_in_lines);
}

char *text_label(const char *text, size_t max)
{
    char *label = escape(text, breaks_messages);
    text_cut(label, max);
    return label;
}

static bool is_space(uint32_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r') || c == 0xa0 || c == 0x202f || c == 0xfeff;
}

char *text_trim(char *text)
{
    const char *first = NULL, *end = text;
    size_t len;
    for (const char *at = text; *at != '\0'; at += len) {
        if (is_space(character_at((const unsigned char *)at, &len)))
            continue;
        first = first != NULL ? first : at;
        end = at + len;
    }
    len = first != NULL ? (size_t)(end - first) : 0;
    memmove(text, first != NULL ? first : text, len);
    text[len] = '\0';
    return text;
}

bool text_cut(char *text, size_t max)
{
    size_t len = strnlen(text, max);
    bool longer = text[len] != '\0';
    while (len > 0 && ((unsigned char)text[len] & 0xc0) == 0x80)
        len--;
    text[len] = '\0';
    return longer;
}

size_t utf8_length(const unsigned char *s, size_t len)
{
    if (s[0] < 0x80)
        return 1;
    size_t n = s[0] >= 0xf0 ? 4 : s[0] >= 0xe0 ? 3 : 2;
    if (s[0] < 0xc2 || s[0] > 0xf4 || n > len)
        return 0;
    for (size_t i = 1; i < n; i++)
        if ((s[i] & 0xc0) != 0x80)
            return 0;
    bool overlong = (s[0] == 0xe0 && s[1] < 0xa0) || (s[0] == 0xf0 && s[1] < 0x90);
    bool surrogate = s[0] == 0xed && s[1] >= 0xa0;
    bool beyond = s[0] == 0xf4 && s[1] >= 0x90;
    return overlong || surrogate || beyond ? 0 : n;
}
