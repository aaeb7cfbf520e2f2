/* survive_plenty.c - so much room that no set of lost hosts has to be looked at. */
#include <string.h>

#include "planner/core/constraints/survive_parts.h"
#include "proto/base/util.h"

/* VMs are packed the largest first. One finds no host only where each that may run it, and is not
 * lost, lacks room for it by then, and that is because it took others as large or larger. Of those
 * k hosts carry only so many, and each takes only so much. So a host that has room for the VM and
 * for j of the largest must have taken j + 1 before; and what all have taken together is no more
 * than was lost. Where either is impossible for every VM, no set of k is too much, whatever the
 * way of packing. */
#define PARTS 1000

/* The sum of one amount over the k hosts that carry most of it, while VMs are added. */
struct heap {
    int64_t *on;  /* [host] */
    int *most, n; /* [k] those hosts */
    int64_t sum;
};

static void pile(struct heap *p, int k, int host, int64_t amount)
{
    int least = 0;
    p->on[host] = sat_add(p->on[host], amount);
    for (int i = 0; i < p->n; i++) {
        if (p->most[i] == host) {
            p->sum = sat_add(p->sum, amount);
            return;
        }
        least = p->on[p->most[i]] < p->on[p->most[least]] ? i : least;
    }
    if (p->n < k) {
        p->most[p->n++] = host;
        p->sum = sat_add(p->sum, p->on[host]);
    } else if (p->on[host] > p->on[p->most[least]]) {
        p->sum += p->on[host] - p->on[p->most[least]];
        p->most[least] = host;
    }
}

/* Of the VMs as large as the one that is looked at, and larger. */
struct plenty {
    const struct survive *x;
    struct heap *lost; /* [r] what they have of it; [n_resources] how many they are */
    int64_t *largest;  /* [r] the most that one has */
    int64_t *most;     /* [k] */
};

/* So many of them a host takes at least before it lacks room for vm. */
static int64_t places(const struct plenty *p, int vm, int host)
{
    size_t n = (size_t)p->x->s->in->n_resources;
    int64_t more = INT32_MAX;
    for (size_t r = 0; r < n; r++) {
        int64_t wanted = demand(p->x, vm, r), left = p->x->left[(size_t)host * n + r] - wanted;
        if (!counts(p->x, r) || wanted <= 0)
            continue;
        if (left < 0)
            return 0;
        more = MIN(more, left / p->largest[r]);
    }
    return more + 1;
}

/* And this part, in thousandths, of all that they have. */
static int64_t part(const struct plenty *p, int vm, int host)
{
    size_t n = (size_t)p->x->s->in->n_resources;
    int64_t least = INT32_MAX;
    for (size_t r = 0; r < n; r++) {
        int64_t wanted = demand(p->x, vm, r), left = p->x->left[(size_t)host * n + r] - wanted;
        if (counts(p->x, r) && wanted > 0)
            least = MIN(least, sat_mul(MAX(left, (int64_t)0), PARTS) / p->lost[r].sum);
    }
    return least;
}

/* Do the hosts that are left come to as much, whichever k - 1 are lost besides the VM's own? */
static bool comes_to(const struct plenty *p, int vm, int64_t needed,
                     int64_t (*amount)(const struct plenty *p, int vm, int host))
{
    const struct survive *x = p->x;
    int64_t sum = 0;
    memset(p->most, 0, (size_t)x->k * sizeof *p->most);
    for (int i = 0; i < x->s->in->n_hosts; i++) {
        int h = x->order[i];
        if (memory_left(x, h) < demand(x, vm, LOWER_MEMORY) && demand(x, vm, LOWER_MEMORY) > 0)
            return false; /* nor have those behind */
        int64_t here = x->up[h] && h != x->s->at[vm] ? amount(p, vm, h) : 0;
        if (here == 0 || !survive_may_run(x, vm, h))
            continue;
        for (int m = 0; m < x->k - 1 && here > 0; m++)
            if (here > p->most[m]) { /* it may be one of the lost: another counts for it */
                int64_t smaller = p->most[m];
                p->most[m] = here;
                here = smaller;
            }
        sum = sat_add(sum, here);
        if (sum >= needed)
            return true;
    }
    return false;
}

static bool always_fits(struct plenty *p, int vm)
{
    const struct survive *x = p->x;
    const struct model_vm *v = &x->l->m->vms[vm];
    size_t n = (size_t)x->s->in->n_resources;
    int64_t resources = 0;
    if (v->memory_mib == QUANTITY_UNKNOWN || v->vcpus == QUANTITY_UNKNOWN)
        return false;
    pile(&p->lost[n], x->k, x->s->at[vm], 1);
    for (size_t r = 0; r < n; r++)
        if (counts(p->x, r) && demand(x, vm, r) > 0) {
            pile(&p->lost[r], x->k, x->s->at[vm], demand(x, vm, r));
            p->largest[r] = MAX(p->largest[r], demand(x, vm, r));
            resources++;
        }
    return comes_to(p, vm, p->lost[n].sum, places) || comes_to(p, vm, resources * PARTS + 1, part);
}

bool survive_is_plenty(const struct survive *x)
{
    size_t n = (size_t)x->s->in->n_resources, hosts = (size_t)x->s->in->n_hosts + 1;
    if (x->k < 2 || (x->answers == NULL && !x->by_class) || restart_rules_link_vms(x->rules))
        return false;
    struct plenty p = {.x = x,
                       .lost = xcalloc(n + 1, sizeof *p.lost),
                       .largest = xcalloc(n, sizeof *p.largest),
                       .most = xcalloc((size_t)x->k, sizeof *p.most)};
    int64_t *on = xcalloc((n + 1) * hosts, sizeof *on);
    int *most = xcalloc((n + 1) * (size_t)x->k, sizeof *most);
    for (size_t r = 0; r <= n; r++)
        p.lost[r] = (struct heap){.on = &on[r * hosts], .most = &most[r * (size_t)x->k]};
    bool ok = true;
    for (int i = 0; ok && i < x->s->in->n_vms; i++)
        ok = x->s->at[x->by_size[i]] < 0 || always_fits(&p, x->by_size[i]) ||
             survive_vm_is_excluded_from_n_plus_k(x, x->by_size[i]);
    free(on);
    free(most);
    free(p.lost);
    free(p.largest);
    free(p.most);
    return ok;
}
