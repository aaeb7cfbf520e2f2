#include "agent/io/audit/events.h"

#include <jansson.h>

#include "agent/io/http/json.h"
#include "agent/io/http/query.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define KEEPALIVE_MS 15000
#define RECENT 100 /* when the caller names no number */

struct events {
    struct http *http;
    char *kept[EVENTS_KEPT]; /* owned; as they stand in the stream */
    size_t next;
    msec alive_at;
};

struct events *events_new(struct http *http)
{
    struct events *e = xcalloc(1, sizeof *e);
    e->http = http;
    return e;
}

void events_free(struct events *e)
{
    if (e == NULL)
        return;
    for (size_t i = 0; i < EVENTS_KEPT; i++)
        free(e->kept[i]);
    free(e);
}

/* One event of the stream. The record's own word for itself becomes the event's type; it is of
 * another host perhaps, hence looked at. */
static char *frame_of(const char *host, uint64_t seq, const json_t *record, const char *data)
{
    const char *type = json_string_value(json_object_get(record, "event"));
    bool plain = type != NULL && consists_of(type, LETTERS "_.-", 63);
    return xasprintf("id: %s/%llu\n%s%s%sdata: %s\n\n", host, (unsigned long long)seq,
                     plain ? "event: " : "", plain ? type : "", plain ? "\n" : "", data);
}

/* A frame's {"host", "record", "seq"}: compact JSON is one line. */
static void add_data(struct buf *b, const char *frame)
{
    static const char field[] = "\ndata: ";
    const char *data = strstr(frame, field) + strlen(field);
    buf_add(b, data, strcspn(data, "\n"));
}

static void keep(struct events *e, const char *host, uint64_t seq, json_t *record)
{
    json_t *doc =
        json_pack("{s:s, s:I, s:O}", "host", host, "seq", (json_int_t)seq, "record", record);
    _cleanup_(freep) char *data = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    char **frame = &e->kept[e->next++ % EVENTS_KEPT];
    free(*frame);
    *frame = frame_of(host, seq, record, data);
    json_decref(doc);
    http_stream(e->http, *frame, strlen(*frame));
}

void events_add(struct events *e, const char *host, uint64_t seq, const char *record, size_t len)
{
    json_t *object =
        len <= EVENTS_RECORD_MAX ? json_loadb(record, len, JSON_REJECT_DUPLICATES, NULL) : NULL;
    if (json_is_object(object))
        keep(e, host, seq, object);
    json_decref(object);
}

void events_tick(struct events *e, msec mono)
{
    static const char alive[] = ": alive\n\n";
    if (mono < e->alive_at)
        return;
    e->alive_at = mono + KEEPALIVE_MS;
    http_judge(e->http);
    http_stream(e->http, alive, sizeof alive - 1);
}

/* How many of the newest were asked for. */
static size_t number_of(const struct events *e, const Skein__ApiCall *call, uint64_t fallback)
{
    uint64_t n = query_number(call->query, "limit", fallback);
    return (size_t)MIN(n, (uint64_t)MIN(e->next, (size_t)EVENTS_KEPT));
}

/* The oldest of them first. */
static void recent(struct events *e, uint64_t token, size_t n)
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_adds(&b, "{\"events\":[");
    for (size_t i = e->next - n; i < e->next; i++) {
        buf_adds(&b, i > e->next - n ? "," : "");
        add_data(&b, e->kept[i % EVENTS_KEPT]);
    }
    buf_adds(&b, "]}");
    http_answer(e->http, token, 200, b.data, b.len);
}

static void follow(struct events *e, uint64_t token, size_t n)
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_adds(&b, ": these are the newest audit records of this host and its peers\n\n");
    for (size_t i = e->next - n; i < e->next; i++)
        buf_adds(&b, e->kept[i % EVENTS_KEPT]);
    http_follow(e->http, token, "text/event-stream", b.data, b.len);
}

bool events_call(struct events *e, uint64_t token, const Skein__ApiCall *call)
{
    if (strcmp(call->method, "GET") != 0)
        return false;
    struct err err;
    if (starts_with(call->path, "/v1/events") && query_check_number(call->query, "limit", &err) < 0)
        http_json_err(e->http, token, &err, 400);
    else if (strcmp(call->path, "/v1/events") == 0)
        follow(e, token, number_of(e, call, 0));
    else if (strcmp(call->path, "/v1/events/recent") == 0)
        recent(e, token, number_of(e, call, RECENT));
    else
        return false;
    return true;
}
