#include "agent/ctl/inspect/doctor_planner.h"

#include "planner/core/constraints/problem.h"
#include "proto/json_read.h"

/* Advice is no refusal, and hides none. */
static bool is_refused(const json_t *findings, const char *code)
{
    JSON_EACH (f, findings)
        if (json_path_equals(f, "code", code) && !json_path_is_true(f, "advice"))
            return true;
    return false;
}

/* Keeps only findings about backups and jobs. The remedies of the others could damage a backup. */
static void keep_only_jobs(json_t *findings)
{
    for (size_t i = json_array_size(findings); i-- > 0;) {
        enum fit_code code = fit_code_from_name(text_or(json_array_get(findings, i), "code", ""));
        if (code != FIT_BACKUP && code != FIT_JOB_RUNS && code != FIT_BLOCK_JOB)
            json_array_remove(findings, i);
    }
}

void doctor_merge_findings(json_t *findings, const json_t *refusals, const json_t *obstacles)
{
    JSON_EACH (refusal, refusals) {
        const char *code = text_of(refusal, "code"), *relax = text_of(refusal, "relax");
        enum fit_code known = fit_code_from_name(code);
        /* The hypervisors describe the other refusals better. */
        if (known == FIT_COUNT || (refusal_get(known)->by & PASSED_ON) == 0 ||
            is_refused(findings, code))
            continue;
        json_array_append_new(findings, json_pack("{s:s, s:s, s:s, s:b}", "code", code, "evidence",
                                                  text_of(refusal, "message"), "remedy",
                                                  relax[0] != '\0' ? relax : "choose another host",
                                                  "advice", false));
    }
    json_t *earlier = json_copy(findings);
    JSON_EACH (obstacle, obstacles)
        if (json_path_is_true(obstacle, "advice") ||
            !is_refused(earlier, text_of(obstacle, "code")))
            json_array_append(findings, obstacle);
    json_decref(earlier);
    if (is_refused(findings, "BACKUP"))
        keep_only_jobs(findings);
}
