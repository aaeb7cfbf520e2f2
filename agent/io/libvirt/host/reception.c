#include "agent/io/libvirt/host/reception.h"

#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/config/libvirt_check.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/network/listener.h"
#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

#define TLS_PORT 16514
#define HOOKS_MAX 32
#define HOOK_BYTES_MAX (256u << 10)

/* ---- hooks (https://libvirt.org/hooks.html) ---- */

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
    /* The digest is too short to confirm a guess of a password in the script. */
    xml_string_list_append_printf(&reception->hooks, &reception->n_hooks, "%s %.4s", name, digest);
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
    /* The first pass is much cheaper, because it does not look for the programs. */
    for (unsigned port = last; port >= first; port--)
        if (!listener_is_on(port))
            return NULL;
    for (unsigned port = first; port <= last; port++)
        if (!listener_find(port, port, "qemu", &(struct listener){0}))
            return NULL;
    return xasprintf("none of the migration ports %s is free", range);
}

char *reception_find_obstacle(const char *directory)
{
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
