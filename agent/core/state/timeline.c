#include "agent/core/state/timeline.h"

#include "agent/core/orders/tags.h"
#include "agent/core/plan/origin.h"
#include "agent/core/state/changes.h"
#include "agent/core/state/state_priv.h"
#include "agent/core/state/version.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/removal.h"

#define TEXT_MAX 240 /* bytes of each text of a record; within CODEC_NAME_MAX */
#define SLOTS ((size_t)2 * TIMELINE_MAX)
#define MANUAL "manual"
#define DELETE_COPY "delete-copy"

struct timeline {
    /* The records slide through the slots, so that dropping the oldest one moves no other. */
    Skein__TimelineRecord **slots;   /* owned; SLOTS of them, or NULL */
    Skein__TimelineRecord **records; /* each is owned */
    size_t n;
    size_t dropped;    /* a record's serial number is its index plus this */
    json_t *manual;    /* by UUID, the serial numbers for timeline_manual_move() */
    json_t *deletions; /* by host, the times for timeline_get_last_deletion() */
};

struct timeline *timeline_new(void)
{
    struct timeline *t = xcalloc(1, sizeof *t);
    t->manual = json_object();
    t->deletions = json_object();
    return t;
}

void timeline_free(struct timeline *t)
{
    if (t == NULL)
        return;
    for (size_t i = 0; i < t->n; i++)
        skein__timeline_record__free_unpacked(t->records[i], NULL);
    free(t->slots);
    json_decref(t->manual);
    json_decref(t->deletions);
    free(t);
}

const struct timeline *state_timeline(const struct state *st)
{
    return st->timeline;
}

size_t timeline_records(const struct timeline *t, Skein__TimelineRecord *const **ret)
{
    *ret = t->records;
    return t->n;
}

const Skein__TimelineRecord *timeline_manual_move(const struct timeline *t, const char *uuid)
{
    const json_t *serial = uuid != NULL ? json_object_get(t->manual, uuid) : NULL;
    return serial != NULL ? t->records[(size_t)json_integer_value(serial) - t->dropped] : NULL;
}

uint64_t timeline_get_last_deletion(const struct timeline *t, const char *host)
{
    return (uint64_t)json_integer_value(json_object_get(t->deletions, host));
}

/* ---- adding ---- */

static void drop_oldest(struct timeline *t)
{
    Skein__TimelineRecord *oldest = t->records[0];
    if (timeline_manual_move(t, oldest->uuid) == oldest)
        json_object_del(t->manual, oldest->uuid);
    skein__timeline_record__free_unpacked(oldest, NULL);
    t->records++;
    t->n--;
    t->dropped++;
}

static void append(struct timeline *t, Skein__TimelineRecord *r)
{
    if (t->slots == NULL)
        t->records = t->slots = xrealloc(NULL, SLOTS, sizeof(Skein__TimelineRecord *));
    if (t->records + t->n == t->slots + SLOTS)
        t->records = memmove(t->slots, t->records, t->n * sizeof(Skein__TimelineRecord *));
    t->records[t->n++] = r;
}

/* Takes r. */
static void add(struct timeline *t, Skein__TimelineRecord *r)
{
    if (t->n == TIMELINE_MAX)
        drop_oldest(t);
    const Skein__TimelineRecord *manual = timeline_manual_move(t, r->uuid);
    if (r->uuid != NULL && r->to != NULL && text_is(r->cause, MANUAL))
        json_object_set_new(t->manual, r->uuid,
                            json_integer((json_int_t)t->dropped + (json_int_t)t->n));
    else if (manual != NULL && r->to != NULL && text_is(r->state, "SUCCEEDED") &&
             r->at_ms > manual->at_ms)
        json_object_del(t->manual, r->uuid);
    if (r->host != NULL && text_is(r->event, DELETE_COPY))
        json_object_set_new(t->deletions, r->host, json_integer(sat_signed(r->at_ms)));
    append(t, r);
}

/* A copy that the codec accepts; NULL for an empty text. */
static char *label(const char *text)
{
    return text != NULL && text[0] != '\0' ? text_label(text, TEXT_MAX) : NULL;
}

static Skein__TimelineRecord *record_new(const char *event, msec at, const char *person)
{
    Skein__TimelineRecord *r = codec_new_message(&skein__timeline_record__descriptor);
    CODEC_SET(r, at_ms, (uint64_t)at);
    r->event = label(event);
    r->person = label(person);
    return r;
}

/* ---- the actions of plans ---- */

static void set_cause(Skein__TimelineRecord *r, const struct plan *p, const struct plan_move *m)
{
    const Skein__PlanOrigin *origin = plan_origin(p, m);
    _cleanup_(freep) char *why = NULL;
    if (origin != NULL) {
        r->cause = label(origin->cause);
        r->person = label(origin->person);
        r->roll = label(origin->roll);
        why = plan_origin_text(origin);
    } else if (p->body->policy[0] != '\0') {
        r->cause = label("policy");
        bool own =
            m->reason != NULL && m->reason[0] != '\0' && !text_is(m->reason, p->body->reason);
        why = xasprintf("policy %s: %s%s%s", p->body->policy, p->body->reason, own ? "; " : "",
                        own ? m->reason : "");
    } else {
        r->cause = label("request");
        r->person = label(p->put->author);
        /* Prefer the action's own reason, as a recovery plan can cover several failed hosts. */
        bool own = plan_class_is_recovery(p->body->class) && m->reason != NULL;
        why = xstrdup(own ? m->reason : p->body->reason);
    }
    r->reason = label(why);
}

/* Returns true if the plan has ended, unless it was a draft, was superseded or has expired. */
static bool was_given_up(const struct plan *p)
{
    return plan_state_ended(p->state) && p->state != SKEIN__PLAN_STATE__PLAN_SUPERSEDED &&
           p->state != SKEIN__PLAN_STATE__PLAN_EXPIRED && p->state != SKEIN__PLAN_STATE__PLAN_DRAFT;
}

static msec time_of(const struct plan *p, const struct plan_item *item)
{
    if (item->report != NULL && plan_action_ended(plan_item_state(item)) &&
        item->report->ended_at_ms != 0)
        return (msec)item->report->ended_at_ms;
    return item->permit != NULL ? (msec)item->permit->issued_at_ms : p->changed_at;
}

Skein__TimelineRecord *timeline_record_of(const struct plan *p, const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    const Skein__ActionReport *report = item->report;
    Skein__ActionState state = plan_item_state(item);
    if (item->permit == NULL && !was_given_up(p))
        return NULL;
    Skein__TimelineRecord *r = record_new(plan_action_type_name(m->type), time_of(p, item), NULL);
    _cleanup_(freep) char *approvers = plan_approvers(p);
    r->vm = plan_move_is_power(m) ? NULL : label(m->vm);
    r->uuid = label(m->uuid);
    r->host = label(m->from);
    r->to = m->type == PLAN_MIGRATE || m->type == PLAN_PREPARE_COPY ? label(m->to) : NULL;
    bool never_ran = item->permit == NULL && report == NULL;
    r->state = label(never_ran ? plan_state_name(p->state) : plan_action_name(state));
    r->message = never_ran ? label(p->reason) : NULL;
    r->approvers = label(approvers);
    r->plan = label(p->body->id);
    r->policy = label(p->body->policy);
    set_cause(r, p, m);
    if (report != NULL) {
        r->message = state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED ? label(report->message) : NULL;
        r->has_downtime_ms = report->has_downtime_ms;
        r->downtime_ms = report->downtime_ms;
        r->has_transferred_mib = report->has_transferred_mib;
        r->transferred_mib = report->transferred_mib;
        r->has_saved_mib = report->has_saved_mib;
        r->saved_mib = report->saved_mib;
    }
    return r;
}

void timeline_keep_plan(struct timeline *t, const struct plan *p)
{
    for (size_t i = 0; i < p->body->n_moves; i++) {
        Skein__TimelineRecord *r = timeline_record_of(p, &p->items[i]);
        if (r != NULL)
            add(t, r);
    }
}

/* ---- signed commands ---- */

void timeline_note_command(struct timeline *t, const struct admin_command *c, msec at)
{
    const char *event = admin_verb_name(c->verb);
    if (c->verb == ADMIN_RESTORE && c->no_return && text_is(c->reason, REMOVAL_REASON))
        event = "remove";
    for (size_t i = 0; i < MAX(c->n_hosts, (size_t)1); i++) {
        Skein__TimelineRecord *r = record_new(event, at, c->person);
        r->host = c->n_hosts > 0 ? label(c->hosts[i]) : NULL;
        r->vm = label(c->vm);
        r->uuid = label(c->uuid);
        r->cause = label("request");
        r->reason = label(c->reason);
        add(t, r);
    }
}

/* Appends text like "role=db, room removed". */
static void describe_tags(const json_t *tags, struct buf *text)
{
    JSON_EACH_MEMBER (name, value, tags) {
        buf_addf(text, "%s%s", text->len > 0 ? ", " : "", name);
        if (json_is_string(value))
            buf_addf(text, "=%s", json_string_value(value));
        else
            buf_adds(text, " removed");
    }
}

/* Describes a standing order that was added or removed, with its policy if that is known. */
static void describe_order(const struct state *st, const json_t *command, struct buf *text)
{
    const struct timeline *t = st->timeline;
    if (st->last.verb == GATE_ORDER) {
        buf_addf(text, "standing order %s", st->last.about);
        if (json_path_is_true(command, "until_revoked"))
            buf_adds(text, " makes the policy automatic");
        return;
    }
    buf_addf(text, "standing order %s is removed", st->last.about);
    for (size_t i = t->n; i-- > 0;) {
        const Skein__TimelineRecord *r = t->records[i];
        if (text_is(r->event, "order") && r->policy != NULL && r->reason != NULL &&
            strstr(r->reason, st->last.about) != NULL) {
            buf_addf(text, " from policy %s", r->policy);
            return;
        }
    }
}

/* Returns a description of the change and the signer's reason, which the caller frees. Settings are
 * listed by key only, because their values can be secrets. */
static char *describe_command(const struct state *st, const json_t *command, const json_t *tags)
{
    struct buf text = {0};
    const char *reason = text_of(command, "reason");
    if (st->last.kind == STATE_ORDER)
        describe_order(st, command, &text);
    else if (tags != NULL)
        describe_tags(tags, &text);
    else if (!uuid_is_valid(st->last.about))
        buf_adds(&text, st->last.about);
    if (st->last.kind == STATE_POLICY && text_at(command, "to") != NULL)
        buf_addf(&text, " is %s", text_at(command, "to"));
    if (st->last.kind == STATE_RULE && st->last.rule == RULEBOOK_SET)
        buf_addf(&text, " is %s",
                 text_or(command, "suspend", text_or(command, "rule.enforcement", "must")));
    if (reason[0] != '\0')
        buf_addf(&text, "%s%s", text.len > 0 ? ": " : "", reason);
    return buf_take(&text);
}

/* `tags` has the subject's tags that the command changes, or is NULL. */
static void note_subject(struct state *st, const struct trust_command *c, const json_t *tags,
                         const char *host, const char *uuid, const json_t *changes)
{
    const char *event = tags != NULL ? "tag" : command_type(c);
    Skein__TimelineRecord *r = record_new(event, st->last.at, c->person);
    const Skein__VmRecord *vm = uuid != NULL ? ha_vm(state_ha(st), uuid) : NULL;
    _cleanup_(freep) char *why = describe_command(st, c->command, tags);
    r->host = label(host);
    r->uuid = label(uuid);
    r->vm = label(vm != NULL ? vm->name : NULL);
    r->plan = label(st->last.plan);
    r->policy = label(text_at(c->command, "policy"));
    changes_add_to_record(changes, r);
    r->cause = label("request");
    r->reason = label(why);
    add(st->timeline, r);
}

/* Adds a record for each host and VM whose tags the command changes, and returns their number. */
static size_t note_tags(struct state *st, const struct trust_command *c, const json_t *changes)
{
    _cleanup_json_ json_t *subjects = json_object(); /* {id: {"is_host": ..., "tags": {...}}} */
    JSON_EACH_MEMBER (key, value, settings_command_values(c)) {
        struct tag_key tag;
        if (!tag_setting_parse(key, &tag))
            continue;
        if (json_object_get(subjects, tag.id) == NULL)
            json_object_set_new(subjects, tag.id,
                                json_pack("{s:b, s:{}}", "is_host", tag.kind == TAG_HOST, "tags"));
        json_object_set(json_object_get(json_object_get(subjects, tag.id), "tags"), tag.key, value);
    }
    JSON_EACH_MEMBER (id, subject, subjects) {
        bool is_host = json_path_is_true(subject, "is_host");
        note_subject(st, c, json_object_get(subject, "tags"), is_host ? id : NULL,
                     is_host ? NULL : id, json_object_get(changes, id));
    }
    return json_object_size(subjects);
}

void timeline_add_command(struct state *st, const struct trust_command *c, const json_t *before)
{
    /* A request is recorded by the actions of its plan, because the leader can still refuse it. */
    static const char *const in_plans[] = {"approve", "migrate", "rollback", "drill",
                                           "wake",    "standby", "spread",   NULL};
    if (st->last.kind == STATE_ADMIN || st->last.kind == STATE_ROLL ||
        texts_contain(in_plans, command_type(c)))
        return;
    if (st->last.kind == STATE_CLUSTER && st->last.stage == NULL) /* an incomplete backup upload */
        return;
    const json_t *uuids = json_object_get(c->command, "uuids");
    const char *host = text_at(c->command, "host");
    if (st->last.kind == STATE_ALARM && state_power(st, text_of(c->command, "about")) != NULL)
        host = text_of(c->command, "about");
    _cleanup_json_ json_t *after = changes_read_values(st, c);
    _cleanup_json_ json_t *changes = changes_compare(before, after);
    const json_t *other_than_tags = json_object_get(changes, "");
    if (json_array_size(uuids) == 0 && (note_tags(st, c, changes) == 0 || other_than_tags != NULL))
        note_subject(st, c, NULL, host, NULL, other_than_tags);
    for (size_t i = 0; i < json_array_size(uuids); i++)
        note_subject(st, c, NULL, host, json_string_value(json_array_get(uuids, i)), NULL);
}

void timeline_add_trust_change(struct state *st, const char *author, const char *what)
{
    Skein__TimelineRecord *r = record_new("roster", st->last.at, author);
    r->cause = label("request");
    r->reason = label(what);
    add(st->timeline, r);
}

void timeline_add_event(struct timeline *t, const struct timeline_event *e, msec at)
{
    Skein__TimelineRecord *r = record_new(e->event, at, NULL);
    r->host = label(e->host);
    r->vm = e->vm != NULL ? label(e->vm->name) : NULL;
    r->uuid = e->vm != NULL ? label(e->vm->uuid) : NULL;
    r->cause = label("failure");
    r->reason = label(e->reason);
    add(t, r);
}

static void note_fence(struct state *st)
{
    static const struct {
        const char *stage, *event, *text;
    } rows[] = {
        {"fence.granted", "fence-power-off", "may power the host off"},
        {"fence.proven", "host-fenced", "has verified that the host is off"},
        {"fence.lease_expired", "lease-expired", "has acquired the storage lease of a VM"},
        {"fence.drill_passed", "fence-drill-passed", "has tested the fence devices"},
        {"fence.drill_failed", "fence-drill-failed", "has ended the drill"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        if (strcmp(rows[i].stage, st->last.stage) != 0)
            continue;
        _cleanup_(freep) char *why =
            xasprintf("fencer %s %s%s%s", st->last.who, rows[i].text,
                      st->last.reason[0] != '\0' ? ": " : "", st->last.reason);
        timeline_add_event(
            st->timeline,
            &(struct timeline_event){.event = rows[i].event, .host = st->last.about, .reason = why},
            st->last.at);
    }
}

/* host NULL: the record is about the whole rolling update. */
static void note_roll(struct state *st, const char *event, const char *person, const char *host)
{
    Skein__TimelineRecord *r = record_new(event, st->last.at, person);
    _cleanup_(freep) char *why =
        xasprintf("rolling update %s (%s)%s%s", st->roll->id, st->roll_terms.program,
                  st->last.reason[0] != '\0' ? ": " : "", st->last.reason);
    r->host = label(host);
    r->cause = label("roll");
    r->roll = label(st->roll->id);
    r->reason = label(why);
    add(st->timeline, r);
}

static void note_roll_step(struct state *st)
{
    const char *stage = st->last.stage;
    if (stage != NULL && strcmp(stage, roll_stage_name(ROLL_STAGE(DONE))) != 0)
        return;
    _cleanup_(freep) char *hosts = xstrdup(st->last.about);
    char *rest = NULL;
    for (char *h = strtok_r(hosts, ", ", &rest); h != NULL; h = strtok_r(NULL, ", ", &rest))
        note_roll(st, stage != NULL ? "roll-done" : "roll-failed", st->roll->vote->person, h);
}

void state_note_change(struct state *st)
{
    if (st->last.kind == STATE_ROLL)
        note_roll(st, roll_verb_name(st->last.roll), st->last.who, NULL);
    else if (st->last.kind == STATE_ROLL_STEP)
        note_roll_step(st);
    else if (st->last.kind == STATE_FENCE)
        note_fence(st);
}

/* ---- migrations outside Skein ---- */

int state_apply_manual_move(struct state *st, const Skein__TimelineRecord *seen, struct err *err)
{
    if (seen->uuid == NULL || !uuid_is_valid(seen->uuid) || seen->to == NULL ||
        !admin_is_host_name(seen->to) || seen->at_ms == 0 || seen->at_ms > (uint64_t)TIME_MAX)
        return err_set(err, ERR_INVALID, "the record of a manual migration is incomplete");
    const Skein__TimelineRecord *known = timeline_manual_move(st->timeline, seen->uuid);
    if (known != NULL && known->at_ms >= seen->at_ms)
        return err_set(err, ERR_EXISTS, "the manual migration is already recorded");
    Skein__TimelineRecord *r =
        record_new(plan_action_type_name(PLAN_MIGRATE), (msec)seen->at_ms, NULL);
    r->vm = label(seen->vm);
    r->uuid = label(seen->uuid);
    r->host = label(seen->host);
    r->to = xstrdup(seen->to);
    r->state = label(plan_action_name(SKEIN__ACTION_STATE__ACTION_SUCCEEDED));
    r->cause = label(MANUAL);
    r->reason = label("migrated outside Skein, with virsh or another tool");
    add(st->timeline, r);
    st->last.kind = STATE_MANUAL;
    return 0;
}

/* ---- kept copies ---- */

/* Finds the name also of a deleted VM, from the move that has left its copy. */
static const char *find_vm_name(const struct state *st, const char *uuid)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(st), uuid);
    if (vm != NULL)
        return vm->name;
    FOR_EACH_PLAN (p, st)
        for (size_t i = 0; i < p->body->n_moves; i++)
            if (text_is(p->body->moves[i].uuid, uuid))
                return p->body->moves[i].vm;
    for (size_t i = st->timeline->n; i-- > 0;) {
        const Skein__TimelineRecord *r = st->timeline->records[i];
        if (r->vm != NULL && text_is(r->uuid, uuid))
            return r->vm;
    }
    return NULL;
}

static bool is_complete_deletion(const Skein__DeletedCopy *copy)
{
    if (copy->at_ms == 0 || copy->at_ms > (uint64_t)TIME_MAX)
        return false;
    return copy->uuid != NULL && uuid_is_valid(copy->uuid);
}

int state_apply_deleted_copies(struct state *st, const Skein__DeletedCopies *deleted,
                               struct err *err)
{
    if (state_require_cluster_version(st, CLUSTER_VERSION_0_8, "the record of a deletion", err) < 0)
        return -(int)err->code;
    if (deleted->host == NULL || !admin_is_host_name(deleted->host))
        return err_set(err, ERR_INVALID, "the record of deleted copies names no host");
    for (size_t i = 0; i < deleted->n_copies; i++)
        if (!is_complete_deletion(deleted->copies[i]))
            return err_set(err, ERR_INVALID, "the record of a deleted copy is incomplete");
    for (size_t i = 0; i < deleted->n_copies; i++) {
        const Skein__DeletedCopy *copy = deleted->copies[i];
        Skein__TimelineRecord *r = record_new(DELETE_COPY, (msec)copy->at_ms, copy->person);
        _cleanup_(freep) char *why =
            xasprintf("copy of %s (%llu MiB) deleted, because %s", or_empty(copy->name),
                      (unsigned long long)copy->size_mib, or_empty(copy->reason));
        r->host = label(deleted->host);
        r->uuid = label(copy->uuid);
        r->vm = label(find_vm_name(st, copy->uuid));
        r->cause = label(r->person != NULL ? "request" : "cleanup");
        r->reason = label(why);
        add(st->timeline, r);
    }
    st->last.kind = STATE_MANUAL;
    return 0;
}

/* ---- the image ---- */

void timeline_image(const struct timeline *t, Skein__StateImage *image)
{
    image->timeline = messages_copy(t->records, t->n, &image->n_timeline);
}

void timeline_restore(struct timeline *t, const Skein__StateImage *image)
{
    for (size_t i = 0; i < image->n_timeline; i++)
        add(t, (Skein__TimelineRecord *)codec_copy(&image->timeline[i]->base));
}
