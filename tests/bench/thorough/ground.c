#include "tests/bench/thorough/ground.h"

#include <stdlib.h>

#include "proto/base/util.h"

/* Where the scope's domains begin in near_first; each scope has one entry more than domains. */
static int scope_offset(const struct instance *in, int scope)
{
    int n = 0;
    for (int k = 1; k < scope; k++)
        n += in->n_domains[k] + 1;
    return n;
}

/* Hosts sorted by domain, for each scope but the first. */
static void find_near(struct ground *g)
{
    const struct instance *in = g->in;
    g->near = xcalloc((size_t)in->n_scopes + 1, sizeof *g->near);
    g->near_first = xcalloc((size_t)scope_offset(in, in->n_scopes) + 1, sizeof *g->near_first);
    for (int k = 1; k < in->n_scopes; k++) {
        int *first = &g->near_first[scope_offset(in, k)];
        g->near[k] = xcalloc((size_t)in->n_hosts + 1, sizeof(int));
        for (int h = 0; h < in->n_hosts; h++)
            first[in->domain[k][h] + 1]++;
        for (int d = 0; d < in->n_domains[k]; d++)
            first[d + 1] += first[d];
        _cleanup_(freep) int *fill = xmemdup(first, ((size_t)in->n_domains[k] + 1) * sizeof *fill);
        for (int h = 0; h < in->n_hosts; h++)
            g->near[k][fill[in->domain[k][h]]++] = h;
    }
}

static int by_size(const void *a, const void *b, void *ctx)
{
    const double *size = ctx;
    int p = *(const int *)a, q = *(const int *)b;
    return size[p] < size[q] ? -1 : size[p] > size[q] ? 1 : p - q;
}

static void find_ranks(struct ground *g)
{
    const struct instance *in = g->in;
    size_t n = (size_t)in->n_resources, vms = (size_t)in->n_vms;
    _cleanup_(freep) double *size = xcalloc(vms + 1, sizeof *size);
    _cleanup_(freep) int *order = xcalloc(vms + 1, sizeof *order);
    for (size_t v = 0; v < vms; v++) {
        order[v] = (int)v;
        for (size_t r = 0; r < n; r++)
            size[v] += (double)in->demand[v * n + r] * (double)MAX(in->resource[r].load_weight, 1);
    }
    qsort_r(order, vms, sizeof *order, by_size, size);
    g->rank = xcalloc(vms + 1, sizeof *g->rank);
    for (int i = 0; i < in->n_vms; i++)
        g->rank[order[i]] = i;
}

void ground_init(struct ground *g, const struct instance *in)
{
    *g = (struct ground){.in = in};
    g->vms = xcalloc((size_t)in->n_vms + 1, sizeof *g->vms);
    g->hosts = xcalloc((size_t)in->n_hosts + 1, sizeof *g->hosts);
    for (int v = 0; v < in->n_vms; v++)
        if (in->initial[v] >= 0 && (in->fixed == NULL || !in->fixed[v]) &&
            (in->joined == NULL || !in->joined[v]))
            g->vms[g->n_vms++] = v;
    for (int h = 0; h < in->n_hosts; h++)
        if (in->closed == NULL || !in->closed[h])
            g->hosts[g->n_hosts++] = h;
    find_ranks(g);
    find_near(g);
}

void ground_done(struct ground *g)
{
    for (int k = 1; k < g->in->n_scopes; k++)
        free(g->near[k]);
    void *const owned[] = {g->vms, g->hosts, g->rank, g->near, g->near_first};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}

int ground_near(const struct ground *g, int scope, int host, const int **ret_hosts)
{
    const int *first = &g->near_first[scope_offset(g->in, scope) + g->in->domain[scope][host]];
    *ret_hosts = &g->near[scope][first[0]];
    return first[1] - first[0];
}
