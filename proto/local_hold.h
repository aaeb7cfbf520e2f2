/* local_hold.h - the domain metadata that `skein hold --local` writes and the agent reads.
 *
 * Each element has its own namespace, because libvirt replaces all elements of a namespace at once.
 *
 *   <hold until="2030-12-24T22:00:00Z" reason="nightly backup"/>
 *   <ignore until="2030-12-24T22:00:00Z" last_index="4"/>
 *   <backup><overlay source="/srv/vms/web.backup"/></backup>
 *
 * <ignore> covers the overlays that libvirt has numbered up to last_index, so the overlay of a
 * later backup is still recognised. The agent writes <backup>, in the same namespace, to the
 * persistent definition, because libvirt's numbers end with the VM's run. */
#ifndef SKEIN_PROTO_LOCAL_HOLD_H
#define SKEIN_PROTO_LOCAL_HOLD_H

#include <string.h>

#include "proto/base/units.h"

#define LOCAL_HOLD_URI "https://skein.dev/hold/1"
#define LOCAL_OVERLAYS_URI "https://skein.dev/overlays/1"

/* A drain that has waited this long for a backup is reported as overdue, but continues. */
#define BACKUP_WAIT_MS (30 * 60000)

/* The text of the blocker that reports a local hold. The hold's expiry time follows this text. */
#define LOCAL_HOLD_EVIDENCE "the VM has a local hold until "

/* Returns the expiry time of the local hold that a blocker reports, or 0 for any other blocker. */
static inline msec local_hold_end(const char *blocker)
{
    const char *at = strstr(blocker, LOCAL_HOLD_EVIDENCE);
    char text[TIME_TEXT_SIZE] = "";
    msec end = 0;
    if (at == NULL)
        return 0;
    at += strlen(LOCAL_HOLD_EVIDENCE);
    size_t len = strcspn(at, " ");
    if (len < sizeof text)
        memcpy(text, at, len);
    return time_parse(text, &end, &(struct err){0}) == 0 ? end : 0;
}

#endif
