#include "agent/io/host/storage/served_health.h"

#include "agent/io/base/command_run.h"
#include "agent/io/host/storage/served_storage.h"
#include "proto/base/process.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define TIMEOUT_MS 8000
#define OUTPUT_MAX (256u << 10)

/* Other warnings, such as the flag noout that operators set for an update, cost no replica. */
static const char *const ceph_degradations[] = {"MON_DOWN", "OSD_DOWN", "PG_AVAILABILITY",
                                                "PG_DEGRADED", "FS_DEGRADED"};

/* Returns the output, to be freed, or NULL. */
static char *ask(const char *const *argv, struct err *err)
{
    _cleanup_(freep) char *output = xcalloc(OUTPUT_MAX, 1);
    struct err failure = {0};
    int status = 0;
    int rc = command_run(argv, NULL, TIMEOUT_MS, output, OUTPUT_MAX, &status, &failure);
    if (rc == 0 && status == 0)
        return TAKE_PTR(output);
    err_set(err, ERR_UNKNOWN, "%s failed: %s", argv[0],
            rc < 0 ? failure.msg : process_last_line(output));
    return NULL;
}

static int check_ceph(const char *root, struct err *err)
{
    _cleanup_(freep) char *ceph = xasprintf("%s/usr/bin/ceph", root);
    _cleanup_(freep) char *output =
        ask((const char *[]){ceph, "health", "--format=json", NULL}, err);
    if (output == NULL)
        return -(int)err->code;
    /* Warnings on stderr can surround the document. */
    _cleanup_json_ json_t *health =
        json_loads(or_empty(strchr(output, '{')), JSON_DISABLE_EOF_CHECK, NULL);
    const json_t *checks = json_object_get(health, "checks");
    if (!json_is_object(checks))
        return err_set(err, ERR_UNKNOWN, "ceph health printed no health checks");
    for (size_t i = 0; i < ARRAY_SIZE(ceph_degradations); i++) {
        const json_t *check = json_object_get(checks, ceph_degradations[i]);
        if (check != NULL && !json_is_true(json_object_get(check, "muted")))
            return err_set(err, ERR_UNAVAILABLE, "Ceph reports %s", ceph_degradations[i]);
    }
    return 0;
}

static int check_gluster_volume(const char *gluster, const char *volume, struct err *err)
{
    _cleanup_(freep) char *output =
        ask((const char *[]){gluster, "volume", "heal", volume, "info", NULL}, err);
    if (output == NULL)
        return -(int)err->code;
    const char *brick = NULL;
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (starts_with(line, "Brick "))
            brick = line + strlen("Brick ");
        /* An offline brick has "-" entries. */
        if (starts_with(line, "Number of entries: ") && !ends_with(line, ": 0"))
            return err_set(err, ERR_UNAVAILABLE, "the Gluster brick %s %s", or_empty(brick),
                           ends_with(line, "-") ? "is offline" : "has files that need healing");
    }
    return brick != NULL ? 0 : err_set(err, ERR_UNKNOWN, "gluster lists no brick of %s", volume);
}

static int check_gluster(const char *root, struct err *err)
{
    _cleanup_(freep) char *gluster = xasprintf("%s/usr/sbin/gluster", root);
    _cleanup_(freep) char *output = ask((const char *[]){gluster, "volume", "info", NULL}, err);
    if (output == NULL)
        return -(int)err->code;
    const char *volume = "";
    bool has_replicas = false;
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (starts_with(line, "Volume Name: "))
            volume = line + strlen("Volume Name: ");
        if (starts_with(line, "Type: "))
            has_replicas = ends_with(line, "Replicate") || ends_with(line, "Disperse");
        bool can_heal = has_replicas && text_is(line, "Status: Started");
        if (can_heal && check_gluster_volume(gluster, volume, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int served_health_check(const char *root, const char *service, struct err *err)
{
    bool is_ceph = text_is(service, "Ceph");
    if (!is_ceph && !text_is(service, "Gluster"))
        return 0;
    char **served;
    size_t n = served_storage_list(root, &served);
    bool is_served = texts_contain_n(served, n, service);
    texts_free(served, n);
    if (!is_served)
        return err_set(err, ERR_UNAVAILABLE, "the host's %s daemons are not running", service);
    return is_ceph ? check_ceph(root, err) : check_gluster(root, err);
}
