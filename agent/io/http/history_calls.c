#include "agent/io/http/history_calls.h"

#include "agent/core/orders/admin.h"
#include "agent/core/voters/group.h"
#include "agent/io/base/background.h"
#include "agent/io/http/api_history.h"
#include "agent/io/http/query.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"

#define PATH "/v1/history"
#define HOUR ((msec)3600000)
#define HOURS_MAX (24 * 366)
#define AT_ONCE 4              /* each reads files for a second or two */
#define VOTERS_WAIT_MS 4000    /* for the other voters' records */
#define PLANNER_WAIT_MS 8000   /* for the planner, which waits for them */
#define ANSWER_MAX (512 << 10) /* bytes of another host's: all voters' points are half of that */

/* One call, and what has come together for it. */
struct gathering {
    struct history_calls *calls;
    uv_timer_t timer;
    uint64_t id;                               /* of its requests; 0: the place is free */
    char asker[HV_NAME_MAX];                   /* "": a door of this agent */
    uint64_t token;                            /* the door's, or the asker's id */
    struct background *own;                    /* reads this host's files; NULL: done */
    char asked[GROUP_VOTERS_MAX][HV_NAME_MAX]; /* "": it has answered */
    char host[HV_NAME_MAX];                    /* the only host that counts; "": all */
    json_t *points;                            /* an object: by their times */
    json_t *missing;
};

struct history_calls {
    struct history_calls_conf conf;
    struct gathering gatherings[AT_ONCE];
    uint64_t asked;
    unsigned handles; /* that are not closed yet */
};

static bool is_history(const Skein__ApiCall *call)
{
    return text_is(call->path, PATH) && text_is(call->method, "GET");
}

/* ---- answers ---- */

/* Takes body. */
static void answer(struct history_calls *h, const char *asker, uint64_t token, unsigned status,
                   json_t *body)
{
    if (asker[0] == '\0') {
        h->conf.answer(h->conf.arg, token, status, body);
        return;
    }
    Skein__ApiAnswer given = SKEIN__API_ANSWER__INIT;
    Skein__Reply reply = SKEIN__REPLY__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);
    json_decref(body);
    REQUIRE(text != NULL);
    given.has_status = given.has_body = reply.has_id = 1;
    given.status = status;
    given.body = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    reply.id = token;
    reply.kind_case = SKEIN__REPLY__KIND_API;
    reply.api = &given;
    frame.kind_case = SKEIN__FRAME__KIND_REPLY;
    frame.reply = &reply;
    h->conf.send(h->conf.arg, asker, &frame);
}

static json_t *refusal(const struct err *err)
{
    return json_pack("{s:{s:s, s:s}}", "error", "code", err_name(err->code), "message", err->msg);
}

static json_t *oldest_first(json_t *points)
{
    _cleanup_(freep) const char **times = xcalloc(json_object_size(points) + 1, sizeof *times);
    json_t *list = json_array();
    size_t n = 0;
    JSON_EACH_MEMBER (at, point, points)
        times[n++] = at;
    qsort(times, n, sizeof *times, compare_texts);
    for (size_t i = 0; i < n; i++)
        json_array_append(list, json_object_get(points, times[i]));
    return list;
}

static void release(struct gathering *g)
{
    uv_timer_stop(&g->timer);
    background_end(TAKE_PTR(g->own));
    json_decref(TAKE_PTR(g->points));
    json_decref(TAKE_PTR(g->missing));
    memset(g->asked, 0, sizeof g->asked);
    g->id = 0;
}

static void answer_if_whole(struct gathering *g)
{
    for (size_t i = 0; i < ARRAY_SIZE(g->asked); i++)
        if (g->asked[i][0] != '\0')
            return;
    if (g->own != NULL)
        return;
    answer(g->calls, g->asker, g->token, 200,
           json_pack("{s:o, s:O}", "points", oldest_first(g->points), "missing", g->missing));
    release(g);
}

/* ---- what comes together ---- */

/* said: its answer; anything else, or NULL, is no answer. */
static void take(struct gathering *g, const char *host, const json_t *said)
{
    const json_t *points = json_object_get(said, "points");
    if (!json_is_array(points))
        json_array_append_new(g->missing, json_string(host));
    JSON_EACH (one, points) {
        const char *at = json_string_value(json_object_get(one, "at"));
        if (at != NULL)
            json_object_set(g->points, at, one);
    }
    JSON_EACH_AT (i, one, json_object_get(said, "missing"))
        if (json_is_string(one) && i < GROUP_VOTERS_MAX)
            json_array_append(g->missing, one);
}

struct reading {
    char *directory;
    char host[HV_NAME_MAX];
    msec from, until;
    json_t *said;
};

static void reading_run(void *arg)
{
    struct reading *r = arg;
    r->said =
        api_history_read(r->directory, r->from, r->until, r->host[0] != '\0' ? r->host : NULL);
}

static void reading_drop(void *arg)
{
    struct reading *r = arg;
    json_decref(r->said);
    free(r->directory);
    free(r);
}

static void reading_done(void *arg, void *work)
{
    struct gathering *g = arg;
    const struct reading *r = work;
    take(g, g->calls->conf.node->host, r->said);
    answer_if_whole(g);
}

static void on_late(uv_timer_t *timer)
{
    struct gathering *g = timer->data;
    for (size_t i = 0; i < ARRAY_SIZE(g->asked); i++) {
        if (g->asked[i][0] != '\0')
            take(g, g->asked[i], NULL);
        g->asked[i][0] = '\0';
    }
    answer_if_whole(g);
}

static bool take_reply(struct gathering *g, const char *host, const Skein__Reply *reply)
{
    for (size_t i = 0; g->id != 0 && g->id == reply->id && i < ARRAY_SIZE(g->asked); i++) {
        if (strcmp(g->asked[i], host) != 0)
            continue;
        _cleanup_json_ json_t *said = NULL;
        if (reply->kind_case == SKEIN__REPLY__KIND_API && reply->api->body.len <= ANSWER_MAX)
            said = json_loadb((const char *)reply->api->body.data, reply->api->body.len, 0, NULL);
        take(g, host, said);
        g->asked[i][0] = '\0';
        answer_if_whole(g);
        return true;
    }
    return false;
}

/* ---- asking ---- */

static void ask(struct gathering *g, size_t place, const char *host, uint64_t hours, bool own)
{
    _cleanup_(freep) char *query = xasprintf("hours=%u&own=%d%s%s", (unsigned)hours, own,
                                             g->host[0] != '\0' ? "&host=" : "", g->host);
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    call.method = (char *)"GET";
    call.path = (char *)PATH;
    call.query = query;
    request.has_id = 1;
    request.id = g->id;
    request.kind_case = SKEIN__REQUEST__KIND_API;
    request.api = &call;
    frame.kind_case = SKEIN__FRAME__KIND_REQUEST;
    frame.request = &request;
    if (g->calls->conf.send(g->calls->conf.arg, host, &frame))
        snprintf(g->asked[place], sizeof g->asked[place], "%s", host);
    else
        take(g, host, NULL);
}

/* A question goes two hosts far at most: voters are asked for their own records alone, and only an
 * agent's own callers make it ask the planner. */
static void ask_others(struct gathering *g, uint64_t hours)
{
    const struct history_calls_conf *conf = &g->calls->conf;
    const struct node_conf *node = conf->node;
    const char *planner = conf->planner(conf->arg);
    bool direct = step_votes(node, node->host) || g->asker[0] != '\0' || planner[0] == '\0';
    if (!direct)
        ask(g, 0, planner, hours, false);
    for (size_t i = 0; direct && i < MIN(node->n_voters, ARRAY_SIZE(g->asked)); i++)
        if (strcmp(node->voters[i], node->host) != 0)
            ask(g, i, node->voters[i], hours, true);
    uv_timer_start(&g->timer, on_late, direct ? VOTERS_WAIT_MS : PLANNER_WAIT_MS, 0);
}

static int read_own(struct gathering *g, msec wall, uint64_t hours, struct err *err)
{
    const struct background_conf conf = {.run = reading_run,
                                         .drop = reading_drop,
                                         .done = reading_done,
                                         .arg = g,
                                         .loop = g->calls->conf.loop};
    struct reading *r = xmalloc(sizeof *r);
    *r = (struct reading){.directory = xasprintf("%s/recorded", g->calls->conf.state_dir),
                          .from = wall - (msec)hours * HOUR,
                          .until = wall};
    memcpy(r->host, g->host, sizeof r->host);
    return background_start(&conf, r, &g->own, err);
}

static int gather(struct history_calls *h, msec wall, const char *asker, uint64_t token,
                  const char *query, struct err *err)
{
    uint64_t hours = query_number(query, "hours", 24);
    struct gathering *g = FIND_BY_VALUE(h->gatherings, AT_ONCE, id, 0);
    if (hours < 1 || hours > HOURS_MAX)
        return err_set(err, ERR_INVALID, "hours: expected a number from 1 to %d", HOURS_MAX);
    if (g == NULL)
        return err_set(err, ERR_CAPACITY,
                       "too many concurrent history requests; try again in a moment");
    const char *host = query_find(query, "host");
    snprintf(g->host, sizeof g->host, "%.*s", host != NULL ? (int)strcspn(host, "&") : 0,
             host != NULL ? host : "");
    if (host != NULL && !admin_is_host_name(g->host))
        return err_set(err, ERR_INVALID, "host: expected the name of a host");
    if (read_own(g, wall, hours, err) < 0)
        return -(int)err->code;
    g->id = ++h->asked << OWNER_BITS | OWNER_SHELL;
    g->token = token;
    g->points = json_object();
    g->missing = json_array();
    snprintf(g->asker, sizeof g->asker, "%s", asker);
    if (query_number(query, "own", 0) == 0)
        ask_others(g, hours);
    return 0;
}

static bool serve(struct history_calls *h, msec wall, const char *asker, uint64_t token,
                  const Skein__ApiCall *call)
{
    struct err err = {0};
    if (!is_history(call))
        return false;
    if (gather(h, wall, asker, token, call->query, &err) < 0)
        answer(h, asker, token, err.code == ERR_INVALID ? 400 : 503, refusal(&err));
    return true;
}

bool history_calls_call(struct history_calls *h, msec wall, uint64_t token,
                        const Skein__ApiCall *call)
{
    return serve(h, wall, "", token, call);
}

bool history_calls_frame(struct history_calls *h, msec wall, const char *host,
                         const Skein__Frame *frame)
{
    if (h == NULL)
        return false;
    if (frame->kind_case == SKEIN__FRAME__KIND_REQUEST)
        return frame->request->kind_case == SKEIN__REQUEST__KIND_API &&
               serve(h, wall, host, frame->request->id, frame->request->api);
    for (size_t i = 0; frame->kind_case == SKEIN__FRAME__KIND_REPLY && i < AT_ONCE; i++)
        if (take_reply(&h->gatherings[i], host, frame->reply))
            return true;
    return false;
}

/* ---- open and close ---- */

struct history_calls *history_calls_open(const struct history_calls_conf *conf)
{
    struct history_calls *h = xcalloc(1, sizeof *h);
    h->conf = *conf;
    h->handles = AT_ONCE;
    for (struct gathering *g = h->gatherings; g < h->gatherings + AT_ONCE; g++) {
        g->calls = h;
        uv_timer_init(conf->loop, &g->timer);
        g->timer.data = g;
    }
    return h;
}

static void closed(uv_handle_t *handle)
{
    struct history_calls *h = handle->data;
    if (--h->handles == 0)
        free(h);
}

void history_calls_close(struct history_calls *h)
{
    if (h == NULL)
        return;
    for (struct gathering *g = h->gatherings; g < h->gatherings + AT_ONCE; g++) {
        release(g);
        g->timer.data = h;
        uv_close((uv_handle_t *)&g->timer, closed);
    }
}
