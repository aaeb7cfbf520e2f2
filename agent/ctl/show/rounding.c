#include "agent/ctl/show/rounding.h"

#include <stdarg.h>
#include <stdlib.h>

#include "agent/ctl/show/local_time.h"
#include "proto/base/err.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define DIGITS "0123456789"
#define TIME_SECONDS_LEN 19 /* of "2026-12-26T10:48:40" */
#define WHOLE_DIGITS_MAX 9

static bool is_time_with_fraction(const char *word, size_t len)
{
    if (len != TIME_SECONDS_LEN + strlen(".405Z"))
        return false;
    return strspn(word, DIGITS "-T:") == TIME_SECONDS_LEN && word[TIME_SECONDS_LEN] == '.' &&
           word[len - 1] == 'Z';
}

/* Returns the number of digits before the point if the word is a decimal fraction, or else 0. */
static size_t count_whole_digits(const char *word, size_t len)
{
    size_t whole = strspn(word, DIGITS);
    if (whole > WHOLE_DIGITS_MAX || word[whole] != '.')
        return 0;
    size_t fraction = strspn(word + whole + 1, DIGITS);
    return fraction > 0 && whole + 1 + fraction == len ? whole : 0;
}

char *rounding_apply_to_text(const char *text)
{
    struct buf out = {0};
    for (const char *word = text; word[0] != '\0';) {
        size_t len = MAX(strcspn(word, " (),;\n"), (size_t)1),
               whole = count_whole_digits(word, len);
        if (is_time_with_fraction(word, len))
            buf_addf(&out, "%.*sZ", TIME_SECONDS_LEN, word);
        else if (whole > 1 && starts_with(word + len, " °C")) /* a small difference stays */
            buf_addf(&out, "%ld", strtol(word, NULL, 10) + (word[whole + 1] >= '5'));
        else if (whole > 0 && ends_with(or_empty(out.data), "limit ") && len == whole + 2)
            buf_addf(&out, "%.*s", (int)(word[whole + 1] == '0' ? whole : len), word);
        else
            buf_addf(&out, "%.*s", (int)len, word);
        word += len;
    }
    return buf_take(&out);
}

void rounding_print(FILE *to, bool exact, const char *fmt, ...)
{
    _cleanup_(freep) char *text = NULL;
    va_list args;
    va_start(args, fmt);
    int len = vasprintf(&text, fmt, args);
    va_end(args);
    REQUIRE(len >= 0);
    _cleanup_(freep) char *rounded = exact ? NULL : rounding_apply_to_text(text);
    local_time_printf(to, "%s", exact ? text : rounded);
}
