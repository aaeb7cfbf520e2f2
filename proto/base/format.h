/* format.h - formats the variable arguments of a printf-style function into a buffer. Pure. */
#ifndef SKEIN_PROTO_BASE_FORMAT_H
#define SKEIN_PROTO_BASE_FORMAT_H

#include <stdarg.h>
#include <stdio.h>

/* Formats the variable arguments of the calling function into the buffer, as snprintf() does.
 * fmt must be the last named parameter of that function. */
#define FORMAT_ARGS(buffer, size, fmt)                                                             \
    do {                                                                                           \
        va_list args_;                                                                             \
        va_start(args_, fmt);                                                                      \
        vsnprintf(buffer, size, fmt, args_);                                                       \
        va_end(args_);                                                                             \
    } while (0)

#endif
