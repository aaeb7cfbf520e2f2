#include "agent/core/planning/start_order.h"

#include <stdio.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/tags.h"
#include "proto/base/names.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define TIMEOUT_DEFAULT_S 300
#define TIMEOUT_MAX_S 86400
#define ANSWER_VALID_MS 5000 /* how long a probe result is valid; enough to plan a restart */
#define PROBE_LOST_MS 30000  /* a probe without a result is repeated after this time */
#define FORGET_MS 120000     /* an entry that is unused for this long is dropped */

/* The state of a waiting VM or of a dependency. All times are monotonic, and 0 means never. */
struct entry {
    char uuid[UUID_SIZE];
    uint64_t outage; /* the VM's down_since_ms; the entry is reset if that changes */
    msec used;
    msec waits_since;
    msec held_at;   /* time of the last check that delayed the VM's start */
    bool timed_out; /* the timeout has expired, and an audit record was written */
    uint64_t probe; /* identifies the running probe job; 0: none */
    msec probed, answered;
};

struct start_order {
    struct entry **entries;
    size_t n, cap;
    json_t *names; /* {name: [UUID]}, built at log index names_index; or NULL */
    uint64_t names_index;
};

struct start_order *start_order_new(void)
{
    return xcalloc(1, sizeof(struct start_order));
}

void start_order_free(struct start_order *o)
{
    if (o == NULL)
        return;
    for (size_t i = 0; i < o->n; i++)
        free(o->entries[i]);
    free(o->entries);
    json_decref(o->names);
    free(o);
}

/* ---- the tags ---- */

/* Returns the VM's start order timeout, or the default for an invalid tag. problem may be NULL. */
static int64_t timeout_s(const struct state *state, const Skein__VmDetail *vm, struct err *problem)
{
    const char *text = tags_get_for_vm(state_settings(state), vm, START_ORDER_TIMEOUT_TAG);
    int64_t seconds;
    if (text == NULL)
        return TIMEOUT_DEFAULT_S;
    if (quantity_parse_whole(text, UNIT_SECONDS, 0, TIMEOUT_MAX_S, &seconds, NULL) == 0)
        return seconds;
    err_set(problem, ERR_INVALID,
            START_ORDER_TIMEOUT_TAG " \"%.64s\" is not a duration from 0s to 24h", text);
    return TIMEOUT_DEFAULT_S;
}

static void index_names(struct start_order *o, const struct state *state)
{
    if (o->names != NULL && o->names_index == state_index(state))
        return;
    json_decref(o->names);
    o->names = json_object();
    o->names_index = state_index(state);
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = ha_vms(state_ha(state), &vms); i-- > 0;)
        json_array_append_new(json_put_array(o->names, vms[i]->name), json_string(vms[i]->uuid));
}

/* Returns a new list of the UUIDs of the VMs that this VM's ha.after tag names. A name matches
 * every VM with that name. problem may be NULL. */
static json_t *list_named(struct start_order *o, const struct state *state,
                          const Skein__VmDetail *vm, struct err *problem)
{
    _cleanup_json_ json_t *words =
        names_split(tags_get_for_vm(state_settings(state), vm, START_ORDER_TAG), NAMES_COMMAS);
    json_t *uuids = json_array();
    JSON_EACH (item, words) {
        const char *word = json_string_value(item);
        index_names(o, state);
        if (json_object_get(o->names, word) != NULL)
            json_array_extend(uuids, json_object_get(o->names, word));
        else if (ha_vm(state_ha(state), word) != NULL)
            json_array_append_new(uuids, json_string(word));
        else if (problem != NULL)
            err_set(problem, ERR_NOT_FOUND, START_ORDER_TAG " names \"%.64s\", which is not a VM",
                    word);
    }
    return uuids;
}

/* Returns the VM details from the stored definition, or NULL. *ret_definition owns the result. */
static const Skein__VmDetail *read_detail(const Skein__VmRecord *record,
                                          ProtobufCMessage **ret_definition)
{
    struct err err;
    if (record == NULL || record->definition == NULL ||
        host_signed_peek(record->definition, &skein__vm_definition__descriptor, ret_definition,
                         &err) < 0)
        return NULL;
    return ((const Skein__VmDefinition *)*ret_definition)->vm;
}

/* Returns true if the VM `uuid` is the VM `goal`, or depends on it directly or indirectly. */
static bool leads_to(struct start_order *o, const struct state *state, const char *uuid,
                     const char *goal)
{
    _cleanup_json_ json_t *queue = json_pack("[s]", uuid), *seen = json_object();
    JSON_EACH (item, queue) {
        const char *next = json_string_value(item);
        _cleanup_(decoded_freep) ProtobufCMessage *definition = NULL;
        if (strcmp(next, goal) == 0)
            return true;
        if (json_object_get(seen, next) != NULL)
            continue;
        json_object_set_new(seen, next, json_true());
        const Skein__VmDetail *vm = read_detail(ha_vm(state_ha(state), next), &definition);
        _cleanup_json_ json_t *further = vm != NULL ? list_named(o, state, vm, NULL) : NULL;
        json_array_extend(queue, further);
    }
    return false;
}

/* Lists the VMs that this VM depends on, except those that would form a dependency cycle. */
static json_t *list_awaited(struct start_order *o, const struct state *state,
                            const Skein__VmDetail *vm, struct err *problem)
{
    json_t *uuids = list_named(o, state, vm, problem);
    for (size_t i = json_array_size(uuids); vm->uuid != NULL && i-- > 0;) {
        const char *uuid = json_string_value(json_array_get(uuids, i));
        if (!leads_to(o, state, uuid, vm->uuid))
            continue;
        if (problem != NULL)
            err_set(problem, ERR_INVALID, START_ORDER_TAG " forms a cycle through VM %s",
                    ha_vm(state_ha(state), uuid)->name);
        json_array_remove(uuids, i);
    }
    return uuids;
}

json_t *start_order_describe(struct start_order *o, const struct state *state,
                             const Skein__VmDetail *vm)
{
    struct err problem = {0};
    const char *named = tags_get_for_vm(state_settings(state), vm, START_ORDER_TAG);
    if (named == NULL)
        return NULL;
    int64_t seconds = timeout_s(state, vm, &problem);
    json_decref(list_awaited(o, state, vm, &problem));
    return json_pack("{s:o, s:I, s:o?}", "vms", names_split(named, NAMES_COMMAS), "timeout_s",
                     (json_int_t)seconds, "problem",
                     problem.code != ERR_OK ? json_string(problem.msg) : NULL);
}

/* ---- waiting ---- */

static void forget_unused(struct start_order *o, msec now)
{
    for (size_t i = o->n; i-- > 0;) {
        if (now - o->entries[i]->used < FORGET_MS)
            continue;
        free(o->entries[i]);
        o->entries[i] = o->entries[--o->n];
    }
}

static struct entry *entry_of(const struct start_order_context *c, const Skein__VmRecord *record)
{
    struct start_order *o = c->order;
    size_t i = FIND_POINTER_INDEX_BY_TEXT(o->entries, o->n, uuid, record->uuid);
    if (i == o->n)
        ARRAY_APPEND(o->entries, o->n, o->cap, xcalloc(1, sizeof(struct entry)));
    struct entry *e = o->entries[i];
    if (e->outage != record->down_since_ms)
        *e = (struct entry){.outage = record->down_since_ms};
    snprintf(e->uuid, sizeof e->uuid, "%s", record->uuid);
    e->used = c->step->now.mono;
    return e;
}

static int check_answers(const struct start_order_context *c, const Skein__VmRecord *record,
                         struct entry *e, struct err *err)
{
    _cleanup_(decoded_freep) ProtobufCMessage *definition = NULL;
    _cleanup_(buf_done) struct buf addresses = {0};
    const Skein__VmDetail *vm = read_detail(record, &definition);
    msec now = c->step->now.mono;
    if (vm == NULL || vm->n_answers == 0 ||
        (e->answered != 0 && now - e->answered < ANSWER_VALID_MS))
        return 0;
    for (size_t i = 0; i < vm->n_answers; i++)
        buf_addf(&addresses, "%s%s", i > 0 ? " " : "", vm->answers[i]);
    if (e->probe == 0 || now - e->probed >= PROBE_LOST_MS) {
        struct hv_job job = {.kind = HV_REACH, .definition = xstrdup(addresses.data)};
        e->probe = effect_job(c->step, OWNER_LEADER, &job);
        e->probed = now;
    }
    return err_set(err, ERR_UNAVAILABLE, "%s does not answer at %s yet", record->name,
                   addresses.data);
}

/* Returns 0 if the dependency is ready, or if Skein is not going to start that VM. */
static int check_ready(const struct start_order_context *c, const Skein__VmRecord *record,
                       struct entry *e, struct err *err)
{
    if (record->state != HA_RECORD(RUNNING)) {
        bool is_coming = (record->protect && record->state != HA_RECORD(STOPPED)) ||
                         (c->is_coming != NULL && c->is_coming(c->state, record));
        return is_coming ? err_set(err, ERR_UNAVAILABLE, "%s does not run yet", record->name) : 0;
    }
    e->held_at = 0;
    /* After a power cut, a record says "running" until its host has reported the reboot. */
    const struct view_host *host = view_find(c->view, record->host);
    if (reports_has_active_vm(host, c->step, record->uuid, REPORTS_ANY_TIME) != TRI_YES)
        return err_set(err, ERR_UNAVAILABLE, "%s is not known to run on %s", record->name,
                       record->host);
    return check_answers(c, record, e, err);
}

int start_order_check_dependencies_ready(const struct start_order_context *c,
                                         const Skein__VmRecord *record, const Skein__VmDetail *vm,
                                         struct err *err)
{
    _cleanup_json_ json_t *awaited = list_awaited(c->order, c->state, vm, NULL);
    msec now = MAX(c->step->now.mono, (msec)1);
    struct err why = {0};
    if (json_array_size(awaited) == 0)
        return 0;
    forget_unused(c->order, now);
    struct entry *own = entry_of(c, record);
    if (own->waits_since == 0)
        own->waits_since = now;
    JSON_EACH (item, awaited) {
        const Skein__VmRecord *other = ha_vm(state_ha(c->state), json_string_value(item));
        struct entry *e = entry_of(c, other);
        /* While the dependency is itself waiting for a VM, keep resetting this VM's timeout. */
        if (check_ready(c, other, e, &why) < 0 && e->held_at != 0 && now - e->held_at < FORGET_MS)
            own->waits_since = now;
    }
    int64_t seconds = timeout_s(c->state, vm, NULL);
    if (why.code != ERR_OK && now - own->waits_since < seconds * 1000) {
        own->held_at = now;
        return err_set(err, ERR_UNAVAILABLE, "start order: %s (timeout %lld s)", why.msg,
                       (long long)seconds);
    }
    own->held_at = 0;
    if (why.code != ERR_OK && !own->timed_out)
        effect_audit(c->step, "ha.start_order_timeout", "{s:s, s:s, s:s}", "vm", record->name,
                     "uuid", record->uuid, "reason", why.msg);
    own->timed_out = own->timed_out || why.code != ERR_OK;
    return 0;
}

bool start_order_on_probe_result(struct start_order *o, const struct step *s,
                                 const struct hv_result *result)
{
    for (size_t i = 0; i < o->n; i++) {
        struct entry *e = o->entries[i];
        if (e->probe == 0 || e->probe != result->job)
            continue;
        e->probe = 0;
        if (result->err.code == ERR_OK)
            e->answered = MAX(s->now.mono, (msec)1);
        return result->err.code == ERR_OK;
    }
    return false;
}
