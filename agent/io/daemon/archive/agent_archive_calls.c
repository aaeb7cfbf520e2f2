/* agent_archive_calls.c - API calls that read the archive. The leader answers them, so that every
 * agent gives the same response. If it cannot, a keeper uses its own copy. */
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/http/json.h"
#include "agent/io/http/query.h"
#include "proto/base/log.h"
#include "proto/canon.h"

static const struct route {
    const char *path;
    archive_query *query;
} routes[] = {
    {"/v1/history", archive_query_points},
    {"/v1/marks", archive_query_marks},
    {"/v1/measurements", archive_query_measurements},
    {"/v1/measurements/days", archive_query_days},
    {"/v1/reports", archive_query_reports},
    {"/v1/summary", archive_query_summary},
    {"/v1/timeline", archive_query_timeline},
};

static const struct route *find_route(const Skein__ApiCall *call)
{
    if (!text_is(call->method, "GET") || call->path == NULL)
        return NULL;
    return FIND_BY_TEXT(routes, ARRAY_SIZE(routes), path, call->path);
}

static bool leader_has_archive(const struct agent *a)
{
    const struct view_host *leader = view_find(node_view(a->node), node_planner(a->node));
    return leader != NULL && view_reachable(leader);
}

bool agent_archive_accepts(struct agent *a, const Skein__ApiCall *call)
{
    const struct route *route = find_route(call);
    if (route == NULL || a->stopping)
        return false;
    bool is_timeline = route->query == archive_query_timeline;
    if (route->query == archive_query_points && query_number(call->query, "own", 0) != 0)
        return true;
    if (!agent_archive_is_leader(a))
        return !is_timeline && agent_archive_is_keeper(a, a->config->host) &&
               !leader_has_archive(a);
    bool is_current = !archive_queue_is_busy(a->archive->queue) &&
                      a->archive->failure.code == ERR_OK && agent_archive_collect_events(a);
    /* The core can still provide the recent part of the timeline from the replicated state. */
    return is_current || !is_timeline;
}

struct query_job {
    struct agent *agent;
    archive_query *query;
    char *parameters;
    struct archive_request request;
    struct err failure;
    json_t *result;

    json_t **destination; /* for the agent's own query */
    uint64_t token;       /* for an API call */
    char *text;
};

static struct query_job *query_job_new(struct agent *a, archive_query *query,
                                       const char *parameters)
{
    struct query_job *job = xcalloc(1, sizeof *job);
    msec wall = agent_now().wall;
    job->agent = a;
    job->query = query;
    job->parameters = xstrdup(or_empty(parameters));
    job->request = (struct archive_request){.query = job->parameters,
                                            .now = hv_clock_at(node_clock(a->node), wall) / 1000,
                                            .wall = wall,
                                            .settings = *agent_archive_get_settings(a)};
    return job;
}

static void query_job_free(struct query_job *job)
{
    json_decref(job->result);
    free(job->parameters);
    free(job->text);
    free(job);
}

static void run_query(struct archive *archive, void *data)
{
    struct query_job *job = data;
    if (job->query(archive, &job->request, &job->result, &job->failure) == 0)
        archive_db_check(archive->db, &job->failure);
}

static void run_call(struct archive *archive, void *data)
{
    struct query_job *job = data;
    run_query(archive, job);
    job->text = json_dumps(job->result, JSON_COMPACT | JSON_SORT_KEYS | JSON_REAL_PRECISION(15));
    json_decref(TAKE_PTR(job->result));
    if (job->text == NULL && job->failure.code == ERR_OK)
        err_set(&job->failure, ERR_INTERNAL, "the archive contains invalid text");
}

static void finish_call(void *data)
{
    struct query_job *job = data;
    struct http *http = job->agent->stopping ? NULL : job->agent->http;
    if (job->failure.code != ERR_OK)
        http_json_err(http, job->token, &job->failure, 503);
    else if (http != NULL)
        http_answer(http, job->token, 200, job->text, strlen(job->text));
    query_job_free(job);
}

void agent_archive_answer(struct agent *a, uint64_t token, const Skein__ApiCall *call)
{
    const struct route *route = find_route(call);
    REQUIRE(route != NULL);
    struct query_job *job = query_job_new(a, route->query, call->query);
    job->token = token;
    if (!archive_queue_is_busy(a->archive->queue)) {
        archive_queue_submit(a->archive->queue, (struct archive_job){run_call, finish_call, job});
        return;
    }
    err_set(&job->failure, ERR_CAPACITY,
            "too many concurrent history requests; try again in a moment");
    finish_call(job);
}

static void finish_refresh(void *data)
{
    struct query_job *job = data;
    if (job->failure.code == ERR_OK) {
        json_decref(*job->destination);
        *job->destination = TAKE_PTR(job->result);
    } else {
        log_debug("cannot read the archive: %s", job->failure.msg);
    }
    query_job_free(job);
}

void agent_archive_refresh(struct agent *a, archive_query *query, const char *parameters,
                           json_t **result)
{
    struct query_job *job = query_job_new(a, query, parameters);
    job->destination = result;
    archive_queue_submit(a->archive->queue, (struct archive_job){run_query, finish_refresh, job});
}
