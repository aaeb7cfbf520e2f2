/* survive.h - would the rest hold the VMs of lost hosts? Pure.
 * Asked of k = n_plus occupied hosts at a time: do their VMs fit on the other hosts that are up, in
 * memory, vCPUs, huge pages and compatibility, and within the must rules (survive_rules.h)? Room
 * promised to moves under way is not counted. A yes is proved by a packing; packing is hard, so
 * that a search with a bound says what counts: the checker has the same one, in code of its own,
 * and comes to the same answer.
 *
 * A VM is tied if no other host could run it, even if that host were up and empty. If any host can
 * enter standby, the reserve leaves tied VMs out, because keeping hosts awake does not help them.
 * The plan then says so ("kept_without_tied"), and the checker enforces the reserve for the rest.
 */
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

/* Whether the N+k reserve may exclude tied VMs, and whether it excludes any. */
bool survive_may_skip_vms(const struct model *m);
bool survive_skips_any_vm(struct lower *l, const struct state *s, int k);

/* Is the loss of k survivable for every VM, also for the tied ones, and within the must rules? */
bool survive_is_whole(struct lower *l, const struct state *s, int k);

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

/* The same, if the VMs are placed in a single pass. This is fast enough to guide a search. Returns
 * QUANTITY_UNKNOWN also if no migration can help, because the hosts are too small in sum. */
int64_t survive_lack_in_one_pass(struct survive *x);

/* Is it one of the hosts that lacked least for those that found none? After a single pass, the
 * hosts of those VMs count too. */
bool survive_is_near(const struct survive *x, int host);

/* Would it still be, were host asleep too? It then is, for what is asked later; else it stays up.
 */
bool survive_without(struct survive *x, int host);
void survive_set_up(struct survive *x, int host, bool is_up);

/* Place the VMs of one lost host in a single pass, the largest first, each on the host with the
 * most free memory. Fills ret with one move per VM (to MODEL_NONE: no host), and returns their
 * number. */
int survive_restart(struct survive *x, int host, struct planner_move *ret);

#endif
