/* agent_settings.c - this host's copy of the cluster settings, and putting it into effect.
 *
 * A voter takes the settings from the replicated state, and any other host from the leader. The
 * copy is stored in the state directory, because a host that restarts without a quorum needs the
 * receivers to report that. */
#include "agent/core/api/api.h"
#include "agent/core/base/health_report.h"
#include "agent/core/orders/command_schema.h"
#include "agent/core/orders/key_roles.h"
#include "agent/core/orders/tags.h"
#include "agent/core/sites/sites.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/config/compare.h"
#include "agent/io/config/effective.h"
#include "agent/io/config/settings_file.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/node_conf.h"
#include "agent/io/http/json.h"
#include "agent/io/http/later.h"
#include "agent/io/hypervisor/job_judge.h"
#include "agent/io/integrations/exporter.h"
#include "agent/io/integrations/notifier.h"
#include "planner/core/model/network.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define FUTURE_MS ((msec)3600000) /* a version further ahead comes from a wrong clock */
#define STORE_AGAIN_MS 10000      /* after a copy could not be written */
#define TEST_VERB "config-test"
#define TESTS_MAX 2        /* at a time */
#define TEST_MS 10000      /* for one receiver */
#define TESTS_ALL_MS 24000 /* for all; the client waits for 30 s */

struct agent_settings {
    struct settings *held;
    msec stored_base; /* see settings_file.h */
    struct effective *effective;
    char *shown; /* as JSON text, which takes less memory than the values */
    /* The notifier, the exporter and the renewer borrow from the configuration that they were
     * opened with, and are opened again only when their own settings change. */
    struct effective *senders;
    json_t *senders_values;
    msec state_version;  /* the last one seen in the replicated state */
    struct buf incoming; /* the packed parts that the leader has sent so far */
    uint64_t incoming_version;
    uint32_t incoming_parts;
    struct err rejected, invalid, unopened;
    struct err unsaved, unsaved_by_hostd;
    msec store_again_at;
    struct later *tests;
    struct secret_guesses guesses;
};

/* ---- putting them into effect ---- */

static json_t *senders_values(json_t *values)
{
    static const char *const prefixes[] = {"notices.", "report.", "issuer."};
    json_t *found = json_object();
    JSON_EACH_MEMBER (key, value, values)
        for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
            if (strncmp(key, prefixes[i], strlen(prefixes[i])) == 0)
                json_object_set(found, key, value);
    return found;
}

static json_t *shown(const struct agent_settings *s)
{
    json_t *list = effective_shown(s->effective);
    JSON_EACH (one, list) {
        const Skein__Vote *v =
            settings_vote(s->held, json_string_value(json_object_get(one, "key")));
        if (v == NULL)
            continue;
        json_object_set_new(one, "person", json_string(v->person));
        json_object_set_new(one, "since", canon_time(v->at_ms / 1000 * 1000));
    }
    return list;
}

/* Returns true if the senders have been closed. */
static bool compute(struct agent *a)
{
    struct agent_settings *s = a->settings;
    json_t *values = settings_values(s->held);
    _cleanup_json_ json_t *for_senders = senders_values(values);
    effective_free(s->effective);
    s->effective = effective_new(a->config, values, &s->invalid);
    node_conf_shared(a->node_conf, effective_config(s->effective));
    job_judge_set_on_demand(settings_get(s->held, NETWORK_ON_DEMAND_KEY));
    free(s->shown);
    a->node_conf->shown_settings = s->shown = json_dumps(shown(s), JSON_COMPACT);
    json_array_clear(effective_shown(s->effective));
    if (json_equal(for_senders, s->senders_values))
        return false;
    renewer_close(TAKE_PTR(a->renewer));
    exporter_close(TAKE_PTR(a->exporter));
    notifier_close(TAKE_PTR(a->notifier));
    effective_free(s->senders);
    json_decref(s->senders_values);
    s->senders = effective_new(a->config, values, &s->invalid);
    json_array_clear(effective_shown(s->senders));
    s->senders_values = TAKE_PTR(for_senders);
    a->effective = effective_config(s->senders);
    return true;
}

static char *file_path(const struct agent *a)
{
    return xasprintf("%s/" SETTINGS_FILE_NAME, a->config->state_dir);
}

static void store_own_copy(struct agent *a)
{
    struct agent_settings *s = a->settings;
    _cleanup_(freep) char *path = file_path(a);
    bool has_failed_before = s->unsaved.code != ERR_OK;
    if (settings_file_save(path, s->held, &s->stored_base, &s->unsaved) == 0)
        s->unsaved.code = ERR_OK;
    else if (!has_failed_before)
        log_err(&s->unsaved, "cannot store the cluster settings");
}

/* changes is the message that updated the copy, or NULL to send all settings. */
static void store_copy_of_hostd(struct agent *a, const Skein__Settings *changes)
{
    struct agent_settings *s = a->settings;
    struct err err = {0};
    if (!hostd_is_connected())
        return;
    int rc = changes != NULL ? hostd_send_settings(changes, &err) : -ERR_STALE;
    if (rc == -ERR_STALE) /* it has missed earlier changes, and needs a full copy */
        rc = hostd_send_settings(settings_message(s->held), &err);
    if (rc < 0 && rc != -ERR_STALE && s->unsaved_by_hostd.code == ERR_OK)
        log_err(&err, "skein-hostd has not accepted all cluster settings");
    s->unsaved_by_hostd = rc == -ERR_IO || rc == -ERR_UNAVAILABLE ? err : (struct err){0};
}

void agent_settings_store_again(struct agent *a)
{
    struct agent_settings *s = a->settings;
    if (clock_mono() < s->store_again_at)
        return;
    s->store_again_at = clock_mono() + STORE_AGAIN_MS;
    if (s->unsaved.code != ERR_OK)
        store_own_copy(a);
    if (s->unsaved_by_hostd.code != ERR_OK)
        store_copy_of_hostd(a, NULL);
}

/* changes is the message that updated the copy, or NULL. */
static void changed(struct agent *a, const Skein__Settings *changes)
{
    struct agent_settings *s = a->settings;
    store_own_copy(a);
    store_copy_of_hostd(a, changes);
    if (compute(a)) {
        s->unopened.code = ERR_OK;
        agent_open_senders(a, &s->unopened);
    }
    log_debug("the cluster settings have changed");
    agent_checks_again(a);
}

static int unpack(const void *bytes, size_t len, Skein__Settings **ret, struct err *err)
{
    return codec_unpack(&skein__settings__descriptor, "cluster settings", bytes, len,
                        (ProtobufCMessage **)ret, err);
}

static int load(struct agent *a, struct err *err)
{
    _cleanup_(freep) char *path = file_path(a);
    return settings_file_load(path, a->settings->held, &a->settings->stored_base, err);
}

void agent_open_settings(struct agent *a)
{
    struct err err;
    a->settings = xcalloc(1, sizeof *a->settings);
    a->settings->held = settings_new();
    a->node_conf->settings = a->settings->held;
    if (load(a, &err) < 0 && err.code != ERR_NOT_FOUND)
        log_err(&err, "cannot read the stored cluster settings; the voters will send them again");
    store_copy_of_hostd(a, NULL);
    compute(a);
}

/* ---- new versions ---- */

/* Older versions pass by while a voter replays its log. */
static bool is_newer(const struct agent_settings *s, msec version)
{
    msec held = settings_changed_at(s->held);
    return version > held || (version > 0 && version != held && held > clock_wall() + FUTURE_MS);
}

void agent_settings_applied(struct agent *a)
{
    struct agent_settings *s = a->settings;
    const struct settings *agreed = state_settings(node_state(a->node));
    struct err err;
    if (settings_changed_at(agreed) == s->state_version)
        return;
    s->state_version = settings_changed_at(agreed);
    if (!is_newer(s, s->state_version))
        return;
    Skein__Settings *changes = settings_changes(agreed, settings_changed_at(s->held));
    if (settings_restore(s->held, changes != NULL ? changes : settings_message(agreed), &err) ==
        0) {
        s->rejected.code = ERR_OK;
        changed(a, changes);
    }
    skein__settings__free_unpacked(changes, NULL);
}

static void learn_changes(struct agent *a, const Skein__Settings *changes)
{
    struct agent_settings *s = a->settings;
    struct err err = {0};
    if (settings_learn(s->held, changes, a->node_conf->trust, a->node_conf->cluster_uuid,
                       clock_wall(), &err) == -ERR_STALE)
        return; /* the leader starts again from the version that this host reports */
    s->rejected = err;
    changed(a, changes);
}

static void learn(struct agent *a, const Skein__Settings *offered)
{
    struct agent_settings *s = a->settings;
    ProtobufCMessage *before = codec_copy(&settings_message(s->held)->base);
    s->rejected.code = ERR_OK;
    settings_learn(s->held, offered, a->node_conf->trust, a->node_conf->cluster_uuid, clock_wall(),
                   &s->rejected);
    if (!codec_equal(before, &settings_message(s->held)->base))
        changed(a, NULL);
    protobuf_c_message_free_unpacked(before, NULL);
}

/* Concatenated protobuf encodings merge, so the parts are collected as bytes. */
void agent_settings_received(struct agent *a, const Skein__Settings *part)
{
    struct agent_settings *s = a->settings;
    if (part->changed_ms > INT64_MAX || !is_newer(s, (msec)part->changed_ms))
        return;
    if (part->part == 0) {
        s->incoming.len = 0;
        s->incoming_parts = 0;
        s->incoming_version = part->changed_ms;
    }
    if (part->part != s->incoming_parts || part->changed_ms != s->incoming_version ||
        s->incoming.len > SETTINGS_PACKED_MAX)
        return; /* the leader sends all parts again */
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&part->base, &len);
    buf_add(&s->incoming, bytes, len);
    if (++s->incoming_parts < part->parts)
        return;
    len = s->incoming.len;
    _cleanup_(freep) char *all = buf_take(&s->incoming);
    Skein__Settings *offered = NULL;
    s->incoming_parts = 0;
    if (unpack(all, len, &offered, &s->rejected) < 0)
        return;
    if (offered->has_since_ms)
        learn_changes(a, offered);
    else
        learn(a, offered);
    skein__settings__free_unpacked(offered, NULL);
}

void agent_settings_report(const struct agent *a, Skein__HostChecks *checks)
{
    const struct agent_settings *s = a->settings;
    const struct err *problems[] = {&s->rejected, &s->invalid, &s->unopened};
    const struct err *unsaved = s->unsaved.code != ERR_OK ? &s->unsaved : &s->unsaved_by_hostd;
    json_t *compared = effective_compared(s->effective);
    CODEC_SET(checks, settings_ms, (uint64_t)settings_changed_at(s->held));
    checks->settings = xcalloc(json_object_size(compared), sizeof(Skein__Tag *));
    JSON_EACH_MEMBER (key, value, compared)
        checks->settings[checks->n_settings++] = codec_new_tag(key, json_string_value(value));
    for (size_t i = 0; i < ARRAY_SIZE(problems); i++)
        if (problems[i]->code != ERR_OK)
            health_report(checks, CHECK_SETTINGS_DIFFER, "cluster",
                          "cannot apply a cluster setting: %s", problems[i]->msg);
    if (unsaved->code != ERR_OK)
        health_report(checks, CHECK_SETTINGS_NOT_STORED, "settings",
                      "the cluster settings are in effect, but cannot be stored: %s", unsaved->msg);
}

/* ---- the API ---- */

/* The values as they would be after the changes; a new reference. The changes come last, so that
 * a receiver has its new name. */
static json_t *values_after(const struct agent *a, json_t *changes)
{
    json_t *values = json_deep_copy(settings_values(a->settings->held));
    JSON_EACH_MEMBER (key, value, changes) {
        json_object_del(values, key);
        json_object_set_new(values, key, json_deep_copy(value));
    }
    return values;
}

/* An invalid value that is stored already does not prevent other changes. */
static int check_changes(const struct agent *a, json_t *changes, struct err *err)
{
    if (effective_check(a->config, changes, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *values = values_after(a, changes);
    effective_free(effective_new(a->config, values, err));
    return a->settings->invalid.code == ERR_OK ? -(int)err->code : 0;
}

struct test {
    struct effective *effective;
    json_t *only; /* the receivers' keys; NULL: all */
};

static int test_run(const void *arg, json_t **ret, struct err *err _unused_)
{
    const struct test *t = arg;
    const struct config *c = effective_config(t->effective);
    size_t n = t->only != NULL ? json_object_size(t->only) : c->notices.n_to;
    int timeout_ms = MIN(TEST_MS, TESTS_ALL_MS / (int)MAX(MIN(n, c->notices.n_to), 1));
    *ret = json_pack("{s:s, s:o}", "host", c->host, "receivers",
                     notifier_test(&c->notices, c->cluster, c->host, t->only, timeout_ms));
    return 0;
}

static void test_free(void *arg)
{
    struct test *t = arg;
    effective_free(t->effective);
    json_decref(t->only);
    free(t);
}

/* A host that is not a voter receives a change up to a second after the client's confirmation. */
static int check_version(const struct agent *a, const json_t *request, struct err *err)
{
    if (strtoll(text_of(request, "version"), NULL, 10) <= settings_changed_at(a->settings->held))
        return 0;
    return err_set(err, ERR_STALE,
                   "%s does not have the latest cluster settings; for the cause, run: skein status",
                   a->config->host);
}

static int check_test(const struct agent *a, const struct trust_command *c, struct err *err)
{
    char reason[COMMAND_REASON_MAX];
    int rc = command_validate(c, FAMILY_SHELL, reason, err);
    if (rc == -ERR_DENIED)
        return command_set_role_error(c->person, "send a test notification", TRUST_OPERATOR, err);
    return rc < 0 ? rc : check_version(a, c->command, err);
}

static int start_test(struct agent *a, uint64_t token, const struct trust_command *c,
                      struct err *err)
{
    bool all = strcmp(command_type(c), TEST_VERB) == 0;
    json_t *changes = all ? NULL : settings_command_values(c);
    int rc = all ? check_test(a, c, err) : settings_check(c, err);
    if (rc < 0 || (!all && (rc = check_changes(a, changes, err)) < 0))
        return rc;
    _cleanup_json_ json_t *values = values_after(a, changes);
    struct test *t = xcalloc(1, sizeof *t);
    t->effective = effective_new(a->config, values, err);
    t->only = json_deep_copy(changes);
    if (a->settings->tests == NULL)
        a->settings->tests = later_open(&a->loop, a->http, TESTS_MAX);
    later_ask(a->settings->tests, token, &(struct later_question){test_run, test_free, t});
    return 0;
}

/* user is NULL on the local socket, where file permissions control the access. */
static bool may_compare_secrets(const struct agent *a, const char *user)
{
    if (user == NULL)
        return true;
    const struct roster_person *person = roster_by_name(trust_roster(a->trust), user);
    return person != NULL && (person->roles & ROLE_ADMIN) != 0;
}

static int compare_values(struct agent *a, const Skein__ApiCall *call, json_t **ret,
                          struct err *err)
{
    _cleanup_json_ json_t *request =
        json_loadb((const char *)call->body.data, call->body.len, 0, NULL);
    json_t *changes = json_at(request, "values");
    if (!json_is_object(changes) || json_object_size(changes) > (size_t)2 * SETTINGS_KEYS_MAX)
        return err_set(err, ERR_INVALID, "\"values\" must be an object with at most %d keys",
                       2 * SETTINGS_KEYS_MAX);
    if (check_version(a, request, err) < 0)
        return -(int)err->code;
    if (check_changes(a, changes, err) < 0) {
        *ret = json_pack("{s:{s:s?, s:o}}", "problem", "key",
                         settings_find_invalid_key(a->config, changes, err), "message",
                         json_string(err->msg));
        return *ret != NULL ? 0 : err_set(err, ERR_INVALID, "\"values\" has an invalid value");
    }
    _cleanup_json_ json_t *values = values_after(a, changes);
    _cleanup_(effective_freep) struct effective *after = effective_new(a->config, values, err);
    _cleanup_(effective_freep) struct effective *before =
        effective_new(a->config, settings_values(a->settings->held), err);
    const struct setting_comparison comparison = {
        .stored = settings_values(a->settings->held),
        .before = before,
        .after = after,
        .guesses = may_compare_secrets(a, call->guest) ? &a->settings->guesses : NULL,
        .now = clock_mono(),
    };
    *ret = json_pack("{s:o}", "settings", settings_compare(&comparison, changes));
    return 0;
}

/* The core stores a signed change, and refuses a bad signature. Only the values are checked here.
 */
bool agent_settings_call(struct agent *a, uint64_t token, const Skein__ApiCall *call)
{
    _cleanup_(trust_command_done) struct trust_command c = {0};
    struct err err = {0};
    if (strcmp(call->method, "POST") == 0 && strcmp(call->path, "/v1/config/compare") == 0) {
        json_t *result = NULL;
        if (compare_values(a, call, &result, &err) < 0)
            http_json_err(a->http, token, &err, api_status_of(err.code));
        else
            http_json_answer(a->http, token, 200, result);
        return true;
    }
    bool tests = strcmp(call->path, "/v1/config/test") == 0;
    if (strcmp(call->method, "POST") != 0 || (!tests && strcmp(call->path, "/v1/config") != 0))
        return false;
    int rc = command_open_request(a->node_conf->trust, a->node_conf->cluster_uuid, call->body.data,
                                  call->body.len, clock_wall(), &c, &err);
    if (!tests && (rc < 0 || settings_check(&c, &err) < 0 ||
                   (key_check_tag_request(&c, &err) == 0 &&
                    check_changes(a, settings_command_values(&c), &err) == 0)))
        return false;
    if (!tests || rc < 0 || start_test(a, token, &c, &err) < 0)
        http_json_err(a->http, token, &err, api_status_of_command(&err));
    return true;
}

void agent_stop_settings(struct agent *a)
{
    if (a->settings != NULL)
        later_close(TAKE_PTR(a->settings->tests));
}

void agent_free_settings(struct agent *a)
{
    struct agent_settings *s = TAKE_PTR(a->settings);
    if (s == NULL)
        return;
    settings_free(s->held);
    effective_free(s->effective);
    effective_free(s->senders);
    free(s->shown);
    json_decref(s->guesses.counts);
    json_decref(s->senders_values);
    buf_done(&s->incoming);
    free(s);
}
