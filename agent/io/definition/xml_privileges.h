/* xml_privileges.h - finds the parts of a domain definition that give the guest, or whoever wrote
 * the definition, access to the host. libvirt grants QEMU every file that a definition names. Pure.
 *
 * Paths are checked wherever they occur, so that an element of a later libvirt version cannot hide
 * one. A few harmless paths, such as firmware and /dev/urandom, are allowed per element. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_PRIVILEGES_H
#define SKEIN_AGENT_IO_DEFINITION_XML_PRIVILEGES_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* Callbacks that query the host. format is NULL if the definition specifies none. */
struct privileges_host {
    void *arg;
    /* Returns true if the file and all files that its header refers to are in storage pools. */
    bool (*file_is_in_pool)(void *arg, const char *path, const char *format);
    bool (*volume_is_in_pool)(void *arg, const char *pool, const char *volume, const char *format);
    bool (*has_emulator)(void *arg, const char *path);
};

/* Returns ERR_DENIED if the definition gives access to the host. The message is a noun phrase for
 * the first such element, for example "a script (<script>)". If `found` is an array, the XML of
 * each such element is appended to it instead. Without `host`, no pool or emulator is known. */
typedef int xml_host_access_checker(const char *text, const struct privileges_host *host,
                                    json_t *found, struct err *err);
xml_host_access_checker xml_check_host_access;

#endif
