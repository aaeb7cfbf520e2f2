#include "agent/io/managers/kubevirt/object.h"

#include "proto/base/texts.h"

#define NAME_LENGTH_MAX 253

const char *kube_label(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(json_at(object, "metadata.labels"), key));
}

json_t *kube_condition(const json_t *object, const char *type)
{
    return json_find_object_by_string(json_at(object, "status.conditions"), "type", type);
}

bool kube_is_name(const char *text)
{
    return consists_of(text, "abcdefghijklmnopqrstuvwxyz" DIGITS ".-", NAME_LENGTH_MAX) &&
           text[0] != '.';
}

/* What a suffix multiplies by: powers of ten and of 1024. */
static bool read_suffix(const char *text, long *ret_tens, long *ret_kibis)
{
    static const char decimal[] = "num kMGTPE", binary[] = "KMGTPE";
    char *end;
    if (text[0] == '\0')
        return true;
    if (text[0] != ' ' && text[1] == '\0' && strchr(decimal, text[0]) != NULL) {
        *ret_tens = 3 * (strchr(decimal, text[0]) - decimal - 3);
        return true;
    }
    if (strcmp(text + 1, "i") == 0 && strchr(binary, text[0]) != NULL) {
        *ret_kibis = strchr(binary, text[0]) - binary + 1;
        return true;
    }
    if ((text[0] != 'e' && text[0] != 'E') || strspn(text + 1, "+-" DIGITS) == 0)
        return false;
    long tens = strtol(text + 1, &end, 10);
    *ret_tens = MAX(MIN(tens, 100L), -100L);
    return *end == '\0';
}

milli kube_quantity_parse(const char *text)
{
    long tens = 0, kibis = 0;
    text += text[0] == '+';
    size_t whole = strspn(text, DIGITS), point = text[whole] == '.';
    size_t fraction = strspn(text + whole + point, DIGITS), length = whole + point + fraction;
    if (whole + fraction == 0 || !read_suffix(text + length, &tens, &kibis))
        return QUANTITY_UNKNOWN;
    unsigned __int128 value = 0; /* 64 bits of digits, and 60 of the suffix */
    tens += 3 - (long)fraction;
    for (size_t i = 0; i < length; i++) {
        if (text[i] != '.' && value > UINT64_MAX / 10)
            tens++;
        else if (text[i] != '.')
            value = value * 10 + (unsigned)(text[i] - '0');
    }
    value <<= 10 * kibis;
    for (; tens < 0 && value > 1; tens++)
        value = (value + 9) / 10;
    for (; tens > 0 && value <= INT64_MAX; tens--)
        value *= 10;
    return value > INT64_MAX ? INT64_MAX : (milli)value;
}

milli kube_quantity(const json_t *value)
{
    if (json_is_integer(value) && json_integer_value(value) >= 0)
        return sat_mul(json_integer_value(value), 1000);
    return json_is_string(value) ? kube_quantity_parse(json_string_value(value)) : QUANTITY_UNKNOWN;
}
