/* canon_number.h - the text of numbers in canonical JSON (canon.h). Pure. */
#ifndef SKEIN_PROTO_CANON_NUMBER_H
#define SKEIN_PROTO_CANON_NUMBER_H

#include <stdint.h>

#include "proto/base/util.h"

/* Snapshots are mostly numbers: not by way of printf. */
static inline void canon_add_integer(int64_t value, struct buf *out)
{
    char digits[24], *at = digits + sizeof digits;
    uint64_t u = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    do
        *--at = (char)('0' + u % 10);
    while ((u /= 10) > 0);
    if (value < 0)
        *--at = '-';
    buf_add(out, at, (size_t)(digits + sizeof digits - at));
}

/* Appends a value given in thousandths as a decimal number, without trailing zeros. */
static inline void canon_add_milli(int64_t m, struct buf *out)
{
    uint64_t u = m < 0 ? 0 - (uint64_t)m : (uint64_t)m;
    if (m < 0)
        buf_add(out, "-", 1);
    canon_add_integer((int64_t)(u / 1000), out);
    unsigned frac = (unsigned)(u % 1000);
    const char text[] = {'.', (char)('0' + frac / 100), (char)('0' + frac / 10 % 10),
                         (char)('0' + frac % 10)};
    size_t len = sizeof text;
    while (text[len - 1] == '0')
        len--;
    if (frac != 0)
        buf_add(out, text, len);
}

#endif
