/* agent_hosts.c - this agent's cache of the hosts' names and versions, for when it has no current
 * host records, and the detection of hosts whose certificate has been revoked. */
#include "agent/core/state/hosts.h"
#include "agent/io/base/state_file.h"
#include "agent/io/daemon/trust/agent_roots.h"
#include "proto/canon.h"
#include "tls/pki/revoked.h"

/* Links of a host whose certificate is revoked end seconds later, clocks differ, and when one was
 * heard is known to some minutes. */
#define REVOKED_SLACK ((msec)10 * 60000)

void agent_recall_hosts(struct agent *a)
{
    _cleanup_json_ json_t *hosts = state_file_read(a->config->state_dir, STATE_FILE_HOSTS);
    if (hosts != NULL)
        node_hosts_take(a->node, hosts);
}

/* Returns true if the host is silent, and the certificate that it last used is revoked. */
static bool has_left_for_good(const struct agent *a, const json_t *host)
{
    const char *crl = agent_get_root_cas(a)->crl;
    if (!json_is_true(json_object_get(host, "gone")) || crl == NULL || crl[0] == '\0')
        return false;
    const char *name = json_string_value(json_object_get(host, "name"));
    const Skein__HostStatus *status = state_host_status(node_state(a->node), name);
    if (status != NULL && status->phase == HOST_PHASE(REMOVED))
        return true;
    if (status != NULL && status->certificate_serial != NULL)
        return revoked_has_serial(crl, status->certificate_serial);
    /* The certificate is not known here. A host with a new one has reported since the revocation.
     */
    msec at = revoked_at(crl, USE_AGENT, name);
    return at != 0 && at + REVOKED_SLACK > json_integer_value(json_object_get(host, "heard_ms"));
}

void agent_keep_hosts(struct agent *a)
{
    _cleanup_json_ json_t *doc = node_hosts(a->node, agent_now());
    json_t *list = json_object_get(doc, "hosts");
    for (size_t i = json_array_size(list); i-- > 0;) {
        const json_t *host = json_array_get(list, i);
        if (!has_left_for_good(a, host))
            continue;
        node_forget_host(a->node, json_string_value(json_object_get(host, "name")));
        json_array_remove(list, i);
    }
    char digest[HASH_HEX_SIZE];
    if (canon_digest("skein.hosts/1", doc, digest, NULL) < 0 || strcmp(digest, a->hosts_kept) == 0)
        return;
    memcpy(a->hosts_kept, digest, sizeof digest);
    state_file_write(a->config->state_dir, STATE_FILE_HOSTS, doc);
}
