#include "agent/core/base/health.h"

#include "proto/base/texts.h"

static const struct health_check checks[] = {

#define X(name, severity, headline, remedy) {"SKEIN_" #name, severity, headline, remedy},
    HEALTH_CHECKS(X)
#undef X
};

const struct health_check *health_check(enum check check)
{
    return &checks[check];
}

const struct health_check *health_named(const char *code)
{
    return FIND_BY_TEXT(checks, ARRAY_SIZE(checks), code, code);
}

/* People paste remedies into shells, and others choose the names of VMs. */
static bool is_one_word(const char *text)
{
    return consists_of(text, LETTERS DIGITS "-._", SIZE_MAX) && text[0] != '-';
}

json_t *health_finding_of(const struct health_check *check, const char *about, json_t *message)
{
    _cleanup_(buf_done) struct buf remedy = {0};
    for (const char *c = check->remedy; *c != '\0'; c++)
        if (*c == '@')
            buf_adds(&remedy, is_one_word(about) ? about : "NAME");
        else
            buf_add(&remedy, c, 1);
    return json_pack("{s:s, s:s, s:s, s:o, s:s}", "code", check->code, "severity", check->severity,
                     "about", about, "message", message, "remedy", remedy.data);
}

json_t *health_finding(enum check check, const char *about, json_t *message)
{
    return health_finding_of(health_check(check), about, message);
}

void health_set_extent(json_t *findings, size_t extent)
{
    json_t *last = json_array_get(findings, json_array_size(findings) - 1);
    json_object_set_new(last, "extent", json_integer((json_int_t)extent));
}
