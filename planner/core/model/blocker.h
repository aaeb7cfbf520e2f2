/* blocker.h - the form of what stands in the way of a VM, wherever it would go: a text for people,
 * or "CODE: what; how to mend it", where {vm} stands for the VM's name. Pure, inline: agents write
 * them, planner and doctor read them. */
#ifndef SKEIN_PLANNER_CORE_MODEL_BLOCKER_H
#define SKEIN_PLANNER_CORE_MODEL_BLOCKER_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/shell.h"

struct blocker {
    char code[32]; /* "": the text has none */
    char said[256], remedy[256];
};

static inline void blocker_expand(const char *text, size_t len, const char *vm, char ret[256])
{
    const char *end = text + len;
    size_t n = 0;
    ret[0] = '\0';
    while (text < end && n < 255) {
        bool name = strncmp(text, "{vm}", 4) == 0;
        int k = name ? snprintf(ret + n, 256 - n, "%s", vm) : snprintf(ret + n, 2, "%c", *text);
        text += name ? 4 : 1;
        n += (size_t)k;
    }
}

/* Parses a VM's blocker text, and quotes the VM's name in the remedy. uuid may be NULL. */
static inline void blocker_read_vm(const char *text, const char *vm, const char *uuid,
                                   struct blocker *ret)
{
    size_t n = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
    bool coded = n > 1 && n < sizeof ret->code && text[n] == ':' && text[n + 1] == ' ';
    const char *said = coded ? text + n + 2 : text;
    const char *mend = coded ? strstr(said, "; ") : NULL;
    snprintf(ret->code, sizeof ret->code, "%.*s", coded ? (int)n : 0, text);
    blocker_expand(said, mend != NULL ? (size_t)(mend - said) : strlen(said), vm, ret->said);
    ret->remedy[0] = '\0';
    if (mend != NULL)
        blocker_expand(mend + 2, strlen(mend + 2),
                       SHELL("%s", shell_choose_vm_name_or_uuid(vm, uuid)), ret->remedy);
}

static inline void blocker_read(const char *text, const char *vm, struct blocker *ret)
{
    blocker_read_vm(text, vm, NULL, ret);
}

#endif
