/* Backups and their restore, the kinds of freezes, and the stages of a cluster shutdown. */
#include "tests/unit/agent/core/state/state_fixture.h"

#include "agent/core/api/timeline.h"
#include "agent/core/ha/whole.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/alarms.h"
#include "agent/core/state/backup.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/fence.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/recovery.h"
#include "agent/core/state/state_priv.h"
#include "agent/core/state/timeline.h"
#include "proto/json_read.h"
#include "tests/lib/cluster_version.h"

#define RULE                                                                                       \
    "{'type':'rule-add', 'rule':{'name':'apart', 'type':'anti-affinity', 'enforcement':'must', "   \
    "'select':{'role':'db'}}}"

static int sign_as_host(const struct trust *trust _unused_, const char *host _unused_,
                        const uint8_t digest[HASH_SIZE], msec wall _unused_, char **ret,
                        struct err *err _unused_)
{
    *ret = xmalloc(HASH_HEX_SIZE);
    hash_hex(digest, *ret);
    return 0;
}

static int verify_host(const struct trust *trust _unused_, const char *host _unused_,
                       const uint8_t digest[HASH_SIZE], const char *document, size_t len _unused_,
                       msec wall _unused_, struct err *err)
{
    char hex[HASH_HEX_SIZE];
    hash_hex(digest, hex);
    return strcmp(hex, document) == 0 ? 0 : err_set(err, ERR_DENIED, "wrong signature");
}

static const struct trust signing_trust = {.verify = test_verify,
                                           .gates = test_gates,
                                           .sign_as_host = sign_as_host,
                                           .verify_host = verify_host};
static const struct node_conf signing = {
    .cluster = "dc1", .cluster_uuid = "cluster", .host = "hv1", .trust = &signing_trust};

static void begin_empty(struct fixture *f)
{
    state_free(f->st);
    *f = (struct fixture){
        .conf = &signing, .st = state_new(&signing), .term = 1, .now = NOW, .nonce = f->nonce};
}

#define WITH_EMPTY_STATE                                                                           \
    struct fixture f __attribute__((cleanup(stop))) = {0};                                         \
    begin_empty(&f)

static int command(struct fixture *f, const char *text)
{
    _cleanup_(freep) char *json = xstrdup(text);
    for (char *c = json; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    return said(f, "adam", TRUST_ADMIN, json_loads(json, 0, NULL));
}

static json_t *back_up(struct fixture *f)
{
    _cleanup_json_ json_t *hosts = json_pack("[s]", "hv1");
    json_t *file = NULL;
    assert_ok(backup_create_from_cluster_state(f->st, hosts, f->now, &file, &f->err), &f->err);
    return file;
}

/* Sends the file in small parts. option: a flag of the command, or NULL. */
static int restore(struct fixture *f, const json_t *file, const char *option)
{
    _cleanup_(freep) char *text = json_dumps(file, JSON_COMPACT | JSON_ENSURE_ASCII);
    const size_t part = 500;
    int rc = 0;
    for (size_t at = 0, size = strlen(text); rc == 0 && at < size; at += part) {
        json_t *c =
            json_pack("{s:s, s:s%, s:i, s:i}", "type", "cluster-restore", "source", text + at,
                      MIN(part, size - at), "offset", (int)at, "size", (int)size);
        if (option != NULL)
            json_object_set_new(c, option, json_true());
        rc = said(f, "adam", TRUST_ADMIN, c);
    }
    return rc;
}

static size_t count_rules(const struct fixture *f)
{
    Skein__Rule *const *rules;
    return rulebook_rules(state_rulebook(f->st), &rules);
}

static void the_configuration_returns_but_no_approval(void **arg _unused_)
{
    struct plan *const *plans;
    Skein__Hold *const *exceptions;
    WITH_EMPTY_STATE;
    put_the_plan(&f);
    assert_ok(approve(&f), &f.err);
    assert_ok(command(&f, RULE), &f.err);
    assert_ok(command(&f, "{'type':'config-set', 'values':{'limits.total':'7'}}"), &f.err);
    assert_ok(command(&f, "{'type':'drain', 'hosts':['hv2'], 'fallback':'shutdown'}"), &f.err);
    assert_ok(command(&f, "{'type':'except', 'uuid':'00000001-0000-4000-8000-000000000000', "
                          "'seconds':600, 'without':['tls'], 'reason':'test'}"),
              &f.err);
    assert_ok(command(&f, "{'type':'cluster-shutdown', 'timeout_seconds':60}"), &f.err);
    _cleanup_json_ json_t *file = back_up(&f);

    begin_empty(&f);
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_string_equal(state_last(f.st)->stage, "cluster.restored");
    assert_int_equal(count_rules(&f), 1);
    assert_string_equal(settings_get(state_settings(f.st), "limits.total"), "7");
    assert_int_equal(state_plans(f.st, &plans), 0);
    assert_int_equal(admin_exceptions(state_admin(f.st), &exceptions), 0);
    assert_int_equal(admin_host_state(state_admin(f.st), "hv2"), SKEIN__HOST_STATE__HOST_CORDONED);
    assert_false(state_cluster_is_shut_down(f.st));
    assert_null(admin_freeze(state_admin(f.st), f.now));
}

static void a_command_from_before_the_restore_is_refused(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    _cleanup_json_ json_t *file = back_up(&f);
    assert_ok(restore(&f, file, NULL), &f.err);
    _cleanup_json_ json_t *old = json_pack(
        "{s:s, s:i, s:s, s:I, s:I, s:{s:s, s:[s]}}", "person", "adam", "roles", TRUST_ADMIN,
        "nonce", "ffffffffffffffffffffffffffffffff", "issued_at", (json_int_t)NOW / 1000 - 1,
        "expires_at", (json_int_t)NOW / 1000 + 600, "command", "type", "drain", "hosts", "hv1");
    assert_err(apply(&f, test_said(f.now, json_dumps(old, 0))), &f.err, ERR_EXPIRED,
               "before the cluster was restored");
    assert_ok(command(&f, RULE), &f.err);
}

static void a_changed_or_foreign_backup_is_refused(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    assert_ok(command(&f, RULE), &f.err);
    _cleanup_json_ json_t *file = back_up(&f), *damaged = json_deep_copy(file);
    assert_err(restore(&f, file, NULL), &f.err, ERR_CONFLICT, "--replace");
    begin_empty(&f);
    json_object_set_new(damaged, "state", json_string("AAAA"));
    assert_err(restore(&f, damaged, "unverified"), &f.err, ERR_INVALID, "checksum");
    json_object_set_new(json_at(damaged, "backup"), "cluster_uuid", json_string("other"));
    assert_err(restore(&f, damaged, "unverified"), &f.err, ERR_DENIED, "another cluster");
    json_object_set_new(json_at(file, "backup"), "hosts", json_array());
    assert_err(restore(&f, file, NULL), &f.err, ERR_DENIED, "signature");
    assert_int_equal(count_rules(&f), 0);
    assert_ok(restore(&f, file, "unverified"), &f.err);
    assert_int_equal(count_rules(&f), 1);
}

static void a_working_cluster_does_not_regain_a_removed_order(void **arg _unused_)
{
    Skein__Vote *const *orders;
    WITH_EMPTY_STATE;
    _cleanup_(freep) char *order =
        xasprintf("{'type':'order', 'name':'o', 'policy':'p', 'policy_digest':'%064d', "
                  "'moves_per_hour':1}",
                  0);
    assert_ok(command(&f, order), &f.err);
    assert_ok(command(&f, "{'type':'cordon', 'hosts':['hv2']}"), &f.err);
    _cleanup_json_ json_t *file = back_up(&f);
    assert_int_equal(state_orders(f.st, &orders), 1);
    _cleanup_(freep) char *removal =
        xasprintf("{'type':'order-remove', 'order':'%s'}", orders[0]->key);
    assert_ok(command(&f, removal), &f.err);
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_int_equal(state_orders(f.st, &orders), 0);
    begin_empty(&f);
    f.now += MINUTE;
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_int_equal(state_orders(f.st, &orders), 1);
}

static void acknowledge(struct fixture *f, const char *host, const char *comment)
{
    _cleanup_(freep) char *text =
        xasprintf("{'type':'alarm-acknowledge', 'code':'SKEIN_PART_FAILED', 'about':'%s', "
                  "'seconds':6000, 'reason':'%s'}",
                  host, comment);
    assert_ok(command(f, text), &f->err);
}

static void assert_acknowledgements(const struct fixture *f, const char *comments)
{
    Skein__Acknowledgement *const *acks;
    _cleanup_(buf_done) struct buf text = {0};
    for (size_t i = 0, n = state_list_acknowledgements(f->st, &acks); i < n; i++)
        buf_addf(&text, "%s;", acks[i]->reason);
    assert_string_equal(or_empty(text.data), comments);
}

static void acknowledgements_are_restored_only_after_a_loss(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    acknowledge(&f, "hv1", "fan");
    acknowledge(&f, "hv2", "disk");
    _cleanup_json_ json_t *file = back_up(&f);
    assert_ok(
        command(&f, "{'type':'alarm-unacknowledge', 'code':'SKEIN_PART_FAILED', 'about':'hv1'}"),
        &f.err);
    acknowledge(&f, "hv3", "cable");
    assert_ok(restore(&f, file, "replace"), &f.err);
    assert_acknowledgements(&f, "disk;cable;");

    begin_empty(&f);
    f.now += MINUTE;
    acknowledge(&f, "hv2", "second disk");
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_acknowledgements(&f, "fan;second disk;");
}

#define HOLD(n)                                                                                    \
    "{'type':'hold', 'uuid':'0000000" #n "-0000-4000-8000-000000000000', 'seconds':6000}"

static bool is_held(const struct fixture *f, int n)
{
    _cleanup_(freep) char *uuid = xasprintf("%08d-0000-4000-8000-000000000000", n);
    return admin_hold(state_admin(f->st), uuid, f->now) != NULL;
}

static size_t count_events(const struct fixture *f, const char *event)
{
    Skein__TimelineRecord *const *records;
    size_t n = 0;
    for (size_t i = timeline_records(state_timeline(f->st), &records); i-- > 0;)
        n += strcmp(records[i]->event, event) == 0;
    return n;
}

/* Gives the state a record that hv5 is in standby, or is awake. */
static void set_asleep(struct fixture *f, bool asleep)
{
    Skein__HostPower power = SKEIN__HOST_POWER__INIT, *list[] = {&power};
    Skein__StateImage *image = state_image(f->st), changed = *image;
    power.host = (char *)"hv5";
    power.has_asleep = 1;
    power.asleep = asleep;
    changed.power = list;
    changed.n_power = 1;
    assert_ok(state_restore(f->st, &changed, &f->err), &f->err);
    skein__state_image__free_unpacked(image, NULL);
}

static void a_working_cluster_keeps_its_hosts_holds_and_history(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    assert_ok(command(&f, "{'type':'cordon', 'hosts':['hv2']}"), &f.err);
    assert_ok(command(&f, HOLD(1)), &f.err);
    assert_ok(command(&f, "{'type':'freeze', 'seconds':6000}"), &f.err);
    set_asleep(&f, true);
    _cleanup_json_ json_t *file = back_up(&f);
    f.now += MINUTE;
    assert_ok(command(&f, "{'type':'uncordon', 'hosts':['hv2']}"), &f.err);
    assert_ok(command(&f, "{'type':'drain', 'hosts':['hv3']}"), &f.err);
    assert_ok(command(&f, "{'type':'release', 'uuid':'00000001-0000-4000-8000-000000000000'}"),
              &f.err);
    assert_ok(command(&f, HOLD(2)), &f.err);
    assert_ok(command(&f, "{'type':'unfreeze'}"), &f.err);
    set_asleep(&f, false);
    assert_ok(restore(&f, file, "replace"), &f.err);
    assert_int_equal(admin_host_state(state_admin(f.st), "hv2"), SKEIN__HOST_STATE__HOST_UP);
    assert_true(admin_drains(state_admin(f.st), "hv3"));
    assert_false(is_held(&f, 1));
    assert_true(is_held(&f, 2));
    assert_false(state_power(f.st, "hv5")->asleep);
    assert_null(admin_freeze(state_admin(f.st), f.now));
    assert_int_equal(count_events(&f, "cordon"), 1);
    assert_int_equal(count_events(&f, "cluster-restore"), 1);
}

static void after_a_loss_the_backup_supplies_only_what_is_unknown(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    assert_ok(command(&f, "{'type':'cordon', 'hosts':['hv2', 'hv3']}"), &f.err);
    assert_ok(command(&f, HOLD(1)), &f.err);
    set_asleep(&f, true);
    _cleanup_json_ json_t *older = back_up(&f);
    assert_ok(command(&f, "{'type':'cordon', 'hosts':['hv4']}"), &f.err);
    _cleanup_json_ json_t *newer = back_up(&f);
    begin_empty(&f);
    assert_ok(command(&f, "{'type':'drain', 'hosts':['hv3']}"), &f.err);
    assert_ok(command(&f, HOLD(2)), &f.err);
    set_asleep(&f, false);
    assert_ok(restore(&f, older, NULL), &f.err);
    assert_ok(restore(&f, newer, NULL), &f.err);
    assert_int_equal(admin_host_state(state_admin(f.st), "hv4"), SKEIN__HOST_STATE__HOST_CORDONED);
    assert_true(admin_drains(state_admin(f.st), "hv3"));
    assert_true(is_held(&f, 1) && is_held(&f, 2));
    assert_false(state_power(f.st, "hv5")->asleep);
    assert_int_equal(count_events(&f, "cordon"), 3);
    assert_int_equal(count_events(&f, "drain"), 1);
}

static void a_restored_standby_yields_only_to_a_newer_report(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    set_asleep(&f, true);
    _cleanup_json_ json_t *file = back_up(&f);
    for (int has_reported = 0; has_reported <= 1; has_reported++) {
        Skein__HostStatus unknown = SKEIN__HOST_STATUS__INIT;
        unknown.has_incarnation = has_reported;
        begin_empty(&f);
        set_asleep(&f, false);
        ((Skein__HostPower *)state_power(f.st, "hv5"))->status = CODEC_COPY(&unknown);
        assert_ok(restore(&f, file, NULL), &f.err);
        assert_int_equal(host_record_phase(state_power(f.st, "hv5")),
                         has_reported ? HOST_PHASE(UNKNOWN) : HOST_PHASE(STANDBY));
    }
}

static void a_restore_voids_a_fence_grant_but_still_counts_it(void **arg _unused_)
{
    for (int is_upgraded = 0; is_upgraded <= 1; is_upgraded++) {
        WITH_EMPTY_STATE;
        Skein__HostStatus status = SKEIN__HOST_STATUS__INIT;
        Skein__FenceCase about = SKEIN__FENCE_CASE__INIT;
        Skein__FenceChange change = SKEIN__FENCE_CHANGE__INIT, *list = &change;
        Skein__FenceState fence = SKEIN__FENCE_STATE__INIT;
        set_asleep(&f, false);
        _cleanup_json_ json_t *file = back_up(&f);
        if (is_upgraded)
            ((Skein__HostPower *)state_power(f.st, "hv5"))->status = CODEC_COPY(&status);
        about.host = (char *)"hv5";
        CODEC_SET(&about, loss, 7);
        change.about = &about;
        change.device = (char *)"bmc";
        fence.grants = fence.verified = &list;
        fence.n_grants = fence.n_verified = 1;
        f.st->fence = CODEC_COPY(&fence);
        assert_ok(restore(&f, file, "replace"), &f.err);
        assert_false(state_fence_granted(f.st, "hv5", 7) || state_fence_granted(f.st, "hv5", 0));
        assert_int_equal(f.st->fence->n_grants, is_upgraded);
    }
}

static void the_actions_of_a_plan_stay_in_the_history_once(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    put_the_plan(&f);
    assert_ok(approve(&f), &f.err);
    assert_ok(change(&f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f.err);
    assert_ok(permit(&f, "s1-1", 1), &f.err);
    assert_ok(report(&f, "s1-1", SKEIN__ACTION_STATE__ACTION_FAILED), &f.err);
    assert_ok(report(&f, "s1-0", SKEIN__ACTION_STATE__ACTION_SKIPPED), &f.err);
    assert_ok(report(&f, "s2-2", SKEIN__ACTION_STATE__ACTION_SKIPPED), &f.err);
    assert_ok(change(&f, SKEIN__PLAN_STATE__PLAN_FAILED), &f.err);
    _cleanup_json_ json_t *file = back_up(&f);
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_int_equal(count_events(&f, "migrate"), 0); /* readers take the record from the plan */
    begin_empty(&f);
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_int_equal(count_events(&f, "migrate"), ARRAY_SIZE(moves));
}

static void a_revocation_outlasts_a_restore(void **arg _unused_)
{
    static const char digest[] = "0123456789abcdef";
    WITH_EMPTY_STATE;
    _cleanup_json_ json_t *file = back_up(&f);
    settings_revoke((struct settings *)state_settings(f.st), digest, f.now);
    assert_ok(restore(&f, file, NULL), &f.err);
    assert_true(settings_is_revoked(state_settings(f.st), digest));
}

static bool has_upload(const struct fixture *f)
{
    Skein__StateImage *image = state_image(f->st);
    bool has = image->cluster != NULL && image->cluster->upload.len > 0;
    skein__state_image__free_unpacked(image, NULL);
    return has;
}

static void a_refused_or_interrupted_restore_leaves_no_upload(void **arg _unused_)
{
    static const char first[] = "{'type':'cluster-restore', 'source':'abc', 'offset':0, 'size':6}";
    static const char last[] = "{'type':'cluster-restore', 'source':'def', 'offset':3, 'size':6}";
    WITH_EMPTY_STATE;
    assert_ok(command(&f, first), &f.err);
    assert_err(command(&f, last), &f.err, ERR_INVALID, "the backup");
    assert_false(has_upload(&f));
    assert_ok(command(&f, first), &f.err);
    f.now += 4 * MINUTE;
    assert_ok(command(&f, HOLD(1)), &f.err);
    assert_true(has_upload(&f));
    f.now += MINUTE;
    assert_ok(command(&f, HOLD(2)), &f.err);
    assert_false(has_upload(&f));
    assert_err(command(&f, last), &f.err, ERR_CONFLICT, "try again");
}

static void a_freeze_can_leave_ha_working(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    assert_ok(command(&f, "{'type':'freeze', 'seconds':600, 'keep_ha':true}"), &f.err);
    assert_non_null(admin_freeze(state_admin(f.st), f.now));
    assert_null(admin_find_freeze_blocking_ha(state_admin(f.st), f.now));
    assert_ok(command(&f, "{'type':'freeze', 'seconds':60}"), &f.err);
    assert_non_null(admin_find_freeze_blocking_ha(state_admin(f.st), f.now));
    assert_null(admin_find_freeze_blocking_ha(state_admin(f.st), f.now + 2 * MINUTE));
}

static void only_the_start_ends_a_shutdown(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    assert_err(command(&f, "{'type':'cluster-start'}"), &f.err, ERR_CONFLICT, "not shut down");
    for (int i = 0; i < ADMIN_FREEZES_MAX; i++)
        assert_ok(command(&f, "{'type':'freeze', 'seconds':600, 'keep_ha':true}"), &f.err);
    for (int i = 0; i < 2; i++)
        assert_ok(command(&f, "{'type':'cluster-shutdown', 'timeout_seconds':60}"), &f.err);
    assert_err(command(&f, "{'type':'unfreeze'}"), &f.err, ERR_CONFLICT, "skein cluster start");
    assert_non_null(admin_find_freeze_blocking_ha(state_admin(f.st), f.now + 1000000 * MINUTE));
    assert_ok(command(&f, "{'type':'cluster-start'}"), &f.err);
    assert_false(state_cluster_is_shut_down(f.st));
    assert_null(admin_find_freeze_blocking_ha(state_admin(f.st), f.now));
    assert_non_null(admin_freeze(state_admin(f.st), f.now));
}

static void assert_changes(struct fixture *f, const char *text, const char *expected)
{
    Skein__TimelineRecord *const *records;
    _cleanup_(buf_done) struct buf shown = {0};
    assert_ok(command(f, text), &f->err);
    size_t n = timeline_records(state_timeline(f->st), &records);
    _cleanup_json_ json_t *record = timeline_record_json(NULL, records[n - 1], NULL);
    JSON_EACH (change, json_object_get(record, "changes"))
        buf_addf(&shown, "%s %s %s;", text_of(change, "key"), text_or(change, "old", "-"),
                 text_or(change, "new", "-"));
    assert_string_equal(or_empty(shown.data), expected);
}

static void the_history_has_old_and_new_values_but_no_secret(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    assert_changes(&f, "{'type':'config-set', 'values':{'limits.total':'7'}}", "limits.total - 7;");
    assert_changes(&f, "{'type':'config-set', 'values':{'limits.total':'7'}}", "");
    assert_changes(&f, "{'type':'config-set', 'values':{'limits.total':null}}",
                   "limits.total 7 -;");
    assert_changes(&f, "{'type':'config-set', 'values':{'notices.to.ops':'https://a/b'}}",
                   "notices.to.ops - (hidden);");
    assert_changes(&f, "{'type':'config-set', 'values':{'prometheus.url':'https://a:b@c'}}",
                   "prometheus.url - (hidden);");
    assert_ok(command(&f, RULE), &f.err);
    assert_changes(&f,
                   "{'type':'rule-set', 'rule':{'name':'apart', 'type':'anti-affinity', "
                   "'enforcement':'should', 'select':{'role':'db'}}}",
                   "enforcement must should;");
}

static int recover(struct fixture *f, size_t n_voters)
{
    size_t len = 0;
    Skein__Entry *entry = NULL;
    _cleanup_(freep) uint8_t *bytes = recovery_pack_entry(n_voters, f->now, &len);
    assert_ok(codec_entry(bytes, len, &entry, &f->err), &f->err);
    return apply(f, entry);
}

static void a_recovery_waits_for_hosts_only_without_older_voters(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    Skein__HostStatement statement = SKEIN__HOST_STATEMENT__INIT;
    CODEC_SET(&statement, sequence, 1);
    assert_ok(command(&f, "{'type':'ha-enable', 'until_revoked':true}"), &f.err);
    assert_ok(ha_apply_statement(f.st->ha, "hv2", &statement, state_ha_time(f.st), &f.err), &f.err);
    assert_err(recover(&f, 3), &f.err, ERR_UNSUPPORTED, "0.7.0");
    assert_false(ha_host(f.st->ha, "hv2")->unheard);
    assert_ok(recover(&f, 1), &f.err);
    assert_true(ha_host(f.st->ha, "hv2")->unheard);
    f.st->records_stopped_vms = true; /* all voters have been upgraded */
    assert_ok(recover(&f, 3), &f.err);
}

static void report_with_known_host(struct fixture *f, const char *host, const char *known)
{
    const Skein__HostRecord *record = ha_host(f->st->ha, host);
    Skein__HostStatement statement = SKEIN__HOST_STATEMENT__INIT;
    CODEC_SET(&statement, sequence, record != NULL ? record->sequence + 1 : 1);
    statement.known_hosts = (char *[]){(char *)known};
    statement.n_known_hosts = 1;
    Skein__Entry *entry = codec_new_message(&skein__entry__descriptor);
    CODEC_SET(entry, at_ms, (uint64_t)f->now);
    entry_set_marks(entry);
    entry->kind_case = SKEIN__ENTRY__KIND_STATEMENT;
    assert_ok(
        host_signed_make(&signing_trust, host, &statement.base, f->now, &entry->statement, &f->err),
        &f->err);
    assert_ok(apply(f, entry), &f->err);
}

static void a_recovery_waits_for_a_host_that_only_another_host_knows(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    assert_ok(command(&f, "{'type':'ha-enable', 'until_revoked':true}"), &f.err);
    report_with_known_host(&f, "hv2", "hv6");
    assert_null(ha_host(f.st->ha, "hv6"));
    assert_ok(recover(&f, 1), &f.err);
    report_with_known_host(&f, "hv2", "hv6");
    assert_false(ha_awaits_host_report(ha_host(f.st->ha, "hv2")));
    assert_true(ha_awaits_host_report(ha_host(f.st->ha, "hv6")));
}

/* hv1 reports vm1 with a definition from before any disk move. */
static void report_definition(struct fixture *f)
{
    char uuid[UUID_SIZE];
    Skein__VmDefinition definition = SKEIN__VM_DEFINITION__INIT;
    Skein__VmReport vm = SKEIN__VM_REPORT__INIT, *vms = &vm;
    Skein__HostStatement statement = SKEIN__HOST_STATEMENT__INIT;
    vm.uuid = (char *)test_uuid(1, uuid);
    CODEC_SET(&vm, presence, HA_PRESENCE(RUNS));
    CODEC_SET(&vm, fingerprint, 1);
    assert_ok(
        host_signed_make(&signing_trust, "hv1", &definition.base, f->now, &vm.definition, &f->err),
        &f->err);
    CODEC_SET(&statement, sequence, 1);
    statement.vms = &vms;
    statement.n_vms = 1;
    assert_ok(ha_apply_statement(f->st->ha, "hv1", &statement, state_ha_time(f->st), &f->err),
              &f->err);
    host_signed_free(vm.definition);
}

static void move_disk(struct fixture *f)
{
    size_t len;
    struct plan *const *plans;
    _cleanup_(freep) char *migration = test_body("", "user", 0, NULL, moves, 1, &len);
    _cleanup_json_ json_t *doc = json_loads(migration, 0, NULL);
    json_t *action =
        json_array_get(json_object_get(json_array_get(json_at(doc, "steps"), 0), "actions"), 0);
    json_object_update_new(action, json_pack("{s:s, s:s, s:{s:s, s:[s], s:s}}", "type",
                                             "copy-storage", "to", "hv1", "parameters", "mode",
                                             "storage", "disks", "vda", "pool", "fast"));
    _cleanup_(freep) char *body = NULL;
    assert_ok(canon_dump(doc, &body, &len, &f->err), &f->err);
    json_t *request = test_request(1, "hv1");
    json_object_set(request, "parameters", json_at(action, "parameters"));
    assert_ok(said(f, "olga", TRUST_OPERATOR, request), &f->err);
    assert_ok(apply(f, test_put(f->now, body, len, "olga", state_last(f->st)->request)), &f->err);
    assert_int_equal(state_plans(f->st, &plans), 1);
    f->p = plans[0];
    assert_ok(approve(f), &f->err);
    assert_ok(change(f, S(ONGOING)), &f->err);
    assert_ok(permit(f, "s1-0", 1), &f->err);
    assert_ok(report(f, "s1-0", A(RUNNING)), &f->err);
    assert_ok(report(f, "s1-0", A(SUCCEEDED)), &f->err);
    assert_ok(change(f, S(SUCCEEDED)), &f->err);
}

static void a_disk_move_outlasts_later_plans_until_it_is_recorded(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    char uuid[UUID_SIZE];
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    report_definition(&f);
    move_disk(&f);
    for (uint64_t seed = 1; seed <= STATE_ENDED_MAX + 1; seed++) {
        size_t len;
        _cleanup_(freep) char *body = test_body("p", "safety", seed, NULL, moves + 1, 1, &len);
        Skein__Entry *added = test_put(f.now, body, len, NULL, NULL);
        Skein__Entry *end = test_change(f.now, added->plan->id, S(SUPERSEDED));
        assert_ok(state_apply(f.st, added, ++f.index, f.term, &f.err), &f.err);
        assert_ok(state_apply(f.st, end, ++f.index, f.term, &f.err), &f.err);
        skein_entry_free(added);
        skein_entry_free(end);
    }
    assert_err(disk_move_check_restart(f.st, ha_vm(f.st->ha, test_uuid(1, uuid)), &f.err), &f.err,
               ERR_DENIED, "outdated image");
}

static int propose_version(struct fixture *f, uint32_t version)
{
    Skein__Entry *entry = codec_new_message(&skein__entry__descriptor);
    CODEC_SET(entry, at_ms, (uint64_t)f->now);
    entry_set_marks(entry);
    entry->kind_case = SKEIN__ENTRY__KIND_CLUSTER_VERSION;
    entry->cluster_version = version;
    return apply(f, entry);
}

static int check_backup(struct fixture *f, const json_t *file)
{
    _cleanup_(freep) char *text = json_dumps(file, JSON_COMPACT | JSON_ENSURE_ASCII);
    const struct cluster_command c = {.verb = CLUSTER_RESTORE, .part = text, .size = strlen(text)};
    return backup_check_cluster_version(f->st, &c, &f->err);
}

static void the_cluster_version_only_rises(void **arg _unused_)
{
    WITH_EMPTY_STATE;
    _cleanup_json_ json_t *older = back_up(&f);
    assert_ok(propose_version(&f, CLUSTER_VERSION_0_8), &f.err);
    assert_ok(propose_version(&f, CLUSTER_VERSION_0_7), &f.err);
    assert_err(propose_version(&f, CLUSTER_VERSION_NEWEST + 1), &f.err, ERR_UNSUPPORTED, "after");
    _cleanup_json_ json_t *newer = back_up(&f);
    assert_ok(restore(&f, older, NULL), &f.err);
    assert_int_equal(state_cluster_version(f.st), CLUSTER_VERSION_0_8);

    begin_empty(&f);
    assert_ok(check_backup(&f, older), &f.err);
    assert_err(check_backup(&f, newer), &f.err, ERR_UNAVAILABLE, "the cluster behaves as 0.7.0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cluster_version_only_rises),
        cmocka_unit_test(a_restore_voids_a_fence_grant_but_still_counts_it),
        cmocka_unit_test(a_restored_standby_yields_only_to_a_newer_report),
        cmocka_unit_test(the_history_has_old_and_new_values_but_no_secret),
        cmocka_unit_test(the_configuration_returns_but_no_approval),
        cmocka_unit_test(a_command_from_before_the_restore_is_refused),
        cmocka_unit_test(a_changed_or_foreign_backup_is_refused),
        cmocka_unit_test(a_working_cluster_does_not_regain_a_removed_order),
        cmocka_unit_test(a_working_cluster_keeps_its_hosts_holds_and_history),
        cmocka_unit_test(after_a_loss_the_backup_supplies_only_what_is_unknown),
        cmocka_unit_test(the_actions_of_a_plan_stay_in_the_history_once),
        cmocka_unit_test(acknowledgements_are_restored_only_after_a_loss),
        cmocka_unit_test(a_revocation_outlasts_a_restore),
        cmocka_unit_test(a_refused_or_interrupted_restore_leaves_no_upload),
        cmocka_unit_test(a_recovery_waits_for_hosts_only_without_older_voters),
        cmocka_unit_test(a_recovery_waits_for_a_host_that_only_another_host_knows),
        cmocka_unit_test(a_disk_move_outlasts_later_plans_until_it_is_recorded),
        cmocka_unit_test(a_freeze_can_leave_ha_working),
        cmocka_unit_test(only_the_start_ends_a_shutdown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
