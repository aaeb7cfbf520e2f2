#include "agent/ctl/setup/witness.h"

#include <regex.h>
#include <stdio.h>

#include "agent/ctl/setup/fleet_priv.h"
#include "tls/pki/file.h"

#define CONF_MAX (1u << 20)

bool witness_is_configured(void)
{
    _cleanup_(freep) char *text = NULL;
    struct err err;
    regex_t setting;
    if (file_read(HOST_AGENT_CONF, CONF_MAX, &text, NULL, &err) < 0 ||
        regcomp(&setting, "^([^#/]*;)?[ \t]*hypervisor[ \t]*[=:][ \t]*\"none\"",
                REG_EXTENDED | REG_NEWLINE | REG_NOSUB) != 0)
        return false;
    bool found = regexec(&setting, text, 0, NULL, 0) == 0;
    regfree(&setting);
    return found;
}

bool witness_is_ordered(const json_t *order)
{
    return json_path_is_true(order, "witness") || witness_is_configured();
}

int witness_check(const json_t *order, struct err *err)
{
    if (!witness_is_ordered(order) || !file_exists(HOST_AGENT_CONF) || witness_is_configured())
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "this host is already set up as a hypervisor; to make it a witness, remove it "
                   "from the cluster first (see skein host remove --help)");
}

bool fleet_is_witness(const struct fleet *f, const struct fleet_host *h)
{
    const char *named = f->options->witness;
    return json_path_is_true(h->facts, "witness") ||
           (named != NULL && strcmp(h->to->name, named) == 0);
}

void fleet_warn_without_witness(const struct fleet *f)
{
    if (json_object_size(json_object_get(f->notes, "hosts")) != 2)
        return;
    printf("warning: a cluster of two hosts has only one voter. It stops planning while that host "
           "is down,\nand it cannot restart the VMs of a failed host. To fix both, add a third, "
           "small machine that\nneeds no libvirt: skein setup --witness HOST\n\n");
}
