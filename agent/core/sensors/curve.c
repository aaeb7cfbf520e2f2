#include "agent/core/sensors/curve.h"

#include <math.h>

#define EVERY 10000       /* ms between readings that teach: power is a mean over seconds */
#define STEADY_LOAD 0.04  /* load that has moved by less of late is steady */
#define SETTLES 20000.0   /* ms: time constant of "of late" */
#define MEMORY 2000.0     /* readings that a mean goes back: some hours at one load */
#define TRUSTED 6.0       /* readings before a mean counts */
#define SPREAD 0.15       /* loads must be so far apart to tell a slope */
#define OUTLIER 0.25      /* of a mean: a reading further away pulls no harder than one there */
#define TOLD_WRONG 0.03   /* a told curve that is wrong by less stays */
#define WATTS_MAX 20000.0 /* more is no server */

/* Of three the middle one. */
static double middle(double a, double b, double c)
{
    return fmax(fmin(a, b), fmin(fmax(a, b), c));
}

void curve_learn(struct curve *c, milli used, milli cores, milli watts, msec now)
{
    if (used < 0 || cores <= 0 || watts <= 0 || (double)watts >= WATTS_MAX * 1000)
        return;
    double load = fmin((double)used / (double)cores, 1), before = c->load;
    bool first = c->read_at == 0;
    if (!first && now - c->read_at < EVERY)
        return;
    double part = first ? 1 : 1 - exp(-(double)(now - c->read_at) / SETTLES);
    c->load += part * (load - c->load);
    c->read_at = now;
    double last = (double)watts / 1000, w = middle(c->before[0], c->before[1], last);
    c->before[0] = c->before[1];
    c->before[1] = last;
    if (first || c->before[0] <= 0 || fabs(load - before) > STEADY_LOAD)
        return;
    curve_add_mean(c, load, w);
}

void curve_add_mean(struct curve *c, double load, double watts)
{
    struct curve_mean *m = &c->means[(size_t)lround(load * (CURVE_LOADS - 1))];
    m->readings = fmin(m->readings + 1, MEMORY);
    double off = watts - m->watts;
    if (m->readings > TRUSTED)
        off = fmax(fmin(off, OUTLIER * m->watts), -OUTLIER * m->watts);
    m->watts += off / m->readings;
    m->load += (load - m->load) / m->readings;
}

/* ---- the curve ---- */

/* Least squares through the trusted means; false: they are too few or too near each other. */
static bool fit(const struct curve *c, double *ret_slope)
{
    double n = 0, x = 0, y = 0, xx = 0, xy = 0, least = 1, most = 0;
    for (size_t i = 0; i < CURVE_LOADS; i++) {
        const struct curve_mean *m = &c->means[i];
        if (m->readings < TRUSTED)
            continue;
        double w = sqrt(m->readings); /* one busy load shall not drown the others */
        n += w;
        x += w * m->load;
        y += w * m->watts;
        xx += w * m->load * m->load;
        xy += w * m->load * m->watts;
        least = fmin(least, m->load);
        most = fmax(most, m->load);
    }
    if (most - least < SPREAD)
        return false;
    *ret_slope = fmax((n * xy - x * y) / (n * xx - x * x), 0);
    return true;
}

/* Between two means on the line through them; beside them along the line through all. */
static double watts_at(const struct curve *c, double slope, double load)
{
    const struct curve_mean *below = NULL, *above = NULL;
    for (size_t i = 0; i < CURVE_LOADS; i++) {
        const struct curve_mean *m = &c->means[i];
        if (m->readings >= TRUSTED && m->load <= load)
            below = m;
        if (m->readings >= TRUSTED && m->load > load && above == NULL)
            above = m;
    }
    if (below != NULL && above != NULL)
        return below->watts +
               (above->watts - below->watts) * (load - below->load) / (above->load - below->load);
    const struct curve_mean *near = below != NULL ? below : above;
    return near->watts + slope * (load - near->load);
}

/* More load never draws less: neighbours that say so get their common mean (Ayer et al., 1955). */
static void make_monotone(double values[CURVE_LOADS])
{
    double sums[CURVE_LOADS];
    size_t sizes[CURVE_LOADS], n = 0;
    for (size_t i = 0; i < CURVE_LOADS; i++) {
        sums[n] = values[i];
        sizes[n++] = 1;
        while (n > 1 && sums[n - 2] / (double)sizes[n - 2] > sums[n - 1] / (double)sizes[n - 1]) {
            sums[n - 2] += sums[n - 1];
            sizes[n - 2] += sizes[n - 1];
            n--;
        }
    }
    for (size_t block = 0, i = 0; block < n; block++)
        for (size_t k = 0; k < sizes[block]; k++)
            values[i++] = sums[block] / (double)sizes[block];
}

const milli *curve_tell(struct curve *c)
{
    double slope;
    double values[CURVE_LOADS];
    bool wrong = !c->tells;
    if (!fit(c, &slope))
        return c->tells ? c->told : NULL;
    for (size_t i = 0; i < CURVE_LOADS; i++)
        values[i] = fmax(watts_at(c, slope, (double)i / (CURVE_LOADS - 1)), 1);
    make_monotone(values);
    for (size_t i = 0; i < CURVE_LOADS; i++)
        wrong =
            wrong || fabs(values[i] * 1000 - (double)c->told[i]) > TOLD_WRONG * (double)c->told[i];
    for (size_t i = 0; i < CURVE_LOADS && wrong; i++)
        c->told[i] = lround(values[i]) * 1000;
    c->tells = true;
    return c->told;
}

/* ---- from one life to the next ---- */

bool curve_takes(struct curve *c, bool partly)
{
    if (!partly && !c->whole)
        *c = (struct curve){.whole = true};
    return !partly || !c->whole;
}

/* The means, then true where they are known to be the whole machine's. */
json_t *curve_json(const struct curve *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < CURVE_LOADS; i++)
        json_array_append_new(list, json_pack("[f, f, f]", c->means[i].load, c->means[i].watts,
                                              c->means[i].readings));
    if (c->whole)
        json_array_append_new(list, json_true());
    return list;
}

void curve_from_json(struct curve *c, const json_t *doc)
{
    *c = (struct curve){.whole = json_is_true(json_array_get(doc, CURVE_LOADS))};
    for (size_t i = 0; i < CURVE_LOADS && json_array_size(doc) >= CURVE_LOADS; i++) {
        const json_t *m = json_array_get(doc, i);
        struct curve_mean mean = {.load = json_number_value(json_array_get(m, 0)),
                                  .watts = json_number_value(json_array_get(m, 1)),
                                  .readings = json_number_value(json_array_get(m, 2))};
        double at = (double)i / (CURVE_LOADS - 1);
        if (fabs(mean.load - at) <= 0.51 / (CURVE_LOADS - 1) && mean.watts > 0 &&
            mean.watts < WATTS_MAX && mean.readings >= 1 && mean.readings <= MEMORY)
            c->means[i] = mean;
    }
}
