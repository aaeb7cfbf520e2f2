/* fleet_leave.c - the steps of skein host remove that use ssh and skein setup's host list. */

#include "agent/ctl/setup/fleet_priv.h"
#include "proto/canon.h"
#include "tls/authority/authority_users.h"

#define SEPARATOR "%%\n"

bool fleet_knows(const char *directory, const char *host)
{
    _cleanup_json_ json_t *notes = NULL;
    struct err err;
    return fleet_read_notes(directory, &notes, &err) == 0 &&
           json_object_get(json_object_get(notes, "ssh"), host) != NULL;
}

json_t *fleet_list_ssh_hosts(const char *directory)
{
    _cleanup_json_ json_t *notes = NULL;
    json_t *hosts = json_object();
    struct err err;
    if (directory[0] != '\0' && fleet_read_notes(directory, &notes, &err) == 0)
        json_object_update(hosts, json_object_get(notes, "ssh"));
    return hosts;
}

bool fleet_is_issuer(const char *directory, const char *host)
{
    _cleanup_json_ json_t *notes = NULL;
    struct err err;
    return fleet_read_notes(directory, &notes, &err) == 0 &&
           json_path_equals(notes, "issuer", host);
}

/* Runs a command on a host of the list. *ret_out may be NULL. */
static int run_on(const char *directory, const char *host, const char *command, char **ret_out,
                  struct err *err)
{
    _cleanup_(inventory_done) struct inventory one = {0};
    _cleanup_(ssh_close) struct ssh ssh = {0};
    _cleanup_json_ json_t *notes = NULL;
    int rc;
    if ((rc = fleet_read_notes(directory, &notes, err)) < 0 ||
        (rc = inventory_add(&one, host, err)) < 0 || (rc = ssh_open(&ssh, err)) < 0)
        return rc;
    fleet_recall_ways(notes, &one);
    _cleanup_(ssh_task_done) struct ssh_task task = {.host = &one.hosts[0]};
    ssh_all(&ssh, command, &task, 1);
    rc = fleet_failures(&task, 1, err);
    if (rc == 0 && ret_out != NULL)
        *ret_out = TAKE_PTR(task.out);
    return rc;
}

int fleet_drop(const char *directory, const char *host, struct err *err)
{
    _cleanup_json_ json_t *notes = NULL;
    int rc = fleet_read_notes(directory, &notes, err);
    if (rc < 0 || json_object_get(json_object_get(notes, "hosts"), host) == NULL)
        return rc;
    fleet_forget_host(notes, host);
    return fleet_write_notes(notes, directory, err);
}

int fleet_stop(const char *directory, const char *host, struct err *err)
{
    /* The cluster stays, and can still wake its hosts. */
    return run_on(directory, host,
                  "if [ -e " HOST_UNDO " ]; then " HOST_FORCE_REMOVAL
                  "=1 skein setup --undo --yes; fi && "
                  "systemctl disable --now skein-agent",
                  NULL, err);
}

int fleet_collect_renewals(const struct authority *a, const char *issuer, const char *host,
                           struct err *err)
{
    _cleanup_(freep) char *out = NULL;
    /* The host's name has passed name_check, so it needs no quoting. */
    _cleanup_(freep) char *command =
        xasprintf("for f in /var/lib/skein/issued/%s.*.pem; do if [ -e $f ]; then cat $f; echo %s; "
                  "fi; done",
                  host, "%%");
    int rc = run_on(a->directory, issuer, command, &out, err);
    if (rc < 0)
        return rc;
    for (char *pem = out, *end; (end = strstr(pem, SEPARATOR)) != NULL;
         pem = end + strlen(SEPARATOR)) {
        *end = '\0';
        rc = authority_adopt(a, host, pem, err);
        if (rc < 0 && rc != -ERR_DENIED) /* the pattern also matches the host HOST.example */
            return rc;
    }
    *err = (struct err){0};
    return 0;
}
