#include "planner/worker/shared/scale.h"

#include "proto/base/util.h"

/* The best sample gets half of the highest score, and this many ranks below it a quarter. The steps
 * near the top then outweigh the effect of one move on the balance of a cluster. */
#define HALVING_RANKS 4
#define RANK_MAX ((milli)1000000000)

void scale_add_sample(struct scale *s, milli preference)
{
    if (preference == QUANTITY_UNKNOWN || s->n == SCALE_SAMPLES ||
        ARRAY_CONTAINS(s->values, s->n, preference))
        return;
    int i = s->n++;
    for (; i > 0 && s->values[i - 1] < preference; i--)
        s->values[i] = s->values[i - 1];
    s->values[i] = preference;
}

/* Returns thousandths of a rank. Preferences change as a plan moves VMs, so ranks are interpolated
 * between the samples and extrapolated beyond them. */
static milli rank_of(const struct scale *s, milli preference)
{
    int i = 0;
    while (i + 2 < s->n && s->values[i + 1] > preference)
        i++;
    milli step = s->n > 1 ? s->values[i] - s->values[i + 1] : 1000;
    milli rank = sat_add((milli)i * 1000, sat_mul(sat_sub(s->values[i], preference), 1000) / step);
    return MIN(MAX(rank, -RANK_MAX), RANK_MAX);
}

milli scale_score(const struct scale *s, milli preference)
{
    if (preference == QUANTITY_UNKNOWN)
        return 0;
    const milli half = SCALE_SCORE_MAX / 2, rank = rank_of(s, preference);
    return half - half * rank / (llabs(rank) + (milli)HALVING_RANKS * 1000);
}
