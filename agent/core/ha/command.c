#include "agent/core/ha/command.h"

#include <stdio.h>

#include "planner/core/model/ha_options.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define FENCE_TIMEOUT_MAX_S 3600
#define FENCES_PER_HOUR_MAX 100

const char *ha_verb_name(enum ha_verb verb)
{
    return command_get_verb_table(FAMILY_HA)[verb].type;
}

/* Copies a list of strings into an array of max items of item_size bytes. */
static int read_list(const json_t *command, const char *key, void *ret, size_t item_size,
                     size_t max, size_t *ret_n, struct err *err)
{
    const json_t *list = json_object_get(command, key);
    if (list != NULL && (!json_is_array(list) || json_array_size(list) > max))
        return err_set(err, ERR_INVALID, "command: \"%s\" must be a list of at most %zu strings",
                       key, max);
    JSON_EACH_AT (i, item, list) {
        const char *text = json_string_value(item);
        if (text == NULL || text[0] == '\0' || !codec_text_ok(text, item_size - 1))
            return err_set(err, ERR_INVALID, "command: item %zu of \"%s\" is invalid", i + 1, key);
        snprintf((char *)ret + i * item_size, item_size, "%s", text);
    }
    *ret_n = json_array_size(list);
    return 0;
}

int ha_consent_read(const json_t *command, struct ha_consent *ret, struct err *err)
{
    int64_t timeout_s = 0, per_hour = 0;
    if (!json_is_true(json_object_get(command, "until_revoked")))
        return err_set(err, ERR_INVALID, "command: \"until_revoked\" must be true");
    if (read_list(command, "tags", ret->tags, HA_NAME_SIZE, HA_TAGS_MAX, &ret->n_tags, err) < 0 ||
        read_list(command, "fencers", ret->fencers, HA_NAME_SIZE, HA_FENCERS_MAX, &ret->n_fencers,
                  err) < 0 ||
        command_number(command, "fence_timeout_s", FENCE_TIMEOUT_MAX_S, &timeout_s, err) < 0 ||
        command_number(command, "fences_per_hour", FENCES_PER_HOUR_MAX, &per_hour, err) < 0 ||
        command_flag(command, "power_on", &ret->power_on, err) < 0)
        return -(int)err->code;
    ret->fence_timeout = 1000 * (timeout_s > 0 ? timeout_s : HA_OPTIONS_FENCE_TIMEOUT_S);
    ret->fences_per_hour =
        json_object_get(command, "fences_per_hour") != NULL ? (unsigned)per_hour : 1;
    return 0;
}

static int read_subjects(const json_t *command, struct ha_command *c, struct err *err)
{
    int64_t loss = 0;
    if (command_text(command, "host", c->verb == HA_CONFIRM || c->verb == HA_DRILL, c->host,
                     sizeof c->host, err) < 0 ||
        command_number(command, "loss", (int64_t)CANON_NUMBER_MAX, &loss, err) < 0 ||
        read_list(command, "uuids", c->uuids, UUID_SIZE, HA_COMMAND_VMS_MAX, &c->n_uuids, err) < 0)
        return -(int)err->code;
    c->loss = (uint64_t)loss;
    if (c->verb == HA_CONFIRM && loss == 0)
        return err_set(err, ERR_INVALID, "command: \"loss\" is missing");
    if (c->verb == HA_RESTART && c->n_uuids == 0)
        return err_set(err, ERR_INVALID, "command: \"uuids\" is missing");
    if (c->verb == HA_ACKNOWLEDGE && (c->n_uuids == 0) == (c->host[0] == '\0'))
        return err_set(err, ERR_INVALID, "command: expected either \"uuids\" or \"host\"");
    return 0;
}

int ha_command_read(const struct trust_command *c, struct ha_command *ret, struct err *err)
{
    memset(ret, 0, sizeof *ret);
    int verb = command_validate(c, FAMILY_HA, ret->reason, err);
    if (verb < 0)
        return verb;
    ret->verb = (enum ha_verb)verb;
    snprintf(ret->person, sizeof ret->person, "%s", c->person);
    snprintf(ret->key, sizeof ret->key, "%s", c->key);
    ret->roles = c->roles;
    ret->issued_at = c->issued_at;
    ret->expires_at = c->expires_at;
    ret->json = json_incref(c->command);
    return verb == HA_ENABLE ? ha_consent_read(c->command, &ret->consent, err)
                             : read_subjects(c->command, ret, err);
}

void ha_command_done(struct ha_command *c)
{
    json_decref(TAKE_PTR(c->json));
}

int ha_consent_verify(const struct trust *trust, const char *cluster_uuid, const Skein__Vote *vote,
                      msec wall, struct ha_consent *ret, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    _cleanup_(ha_command_done) struct ha_command c = {0};
    if (vote == NULL)
        return err_set(err, ERR_DENIED, "high availability is disabled");
    /* The voters accepted this signature, so a slow local clock must not cause its rejection. */
    wall = MAX(wall, (msec)MIN(vote->at_ms, (uint64_t)TIME_MAX));
    if (command_open(trust, cluster_uuid, vote->envelope.data, vote->envelope.len, wall, &t, err) <
            0 ||
        ha_command_read(&t, &c, err) < 0)
        return err_wrap(err, "the signature that enabled high availability is not accepted");
    if (c.verb != HA_ENABLE)
        return err_set(err, ERR_DENIED, "\"%s\" does not enable high availability",
                       ha_verb_name(c.verb));
    *ret = c.consent;
    return 0;
}

static bool tag_matches(const char *selector, const Skein__Tag *tag)
{
    size_t len = strcspn(selector, "=");
    if (tag->key == NULL || strlen(tag->key) != len || strncmp(tag->key, selector, len) != 0)
        return false;
    return selector[len] == '\0' || strcmp(selector + len + 1, or_empty(tag->value)) == 0;
}

bool ha_consent_selects(const struct ha_consent *consent, const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < consent->n_tags; i++)
        for (size_t k = 0; k < vm->n_tags; k++)
            if (tag_matches(consent->tags[i], vm->tags[k]))
                return true;
    return consent->n_tags == 0;
}
