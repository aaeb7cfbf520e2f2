#include "proto/base/shell.h"

#include <stdarg.h>
#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "+,-./:=@_"
/* A longer VM name is replaced by its UUID, so that a command with two names fits in 256 bytes. */
#define QUOTED_NAME_MAX 64

static void add_word(struct buf *line, const char *word, size_t len)
{
    if (len > 0 && strspn(word, PLAIN) >= len) {
        buf_add(line, word, len);
        return;
    }
    buf_adds(line, "'");
    for (size_t i = 0; i < len; i++) {
        if (word[i] == '\'')
            buf_adds(line, "'\\''");
        else
            buf_add(line, word + i, 1);
    }
    buf_adds(line, "'");
}

/* Formats one integer. spec points just after the "%". Returns the rest of the format. */
static const char *add_integer(struct buf *line, const char *spec, va_list *args)
{
    size_t n = strspn(spec, "lz");
    bool is_signed = spec[n] == 'd';
    long long value;
    REQUIRE(is_signed || spec[n] == 'u');
    /* NOLINTBEGIN(bugprone-branch-clone): the types differ */
    if (n == 0 && !is_signed)
        value = va_arg(*args, unsigned);
    else if (n == 0)
        value = va_arg(*args, int);
    else if (spec[0] == 'z')
        value = va_arg(*args, ssize_t);
    else if (n == 1)
        value = va_arg(*args, long);
    else
        value = va_arg(*args, long long);
    /* NOLINTEND(bugprone-branch-clone) */
    if (is_signed)
        buf_addf(line, "%lld", value);
    else
        buf_addf(line, "%llu", (unsigned long long)value);
    return spec + n + 1;
}

/* Formats one argument. spec points just after the "%". Returns the rest of the format. */
static const char *add_conversion(struct buf *line, const char *spec, va_list *args)
{
    size_t max = SIZE_MAX;
    if (*spec == '%') {
        buf_adds(line, "%");
        return spec + 1;
    }
    if (*spec == '.') {
        max = strtoul(spec + 1, NULL, 10);
        spec += 1 + strspn(spec + 1, DIGITS);
    }
    if (*spec != 's')
        return add_integer(line, spec, args);
    const char *word = va_arg(*args, const char *);
    if (word == NULL)
        word = "";
    add_word(line, word, max == SIZE_MAX ? strlen(word) : strnlen(word, max));
    return spec + 1;
}

static void add_formatted(struct buf *line, const char *format, va_list *args)
{
    for (;;) {
        size_t literal = strcspn(format, "%");
        buf_add(line, format, literal);
        if (format[literal] == '\0')
            return;
        format = add_conversion(line, format + literal + 1, args);
    }
}

void shell_append_quoted_printf(struct buf *line, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add_formatted(line, format, &args);
    va_end(args);
}

struct shell_line shell_format_command(const char *format, ...)
{
    _cleanup_(buf_done) struct buf line = {0};
    struct shell_line result = {"(the command is too long to show)"};
    va_list args;
    va_start(args, format);
    add_formatted(&line, format, &args);
    va_end(args);
    if (line.len < sizeof result.text)
        memcpy(result.text, line.data, line.len + 1);
    return result;
}

static bool is_usable_name(const char *name)
{
    _cleanup_(freep) char *shown = text_escape(name);
    _cleanup_(buf_done) struct buf quoted = {0};
    add_word(&quoted, name, strlen(name));
    /* A name that another host has escaped or sanitised contains "\u" or "?". */
    bool is_altered =
        strcmp(shown, name) != 0 || strstr(name, "\\u") != NULL || strchr(name, '?') != NULL;
    return name[0] != '-' && name[strspn(name, DIGITS)] != '\0' && !is_altered &&
           quoted.len <= QUOTED_NAME_MAX;
}

const char *shell_choose_vm_name_or_uuid(const char *name, const char *uuid)
{
    if (name == NULL || (uuid != NULL && uuid[0] != '\0' && !is_usable_name(name)))
        return uuid;
    return name;
}
