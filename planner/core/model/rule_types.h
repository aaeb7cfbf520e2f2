/* rule_types.h - the types of rules, a row each; docs/development/extending.md says how one is
 * added. */
#ifndef SKEIN_PLANNER_CORE_MODEL_RULE_TYPES_H
#define SKEIN_PLANNER_CORE_MODEL_RULE_TYPES_H

/* name (its refusal is FIT_RULE_name), in documents, what is counted (INST_..., search/kinds.h;
 * PLACE: nothing, it is about a VM and hosts), the scope where none is said, the member it needs */
#define RULE_TYPES(X)                                                                              \
    X(ANTI_AFFINITY, "anti-affinity", APART, HOST, NOTHING)                                        \
    X(AFFINITY, "affinity", TOGETHER, HOST, NOTHING)                                               \
    X(RUN_ON, "run-on", PLACE, HOST, HOSTS)                                                        \
    X(NOT_ON, "not-on", PLACE, HOST, HOSTS)                                                        \
    X(SPREAD, "spread", SPREAD, DOMAIN, MINIMUM)                                                   \
    X(AT_MOST, "at-most", TOGETHER, HOST, MAXIMUM)                                                 \
    X(DEPENDS_ON, "depends-on", BESIDE, HOST, NOTHING)                                             \
    X(EXCLUSIVE, "exclusive", ALONE, HOST, NOTHING)                                                \
    X(SEPARATE, "separate", SEPARATE, HOST, NOTHING)                                               \
    X(KEEP, "keep", PLACE, HOST, NOTHING)

enum rule_type {

#define X(name, text, kind, scope, needs) RULE_##name,
    RULE_TYPES(X)
#undef X
};

enum rule_scope { SCOPE_HOST, SCOPE_DOMAIN };

enum rule_need { NEEDS_NOTHING, NEEDS_HOSTS, NEEDS_MINIMUM, NEEDS_MAXIMUM };

struct rule_type_info {
    const char *name;
    enum rule_scope scope;
    enum rule_need needs;
};

const struct rule_type_info *rule_type_info(enum rule_type t);

#endif
