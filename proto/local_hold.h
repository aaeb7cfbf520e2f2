/* local_hold.h - the domain metadata that `skein hold --local` writes and the agent reads.
 *
 * Each element has its own namespace, because libvirt replaces all elements of a namespace at once.
 *
 *   <hold until="2030-12-24T22:00:00Z" reason="nightly backup"/>
 *   <ignore until="2030-12-24T22:00:00Z" last_index="4"/>
 *
 * <ignore> covers the overlays that libvirt has numbered up to last_index, so the overlay of a
 * later backup is still recognised. */
#ifndef SKEIN_PROTO_LOCAL_HOLD_H
#define SKEIN_PROTO_LOCAL_HOLD_H

#define LOCAL_HOLD_URI "https://skein.dev/hold/1"
#define LOCAL_OVERLAYS_URI "https://skein.dev/overlays/1"

/* A drain reports a VM whose backup has not ended after this time. The drain itself continues. */
#define BACKUP_WAIT_MS (30 * 60000)

#endif
