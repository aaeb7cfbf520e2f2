/* libvirt_uri.h - the libvirt URI of a host, for other tools. */
#ifndef SKEIN_AGENT_CTL_COMMON_LIBVIRT_URI_H
#define SKEIN_AGENT_CTL_COMMON_LIBVIRT_URI_H

#include "proto/base/err.h"

#define LIBVIRT_URI_DEFAULT "qemu+ssh://{host}/system"
#define LIBVIRT_URI_OPTION(member)                                                                 \
    OPTION("--uri-template TEXT", member,                                                          \
           "the libvirt URI of a host (SKEIN_URI_TEMPLATE; default:\n" LIBVIRT_URI_DEFAULT ")")

/* Replaces a NULL *template with that of the environment or the default, and checks it. */
int libvirt_uri_choose_template(const char **template, struct err *err);
char *libvirt_uri_format(const char *template, const char *host); /* to be freed */

#endif
