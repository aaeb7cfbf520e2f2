#include "proto/base/remedy.h"

#include <string.h>

#include "proto/base/util.h"

char *remedy_find_command(const char *remedy)
{
    /* In parentheses, match only these commands, as other commands may lack their arguments. */
    static const char *const starts[] = {"(skein rule set ", "(skein config set ", "(skein vm tag ",
                                         "run skein policy auto ", ": skein "};
    const char *command = NULL;
    for (size_t i = 0; command == NULL && i < ARRAY_SIZE(starts); i++)
        command = strstr(remedy, starts[i]);
    if (command == NULL || strstr(command, "skein why") != NULL)
        return NULL;
    command = strstr(command, "skein ");
    return xasprintf("%.*s", (int)strcspn(command, ");,"), command);
}
