#include "agent/ctl/common/rename.h"

#include <ctype.h>
#include <stdio.h>

#include "proto/base/texts.h"

#define PROGRAM "skein "

static struct {
    const char *declared, *typed; /* NULL: the command runs under its declared name */
} current;

int alias_run_command_as_typed(const char *declared, const char *typed,
                               int (*run)(int argc, char **argv), int argc, char **argv)
{
    current.declared = declared;
    current.typed = typed;
    int rc = run(argc, argv);
    current.declared = current.typed = NULL;
    return rc;
}

/* Returns the length of the declared command name if the text starts with it, or else 0. */
static size_t match(const char *text)
{
    size_t n = current.declared != NULL ? strlen(current.declared) : 0;
    if (n == 0 || strncmp(text, current.declared, n) != 0 || isalpha((unsigned char)text[n]))
        return 0;
    return n;
}

/* The examples of these commands cover several kinds of object, so they are not rewritten. */
static const char *const general_commands[] = {"why", "history", "doctor", NULL};

char *alias_use_typed_name_in_text(const char *text)
{
    struct buf out = {0};
    bool is_general = current.typed != NULL && strchr(current.typed, ' ') != NULL &&
                      texts_contain(general_commands, current.declared);
    const char *end = is_general ? strstr(text, "\nExamples:\n") : NULL;
    for (const char *at; (at = strstr(text, PROGRAM)) != NULL && (end == NULL || at < end);) {
        at += strlen(PROGRAM);
        size_t n = match(at);
        buf_addf(&out, "%.*s%s", (int)(at - text), text, n > 0 ? current.typed : "");
        text = at + n;
    }
    buf_adds(&out, text);
    return buf_take(&out);
}

const char *alias_get_typed_command_name(const char *name)
{
    static char renamed[64];
    size_t n = match(name);
    if (n == 0)
        return name;
    snprintf(renamed, sizeof renamed, "%s%s", current.typed, name + n);
    return renamed;
}
