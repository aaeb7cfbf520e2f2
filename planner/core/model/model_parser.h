/* model_parser.h - a snapshot half read: what model_parse.c has gathered, and model_resolve.c puts
 * into the model. Pure; internal to the reading of snapshots. */
#ifndef SKEIN_PLANNER_CORE_MODEL_MODEL_PARSER_H
#define SKEIN_PLANNER_CORE_MODEL_MODEL_PARSER_H

#include "planner/core/model/fleet_model.h"
#include "planner/core/model/model_fields.h"

struct raw_hold {
    const char *host_name, *vm_name, *to_name;
    int64_t memory_mib, vcpus;
    int index;
};

struct member {
    char *key, *text; /* owned; text is the canonical value, NULL for the streamed ones */
};

/* The strings and rules that several documents have in common; see model_extend.h. */
struct model_shared {
    struct intern strings;
    struct raw_rule *rules; /* those of the first document; owned */
    size_t n_rules;
    bool is_base; /* the document's elements outlive its model, in the arena of the strings */
    struct model_vm *vms; /* those of the base, followed by those of model_extend(); owned */
    size_t cap_vms;
    const struct model *previous; /* supplies the hosts that the document lacks; or NULL */
};

struct parser {
    struct fields_ctx c; /* first: callbacks get it */
    struct model *m;
    struct model_shared *shared; /* or NULL */
    struct arena *vm_arena;      /* for the parts of VMs */
    struct raw_host *hosts;
    size_t n_hosts, cap_hosts;
    struct raw_vm *vms;
    size_t n_vms, cap_vms;
    struct model_vm unknown_vm; /* copying it is faster than setting each member */
    struct raw_rule *rules;
    size_t n_rules, cap_rules;
    struct raw_hold *flights, *reservations;
    size_t n_flights, cap_flights, n_reservations, cap_reservations;
    struct buf canon;       /* of elements, back to back */
    struct member *members; /* of the top object */
    size_t n_members, cap_members;
    bool makes_digest;
    bool have_schema, have_hosts, have_vms, have_rules;
};

/* The place of a struct raw_rule in the document, for fields_bad() and fields_warn(). */
#define RULE_PLACE(raw) (&(struct where){&(struct where){.key = "rules"}, NULL, (raw)->index})

/* Everything was read: sorts hosts, VMs and rules into the model, and finds what names mean. */
int model_resolve(struct parser *p);

int model_refuse_duplicate_vm(const struct parser *p, int index, const char *id);

/* Either a fleet, or the text of a snapshot. */
struct model_source {
    const struct fleet_model *fleet;
    const char *text;
    size_t len;
    struct model_sequence *sequence; /* supplies the VMs that the text omits; or NULL */
    bool needs_no_digest;            /* which takes a third of the time of parsing */
    bool is_from_replay;             /* the text is valid JSON, and its history is canonical */
};

/* Like model_parse(). With `shared`, the model has no digest. */
int model_parse_shared(const struct model_source *source, struct model_shared *shared,
                       struct model **ret, struct err *err);
/* Returns the string table to p->shared, and stores or supplies the rules. Adds the hosts
 * of p->shared->previous.
 */
void model_share(struct parser *p);

/* ---- model_merge.c ---- */

/* Adds the previous model's hosts that the document lacks, as if the parser had just read them. */
void model_keep_hosts(struct parser *p);
/* Gives the model the document's VMs, and the previous model's VMs on the kept hosts. p->hosts and
 * p->vms must be sorted. The previous model's VMs are invalid afterwards. */
int model_merge_vms(struct parser *p);
/* Returns shared->vms with capacity for n VMs. The array may move. */
struct model_vm *model_reserve_vms(struct model_shared *shared, size_t n);

#endif
