#include "agent/io/libvirt/host/reception.h"

#include <regex.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/config/libvirt_check.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/network/listener.h"
#include "agent/io/libvirt/vm/gate_probe.h"
#include "planner/core/model/libvirt_hook.h"
#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

#define TLS_PORT 16514
#define HOOKS_MAX 32
#define HOOK_BYTES_MAX (256u << 10)

/* ---- hooks (https://libvirt.org/hooks.html) ---- */

#define NETWORK_WORDS                                                                              \
    "net|bridge|brctl|vlan|vxlan|tables|firewall|route|iface|interface|ifconfig|dhcp|dns"
#define NETWORK_TOOLS                                                                              \
    "\\<(ip|ipset|ifup|tc|nft|ufw|arp|arping|ovs|ovn|nmcli|ethtool|vtysh|birdc|wg|socat)\\>"
#define OTHER_CODE                                                                                 \
    "\\<(exec|eval|source|run-parts|sh|bash|py|python3?|perl|ssh|curl|wget)\\>|systemctl "         \
    "(re)?(start|load)"
#define OTHER_FILES "/(usr/local|opt|root|home|srv|etc)/|bin/|\\$\\{?0"

static bool is_shell_script(const char *script)
{
    _cleanup_(freep) char *first = xasprintf("%.*s", (int)strcspn(script, "\n"), script);
    return strncmp(first, "#!", 2) == 0 && strstr(first, "sh") != NULL;
}

bool reception_hook_may_configure_network(const char *script)
{
    static const char pattern[] = NETWORK_WORDS "|" NETWORK_TOOLS "|" OTHER_CODE "|" OTHER_FILES;
    if (!is_shell_script(script))
        return script[0] != '\0';
    regex_t signs;
    if (regcomp(&signs, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB) != 0)
        return true;
    _cleanup_(freep) char *lines = xstrdup(script);
    bool found = false;
    for (char *rest = lines; rest != NULL && !found;) {
        const char *line = strsep(&rest, "\n");
        bool is_comment = line[strspn(line, " \t")] == '#';
        found = !is_comment && regexec(&signs, line, 0, NULL, 0) != REG_NOMATCH;
    }
    regfree(&signs);
    return found;
}

static void add_hook(const char *directory, const char *name, Skein__Reception *reception)
{
    struct stat st;
    _cleanup_(freep) char *path = xasprintf("%s/hooks/%s", directory, name), *script = NULL;
    if (reception->n_hooks == HOOKS_MAX || strcmp(path, START_GATE_HOOK) == 0)
        return;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || (st.st_mode & 0111) == 0)
        return; /* libvirt does not run it */
    char digest[HASH_HEX_SIZE];
    size_t size;
    if (file_read(path, HOOK_BYTES_MAX, &script, &size, NULL) == 0)
        hash_sha256_hex(script, size, digest);
    else /* a large program, which is not worth reading in every observation */
        hash_sha256_hex(&st.st_size, sizeof st.st_size, digest);
    bool may_connect = script == NULL || reception_hook_may_configure_network(script);
    /* The digest is too short to confirm a guess of a password in the script. */
    xml_string_list_append_printf(&reception->hooks, &reception->n_hooks, "%s %.4s%s", name, digest,
                                  may_connect ? "" : LIBVIRT_HOOK_NO_NETWORK);
}

static void add_hooks(const char *directory, const char *driver, Skein__Reception *reception)
{
    _cleanup_(freep) char *more = xasprintf("%s/hooks/%s.d", directory, driver);
    add_hook(directory, driver, reception);
    FOR_EACH_DIR_ENTRY (entry, dir, more) {
        _cleanup_(freep) char *name = xasprintf("%s.d/%s", driver, entry->d_name);
        add_hook(directory, name, reception);
    }
}

/* ---- listeners ---- */

/* libvirt skips the ports that are in use, and QEMU releases its own after each migration. */
static char *find_port_obstacle(const char *directory)
{
    _cleanup_(freep) char *range = libvirt_migration_ports(directory);
    char *dash;
    unsigned first = (unsigned)strtoul(range, &dash, 10);
    unsigned last = (unsigned)strtoul(dash + 1, NULL, 10);
    if (!listener_all_are_taken(first, last, "qemu"))
        return NULL;
    return xasprintf("none of the migration ports %s is free", range);
}

char *reception_find_obstacle(const char *directory)
{
    char *gate = gate_probe_describe_failure();
    if (gate != NULL)
        return gate;
    if (access("/proc/net/tcp", R_OK) < 0)
        return NULL; /* the source of each migration still checks the connection */
    if (!listener_is_on(TLS_PORT))
        return xasprintf("libvirt does not listen for TLS connections (port %d)", TLS_PORT);
    return find_port_obstacle(directory);
}

/* A setting is only a doubt, because libvirt may not have loaded it yet. */
static char *find_doubt(const char *directory)
{
    const struct libvirt_host host = {
        .directory = directory, .pki = LIBVIRT_PKI_DIRECTORY, .kind = libvirt_find_kind("")};
    struct hv_findings findings = {0};
    libvirt_check_access(&host, &findings);
    for (size_t i = 0; i < findings.n; i++)
        if (strcmp(findings.items[i].code, "LIBVIRT_SHUT") == 0)
            return text_label(findings.items[i].evidence, CODEC_NAME_MAX);
    return NULL;
}

Skein__Reception *reception_read(const char *directory)
{
    Skein__Reception *reception = codec_new_message(&skein__reception__descriptor);
    reception->obstacle = reception_find_obstacle(directory);
    reception->doubt = find_doubt(directory);
    add_hooks(directory, "qemu", reception);
    add_hooks(directory, "network", reception);
    strings_sort(reception->hooks, reception->n_hooks);
    return reception;
}
