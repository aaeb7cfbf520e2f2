/* model_sequence.h - parses the consecutive snapshots of a recording or a replay. Pure.
 *
 * Most of a snapshot's text describes VMs, and from one snapshot to the next, most VMs change only
 * their measurements. If a VM's text is otherwise the same as before, only those numbers are read.
 * The result is the model that the parser alone would give, without a digest. */
#ifndef SKEIN_PLANNER_CORE_MODEL_MODEL_SEQUENCE_H
#define SKEIN_PLANNER_CORE_MODEL_MODEL_SEQUENCE_H

#include "planner/core/model/model_parser.h"

struct model_sequence *model_sequence_new(void);
void model_sequence_free(struct model_sequence *s); /* NULL is fine */
DEFINE_CLEANUP(struct model_sequence, model_sequence_free)

/* The model borrows from s, so free it before the next call. */
int model_sequence_parse(struct model_sequence *s, const struct model_source *source,
                         struct model **ret, struct err *err);

/* ---- for the parser ---- */

/* Returns the table for all strings. Its arena also takes the parts of the VMs. */
struct intern *model_sequence_get_strings(struct model_sequence *s);
/* Remembers the VMs that p has read, and adds those that its text has omitted. */
int model_sequence_complete(struct model_sequence *s, struct parser *p);

#endif
