/* field.h - prints one field of skein-bmc's output. */
#ifndef SKEIN_AGENT_IO_BMC_FIELD_H
#define SKEIN_AGENT_IO_BMC_FIELD_H

#include <stdio.h>

/* A BMC's text must not start a new field or line. */
static inline void print_text(const char *text)
{
    putchar('\t');
    for (; *text != '\0'; text++)
        putchar(*text >= ' ' && *text <= '~' ? *text : '?');
}

#endif
