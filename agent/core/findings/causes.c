#include "agent/core/findings/causes.h"

#include "agent/core/base/health.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

enum scope {
    SAME_SUBJECT,
    LISTED_HOST, /* the consequence is about one of the cause's "hosts" */
    ANY_SUBJECT, /* the cause takes capacity or redundancy from the whole cluster */
};

/* The first matching row counts. The rows must not form a cycle. */
static const struct causation {
    enum check cause, consequence;
    enum scope scope;
} causations[] = {
    {CHECK_HOST_SILENT, CHECK_HOST_LOST, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_VMS_DOWN, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_VOTER_DOWN, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_RESTORE_WAITS, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_START_WAITS, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_DRAIN_OVERDUE, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_FENCE_BLOCKED, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_FENCE_DEVICE_FAILS, SAME_SUBJECT},
    {CHECK_HOST_SILENT, CHECK_BMC_UNREACHABLE, SAME_SUBJECT},

    {CHECK_BMC_UNREACHABLE, CHECK_WAKE_FAILED, SAME_SUBJECT},
    {CHECK_BMC_UNREACHABLE, CHECK_WAKER_MISSING, SAME_SUBJECT},
    {CHECK_BMC_UNREACHABLE, CHECK_FENCE_DEVICE_FAILS, SAME_SUBJECT},
    {CHECK_BMC_LOGIN_REFUSED, CHECK_WAKE_FAILED, SAME_SUBJECT},
    {CHECK_BMC_LOGIN_REFUSED, CHECK_FENCE_DEVICE_FAILS, SAME_SUBJECT},
    {CHECK_BMC_CERTIFICATE, CHECK_WAKE_FAILED, SAME_SUBJECT},
    {CHECK_BMC_CERTIFICATE, CHECK_FENCE_DEVICE_FAILS, SAME_SUBJECT},
    {CHECK_FENCE_DEVICE_FAILS, CHECK_NO_FENCER, SAME_SUBJECT},

    {CHECK_STORAGE_HUNG, CHECK_HYPERVISOR_SILENT, SAME_SUBJECT},
    {CHECK_STORAGE_HUNG, CHECK_HYPERVISOR_BUSY, SAME_SUBJECT},
    {CHECK_STORAGE_HUNG, CHECK_VMS_IO_ERROR, SAME_SUBJECT},

    {CHECK_COOLING_FAILURE, CHECK_HOT_INLET, LISTED_HOST},
    {CHECK_COOLING_FAILURE, CHECK_HOT_CPU, LISTED_HOST},
    {CHECK_COOLING_FAILURE, CHECK_SENSOR_SUSPECT, LISTED_HOST},
    {CHECK_COOLING_FAILURE, CHECK_HOST_SATURATED, ANY_SUBJECT},
    {CHECK_COOLING_FAILURE, CHECK_HA_SHORTFALL, ANY_SUBJECT},
    {CHECK_COOLING_FAILURE, CHECK_VOTERS_CROWDED, ANY_SUBJECT},

    {CHECK_HOST_SILENT, CHECK_HA_SHORTFALL, ANY_SUBJECT},
    {CHECK_VOTER_DOWN, CHECK_NO_FENCER, ANY_SUBJECT},
    {CHECK_VOTER_DOWN, CHECK_WAKER_MISSING, ANY_SUBJECT},
    {CHECK_BREAKER_OPEN, CHECK_BACKING_OFF, ANY_SUBJECT},
};

json_t *causes_index(const json_t *findings)
{
    json_t *index = json_object();
    JSON_EACH (finding, findings)
        json_object_set(json_put_object(index, text_of(finding, "code")), text_of(finding, "about"),
                        finding);
    return index;
}

static json_t *find_by_row(const json_t *index, const struct causation *row, const char *about)
{
    const json_t *candidates = json_object_get(index, health_check(row->cause)->code);
    if (row->scope == SAME_SUBJECT)
        return json_object_get(candidates, about);
    JSON_EACH_MEMBER (subject, cause, candidates) {
        const json_t *hosts = json_at(cause, "hosts");
        if (row->scope == ANY_SUBJECT || hosts == NULL || json_list_contains(hosts, about))
            return cause;
    }
    return NULL;
}

static json_t *find_direct_cause(const json_t *index, const json_t *finding)
{
    const char *code = text_of(finding, "code");
    json_t *cause = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(causations) && cause == NULL; i++)
        if (strcmp(health_check(causations[i].consequence)->code, code) == 0)
            cause = find_by_row(index, &causations[i], text_of(finding, "about"));
    return cause;
}

json_t *causes_find(const json_t *index, const json_t *finding)
{
    json_t *root = NULL;
    for (json_t *cause = find_direct_cause(index, finding); cause != NULL;
         cause = find_direct_cause(index, cause))
        root = cause;
    return root;
}

void causes_link(json_t *findings)
{
    _cleanup_json_ json_t *index = causes_index(findings);
    JSON_EACH (finding, findings) {
        const json_t *cause = causes_find(index, finding);
        if (cause == NULL)
            continue;
        json_object_set_new(finding, "cause",
                            json_pack("{s:s, s:s}", "code", text_of(cause, "code"), "about",
                                      text_of(cause, "about")));
    }
}
