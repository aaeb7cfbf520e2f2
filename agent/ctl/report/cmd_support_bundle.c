/* skein support-bundle: writes what one agent knows about the cluster, or about one plan, to files.
 * The bundle of a plan includes a partly filled post-mortem form. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/report/bundle_config.h"
#include "agent/ctl/report/bundle_logs.h"
#include "agent/ctl/report/report_html.h"
#include "agent/ctl/show/text.h"
#include "proto/base/clock.h"
#include "proto/base/file_read.h"
#include "proto/base/format.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/version.h"
#include "proto/canon.h"

#define RECORDS 1000 /* of the audit, the newest: the store gives no more at once */
#define CONFIG_BYTES_MAX (1u << 20)
#define LOGS_MS (24 * 3600000LL) /* the period of the logs, without a plan */

struct bundle {
    const struct cli *cli;
    const char *directory;
    char *host;       /* owned */
    bool others;      /* of the plan's hosts, too */
    unsigned missing; /* parts that could not be had */
};

/* Writes one file of the bundle, whose content put() derives from doc. */
static int write_part(const struct bundle *b, const char *name,
                      void (*put)(FILE *f, const json_t *doc), const json_t *doc, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", b->directory, name);
    FILE *f = fopen(path, "we");
    if (f == NULL)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    put(f, doc);
    bool bad = ferror(f) != 0;
    if (fclose(f) != 0 || bad)
        return err_set(err, ERR_IO, "%s: %s", name, strerror(errno));
    return 0;
}

static void put_json(FILE *f, const json_t *doc)
{
    json_dumpf(doc, f, JSON_INDENT(2) | JSON_SORT_KEYS);
    fputc('\n', f);
}

/* Returns the agent's document. A failure is reported on stderr and counted, and returns NULL. */
static json_t *ask(struct bundle *b, const char *path, const char *name)
{
    json_t *doc = NULL;
    struct err why = {0};
    if (cli_call(b->cli, path, NULL, &doc, &why) == 0)
        return doc;
    fprintf(stderr, "skipping %s: %s\n", name, why.msg);
    b->missing++;
    return NULL;
}

/* Saves an API response in the bundle. Fails only if the file cannot be written. */
static int fetch(struct bundle *b, const char *path, const char *name, struct err *err)
{
    _cleanup_json_ json_t *doc = ask(b, path, name);
    return doc != NULL ? write_part(b, name, put_json, doc, err) : 0;
}

/* ---- this host's audit, as far as it concerns the plan ---- */

static int audit_part(struct bundle *b, const char *plan, struct err *err)
{
    _cleanup_(freep) char *name = xasprintf("%s-audit.json", b->host);
    _cleanup_(freep) char *path = xasprintf("/v1/audit?limit=%d", RECORDS);
    _cleanup_json_ json_t *doc = ask(b, path, name), *kept = json_array();
    if (doc == NULL)
        return 0;
    JSON_EACH (entry, json_object_get(doc, "entries"))
        if (strcmp(text_or(entry, "record.plan", ""), plan) == 0)
            json_array_append(kept, entry);
    return write_part(b, name, put_json, kept, err);
}

/* ---- the form ---- */

static void form_move(FILE *f, const json_t *move)
{
    fprintf(f, "- %s from %s to %s: %s, took %s, downtime %s, copied %s\n",
            text_or(move, "vm", "?"), text_or(move, "from", "?"), text_to(move, "?"),
            text_or(move, "state", "?"), MS_TEXT(number_at(move, "duration_ms")),
            MS_TEXT(number_at(move, "downtime_ms")), MIB_TEXT(number_at(move, "transferred_mib")));
    if (text_at(move, "code") != NULL)
        fprintf(f, "  - error: %s: %s\n", text_at(move, "code"), text_or(move, "message", ""));
    if (text_at(move, "evidence") != NULL)
        fprintf(f, "  - evidence: %s\n", text_at(move, "evidence"));
    if (text_at(move, "failure.cause") != NULL)
        fprintf(f, "  - usual cause: %s\n  - usual remedy: %s\n", text_at(move, "failure.cause"),
                text_or(move, "failure.remedy", "?"));
}

struct moments {
    char **items; /* "TIME: what"; owned */
    size_t n, cap;
};

__attribute__((format(printf, 4, 5))) static void add_moment(struct moments *m, const json_t *o,
                                                             const char *key, const char *fmt, ...)
{
    char what[512];
    if (text_at(o, key) == NULL)
        return;
    FORMAT_ARGS(what, sizeof what, fmt);
    ARRAY_APPEND(m->items, m->n, m->cap, xasprintf("%s: %s", text_at(o, key), what));
}

/* Times are written alike, so that their order is that of the lines. */
static void form_moments(FILE *f, const json_t *report)
{
    struct moments m = {0};
    add_moment(&m, report, "made_at", "the plan was made");
    JSON_EACH (o, json_object_get(report, "approvals")) {
        add_moment(&m, o, "at", "%s by %s", text_verdict(o), text_or(o, "person", "?"));
    }
    JSON_EACH (o, json_object_get(report, "moves")) {
        const char *vm = text_or(o, "vm", text_or(o, "host", "?"));
        if (text_is_move(o))
            add_moment(&m, o, "started_at", "%s leaves %s", vm, text_or(o, "from", "?"));
        else
            add_moment(&m, o, "started_at", "%s of %s begins", text_or(o, "type", "?"), vm);
        add_moment(&m, o, "ended_at", "%s: %s", vm, text_or(o, "state", "?"));
    }
    ARRAY_SORT(m.items, m.n, compare_texts);
    add_moment(&m, report, "ended_at", "the plan ended: %s", text_or(report, "state", "?"));
    for (size_t i = 0; i < m.n; i++)
        fprintf(f, "- %s\n", m.items[i]);
    texts_free(m.items, m.n);
}

static void put_form(FILE *f, const json_t *report)
{
    static const char *const questions[] = {
        "What did users notice, and for how long?",
        "How was the problem detected, by whom, and when?",
        "What was the root cause, and which other factors contributed?",
        "Which manual steps were taken, and in what order?",
        "What delayed the detection or the repair?",
        "Which changes will prevent a recurrence, who owns them, and when are they due?",
    };

    fprintf(f, "# Post-mortem: plan %s, %s\n\n%s\n\n", text_or(report, "id", "?"),
            text_or(report, "state", "?"), text_or(report, "state_reason", ""));
    fprintf(f, "- Reason: %s\n- Class: %s\n- Policy: %s\n- Author: %s\n\n## Timeline\n\n",
            text_or(report, "why", "?"), text_or(report, "class", "?"),
            text_or(report, "policy", "none"), text_or(report, "author", "?"));
    form_moments(f, report);
    fputs("\n## Moves\n\n", f);
    JSON_EACH (o, json_object_get(report, "moves")) {
        form_move(f, o);
    }
    fputs("\n## To be answered\n", f);
    for (size_t i = 0; i < ARRAY_SIZE(questions); i++)
        fprintf(f, "\n### %s\n\n", questions[i]);
}

/* ---- all of it ---- */

/* The start of a new VM has that VM's XML, which can contain secrets. */
static int plan_part(struct bundle *b, const char *path, struct err *err)
{
    _cleanup_json_ json_t *doc = ask(b, path, "plan.json");
    JSON_EACH (step, json_at(doc, "body.steps"))
        JSON_EACH (action, json_at(step, "actions"))
            if (json_object_del(action, "definition") == 0)
                json_object_set_new(doc, "definitions_withheld", json_true());
    return doc != NULL ? write_part(b, "plan.json", put_json, doc, err) : 0;
}

/* Digests are hexadecimal; anything else never becomes part of a path. */
static int snapshot_part(struct bundle *b, const json_t *report, struct err *err)
{
    const char *digest = text_or(report, "snapshot_digest", "");
    if (digest[0] == '\0' || digest[strspn(digest, "0123456789abcdef")] != '\0')
        return 0;
    _cleanup_(freep) char *path = xasprintf("/v1/snapshots/%s", digest);
    return fetch(b, path, "snapshot.json", err);
}

static int host_parts(struct bundle *b, const json_t *report, struct err *err)
{
    static const struct {
        const char *path, *name;
    } parts[] = {
        {"/v1/status", "status"}, {"/v1/doctor", "doctor"}, {"/v1/events/recent", "events"}};

    int rc = audit_part(b, text_or(report, "id", ""), err);
    for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(parts); i++) {
        _cleanup_(freep) char *name = xasprintf("%s-%s.json", b->host, parts[i].name);
        rc = fetch(b, parts[i].path, name, err);
    }
    if (rc == 0)
        b->missing += bundle_logs(b->directory, b->host, report);
    if (rc == 0 && b->others)
        b->missing += bundle_others(b->directory, b->host, text_or(report, "id", ""), report);
    return rc;
}

/* A host's name becomes part of file names. */
static char *name_of_host(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *status = NULL;
    if (cli_call(cli, "/v1/status", NULL, &status, err) < 0)
        return NULL;
    char *name = xstrdup(text_or(status, "host", "host"));
    for (char *c = name; *c != '\0'; c++)
        if (*c == '/' || *c == '.' || (unsigned char)*c < 0x21)
            *c = '_';
    return name;
}

static int collect(struct bundle *b, const char *plan, struct err *err)
{
    _cleanup_json_ json_t *report = NULL;
    _cleanup_(freep) char *plan_path = xasprintf("/v1/plans/%s", plan);
    _cleanup_(freep) char *report_path = xasprintf("/v1/plans/%s/report", plan);
    if (cli_call(b->cli, report_path, NULL, &report, err) < 0)
        return -(int)err->code;
    if (mkdir(b->directory, 0700) < 0 && errno != EEXIST)
        return err_set(err, ERR_IO, "%s: %s", b->directory, strerror(errno));
    int rc = write_part(b, "report.json", put_json, report, err);
    text_tidy_json(&report);
    if (rc == 0)
        rc = plan_part(b, plan_path, err);
    if (rc == 0)
        rc = snapshot_part(b, report, err);
    if (rc == 0)
        rc = write_part(b, "report.html", report_html, report, err);
    if (rc == 0)
        rc = write_part(b, "post-mortem.md", put_form, report, err);
    return rc < 0 ? rc : host_parts(b, report, err);
}

/* ---- the cluster ---- */

static void put_text(FILE *f, const json_t *text)
{
    fputs(json_string_value(text), f);
}

static int collect_local_files(struct bundle *b, const char *config, struct err *err)
{
    _cleanup_json_ json_t *period =
        json_pack("{s:s}", "started_at", TIME_TEXT(clock_wall() - LOGS_MS));
    _cleanup_(freep) char *text = NULL, *name = xasprintf("%s-agent.conf", b->host);
    b->missing += bundle_logs(b->directory, b->host, period);
    if (file_read_text(config, CONFIG_BYTES_MAX, &text, NULL, err) < 0) {
        fprintf(stderr, "skipping %s: %s\n", name, err->msg);
        b->missing++;
        return 0;
    }
    _cleanup_(freep) char *redacted = bundle_redact_config(text);
    _cleanup_json_ json_t *content = json_string(redacted);
    return write_part(b, name, put_text, content, err);
}

/* Saves the response of /v1/ROUTE as HOST-NAME.json. */
static int fetch_route(struct bundle *b, const char *route, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/v1/%s", route);
    _cleanup_(freep) char *name =
        xasprintf("%s-%.*s.json", b->host, (int)strcspn(route, "/?"), route);
    return fetch(b, path, name, err);
}

static int collect_responses(struct bundle *b, struct err *err)
{
    static const char *const of_agent[] = {"status", "hosts", "vms",           "config",
                                           "doctor", "users", "events/recent", "audit?limit=1000"};
    static const char *const of_leader[] = {"cluster", "plans",       "policies", "orders",
                                            "rules",   "maintenance", "freezes",  "holds",
                                            "roll",    "ha",          "timeline", "snapshot"};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(of_agent); i++)
        rc = fetch_route(b, of_agent[i], err);
    /* Without a quorum, each of the other requests would wait for an election. */
    _cleanup_json_ json_t *probe = ask(b, "/v1/freezes", "the leader's data");
    for (size_t i = 0; rc == 0 && probe != NULL && i < ARRAY_SIZE(of_leader); i++)
        rc = fetch_route(b, of_leader[i], err);
    return rc;
}

static int collect_cluster(struct bundle *b, bool has_agent, const char *config, struct err *err)
{
    _cleanup_(freep) char *name = xasprintf("%s-bundle.json", b->host);
    _cleanup_json_ json_t *about =
        json_pack("{s:s, s:s, s:b}", "version", skein_version, "taken_at", TIME_TEXT(clock_wall()),
                  "agent_reachable", has_agent);
    if (mkdir(b->directory, 0700) < 0 && errno != EEXIST)
        return err_set(err, ERR_IO, "%s: %s", b->directory, strerror(errno));
    if (write_part(b, name, put_json, about, err) < 0 ||
        (has_agent && collect_responses(b, err) < 0))
        return -(int)err->code;
    if (b->cli->url == NULL || !has_agent)
        return collect_local_files(b, config, err);
    fputs("note: to include a host's logs and agent.conf, run this command on that host\n", stderr);
    return 0;
}

struct bundle_args {
    const char *to, *config;
    bool others;
};

CLI_COMMAND(
    cmd_support_bundle, struct bundle_args, a, (.name = "support-bundle", .max = 1),
    "usage: skein support-bundle [--ssh] [--to DIRECTORY] [--socket PATH] [PLAN]\n\n"
    "Collect the cluster's state, and this host's agent.conf and last day of logs, without "
    "secrets.\n"
    "Without a quorum or a running agent, the command collects what is available.\n\n"
    "With PLAN, collect instead the plan, its report and its cluster snapshot; this\n"
    "host's audit records, status and doctor findings; the logs of the agent, libvirtd and QEMU;\n"
    "and a partly filled post-mortem template. The name of each host-specific file starts with\n"
    "the host's name.\n\n"
    "The bundle contains VM names. It omits a new VM's XML, and those parts of QEMU's command\n"
    "line that can contain secrets.\n\n",
    OPTION("--ssh", a.others, "also collect the files from the plan's other hosts through ssh"),
    OPTION("--to DIRECTORY", a.to,
           "the output directory (default: skein-support or skein-PLAN); without\n"
           "ssh, run the command on each host with the same shared directory"),
    OPTION_OR("--config FILE", a.config, "/etc/skein/agent.conf", "the agent's configuration file"),
    EXAMPLES("  skein support-bundle\n"
             "  skein support-bundle --ssh 3f2a9c\n"
             "  skein support-bundle --to /srv/incident-12 3f2a9c\n"))
{
    const char *plan = cli->n_operands > 0 ? cli->operands[0] : NULL;
    if (plan != NULL && cli_plan_id(cli, plan) != 0)
        return 2;
    if (plan == NULL && a.others)
        return cli_usage(cli, "--ssh requires PLAN");
    _cleanup_(freep) char *usual = xasprintf("skein-%s", plan != NULL ? plan : "support");
    const char *directory = a.to != NULL ? a.to : usual;
    _cleanup_(freep) char *host = name_of_host(cli, err);
    bool has_agent = host != NULL;
    if (!has_agent && plan != NULL)
        return cli_failed(err);
    if (!has_agent) {
        fprintf(stderr, "skipping the agent's data: %s\n", err->msg);
        host = xstrdup("local");
    }
    struct bundle b = {.cli = cli, .directory = directory, .host = host, .others = a.others};
    int rc = plan != NULL ? collect(&b, plan, err) : collect_cluster(&b, has_agent, a.config, err);
    if (rc < 0)
        return cli_failed(err);
    printf("%s\n", directory);
    if (b.missing > 0)
        fprintf(stderr, "%u parts of the bundle could not be collected on this host\n", b.missing);
    return 0;
}
