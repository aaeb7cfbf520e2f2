/* kept_deletions.h - the kept copies that this process has deleted recently.
 *
 * The host repeats them in its reports for an hour, so that they reach the history also after a
 * time without a leader (agent/core/leader/origins.c). The functions are thread-safe.
 *
 * The libvirt module has its own instance of this list, and only that one is reported. All
 * deletions must therefore be made from agent/io/libvirt. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_KEPT_DELETIONS_H
#define SKEIN_AGENT_IO_HOST_STORAGE_KEPT_DELETIONS_H

#include "agent/io/host/storage/kept_copies.h"
#include "proto/codec.h"

/* Also logs the deletion. */
void kept_deletions_add(const struct kept_copy *copy, const struct kept_deletion *how, msec wall);
/* Appends to cap->deleted_copies. */
void kept_deletions_report(msec wall, Skein__HostCapability *cap);

#endif
