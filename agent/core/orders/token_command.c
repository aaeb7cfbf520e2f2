/* token_command.c - reads the signed commands for join tokens, and counts their approvals. */
#include <stdio.h>

#include "agent/core/orders/tokens.h"
#include "proto/base/endpoint.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* As in certificates (tls/pki/names.h). */
bool tokens_host_is_valid(const char *name)
{
    return consists_of(name, LETTERS DIGITS "._-", TOKENS_NAME_SIZE - 1) &&
           strspn(name, LETTERS DIGITS) > 0;
}

bool tokens_role_is_valid(const char *role)
{
    return strcmp(role, "host") == 0 || strcmp(role, "agent") == 0;
}

/* What cannot stand in a certificate must not be signed: the token would be spent for nothing. */
static bool is_dns(const char *text)
{
    return consists_of(text, LETTERS DIGITS ".-_", 253);
}

int tokens_names(const json_t *command, const char *key, const char *ret[TOKENS_NAMES_MAX],
                 size_t *ret_n, struct err *err)
{
    const json_t *list = json_object_get(command, key);
    bool dns = strcmp(key, "dns") == 0;
    *ret_n = 0;
    if (list != NULL && (!json_is_array(list) || json_array_size(list) > TOKENS_NAMES_MAX))
        return err_set(err, ERR_INVALID, "command: \"%s\" must be a list of at most %d items", key,
                       TOKENS_NAMES_MAX);
    JSON_EACH_AT (i, item, list) {
        if (!json_is_string(item))
            return err_set(err, ERR_INVALID, "command: %s[%zu] is not a string", key, i);
        if (dns ? !is_dns(json_string_value(item)) : !address_is_ip(json_string_value(item)))
            return err_set(err, ERR_INVALID, "command: %s[%zu] \"%.60s\" is none", key, i,
                           json_string_value(item));
        ret[(*ret_n)++] = json_string_value(item);
    }
    return 0;
}

static int read_create(const json_t *command, struct tokens_command *c, struct err *err)
{
    const char *names[TOKENS_NAMES_MAX];
    size_t n;
    if (command_text(command, "hash", true, c->hash, sizeof c->hash, err) < 0 ||
        command_text(command, "host", true, c->host, sizeof c->host, err) < 0 ||
        command_text(command, "role", true, c->role, sizeof c->role, err) < 0 ||
        command_flag(command, "replace", &c->replace, err) < 0 ||
        tokens_names(command, "dns", names, &n, err) < 0 ||
        tokens_names(command, "addresses", names, &n, err) < 0)
        return -(int)err->code;
    if (!is_hex(c->hash, HASH_HEX_SIZE - 1))
        return err_set(err, ERR_INVALID, "command: \"hash\" must be 64 hexadecimal digits");
    if (!tokens_host_is_valid(c->host))
        return err_set(err, ERR_INVALID, "command: \"%.64s\" is not a valid host name", c->host);
    if (!tokens_role_is_valid(c->role))
        return err_set(err, ERR_INVALID, "command: role \"%s\": expected host or agent", c->role);
    snprintf(c->id, sizeof c->id, "%.*s", TOKENS_ID_SIZE - 1, c->hash);
    return 0;
}

static int read_revoke(const json_t *command, struct tokens_command *c, struct err *err)
{
    int rc = command_text(command, "token", true, c->id, sizeof c->id, err);
    if (rc == 0 && !is_hex(c->id, TOKENS_ID_SIZE - 1))
        return err_set(err, ERR_INVALID, "command: \"%s\" is not a token; try: skein token list",
                       c->id);
    return rc;
}

int tokens_read(const struct trust_command *t, struct tokens_command *ret, struct err *err)
{
    struct tokens_command c = {.roles = t->roles, .expires_at = t->expires_at};
    memcpy(c.person, t->person, sizeof c.person);
    memcpy(c.key, t->key, sizeof c.key);
    int verb = command_validate(t, FAMILY_TOKENS, c.reason, err);
    if (verb < 0)
        return verb;
    c.verb = (enum tokens_verb)verb;
    if ((c.verb != TOKENS_REVOKE ? read_create(t->command, &c, err)
                                 : read_revoke(t->command, &c, err)) < 0)
        return -(int)err->code;
    *ret = c;
    return 0;
}

static bool has_same_terms(const json_t *a, const json_t *b)
{
    static const char *const terms[] = {"hash", "host", "role", "dns", "addresses", "replace"};
    for (size_t i = 0; i < ARRAY_SIZE(terms); i++) {
        const json_t *x = json_object_get(a, terms[i]), *y = json_object_get(b, terms[i]);
        if (x != y && !json_equal(x, y))
            return false;
    }
    return true;
}

int tokens_check_approvals(const struct trust *trust, const char *cluster_uuid,
                           const struct trust_command *create, const json_t *approvals, msec wall,
                           struct err *err)
{
    _cleanup_json_ json_t *people = json_pack("[s]", create->person);
    _cleanup_json_ json_t *keys = json_pack("[s]", create->key);
    for (size_t i = 0; i < MIN(json_array_size(approvals), (size_t)TOKENS_APPROVALS_MAX); i++) {
        _cleanup_(trust_command_done) struct trust_command t = {0};
        const json_t *envelope = json_array_get(approvals, i);
        struct tokens_command c;
        struct err ignored;
        if (!json_is_string(envelope) ||
            command_open(trust, cluster_uuid, (const uint8_t *)json_string_value(envelope),
                         json_string_length(envelope), wall, &t, &ignored) < 0 ||
            tokens_read(&t, &c, &ignored) < 0 || c.verb != TOKENS_APPROVE ||
            !has_same_terms(create->command, t.command) || json_list_contains(people, t.person) ||
            json_list_contains(keys, t.key))
            continue;
        json_array_append_new(people, json_string(t.person));
        json_array_append_new(keys, json_string(t.key));
    }
    if (json_array_size(people) >= trust_threshold(trust))
        return 0;
    return err_set(err, ERR_DENIED,
                   "only %zu of %u admins have signed the token; ask another admin to run: %s",
                   json_array_size(people), trust_threshold(trust),
                   SHELL("skein token approve %.12s", text_of(create->command, "hash")));
}
