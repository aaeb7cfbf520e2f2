#include "proto/refusals.h"

#include "proto/base/texts.h"

static const struct refusal_info table[] = {

#define X(name, of, lasts, by, text, remedy) {#name, text, remedy, of, lasts, by},
    REFUSALS(X)
#undef X
};

static const struct {
    const char *name;
    enum fit_code now;
} former[] = {

#define X(name, now) {#name, FIT_##now},
    REFUSALS_FORMER(X)
#undef X
};

const struct refusal_info *refusal_get(enum fit_code code)
{
    REQUIRE(code >= 0 && code < FIT_COUNT);
    return &table[code];
}

const char *fit_code_name(enum fit_code code)
{
    return refusal_get(code)->name;
}

enum fit_code fit_code_from_name(const char *name)
{
    for (size_t i = 0; i < sizeof former / sizeof *former; i++)
        if (strcmp(former[i].name, name) == 0)
            return former[i].now;
    return (enum fit_code)FIND_INDEX_BY_TEXT(table, FIT_COUNT, name, name);
}

const char *refusal_former(enum fit_code code)
{
    for (size_t i = 0; i < sizeof former / sizeof *former; i++)
        if (former[i].now == code)
            return former[i].name;
    return NULL;
}

bool refusal_is_final(const char *name)
{
    enum fit_code code = fit_code_from_name(name);
    return code != FIT_COUNT && table[code].lasts == FINAL;
}
