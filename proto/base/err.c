#include "proto/base/err.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/tidy.h"
#include "proto/base/util.h"

/* One line of UTF-8, whatever the parts were (a hypervisor's message, a name that was cut): it will
 * travel in messages and JSON, whose readers refuse anything else. */
static void make_line(char *msg)
{
    unsigned char *s = (unsigned char *)msg;
    for (size_t i = 0, n; s[i] != '\0'; i += n) {
        n = utf8_length(s + i, SIZE_MAX);
        if (n == 0)
            s[i] = '?';
        else if (s[i] < 0x20 || s[i] == 0x7f)
            s[i] = ' ';
        n = n == 0 ? 1 : n;
    }
}

int err_setv(struct err *err, enum err_code code, const char *fmt, va_list ap)
{
    REQUIRE(code > ERR_OK && code < ERR_COUNT);
    if (err != NULL) {
        char buf[ERR_MSG_MAX]; /* the arguments may point into err->msg */
        vsnprintf(buf, sizeof buf, fmt, ap);
        make_line(buf);
        memcpy(err->msg, buf, sizeof buf);
        err->code = code;
        err->cause[0] = '\0';
    }
    return -(int)code;
}

int err_set(struct err *err, enum err_code code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    int rv = err_setv(err, code, fmt, ap);
    va_end(ap);
    return rv;
}

int err_set_cause(struct err *err, enum err_code code, const char *cause, const char *fmt, ...)
{
    char kept[ERR_CAUSE_MAX] = ""; /* cause may point into err */
    if (strlen(cause) < sizeof kept)
        memcpy(kept, cause, strlen(cause));
    va_list ap;
    va_start(ap, fmt);
    int rv = err_setv(err, code, fmt, ap);
    va_end(ap);
    if (err != NULL)
        memcpy(err->cause, kept, sizeof kept);
    return rv;
}

int err_wrap(struct err *err, const char *fmt, ...)
{
    if (err == NULL)
        return -ERR_INTERNAL;
    char buf[ERR_MSG_MAX];
    va_list ap;
    va_start(ap, fmt);
    int n = vsnprintf(buf, sizeof buf, fmt, ap);
    va_end(ap);
    if (n >= 0 && (size_t)n < sizeof buf)
        snprintf(buf + n, sizeof buf - (size_t)n, ": %s", err->msg);
    make_line(buf);
    memcpy(err->msg, buf, sizeof buf);
    return -(int)err->code;
}

static const char *const names[] = {
#define X(name, meaning) #name,
    ERR_CODES(X)
#undef X
};

const char *err_name(enum err_code code)
{
    return code < ERR_COUNT ? names[code] : "UNKNOWN";
}

enum err_code err_from_name(const char *name)
{
    for (unsigned i = 0; i < ERR_COUNT; i++)
        if (strcmp(names[i], name) == 0)
            return (enum err_code)i;
    return ERR_UNKNOWN;
}

void err_require_failed(const char *cond, const char *file, int line)
{
    fprintf(stderr, "skein: %s:%d: invariant does not hold: %s\n", file, line, cond);
    fflush(stderr);
    abort();
}
