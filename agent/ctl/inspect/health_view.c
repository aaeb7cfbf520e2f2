#include "agent/ctl/inspect/health_view.h"

#include "agent/ctl/inspect/measurements.h"
#include "agent/ctl/show/local_time.h"
#include "proto/canon.h"
#include "proto/finding.h"

#define BRIEF_INCIDENTS 5
#define BRIEF_CONSEQUENCES 3 /* of the first incident; the others show only their worst */
#define DETAIL_INDENT "           "

void health_print_verdict(FILE *to, const json_t *status)
{
    static const char *const words[] = {
        [FINDING_ERROR] = "ERROR", [FINDING_WARNING] = "WARNING", [FINDING_INFO] = "OK"};
    enum finding_severity worst = FINDING_INFO;
    size_t acknowledged = 0;
    JSON_EACH (finding, json_at(status, "health")) {
        worst = MIN(worst, finding_get_severity(finding));
        acknowledged += finding_is_acknowledged(finding) && !finding_is_consequence(finding);
    }
    /* During an election there is no alarm yet, but most checks cannot run. */
    bool is_unknown = worst == FINDING_INFO && json_path_is_true(status, "stale");
    fputs(is_unknown ? "UNKNOWN" : words[worst], to);
    if (acknowledged > 0)
        fprintf(to, " (%zu acknowledged)", acknowledged);
}

static void print_acknowledgement(FILE *to, const char *indent, const json_t *finding)
{
    const json_t *ack = json_at(finding, "acknowledged"), *returned = json_at(finding, "returned");
    const char *comment = text_of(ack, "comment");
    if (ack != NULL)
        fprintf(to, "%s" DETAIL_INDENT "acknowledged by %s until %s%s%s\n", indent,
                text_of(ack, "person"), LOCAL_TIME_TEXT(time_at(ack, "until")),
                comment[0] != '\0' ? ": " : "", comment);
    else if (json_path_equals(returned, "because", "worse"))
        fprintf(to, "%s" DETAIL_INDENT "worse than when %s acknowledged it\n", indent,
                text_of(returned, "person"));
    else if (returned != NULL)
        fprintf(to, "%s" DETAIL_INDENT "the acknowledgement by %s has expired\n", indent,
                text_of(returned, "person"));
}

static bool has_pressing_remedy(const json_t *finding)
{
    if (finding_is_acknowledged(finding))
        return false;
    if (finding_get_severity(finding) == FINDING_ERROR)
        return true;
    return !finding_is_consequence(finding) && strstr(text_of(finding, "remedy"), "run: ") != NULL;
}

static void print_finding(FILE *to, const json_t *finding, bool is_brief)
{
    const char *indent = finding_is_consequence(finding) ? "  " : "";
    const char *about = text_of(finding, "about"), *remedy = text_at(finding, "remedy");
    fprintf(to, "%s  %-7s  %s", indent, text_or(finding, "severity", "?"),
            text_or(finding, "code", "?"));
    if (!is_brief && about[0] != '\0')
        fprintf(to, " (%s)", about);
    local_time_printf(to, ": %s\n", text_or(finding, "message", "?"));
    print_acknowledgement(to, indent, finding);
    if (remedy != NULL && (!is_brief || has_pressing_remedy(finding)))
        fprintf(to, "%s" DETAIL_INDENT "to fix it: %s\n", indent, remedy);
}

void health_print_brief(FILE *to, const json_t *status)
{
    const json_t *findings = json_at(status, "health");
    size_t incidents = 0, consequences = 0, hidden = 0, hidden_errors = 0;
    JSON_EACH (finding, findings) {
        if (finding_is_consequence(finding)) {
            consequences++;
        } else {
            incidents++;
            consequences = 0;
        }
        size_t consequences_max = incidents == 1 ? BRIEF_CONSEQUENCES : 1;
        if (incidents <= BRIEF_INCIDENTS && consequences <= consequences_max) {
            print_finding(to, finding, true);
            continue;
        }
        hidden++;
        hidden_errors += finding_get_severity(finding) == FINDING_ERROR;
    }
    if (hidden == 0)
        return;
    fprintf(to, "  and %zu more", hidden);
    if (hidden_errors > 0)
        fprintf(to, ", including %zu error%s", hidden_errors, hidden_errors == 1 ? "" : "s");
    fputs("; try: skein alarm list\n", to);
}

void health_print_all(FILE *to, const json_t *status)
{
    const json_t *findings = json_at(status, "health");
    JSON_EACH (finding, findings)
        print_finding(to, finding, false);
    JSON_EACH (finding, json_at(status, "expected"))
        local_time_printf(to, "  expected during %s: %s\n", text_of(finding, "during"),
                          text_of(finding, "message"));
}
