#include "agent/core/orders/roll.h"

#include <stdio.h>

#include "agent/core/orders/admin.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

#define LIMIT_MAX_S 86400

const char *roll_verb_name(enum roll_verb v)
{
    return command_get_verb_table(FAMILY_ROLL)[v].type;
}

bool roll_names(const char *hosts, const char *host)
{
    size_t len = strlen(host);
    for (const char *at = hosts; *at != '\0'; at = strchr(at, ' ') + 1)
        if (strncmp(at, host, len) == 0 && at[len] == ' ')
            return true;
    return false;
}

static int read_hosts(const json_t *command, struct roll_terms *t, struct err *err)
{
    const json_t *list = json_object_get(command, "hosts");
    size_t used = 0;
    if (json_array_size(list) == 0)
        return err_set(err, ERR_INVALID, "roll: \"hosts\" is not a list of hosts");
    JSON_EACH_AT (i, item, list) {
        const char *name = json_string_value(item);
        if (name == NULL || !admin_is_host_name(name) || roll_names(t->hosts, name))
            return err_set(err, ERR_INVALID,
                           "roll: hosts[%zu] is not a valid host name, or is a duplicate", i);
        if (i == ROLL_HOSTS_MAX || used + strlen(name) + 1 >= sizeof t->hosts)
            return err_set(err, ERR_LIMIT,
                           "roll: the limit is %d hosts and %d bytes of host names; update one "
                           "failure domain at a time",
                           ROLL_HOSTS_MAX, ROLL_NAMES_SIZE);
        used += (size_t)snprintf(t->hosts + used, sizeof t->hosts - used, "%s ", name);
    }
    return 0;
}

/* No path, and no dot: that is for the programs that go with it. */
static int read_program(const json_t *command, struct roll_terms *t, struct err *err)
{
    if (command_text(command, "program", true, t->program, sizeof t->program, err) < 0)
        return -(int)err->code;
    if (t->program[strspn(t->program, LETTERS DIGITS "_-")] != '\0')
        return err_set(err, ERR_INVALID,
                       "roll: the program must be the name of a file in each host's hooks/roll "
                       "directory, and may contain only letters, digits, _ and -");
    return 0;
}

static int read_windows(const json_t *command, struct roll_terms *t, struct err *err)
{
    const json_t *list = json_object_get(command, "windows");
    if (list != NULL && (!json_is_array(list) || json_array_size(list) > ROLL_WINDOWS_MAX))
        return err_set(err, ERR_INVALID,
                       "roll: \"windows\" must be a list of at most %d time windows",
                       ROLL_WINDOWS_MAX);
    for (; t->n_windows < json_array_size(list); t->n_windows++) {
        const char *text = json_string_value(json_array_get(list, t->n_windows));
        if (window_parse(text != NULL ? text : "", &t->windows[t->n_windows], err) < 0)
            return -(int)err->code;
    }
    return 0;
}

static int read_fallbacks(const json_t *command, struct roll_terms *t, struct err *err)
{
    t->has_fallbacks = json_object_get(command, "fallback") != NULL ||
                       json_object_get(command, "fallbacks") != NULL;
    if (drain_fallbacks_parse(command, &t->fallbacks, err) < 0)
        return -(int)err->code;
    if (drain_fallbacks_contain(&t->fallbacks, "skip"))
        return err_set(err, ERR_INVALID,
                       "roll: the fallback skip is not possible, because the program runs only on "
                       "an empty host");
    return 0;
}

const struct fallbacks *roll_get_drain_fallbacks(const struct roll_terms *t)
{
    return t->has_fallbacks ? &t->fallbacks : NULL;
}

int roll_read_terms(const json_t *command, struct roll_terms *ret, struct err *err)
{
    int64_t parallel, n_plus, timeout, away, settle;
    *ret = (struct roll_terms){0};
    if (command_members(command, ROLL_TYPE, err) < 0 || read_hosts(command, ret, err) < 0 ||
        read_program(command, ret, err) < 0 || read_windows(command, ret, err) < 0 ||
        read_fallbacks(command, ret, err) < 0 ||
        command_number(command, "parallel", ROLL_HOSTS_MAX, &parallel, err) < 0 ||
        command_number(command, "n_plus", ROLL_N_PLUS_MAX, &n_plus, err) < 0 ||
        command_number(command, "timeout_seconds", LIMIT_MAX_S, &timeout, err) < 0 ||
        command_number(command, "away_seconds", LIMIT_MAX_S, &away, err) < 0 ||
        command_number(command, "settle_seconds", LIMIT_MAX_S, &settle, err) < 0)
        return -(int)err->code;
    ret->parallel = (unsigned)MAX(parallel, (int64_t)1);
    ret->n_plus = (unsigned)n_plus;
    ret->timeout = 1000 * (timeout > 0 ? timeout : ROLL_TIMEOUT_S);
    ret->away = 1000 * (away > 0 ? away : ROLL_AWAY_S);
    ret->settle = 1000 * (settle > 0 ? settle : ROLL_SETTLE_S);
    return 0;
}

int roll_read(const struct trust_command *t, struct roll_command *c, struct err *err)
{
    *c = (struct roll_command){.roles = t->roles, .expires_at = t->expires_at};
    memcpy(c->person, t->person, sizeof c->person);
    memcpy(c->key, t->key, sizeof c->key);
    memcpy(c->digest, t->digest, sizeof c->digest);
    int verb = command_validate(t, FAMILY_ROLL, c->reason, err);
    if (verb == -ERR_DENIED && strcmp(command_type(t), ROLL_TYPE) == 0)
        return err_set(err, ERR_DENIED,
                       "%s has no role that may roll: a rolling update approves migrations in "
                       "advance, which requires the admin role",
                       c->person);
    if (verb < 0)
        return verb;
    c->verb = (enum roll_verb)verb;
    if (verb == ROLL_START) {
        memcpy(c->id, t->digest, sizeof c->id - 1);
        return roll_read_terms(t->command, &c->terms, err);
    }
    if (command_flag(t->command, "skip", &c->skip, err) < 0)
        return -(int)err->code;
    return command_text(t->command, "roll", true, c->id, sizeof c->id, err);
}

int roll_verify(const Skein__Vote *v, const struct trust *trust, const char *cluster_uuid,
                msec wall, struct roll_command *ret, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    if (v == NULL || !v->has_envelope || !v->has_at_ms)
        return err_set(err, ERR_INVALID, "roll: the signed command is missing");
    msec at = (msec)MIN(v->at_ms, (uint64_t)wall);
    int rc = command_open(trust, cluster_uuid, v->envelope.data, v->envelope.len, at, &c, err);
    return rc < 0 ? rc : roll_read(&c, ret, err);
}

/* ---- its record ---- */

const char *roll_state_name(Skein__RollState s)
{
    static const char *const names[] = {"running", "paused", "stopped", "done", "cancelled"};
    return (size_t)s < ARRAY_SIZE(names) ? names[s] : "unknown";
}

const char *roll_stage_name(Skein__RollStage s)
{
    static const char *const names[] = {"asked", "waiting", "draining", "working",
                                        "done",  "skipped", "left-out"};
    return (size_t)s < ARRAY_SIZE(names) ? names[s] : "unknown";
}

Skein__RollHost *roll_host(const Skein__Roll *roll, const char *host)
{
    return roll != NULL ? FIND_POINTER_BY_TEXT(roll->hosts, roll->n_hosts, host, host) : NULL;
}

size_t roll_count(const Skein__Roll *roll, Skein__RollStage stage)
{
    size_t n = 0;
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++)
        n += roll->hosts[i]->stage == stage;
    return n;
}

bool roll_is_over(const Skein__Roll *roll)
{
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++)
        if (roll->hosts[i]->stage < ROLL_STAGE(DONE))
            return false;
    return true;
}
