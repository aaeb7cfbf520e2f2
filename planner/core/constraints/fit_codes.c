/* fit_codes.c - maps facts that a host reports to refusal codes. It needs no model of the fleet. */
#include <inttypes.h>
#include <stdlib.h>

#include "planner/core/constraints/fit.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/model/blocker.h"
#include "proto/base/texts.h"

enum fit_code fit_blocker_code(const char *blocker)
{
    struct blocker b;
    if (starts_with(blocker, MODEL_BLOCK_JOB))
        return FIT_BLOCK_JOB;
    blocker_read(blocker, "", &b);
    enum fit_code code = fit_code_from_name(b.code);
    return code == FIT_COUNT ? FIT_BLOCKED : code;
}

enum fit_code needs_compare_digests(const char *here, const char *there)
{
    if (there == NULL)
        return FIT_OK;
    if (strcmp(here, NEEDS_DIGEST_PENDING) == 0 || strcmp(there, NEEDS_DIGEST_PENDING) == 0)
        return FIT_CHECKSUM_PENDING;
    return strcmp(here, there) == 0 && strcmp(here, NEEDS_DIGEST_NONE) != 0 ? FIT_OK
                                                                            : FIT_FILE_DIFFERS;
}
