#include "agent/io/libvirt/storage/rbd.h"

#include <errno.h>
#include <netdb.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "agent/io/definition/xml_rbd.h"
#include "agent/io/libvirt/libvirt.h"
#include "proto/base/base64.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"

#define EVICT_TIMEOUT_MS 15000  /* for all disks of a VM */
#define EXAMINE_TIMEOUT_MS 5000 /* for all VMs */
/* The timeout for listing the clients of all disks of a VM. The listing delays the migration. */
#define LIST_TIMEOUT_MS 5000
/* Blocklist a client for 7 days, because a paused copy may outlast Ceph's default of 1 hour. */
#define BLOCKLIST_SECONDS "604800"
#define OUTPUT_MAX 16384
#define ARGUMENTS_MAX 24
#define DEFAULT_CONFIG "/etc/ceph/ceph.conf"
/* The permission is tested with an address that is reserved for documentation (RFC 5737). */
#define UNUSED_ADDRESS "192.0.2.0:0/1"

static void add_base64(struct buf *to, const unsigned char *data, size_t len)
{
    _cleanup_(freep) char *text = base64_encode(data, len);
    buf_adds(to, text);
    explicit_bzero(text, strlen(text));
}

/* The key goes into the environment. NULL if the disk has none, or libvirt keeps it private; the
 * programs then look for a keyring in /etc/ceph. To be freed. */
static char *key_variable(virConnectPtr conn, const struct rbd_disk *disk)
{
    virSecretPtr secret = NULL;
    struct buf variable = {0};
    size_t len = 0;
    if (disk->secret_uuid != NULL)
        secret = virSecretLookupByUUIDString(conn, disk->secret_uuid);
    else if (disk->secret_usage != NULL)
        secret = virSecretLookupByUsage(conn, VIR_SECRET_USAGE_TYPE_CEPH, disk->secret_usage);
    if (secret == NULL)
        return NULL;
    _cleanup_(freep) unsigned char *key = virSecretGetValue(secret, &len, 0);
    virSecretFree(secret);
    if (key == NULL)
        return NULL;
    buf_adds(&variable, "CEPH_ARGS=--key=");
    add_base64(&variable, key, len);
    return buf_take(&variable);
}

/* Runs rbd or ceph with the disk's connection settings. words ends with NULL. */
static int run(virConnectPtr conn, const struct rbd_disk *disk, const char *const *words,
               msec deadline, char output[OUTPUT_MAX], struct err *err)
{
    /* The ceph command fails without a configuration file, even if it needs none. */
    const char *config =
        disk->config == NULL && access(DEFAULT_CONFIG, F_OK) < 0 ? "/dev/null" : disk->config;
    const char *const settings[][2] = {
        {"-m", disk->monitors}, {"-c", config}, {"--id", disk->user}};
    const char *argv[ARGUMENTS_MAX] = {words[0], "--log-to-stderr=false"};
    _cleanup_(freep) char *key = key_variable(conn, disk);
    size_t n = 2;
    int status = 0;
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        if (settings[i][1] == NULL)
            continue;
        argv[n++] = settings[i][0];
        argv[n++] = settings[i][1];
    }
    for (size_t i = 1; words[i] != NULL; i++)
        argv[n++] = words[i];
    if (command_run_with(argv, (const char *const[]){key, NULL}, NULL,
                         MAX(deadline - clock_mono(), (msec)1), output, OUTPUT_MAX, &status,
                         err) < 0)
        return -(int)err->code;
    if (status == 0)
        return 0;
    const char *text = text_trim(output), *line = strrchr(text, '\n');
    _cleanup_(freep) char *label = text_label(line != NULL ? line + 1 : text, 200);
    return err_set(err, ERR_DENIED, "%s", label);
}

/* Warnings, such as the one about a missing ceph.conf, precede the document. */
static json_t *parse_output(const char *output, char first)
{
    const char start[] = {'\n', first, '\0'};
    const char *line = output[0] == first ? output : strstr(output, start);
    return line != NULL ? json_loads(line, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
}

static int evict(virConnectPtr conn, const char *vm, const struct rbd_disk *disk, msec deadline,
                 struct err *err)
{
    const char *const list[] = {"rbd", "lock", "ls", "--format=json", "--", disk->image, NULL};
    char output[OUTPUT_MAX];
    if (run(conn, disk, list, deadline, output, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *locks = parse_output(output, '[');
    JSON_EACH (lock, locks) {
        const char *id = json_string_value(json_object_get(lock, "id"));
        const char *locker = json_string_value(json_object_get(lock, "locker"));
        const char *const remove[] = {"rbd",  "--rbd-blocklist-on-break-lock=true",
                                      "lock", "rm",
                                      "--",   disk->image,
                                      id,     locker,
                                      NULL};
        /* Locks with other IDs belong to users or their programs. */
        if (id == NULL || locker == NULL || strncmp(id, "auto ", strlen("auto ")) != 0)
            continue;
        if (run(conn, disk, remove, deadline, output, err) < 0)
            return -(int)err->code;
        log_info("VM %s: blocklisted Ceph client %s, which held the lock of %s", vm, locker,
                 disk->image);
    }
    return 0;
}

void rbd_evict_old_clients(virConnectPtr conn, const char *vm, const char *definition)
{
    _cleanup_(rbd_disks_done) struct rbd_disks disks = {0};
    msec deadline = clock_mono() + EVICT_TIMEOUT_MS;
    struct err err;
    if (rbd_disks_parse(definition, &disks, &err) < 0)
        return;
    for (size_t i = 0; i < disks.n; i++)
        if (evict(conn, vm, &disks.items[i], deadline, &err) < 0)
            log_warn("VM %s: cannot blocklist the old Ceph client of %s, so the VM's first write "
                     "may wait or fail: %s",
                     vm, disks.items[i].image, err.msg);
}

/* ---- blocklisting the copy that a failed migration leaves behind ---- */

static void read_disks(virDomainPtr dom, struct rbd_disks *ret)
{
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    struct err ignored;
    if (text != NULL)
        rbd_disks_parse(text, ret, &ignored);
}

/* Returns {ADDRESS: true} for each Ceph client of the image; empty if Ceph does not reply. */
static json_t *watchers_of(virDomainPtr dom, const struct rbd_disk *disk, msec deadline)
{
    const char *const status[] = {"rbd", "status", "--format=json", "--", disk->image, NULL};
    char output[OUTPUT_MAX];
    json_t *addresses = json_object();
    struct err ignored;
    if (run(virDomainGetConnect(dom), disk, status, deadline, output, &ignored) < 0)
        return addresses;
    _cleanup_json_ json_t *answer = parse_output(output, '{');
    JSON_EACH (watcher, json_object_get(answer, "watchers")) {
        const char *address = json_string_value(json_object_get(watcher, "address"));
        if (address != NULL)
            json_object_set_new(addresses, address, json_true());
    }
    return addresses;
}

json_t *rbd_list_clients(virDomainPtr dom)
{
    _cleanup_(rbd_disks_done) struct rbd_disks disks = {0};
    msec deadline = clock_mono() + LIST_TIMEOUT_MS;
    json_t *clients = json_object();
    read_disks(dom, &disks);
    for (size_t i = 0; i < disks.n; i++) {
        _cleanup_json_ json_t *addresses = watchers_of(dom, &disks.items[i], deadline);
        if (json_object_size(addresses) > 0)
            json_object_set(clients, disks.items[i].image, addresses);
    }
    return clients;
}

/* Returns true only if the client (IP:PORT/NONCE) is certainly on another host. */
static bool is_on_other_host(const char *client)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *address = NULL;
    const char *port = strrchr(client, ':');
    int brackets = client[0] == '[';
    if (port == NULL || strchr(port, '/') == NULL || port - client <= 2)
        return false;
    _cleanup_(freep) char *ip =
        xasprintf("%.*s", (int)(port - client) - 2 * brackets, client + brackets);
    if (getaddrinfo(ip, NULL, &hints, &address) != 0)
        return false;
    _cleanup_(closep) int fd = socket(address->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_foreign =
        fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) < 0 && errno == EADDRNOTAVAIL;
    freeaddrinfo(address);
    return is_foreign;
}

static void blocklist(virDomainPtr dom, const struct rbd_disk *disk, const char *client,
                      msec deadline)
{
    const char *const add[] = {"ceph", "osd", "blocklist", "add", client, BLOCKLIST_SECONDS, NULL};
    char output[OUTPUT_MAX];
    struct err err;
    if (run(virDomainGetConnect(dom), disk, add, deadline, output, &err) < 0)
        log_warn("VM %s: cannot blocklist Ceph client %s of a failed migration: %s",
                 virDomainGetName(dom), client, err.msg);
    else
        log_info("VM %s: blocklisted Ceph client %s, which a failed migration left on %s",
                 virDomainGetName(dom), client, disk->image);
}

void rbd_blocklist_new_clients(virDomainPtr dom, json_t *before, json_t *after)
{
    _cleanup_(rbd_disks_done) struct rbd_disks disks = {0};
    msec deadline = clock_mono() + EVICT_TIMEOUT_MS;
    read_disks(dom, &disks);
    for (const struct rbd_disk *disk = disks.items; disk < disks.items + disks.n; disk++) {
        const json_t *known = json_object_get(before, disk->image);
        if (known == NULL)
            continue;
        _cleanup_json_ json_t *later = json_incref(json_object_get(after, disk->image));
        if (later == NULL)
            later = watchers_of(dom, disk, deadline);
        JSON_EACH_MEMBER (client, unused, later)
            if (json_object_get(known, client) == NULL && is_on_other_host(client))
                blocklist(dom, disk, client, deadline);
    }
}

/* ---- skein doctor ---- */

static void examine_user(virConnectPtr conn, const char *vm, const struct rbd_disk *disk,
                         msec deadline, struct hv_findings *f)
{
    const char *const add[] = {"ceph", "osd", "blocklist", "add", UNUSED_ADDRESS, "1", NULL};
    char output[OUTPUT_MAX];
    struct err err;
    if (run(conn, disk, add, deadline, output, &err) == 0 || err.code == ERR_TIMEOUT)
        return;
    if (err.code == ERR_NOT_FOUND)
        finding_advise(f, "CEPH_BLOCKLIST", "install the package ceph-common",
                       "this host cannot blocklist a failed host's Ceph client, so a restart of a "
                       "VM such as %s waits 30 s longer",
                       vm);
    else if (strstr(err.msg, "EACCES") == NULL)
        finding_advise(
            f, "CEPH_BLOCKLIST",
            "check the monitors and the libvirt secret, or store the user's keyring in /etc/ceph",
            "this host cannot send commands to the Ceph cluster of VM %s: %s", vm, err.msg);
    else
        finding_advise(f, "CEPH_BLOCKLIST", NULL,
                       "Ceph user %s cannot blocklist clients, so VM %s cannot write to %s after "
                       "its host has failed: %s",
                       disk->user != NULL ? disk->user : "admin", vm, disk->image, err.msg);
}

void rbd_examine(virConnectPtr conn, struct hv_findings *ret)
{
    _cleanup_json_ json_t *examined = json_object();
    msec deadline = clock_mono() + EXAMINE_TIMEOUT_MS;
    LIBVIRT_EACH (virDomain, dom, virConnectListAllDomains, conn, VIR_CONNECT_LIST_DOMAINS_ACTIVE) {
        _cleanup_(rbd_disks_done) struct rbd_disks disks = {0};
        if (clock_mono() < deadline)
            read_disks(dom, &disks);
        for (size_t k = 0; k < disks.n; k++) {
            const struct rbd_disk *disk = &disks.items[k];
            _cleanup_(freep) char *user =
                xasprintf("%s@%s", or_empty(disk->user), or_empty(disk->monitors));
            if (json_object_get(examined, user) == NULL)
                examine_user(conn, virDomainGetName(dom), disk, deadline, ret);
            json_object_set_new(examined, user, json_true());
        }
    }
}
