/* admin_command.c - reading what people order of hosts, VMs and the whole. */
#include <stdio.h>

#include "agent/core/orders/admin.h"
#include "agent/core/orders/admin_vms.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

const char *admin_verb_name(enum admin_verb v)
{
    return command_get_verb_table(FAMILY_ADMIN)[v].type;
}

bool admin_is_host_name(const char *name)
{
    return consists_of(name, LETTERS DIGITS ".-_", 255) && name[0] != '-' && name[0] != '.';
}

static int read_hosts(const json_t *command, struct admin_command *c, struct err *err)
{
    const json_t *list = json_object_get(command, "hosts");
    if (!json_is_array(list) || json_array_size(list) == 0)
        return err_set(err, ERR_INVALID, "command: \"hosts\" is not a list of hosts");
    if (json_array_size(list) > ADMIN_COMMAND_HOSTS)
        return err_set(err, ERR_LIMIT, "command: %zu hosts are named, but the limit is %d",
                       json_array_size(list), ADMIN_COMMAND_HOSTS);
    JSON_EACH_AT (i, item, list) {
        const char *name = json_string_value(item);
        if (name == NULL || !admin_is_host_name(name))
            return err_set(err, ERR_INVALID, "command: hosts[%zu] is not a valid host name", i);
        if (!texts_contain_n(c->hosts, c->n_hosts, name))
            snprintf(c->hosts[c->n_hosts++], sizeof c->hosts[0], "%s", name);
    }
    return 0;
}

static int read_drain(const json_t *command, struct admin_command *c, struct err *err)
{
    int64_t concurrency, seconds;
    bool deletes_copies; /* the leader reads it from the stored command */
    if (command_flag(command, "delete_copies", &deletes_copies, err) < 0 ||
        command_number(command, "concurrency", 1000, &concurrency, err) < 0 ||
        command_number(command, "deadline_seconds", ADMIN_FREEZE_MAX_S, &seconds, err) < 0 ||
        drain_fallbacks_parse(command, &c->fallbacks, err) < 0)
        return -(int)err->code;
    c->concurrency = (unsigned)concurrency;
    c->deadline = seconds > 0 ? c->issued_at + seconds * 1000 : 0;
    return 0;
}

/* How long: from the signature on, so that a late application does not make it longer. */
static int read_until(const json_t *command, int64_t max, struct admin_command *c, struct err *err)
{
    int64_t seconds;
    if (command_number(command, "seconds", max, &seconds, err) < 0)
        return -(int)err->code;
    if (seconds == 0)
        return err_set(err, ERR_INVALID, "command: \"seconds\" is missing; an expiry is required");
    c->until = c->issued_at + seconds * 1000;
    return 0;
}

static int read_vm(const json_t *command, struct admin_command *c, struct err *err)
{
    if (command_text(command, "vm", false, c->vm, sizeof c->vm, err) < 0 ||
        command_text(command, "uuid", true, c->uuid, sizeof c->uuid, err) < 0)
        return -(int)err->code;
    return uuid_is_valid(c->uuid) ? 0
                                  : err_set(err, ERR_INVALID, "command: \"uuid\" is not a UUID");
}

const char *admin_without_name(enum admin_without w)
{
    static const char *const names[] = {

#define X(name, text) [ADMIN_WITHOUT_##name] = (text),
        ADMIN_WITHOUT(X)
#undef X
    };

    REQUIRE((size_t)w < ARRAY_SIZE(names));
    return names[w];
}

static int read_without(const json_t *command, struct admin_command *c, struct err *err)
{
    JSON_EACH_AT (i, item, json_object_get(command, "without")) {
        const char *name = json_string_value(item);
        unsigned before = c->without;
        for (unsigned w = 0; name != NULL && w < ADMIN_WITHOUT_COUNT; w++)
            if (strcmp(name, admin_without_name(w)) == 0)
                c->without |= 1u << w;
        if (c->without == before)
            return err_set(
                err, ERR_INVALID,
                "command: without[%zu] must be disk-lock or tls, and must not be repeated", i);
    }
    if (c->without == 0)
        return err_set(err, ERR_INVALID,
                       "command: \"without\" must be a list that contains disk-lock, tls or both");
    return c->reason[0] != '\0'
               ? 0
               : err_set(err, ERR_INVALID, "command: an exception requires a reason");
}

static int read_release(const json_t *command, struct admin_command *c, struct err *err)
{
    char until[64];
    int64_t seconds;
    if (read_vm(command, c, err) < 0 ||
        command_number(command, "seconds", ADMIN_HOLD_MAX_S, &seconds, err) < 0 ||
        command_text(command, "metadata_until", false, until, sizeof until, err) < 0)
        return -(int)err->code;
    if (until[0] != '\0' && time_parse(until, &c->metadata_until, NULL) < 0)
        return err_set(err, ERR_INVALID, "command: \"metadata_until\" is not a time");
    c->until = c->issued_at + MAX(seconds, (int64_t)ADMIN_RELEASE_MIN_S) * 1000;
    c->until = MAX(c->until, c->metadata_until);
    return 0;
}

static int read_rest(const json_t *command, struct admin_command *c, struct err *err)
{
    switch (c->verb) {
    case ADMIN_DRAIN:
        return read_hosts(command, c, err) < 0 ? -(int)err->code : read_drain(command, c, err);
    case ADMIN_RESTORE:
        return command_flag(command, "no_return", &c->no_return, err) < 0
                   ? -(int)err->code
                   : read_hosts(command, c, err);
    case ADMIN_CORDON:
    case ADMIN_UNCORDON:
    case ADMIN_MAINTENANCE:
        return read_hosts(command, c, err);
    case ADMIN_FREEZE:
        if (command_flag(command, "keep_ha", &c->keeps_ha, err) < 0)
            return -(int)err->code;
        return read_until(command, ADMIN_FREEZE_MAX_S, c, err);
    case ADMIN_UNFREEZE:
        return command_text(command, "freeze", false, c->id, sizeof c->id, err);
    case ADMIN_HOLD:
        return read_vm(command, c, err) < 0 ? -(int)err->code
                                            : read_until(command, ADMIN_HOLD_MAX_S, c, err);
    case ADMIN_EXCEPT:
        return read_vm(command, c, err) < 0 || read_without(command, c, err) < 0
                   ? -(int)err->code
                   : read_until(command, ADMIN_HOLD_MAX_S, c, err);
    case ADMIN_RELEASE_ALL:
        return read_release(command, c, err);
    case ADMIN_RELEASE:
    case ADMIN_INCLUDE:
        return read_vm(command, c, err);
    }
    return err_set(err, ERR_UNSUPPORTED, "command: the command type is unknown to this version");
}

/* The further VMs of a hold or a release (admin_vms.h). */
static int check_vm_list(const json_t *command, struct err *err)
{
    const json_t *with = json_at(command, "with");
    if (with == NULL)
        return 0;
    if (json_array_size(with) == 0 || json_array_size(with) > ADMIN_WITH_MAX)
        return err_set(err, ERR_INVALID, "command: \"with\" must list 1 to %d VMs", ADMIN_WITH_MAX);
    JSON_EACH (item, with) {
        const char *uuid = text_of(item, "uuid");
        if (command_item(item, text_of(command, "type"), "with", err) < 0)
            return -(int)err->code;
        if (!uuid_is_valid(uuid))
            return err_set(err, ERR_INVALID, "command: each item of \"with\" needs a \"uuid\"");
        if (json_path_equals(command, "uuid", uuid) ||
            json_find_object_by_string(with, "uuid", uuid) != item)
            return err_set(err, ERR_INVALID, "command: VM %s is named twice", uuid);
    }
    return 0;
}

int admin_read(const struct trust_command *t, struct admin_command *ret, struct err *err)
{
    struct admin_command *c = ret;
    *c = (struct admin_command){
        .roles = t->roles, .issued_at = t->issued_at, .expires_at = t->expires_at};
    memcpy(c->person, t->person, sizeof c->person);
    memcpy(c->key, t->key, sizeof c->key);
    memcpy(c->nonce, t->nonce, sizeof c->nonce);
    int verb = command_validate(t, FAMILY_ADMIN, c->reason, err);
    if (verb < 0)
        return verb;
    c->verb = (enum admin_verb)verb;
    if (check_vm_list(t->command, err) < 0)
        return -(int)err->code;
    return read_rest(t->command, c, err);
}
