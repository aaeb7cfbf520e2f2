#include "agent/ctl/setup/issuer_setting.h"

#include <regex.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* The offset after the first match; 0: there is none. */
static size_t after(const char *text, const char *pattern)
{
    regex_t regex;
    regmatch_t match;
    REQUIRE(regcomp(&regex, pattern, REG_EXTENDED | REG_NEWLINE) == 0);
    bool found = regexec(&regex, text, 1, &match, 0) == 0;
    regfree(&regex);
    return found ? (size_t)match.rm_eo : 0;
}

/* The length of the quoted string at the start of text if it is one of these; otherwise 0. */
static size_t quoted_length(const char *text, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n && text[0] == '"'; i++) {
        size_t len = strlen(words[i]);
        if (strncmp(text + 1, words[i], len) == 0 && text[len + 1] == '"')
            return len + 2;
    }
    return 0;
}

/* The length of a setting "listen" at the start of text if its address is retired; otherwise 0. */
static size_t retired_listen_length(const char *text, const char *const *retired, size_t n)
{
    if (!starts_with(text, "listen"))
        return 0;
    size_t key = strlen("listen");
    key += strspn(text + key, " \t=:");
    size_t value = quoted_length(text + key, retired, n);
    return value > 0 ? key + value + strspn(text + key + value, " \t;,") : 0;
}

char *issuer_setting_update(const char *conf, const char *const *retired, size_t n_retired,
                            const char *from, const char *listen)
{
    size_t start = after(conf, "^[ \t]*issuer[[:space:]]*[=:][[:space:]]*[{]");
    if (start == 0)
        return listen == NULL ? xstrdup(conf)
                              : xasprintf("%s\nissuer = { listen = \"%s\"; from = [ \"%s\" ]; };\n",
                                          conf, listen, from);
    size_t end = start + strcspn(conf + start, "}");
    _cleanup_(freep) char *group = xasprintf("%.*s", (int)(end - start), conf + start);
    struct buf text = {0};
    buf_add(&text, conf, start);
    if (listen != NULL && after(group, "^[^#/]*listen[ \t]*[=:]") == 0)
        buf_addf(&text, " listen = \"%s\";", listen);
    for (const char *p = group; *p != '\0';) {
        if (listen == NULL)
            p += retired_listen_length(p, retired, n_retired);
        if (*p == '\0')
            break;
        size_t len = quoted_length(p, retired, n_retired);
        if (len > 0)
            buf_addf(&text, "\"%s\"", from);
        else
            buf_add(&text, p, 1);
        p += MAX(len, (size_t)1);
    }
    buf_adds(&text, conf + end);
    return buf_take(&text);
}
