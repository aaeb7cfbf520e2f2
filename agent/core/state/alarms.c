#include "agent/core/state/alarms.h"

#include "agent/core/state/state_priv.h"
#include "proto/finding.h"
#include "proto/json_read.h"

int alarm_command_read(const struct trust_command *t, struct alarm_command *ret, struct err *err)
{
    int64_t seconds = 0;
    int verb = command_validate(t, FAMILY_ALARM, ret->comment, err);
    if (verb < 0)
        return verb;
    ret->verb = (enum alarm_verb)verb;
    int rc = command_number(t->command, "seconds", FINDING_ACKNOWLEDGED_MAX_S, &seconds, err);
    if (rc < 0)
        return rc;
    ret->until = sat_add(t->issued_at, seconds * 1000);
    JSON_EACH (alarm, json_object_get(t->command, "with"))
        if (command_item(alarm, command_type(t), "with", err) < 0 ||
            command_number(alarm, "extent", INT32_MAX, &ret->extent, err) < 0)
            return -(int)err->code;
    return command_number(t->command, "extent", INT32_MAX, &ret->extent, err);
}

json_t *alarm_command_list_alarms(const json_t *command)
{
    json_t *alarms = json_pack("[O]", command);
    json_array_extend(alarms, json_object_get(command, "with"));
    return alarms;
}

size_t state_list_acknowledgements(const struct state *st, Skein__Acknowledgement *const **ret)
{
    *ret = st->acknowledgements;
    return st->n_acknowledgements;
}

static size_t find_position(const struct state *st, const char *alarm)
{
    return FIND_POINTER_INDEX_BY_TEXT(st->acknowledgements, st->n_acknowledgements, key, alarm);
}

static void add_acknowledgement(struct state *st, const json_t *alarm, const char *person,
                                const struct alarm_command *command)
{
    _cleanup_(freep) char *key = finding_make_key(alarm);
    size_t at = find_position(st, key);
    if (at < st->n_acknowledgements)
        messages_remove(st->acknowledgements, &st->n_acknowledgements, at);

    Skein__Acknowledgement *ack = codec_new_message(&skein__acknowledgement__descriptor);
    ack->key = xstrdup(key);
    ack->person = xstrdup(person);
    ack->reason = xstrdup(command->comment);
    CODEC_SET(ack, at_ms, (uint64_t)st->last.at);
    CODEC_SET(ack, until_ms, (uint64_t)command->until);
    CODEC_SET(ack, extent, (uint32_t)json_integer_at_path(alarm, "extent"));
    ARRAY_PUSH(st->acknowledgements, st->n_acknowledgements, ack);
}

static int acknowledge(struct state *st, const struct trust_command *t,
                       const struct alarm_command *command, struct err *err)
{
    _cleanup_(json_decrefp) json_t *alarms = alarm_command_list_alarms(t->command);
    _cleanup_(buf_done) struct buf keys = {0};
    size_t n_after = st->n_acknowledgements;
    if (command->until <= st->last.at)
        return err_set(err, ERR_EXPIRED, "the acknowledgement has already expired");
    JSON_EACH (alarm, alarms) {
        _cleanup_(freep) char *key = finding_make_key(alarm);
        n_after += find_position(st, key) == st->n_acknowledgements;
        buf_addf(&keys, "%s%s", keys.len > 0 ? ", " : "", key);
    }
    if (n_after > MAX(st->n_acknowledgements, (size_t)ALARM_ACKNOWLEDGEMENTS_MAX))
        return err_set(err, ERR_LIMIT, "at most %d alarms can be acknowledged at a time",
                       ALARM_ACKNOWLEDGEMENTS_MAX);
    JSON_EACH (alarm, alarms)
        add_acknowledgement(st, alarm, t->person, command);

    _cleanup_(freep) char *about =
        xasprintf("%s until %s", keys.data, TIME_TEXT(command->until / 1000 * 1000));
    note_applied(st, STATE_ALARM, about, command->comment);
    st->last.stage = "alarm.acknowledged";
    return 0;
}

int state_apply_alarm_command(struct state *st, const struct trust_command *t,
                              const Skein__EnvelopePut *put _unused_, struct err *err)
{
    _cleanup_(freep) char *key = finding_make_key(t->command);
    struct alarm_command command = {0};
    if (alarm_command_read(t, &command, err) < 0)
        return -(int)err->code;
    if (command.verb == ALARM_ACKNOWLEDGE)
        return acknowledge(st, t, &command, err);

    size_t at = find_position(st, key);
    if (at == st->n_acknowledgements)
        return err_set(err, ERR_NOT_FOUND,
                       "%s has no acknowledgement of its own; try: skein alarm list", key);
    messages_remove(st->acknowledgements, &st->n_acknowledgements, at);
    note_applied(st, STATE_ALARM, key, command.comment);
    st->last.stage = "alarm.unacknowledged";
    return 0;
}

int state_apply_alarm_change(struct state *st, const Skein__AlarmChange *change, struct err *err)
{
    size_t at = find_position(st, or_empty(change->key));
    if (at == st->n_acknowledgements || st->acknowledgements[at]->at_ms != change->acknowledged_ms)
        return err_set(err, ERR_STALE, "the acknowledgement was removed or replaced");
    note_applied(st, STATE_ALARM, change->key, NULL);
    st->last.stage = change->worse ? "alarm.worsened" : "alarm.resolved";
    if (change->worse)
        CODEC_SET(st->acknowledgements[at], worse, true);
    else
        messages_remove(st->acknowledgements, &st->n_acknowledgements, at);
    return 0;
}

int state_restore_acknowledgements(struct state *st, const Skein__StateImage *m, struct err *err)
{
    for (size_t i = 0; i < m->n_acknowledgements; i++) {
        const Skein__Acknowledgement *ack = m->acknowledgements[i];
        if (ack->key == NULL || ack->person == NULL || ack->reason == NULL)
            return err_set(err, ERR_INVALID, "acknowledgements[%zu] is incomplete", i);
        ARRAY_PUSH(st->acknowledgements, st->n_acknowledgements, CODEC_COPY(ack));
    }
    return 0;
}
