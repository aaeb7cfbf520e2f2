#include "proto/base/window.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/base/time_of_day.h"
#include "proto/base/util.h"

#define DAY_MINUTES 1440
#define ZONE_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/_+-"

static const char *const day_names[] = {"monday", "tuesday",  "wednesday", "thursday",
                                        "friday", "saturday", "sunday"};

static int day_of(const char *text)
{
    for (int i = 0; i < 7; i++)
        if (strncasecmp(text, day_names[i], 3) == 0)
            return i;
    return -1;
}

/* "mon-fri,sun": *text is moved behind it. */
static int parse_days(const char **text, uint8_t *ret, struct err *err)
{
    const char *p = *text;
    *ret = 0;
    for (;;) {
        int first = day_of(p), last = first;
        if (first >= 0 && p[3] == '-')
            last = day_of(p += 4);
        if (first < 0 || last < 0)
            return err_set(
                err, ERR_INVALID,
                "window \"%.40s\": invalid day; expected mon, tue, wed, thu, fri, sat or sun",
                *text);
        for (int d = first;; d = (d + 1) % 7) { /* sat-mon passes the week's end */
            *ret = (uint8_t)(*ret | 1u << d);
            if (d == last)
                break;
        }
        p += 3;
        if (*p != ',')
            break;
        p++;
    }
    *text = p;
    return 0;
}

static bool parse_zone(const char *text, struct window *w)
{
    if (*text == '\0')
        return true;
    w->has_zone = true;
    if (*text++ != ' ')
        return false;
    if (zone_rule_parse_offset(text, &w->zone))
        return true;
    size_t name = strspn(text, ZONE_NAME_CHARACTERS);
    if (name == 0 || strncmp(text + name, " (", 2) != 0)
        return false;
    const char *end = zone_rule_parse(text + name + 2, &w->zone);
    return end != NULL && strcmp(end, ")") == 0;
}

/* Reads two characters as scanf's %2u does, which released versions use for signed windows. */
static bool parse_number(const char **text, unsigned max, unsigned *ret)
{
    const char *p = *text + strspn(*text, " \t\n\v\f\r");
    char digits[3] = "", *end;
    memcpy(digits, p, strnlen(p, 2));
    unsigned long value = strtoul(digits, &end, 10);
    *text = p + (end - digits);
    *ret = (unsigned)value;
    return end > digits && value <= max;
}

static bool parse_clock(const char **text, unsigned max_hours, unsigned *ret_minutes)
{
    unsigned hours, minutes;
    if (!parse_number(text, max_hours, &hours) || *(*text)++ != ':' ||
        !parse_number(text, 59, &minutes))
        return false;
    *ret_minutes = 60 * hours + minutes;
    return *ret_minutes <= DAY_MINUTES;
}

int window_parse(const char *text, struct window *ret, struct err *err)
{
    struct window w = {.days = 0x7f};
    const char *p = text;
    unsigned from, to;
    if (*p < '0' || *p > '9') {
        if (parse_days(&p, &w.days, err) < 0)
            return -(int)err->code;
        if (*p++ != ' ')
            return err_set(err, ERR_INVALID,
                           "window \"%.40s\": a time range such as 22:00-06:00 is missing", text);
    }
    if (!parse_clock(&p, 23, &from) || *p++ != '-' || !parse_clock(&p, 24, &to) ||
        !parse_zone(p, &w))
        return err_set(err, ERR_INVALID,
                       "window \"%.40s\": expected days and times such as mon-fri 22:00-06:00",
                       text);
    w.from = (uint16_t)from;
    w.to = (uint16_t)(to % DAY_MINUTES);
    *ret = w;
    return 0;
}

/* The length of a day's name or abbreviation at text, or 0. */
static size_t day_length(const char *text)
{
    size_t len = 0;
    int day = day_of(text);
    while (isalpha((unsigned char)text[len]))
        len++;
    return day >= 0 && strncasecmp(text, day_names[day], len) == 0 ? len : 0;
}

/* Appends the long form of a word, or the word itself. */
static void expand_word(const char *word, struct buf *out)
{
    static const char *const days[][2] = {{"weekdays", "mon-fri"},
                                          {"weekends", "sat-sun"},
                                          {"weekend", "sat-sun"},
                                          {"daily", "mon-sun"}};
    char first[3], second[3], sign[2], rest;
    for (size_t i = 0; i < ARRAY_SIZE(days); i++)
        if (strcasecmp(word, days[i][0]) == 0)
            word = days[i][1];
    const char *offset = strncasecmp(word, "UTC", 3) == 0 ? word + 3 : "";
    if (sscanf(word, "%2[0-9]-%2[0-9]%c", first, second, &rest) == 2)
        buf_addf(out, "%s:00-%s:00", first, second);
    else if (sscanf(offset, "%1[+-]%2[0-9]%c", sign, first, &rest) == 2)
        buf_addf(out, "%s%02ld:00", sign, strtol(first, NULL, 10));
    else if (sscanf(offset, "%1[+-]%2[0-9]:%2[0-9]%c", sign, first, second, &rest) == 3)
        buf_addf(out, "%s%02ld:%s", sign, strtol(first, NULL, 10), second);
    else
        buf_adds(out, word);
}

char *window_expand_shorthand(const char *text)
{
    _cleanup_(freep) char *clean = time_of_day_to_24h(text);
    struct buf out = {0};
    for (const char *p = clean; *p != '\0';) {
        size_t len = MAX(strcspn(p, " \t,;"), (size_t)1);
        _cleanup_(freep) char *word = xasprintf("%.*s", (int)len, p);
        expand_word(word, &out);
        p += len;
    }
    return buf_take(&out);
}

char *window_normalise(const char *text)
{
    static const char en_dash[] = "\xe2\x80\x93";
    _cleanup_(freep) char *clean = window_expand_shorthand(text);
    struct buf out = {0};
    buf_adds(&out, "");
    for (const char *p = clean; *p != '\0' && strcasecmp(p, " UTC") != 0;) {
        size_t day = day_length(p), blanks = strspn(p, " \t");
        bool after_word = out.len > 0 && isalnum((unsigned char)out.data[out.len - 1]);
        if (day > 0) {
            buf_add(&out, p, 3);
            p += day;
        } else if (blanks > 0) {
            p += blanks;
            if (after_word && isalnum((unsigned char)*p))
                buf_adds(&out, day_length(p) > 0 ? "," : " ");
        } else if (strncmp(p, en_dash, strlen(en_dash)) == 0) {
            buf_adds(&out, "-");
            p += strlen(en_dash);
        } else {
            buf_add(&out, p++, 1);
        }
    }
    return buf_take(&out);
}

/* A comma between two days, or within a zone's rule, does not end a window. */
size_t window_list_first_entry_length(const char *list)
{
    bool has_times = false, in_rule = false;
    size_t n = 0;
    for (; list[n] != '\0' && list[n] != ';'; n++) {
        has_times |= isdigit((unsigned char)list[n]) != 0;
        in_rule = list[n] == '(' || (in_rule && list[n] != ')');
        if (list[n] == ',' && has_times && !in_rule)
            break;
    }
    return n;
}

static bool is_open(const struct window *w, unsigned day, unsigned minute)
{
    bool today = (w->days >> day & 1) != 0, yesterday = (w->days >> (day + 6) % 7 & 1) != 0;
    if (w->from < w->to)
        return today && minute >= w->from && minute < w->to;
    return (today && minute >= w->from) || (yesterday && minute < w->to) ||
           (w->from == w->to && w->from == 0 && today);
}

bool window_open(const struct window *windows, size_t n, msec wall)
{
    for (size_t i = 0; i < n; i++) {
        int64_t minutes = (wall / 1000 + zone_rule_offset(&windows[i].zone, wall / 1000)) / 60;
        unsigned day = (unsigned)((minutes / DAY_MINUTES + 3) % 7); /* 1970 began on a Thursday */
        if (is_open(&windows[i], day, (unsigned)(minutes % DAY_MINUTES)))
            return true;
    }
    return n == 0;
}
