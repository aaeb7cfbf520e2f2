/* signed_samples.h - a well-formed command of each type in agent/core/orders/command_types.h.
 * The test of the routes and the simulation fail for a row of that table that has no sample. */
#ifndef SKEIN_TESTS_LIB_SIGNED_SAMPLES_H
#define SKEIN_TESTS_LIB_SIGNED_SAMPLES_H

#include "agent/core/orders/command.h"
#include "agent/core/orders/library.h"

/* The values of $HOST, $UUID, $PLAN and $DIGEST in a sample. */
struct sample_subjects {
    const char *host, *uuid, *plan, *digest;
};

#define SAMPLE_SOURCE "return {}"
#define SAMPLE_TOKEN "0123456789ab"
#define SAMPLE_HASH SAMPLE_TOKEN "cdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define SAMPLE_VOTE "'plan':'$PLAN', 'digest':'$DIGEST'"
#define SAMPLE_POLICY "'policy':'sample', 'digest':'$SOURCE'"

static const struct {
    const char *type, *members;
} signed_samples[] = {
    {"approve", SAMPLE_VOTE},
    {"reject", SAMPLE_VOTE},
    {"cancel", SAMPLE_VOTE},
    {"pause", SAMPLE_VOTE},
    {"resume", SAMPLE_VOTE},
    {"rollback", SAMPLE_VOTE},
    {"migrate", "'uuid':'$UUID', 'to':'$HOST'"},
    {"order", "'name':'sample', 'policy':'sample', 'policy_digest':'$SOURCE', 'moves_per_hour':1"},
    {"order-remove", "'order':'" SAMPLE_HASH "'"},
    {"drill", "'host':'$HOST'"},
    {"wake", "'host':'$HOST'"},
    {"standby", "'host':'$HOST'"},
    {"spread", "'moves':[{'uuid':'$UUID', 'to':'$HOST'}]"},
    {"site-drain", "'site':'a', 'to_site':'b', 'hosts':['far1'], 'to_hosts':['far2']"},
    {"drain-schedule", "'hosts':['$HOST'], 'start_at':'2020-01-01T00:00:00Z'"},
    {"cordon", "'hosts':['$HOST']"},
    {"uncordon", "'hosts':['$HOST']"},
    {"drain", "'hosts':['$HOST']"},
    {"maintenance", "'hosts':['$HOST']"},
    {"restore", "'hosts':['$HOST']"},
    {"freeze", "'seconds':36000"},
    {"unfreeze", "'freeze':''"},
    {"hold", "'uuid':'$UUID', 'seconds':36000"},
    {"release", "'uuid':'$UUID'"},
    {"release-all", "'uuid':'$UUID'"},
    {"except", "'uuid':'$UUID', 'seconds':36000, 'without':['disk-lock']"},
    {"include", "'uuid':'$UUID'"},
    {"policy-shadow", SAMPLE_POLICY ", 'source':'" SAMPLE_SOURCE "'"},
    {"policy-promote", SAMPLE_POLICY},
    {"policy-revert", SAMPLE_POLICY},
    {"policy-switch", "'policy':'sample', 'to':'off'"},
    {"policy-pause", ""},
    {"policy-resume", ""},
    {"rule-add", "'rule':{'name':'sample', 'type':'anti-affinity', 'enforcement':'must', "
                 "'select':{'role':'sample'}}"},
    {"rule-set", "'rule':{'name':'sample', 'type':'anti-affinity', 'select':{'role':'sample'}}, "
                 "'suspend':'off'"},
    {"rule-remove", "'rule':'sample'"},
    {"token-create", "'host':'new', 'role':'host', 'hash':'" SAMPLE_HASH "'"},
    {"token-approve", "'host':'new', 'role':'host', 'hash':'" SAMPLE_HASH "'"},
    {"token-revoke", "'token':'" SAMPLE_TOKEN "'"},
    {"roll", "'hosts':['$HOST'], 'program':'update'"},
    {"roll-pause", "'roll':'sample'"},
    {"roll-resume", "'roll':'sample'"},
    {"roll-cancel", "'roll':'sample'"},
    {"ha-enable", "'until_revoked':true, 'fencers':['$HOST']"},
    {"ha-disable", ""},
    {"ha-drill", "'host':'$HOST'"},
    {"ha-confirm", "'host':'$HOST', 'loss':1"},
    {"ha-restart", "'uuids':['$UUID']"},
    {"ha-acknowledge", "'uuids':['$UUID']"},
    {"config-set", "'values':{'sample.key':'value'}"},
    {"alarm-acknowledge", "'code':'SKEIN_HOST_SILENT', 'about':'$HOST', 'seconds':600"},
    {"alarm-unacknowledge", "'code':'SKEIN_HOST_SILENT', 'about':'$HOST'"},
    {"cluster-backup", ""},
    {"cluster-restore", "'source':'a part', 'offset':0, 'size':100, 'replace':true"},
    {"cluster-accept-loss", ""},
    {"cluster-shutdown", "'timeout_seconds':60"},
    {"cluster-start", ""},
    {"config-test", ""},
    {"audit-archive", "'host':'$HOST', 'records':1, 'root':'$DIGEST'"},
    {"leftover-release",
     "'host':'$HOST', 'path':'/a', 'uuid':'$UUID', 'since_ms':1, 'runs_on':'$HOST'"},
};

/* Turns apostrophes into quotation marks, and variables into their values. */
static inline void sample_expand(const char *text, const struct sample_subjects *s, struct buf *ret)
{
    char source[HASH_HEX_SIZE];
    library_digest(SAMPLE_SOURCE, strlen(SAMPLE_SOURCE), source);
    const char *const variables[][2] = {
        {"'", "\""},        {"$HOST", s->host},     {"$UUID", s->uuid},
        {"$PLAN", s->plan}, {"$DIGEST", s->digest}, {"$SOURCE", source}};
    while (*text != '\0') {
        size_t i = 0;
        while (i < ARRAY_SIZE(variables) &&
               strncmp(text, variables[i][0], strlen(variables[i][0])) != 0)
            i++;
        if (i == ARRAY_SIZE(variables)) {
            buf_addf(ret, "%c", *text++);
        } else {
            buf_adds(ret, variables[i][1]);
            text += strlen(variables[i][0]);
        }
    }
}

/* Returns a new reference, or NULL if the type has no sample. */
static inline json_t *signed_sample(const char *type, const struct sample_subjects *subjects)
{
    for (size_t i = 0; i < ARRAY_SIZE(signed_samples); i++) {
        if (strcmp(signed_samples[i].type, type) != 0)
            continue;
        _cleanup_(buf_done) struct buf text = {0};
        buf_adds(&text, "{");
        sample_expand(signed_samples[i].members, subjects, &text);
        buf_adds(&text, "}");
        json_t *command = json_loadb(text.data, text.len, 0, NULL);
        REQUIRE(command != NULL);
        json_object_set_new(command, "type", json_string(type));
        json_object_set_new(command, "reason", json_string("sample"));
        return command;
    }
    return NULL;
}

/* The rows of all families, one after the other; NULL after the last row. */
static inline const struct command_row *signed_row(size_t index)
{
    for (int family = 0; family < FAMILY_COUNT; family++) {
        for (const struct command_row *row = command_get_verb_table((enum command_family)family);
             row->type != NULL; row++) {
            if (index-- == 0)
                return row;
        }
    }
    return NULL;
}

/* The path of a route for this plan, to be freed. */
static inline char *signed_path(const char *route, const char *plan)
{
    const char *star = strchr(route, '*');
    if (star == NULL)
        return xstrdup(route);
    return xasprintf("%.*s%s%s", (int)(star - route), route, plan, star + 1);
}

#endif
