#include "agent/io/integrations/notifier.h"

#include <strings.h>

#include "agent/core/api/unobservable.h"
#include "agent/core/base/health_report.h"
#include "agent/core/findings/quorum.h"
#include "agent/core/notices/forms.h"
#include "agent/core/notices/ledger.h"
#include "agent/core/notices/wanted.h"
#include "agent/io/base/background.h"
#include "agent/io/integrations/errand.h"
#include "agent/io/integrations/webhook.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define LOOK_MS 1000
#define LOOK_SLOW_MS                                                                               \
    5000 /* while another plans; and in a large fleet, whose status takes its time */
#define LARGE_VMS 2000
#define PATIENCE_MS 30000
#define PAUSE_MS 5000       /* after a first failure; doubled up to ... */
#define PAUSE_MAX_MS 300000 /* ... this */
#define RETRY_SLACK_MS 10000

/* ---- the configuration ---- */

static int check_mail(const struct notifier_settings *s, struct err *err)
{
    if (s->from[0] != '\0' && !receiver_is_mail_address(s->from))
        return err_set(err, ERR_INVALID,
                       "notices.from: expected an email address such as skein@example.org");
    if (strncasecmp(s->smtp, "smtp://", 7) != 0 && strncasecmp(s->smtp, "smtps://", 8) != 0)
        return err_set(err, ERR_INVALID,
                       "notices.smtp: expected smtp://HOST[:PORT] or smtps://HOST[:PORT]");
    if ((s->smtp_user[0] == '\0') != (s->smtp_password_file[0] == '\0'))
        return err_set(err, ERR_INVALID,
                       "notices.smtp_user and notices.smtp_password_file must be set together");
    return 0;
}

int notifier_check(const struct notifier_settings *s, struct err *err)
{
    if (s->n_to > NOTIFIER_RECEIVERS_MAX)
        return err_set(err, ERR_LIMIT, "notices.to: at most %d receivers are allowed",
                       NOTIFIER_RECEIVERS_MAX);
    for (size_t i = 0; i < s->n_to; i++) {
        _cleanup_(receiver_done) struct receiver r = {0};
        if (receiver_parse(s->to[i], &r, err) < 0)
            return err_wrap(err, "notices.to[%zu]", i);
        for (size_t k = 0; k < i; k++)
            if (strcmp(s->to[i], s->to[k]) == 0)
                return err_set(err, ERR_INVALID, "notices.to[%zu] is the same as notices.to[%zu]",
                               i, k);
    }
    for (size_t i = 0; i < s->n_ignore; i++)
        if (!wanted_knows(s->ignore[i]))
            return err_set(err, ERR_INVALID,
                           "notices.ignore: unknown health code \"%s\"; skein-agent(8) lists the "
                           "codes, such as SKEIN_FROZEN",
                           s->ignore[i]);
    if (s->console[0] != '\0' &&
        (!webhook_url_ok(s->console) || strpbrk(s->console, " <>|()#\"") != NULL))
        return err_set(err, ERR_INVALID,
                       "notices.console: expected a URL such as https://hv1:7443");
    if (s->proxy[0] != '\0' && !webhook_url_ok(s->proxy) &&
        strncasecmp(s->proxy, "socks5://", 9) != 0 && strncasecmp(s->proxy, "socks5h://", 10) != 0)
        return err_set(err, ERR_INVALID,
                       "notices.proxy: expected a URL such as http://proxy.example.org:3128");
    return check_mail(s, err);
}

static char *name_of(const struct notifier_settings *s, size_t i)
{
    return s->names != NULL ? xstrdup(s->names[i]) : xasprintf("notices.to[%zu]", i);
}

json_t *notifier_test(const struct notifier_settings *s, const char *cluster, const char *host,
                      const json_t *only, int timeout_ms)
{
    json_t *results = json_array();
    _cleanup_json_ json_t *message = json_pack(
        "{s:o, s:[{s:s, s:s, s:s, s:s, s:s, s:o, s:s}]}", "id",
        json_sprintf("trial-%lld", (long long)clock_wall()), "notices", "code", "SKEIN_TRIAL",
        "severity", "info", "state", "open", "about", host, "headline", "test notification",
        "message", json_sprintf("this is a test notification from host %s", host), "remedy",
        "nothing");
    for (size_t i = 0; i < s->n_to; i++) {
        _cleanup_(receiver_done) struct receiver r = {0};
        _cleanup_(freep) char *name = name_of(s, i);
        struct err err;
        if (only != NULL && json_object_get(only, name) == NULL)
            continue;
        REQUIRE(receiver_parse(s->to[i], &r, &err) == 0);
        struct errand *e = errand_new(s, i, cluster, host, message, timeout_ms);
        errand_run(e);
        err = *errand_result(e);
        bool delivered = err.code == ERR_OK;
        _cleanup_(freep) char *error = text_label(err.msg, sizeof err.msg);
        json_array_append_new(results,
                              json_pack("{s:s, s:s, s:b, s:s?}", "receiver", name, "kind", r.kind,
                                        "delivered", delivered, "error", delivered ? NULL : error));
        errand_free(e);
    }
    return results;
}

/* The service does not have the variables of the admin's shell, so the test must not use them. */
static void forget_proxy_variables(const struct notifier_settings *s, FILE *out)
{
    static const char *const names[] = {"http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy",
                                        "ALL_PROXY"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (getenv(names[i]) != NULL && s->proxy[0] == '\0')
            fprintf(out,
                    "ignoring %s, because the service does not inherit your shell's variables; to "
                    "use a proxy, set notices.proxy\n",
                    names[i]);
        unsetenv(names[i]);
    }
}

int notifier_try(const struct notifier_settings *s, const char *cluster, const char *host,
                 FILE *out, struct err *err)
{
    size_t failed = 0;
    if (s->n_to == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "notices.to lists no receivers; see skein-agent.conf(5); to test the "
                       "receivers in the cluster settings, run: skein config test");
    forget_proxy_variables(s, out);
    _cleanup_json_ json_t *results = notifier_test(s, cluster, host, NULL, PATIENCE_MS);
    JSON_EACH (one, results) {
        const char *error = text_at(one, "error");
        failed += error != NULL;
        fprintf(out, "%s (%s): %s\n", text_at(one, "receiver"), text_at(one, "kind"),
                error != NULL ? error : "delivered");
    }
    return failed == 0 ? 0
                       : err_set(err, ERR_UNAVAILABLE,
                                 "%zu of %zu receivers did not accept the test notification",
                                 failed, s->n_to);
}

/* ---- while the agent runs ---- */

/* One stream of messages to a receiver. */
struct channel {
    struct notifier *notifier;
    char *name; /* owned */
    struct receiver receiver;
    char digest[HASH_HEX_SIZE];
    struct ledger *ledger; /* the planner's is NULL while another plans */
    struct background *sending;
    msec pause, retry_at; /* mono */
    struct err failure;   /* of the last delivery; ERR_OK if it succeeded */
};

struct notifier {
    struct notifier_conf conf;
    uv_timer_t timer;
    msec looked_at;   /* mono */
    msec followed_at; /* mono: when this host last was not the leader; 0: not since opening */
    struct channel *channels; /* n_to as planner, then n_to of the planner's absence */
};

static struct ledger *ledger_for(const struct notifier *n, const struct channel *c,
                                 const Skein__Told *known)
{
    return ledger_new(c->digest, known, (msec)n->conf.settings->after_s * 1000);
}

/* Again at each look until it is there; the state refuses it the second time. */
static void have_it_kept(const struct notifier *n, const struct channel *c)
{
    const Skein__Told *kept = state_told(node_state(n->conf.node), c->digest);
    const Skein__Told *told = ledger_told(c->ledger);
    if (told->number <= (kept != NULL ? kept->number : 0))
        return;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    size_t len;
    CODEC_SET(&entry, at_ms, (uint64_t)clock_wall());
    entry.proposer = (char *)(uintptr_t)n->conf.host->host;
    entry.kind_case = SKEIN__ENTRY__KIND_TOLD;
    entry.told = (Skein__Told *)(uintptr_t)told;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&entry.base, &len);
    n->conf.propose(n->conf.arg, bytes, len);
}

static void failed(struct channel *c, const struct err *err)
{
    c->pause = c->pause == 0 ? PAUSE_MS : MIN(2 * c->pause, (msec)PAUSE_MAX_MS);
    c->retry_at = clock_since_power() + c->pause;
    c->failure = *err;
    log_warn("cannot deliver notifications to %s (%s): %s; retrying in %lld s", c->name,
             c->receiver.kind, err->msg, (long long)c->pause / 1000);
}

static void errand_done(void *channel, void *errand)
{
    struct channel *c = channel;
    const struct notifier *n = c->notifier;
    if (errand_result(errand)->code != ERR_OK) {
        failed(c, errand_result(errand));
        return;
    }
    log_info("delivered a notification to %s (%s)", c->name, c->receiver.kind);
    ledger_taken(c->ledger);
    c->pause = 0;
    c->failure.code = ERR_OK;
    if (c < n->channels + n->conf.settings->n_to)
        have_it_kept(n, c);
}

static char *make_failure_key(const struct channel *c)
{
    return xasprintf("%s %s", health_check(CHECK_RECEIVER_FAILS)->code, c->name);
}

/* Only a delivery shows that a receiver works again, so a new leader continues the failure that the
 * receivers were told about. */
static void inherit_failure(const struct notifier *n, struct channel *c, msec now)
{
    _cleanup_(freep) char *key = make_failure_key(c);
    for (size_t i = 0; i < n->conf.settings->n_to; i++) {
        const Skein__Told *kept = state_told(node_state(n->conf.node), n->channels[i].digest);
        if (kept == NULL || !texts_contain_n((const char *const *)kept->keys, kept->n_keys, key))
            continue;
        err_set(&c->failure, ERR_UNAVAILABLE, "the last attempt of the previous leader failed");
        c->retry_at = now;
        return;
    }
}

/* Returns the keys that the receiver knows, and whose absence from the status proves nothing. */
static json_t *find_unobservable(const struct notifier *n, const struct channel *c,
                                 struct moment now)
{
    const struct alarm_observer observer = {node_view(n->conf.node), n->conf.host, now,
                                            n->followed_at};
    const Skein__Told *told = ledger_told(c->ledger);
    json_t *keys = json_object();
    for (size_t i = 0; i < told->n_keys; i++)
        if (alarm_is_unobservable(&observer, told->keys[i]))
            json_object_set_new(keys, told->keys[i], json_true());
    /* A failure reaches the status only with this host's next report. */
    for (size_t i = 0; i < n->conf.settings->n_to; i++) {
        _cleanup_(freep) char *key = make_failure_key(&n->channels[i]);
        if (n->channels[i].failure.code != ERR_OK)
            json_object_set_new(keys, key, json_true());
    }
    return keys;
}

static void tend(struct notifier *n, struct channel *c, const json_t *wanted,
                 const json_t *unobservable, msec now)
{
    const struct background_conf conf = {.run = errand_run,
                                         .drop = errand_free,
                                         .done = errand_done,
                                         .arg = c,
                                         .loop = n->conf.loop};
    struct err err = {0};
    if (c->sending != NULL)
        return;
    _cleanup_json_ json_t *message =
        ledger_due(c->ledger, wanted, unobservable, node_state(n->conf.node), now);
    if (message == NULL &&
        now >= c->retry_at + RETRY_SLACK_MS + (msec)n->conf.settings->after_s * 1000)
        c->failure.code = ERR_OK; /* there is nothing to retry with, so it could never end */
    if (message == NULL || now < c->retry_at)
        return;
    size_t index = (size_t)(c - n->channels) % n->conf.settings->n_to;
    struct errand *e = errand_new(n->conf.settings, index, n->conf.host->cluster,
                                  n->conf.host->host, message, PATIENCE_MS);
    if (background_start(&conf, e, &c->sending, &err) < 0)
        failed(c, &err);
}

/* A ledger outlives this agent's time as planner until what is under way has come back: should it
 * plan again at once, it knows what was taken. */
static void follow_role(struct notifier *n, struct channel *c, bool leads, msec now)
{
    const Skein__Told *kept = state_told(node_state(n->conf.node), c->digest);
    bool outrun =
        c->ledger != NULL && kept != NULL && kept->number > ledger_told(c->ledger)->number;
    if (c->sending == NULL && (!leads || outrun))
        ledger_free(TAKE_PTR(c->ledger));
    if (!leads) {
        c->failure.code = ERR_OK;
        return;
    }
    if (c->ledger != NULL)
        return;
    c->ledger = ledger_for(n, c, kept);
    /* A leader that opens the notifier has new settings, which may have replaced the receiver. */
    if (n->followed_at != 0)
        inherit_failure(n, c, now);
}

static void tend_as_planner(struct notifier *n, struct channel *c, const json_t *wanted,
                            struct moment now)
{
    _cleanup_json_ json_t *unobservable = find_unobservable(n, c, now);
    have_it_kept(n, c);
    tend(n, c, wanted, unobservable, now.mono);
}

/* The notification that there is no leader, with the names of the missing voters. */
static void put_absence(json_t *absence, const json_t *wanted, const json_t *status)
{
    _cleanup_(buf_done) struct buf names = {0};
    json_t *notice = json_object_get(wanted, WANTED_NO_PLANNER);
    if (notice == NULL)
        return;
    JSON_EACH (voter, json_object_get(status, "voters"))
        if (!json_path_is_true(voter, "up"))
            buf_addf(&names, "%s%s",
                     names.len > 0 ? ", " : "; unreachable voters: ", text_at(voter, "host"));
    if (names.len > 0)
        json_object_set_new(notice, "message",
                            json_sprintf("%s%s", text_at(notice, "message"), names.data));
    json_object_set(absence, WANTED_NO_PLANNER, notice);
}

static void add_routine_work(const struct notifier *n, json_t *wanted, msec wall)
{
    const struct routine_notices *settings = n->conf.routine;
    const char *const *ignored = (const char *const *)n->conf.settings->ignore;
    size_t n_ignored = n->conf.settings->n_ignore;
    json_t *summary = *n->conf.summary;
    bool has_untold_plans =
        !settings->announces_each_plan && json_array_size(json_at(summary, "automatic_plans")) > 0;
    if (settings->announces_each_plan)
        wanted_add_routine_plans(wanted, node_state(n->conf.node), wall, ignored, n_ignored);
    if (summary != NULL && (settings->send == SUMMARY_ALWAYS || has_untold_plans))
        wanted_add_summary(wanted, summary, ignored, n_ignored);
}

static void look(uv_timer_t *timer)
{
    struct notifier *n = timer->data;
    const struct notifier_settings *s = n->conf.settings;
    const char *host = n->conf.host->host, *planner = node_planner(n->conf.node);
    struct moment now = {.mono = clock_since_power(), .wall = clock_wall()};
    bool plans = strcmp(planner, host) == 0;
    /* A host that wakes from standby has not watched the cluster in the meantime. */
    bool woke = now.mono - n->looked_at > (msec)4 * LOOK_SLOW_MS;
    bool orphan = !woke && quorum_reports_loss(node_view(n->conf.node), n->conf.host, planner, now);
    n->looked_at = now.mono;
    _cleanup_json_ json_t *status = plans || orphan ? node_status(n->conf.node, now) : NULL;
    _cleanup_json_ json_t *wanted =
        status != NULL ? wanted_now(json_object_get(status, "health"), node_state(n->conf.node),
                                    now.wall, (const char *const *)s->ignore, s->n_ignore)
                       : NULL;
    if (plans && n->conf.summary != NULL)
        add_routine_work(n, wanted, now.wall);
    _cleanup_json_ json_t *absence = json_object();
    if (orphan)
        put_absence(absence, wanted, status);
    if (!plans)
        n->followed_at = now.mono;
    for (size_t i = 0; i < s->n_to; i++)
        follow_role(n, &n->channels[i], plans, now.mono);
    for (size_t i = 0; i < s->n_to; i++) {
        if (plans)
            tend_as_planner(n, &n->channels[i], wanted, now);
        tend(n, &n->channels[s->n_to + i], absence, NULL, now.mono);
    }
    bool large = json_integer_value(json_object_get(status, "vms")) > LARGE_VMS;
    uv_timer_start(timer, look, plans && !large ? LOOK_MS : LOOK_SLOW_MS, 0);
}

struct notifier *notifier_open(const struct notifier_conf *conf)
{
    size_t n_to = conf->settings->n_to;
    if (n_to == 0)
        return NULL;
    struct notifier *n = xcalloc(1, sizeof *n);
    n->conf = *conf;
    if (strcmp(node_planner(conf->node), conf->host->host) != 0)
        n->followed_at = clock_since_power();
    n->channels = xcalloc(2 * n_to, sizeof *n->channels);
    for (size_t i = 0; i < 2 * n_to; i++) {
        struct channel *c = &n->channels[i];
        struct err err;
        c->notifier = n;
        c->name = name_of(conf->settings, i % n_to);
        REQUIRE(receiver_parse(conf->settings->to[i % n_to], &c->receiver, &err) == 0);
        /* What is told of the planner's absence is not kept: its ids are of this life. */
        _cleanup_(freep) char *name =
            xasprintf("%s %llu %s", conf->host->cluster_uuid,
                      i < n_to ? 0ULL : (unsigned long long)conf->host->incarnation,
                      conf->settings->to[i % n_to]);
        hash_domain_hex("skein.receiver/1", name, strlen(name), c->digest);
        c->ledger = i < n_to ? NULL : ledger_for(n, c, NULL);
    }
    uv_timer_init(conf->loop, &n->timer);
    n->timer.data = n;
    uv_timer_start(&n->timer, look, LOOK_MS, 0);
    return n;
}

void notifier_report(const struct notifier *n, Skein__HostChecks *checks)
{
    for (size_t i = 0; n != NULL && i < 2 * n->conf.settings->n_to; i++) {
        const struct channel *c = &n->channels[i];
        if (c->failure.code != ERR_OK)
            health_report(checks, CHECK_RECEIVER_FAILS, c->name,
                          "cannot deliver notifications to %s (%s): %s", c->name, c->receiver.kind,
                          c->failure.msg);
    }
}

void notifier_close(struct notifier *n)
{
    if (n == NULL)
        return;
    for (size_t i = 0; i < 2 * n->conf.settings->n_to; i++) {
        background_end(n->channels[i].sending);
        ledger_free(n->channels[i].ledger);
        receiver_done(&n->channels[i].receiver);
        free(n->channels[i].name);
    }
    free(n->channels);
    uv_close((uv_handle_t *)&n->timer, background_free_handle_data);
}
