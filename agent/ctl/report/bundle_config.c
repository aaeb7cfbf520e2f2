#include "agent/ctl/report/bundle_config.h"

#include "proto/base/texts.h"

#define PUNCTUATION " \t\r\n=:;,{}[]()"
#define PLAIN LETTERS DIGITS "._-/:*[]"

static bool takes_secrets(const char *key)
{
    static const char *const parts[] = {"pass",  "secret", "token", "key",  "community", "command",
                                        "proxy", "export", "url",   "auth", "hook"};
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
        if (strcasestr(key, parts[i]) != NULL)
            return true;
    return strcmp(key, "to") == 0 || ends_with(key, ".to");
}

static size_t comment_length(const char *text)
{
    if (text[0] == '#' || starts_with(text, "//"))
        return strcspn(text, "\n");
    if (!starts_with(text, "/*"))
        return 0;
    const char *end = strstr(text + 2, "*/");
    return end != NULL ? (size_t)(end + 2 - text) : strlen(text);
}

/* Returns the length of a string's content. text follows the opening quotation mark. */
static size_t string_length(const char *text)
{
    size_t len = 0;
    while (text[len] != '\0' && text[len] != '"')
        len += text[len] == '\\' && text[len + 1] != '\0' ? 2 : 1;
    return len;
}

/* After one hidden value, the rest of the setting is hidden too, because strings can be joined. */
static void add_value(struct buf *out, const char *text, size_t len, bool *hides)
{
    *hides = *hides || strspn(text, PLAIN) < len || memmem(text, len, "//", 2) != NULL;
    if (*hides)
        buf_adds(out, "(hidden)");
    else
        buf_add(out, text, len);
}

char *bundle_redact_config(const char *text)
{
    struct buf out = {0};
    bool hides = false;
    for (size_t len; *text != '\0'; text += len) {
        if ((len = comment_length(text)) > 0)
            continue;
        if ((len = strspn(text, PUNCTUATION)) > 0) {
            buf_add(&out, text, len);
        } else if (*text == '"') {
            len = string_length(++text);
            buf_adds(&out, "\"");
            add_value(&out, text, len, &hides);
            buf_adds(&out, "\"");
            len += text[len] == '"';
        } else {
            len = strcspn(text, PUNCTUATION "\"#");
            _cleanup_(freep) char *word = xasprintf("%.*s", (int)len, text);
            bool is_key = strspn(text + len + strspn(text + len, " \t\r\n"), "=:") > 0;
            hides = hides && !is_key;
            add_value(&out, word, len, &hides);
            hides = hides || (is_key && takes_secrets(word));
        }
    }
    return buf_take(&out);
}
