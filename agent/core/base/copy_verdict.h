/* copy_verdict.h - the stages and verdicts of a destination's proof of its disk copies
 * (agent/io/host/storage/copy_proof.h), and the failures that follow from them. */
#ifndef SKEIN_AGENT_CORE_BASE_COPY_VERDICT_H
#define SKEIN_AGENT_CORE_BASE_COPY_VERDICT_H

#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define COPY_STAGE(name) SKEIN__COPY_STAGE__COPY_##name
#define COPY_VERDICT(name) SKEIN__COPY_VERDICT__COPY_##name

static inline void copy_proof_freep(Skein__CopyProof **proof)
{
    skein__copy_proof__free_unpacked(*proof, NULL);
}

/* Returns the cause of the failure that the proof shows, or NULL if it shows none. */
static inline const char *copy_verdict_cause(const Skein__CopyProof *proof)
{
    if (proof->verdict == COPY_VERDICT(LOST))
        return CAUSE_LOST_IMAGE;
    return proof->verdict == COPY_VERDICT(DAMAGED) ? CAUSE_DAMAGED_COPY : NULL;
}

/* Returns true if this cause says that an image on the destination lacks the VM's data. */
static inline bool copy_verdict_is_loss(const char *cause)
{
    return text_is(cause, CAUSE_LOST_IMAGE) || text_is(cause, CAUSE_DAMAGED_COPY);
}

#endif
