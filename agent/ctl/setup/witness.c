#include "agent/ctl/setup/witness.h"

#include <regex.h>

#include "agent/ctl/setup/host.h"
#include "proto/base/util.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define CONF_MAX (1u << 20)

bool witness_is_configured(void)
{
    _cleanup_(freep) char *text = NULL;
    regex_t setting;
    if (file_read(HOST_AGENT_CONF, CONF_MAX, &text, NULL, NULL) < 0 ||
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
