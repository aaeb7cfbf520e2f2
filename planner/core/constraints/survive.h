/* survive.h - the N+k check: could the other hosts run the VMs of any k failed hosts? Pure.
 *
 * For each set of k = n_plus occupied hosts, the VMs must fit on the remaining hosts that are up,
 * in memory, vCPUs, huge pages and compatibility, and within the must rules (survive_rules.h).
 * A host in standby can count as up (sleeping_reserve.h).
 * Capacity reserved for running migrations is not counted. The check passes only if a bounded
 * search finds a packing. The plan checker has its own implementation of the same search.
 *
 * A VM is "tied" if no other host could run it, even an empty one. If any host can enter standby,
 * the N+k reserve excludes tied VMs, because keeping hosts up does not help them. The plan records
 * this as "kept_without_tied", and the checker enforces the reserve for the other VMs. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_SURVIVE_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_SURVIVE_H

#include "planner/core/constraints/lower.h"
#include "planner/core/search/state.h"

struct survive;

/* As s stands now and where it goes; both are borrowed. If only must rules make the loss of k
 * unsurvivable now, the capacity for it is still kept, without the rules. NULL where that is
 * missing too: then it cannot be asked of what follows. */
struct survive *survive_new(struct lower *l, const struct state *s, int k);
void survive_free(struct survive *x);

/* What is asked for and does not hold cannot be kept: the most hosts, up to `asked`, whose loss is
 * survivable now. */
int64_t survive_most(struct lower *l, const struct state *s, int64_t asked);

/* The same, counting only losses after which the must rules hold. Users are told this number. */
int64_t survive_most_with_rules(struct lower *l, const struct state *s, int64_t asked);

/* The first function returns true if the N+k reserve may exclude tied VMs. The second function
 * returns true if the reserve does exclude them in state s. */
bool survive_reserve_may_skip_unmovable_vms(const struct model *m);
bool survive_reserve_skips_any_unmovable_vm(struct lower *l, const struct state *s, int k);

/* Returns true if N+k holds for all VMs, including tied ones, and within the must rules. */
bool survive_n_plus_k_holds_for_all_vms(struct lower *l, const struct state *s, int k);

/* Is it still? Every simple way of packing that sufficed at the beginning must suffice, too:
 * whoever judges by one of them alone agrees. */
bool survive_step(struct survive *x);

/* The same, also where their loss is not survivable now: to be asked what is missing. */
struct survive *survive_look(struct lower *l, const struct state *s, int k);

/* Like survive_new(), but checks compatibility once for each class of VMs (lower.h). This is much
 * faster in a large cluster. It is not for plans, because the checker may disagree. */
struct survive *survive_new_by_class(struct lower *l, const struct state *s, int k);

/* How much room is missing as things stand, for all sets of k together: 0, it is survivable; less
 * is nearer to it. QUANTITY_UNKNOWN where there are too many sets to look at. */
int64_t survive_lack(struct survive *x);

/* Like survive_lack(), but places the VMs in one pass, which is fast enough to guide a search. Also
 * returns QUANTITY_UNKNOWN if the hosts' total capacity is too small for any migration to help. */
int64_t survive_estimate_n_plus_k_shortfall(struct survive *x);

/* Returns true if the host came closest to fitting a VM that found no host. After a single pass,
 * also returns true for the current hosts of such VMs. */
bool survive_is_near(const struct survive *x, int host);

/* Would it still be, were host asleep too? It then is, for what is asked later; else it stays up.
 */
bool survive_without(struct survive *x, int host);
void survive_set_host_up(struct survive *x, int host, bool is_up);

/* Place the VMs of one lost host in a single pass, the largest first, each on the host with the
 * most free memory. Fills ret with one move per VM (to MODEL_NONE: no host), and returns their
 * number. */
int survive_restart(struct survive *x, int host, struct planner_move *ret);

#endif
