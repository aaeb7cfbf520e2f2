/* problem.h - what the planner is asked, and what it answers: types alone. The call is planner.h's.
 */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_PROBLEM_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_PROBLEM_H

#include "planner/core/constraints/fit.h"
#include "planner/core/model/fitness.h"
#include "planner/core/model/migration.h"
#include "planner/core/model/model.h"

#define PLANNER_MODES(X)                                                                           \
    X(RELIEVE, "relieve")         /* the smallest sufficient set of VMs leaves the sources */      \
    X(BALANCE, "balance")         /* even out, worth its moves */                                  \
    X(CONSOLIDATE, "consolidate") /* fewest hosts in use */                                        \
    X(DRAIN, "drain")             /* everything leaves the sources */                              \
    X(ENFORCE, "enforce")         /* repair violated rules, touch nothing else */                  \
    X(SECURE, "secure")           /* make room for the loss of n_plus hosts, by few moves */       \
    X(MOVES, "moves")             /* exactly the moves asked for */                                \
    X(RESTART, "restart")         /* VMs of the sources, which are lost, start elsewhere */

enum planner_mode {

#define X(name, text) PLANNER_##name,
    PLANNER_MODES(X)
#undef X
};

struct planner_move {
    int vm, to;
};

/* A policy's answer for one pair. */
struct planner_verdict {
    bool reject;
    char code[64];              /* rejected: the policy's own code */
    char message[FIT_TEXT_MAX]; /* rejected: why */
    milli score;                /* 0..100000, higher is better; used where rank is set */
    char reason[FIT_TEXT_MAX];  /* why this host is good; may be empty */
};

/* What the search weighs; each 0 switches its term off. Costs are in one unit: a milli-point. */
struct planner_weights {
    int64_t imbalance;   /* per 0.1 % of imbalance (0-100 %) */
    int64_t overload;    /* per milli-core (or MiB) above safety_pct of the host */
    int64_t ratio;       /* per MiB that a host's free vCPUs lack of what all hosts have for each */
    int64_t host_used;   /* per host in use */
    int64_t watt;        /* per watt that a host in use draws when idle, or draws now */
    int64_t soft_rule;   /* per violation of a should rule of weight 1 */
    int64_t move;        /* per move */
    int64_t move_gib;    /* per GiB of memory carried */
    int64_t owner_moves; /* per move of the owner with the most of them */
    int64_t distance;    /* per level of the failure domain that a move's ends do not share */
    int64_t score;       /* per point of the policy's score that a move misses */
};

enum planner_even { PLANNER_EVEN_BOTH, PLANNER_EVEN_CPU, PLANNER_EVEN_MEMORY };

#define PLANNER_LIMITS_MAX 8

/* No move takes a host above its limit of this resource. Amounts are thousandths of the unit. */
struct planner_limit {
    int64_t *load;  /* [n_vms] */
    int64_t *room;  /* [n_hosts] in the snapshot; negative if the host is above its limit */
    int64_t *scale; /* [n_hosts] for messages: `unit`s for each unit of load and room; NULL = 1 */
    bool optional;  /* an unknown load or room does not block a move */
    char code[64];  /* of its refusals */
    char name[32], unit[64];
    char advice[128];                  /* how to change the limit; may be empty */
    const struct fitness_bound *bound; /* if the limit is the planner's own; else NULL */
};

/* A host's cost is given for each percent of load from 0 to 200, and is at most PLANNER_COST_MAX,
 * so that the sum over any fleet fits into 64 bits. */
#define PLANNER_CURVE_POINTS 201
#define PLANNER_COST_MAX ((int64_t)10000000000000)

/* A rolling update adds a should rule with this prefix. It is a preference, and always a cost. */
#define PLANNER_ROLL_RULE "roll: "

/* How should rules with a weight of at least 1 are treated. Lighter rules are always a cost. */
enum planner_should {
    PLANNER_SHOULD_AUTO,        /* KEEP, then LAST_RESORT if a drain or a relief is incomplete */
    PLANNER_SHOULD_KEEP,        /* no move makes such a rule worse */
    PLANNER_SHOULD_LAST_RESORT, /* a violation costs more than any choice of host saves */
    PLANNER_SHOULD_WEIGH        /* a violation costs weights.soft_rule */
};

/* How much a plan is needed, and so the worst fitness level at which it may leave a destination. */
enum planner_need {
    NEED_UNCHECKED, /* any: a user has chosen the destinations */
    NEED_OPTIONAL,  /* fit: balancing, consolidation, preferences and returns */
    NEED_RELIEF,    /* tight: the plan prevents harm, or repairs a should rule */
    NEED_SHORTAGE,  /* full, but only for the urgent sources whose VMs are harmed already */
    NEED_NECESSARY, /* harmed, if no wake-up or further migration avoids that; not in hot air */
    NEED_EMERGENCY  /* any, with a single search: the VMs are down, or about to be */
};

/* A policy with a limit of its own raises the planner's bound. A field that is 0 has no effect. */
struct planner_fitness {
    enum planner_need need;
    milli cpu, memory, pressure; /* percent */
    bool has_heat_limit;
    bool accepts_cpu_pressure; /* such a host is then only the last choice */
};

struct planner_problem {
    const struct model *model;
    enum planner_mode mode;
    msec now;            /* wall clock: the snapshot's time or --at */
    msec cooldown_ms;    /* no second move of a VM within; 0 = none */
    bool override_holds; /* class safety, drain or user */
    bool is_for_wishes;  /* of a policy without a trigger; this only changes the remedies */
    bool copy_storage;   /* the caller asks for local disks to be copied */
    /* The plan class to check against storage.local (copy_rule.h). If NULL, the class is derived
     * from the mode, except that an explicit request with copy_storage is not checked. */
    const char *job_class;
    bool places_new_vms; /* see kept_room.h */
    bool power;          /* hosts may be woken for it, and put on standby where it empties them */
    bool packed; /* mode moves: they are what packing found, so that hosts may sleep after them */
    const bool *wake;  /* [n_hosts] sleeping hosts that are woken first, whatever follows; NULL =
                        * none.    They take VMs then */
    bool alternatives; /* say of each action what other hosts would cost; for plans people read */

    /* relieve, drain: the hosts that VMs leave. consolidate: hosts that may be emptied; none = all.
     */
    const int *sources;
    int n_sources;
    const bool *candidate;   /* [n_vms] VMs that may move, NULL = all movable ones */
    const bool *destination; /* [n_hosts] hosts that may receive, NULL = all that are up */
    /* Imbalance is that of these hosts ([n_hosts], NULL = all that are up), and of this. */
    const bool *among;
    enum planner_even even;

    /* A resource of the caller's own, such as degrees: what each VM brings (milli of any one unit),
     * and how much each host may still take. NULL = none. An unknown VM load or host room refuses
     * the pair. The unit's name is for messages. */
    const int64_t *vm_load;     /* [n_vms] */
    const int64_t *host_room;   /* [n_hosts] */
    const int64_t *host_relief; /* [n_hosts] relieve: how much of it must leave; 0 = nothing */
    /* What a VM's load is on the destination, where it differs from vm_load (hosts differ in how
     * much a core heats them): load x host_gain / 1000. NULL = 1000. */
    const int64_t *host_gain; /* [n_hosts] */
    /* What moving a VM costs beside the weights, and in which order moves happen as far as that is
     * safe: the smallest first, then as without it. NULL = nothing; by priority. Thousandths. */
    const int64_t *vm_cost, *vm_order; /* [n_vms] */
    /* [n_vms] The penalty for migrating each VM, as a number of moves. planner_run() sets it. */
    const uint8_t *extra_moves;
    const bool *spare; /* [n_hosts] hosts that should sleep at night; NULL: planner_run() picks */
    const bool
        *awake; /* [n_hosts] hosts that are neither emptied nor put on standby; NULL = none */
    const char *load_unit; /* of what the thousandths are of, for messages: "°C" */

    struct planner_fitness fitness;
    const struct destinations *fitness_costs; /* planner_run() sets it */
    const bool *trades_calm_vms; /* [n_hosts] relieve: sources that take calm VMs; likewise */

    const struct planner_limit *limits;
    int n_limits;
    const struct planner_verdict *excluded; /* [n_hosts] `reject`: it takes no VM; NULL = none */
    /* [PLANNER_CURVE_POINTS] a host's cost by its CPU use and its committed memory; NULL = none. */
    const int64_t *cpu_cost, *memory_cost;
    bool busiest_first;       /* without cpu_cost: use a curve that targets the busiest host */
    const int64_t *vm_tier;   /* [n_vms] drain: higher tiers leave first; NULL = by priority */
    const int64_t *host_tier; /* [n_hosts] relieve: higher tiers are served first; NULL = none */
    const bool *urgent;       /* [n_hosts] their VMs ignore the cooldown; NULL = none */
    msec no_return_ms;        /* no VM returns to its previous host within this time; 0 = none */
    bool empty_spares;        /* consolidate: also empty the hosts that stay awake for n_plus */
    bool exchange;            /* drain: sources may receive VMs */
    enum planner_should should;

    /* Lua's side: NULL = allows all. Called only for pairs that rules and capacity allow, in a
     * fixed order. A call is about the placement last given to judge_state ([n_vms] hosts; NULL:
     * the snapshot). Without judge_state every call is about the snapshot, once a pair at most. */
    void (*judge)(void *ctx, int vm, int host, struct planner_verdict *ret);
    void (*judge_state)(void *ctx, const int *at);
    bool judge_only_filters; /* its scores are all 0 */
    bool judge_adds_no_cost; /* and a move does not pay for that low score */
    void *judge_ctx;

    const struct planner_move *moves; /* mode MOVES */
    int n_moves;
    const struct migration_choice *how; /* asked for by a person; NULL: as is best */

    struct planner_weights weights; /* all 0: the mode's defaults */
    int64_t safety_pct;             /* of capacity; 0 = 85 */
    int64_t min_gain;               /* in cost, that each move must save; mode BALANCE only */
    milli min_return;               /* what moves must save for what they cost: where the search
                                     * weighs them, they count so much dearer. 0 = 1 */
    int64_t max_moves;              /* of VMs; 0 = no bound. Not for moves asked for, and starts */
    enum fit_code max_moves_code;   /* what those are told that it leaves out; 0 = LIMIT */
    msec deadline_ms;               /* every move must have ended by then, from now; 0 = none */
    int64_t n_plus;                 /* QUANTITY_UNKNOWN: the snapshot's limit */
    uint64_t seed;
    int64_t effort;          /* evaluations at most; 0 = the mode's default */
    bool (*stop)(void *ctx); /* asked now and then; true ends the search early. NULL = never */
    void *stop_ctx;
};

/* Unknown inputs (dirty rate, link) give cautious figures, never 0. */
struct planner_estimate {
    int64_t ms, downtime_ms, mib;
};

enum plan_action_type {
    PLAN_MIGRATE,
    PLAN_START,
    PLAN_SHUTDOWN,
    PLAN_SUSPEND,
    PLAN_RESUME,
    PLAN_COPY_STORAGE,
    PLAN_STANDBY,
    PLAN_WAKE,
    PLAN_PREPARE_COPY /* the VM stays on `from`, and `to` gets kept copies of its disks */
};

/* Another host an action might have chosen, all other actions as they are. */
struct planner_alternative {
    int host;      /* the source itself: not moving */
    int64_t cost;  /* more than the chosen one; QUANTITY_UNKNOWN: refused, why says why */
    char code[64]; /* refused: as in planner_refusal */
    char message[FIT_TEXT_MAX];
};

#define PLANNER_ALTERNATIVES 6

struct planner_action {
    enum plan_action_type type; /* standby and wake have no VM, the host is `to`; a VM that is shut
                                 * down or suspended stays: from is to */
    int vm, from, to;
    int step;
    bool parking;                  /* a stop on the way, to make way for another VM */
    bool over_hold, over_cooldown; /* the class goes over one that forbids the move */
    bool is_final;                 /* a shutdown that no start is to follow */
    struct migration_choice how;
    bool has_requested_settings; /* a user signed `how`, so the planner may only lower its limits */
    bool has_replaced_settings;  /* the policy's hook chose one connection, which was unsafe */
    uint32_t optional_limit_mib_s; /* its share of the link if the plan is optional, else 0 */
    struct planner_estimate estimate;
    char reason[2 * FIT_TEXT_MAX];
    char overrides[FIT_TEXT_MAX]; /* the policies that object to the action, and why; or empty */
    struct planner_alternative *alternatives; /* owned; the cheapest first, then those refused */
    int n_alternatives, n_hosts_fit;          /* hosts that could take it, the chosen one too */
};

#define PLANNER_CONFLICT_MAX 8

struct planner_refusal {
    int vm;        /* MODEL_NONE: about a host or the whole */
    int host;      /* MODEL_NONE: no host would do */
    int nearest;   /* the host that the advice is about, or MODEL_NONE */
    char code[64]; /* of proto/refusals.h, or the policy's own */
    bool passes;   /* drain: what the code calls final may pass here, as what is behind it may */
    struct fit_refusal why;
    const char
        *fallback; /* what its policy would do instead: "shutdown", "suspend"; NULL: nothing */
    int rules[PLANNER_CONFLICT_MAX], n_rules; /* RULES_CONFLICT: a smallest set, of the model's */
};

/* One host, before and after. */
struct planner_forecast {
    int64_t vms, memory_mib, vcpus;
    milli used_cores; /* QUANTITY_UNKNOWN where a VM's use is not known */
    int64_t load;     /* the caller's resource: change only; before is 0 */
};

struct planner_result {
    struct planner_action *actions; /* sorted by step, then VM id */
    int n_actions;
    int n_steps; /* steps are barriers; actions of one step may run at the same time */
    struct planner_refusal *refusals;
    int n_refusals;
    struct planner_forecast *before, *after; /* [n_hosts] */
    milli imbalance_before, imbalance_after; /* percent */
    int64_t hosts_used_before, hosts_used_after;
    int64_t cost_before, cost_after; /* of the search's objective, saturated */
    int64_t saved, spent; /* the benefit and the cost of the moves, in cost units (result.c) */
    bool limited;         /* max_moves left something out */
    int64_t violations_before, violations_after; /* of must rules */
    int64_t broken_should_rules;                 /* after the plan */
    int64_t n_plus;         /* hosts whose loss was to stay survivable after each step ... */
    int64_t n_plus_kept;    /* ... and of how many it does: no more than at the start */
    int64_t relief_missing; /* relieve: how much could not leave, over all sources */
    bool proven;   /* no plan reaches more of the goal, or as much by fewer moves (refine.h) ... */
    bool cheapest; /* ... nor by as many at less cost */
    enum fitness_level fitness; /* of the worst destination, unless the need is unchecked */
    int64_t makespan_ms;
    int64_t effort;            /* evaluations used: give it as problem.effort to replay */
    const char *stopped_by;    /* "done", "effort", "clock" */
    char reason[FIT_TEXT_MAX]; /* no actions: why there is nothing to do */
    bool must_rules_hold;      /* no actions, and PLANNER_ENFORCE had nothing to repair */
};

#endif
