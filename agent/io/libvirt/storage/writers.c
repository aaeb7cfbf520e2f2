#include "agent/io/libvirt/storage/writers.h"

#include <ctype.h>
#include <errno.h>
#include <signal.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/mounts.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

struct named_disk {
    const struct writers_host *host;
    const char *offset; /* of its slice of the storage */
    struct disk_keys *keys;
};

/* Returns NULL if the file is missing or invalid. */
static xmlDoc *read_state_file(const char *path, const char *root)
{
    struct err ignored;
    xmlDoc *doc = NULL;
    _cleanup_(freep) char *text = NULL;
    if (file_read(path, LIBVIRT_XML_MAX, &text, NULL, &ignored) == 0)
        xml_parse(path, text, root, &doc, &ignored);
    return doc;
}

static void add_key(const struct named_disk *d, enum disk_scope scope, const char *storage,
                    const char *name)
{
    _cleanup_(freep) char *text = xasprintf("%s\n%s\n%s", storage, name, d->offset);
    disk_keys_add(d->keys, disk_key_make(scope, text));
}

/* ---- files and devices ---- */

/* Removes the empty and "." components, which templates often produce. */
static void tidy_path(char *path)
{
    char *to = path;
    for (const char *from = path; *from != '\0'; from++) {
        if (starts_with(from, "/./"))
            from++;
        else if (!starts_with(from, "//"))
            *to++ = *from;
    }
    *to = '\0';
}

static void add_path(const struct named_disk *d, const char *path)
{
    struct device device;
    struct probe_mount mount;
    char identity[sizeof mount];
    if (path == NULL || path[0] != '/' || mounts_is_on_hung_fuse(d->host->mounts, path))
        return;
    _cleanup_(freep) char *real = probe_follow(d->host->mounts, path);
    tidy_path(real);
    if (probe_mount_of(d->host->mounts, real, &mount) && mount.shared) {
        probe_mount_identity(&mount, identity, sizeof identity);
        add_key(d, DISK_SCOPE_SITE, identity, real);
        if (probe_mount_identity_by_address(&mount, identity, sizeof identity))
            add_key(d, DISK_SCOPE_SITE, identity, real);
        return;
    }
    bool is_device = starts_with(real, "/dev/") && device_find("/sys", real, &device);
    if (is_device && device.shared && device.id[0] != '\0')
        add_key(d, DISK_SCOPE_WORLD, "device", device.id);
}

/* ---- network disks ---- */

static bool is_loopback(const char *server)
{
    return starts_with(server, "localhost") || starts_with(server, "127.") ||
           strcmp(server, "::1") == 0;
}

/* One host often runs an NBD server for each disk. For other protocols, the name identifies the
 * disk, and several ports can lead to it, such as 3300 and 6789 of a Ceph monitor. */
static uint32_t read_distinguishing_port(const char *protocol, node_t server)
{
    const uint32_t nbd_default = 10809;
    if (strcmp(protocol, "nbd") != 0)
        return 0;
    uint32_t port = xml_attr_number(server, "port");
    return port != 0 ? port : nbd_default;
}

/* source is the <source> of a disk or of a pool. */
static void add_servers(const struct named_disk *d, const char *protocol, const char *name,
                        node_t source)
{
    foreach (server, source, "host") {
        _xml_text_ address = xml_attr(server, "name");
        for (char *c = address; c != NULL && *c != '\0'; c++)
            *c = (char)tolower((unsigned char)*c);
        if (address == NULL || is_loopback(address))
            continue;
        _cleanup_(freep) char *storage =
            xasprintf("%s %s %u", protocol, address, read_distinguishing_port(protocol, server));
        add_key(d, DISK_SCOPE_WORLD, storage, name);
    }
}

static void add_network_disk(const struct named_disk *d, node_t source)
{
    _xml_text_ protocol = xml_attr(source, "protocol");
    _xml_text_ name = xml_attr(source, "name");
    _xml_text_ config = xml_attr(xml_child(source, "config"), "file");
    if (text_is(protocol, "rbd") && xml_child(source, "host") == NULL)
        add_key(d, DISK_SCOPE_SITE, config != NULL ? config : "/etc/ceph/ceph.conf",
                or_empty(name));
    else
        add_servers(d, or_empty(protocol), or_empty(name), source);
}

/* ---- volumes ---- */

/* libvirt names the volumes of an iSCSI pool "unit:0:0:LUN". */
static void add_iscsi_volume(const struct named_disk *d, node_t pool_source, const char *volume)
{
    _xml_text_ target = xml_attr(xml_child(pool_source, "device"), "path");
    const char *lun = strrchr(volume, ':');
    if (target == NULL || lun == NULL)
        return;
    _cleanup_(freep) char *name = xasprintf("%s/%s", target, lun + 1);
    add_servers(d, "iscsi", name, pool_source);
}

static void add_volume(const struct named_disk *d, node_t source)
{
    _xml_text_ pool_name = xml_attr(source, "pool");
    _xml_text_ volume = xml_attr(source, "volume");
    if (pool_name == NULL || volume == NULL || strchr(pool_name, '/') != NULL)
        return;
    _cleanup_(freep) char *file = xasprintf("%s/storage/%s.xml", d->host->run_directory, pool_name);
    _cleanup_(xmlFreeDocp) xmlDoc *doc = read_state_file(file, "poolstate");
    node_t pool = xml_child(xmlDocGetRootElement(doc), "pool");
    node_t pool_source = xml_child(pool, "source");
    _xml_text_ directory = xml_content(xml_child(xml_child(pool, "target"), "path"));
    if (xml_attr_is(pool, "type", "iscsi") || xml_attr_is(pool, "type", "iscsi-direct")) {
        add_iscsi_volume(d, pool_source, volume);
    } else if (xml_attr_is(pool, "type", "rbd")) {
        _xml_text_ ceph_pool = xml_content(xml_child(pool_source, "name"));
        _cleanup_(freep) char *image = xasprintf("%s/%s", or_empty(ceph_pool), volume);
        add_servers(d, "rbd", image, pool_source);
    } else if (directory != NULL) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, volume);
        add_path(d, path);
    }
}

/* ---- a VM's disks ---- */

static bool needs_single_writer(node_t disk)
{
    /* The writes to a transient disk go to an overlay. */
    bool is_written = xml_child(disk, "readonly") == NULL && xml_child(disk, "transient") == NULL;
    /* Guest clusters use SCSI reservations to take turns. */
    bool is_coordinated = xml_child(disk, "shareable") != NULL ||
                          xml_child(xml_child(disk, "source"), "reservations") != NULL;
    return is_written && !is_coordinated;
}

static void add_disk(const struct writers_host *host, node_t disk, struct disk_keys *keys)
{
    if (!needs_single_writer(disk))
        return;
    node_t source = xml_child(disk, "source");
    _xml_text_ offset = xml_attr(xml_child(xml_child(source, "slices"), "slice"), "offset");
    const struct named_disk d = {host, offset != NULL ? offset : "0", keys};
    enum disk_kind kind = xml_disk_kind(disk);
    if (kind == DISK_NETWORK) {
        add_network_disk(&d, source);
    } else if (kind == DISK_VOLUME) {
        add_volume(&d, source);
    } else if (kind != DISK_OTHER) {
        _xml_text_ path = xml_attr(source, kind == DISK_FILE ? "file" : "dev");
        add_path(&d, path);
    }
}

static void add_domain(const struct writers_host *host, node_t domain, struct disk_keys *keys)
{
    foreach (disk, xml_child(domain, "devices"), "disk")
        add_disk(host, disk, keys);
}

void writers_describe(const struct writers_host *host, const char *xml, Skein__VmDetail *vm)
{
    struct err ignored;
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (vm->n_disks == 0 || xml_parse("domain", xml, "domain", &doc, &ignored) < 0)
        return;
    foreach (disk, xml_child(xmlDocGetRootElement(doc), "devices"), "disk") {
        _xml_text_ target = xml_attr(xml_child(disk, "target"), "dev");
        Skein__DiskImage *image =
            FIND_POINTER_BY_TEXT(vm->disks, vm->n_disks, target, or_empty(target));
        if (image == NULL)
            continue;
        struct disk_keys keys = {image->keys, image->n_keys};
        add_disk(host, disk, &keys);
        image->keys = keys.items;
        image->n_keys = keys.n;
    }
}

/* ---- the other VMs on this host ---- */

/* A status file outlives its QEMU while libvirtd is down. */
static bool is_alive(node_t status)
{
    pid_t pid = (pid_t)xml_attr_number(status, "pid");
    return pid > 0 && (kill(pid, 0) == 0 || errno == EPERM);
}

static int check_running_vm(const struct writers_host *host, const char *status_file,
                            const char *own_uuid, const struct disk_keys *own, struct err *err)
{
    _cleanup_(disk_keys_done) struct disk_keys keys = {0};
    _cleanup_(xmlFreeDocp) xmlDoc *doc = read_state_file(status_file, "domstatus");
    node_t status = xmlDocGetRootElement(doc);
    node_t domain = xml_child(status, "domain");
    _xml_text_ uuid = xml_content(xml_child(domain, "uuid"));
    _xml_text_ name = xml_content(xml_child(domain, "name"));
    if (!is_alive(status) || texts_equal(uuid, own_uuid))
        return 0;
    add_domain(host, domain, &keys);
    for (size_t i = 0; i < keys.n; i++)
        if (disk_keys_contain(own->items, own->n, keys.items[i]))
            return err_set(err, ERR_EXISTS,
                           "VM %s writes to the same disk, and is running on this host",
                           or_empty(name));
    return 0;
}

int writers_check_start_on(const struct writers_host *host, const char *xml, struct disk_keys *keys,
                           struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", xml, "domain", &doc, err) < 0)
        return -(int)err->code;
    add_domain(host, xmlDocGetRootElement(doc), keys);
    if (keys->n == 0)
        return 0;
    _xml_text_ uuid = xml_content(xml_child(xmlDocGetRootElement(doc), "uuid"));
    _cleanup_(freep) char *running = xasprintf("%s/qemu", host->run_directory);
    FOR_EACH_DIR_ENTRY (entry, directory, running) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", running, entry->d_name);
        if (ends_with(path, ".xml") && check_running_vm(host, path, uuid, keys, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int writers_check_start(const char *xml, struct disk_keys *keys, struct err *err)
{
    _cleanup_(freep) char *mounts = probe_mounts();
    const struct writers_host host = {or_empty(mounts), WRITERS_RUN_DIRECTORY};
    return writers_check_start_on(&host, xml, keys, err);
}
