#include "proto/base/console_password.h"

#include <sys/random.h>

#include "proto/base/util.h"

char *console_password_add(const char *definition)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    static const char element[] = "<graphics ";
    uint8_t random[8]; /* VNC uses at most eight characters */
    struct buf b = {0};
    if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random)
        return NULL;
    for (const char *at; (at = strstr(definition, element)) != NULL; definition = at) {
        at += strlen(element);
        buf_addf(&b, "%.*spasswd='", (int)(at - definition), definition);
        for (size_t i = 0; i < sizeof random; i++)
            buf_addf(&b, "%c", letters[random[i] % (sizeof letters - 1)]);
        buf_adds(&b, "' ");
    }
    buf_adds(&b, definition);
    return buf_take(&b);
}
