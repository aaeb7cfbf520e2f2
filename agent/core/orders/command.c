#include "agent/core/orders/command.h"

#include "agent/core/orders/command_schema.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"

int command_open(const struct trust *trust, const char *cluster_uuid, const uint8_t *envelope,
                 size_t len, msec wall, struct trust_command *ret, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    if (len > COMMAND_POLICY_MAX)
        return err_set(err, ERR_LIMIT, "a signed command of %zu bytes is too large", len);
    if (trust->verify(trust->arg, envelope, len, wall, &c, err) < 0)
        return -(int)err->code;
    if (wall >= c.expires_at)
        return err_set(err, ERR_EXPIRED, "the command signed by %s has expired", c.person);
    const char *cluster = json_string_value(json_object_get(c.command, "cluster"));
    if (cluster != NULL && strcmp(cluster, cluster_uuid) != 0)
        return err_set(err, ERR_DENIED,
                       "command: the command is meant for cluster %s, not for this cluster",
                       cluster);
    if (command_type(&c) == NULL)
        return err_set(err, ERR_INVALID, "command: \"type\" is missing");
    if (len > COMMAND_ENVELOPE_MAX && json_object_get(c.command, "source") == NULL)
        return err_set(err, ERR_LIMIT, "a signed command of %zu bytes is too large", len);
    *ret = c;
    c.command = NULL;
    return 0;
}

const char *command_type(const struct trust_command *c)
{
    return text_at(c->command, "type");
}

/* ---- the table ---- */

const struct command_row *command_find_definition_by_type(const char *type,
                                                          enum command_family *ret_family)
{
    for (size_t family = 0; type != NULL && family < FAMILY_COUNT; family++) {
        for (const struct command_row *row = command_get_verb_table((enum command_family)family);
             row->type != NULL; row++) {
            if (strcmp(row->type, type) != 0)
                continue;
            if (ret_family != NULL)
                *ret_family = (enum command_family)family;
            return row;
        }
    }
    return NULL;
}

int command_set_unsupported_error(const char *type, struct err *err)
{
    return err_set(err, ERR_UNSUPPORTED, "command: \"%s\" is unknown to this version", type);
}

int command_set_role_error(const char *person, const char *action, unsigned roles, struct err *err)
{
    const char *needed = "admin";
    if ((roles & TRUST_OPERATOR) != 0 && (roles & TRUST_APPROVER) != 0)
        needed = "operator, approver or admin";
    else if ((roles & TRUST_OPERATOR) != 0)
        needed = "operator or admin";
    else if ((roles & TRUST_APPROVER) != 0)
        needed = "approver or admin";
    return err_set(err, ERR_DENIED, "%s has no role that may %s; this requires the %s role", person,
                   action, needed);
}

/* A type of one word is a verb. The others, such as policy-switch, mean nothing to a user. */
static const char *action_of(const struct command_row *row, const json_t *command)
{
    if (json_path_is_true(command, "start"))
        return "start VMs";
    if (text_is(row->type, "order"))
        return "make a policy automatic";
    return strchr(row->type, '-') == NULL ? row->type : "make this change";
}

int command_validate(const struct trust_command *c, enum command_family family,
                     char ret_reason[COMMAND_REASON_MAX], struct err *err)
{
    enum command_family actual;
    const struct command_row *row = command_find_definition_by_type(command_type(c), &actual);
    if (row == NULL || actual != family)
        return command_set_unsupported_error(command_type(c), err);
    if ((c->roles & row->roles) == 0)
        return command_set_role_error(c->person, action_of(row, c->command), row->roles, err);
    if (command_members(c->command, row->type, err) < 0 ||
        command_text(c->command, "reason", false, ret_reason, COMMAND_REASON_MAX, err) < 0)
        return -(int)err->code;
    return row->verb;
}

/* ---- members ---- */

/* common is a second list of permitted members, or NULL. */
static int check_members(const json_t *object, const char *name,
                         const struct command_member *common, const struct command_member *members,
                         struct err *err)
{
    JSON_EACH_MEMBER (key, value, object)
        if (command_schema_find(members, key) == NULL &&
            (common == NULL || command_schema_find(common, key) == NULL))
            return err_set(err, ERR_UNSUPPORTED,
                           "command: the field \"%.40s\" does not belong to \"%.40s\", or is "
                           "unknown to this version",
                           key, name);
    return 0;
}

int command_members(const json_t *command, const char *type, struct err *err)
{
    const struct command_row *row = command_find_definition_by_type(type, NULL);
    REQUIRE(row != NULL);
    return check_members(command, type, command_common_members, row->members, err);
}

static const struct command_member *nested_members(const char *type, const char *key)
{
    const struct command_row *row = command_find_definition_by_type(type, NULL);
    REQUIRE(row != NULL);
    const struct command_member *member = command_schema_find(row->members, key);
    REQUIRE(member != NULL && member->members != NULL);
    return member->members;
}

int command_part(const json_t *command, const char *type, const char *key, struct err *err)
{
    return check_members(json_object_get(command, key), key, NULL, nested_members(type, key), err);
}

int command_item(const json_t *item, const char *type, const char *key, struct err *err)
{
    if (!json_is_object(item))
        return err_set(err, ERR_INVALID, "command: \"%s\" must contain only objects", key);
    return check_members(item, key, NULL, nested_members(type, key), err);
}

int command_text(const json_t *command, const char *key, bool required, char *ret, size_t size,
                 struct err *err)
{
    const char *text = "";
    ret[0] = '\0';
    if (json_read_text(command, key, &text, err) < 0)
        return err_wrap(err, "command");
    if (text[0] == '\0')
        return required ? err_set(err, ERR_INVALID, "command: \"%s\" is missing", key) : 0;
    if (strlen(text) >= size)
        return err_set(err, ERR_LIMIT, "command: \"%s\" is longer than %zu bytes", key, size - 1);
    for (const char *c = text; *c != '\0'; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f)
            return err_set(err, ERR_INVALID, "command: \"%s\" contains a control character", key);
    memcpy(ret, text, strlen(text) + 1);
    return 0;
}

int command_number(const json_t *command, const char *key, int64_t max, int64_t *ret,
                   struct err *err)
{
    *ret = 0;
    if (json_read_integer(command, key, ret, err) < 0 || *ret < 0 || *ret > max)
        return err_set(err, ERR_INVALID, "command: \"%s\" is not a whole number from 0 to %lld",
                       key, (long long)max);
    return 0;
}

int command_flag(const json_t *command, const char *key, bool *ret, struct err *err)
{
    *ret = false;
    return json_read_boolean(command, key, ret, err) < 0 ? err_wrap(err, "command") : 0;
}

Skein__Vote command_vote(const char *verdict, const struct command_by *by,
                         const ProtobufCBinaryData *envelope, msec at)
{
    Skein__Vote v = SKEIN__VOTE__INIT;
    CODEC_SET(&v, envelope, *envelope);
    v.verdict = (char *)(uintptr_t)verdict;
    v.person = (char *)(uintptr_t)by->person;
    CODEC_SET(&v, roles, by->roles);
    v.key = (char *)(uintptr_t)by->key;
    CODEC_SET(&v, at_ms, (uint64_t)at);
    CODEC_SET(&v, expires_at_ms, (uint64_t)by->expires_at);
    v.reason = (char *)(uintptr_t)by->reason;
    return v;
}
