/* libvirt_hook.h - a libvirt hook in a host's report: "NAME DIGEST", and optionally a suffix. */
#ifndef SKEIN_PLANNER_CORE_MODEL_LIBVIRT_HOOK_H
#define SKEIN_PLANNER_CORE_MODEL_LIBVIRT_HOOK_H

#include <string.h>

#include "planner/core/model/model.h"

/* The hook is a script that shows no sign of configuring a network. */
#define LIBVIRT_HOOK_NO_NETWORK ",no-network"

static inline int libvirt_hook_get_name_length(const char *hook)
{
    const char *digest = strrchr(hook, ' ');
    return digest != NULL ? (int)(digest - hook) : (int)strlen(hook);
}

static inline bool libvirt_hook_may_configure_network(const char *hook)
{
    return strstr(hook, LIBVIRT_HOOK_NO_NETWORK) == NULL;
}

/* Returns true if the host reports its hooks, and has none of this hook's name. */
static inline bool libvirt_hook_is_missing(const struct model_host *host, const char *hook)
{
    int length = libvirt_hook_get_name_length(hook);
    for (int i = 0; i < host->hooks.n; i++) {
        const char *own = host->hooks.items[i];
        if (libvirt_hook_get_name_length(own) == length && strncmp(own, hook, (size_t)length) == 0)
            return false;
    }
    return host->hooks.known;
}

#endif
