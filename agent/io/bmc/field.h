/* field.h - prints one field of skein-bmc's output. */
#ifndef SKEIN_AGENT_IO_BMC_FIELD_H
#define SKEIN_AGENT_IO_BMC_FIELD_H

#include <stdio.h>

/* A BMC's text must not start a new field or line. */
static inline void print_text(FILE *out, const char *text)
{
    fputc('\t', out);
    for (; *text != '\0'; text++)
        fputc(*text >= ' ' && *text <= '~' ? *text : '?', out);
}

#endif
