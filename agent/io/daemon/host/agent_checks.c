/* agent_checks.c - what this host reports to the leader (HostChecks): its settings, the users'
 * certificates that it has seen, its round-trip times to other sites, and problems with receivers,
 * issuers and the revocation list. */
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "agent/core/base/health_report.h"
#include "agent/core/findings/quorum.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/settings.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/state.h"
#include "agent/io/base/state_file.h"
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/local_removals.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/consensus/voter_groups.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/host/agent_start_gate.h"
#include "agent/io/host/unapplied_edits.h"
#include "agent/io/http/http.h"
#include "agent/io/integrations/notifier.h"
#include "agent/io/integrations/prometheus.h"
#include "agent/io/integrations/publish.h"
#include "agent/io/store/space_reserve.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define REPORT_MS 3000         /* as often as the host is observed */
#define FILES_MS 60000         /* between two readings of the certificates */
#define LAG_MS 30000           /* in which a host normally learns of new voters or settings */
#define REVOKED_LISTED_MS 6000 /* a revoked host takes three seconds to count as unreachable */
#define STATE_DISK_LOW_MIB 64
#define USERS_FILE "users.json"
#define USERS_MAX 256 /* in a report */
#define CONSENT_DISABLED (-1)
/* systemd keeps this link while the unit is active. */
#define SHUTDOWN_UNIT_LINK "/run/systemd/units/invocation:skein-shutdown.service"

struct agent_checks {
    uv_timer_t timer;
    bool started;
    msec files_read_at;      /* wall; 0: they must be read again */
    msec voucher_checked_at; /* likewise */
    msec changed_at;         /* mono; of agent_checks_again */
    msec crl_expires_at;     /* 0: not soon */
    msec noted_consent;      /* time of the last HA command that skein-hostd accepted; 0: none */
    size_t n_hosts;          /* in the view, when the hosts' names were last stored */
    json_t *users;           /* the name to [not before, not after] of the newest certificate */
    json_t *behind;          /* what lags on which host, and since when (mono) */
    struct prometheus *prometheus;
};

void agent_checks_user(const struct agent *a, const struct api_client *user)
{
    json_t *users = a->checks->users;
    if (json_integer_value(json_array_get(json_object_get(users, user->name), 1)) >=
        user->not_after)
        return;
    json_object_set_new(
        users, user->name,
        json_pack("[I, I]", (json_int_t)user->not_before, (json_int_t)user->not_after));
    state_file_write(a->config->state_dir, USERS_FILE, users);
}

static void report_users(const struct agent *a, Skein__HostChecks *checks)
{
    checks->users = xcalloc(json_object_size(a->checks->users), sizeof(Skein__UserCertificate *));
    JSON_EACH_MEMBER (name, life, a->checks->users) {
        if (checks->n_users == USERS_MAX || roster_by_name(trust_roster(a->trust), name) == NULL)
            continue;
        Skein__UserCertificate *u = codec_new_message(&skein__user_certificate__descriptor);
        u->person = xstrdup(name);
        CODEC_SET(u, since_ms, (uint64_t)json_integer_value(json_array_get(life, 0)));
        CODEC_SET(u, expires_at_ms, (uint64_t)json_integer_value(json_array_get(life, 1)));
        checks->users[checks->n_users++] = u;
    }
}

static void report_consensus(const struct agent *a, Skein__HostChecks *checks)
{
    struct consensus_status raft = {0};
    if (a->council != NULL)
        voter_groups_status(a->council, &raft);
    if (raft.snapshot_failure.code != ERR_OK)
        health_report(checks, CHECK_RAFT_SNAPSHOT_FAILS, "raft", "cannot take a Raft snapshot: %s",
                      raft.snapshot_failure.msg);
}

/* An agent that cannot write stops, so the cluster must learn of the cause before that. */
static void report_state_disk(const struct agent *a, Skein__HostChecks *checks)
{
    struct statvfs fs;
    if (statvfs(a->config->state_dir, &fs) < 0 || fs.f_blocks == 0)
        return;
    if (((uint64_t)fs.f_bavail * fs.f_frsize >> 20) < STATE_DISK_LOW_MIB)
        health_report(checks, CHECK_STATE_DISK_LOW, a->config->host,
                      "%s has less than %d MiB of free space, and the agent stops when its reserve "
                      "is used up too",
                      a->config->state_dir, STATE_DISK_LOW_MIB);
}

static void report_crl(const struct agent_checks *c, msec wall, Skein__HostChecks *checks)
{
    if (c->crl_expires_at == 0)
        return;
    health_report(checks, CHECK_CRL_EXPIRES, "crl",
                  c->crl_expires_at > wall
                      ? "the certificate revocation list expires at %s; after that, no migration "
                        "can start"
                      : "the certificate revocation list expired at %s, so no migration can start",
                  TIME_TEXT(c->crl_expires_at));
}

static void report_console(const struct agent *a, msec wall, Skein__HostChecks *checks)
{
    struct err err;
    if (a->http == NULL || a->stopping)
        return;
    if (site_certificate_check(http_site_certificate(a->http), wall, &err) < 0)
        health_report(checks, CHECK_CONSOLE_CERTIFICATE, "console", "%s", err.msg);
}

/* Notes that a host lags in some respect. True once that has lasted too long to be a delay. */
static bool lags(const struct agent *a, json_t *behind, const char *respect, const char *host)
{
    _cleanup_(freep) char *key = xasprintf("%s %s", respect, host);
    const json_t *known = json_object_get(a->checks->behind, key);
    msec now = clock_since_power(), since = known != NULL ? json_integer_value(known) : now;
    json_object_set_new(behind, key, json_integer(since));
    return now - since >= LAG_MS;
}

/* Reports the host or this leader, whichever follows the earlier group of voters. */
static void report_voter_group(const struct agent *a, const struct view_host *h, json_t *behind,
                               Skein__HostChecks *checks)
{
    const struct node_conf *conf = a->node_conf;
    if (!h->summary->has_voters || h->summary->voters == conf->group.number)
        return;
    if (!lags(a, behind, "voters", h->name))
        return;
    if (h->summary->voters > conf->group.number)
        health_report(checks, CHECK_VOTERS_UNKNOWN, conf->host,
                      "%s leads voters that have been replaced, so the cluster may have two "
                      "leaders; stop its agent, and check the status on %s",
                      conf->host, h->name);
    else
        health_report(checks, CHECK_VOTERS_UNKNOWN, h->name,
                      "host %s cannot verify the current voters, so no VM can migrate to or from "
                      "it%s",
                      h->name,
                      step_votes(conf, h->name) ? ", and its vote does not count for the quorum"
                                                : "");
}

static void report_host(const struct agent *a, const struct view_host *h, json_t *behind,
                        Skein__HostChecks *checks)
{
    const Skein__HostChecks *theirs = h->capability != NULL ? h->capability->checks : NULL;
    uint64_t version = (uint64_t)settings_changed_at(state_settings(node_state(a->node)));
    report_voter_group(a, h, behind, checks);
    /* A host without a hypervisor sends no new reports. */
    if (theirs == NULL || reports_get_hypervisor_state(h->summary) != TRI_YES)
        return;
    if (theirs->settings_ms < version && lags(a, behind, "settings", h->name))
        health_report(checks, CHECK_SETTINGS_DIFFER, h->name,
                      "host %s has not accepted the latest cluster settings", h->name);
    if (theirs->settings_ms > version && settings_count(a->node_conf->settings) > 0 &&
        lags(a, behind, "lost", ""))
        health_report(checks, CHECK_SETTINGS_DIFFER, "lost",
                      "the hosts have newer cluster settings than the voters, which have lost "
                      "state; the next change replaces them, so set all values again");
}

static bool is_automatic(const struct automation *list, size_t n, const char *policy)
{
    const struct automation *order = automation_of(list, n, policy);
    return order != NULL && order->state >= AUTOMATION_EXPIRING;
}

/* A user who wants no drain at a shutdown masks its unit. skein setup adds the order a moment after
 * the first election. */
static void report_shutdown_drain(const struct agent *a, json_t *behind, Skein__HostChecks *checks)
{
    const char *policy = node_get_drain_policy(a->node);
    _cleanup_(freep) struct automation *list = NULL;
    struct stat st;
    if (policy == NULL || view_count(node_view(a->node)) < 2 || lstat(SHUTDOWN_UNIT_LINK, &st) < 0)
        return;
    size_t n = automation_list(node_state(a->node), clock_wall(), &list);
    if (is_automatic(list, n, policy) || is_automatic(list, n, ADMIN_DRAIN_POLICY))
        return;
    if (lags(a, behind, "drain order", ""))
        health_report(checks, CHECK_SHUTDOWN_STOPS_VMS, policy,
                      "no standing order approves drains, so a host's shutdown stops its VMs");
}

/* The leader reports hosts that fall behind, because such a host may not notice that itself. */
static void report_hosts(struct agent *a, Skein__HostChecks *checks)
{
    const struct view *view = node_view(a->node);
    json_t *behind = json_object();
    bool leads = strcmp(node_planner(a->node), a->config->host) == 0;
    for (size_t i = 0; leads && i < view_count(view); i++) {
        const struct view_host *h = view_at(view, i);
        if (h->summary != NULL && quorum_reaches(view, a->node_conf, h->name, agent_now()))
            report_host(a, h, behind, checks);
    }
    report_shutdown_drain(a, behind, checks);
    json_decref(a->checks->behind);
    a->checks->behind = behind;
}

/* An admin who renews their own certificate signs the roster with the new one. */
static void note_roster_signer(const struct agent *a)
{
    const struct subject *signer = &trust_roster(a->trust)->signer;
    struct api_client user = {.not_before = signer->not_before, .not_after = signer->not_after};
    memcpy(user.name, signer->name, sizeof user.name);
    if (json_object_get(a->checks->users, user.name) != NULL)
        agent_checks_user(a, &user);
}

/* The date decides, not a timer, because a clock can be stepped and a host can be in standby. */
static void read_files(struct agent *a, msec wall)
{
    struct agent_checks *c = a->checks;
    if (llabs(wall - c->files_read_at) < FILES_MS)
        return;
    if (c->files_read_at != 0 && llabs(wall - c->files_read_at) > (msec)2 * FILES_MS)
        renewer_look(a->renewer);
    c->files_read_at = wall;
    c->crl_expires_at = ending_of_crl(a->config, wall);
    agent_watch_certificates(a);
    note_roster_signer(a);
}

/* Every voter runs the queries, so that a new leader has the values at once. */
static void poll_prometheus(const struct agent *a, Skein__HostChecks *checks)
{
    const struct node_conf *conf = a->node_conf;
    if (!a->checks->started)
        return;
    prometheus_poll(a->checks->prometheus,
                    step_votes(conf, conf->host) ? settings_values(conf->settings) : NULL,
                    agent_now().mono);
    prometheus_report(a->checks->prometheus, node_view(a->node),
                      strcmp(node_planner(a->node), conf->host) == 0, checks);
}

/* Sends the command that enabled HA to skein-hostd, and reports a finding if it is refused. */
static void report_consent(struct agent *a, Skein__HostChecks *checks)
{
    const Skein__Vote *vote;
    struct err err;
    if (a->node == NULL || !node_get_ha_enable_command_from_leader(a->node, &vote))
        return;
    msec current = vote != NULL ? (msec)vote->at_ms : CONSENT_DISABLED;
    if (current == a->checks->noted_consent)
        return;
    if (hostd_record_ha_enable_command(vote, &err) == 0)
        a->checks->noted_consent = current;
    else if (vote != NULL)
        health_report(checks, CHECK_HA_INEFFECTIVE, "hostd", "%s", err.msg);
}

/* Creates the host's checks, with the findings that depend on whether skein-hostd is used. */
static Skein__HostChecks *new_checks(struct agent *a)
{
    if (hostd_is_connected()) {
        Skein__HostChecks *checks = hostd_list_unapplied_vm_xml_edits();
        report_consent(a, checks);
        return checks;
    }
    Skein__HostChecks *checks = codec_new_message(&skein__host_checks__descriptor);
    unapplied_edits_add_findings(a->config->host_dir, checks);
    return checks;
}

static void report(struct agent *a)
{
    Skein__HostCapability *own = a->node_conf->own->capability;
    msec wall = clock_wall();
    Skein__HostChecks *checks = new_checks(a);
    read_files(a, wall);
    agent_settings_report(a, checks);
    notifier_report(a->notifier, checks);
    publish_report(checks);
    agent_archive_report(a, checks);
    poll_prometheus(a, checks);
    renewer_report(a->renewer, checks);
    report_crl(a->checks, wall, checks);
    local_removals_report(a->roots.removals, wall, checks);
    report_console(a, wall, checks);
    report_users(a, checks);
    if (a->store != NULL && store_snapshot_problem(a->store) != NULL)
        health_report(checks, CHECK_SNAPSHOT_NOT_STORED, "snapshot", "%s",
                      store_snapshot_problem(a->store));
    report_consensus(a, checks);
    report_state_disk(a, checks);
    if (a->backups.failure.code != ERR_OK)
        health_report(checks, CHECK_BACKUP_FAILS, "backup", "cannot write the automatic backup: %s",
                      a->backups.failure.msg);
    if (a->node != NULL && node_get_boot_gate_denial(a->node) != NULL)
        health_report(checks, CHECK_BOOT_GATE_DENIED, "gate",
                      "autostart is suspended for the VMs with unlocked shared disks: %s",
                      node_get_boot_gate_denial(a->node));
    if (a->node != NULL)
        report_hosts(a, checks);
    agent_report_round_trips(a, own->checks, checks);
    skein__host_checks__free_unpacked(own->checks, NULL);
    own->checks = checks;
}

void agent_checks_again(struct agent *a)
{
    a->checks->files_read_at = a->checks->voucher_checked_at = 0;
    a->checks->changed_at = clock_since_power();
    report(a);
}

void agent_open_checks(struct agent *a)
{
    a->checks = xcalloc(1, sizeof *a->checks);
    _cleanup_json_ json_t *known = state_file_read(a->config->state_dir, USERS_FILE);
    a->checks->users = json_is_object(known) ? TAKE_PTR(known) : json_object();
    a->checks->prometheus = prometheus_new();
    a->node_conf->external = prometheus_results(a->checks->prometheus);
    report(a);
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    if (loop_meter_postpone_timer(&a->meter, timer, on_timer))
        return;
    msec wall = clock_wall();
    agent_settings_store_again(a);
    gate_socket_take_files_again(a->gate_socket);
    report(a);
    /* A host that has just been revoked is listed as offline, and then forgotten. */
    msec since_change = clock_since_power() - a->checks->changed_at;
    if (a->checks->changed_at != 0 && since_change >= REVOKED_LISTED_MS && since_change < LAG_MS)
        agent_keep_hosts(a);
    /* After a recovery, this agent may be the only one that remembers a new host. */
    size_t n_hosts = view_count(node_view(a->node));
    if (n_hosts > a->checks->n_hosts)
        agent_keep_hosts(a);
    a->checks->n_hosts = n_hosts;
    /* Simulated hosts share one disk by the hundreds, and have no VMs that could fill it. */
    if (!starts_with(a->config->hypervisor, "sim:"))
        space_reserve_fill(a->config->state_dir, SPACE_RESERVE_BYTES);
    if (a->council == NULL || llabs(wall - a->checks->voucher_checked_at) < FILES_MS)
        return;
    a->checks->voucher_checked_at = wall;
    voter_groups_renew_voucher(a->council);
}

void agent_start_checks(struct agent *a)
{
    struct agent_checks *c = a->checks;
    uv_timer_init(&a->loop, &c->timer);
    c->timer.data = a;
    c->started = true;
    uv_timer_start(&c->timer, on_timer, REPORT_MS, REPORT_MS);
}

void agent_stop_checks(struct agent *a)
{
    if (a->checks != NULL && a->checks->started)
        uv_close((uv_handle_t *)&a->checks->timer, NULL);
}

void agent_free_checks(struct agent *a)
{
    if (a->checks == NULL)
        return;
    json_decref(a->checks->users);
    json_decref(a->checks->behind);
    prometheus_free(a->checks->prometheus);
    free(TAKE_PTR(a->checks));
}
