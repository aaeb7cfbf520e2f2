/* Ends a search at every report of the undefined behaviour sanitizer, except for a null pointer
 * plus zero. Loops over empty arrays use that operation, and WG14 N3322 defines its result. GCC and
 * Clang 20 accept it, but earlier versions of Clang report it as a pointer overflow. The fuzzers
 * are therefore compiled to continue after a pointer overflow, and this hook makes the decision. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The ubsan_monitor.h of compiler-rt defines this interface. */
void __ubsan_on_report(void);
void __ubsan_get_current_report_data(const char **kind, const char **message, const char **file,
                                     unsigned *line, unsigned *column, char **address);

void __ubsan_on_report(void)
{
    const char *kind, *message, *file;
    unsigned line, column;
    char *address;
    __ubsan_get_current_report_data(&kind, &message, &file, &line, &column, &address);
    if (strcmp(kind, "nullptr-with-offset") == 0)
        return;
    fprintf(stderr, "%s:%u:%u: runtime error: %s\n", file, line, column, message);
    abort();
}
