/* wishes.h - the plan of a policy without a trigger. Inside the worker only.
 *
 * Such a policy wishes that VMs move: by c:move(), or because they are where its allow, limits or
 * prefer do not want them. Each wish gets a destination at once, so that later wishes see its
 * effect. Otherwise, two VMs that avoid or seek each other would both move. The wishes then become
 * an ordinary drain of just these VMs, which the planner checks, orders and explains. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_WISHES_H
#define SKEIN_PLANNER_WORKER_EVALUATE_WISHES_H

#include "planner/core/solve.h"
#include "planner/worker/evaluate/evaluate.h"

#define WISHES_MOVES_MAX 200 /* in one plan; the next plan continues */
#define WISHES_STUCK_MAX 16  /* VMs without a destination that one plan explains */

enum wish_strength {
    WISH_MUST,   /* without a destination, the planner tries harder, and explains a failure */
    WISH_TRY,    /* without a destination, the wish is dropped, because another VM may do */
    WISH_PREFER, /* only for a destination that all policies together prefer to the present host */
};

struct wish {
    enum wish_strength strength;
    enum planner_need need;
    bool is_provisional; /* `to` would need relief, so the planner may wake a better host */
    bool is_repair;      /* the VM violates the policy's allow or limits where it is */
    bool *hosts;         /* [n_hosts] the possible destinations; NULL: all */
    int to;              /* the chosen destination, or MODEL_NONE */
    char why[FIT_TEXT_MAX];
};

struct wishes {
    struct evaluation *e;
    struct wish **of; /* [n_vms] or NULL */
    int n_moves, n_stuck, n_wishes;
    int n_requests;                    /* calls of c:move() */
    enum planner_need need;            /* the highest need of a wish */
    struct destinations *destinations; /* follows `solve` */
    struct planner_problem problem;
    struct solve solve;           /* the placement after the wishes so far; made at its first use */
    struct planner_move *waiting; /* the policy's plan that awaits approval */
    int n_waiting;
    char **power_why;    /* [n_hosts] why the host should wake or enter standby, or NULL */
    char **vm_power_why; /* [n_vms] why the VM should shut down or start, or NULL */
    json_t *next_stops, *next_starts; /* {UUID: ms} from c:announce(), or NULL */
    bool is_power_only;               /* the search serves only those requests (power_wishes.h) */
    bool makes_room;                  /* VMs without a wish may move out of the way */
    bool has_misplaced_vms;           /* a VM is on a refused host, or a sum is above its limit */
    bool is_out_of_time;              /* the preferences of some VMs were not examined */
    bool has_enough_standby;          /* c:standby() names all hosts, and one is in standby */
    bool has_too_small_gain;          /* a VM prefers another host, but not enough for a move */
    milli best_own_points;     /* for the next WISH_PREFER: the policy's highest rating of a host */
    char remark[FIT_TEXT_MAX]; /* something that the policy wants, but that is not a wish */
};

/* Collects the wishes, and sets e's trigger, reason, objective, sources and candidates. */
int wishes_collect(struct evaluation *e, struct err *err);
void wishes_free(struct wishes *w); /* NULL is fine */

/* Returns the VM's destination, or MODEL_NONE. A VM moves for at most one wish. */
int wishes_add(struct wishes *w, int vm, const bool *hosts, enum wish_strength strength,
               const char *why);

/* Adds the wishes that follow from the policy's allow, limits and prefer (repairs.c). */
void wishes_add_repairs(struct wishes *w);

/* Returns a VM that violates allow or limits, and has no destination in e->result, or MODEL_NONE.
 */
int wishes_find_stranded_vm(const struct wishes *w);

/* Drops the shutdowns and starts, none of which is possible, if the policy has other wishes. */
bool wishes_turn_to_moves(struct wishes *w);

/* Sets e->result. */
int wishes_plan(struct evaluation *e, struct err *err);

/* Returns the reason for a VM's move in e->result. */
const char *wishes_explain_move(const struct wishes *w, int vm);

/* The search's filter. */
void wishes_judge(const struct wishes *w, int vm, int host, struct planner_verdict *ret);

#endif
