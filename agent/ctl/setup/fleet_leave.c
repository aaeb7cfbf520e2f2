/* fleet_leave.c - the steps of a host's removal or revocation that use ssh and skein setup's host
 * list. */

#include "agent/ctl/common/cert_args.h"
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

static int collect_from_issuer(const struct authority *a, const char *issuer, const char *host,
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

int fleet_collect_renewals(const struct authority *a, const char *host, const char *serial,
                           struct err *err)
{
    _cleanup_json_ json_t *issued = NULL, *asked = json_object();
    struct err why;
    int rc = authority_list(a, args_now(), &issued, err);
    bool was_issued_here =
        serial != NULL && json_find_object_by_string(issued, "serial", serial) != NULL;
    JSON_EACH (crt, issued) {
        const char *issuer = text_of(crt, "name");
        if (!json_path_equals(crt, "use", "issuer") || !json_path_equals(crt, "status", "valid"))
            continue;
        /* The host's own issuer certificate is revoked with it. */
        if (text_is(issuer, host) || json_object_get(asked, issuer) != NULL)
            continue;
        json_object_set_new(asked, issuer, json_true());
        if (fleet_knows(a->directory, issuer)) {
            if (collect_from_issuer(a, issuer, host, &why) < 0)
                rc = err_set(err, why.code,
                             "cannot get the renewed certificates of %s from the issuer (--force "
                             "leaves them valid): %s",
                             host, why.msg);
        } else if (!was_issued_here) {
            rc = err_set(err, ERR_CONFLICT,
                         "%s may have valid certificates from the issuer %s; copy issued/%s.*.pem "
                         "from its state directory to %s/issued (--force leaves them valid)",
                         host, issuer, host, a->directory);
        }
    }
    return rc;
}
