#include "agent/io/archive/alarms.h"

#include "proto/canon.h"
#include "proto/json_write.h"

static int64_t alarm_id(const char *event, const char *key, msec wall)
{
    _cleanup_(freep) char *text = xasprintf("%s %s %lld", event, key, (long long)wall);
    return (int64_t)hash_fnv(HASH_FNV_START, text, strlen(text));
}

static void open_alarm(struct archive *archive, const char *key, const json_t *finding, msec wall,
                       msec world)
{
    _cleanup_json_ json_t *record =
        json_pack("{s:o, s:s, s:s, s:o}", "at", canon_time((uint64_t)wall), "event", "alarm",
                  "cause", "alarm", "started_at", canon_time((uint64_t)world));
    json_object_update(record, json_unconst(finding));
    archive_db_put_event(archive->db, &(struct archive_event){.id = alarm_id("alarm", key, wall),
                                                              .kind = ARCHIVED_ALARM,
                                                              .at = wall,
                                                              .world = TIME_MAX,
                                                              .document = record});
}

/* Updates the alarm's record, and adds a second record at the time of the end. */
static void end_alarm(struct archive *archive, const char *key, struct archive_event alarm,
                      msec wall, msec world)
{
    json_t *record = alarm.document;
    json_object_set_new(record, "ended_at", canon_time((uint64_t)world));
    alarm.version = sat_add(alarm.version, 1);
    alarm.world = world;
    archive_db_put_event(archive->db, &alarm);

    json_object_set_new(record, "at", canon_time((uint64_t)wall));
    json_put_string(record, "event", "alarm-end");
    json_object_set_new(record, "reason", json_sprintf("resolved: %s", text_of(record, "reason")));
    archive_db_put_event(archive->db, &(struct archive_event){.id = alarm_id("end", key, wall),
                                                              .kind = ARCHIVED_RECORD,
                                                              .at = wall,
                                                              .world = world,
                                                              .document = record});
}

static bool keep_event(void *arg, const struct archive_event *event)
{
    struct archive_events *events = arg;
    json_incref(event->document);
    ARRAY_APPEND(events->items, events->n, events->cap, *event);
    return true;
}

void archive_update_alarms(struct archive *archive, const json_t *current, bool is_complete,
                           msec wall, msec world)
{
    const struct archive_event_filter filter = {.first_kind = ARCHIVED_ALARM,
                                                .last_kind = ARCHIVED_ALARM,
                                                .by_world = true,
                                                .from = TIME_MAX,
                                                .until = INT64_MAX};
    _cleanup_(archive_events_done) struct archive_events open = {0};
    _cleanup_json_ json_t *new_alarms = json_copy(json_unconst(current));
    archive_db_visit_events(archive->db, &filter, keep_event, &open);
    for (size_t i = 0; i < open.n; i++) {
        const json_t *record = open.items[i].document;
        _cleanup_(freep) char *key =
            xasprintf("%s %s", text_of(record, "code"), text_of(record, "about"));
        json_object_del(new_alarms, key);
        if (is_complete && json_object_get(current, key) == NULL)
            end_alarm(archive, key, open.items[i], wall, world);
    }
    JSON_EACH_MEMBER (key, finding, new_alarms)
        open_alarm(archive, key, finding, wall, world);
}

struct listing {
    json_t *alarms;
    msec until;
    size_t limit;
};

static bool list_alarm(void *arg, const struct archive_event *event)
{
    const struct listing *listing = arg;
    const json_t *r = event->document;
    if (time_at(r, "started_at") >= listing->until)
        return true;
    json_array_append_new(listing->alarms,
                          json_pack("{s:s, s:s, s:s, s:s?, s:s, s:s, s:s?}", "code",
                                    text_of(r, "code"), "severity", text_of(r, "severity"), "about",
                                    text_of(r, "about"), "host", text_at(r, "host"), "message",
                                    text_of(r, "reason"), "from", text_of(r, "started_at"), "until",
                                    text_at(r, "ended_at")));
    return json_array_size(listing->alarms) < listing->limit;
}

json_t *archive_list_alarms(struct archive *archive, struct archive_event_filter filter,
                            size_t limit)
{
    struct listing listing = {json_array(), filter.until, limit};
    filter.first_kind = filter.last_kind = ARCHIVED_ALARM;
    filter.by_world = true;
    filter.until = INT64_MAX; /* the index has the end of each alarm */
    archive_db_visit_events(archive->db, &filter, list_alarm, &listing);
    return listing.alarms;
}
