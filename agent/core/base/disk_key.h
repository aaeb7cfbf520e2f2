/* disk_key.h - identifies a shared disk, under whichever VM's name or UUID it is used. Pure.
 *
 * A key is the hash of a name that all hosts have for the disk
 * (agent/io/libvirt/storage/writers.h). A disk with several servers has one key for each, and two
 * disks are the same if they have a key in common. Keys are stored in the replicated state, so
 * their derivation must not change. */
#ifndef SKEIN_AGENT_CORE_BASE_DISK_KEY_H
#define SKEIN_AGENT_CORE_BASE_DISK_KEY_H

#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define DISK_KEYS_MAX 256    /* of one VM: 50 disks with five Ceph monitors each */
#define DISK_KEY_TEXT_LEN 17 /* with its separator */

enum disk_scope {
    DISK_SCOPE_SITE,  /* another site may use the name for other storage, such as a replica */
    DISK_SCOPE_WORLD, /* the name includes a server or a device's unique identifier */
};

struct disk_keys {
    uint64_t *items; /* owned, sorted and distinct */
    size_t n;
};

uint64_t disk_key_make(enum disk_scope scope, const char *name);
/* Returns true if the key means the same disk in both sites. NULL: the host is in no site. */
bool disk_key_spans(uint64_t key, const char *site, const char *other_site);
void disk_key_append(struct buf *text, uint64_t key, char separator);

void disk_keys_add(struct disk_keys *keys, uint64_t key); /* keeps the lowest DISK_KEYS_MAX */
void disk_keys_add_vm(struct disk_keys *keys, const Skein__VmDetail *vm);
void disk_keys_add_text(struct disk_keys *keys, const char *text); /* from disk_key_append() */
bool disk_keys_contain(const uint64_t *sorted, size_t n, uint64_t key);
void disk_keys_done(struct disk_keys *keys);

/* NULL stands for no disks. */
bool written_disks_equal(const Skein__WrittenDisks *a, const Skein__WrittenDisks *b);

#endif
