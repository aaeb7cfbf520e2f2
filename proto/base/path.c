#include "proto/base/path.h"

#include <stddef.h>

char *path_simplify(char *path)
{
    if (path == NULL)
        return NULL;
    char *to = path;
    for (const char *from = path; *from != '\0'; from++) {
        if (from[0] == '/' && from[1] == '/')
            continue;
        if (from[0] == '/' && from[1] == '.' && from[2] == '/') {
            from++;
            continue;
        }
        *to++ = *from;
    }
    *to = '\0';
    return path;
}
