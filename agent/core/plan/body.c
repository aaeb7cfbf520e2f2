/* plan/body.c - reading a plan's body, which may come from anyone. */
#include <stdio.h>

#include "agent/core/base/approved_files.h"
#include "agent/core/plan/plan.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define N_PLUS_MAX 1000 /* the most that an objective may ask for */
#define GIGABIT_MS_PER_MIB 9
#define MS_MAX (30LL * 86400000) /* a prediction longer than a month is nonsense */

/* A place in the body, for messages: "plan: steps[0].actions[2]". */
struct place {
    const json_t *object;
    char path[64];
};

static int get_text(const struct place *at, const char *key, char **ret, struct err *err)
{
    const char *text = json_string_value(json_object_get(at->object, key));
    if (text == NULL)
        return err_set(err, ERR_INVALID, "%s.%s: text is missing", at->path, key);
    if (strlen(text) > CODEC_TEXT_MAX)
        return err_set(err, ERR_LIMIT, "%s.%s: longer than %d bytes", at->path, key,
                       CODEC_TEXT_MAX);
    *ret = xstrdup(text);
    return 0;
}

static int get_name(const struct place *at, const char *key, size_t max, char **ret,
                    struct err *err)
{
    const char *text = json_string_value(json_object_get(at->object, key));
    if (text == NULL || text[0] == '\0')
        return err_set(err, ERR_INVALID, "%s.%s: a name is missing", at->path, key);
    if (strlen(text) > max)
        return err_set(err, ERR_LIMIT, "%s.%s: longer than %zu bytes", at->path, key, max);
    for (const char *c = text; *c != '\0'; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            return err_set(err, ERR_INVALID, "%s.%s: a control character", at->path, key);
    *ret = xstrdup(text);
    return 0;
}

/* Absent and null are 0. */
static int get_count(const struct place *at, const char *key, int64_t max, int64_t *ret,
                     struct err *err)
{
    const json_t *v = json_object_get(at->object, key);
    *ret = 0;
    if (v == NULL || json_is_null(v))
        return 0;
    if (!json_is_integer(v) || json_integer_value(v) < 0 || json_integer_value(v) > max)
        return err_set(err, ERR_INVALID, "%s.%s: not a whole number from 0 to %lld", at->path, key,
                       (long long)max);
    *ret = json_integer_value(v);
    return 0;
}

/* A member object; absent and null read as empty. */
static int get_object(const struct place *at, const char *key, struct place *ret, struct err *err)
{
    const json_t *v = json_object_get(at->object, key);
    if (v != NULL && !json_is_object(v) && !json_is_null(v))
        return err_set(err, ERR_INVALID, "%s.%s: not an object", at->path, key);
    ret->object = v;
    snprintf(ret->path, sizeof ret->path, "%s.%s", at->path, key);
    return 0;
}

static int get_array(const struct place *at, const char *key, const json_t **ret, struct err *err)
{
    *ret = json_object_get(at->object, key);
    if (!json_is_array(*ret) || json_array_size(*ret) == 0)
        return err_set(err, ERR_INVALID, "%s.%s: must be a non-empty array", at->path, key);
    return 0;
}

/* Without a bandwidth limit, the estimate may rely on the nominal speed of an interface. */
static int read_estimate(const struct place *at, struct plan_move *m, struct err *err)
{
    int64_t ms, downtime, mib;
    if (get_count(at, "ms", MS_MAX, &ms, err) < 0 ||
        get_count(at, "downtime_ms", UINT32_MAX, &downtime, err) < 0 ||
        get_count(at, "mib", INT64_MAX, &mib, err) < 0)
        return -(int)err->code;
    m->estimate_ms = m->slow_estimate_ms = ms;
    if (m->type == PLAN_MIGRATE && m->how.bandwidth_mib_s == 0) {
        int64_t sharing = MAX(MIGRATION_COPYING(m->how.concurrent), 1u);
        m->slow_estimate_ms = MIN(MAX(ms, sat_mul(mib, sharing * GIGABIT_MS_PER_MIB)), MS_MAX);
    }
    m->estimate_downtime_ms = (uint32_t)downtime;
    m->estimate_mib = (uint64_t)mib;
    return 0;
}

/* A start takes place on one host. Its "from" only says where the VM ran before. */
static int read_start(const struct place *at, struct plan_move *m, struct err *err)
{
    const json_t *from = json_object_get(at->object, "from");
    const json_t *definition = json_object_get(at->object, "definition");
    m->from = xstrdup(m->to);
    m->autostart = json_is_true(json_object_get(at->object, "autostart"));
    if (from != NULL && !json_is_null(from) &&
        get_name(at, "from", CODEC_NAME_MAX, &m->previous, err) < 0)
        return -(int)err->code;
    if (get_count(at, "down_since_ms", TIME_MAX, &m->down_since, err) < 0 ||
        (json_object_get(at->object, "definition_digest") != NULL &&
         get_name(at, "definition_digest", HASH_HEX_SIZE - 1, &m->definition_digest, err) < 0))
        return -(int)err->code;
    if (definition == NULL || json_is_null(definition))
        return 0;
    if (json_string_length(definition) == 0)
        return err_set(err, ERR_INVALID, "%s.definition: domain XML is required", at->path);
    if (json_string_length(definition) > PLAN_DEFINITION_MAX)
        return err_set(err, ERR_LIMIT, "%s.definition: longer than %u bytes", at->path,
                       PLAN_DEFINITION_MAX);
    m->definition = xstrdup(json_string_value(definition));
    return 0;
}

static int read_names(const struct place *at, struct plan_move *m, struct err *err)
{
    if (get_name(at, "vm", CODEC_NAME_MAX, &m->vm, err) < 0 ||
        get_name(at, "uuid", UUID_SIZE - 1, &m->uuid, err) < 0 ||
        (m->type != PLAN_START && get_name(at, "from", CODEC_NAME_MAX, &m->from, err) < 0) ||
        get_name(at, "to", CODEC_NAME_MAX, &m->to, err) < 0 ||
        (m->type == PLAN_START && read_start(at, m, err) < 0))
        return -(int)err->code;
    if (!uuid_is_valid(m->uuid))
        return err_set(err, ERR_INVALID, "%s.uuid: not a UUID", at->path);
    bool same = strcmp(m->from, m->to) == 0;
    if (same != plan_move_is_in_place(m))
        return err_set(err, ERR_INVALID, "%s: from and to are %s", at->path,
                       same ? "the same host"
                            : "different hosts, but this action does not move the VM");
    return 0;
}

static int read_host(const struct place *at, struct plan_move *m, struct err *err)
{
    if (get_name(at, "host", CODEC_NAME_MAX, &m->to, err) < 0)
        return -(int)err->code;
    m->from = xstrdup(m->to);
    m->vm = xstrdup(m->to);
    m->uuid = xstrdup("");
    return 0;
}

static int read_type(const struct place *at, struct plan_move *m, struct err *err)
{
    static const enum plan_action_type types[] = {PLAN_MIGRATE, PLAN_START,        PLAN_SHUTDOWN,
                                                  PLAN_SUSPEND, PLAN_COPY_STORAGE, PLAN_STANDBY,
                                                  PLAN_WAKE,    PLAN_PREPARE_COPY};

    const char *type = json_string_value(json_object_get(at->object, "type"));
    if (type == NULL)
        return err_set(err, ERR_INVALID, "%s.type: a string is required", at->path);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (strcmp(type, plan_action_type_name(types[i])) == 0) {
            m->type = types[i];
            return 0;
        }
    return err_set(err, ERR_UNSUPPORTED, "%s.type: \"%s\" is not supported by this version",
                   at->path, type);
}

static int read_map(const struct place *parameters, struct plan_move *m, struct err *err)
{
    struct site_map map;
    if (site_map_read(parameters->object, parameters->path, &map, err) < 0)
        return -(int)err->code;
    if (m->type == PLAN_MIGRATE && !site_map_is_empty(&map))
        m->map = xmemdup(&map, sizeof map);
    return 0;
}

static int read_move(const struct place *at, unsigned step, struct plan_move *m, struct err *err)
{
    struct place parameters, estimate;
    m->step = step;
    m->reason = xstrdup(text_of(at->object, "reason"));
    m->files = approved_files_read(json_object_get(at->object, "files"));
    m->ejects = json_is_true(json_object_get(at->object, "ejects"));
    m->is_final = json_is_true(json_object_get(at->object, "final"));
    if (read_type(at, m, err) < 0 || get_name(at, "id", PLAN_ACTION_ID_MAX - 1, &m->id, err) < 0)
        return -(int)err->code;
    bool power = plan_move_is_power(m);
    if ((power ? read_host(at, m, err) : read_names(at, m, err)) < 0 ||
        get_object(at, "parameters", &parameters, err) < 0 ||
        (!power && migration_read(parameters.object, parameters.path, &m->how, err) < 0) ||
        read_map(&parameters, m, err) < 0 || get_object(at, "estimate", &estimate, err) < 0 ||
        read_estimate(&estimate, m, err) < 0)
        return -(int)err->code;
    if ((m->type == PLAN_COPY_STORAGE) != (m->how.mode == MIGRATE_STORAGE) ||
        (m->type == PLAN_PREPARE_COPY) != (m->how.mode == MIGRATE_PREPARE))
        return err_set(err, ERR_INVALID, "%s: action type %s cannot be used with mode %s", at->path,
                       plan_action_type_name(m->type), migrate_mode_name(m->how.mode));
    return 0;
}

static int check_unique(const struct plan_body *b, const struct place *at, struct err *err)
{
    const struct plan_move *last = &b->moves[b->n_moves - 1];
    for (size_t i = 0; i + 1 < b->n_moves; i++) {
        const struct plan_move *m = &b->moves[i];
        if (strcmp(m->id, last->id) == 0)
            return err_set(err, ERR_INVALID, "%s.id: the action ID \"%s\" is used twice", at->path,
                           last->id);
        if (m->step == last->step && plan_move_same_subject(m, last))
            return err_set(err, ERR_INVALID, "%s: %s %s %s twice in one step", at->path,
                           plan_move_what(last), last->vm,
                           plan_move_is_power(last) ? "is switched" : "moves");
    }
    return 0;
}

static int read_step(struct plan_body *b, size_t *cap, const json_t *step, unsigned index,
                     struct err *err)
{
    struct place at = {.object = step};
    snprintf(at.path, sizeof at.path, "plan: steps[%u]", index);
    const json_t *actions;
    if (get_array(&at, "actions", &actions, err) < 0)
        return -(int)err->code;
    JSON_EACH_AT (i, action, actions) {
        if (b->n_moves == PLAN_MOVES_MAX)
            return err_set(err, ERR_LIMIT, "the plan has more than %d actions, which is the limit",
                           PLAN_MOVES_MAX);
        struct place here = {.object = action};
        snprintf(here.path, sizeof here.path, "plan: steps[%u].actions[%zu]", index, i);
        struct plan_move *m = ARRAY_APPEND(b->moves, b->n_moves, *cap, (struct plan_move){0});
        if (read_move(&here, index, m, err) < 0 || check_unique(b, &here, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

static int read_policy(const struct place *body, struct plan_body *b, struct err *err)
{
    struct place policy;
    if (get_object(body, "policy", &policy, err) < 0)
        return -(int)err->code;
    const json_t *name = json_object_get(policy.object, "name");
    if (name == NULL || json_is_null(name)) {
        b->policy = xstrdup("");
        return 0;
    }
    const char *digest = json_string_value(json_object_get(policy.object, "digest"));
    if (digest != NULL && strlen(digest) < sizeof b->policy_digest)
        snprintf(b->policy_digest, sizeof b->policy_digest, "%s", digest);
    return get_name(&policy, "name", CODEC_NAME_MAX, &b->policy, err);
}

static bool asks_for(const struct plan_body *b, const char *approvers)
{
    return FIND_BY_TEXT(b->asks, b->n_asks, approvers, approvers) != NULL;
}

static int read_ask(const struct place *at, struct plan_body *b, struct err *err)
{
    _cleanup_(freep) char *approvers = NULL;
    int64_t patience;
    if (get_name(at, "approvers", CODEC_NAME_MAX, &approvers, err) < 0 ||
        get_count(at, "timeout_ms", MS_MAX, &patience, err) < 0)
        return -(int)err->code;
    b->patience = MAX(b->patience, patience);
    if (asks_for(b, approvers))
        return 0;
    if (b->n_asks == PLAN_ASKS_MAX)
        return err_set(err, ERR_LIMIT, "%s: more than %d approvers", at->path, PLAN_ASKS_MAX);
    b->asks[b->n_asks++] =
        (struct plan_ask){TAKE_PTR(approvers), xstrdup(text_of(at->object, "reason"))};
    return 0;
}

static int read_asks(const json_t *list, struct plan_body *b, struct err *err)
{
    if (list != NULL && !json_is_array(list))
        return err_set(err, ERR_INVALID, "plan.approvals_required: not an array");
    b->asks = xcalloc(PLAN_ASKS_MAX, sizeof *b->asks);
    JSON_EACH_AT (i, ask, list) {
        struct place at = {.object = ask};
        snprintf(at.path, sizeof at.path, "plan: approvals_required[%zu]", i);
        if (read_ask(&at, b, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* Returns true for a live migration within a site, with no disk copy and no accepted data loss. */
static bool is_plain_migration(const struct plan_move *m)
{
    return m->type == PLAN_MIGRATE && m->how.mode != MIGRATE_OFFLINE &&
           m->how.storage == MIGRATE_STORAGE_NONE && m->how.accepted == 0 && !m->how.plain &&
           !m->how.between_sites && m->map == NULL;
}

/* Returns true if the action only serves to start a VM as it is defined. */
static bool is_way_back(const struct plan_move *m)
{
    if (m->type == PLAN_START)
        return m->definition == NULL && m->definition_digest == NULL;
    if (m->type != PLAN_MIGRATE)
        return m->type == PLAN_WAKE;
    if (m->how.mode != MIGRATE_OFFLINE) /* the hosts apply storage.local to a copy of disks */
        return false;
    return m->how.accepted == 0 && !m->how.plain && !m->how.between_sites && m->map == NULL;
}

/* Returns true if the plan's class allows the action. HA plans run without approval, so a recovery
 * plan may only restart VMs and wake hosts, and a make-room plan may only migrate VMs. */
static bool is_allowed(const struct plan_body *b, const struct plan_move *m)
{
    bool restarts = m->definition_digest != NULL;
    if (m->type == PLAN_PREPARE_COPY)
        return text_is(b->class, "user") && b->n_moves == 1;
    if (plan_class_is_recovery(b->class))
        return (restarts || m->type == PLAN_WAKE) && m->definition == NULL;
    if (plan_class_is_ha(b->class))
        return is_plain_migration(m);
    if (plan_class_is_wake(b->class))
        return m->type == PLAN_WAKE && b->policy[0] == '\0';
    if (work_kind_of_class(b->class) == WORK_START)
        return is_way_back(m) && b->policy[0] == '\0';
    return !restarts;
}

static int read_body(const json_t *json, struct plan_body *b, struct err *err)
{
    struct place at = {.object = json, .path = "plan"};
    uint8_t digest[HASH_SIZE];
    const json_t *steps;
    if (get_name(&at, "class", CODEC_NAME_MAX, &b->class, err) < 0 ||
        get_text(&at, "reason", &b->reason, err) < 0 ||
        get_name(&at, "snapshot_digest", HASH_HEX_SIZE - 1, &b->snapshot_digest, err) < 0 ||
        read_policy(&at, b, err) < 0 || get_array(&at, "steps", &steps, err) < 0 ||
        read_asks(json_object_get(json, "approvals_required"), b, err) < 0)
        return -(int)err->code;
    if (!hash_from_hex(b->snapshot_digest, digest))
        return err_set(err, ERR_INVALID, "plan.snapshot_digest: not a valid digest");
    size_t cap = 0;
    JSON_EACH_AT (i, step, steps)
        if (read_step(b, &cap, step, (unsigned)i, err) < 0)
            return -(int)err->code;
    b->n_steps = (unsigned)json_array_size(steps);
    for (const struct plan_move *m = b->moves; m < b->moves + b->n_moves; m++)
        if (!is_allowed(b, m))
            return err_set(err, ERR_INVALID, "plan: action %s is not allowed in a plan of class %s",
                           m->id, b->class);
    /* Not strict: voters of all versions must accept the same bodies. */
    const json_t *predicted = json_object_get(json, "predicted");
    const json_t *reserve = json_object_get(predicted, "n_plus");
    b->makespan_ms = MIN(MAX(json_integer_at_path(predicted, "makespan_ms"), 0), MS_MAX);
    b->skips_tied = json_is_integer(json_object_get(reserve, "kept_without_tied"));
    int64_t kept = json_integer_at_path(reserve, b->skips_tied ? "kept_without_tied" : "kept");
    b->n_plus = MIN(MAX(kept, 0), N_PLUS_MAX);
    b->n_plus_asked = MIN(MAX(json_integer_at_path(reserve, "asked"), 0), N_PLUS_MAX);
    b->urgent = json_is_true(json_object_get(json, "urgent"));
    b->emergency = json_path_is_true(json, "emergency") && text_is(b->class, "thermal");
    b->is_cut_to_size = json_object_get(json, "operation") != NULL &&
                        !json_path_is_true(json, "operation.by_approval_rules");
    b->policy_copies = json_is_true(json_object_get(json, "policy_copies"));
    b->saves_power = json_is_true(json_object_get(json, "saves_power"));
    b->resumes = json_path_is_true(json, "resumes") && work_kind_of_class(b->class) == WORK_START;
    b->vm_power = json_is_true(json_object_get(json, "vm_power"));
    for (size_t i = 0; i < b->n_moves; i++) {
        b->has_wake |= b->moves[i].type == PLAN_WAKE;
        b->has_standby |= b->moves[i].type == PLAN_STANDBY;
    }
    if (b->n_moves > 0) /* voters keep hundreds of ended plans, most of them of one move */
        b->moves = xrealloc(b->moves, b->n_moves, sizeof *b->moves);
    return 0;
}

int plan_body_parse(const uint8_t *bytes, size_t len, struct plan_body **ret, struct err *err)
{
    if (len > PLAN_BODY_MAX)
        return err_set(err, ERR_LIMIT, "plan: a body of %zu bytes is too large", len);
    _cleanup_json_ json_t *json = NULL;
    _cleanup_(plan_body_freep) struct plan_body *b = xcalloc(1, sizeof *b);
    if (canon_parse((const char *)bytes, len, "plan", &json, err) < 0 ||
        read_body(json, b, err) < 0 || canon_digest(PLAN_SCHEMA, json, b->digest, err) < 0)
        return -(int)err->code;
    memcpy(b->id, b->digest, PLAN_ID_SIZE - 1);
    plan_body_build_indexes(b);
    *ret = TAKE_PTR(b);
    return 0;
}

void plan_body_free(struct plan_body *b)
{
    if (b == NULL)
        return;
    if (b->n_sharers > 0) {
        b->n_sharers--;
        return;
    }
    for (size_t i = 0; i < b->n_moves; i++) {
        struct plan_move *m = &b->moves[i];
        free(m->id);
        free(m->vm);
        free(m->uuid);
        free(m->from);
        free(m->to);
        free(m->reason);
        free(m->previous);
        free(m->files);
        free(m->definition);
        free(m->definition_digest);
        free(m->map);
    }
    for (size_t i = 0; i < b->n_asks; i++) {
        free(b->asks[i].approvers);
        free(b->asks[i].reason);
    }
    free(b->asks);
    free(b->by_id);
    free(b->by_subject);
    free(b->moves);
    free(b->class);
    free(b->reason);
    free(b->policy);
    free(b->snapshot_digest);
    free(b);
}

struct plan_body *plan_body_share(struct plan_body *b)
{
    b->n_sharers++;
    return b;
}

bool plan_move_is_power(const struct plan_move *m)
{
    return m->type == PLAN_STANDBY || m->type == PLAN_WAKE;
}

bool plan_move_is_policy_power(const struct plan_body *b, const struct plan_move *m)
{
    if (m->type != PLAN_SHUTDOWN && m->type != PLAN_START)
        return false;
    if (!b->vm_power || b->policy[0] == '\0')
        return false;
    return b->emergency || text_is(b->class, "safety") || text_is(b->class, "optimise");
}

bool plan_move_stops(const struct plan_move *m)
{
    return m->type == PLAN_SHUTDOWN || m->type == PLAN_SUSPEND;
}

bool plan_move_is_in_place(const struct plan_move *m)
{
    return plan_move_stops(m) || m->type == PLAN_COPY_STORAGE || m->type == PLAN_START;
}

bool plan_body_only_moves(const struct plan_body *b)
{
    for (size_t i = 0; i < b->n_moves; i++)
        if (b->moves[i].type != PLAN_MIGRATE)
            return false;
    return true;
}

bool plan_body_switches_power(const struct plan_body *b)
{
    for (size_t i = 0; i < b->n_moves; i++)
        if (plan_move_is_power(&b->moves[i]))
            return true;
    return false;
}

bool plan_class_is_recovery(const char *class)
{
    return strcmp(class, PLAN_CLASS_RECOVERY) == 0;
}

bool plan_class_is_ha(const char *class)
{
    return work_get(work_kind_of_class(class))->approval == APPROVAL_HA;
}

bool plan_class_is_wake(const char *class)
{
    return strcmp(class, PLAN_CLASS_WAKE) == 0;
}

bool plan_class_is_preapproved(const char *class)
{
    return plan_class_is_ha(class) || plan_class_is_wake(class) ||
           work_kind_of_class(class) == WORK_START;
}

bool plan_class_never_waits(const char *class)
{
    return work_get(work_kind_of_class(class))->never_waits;
}

bool plan_move_restarts_in_place(const struct plan_move *m)
{
    return m->definition_digest != NULL && text_is(m->previous, m->to);
}

bool plan_class_is_asked_for(const char *class)
{
    return work_get(work_kind_of_class(class))->approval == APPROVAL_REQUEST;
}

bool plan_move_overrides_holds(const struct plan_body *b, const struct plan_move *m)
{
    /* A hold keeps a VM on its host, which is also where it starts again after a failure. */
    if (work_of(b)->overrides_holds || b->resumes)
        return true;
    /* The VM's own tag has consented to a shutdown by the policy. */
    return b->emergency && plan_move_is_policy_power(b, m);
}

const char *plan_move_what(const struct plan_move *m)
{
    return plan_move_is_power(m) ? "host" : "VM";
}

bool plan_move_same_subject(const struct plan_move *a, const struct plan_move *b)
{
    if (plan_move_is_power(a) != plan_move_is_power(b))
        return false;
    /* A preparation concerns the VM's copies, so it never claims the VM itself. */
    if ((a->type == PLAN_PREPARE_COPY) != (b->type == PLAN_PREPARE_COPY))
        return false;
    return plan_move_is_power(a) ? strcmp(a->to, b->to) == 0 : strcmp(a->uuid, b->uuid) == 0;
}

bool plan_move_permits(const struct plan_move *m, const char *source, const char *destination)
{
    if (strcmp(destination, m->to) != 0)
        return false;
    return m->type == PLAN_WAKE ? strcmp(source, m->to) != 0 : strcmp(source, m->from) == 0;
}

static bool has_move(const struct plan_body *b, const struct plan_move *m)
{
    for (const struct plan_move *o = NULL; (o = plan_body_next_of_subject(b, m, o)) != NULL;)
        if (o->type == m->type && strcmp(o->from, m->from) == 0 && strcmp(o->to, m->to) == 0)
            return text_is(or_empty(o->files), or_empty(m->files));
    return false;
}

bool plan_body_same_moves(const struct plan_body *a, const struct plan_body *b)
{
    if (a->n_moves != b->n_moves || a->n_asks != b->n_asks || strcmp(a->policy, b->policy) != 0)
        return false;
    if (a->emergency != b->emergency) /* a standing order may cover only one of them */
        return false;
    for (size_t i = 0; i < a->n_asks; i++)
        if (!asks_for(b, a->asks[i].approvers))
            return false;
    for (size_t i = 0; i < a->n_moves; i++)
        if (!has_move(b, &a->moves[i]) || !has_move(a, &b->moves[i]))
            return false;
    return true;
}
