#include "agent/io/host/load/counter_rate.h"

#define FIRST_PERIOD_MS 1000
#define MILLI_MAX 1e15 /* the largest number that a snapshot can hold */

bool counter_rate_is_due(const struct counter_rate *rate, msec now)
{
    return rate->at == 0 ||
           now - rate->at >= (rate->sampled_twice ? COUNTER_PERIOD_MS : FIRST_PERIOD_MS);
}

void counter_rate_add(struct counter_rate *rate, int64_t count, msec now)
{
    rate->sampled_twice = rate->at != 0;
    rate->known = rate->sampled_twice && now > rate->at && rate->count >= 0 && count >= rate->count;
    if (rate->known)
        rate->per_second = (double)(count - rate->count) * 1000 / (double)(now - rate->at);
    rate->count = count;
    rate->at = now;
}

milli counter_rate_milli(const struct counter_rate *rate, double counts_per_unit)
{
    double value = rate->per_second * 1000 / counts_per_unit + 0.5;
    return rate->known && value < MILLI_MAX ? (milli)value : QUANTITY_UNKNOWN;
}
