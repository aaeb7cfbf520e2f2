/* boot_list.h - the list of VMs that the start gate looks at after a boot, with one UUID on a line.
 *
 * A plain line is a guarded VM, which waits for the voters. A line that begins with
 * BOOT_LIST_CHECKED is a VM that starts unless the leader answers in time that it has left. */
#ifndef SKEIN_AGENT_CORE_BASE_BOOT_LIST_H
#define SKEIN_AGENT_CORE_BASE_BOOT_LIST_H

#include <string.h>

#include "proto/base/util.h"

#define BOOT_LIST_CHECKED '?'

/* Returns the lines of one kind, or NULL if there are none. list may be NULL. The caller frees it.
 */
static inline char *boot_list_select(const char *list, bool checked)
{
    struct buf lines = {0};
    while (list != NULL && list[0] != '\0') {
        size_t len = strcspn(list, "\n");
        len += list[len] == '\n';
        if ((list[0] == BOOT_LIST_CHECKED) == checked)
            buf_add(&lines, list, len);
        list += len;
    }
    return lines.len > 0 ? buf_take(&lines) : NULL;
}

#endif
