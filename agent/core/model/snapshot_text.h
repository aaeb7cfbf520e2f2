/* snapshot_text.h - a snapshot as canonical JSON text. Pure.
 *
 * The leader serves no request while it takes a snapshot, and most values of a snapshot belong to
 * its history. The history is therefore written straight to the text. */
#ifndef SKEIN_AGENT_CORE_MODEL_SNAPSHOT_TEXT_H
#define SKEIN_AGENT_CORE_MODEL_SNAPSHOT_TEXT_H

#include "agent/core/model/snapshot.h"

/* snapshot_make() without the member "history"; a new reference. */
json_t *snapshot_begin(const struct view *view, const struct state *state, const struct step *s,
                       uint64_t seed);

/* The same, but each VM is already canonical text, which takes far less time and memory. The
 * document is only for snapshot_text(), and code that reads its VMs finds none. */
json_t *snapshot_begin_for_text(const struct view *view, const struct state *state,
                                const struct step *s, uint64_t seed);

/* The text of a document from either function, with the history. Hosts, VMs and rules are sets
 * (canon_dump_sets). doc may lose its VMs. The caller frees the text. */
int snapshot_text(json_t *doc, const struct view *view, struct moment now, char **ret,
                  size_t *ret_len, struct err *err);

#endif
