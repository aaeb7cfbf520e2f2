/* api_internal.h - what the files of the API share; see api.h. */
#ifndef SKEIN_PLANNER_WORKER_API_API_INTERNAL_H
#define SKEIN_PLANNER_WORKER_API_API_INTERNAL_H

#include "planner/core/constraints/places.h"
#include "planner/core/model/profile.h"
#include "planner/worker/api/api.h"
#include "planner/worker/api/fields.h"

#define N_PARTS 4
#define FIELDS_MAX 16 /* of one part; one more does not compile */

enum kind { KIND_NONE, KIND_HOST, KIND_VM, KIND_CONTEXT };

struct view {
    int *place;                          /* [n_vms] host, or MODEL_NONE */
    struct figures *figures;             /* [n_hosts] */
    int ref_context, ref_hosts, ref_vms; /* objects made so far */
};

/* host:after(vm), host:without(vm) and their parts are a number each, see api/parts.c: part 4 bits
 * (0: the host, else 1 + index of the part), after 1, view 12, host 20, vm 24. */
#define PROJECTION_PART ((uintptr_t)15)
#define PROJECTION_AFTER ((uintptr_t)1 << 4)

static inline uintptr_t projection_of(int view, int host, int vm)
{
    return (uintptr_t)view << 5 | (uintptr_t)host << 17 | (uintptr_t)vm << 37;
}

/* The pair that was judged last: its objects live as long as their view, so that equal addresses
 * mean them, and nobody has to ask which they are. NULL before the view's first. */
struct judged {
    const void *host_object, *vm_object;
    uintptr_t pair; /* as projection_of() */
};

/* What the last projection that was looked at is; policies often ask for several of its fields. */
struct projected {
    uintptr_t which; /* without its part; PROJECTION_NONE: nothing yet */
    const struct model_host *host;
    struct figures figures;
};

#define PROJECTION_NONE UINTPTR_MAX

/* The name of a part (`part` 0), or of a field of the part `part`, and its number. */
struct known_name {
    const void *name;
    unsigned part, number;
};

#define NAMES_KNOWN 64

struct api {
    struct policy *policy;
    lua_State *L;
    const struct model *model;
    msec now, cooldown_ms;
    uint64_t seed;
    milli *heat;
    bool *movable;
    bool *has_failed;             /* [host] see api_mark_failed() */
    int n_hosts;                  /* of the model, which may be freed first */
    bool *is_asleep;              /* [host] in the snapshot, whatever a search assumes later */
    struct model_host **woken;    /* [host] see woken.h; made at its first use */
    struct past_move *past_moves; /* see history.c; listed at their first use */
    int *first_arrival;           /* [host] by api_place(): a VM, or MODEL_NONE */
    int *next_arrival;            /* [vm] the next one on its host, in the model's order */
    int ref_keys; /* the names of the fields that api_place() changes, in a Lua table */
    struct view views[API_PROJECTED + 1];
    int n_views;
    int ref_class[KIND_CONTEXT + 1]; /* metatable of the values behind an object */
    int ref_part[N_PARTS];
    /* Interned by Lua, see l_keep_name(). */
    const void *part_names[N_PARTS], *field_names[N_PARTS][FIELDS_MAX];
    struct known_name known[NAMES_KNOWN]; /* what was found lately, by the name's address */
    struct judged judged;
    struct projected last;
    json_t *notes;
    json_t *decisions;         /* the snapshot's decision_state, once it was asked for */
    json_t *history;           /* likewise */
    struct profile *week;      /* likewise; owned */
    struct places *places[2];  /* likewise; without and with the N+k reserve */
    int8_t survives[8];        /* [hosts lost] as the snapshot has it: 0 not asked, 1 no, 2 yes */
    bool is_partial;           /* see api_set_partial() */
    unsigned cluster_reads;    /* likewise */
    const json_t *whole_racks; /* likewise */
    bool missed_neighbours;
    int staging;                     /* the host on which new VMs wait, or MODEL_NONE */
    int lifted;                      /* see api_lift() */
    const char *why;                 /* see api_set_why(); NULL in a policy's own evaluation */
    const char *goal;                /* likewise */
    const struct api_mover *mover;   /* only while the hook plan runs */
    json_t *reads[KIND_CONTEXT + 1]; /* {field: true}; NULL with api = 1 */
    json_t *memory;                  /* as the snapshot has it, once it was asked for */
    int ref_memory;
    json_t *timers; /* of c:sustained in this evaluation, or NULL */
    struct api_refusal *refusals;
    size_t n_refusals, cap_refusals;
};

/* An object's identity: kind, view, index in one number. */
static inline lua_Integer object_identity(enum kind k, int view, int index)
{
    return (lua_Integer)index << 24 | (lua_Integer)view << 4 | (lua_Integer)k;
}

struct object {
    enum kind kind;
    int view, index;
};

static inline struct object object_of(lua_Integer id)
{
    return (struct object){(enum kind)(id & 15), (int)(id >> 4 & 0xfffff), (int)(id >> 24)};
}

/* The values of an object hold its identity under the api's address, where no policy can look. */
static inline struct object object_self(struct api *a, int idx)
{
    if (lua_type(a->L, idx) != LUA_TTABLE)
        return (struct object){0};
    lua_rawgetp(a->L, idx, a);
    lua_Integer id = lua_tointeger(a->L, -1);
    lua_pop(a->L, 1);
    return object_of(id);
}

static inline struct api *api_of(lua_State *L)
{
    return sandbox_user(L);
}

/* ---- api/values.c: numbers and texts of the model as Lua has them */

/* Set a field of the table on top; nothing where the value is unknown. May raise. */
void l_put_milli(lua_State *L, const char *key, milli v);
void l_put_integer(lua_State *L, const char *key, int64_t v);
void l_put_text(lua_State *L, const char *key, const char *s);
void l_put_seconds(lua_State *L, const char *key, msec wall);

/* Push the value, or nil where it is unknown. */
void api_push_metric(lua_State *L, int64_t v, int scale); /* scale: see metrics.h */
void api_push_milli(lua_State *L, milli v);
void api_push_integer(lua_State *L, int64_t v);
void api_push_percent(lua_State *L, int64_t part, int64_t whole);
void api_push_tri(lua_State *L, enum tri t);
void api_push_seconds(lua_State *L, msec wall);

int64_t api_difference(int64_t a, int64_t b); /* unknown where one is */

/* Push a new table. */
void l_fill_tags(lua_State *L, const struct model_tags *tags);
void l_fill_values(lua_State *L, const struct model_values *values);
void l_fill_strings(lua_State *L, const struct model_strings *s);
void l_fill_storage(lua_State *L, const struct model_host *h);

/* Raise: index 2 is no field of a `what`; the nearest of names was perhaps meant. */
int l_no_such_field(lua_State *L, const char *what, const char *const *names);
/* Pushes a metatable under which an absent field is nil if names lists it, and else an error. */
void l_push_checked_metatable(lua_State *L, const char *what, const char *const *names);

/* ---- api/parts.c: host.cpu, host.mem, host.temp, host.power, and the same in projections */

struct part;

struct seen {
    const struct model_host *host;
    const struct figures *figures;
};

const struct part *api_part_named(const char *name); /* NULL: no part */
void l_push_part(struct api *a, const struct part *part, struct seen x);
/* Methods. */
int l_after(lua_State *L);
int l_without(lua_State *L);
int l_pct(lua_State *L); /* self.util */
void l_set_part_classes(struct api *a);
void l_set_projection_class(struct api *a);

/* ---- api/context.c */

/* Methods of VMs. */
int l_destinations(lua_State *L);
int l_seconds_to(lua_State *L);

/* ---- api/hooks_shared.c, api/memory.c, api/reads.c */

int l_request_move(lua_State *L);
int l_request_standby(lua_State *L);
int l_request_wake(lua_State *L);
int l_request_stop(lua_State *L);
int l_request_retire(lua_State *L);
int l_request_run(lua_State *L);
int l_request_start(lua_State *L);
int l_announce(lua_State *L);
lua_Number l_seconds(lua_State *L, struct api *a, int idx); /* of a number or a duration */
int l_sustained(lua_State *L);
void l_push_memory(struct api *a);
void api_note_read(struct api *a, enum kind kind, const char *field);
void l_push_tags(struct api *a, struct object o); /* the table is not frozen yet */

/* ---- api/history.c */

const json_t *api_decision_state(struct api *a); /* or NULL */

void l_push_recent_moves(struct api *a, const char *list); /* a key of decision_state */

/* Methods: of hosts and VMs, of c. */
int l_history(lua_State *L);
int l_usual(lua_State *L);
int l_usual_range(lua_State *L);

/* ---- api/objects.c */

void l_new_values(struct api *a, struct object o,
                  int fields); /* a table of values of that object */
void l_add_method(struct api *a, const char *name, lua_CFunction f);
int l_missing_field(lua_State *L);
int l_list_object_fields(lua_State *L); /* for pairs() */

/* Returns the host, or its projection while api_show_woken() shows that. */
const struct model_host *api_get_host(const struct api *a, int host);

/* Add the VM to the host's figures (sign +1), or take it away (-1). Never raises. */
void api_move_figures(const struct api *a, struct figures *f, int vm, int host, int sign);

/* Returns how old a measurement was when the snapshot was taken. An evaluation for another time
 * thus sees the same measurements as current. */
static inline msec api_age(const struct api *a, msec measured_at)
{
    msec taken_at = a->model->taken_at != QUANTITY_UNKNOWN ? a->model->taken_at : a->now;
    return MAX(sat_sub(taken_at, measured_at), (msec)0);
}

#endif
