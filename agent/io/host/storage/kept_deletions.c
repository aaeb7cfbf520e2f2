#include "agent/io/host/storage/kept_deletions.h"

#include <pthread.h>

#include "agent/core/base/messages.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define REPORTED_MS 3600000
#define DELETIONS_MAX 512 /* as many as a host lists copies; keeps a report within one frame */
#define LABEL_BYTES 128

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static Skein__DeletedCopy *deletions[DELETIONS_MAX]; /* oldest first */
static size_t n_deletions;
static msec last_at;

void kept_deletions_add(const struct kept_copy *copy, const struct kept_deletion *how, msec wall)
{
    Skein__DeletedCopy *d = codec_new_message(&skein__deleted_copy__descriptor);
    d->uuid = xstrdup(copy->uuid);
    d->name = text_label(strrchr(copy->disk, '/') + 1, LABEL_BYTES);
    d->reason = text_label(how->reason, LABEL_BYTES);
    d->person = how->person != NULL ? text_label(how->person, LABEL_BYTES) : NULL;
    CODEC_SET(d, size_mib, (copy->bytes + (1 << 20) - 1) >> 20);
    log_info("deleted the kept copy of %s, because %s", copy->disk, d->reason);

    pthread_mutex_lock(&lock);
    /* The leader recognises a deletion by its time. */
    bool is_burst = wall <= last_at && last_at - wall < DELETIONS_MAX;
    last_at = is_burst ? last_at + 1 : wall;
    CODEC_SET(d, at_ms, (uint64_t)last_at);
    if (n_deletions == DELETIONS_MAX)
        messages_remove(deletions, &n_deletions, 0);
    deletions[n_deletions++] = d;
    pthread_mutex_unlock(&lock);
}

void kept_deletions_report(msec wall, Skein__HostCapability *cap)
{
    pthread_mutex_lock(&lock);
    while (n_deletions > 0 && llabs(wall - (msec)deletions[0]->at_ms) >= REPORTED_MS)
        messages_remove(deletions, &n_deletions, 0);
    for (size_t i = 0; i < n_deletions; i++)
        ARRAY_PUSH(cap->deleted_copies, cap->n_deleted_copies, CODEC_COPY(deletions[i]));
    pthread_mutex_unlock(&lock);
}
