#include "agent/ctl/inspect/check_line.h"

#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/finding.h"
#include "proto/json_read.h"

#define TEXT_MAX 400 /* NRPE 2 cuts the whole line at 1,024 bytes */

struct alarms {
    int critical, warning, acknowledged;
    const json_t *first; /* the most urgent alarm that is not acknowledged, or NULL */
};

char *check_line_from_text(enum check_state state, const char *text)
{
    static const char *const names[] = {[CHECK_STATE_OK] = "OK",
                                        [CHECK_STATE_WARNING] = "WARNING",
                                        [CHECK_STATE_CRITICAL] = "CRITICAL",
                                        [CHECK_STATE_UNKNOWN] = "UNKNOWN"};
    _cleanup_(freep) char *line = text_label(text, TEXT_MAX);
    for (char *bar = line; (bar = strchr(bar, '|')) != NULL;)
        *bar = '/'; /* it would begin the performance data */
    return xasprintf("SKEIN %s - %s", names[state], line);
}

/* Monitoring systems treat a host that is down as critical, even if no protected VM is lost. */
static bool is_critical(const json_t *finding)
{
    if (finding_get_severity(finding) == FINDING_ERROR)
        return true;
    return json_path_equals(finding, "code", "SKEIN_HOST_SILENT") ||
           json_path_equals(finding, "code", "SKEIN_VOTER_DOWN");
}

static struct alarms count_alarms(const json_t *ranked)
{
    struct alarms alarms = {0};
    JSON_EACH (finding, ranked) {
        if (finding_get_severity(finding) == FINDING_INFO)
            continue;
        if (finding_is_acknowledged(finding)) {
            alarms.acknowledged++;
        } else if (is_critical(finding)) {
            if (alarms.critical++ == 0)
                alarms.first = finding;
        } else {
            alarms.warning++;
            if (alarms.first == NULL)
                alarms.first = finding;
        }
    }
    return alarms;
}

static size_t count_voters_up(const json_t *status)
{
    size_t n = 0;
    JSON_EACH (voter, json_at(status, "voters"))
        n += json_path_is_true(voter, "up");
    return n;
}

static long long count_hosts(const json_t *status)
{
    long long n = 0;
    JSON_EACH_MEMBER (state, count, json_at(status, "hosts"))
        n += json_integer_value(count);
    return n;
}

static enum check_state judge(const json_t *status, const struct alarms *alarms, struct buf *text)
{
    size_t n_voters = json_array_size(json_at(status, "voters")), n_up = count_voters_up(status);
    bool has_leader = json_is_object(json_at(status, "planner"));
    if (!has_leader && n_voters > 0 && n_up <= n_voters / 2) {
        buf_addf(text, "no quorum: %s reaches %zu of %zu voters", text_of(status, "host"), n_up,
                 n_voters);
        return CHECK_STATE_CRITICAL;
    }
    if (alarms->first != NULL) {
        int n_others = alarms->critical + alarms->warning - 1;
        buf_addf(text, "%s: %s", text_of(alarms->first, "code"), text_of(alarms->first, "message"));
        if (n_others > 0)
            buf_addf(text, " (and %d more; see skein alarm list)", n_others);
        return alarms->critical > 0 ? CHECK_STATE_CRITICAL : CHECK_STATE_WARNING;
    }
    if (!has_leader || json_path_is_true(status, "stale")) {
        buf_adds(text, "no leader has answered, so the health is not known");
        return CHECK_STATE_UNKNOWN;
    }
    buf_addf(text, "cluster %s: %lld of %lld hosts are up", text_of(status, "cluster"),
             (long long)json_integer_at_path(status, "hosts.up"), count_hosts(status));
    if (alarms->acknowledged > 0)
        buf_addf(text, "; acknowledged alarms: %d", alarms->acknowledged);
    return CHECK_STATE_OK;
}

char *check_line_from_status(const json_t *status, enum check_state *ret_state)
{
    const json_t *findings = json_at(status, "health");
    _cleanup_(buf_done) struct buf text = {0};
    const struct alarms alarms = count_alarms(findings);
    *ret_state = judge(status, &alarms, &text);
    _cleanup_(freep) char *line = check_line_from_text(*ret_state, text.data);
    return xasprintf("%s | critical=%d;;0;0 warning=%d;0;;0 acknowledged=%d;;;0 hosts=%lld;;;0 "
                     "hosts_up=%lld;;;0 hosts_standby=%lld;;;0 voters_up=%zu;;;0",
                     line, alarms.critical, alarms.warning, alarms.acknowledged,
                     count_hosts(status), (long long)json_integer_at_path(status, "hosts.up"),
                     (long long)json_integer_at_path(status, "hosts.standby"),
                     count_voters_up(status));
}
