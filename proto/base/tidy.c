#include "proto/base/tidy.h"

#include <stdint.h>
#include <unistr.h>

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

#define UTF8_BYTES_MAX 4

/* Decodes a character of UTF-8. An invalid byte counts as one character, with its own value. */
static uint32_t character_at(const unsigned char *s, size_t *ret_len)
{
    *ret_len = 1;
    if (s[0] < 0x80)
        return s[0];
    ucs4_t c;
    int len = u8_mbtoucr(&c, s, strnlen((const char *)s, UTF8_BYTES_MAX - 1) + 1);
    if (len < 0)
        return s[0];
    *ret_len = (size_t)len;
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
    return len == 1 && (c < 0x20 || c >= 0x7f);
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
    ucs4_t c;
    int n = u8_mbtoucr(&c, s, len);
    return n > 0 ? (size_t)n : 0;
}
