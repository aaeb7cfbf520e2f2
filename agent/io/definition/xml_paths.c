/* definition/xml_paths.c - the paths that a definition names, and that the other host opens as they
 * are written: files that must be the same there, and places that must only be there. */
#include <ctype.h>

#include "agent/io/definition/needs.h"
#include "agent/io/definition/xml_priv.h"
#include "proto/base/path.h"
#include "proto/base/texts.h"

static void add_file(struct vm_needs *n, const char *kind, const char *of, char *path,
                     const char *below)
{
    if (path == NULL || strchr(path, '/') == NULL || n->n_files >= XML_ITEMS_MAX) {
        free(path);
        return;
    }
    ARRAY_PUSH(n->files, n->n_files,
               (struct need_file){xstrdup(kind), xstrdup(of), path_simplify(path),
                                  path_simplify(copy_or_null(below))});
}

/* Every host has it, or libvirt makes it for each life of a VM (".../domain-7-web1/"). */
static bool is_everywhere(const char *path)
{
    static const char *const usual[] = {"/dev/null",
                                        "/dev/random",
                                        "/dev/urandom",
                                        "/run",
                                        "/tmp",
                                        "/var/lib/libvirt/qemu",
                                        "/var/lib/libvirt/qemu/nvram",
                                        "/var/log/libvirt/qemu"};
    const char *own = strstr(path, "/domain-");
    return texts_contain_n(usual, ARRAY_SIZE(usual), path) ||
           (own != NULL && isdigit((unsigned char)own[strlen("/domain-")])) ||
           starts_with(path, "/run/libvirt/") || starts_with(path, "/var/run/libvirt/");
}

/* A folder, a socket, a device or a program. Takes path. */
static void add_place(struct vm_needs *n, const char *of, char *path)
{
    if (path != NULL && path[0] == '/' && !is_everywhere(path))
        add_file(n, NEED_PLACE, of, path, NULL);
    else
        free(path);
}

/* What is made at the other host needs the folder that it is made in. Takes path. */
static void add_folder_of(struct vm_needs *n, const char *of, char *path)
{
    char *slash = path != NULL ? strrchr(path, '/') : NULL;
    if (slash != NULL)
        *slash = '\0';
    add_place(n, of, path);
}

/* ---- disks ---- */

/* A file's path, or "POOL/VOLUME"; NULL: it is neither. */
static char *file_of(node_t source)
{
    _cleanup_(freep) char *pool = xml_clean_attr(source, "pool");
    _cleanup_(freep) char *volume = xml_clean_attr(source, "volume");
    return pool != NULL && volume != NULL ? xasprintf("%s/%s", pool, volume)
                                          : xml_clean_attr(source, "file");
}

/* A medium (a file, or the host's own drive) may be wanting where the definition allows it. The
 * layers below a disk may not, nor a disk that is only read, and therefore never copied. */
static void read_files(struct vm_needs *n, const char *target, node_t disk)
{
    node_t source = xml_child(disk, "source");
    bool drive = xml_attr_is(disk, "device", "cdrom") || xml_attr_is(disk, "device", "floppy");
    bool optional = xml_attr_is(source, "startupPolicy", "optional") ||
                    xml_attr_is(source, "startupPolicy", "requisite");
    _cleanup_(freep) char *path = file_of(source);
    if (!drive && xml_child(disk, "readonly") != NULL)
        add_file(n, "file/disk", target, file_of(source), NULL);
    if (drive && !optional) {
        add_file(n, "file/cd", target, file_of(source), NULL);
        add_file(n, "file/cd", target, xml_clean_attr(source, "dev"), NULL);
    }
    for (node_t layer = xml_child(disk, "backingStore"); layer != NULL && !drive && path != NULL;
         layer = xml_child(layer, "backingStore"))
        add_file(n, "file/backing", target, xml_clean_attr(xml_child(layer, "source"), "file"),
                 path);
}

/* How a disk on the network is reached, and who answers its reservations. */
static void read_ways(struct vm_needs *n, const char *target, node_t source)
{
    node_t reservations = xml_child(source, "reservations");
    add_place(n, target, xml_clean_attr(xml_child(source, "config"), "file"));
    foreach (host, source, "host")
        add_place(n, target, xml_clean_attr(host, "socket"));
    if (xml_attr_is(reservations, "managed", "no"))
        add_place(n, target, xml_clean_attr(xml_child(reservations, "source"), "path"));
}

/* ---- other devices ---- */

/* A character device writes to a file, listens at a socket, or opens what must be there. */
static void read_port(struct vm_needs *n, const char *of, node_t port)
{
    node_t source = xml_child(port, "source");
    bool socket = xml_attr_is(port, "type", "unix") || xml_attr_is(port, "type", "vhostuser");
    bool listens = xml_attr_is(source, "mode", "bind") || xml_attr_is(source, "mode", "server");
    bool waits = xml_attr_is(xml_child(source, "reconnect"), "enabled", "yes");
    _cleanup_(freep) char *path = xml_clean_attr(source, "path");
    add_folder_of(n, of, xml_clean_attr(xml_child(port, "log"), "file"));
    bool fifo = xml_attr_is(port, "type", "pipe");
    if (fifo && path != NULL) /* QEMU makes none: it opens a pair, or else one */
        add_place(n, of, xasprintf("%s.in", path));
    if (xml_attr_is(port, "type", "file") || (socket && listens))
        add_folder_of(n, of, TAKE_PTR(path));
    else if (fifo || xml_attr_is(port, "type", "dev") || (socket && !waits))
        add_place(n, of, TAKE_PTR(path));
}

static void read_nic(struct vm_needs *n, node_t nic)
{
    node_t target = xml_child(nic, "target");
    _cleanup_(freep) char *tap = xml_clean_attr(target, "dev");
    read_port(n, "interface", nic);
    add_file(n, "file", "rom", xml_clean_attr(xml_child(nic, "rom"), "file"), NULL);
    add_place(n, "interface", xml_clean_attr(xml_child(nic, "script"), "path"));
    if (tap != NULL && xml_attr_is(target, "managed", "no")) /* somebody else makes it */
        add_place(n, "interface", xasprintf("/sys/class/net/%s", tap));
}

static void read_devices(struct vm_needs *n, node_t devices)
{
    static const char *const ports[] = {"serial",  "parallel", "console",
                                        "channel", "redirdev", "smartcard"};
    for (size_t i = 0; i < ARRAY_SIZE(ports); i++)
        foreach (port, devices, ports[i])
            if (!xml_attr_is(xml_child(port, "target"), "type", "serial")) /* said twice */
                read_port(n, ports[i], port);
    foreach (nic, devices, "interface")
        read_nic(n, nic);
    foreach (rng, devices, "rng") {
        node_t backend = xml_child(rng, "backend");
        read_port(n, "rng", backend);
        if (xml_attr_is(backend, "model", "random"))
            add_place(n, "rng", xml_clean_content(backend));
    }
    foreach (tpm, devices, "tpm")
        if (xml_attr_is(xml_child(tpm, "backend"), "type", "external"))
            add_place(n, "tpm",
                      xml_clean_attr(xml_child(xml_child(tpm, "backend"), "source"), "path"));
    foreach (memory, devices, "memory")
        add_place(n, "memory", xml_clean_content(xml_child(xml_child(memory, "source"), "path")));
    foreach (screen, devices, "graphics") {
        add_folder_of(n, "graphics", xml_clean_attr(xml_child(screen, "listen"), "socket"));
        add_place(n, "graphics", xml_clean_attr(xml_child(screen, "gl"), "rendernode"));
    }
    add_place(n, "emulator", xml_clean_content(xml_child(devices, "emulator")));
}

/* ---- what QEMU reads when it starts: also when it starts to take a VM in ---- */

/* The variables come with the VM, but into a file that libvirt there makes from a template first.
 * It finds one by itself only for the firmware of packages (qemuPrepareNVRAM). */
static void read_variables(struct vm_needs *n, node_t os)
{
    node_t nvram = xml_child(os, "nvram"), source = xml_child(nvram, "source");
    _cleanup_(freep) char *loader = xml_clean_content(xml_child(os, "loader"));
    char *template = xml_clean_attr(nvram, "template");
    char *path = source != NULL ? xml_clean_attr(source, "file") : xml_clean_content(nvram);
    if (template != NULL || loader == NULL || starts_with(loader, "/usr/share/"))
        add_folder_of(n, "nvram", path);
    else
        add_place(n, "nvram", path);
    add_file(n, "file/firmware", "nvram", template, NULL);
    add_file(n, "file/firmware", "nvram", xml_clean_attr(xml_child(os, "varstore"), "template"),
             NULL);
}

static void read_start(struct vm_needs *n, node_t root)
{
    static const char *const files[] = {"loader", "kernel", "initrd", "dtb", "shim"};
    node_t os = xml_child(root, "os");
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        add_file(n, i == 0 ? "file/firmware" : "file", files[i],
                 xml_clean_content(xml_child(os, files[i])), NULL);
    read_variables(n, os);
    foreach (table, xml_child(os, "acpi"), "table")
        add_file(n, "file", "acpi", xml_clean_content(table), NULL);
    foreach (info, root, "sysinfo")
        foreach (entry, info, "entry")
            add_file(n, "file", "fwcfg", xml_clean_attr(entry, "file"), NULL);
}

/* "name=opt/com.coreos/config,file=/srv/web.ign", as Terraform hands Ignition over. */
static void read_option(struct vm_needs *n, char *value)
{
    for (const char *part; (part = strsep(&value, ",")) != NULL;) {
        const char *path = strchr(part, '/');
        if (starts_with(part, "file=/") || starts_with(part, "romfile=/"))
            add_file(n, "file", "option", xstrdup(path), NULL);
        else if (starts_with(part, "evdev=/") || starts_with(part, "script=/"))
            add_place(n, "option", xstrdup(path));
        else if (starts_with(part, "path=/") || starts_with(part, "logfile=/") ||
                 starts_with(part, "unix:/"))
            add_folder_of(n, "option", xstrdup(path));
    }
}

static void read_options(struct vm_needs *n, node_t commandline)
{
    static const char *const of_files[] = {"-bios", "-dtb",        "-initrd", "-kernel",
                                           "-hda",  "-option-rom", "-pflash", "-readconfig"};
    bool is_file = false;
    foreach (arg, commandline, "arg") {
        _cleanup_(freep) char *value = xml_clean_attr(arg, "value");
        if (is_file && value != NULL && value[0] == '/')
            add_file(n, "file", "option", xstrdup(value), NULL);
        is_file = value != NULL && texts_contain_n(of_files, ARRAY_SIZE(of_files), value);
        read_option(n, value);
    }
}

void xml_read_paths(struct vm_needs *n, node_t root)
{
    node_t devices = xml_child(root, "devices");
    read_start(n, root);
    read_options(n, xml_child(root, "commandline"));
    foreach (disk, devices, "disk") {
        _cleanup_(freep) char *target = xml_clean_attr(xml_child(disk, "target"), "dev");
        read_files(n, target != NULL ? target : "", disk);
        read_ways(n, target != NULL ? target : "", xml_child(disk, "source"));
    }
    read_devices(n, devices);
}
