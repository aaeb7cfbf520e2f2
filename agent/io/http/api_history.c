#include "agent/io/http/api_history.h"

#include <dirent.h>
#include <math.h>

#include "planner/trace/ring.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define POINTS_MAX 240 /* a few pixels each */
#define POINTS_MIN 12
#define HOST_LINES_MAX 8               /* hosts that a chart can tell apart by colour */
#define TEXT_BUDGET ((size_t)64 << 20) /* of snapshots read for one answer: a second or two */
#define FILE_MAX ((size_t)256 << 20)

/* ---- one snapshot as one point; NAN is unknown ---- */

static double figure(const json_t *host, const char *part, const char *key)
{
    const json_t *value = json_object_get(json_object_get(host, part), key);
    return json_is_number(value) ? json_number_value(value) : (double)NAN;
}

static void add_to(double *sum, double value)
{
    if (!isnan(value))
        *sum = isnan(*sum) ? value : *sum + value;
}

static void raise_to(double *top, double value)
{
    if (isnan(*top) || value > *top)
        *top = value;
}

static json_t *said(double value)
{
    return value > -1e12 && value < 1e12 ? canon_milli((milli)(value * 1000 + 0.5)) : json_null();
}

/* only: the name of the one host that counts; NULL: all hosts. */
static json_t *point_of(const json_t *snapshot, msec at, const char *only)
{
    bool few = json_array_size(json_object_get(snapshot, "hosts")) <= HOST_LINES_MAX;
    json_t *each = only == NULL && few ? json_object() : NULL;
    double cores = NAN, used = NAN, busiest = NAN, heat = NAN, inlet = NAN, watts = NAN;
    int asleep = 0;
    JSON_EACH (host, json_object_get(snapshot, "hosts")) {
        const char *name = json_string_value(json_object_get(host, "name"));
        if (only != NULL && (name == NULL || strcmp(name, only) != 0))
            continue;
        bool sleeps = json_path_equals(host, "state", "standby");
        asleep += sleeps;
        if (sleeps || json_path_equals(host, "state", "offline"))
            continue; /* its figures are its last ones */
        double has = figure(host, "cpu", "cores"), uses = figure(host, "cpu", "used_cores");
        if (has > 0 && !isnan(uses)) {
            add_to(&cores, has);
            add_to(&used, uses);
            raise_to(&busiest, 100 * uses / has);
        }
        if (each != NULL && name != NULL)
            json_object_set_new(each, name,
                                json_pack("{s:o, s:o}", "cpu_percent", said(100 * uses / has),
                                          "cpu_celsius",
                                          said(figure(host, "temperature", "cpu_celsius"))));
        raise_to(&heat, figure(host, "temperature", "cpu_celsius"));
        raise_to(&inlet, figure(host, "temperature", "inlet_celsius"));
        add_to(&watts, figure(host, "power", "watts"));
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:i, s:s*, s:o*}", "at",
                     canon_time((uint64_t)at), "cpu_percent", said(100 * used / cores),
                     "busiest_percent", said(busiest), "cpu_celsius", said(heat), "inlet_celsius",
                     said(inlet), "watts", said(watts), "asleep", asleep, "host", only, "hosts",
                     each);
}

/* ---- the files ---- */

struct reading {
    msec span;
    msec next; /* the first snapshot from then on is the next point */
    json_t *points;
    const char *host;
};

/* ends: no snapshot of the file is as late as that. */
static void read_file(struct reading *r, const char *path, msec ends)
{
    _cleanup_(freep) char *data = NULL;
    _cleanup_(ring_reader_done) struct ring_reader ring = {0};
    struct err unused = {0};
    if (r->next >= ends || file_read(path, FILE_MAX, &data, &ring.len, &unused) < 0)
        return;
    ring.data = data;
    while (r->next < ends && ring_next(&ring, &unused) > 0) {
        if (ring.at < r->next)
            continue;
        _cleanup_json_ json_t *snapshot = json_loadb(ring.text, ring.text_len, 0, NULL);
        if (snapshot != NULL)
            json_array_append_new(r->points, point_of(snapshot, ring.at, r->host));
        size_t affordable = TEXT_BUDGET / (ring.text_len + 1);
        r->next = ring.at + r->span / (msec)MIN(MAX(affordable, POINTS_MIN), POINTS_MAX);
    }
}

json_t *api_history_read(const char *directory, msec from, msec until, const char *host)
{
    struct reading r = {.span = until - from, .next = from, .points = json_array(), .host = host};
    struct dirent **files = NULL;
    int n = scandir(directory, &files, ring_is_file, alphasort); /* named by when they begin */
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, files[i]->d_name);
        read_file(&r, path, i + 1 < n ? strtoll(files[i + 1]->d_name, NULL, 10) : until + 1);
        free(files[i]);
    }
    free(files);
    return json_pack("{s:o}", "points", r.points);
}
