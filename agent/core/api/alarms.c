#include "agent/core/api/alarms.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/api/routine.h"
#include "agent/core/api/thermal_health.h"
#include "agent/core/api/unobservable.h"
#include "agent/core/findings/causes.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/state/alarms.h"
#include "proto/codec.h"
#include "proto/finding.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* The log entries of one round, which must leave room in Raft's queue (plan/shared_limits.h). */
#define CHANGES_MAX 64
#define EXTENT_SLACK 10 /* by which an acknowledgement may exceed the extent, plus 25 % */

#define WATCH_EVERY_MS 5000
#define RESOLVED_MS 20000 /* a shorter absence can be a new leader's lack of reports */

static json_t *index_by_key(const json_t *findings)
{
    json_t *index = json_object();
    JSON_EACH (finding, findings) {
        _cleanup_(freep) char *key = finding_make_key(finding);
        json_object_set(index, key, finding);
    }
    return index;
}

static json_t *look_up(const json_t *index, const json_t *reference)
{
    _cleanup_(freep) char *key = finding_make_key(reference);
    return json_object_get(index, key);
}

static bool has_code(const json_t *finding, enum check check)
{
    return json_path_equals(finding, "code", health_check(check)->code);
}

static bool is_worse_than(const json_t *finding, int64_t extent)
{
    if (has_code(finding, CHECK_COOLING_FAILURE))
        return thermal_incident_is_worse(json_integer_at_path(finding, "extent"), extent);
    if (has_code(finding, CHECK_HOT_CPU) || has_code(finding, CHECK_HOT_INLET))
        extent += THERMAL_NOISE_CELSIUS;
    return json_integer_at_path(finding, "extent") > extent;
}

/* ---- the list ---- */

static void set_routine_aside(const struct api_context *c, json_t *status)
{
    json_t *remaining = json_array(), *expected = json_put_array(status, "expected");
    JSON_EACH (finding, json_at(status, "health")) {
        const char *work = routine_explain(c, finding);
        json_put_text(finding, "during", work);
        json_array_append(work != NULL ? expected : remaining, finding);
    }
    json_object_set_new(status, "health", remaining);
}

static void apply_acknowledgement(json_t *finding, const Skein__Acknowledgement *ack, msec wall)
{
    json_t *shown =
        json_pack("{s:s, s:o, s:o, s:s}", "person", ack->person, "at", canon_time(ack->at_ms),
                  "until", canon_time(ack->until_ms), "comment", ack->reason);
    const char *because = NULL;
    if (ack->worse || is_worse_than(finding, ack->extent))
        because = "worse";
    else if (sat_signed(ack->until_ms) <= wall)
        because = "expired";
    json_put_text(shown, "because", because);
    json_object_set_new(finding, because != NULL ? "returned" : "acknowledged", shown);
}

static void apply_acknowledgements(const struct api_context *c, const json_t *health)
{
    /* A former voter's copy of the state is outdated. */
    if (c->state == NULL || !step_votes(c->step->conf, c->step->conf->host))
        return;
    Skein__Acknowledgement *const *acks = NULL;
    size_t n = state_list_acknowledgements(c->state, &acks);
    _cleanup_json_ json_t *index = n > 0 ? index_by_key(health) : NULL;
    for (size_t i = 0; i < n; i++) {
        json_t *finding = json_object_get(index, acks[i]->key);
        if (finding != NULL)
            apply_acknowledgement(finding, acks[i], c->step->now.wall);
    }
}

/* The acknowledgement of a cause covers its warnings. An error always needs its own. */
static void group_and_rank(json_t *health)
{
    _cleanup_json_ json_t *index = index_by_key(health);
    causes_link(health);
    JSON_EACH (finding, health) {
        const json_t *cause = look_up(index, json_at(finding, "cause"));
        bool has_own = finding_is_acknowledged(finding) || json_at(finding, "returned") != NULL;
        bool is_covered =
            finding_is_acknowledged(cause) && finding_get_severity(finding) == FINDING_WARNING;
        if (is_covered && !has_own)
            json_object_set(finding, "acknowledged", json_at(cause, "acknowledged"));
    }
    finding_rank_all(health);
}

void alarms_triage(const struct api_context *c, json_t *status)
{
    set_routine_aside(c, status);
    apply_acknowledgements(c, json_at(status, "health"));
    group_and_rank(json_at(status, "health"));
}

void alarms_merge(json_t *status, const json_t *leaders)
{
    static const char *const lists[] = {"health", "expected"};
    _cleanup_json_ json_t *known = index_by_key(json_at(leaders, "health"));
    json_object_update_new(known, index_by_key(json_at(leaders, "expected")));
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        json_t *merged = json_array();
        JSON_EACH (finding, json_at(leaders, lists[i]))
            json_array_append_new(merged, json_copy(finding));
        JSON_EACH (finding, json_at(status, lists[i])) {
            json_object_del(finding, "cause"); /* the leader may regard the cause as routine */
            if (look_up(known, finding) == NULL)
                json_array_append(merged, finding);
        }
        json_object_set_new(status, lists[i], merged);
    }
    group_and_rank(json_at(status, "health"));
}

/* ---- commands ---- */

static int check_acknowledgement(const json_t *index, const json_t *alarm, struct err *err)
{
    int64_t seen = json_integer_at_path(alarm, "extent");
    _cleanup_(freep) char *key = finding_make_key(alarm);
    const json_t *finding = json_object_get(index, key);
    if (finding == NULL)
        return err_set(err, ERR_NOT_FOUND, "the leader reports no alarm %s; try: skein alarm list",
                       key);
    if (is_worse_than(finding, seen))
        return err_set(err, ERR_CONFLICT,
                       "the alarm is worse than acknowledged (\"extent\" is %lld, not %lld); "
                       "review it, and acknowledge it again",
                       (long long)json_integer_at_path(finding, "extent"), (long long)seen);
    /* The alarm may have eased since the user saw it, but must be able to return as worse. */
    int64_t extent = json_integer_at_path(finding, "extent");
    if (seen > extent + extent / 4 + EXTENT_SLACK)
        return err_set(err, ERR_CONFLICT,
                       "the alarm is much milder than acknowledged (\"extent\" is %lld, not %lld); "
                       "review it, and acknowledge it again",
                       (long long)extent, (long long)seen);
    return 0;
}

int alarms_admit(const struct api_context *c, const struct trust_command *t, json_t *receipt,
                 struct err *err)
{
    struct alarm_command command = {0};
    if (alarm_command_read(t, &command, err) < 0)
        return -(int)err->code;
    json_put_string(receipt, "code", text_of(t->command, "code"));
    json_put_string(receipt, "about", text_of(t->command, "about"));
    if (command.verb != ALARM_ACKNOWLEDGE || !api_leads(c))
        return 0;
    json_put_string(receipt, "until", TIME_TEXT(command.until));

    _cleanup_json_ json_t *status = api_status(c);
    _cleanup_json_ json_t *index = index_by_key(json_at(status, "health"));
    _cleanup_json_ json_t *alarms = alarm_command_list_alarms(t->command);
    JSON_EACH (alarm, alarms)
        if (check_acknowledgement(index, alarm, err) < 0)
            return -(int)err->code;
    return 0;
}

/* ---- the end of an acknowledgement ---- */

static void propose_change(struct step *s, const Skein__Acknowledgement *ack, bool is_worse)
{
    Skein__AlarmChange change = SKEIN__ALARM_CHANGE__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    change.key = ack->key;
    CODEC_SET(&change, acknowledged_ms, ack->at_ms);
    CODEC_SET(&change, worse, is_worse);
    entry.kind_case = SKEIN__ENTRY__KIND_ALARM_CHANGE;
    entry.alarm_change = &change;
    effect_propose(s, OWNER_API, &entry);
}

/* An acknowledgement about a host also lasts until that host is back, whatever its code. */
static bool is_unobservable(const struct api_context *c, const char *key)
{
    const struct alarm_observer observer = {c->view, c->step->conf, c->step->now,
                                            c->leader_changed_mono};
    if (alarm_is_unobservable(&observer, key))
        return true;
    const char *space = strchr(key, ' ');
    const struct view_host *host = space != NULL ? view_find(c->view, space + 1) : NULL;
    if (host == NULL)
        return false;
    return !reports_are_recent(host, c->step) ||
           reports_judge(host, c->state, c->step) == CONDITION_BOOTING;
}

void alarms_tick(struct alarm_watch *watch, const struct api_context *c)
{
    Skein__Acknowledgement *const *acks = NULL;
    size_t n = api_leads(c) ? state_list_acknowledgements(c->state, &acks) : 0;
    msec now = c->step->now.mono;
    if (n == 0)
        json_decref(TAKE_PTR(watch->absent_since));
    if (n == 0 || now < watch->due)
        return;

    _cleanup_json_ json_t *status = api_status(c);
    _cleanup_json_ json_t *index = index_by_key(json_at(status, "health"));
    _cleanup_json_ json_t *absent_before = TAKE_PTR(watch->absent_since);
    *watch = (struct alarm_watch){now + WATCH_EVERY_MS, json_object()};
    size_t n_changes = 0;
    for (size_t i = 0; i < n; i++) {
        const json_t *finding = json_object_get(index, acks[i]->key);
        bool has_worsened = !acks[i]->worse && is_worse_than(finding, acks[i]->extent);
        if (has_worsened && n_changes < CHANGES_MAX) {
            propose_change(c->step, acks[i], true);
            n_changes++;
        }
        if (finding != NULL || is_unobservable(c, acks[i]->key))
            continue;
        const json_t *known = json_object_get(absent_before, acks[i]->key);
        msec since = known != NULL ? json_integer_value(known) : now;
        json_put_integer(watch->absent_since, acks[i]->key, since);
        if (now - since >= RESOLVED_MS && n_changes < CHANGES_MAX) {
            propose_change(c->step, acks[i], false);
            n_changes++;
        }
    }
}
