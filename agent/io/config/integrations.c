/* integrations.c - the part of agent.conf that concerns other systems, which skein-hostd does not
 * use. */
#include "agent/io/config/check_values.h"
#include "agent/io/hypervisor/hypervisor.h"
#include "agent/io/integrations/exporter.h"
#include "agent/io/integrations/notifier.h"
#include "agent/io/integrations/publish.h"
#include "agent/io/managers/drivers.h"
#include "proto/base/texts.h"

static int check_manager(const struct config *c, struct err *err)
{
    const struct manager_kind *kind;
    int rc;
    if (c->manager_kind[0] == '\0') {
        bool meant = c->manager_credentials[0] != '\0' || c->n_manager_holders > 0 ||
                     starts_with(c->hypervisor, "kubevirt:");
        return meant ? err_set(err, ERR_INVALID, "manager.kind is missing") : 0;
    }
    if (manager_kind_find(c->manager_kind, &kind, err) < 0)
        return err_wrap(err, "manager.kind");
    if (strcmp(c->firewall, "off") != 0)
        return err_set(err, ERR_INVALID,
                       "firewall: must be \"off\", because it would block the migrations of %s",
                       kind->name);
    for (size_t i = 0; i < c->n_manager_holders; i++)
        if ((rc = config_check_member(c, "manager.holders", c->manager_holders[i], err)) < 0)
            return rc;
    for (size_t i = 0; i < c->n_manager_hosts; i++) {
        const char *pair = c->manager_hosts[i], *sign = strchr(pair, '=');
        if (sign == NULL || sign == pair || sign[1] == '\0' || strpbrk(pair, " \t") != NULL)
            return err_set(
                err, ERR_INVALID,
                "manager.hosts: \"%s\" must have the form \"hv01=compute-1.example.org\"", pair);
    }
    return 0;
}

static int check_integrations(const struct config *c, struct err *err)
{
    int rc;
    for (size_t i = 0; i < c->n_audit_anchors; i++)
        if ((rc = publish_check("audit.anchors", c->audit_anchors[i], err)) < 0)
            return rc;
    for (size_t i = 0; i < c->n_report_export; i++)
        if ((rc = exporter_check("report.export", c->report_export[i], err)) < 0)
            return rc;
    if ((rc = hypervisor_check_uri(c->hypervisor, err)) < 0 ||
        (rc = notifier_check(&c->notices, err)) < 0)
        return rc;
    return check_manager(c, err);
}

int config_load(const char *path, struct config **ret, struct err *err)
{
    struct config *c = NULL;
    int rc = config_parse(path, &c, err);
    if (rc < 0)
        return rc;
    if (check_integrations(c, err) < 0) {
        config_free(c);
        return err_wrap(err, "%s", path);
    }
    *ret = c;
    return 0;
}

int config_open_manager(const struct config *c, struct manager_driver **ret, struct err *err)
{
    const struct manager_conf conf = {c->manager_credentials, c->manager_url, c->manager_ca,
                                      c->manager_cloud};
    const struct manager_kind *kind;
    *ret = NULL;
    if (!config_holds_credentials(c))
        return 0;
    int rc = manager_kind_find(c->manager_kind, &kind, err);
    return rc < 0 ? rc : kind->ops->open(&conf, ret, err);
}
