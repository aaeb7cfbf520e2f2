/* all_placement.c - see all_placement.h. It uses none of the planner's code. */
#include "tests/sim/all_placement.h"

#define MOVES_MAX 200000 /* that one search examines */

/* ---- rules ---- */

static uint64_t get_neighbours(const struct all_placement *at, int host, bool spans_room)
{
    if (!spans_room)
        return at->on[host];
    uint64_t vms = 0;
    for (int i = host % ALL_ROOMS; i < ALL_HOSTS_MAX; i += ALL_ROOMS)
        vms |= at->on[i];
    return vms;
}

/* Counts the VMs among `vms` that a rule about hosts or rivals does not allow on this host. */
static int count_misplaced(const struct all_rule *rule, const struct all_placement *at, int host,
                           uint64_t vms)
{
    if (rule->type == ALL_RULE_HOSTS)
        return rule->hosts & ALL_BIT(host) ? 0 : all_count_bits(vms & rule->vms);
    if (rule->type != ALL_RULE_APART)
        return 0;
    int n = 0;
    uint64_t neighbours = get_neighbours(at, host, rule->spans_room);
    for (uint64_t rest = vms; rest != 0; rest &= rest - 1) {
        uint64_t vm = rest & -rest, others = neighbours & ~vm;
        if (vm & rule->vms)
            n += all_count_bits(others & rule->rivals);
        else if (vm & rule->rivals)
            n += all_count_bits(others & rule->vms);
    }
    return n;
}

static int count_used_hosts(const struct all_rule *rule, const struct all_placement *at)
{
    int n = 0;
    for (int i = 0; i < ALL_HOSTS_MAX; i++)
        n += (at->on[i] & rule->vms) != 0;
    return n;
}

/* Each host above the limit counts more than all of the VMs on the emptiest hosts. */
static int measure_scatter(const struct all_rule *rule, const struct all_placement *at)
{
    int n_excess = count_used_hosts(rule, at) - rule->limit, sum = 0;
    for (int size = 1; n_excess > 0; size++) {
        for (int i = 0; i < ALL_HOSTS_MAX && n_excess > 0; i++) {
            if (all_count_bits(at->on[i] & rule->vms) != size)
                continue;
            sum += SIM_VMS_MAX + size;
            n_excess--;
        }
    }
    return sum;
}

static int count_missing_rooms(const struct all_rule *rule, const struct all_placement *at)
{
    int n_vms = 0, n_rooms = 0;
    for (int room = 0; room < ALL_ROOMS; room++) {
        int n = all_count_bits(get_neighbours(at, room, true) & rule->vms);
        n_vms += n;
        n_rooms += n > 0;
    }
    return MAX(MIN(rule->limit, n_vms) - n_rooms, 0);
}

/* Returns 0 if the rule holds, and less for a placement that is closer to that. */
static int measure_violation(const struct all_rule *rule, const struct all_placement *at)
{
    if (rule->type == ALL_RULE_TOGETHER || rule->type == ALL_RULE_AT_MOST)
        return measure_scatter(rule, at);
    if (rule->type == ALL_RULE_SPREAD)
        return count_missing_rooms(rule, at);
    int n = 0;
    for (int i = 0; i < ALL_HOSTS_MAX; i++)
        n += count_misplaced(rule, at, i, at->on[i]);
    return n;
}

/* ---- one step ---- */

struct move {
    uint64_t vms;
    int from, to; /* from is -1 for a start */
};

static bool allows(const struct all_rule *rule, const struct all_placement *before,
                   const struct all_placement *after, struct move m)
{
    if (count_misplaced(rule, after, m.to, m.vms) > 0)
        return false;
    int n_members = all_count_bits(m.vms & rule->vms);
    if (n_members == 0 || rule->type == ALL_RULE_APART || rule->type == ALL_RULE_HOSTS)
        return true;
    if (rule->type == ALL_RULE_KEEP)
        return m.from < 0;
    /* Either of two migrations may finish first, so the rule's VMs use both hosts. */
    if (rule->type == ALL_RULE_AT_MOST && n_members > 1 && !(before->on[m.to] & rule->vms))
        return count_used_hosts(rule, before) < rule->limit;
    int violation = measure_violation(rule, after);
    return violation == 0 || violation < measure_violation(rule, before);
}

static bool apply(const struct all_problem *p, const struct all_placement *before, struct move m,
                  struct all_placement *ret)
{
    if (all_count_bits(before->on[m.to] | m.vms) + p->n_arriving[m.to] > ALL_VMS_PER_HOST)
        return false;
    struct all_placement after = *before;
    if (m.from >= 0)
        after.on[m.from] &= ~m.vms;
    after.on[m.to] |= m.vms;
    after.placed |= m.vms;
    for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++)
        if (!allows(rule, before, &after, m))
            return false;
    *ret = after;
    return true;
}

static int find_host(const struct all_placement *at, int vm)
{
    for (int i = 0; i < ALL_HOSTS_MAX; i++)
        if (at->on[i] & ALL_BIT(vm))
            return i;
    return -1;
}

/* The VMs that rules keep on one host migrate together, but those of a violated rule migrate one
 * by one. */
uint64_t all_get_group(const struct all_problem *p, const struct all_placement *at, int vm)
{
    int host = find_host(at, vm);
    uint64_t group = ALL_BIT(vm);
    for (int pass = 0; host >= 0 && pass < p->n_rules; pass++)
        for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++) {
            if (rule->type != ALL_RULE_TOGETHER || !(rule->vms & group))
                continue;
            if (measure_violation(rule, at) == 0)
                group |= rule->vms & at->on[host];
        }
    return group;
}

static uint64_t get_common_destinations(const struct all_problem *p, uint64_t vms)
{
    uint64_t hosts = UINT64_MAX;
    for (int vm = 0; vm < p->n_vms; vm++)
        if (vms & ALL_BIT(vm))
            hosts &= p->destinations[vm];
    return hosts;
}

/* ---- the search ---- */

struct search {
    const struct all_problem *p;
    int n_moves_left;
    bool could_go_deeper; /* with more moves that make room */
    struct all_placement result;
};

static int measure_distance(const struct all_problem *p, const struct all_placement *at)
{
    int n_homeless = all_count_bits(p->homeless & ~at->placed);
    return n_homeless + (p->broken != NULL ? measure_violation(p->broken, at) : 0);
}

static bool are_alike(const struct all_problem *p, int a, int b)
{
    uint64_t both = ALL_BIT(a) | ALL_BIT(b);
    if (p->destinations[a] != p->destinations[b] || all_count_bits(p->homeless & both) == 1)
        return false;
    for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++)
        if (all_count_bits(rule->vms & both) == 1 || all_count_bits(rule->rivals & both) == 1)
            return false;
    return true;
}

/* It makes no difference which of two such VMs of one host moves first. */
static bool has_earlier_twin(const struct all_problem *p, const struct all_placement *at, int vm,
                             int host)
{
    for (int other = 0; host >= 0 && other < vm; other++)
        if ((at->on[host] & ~at->placed & ALL_BIT(other)) && are_alike(p, other, vm))
            return true;
    return false;
}

static uint64_t list_linked_vms(const struct all_problem *p)
{
    uint64_t vms = 0;
    for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++)
        if (rule->type != ALL_RULE_KEEP)
            vms |= rule->vms | rule->rivals;
    return vms;
}

/* A VM without rules is in the way only on a host that the other VMs could fill. */
static bool may_be_in_the_way(const struct all_problem *p, const struct all_placement *at, int vm,
                              int host)
{
    uint64_t linked = list_linked_vms(p);
    if (linked & ALL_BIT(vm))
        return true;
    uint64_t wanted = at->on[host] | linked | p->homeless;
    return all_count_bits(wanted) + p->n_arriving[host] > ALL_VMS_PER_HOST;
}

/* Every step comes closer to the goal, except for those that make room. */
static bool extend(struct search *x, const struct all_placement *at, int n_room_moves)
{
    const struct all_problem *p = x->p;
    int distance = measure_distance(p, at);
    if (distance == 0) {
        x->result = *at;
        return true;
    }
    for (int vm = 0; vm < p->n_vms; vm++) {
        struct move m = {.vms = all_get_group(p, at, vm), .from = find_host(at, vm)};
        bool is_homeless = m.vms & p->homeless;
        if ((m.vms & at->placed) || (m.from < 0 && !is_homeless))
            continue;
        if (!is_homeless && !may_be_in_the_way(p, at, vm, m.from))
            continue;
        if (has_earlier_twin(p, at, vm, m.from))
            continue;
        uint64_t hosts = get_common_destinations(p, m.vms);
        for (m.to = 0; m.to < p->n_hosts && x->n_moves_left > 0; m.to++) {
            struct all_placement next;
            if (m.to == m.from || !(hosts & ALL_BIT(m.to)))
                continue;
            x->n_moves_left--;
            if (!apply(p, at, m, &next))
                continue;
            bool is_closer = measure_distance(p, &next) < distance;
            if (!is_closer && n_room_moves == 0)
                x->could_go_deeper = true;
            else if (extend(x, &next, n_room_moves - !is_closer))
                return true;
        }
    }
    return false;
}

/* Returns true if the VM can go nowhere, whatever the other VMs do. */
static bool is_tied(const struct all_problem *p, int vm)
{
    uint64_t hosts = p->destinations[vm];
    int host = find_host(&p->start, vm);
    for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++) {
        if (!(rule->vms & ALL_BIT(vm)))
            continue;
        if (rule->type == ALL_RULE_KEEP && host >= 0)
            return true;
        if (rule->type == ALL_RULE_HOSTS)
            hosts &= rule->hosts;
    }
    return (host >= 0 ? hosts & ~ALL_BIT(host) : hosts) == 0;
}

bool all_solve(const struct all_problem *p, struct all_placement *ret)
{
    for (int vm = 0; vm < p->n_vms; vm++)
        if ((p->homeless & ALL_BIT(vm)) && is_tied(p, vm))
            return false;
    struct search x = {.p = p, .n_moves_left = MOVES_MAX};
    for (int n_room_moves = 0; x.n_moves_left > 0; n_room_moves++) {
        x.could_go_deeper = false;
        if (extend(&x, &p->start, n_room_moves)) {
            if (ret != NULL)
                *ret = x.result;
            return true;
        }
        if (!x.could_go_deeper)
            break;
    }
    *p->has_given_up |= x.n_moves_left <= 0;
    return false;
}

/* ---- the reserve ---- */

/* Only the VMs that lose their host get a new one. */
static void set_homeless(struct all_problem *p, uint64_t vms, uint64_t hosts)
{
    p->homeless = vms;
    p->start.placed = 0;
    for (int vm = 0; vm < p->n_vms; vm++)
        p->destinations[vm] = vms & ALL_BIT(vm) ? hosts : 0;
}

static bool survives(struct all_problem p, uint64_t hosts, uint64_t failed)
{
    uint64_t vms = 0;
    for (int i = 0; i < p.n_hosts; i++) {
        if (!(failed & ALL_BIT(i)))
            continue;
        vms |= p.start.on[i];
        p.start.on[i] = 0;
    }
    set_homeless(&p, vms, hosts & ~failed);
    return all_solve(&p, NULL);
}

/* docs/reference/policy-hooks.md: the N+k check ignores the rules that the remaining hosts could
 * never satisfy. A keep rule allows a restart anyway. */
static bool can_hold_after_failures(const struct all_problem *p, const struct all_rule *rule,
                                    int source, int n_failures)
{
    uint64_t hosts = (ALL_BIT(p->n_hosts) - 1) & ~ALL_BIT(source), running = 0;
    for (int i = 0; i < p->n_hosts; i++)
        running |= p->start.on[i];
    if (rule->type == ALL_RULE_HOSTS)
        return all_count_bits(rule->hosts & hosts) > n_failures;
    if (rule->type == ALL_RULE_APART && rule->rivals == rule->vms && !rule->spans_room)
        return all_count_bits(rule->vms & running) <= all_count_bits(hosts) - n_failures;
    return true;
}

bool all_keeps_reserve(const struct all_problem *p, int source, uint64_t hosts, int n_failures)
{
    struct all_problem drained = *p;
    set_homeless(&drained, p->start.on[source], hosts);
    if (!all_solve(&drained, &drained.start))
        return false;
    drained.n_rules = 0;
    for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++)
        if (can_hold_after_failures(p, rule, source, n_failures))
            drained.rules[drained.n_rules++] = *rule;
    for (uint64_t failed = hosts; failed != 0; failed = (failed - 1) & hosts)
        if (all_count_bits(failed) == n_failures && !survives(drained, hosts, failed))
            return false;
    return true;
}
