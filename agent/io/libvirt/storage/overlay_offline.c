#include "agent/io/libvirt/storage/overlay_offline.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/base/command_run.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/image.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define COMMIT_TIMEOUT_MS 3600000
#define COMPARE_DIFFERS 1 /* the exit status of qemu-img compare */
/* An older time on the disk can be that of a restored backup, or of a clock that was reset. */
#define FROZEN_WITHIN_S 60

struct commit {
    struct commit *next;
    struct file_record record; /* sealed before the commit */
    char format[8];            /* of the disk */
    bool has_ended;
    struct err err;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards has_ended */
static struct commit *commits;

/* ---- the thread ---- */

/* Neither this process nor qemu-img can override permissions, so they own the file meanwhile. */
struct borrowed {
    int fd;
    struct stat before;
    bool is_taken;
};

static void give_back(struct borrowed *b)
{
    if (b->is_taken &&
        (fchmod(b->fd, b->before.st_mode) < 0 || fchown(b->fd, b->before.st_uid, (gid_t)-1) < 0))
        log_warn("cannot restore the owner and the mode of a merged disk: %m");
    closep(&b->fd);
}

static int borrow(const char *path, struct borrowed *b, struct err *err)
{
    if (files_is_locked(path))
        return err_set(err, ERR_CONFLICT, "a process has %s open", path);
    b->fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    b->is_taken =
        b->fd >= 0 && fstat(b->fd, &b->before) == 0 && fchown(b->fd, geteuid(), (gid_t)-1) == 0;
    if (!b->is_taken || fchmod(b->fd, b->before.st_mode | S_IWUSR) < 0)
        return err_set(err, ERR_IO, "cannot write to %s: %s", path, strerror(errno));
    return 0;
}

/* QEMU could write the headers, so qemu-img must open no file that they name. */
static int check_header(const char *path, const char *format, struct err *err)
{
    struct image image;
    if (!image_read(path, format, 0, &image) || !image.readable)
        return err_set(err, ERR_IO, "the header of %s cannot be read", path);
    if (image.data_file[0] != '\0')
        return err_set(err, ERR_UNSUPPORTED, "%s has an external data file", path);
    return 0;
}

static char *format_image(const struct commit *c, bool has_overlay)
{
    json_t *disk = json_pack("{s:s, s:{s:s, s:s}}", "driver", c->format, "file", "driver", "file",
                             "filename", c->record.copy);
    if (text_is(c->format, "qcow2"))
        json_object_set_new(disk, "backing", json_null());
    _cleanup_json_ json_t *chain = disk;
    if (has_overlay)
        chain = json_pack("{s:s, s:{s:s, s:s}, s:o}", "driver", "qcow2", "file", "driver", "file",
                          "filename", c->record.path, "backing", disk);
    _cleanup_(freep) char *text = json_dumps(chain, JSON_COMPACT);
    return xasprintf("json:%s", or_empty(text));
}

/* If the guest sees the same with and without the overlay, it does not matter which is newer. */
static int check_equal(const struct commit *c, struct err *err)
{
    _cleanup_(freep) char *chain = format_image(c, true), *disk = format_image(c, false);
    const char *const argv[] = {"qemu-img", "compare", "-q", chain, disk, NULL};
    char said[256] = "";
    int status;
    if (command_run(argv, NULL, COMMIT_TIMEOUT_MS, said, sizeof said, &status, err) < 0)
        return -(int)err->code;
    if (status == COMPARE_DIFFERS)
        return err_set(err, ERR_CONFLICT, OVERLAY_OFFLINE_UNDECIDED);
    return status == 0 ? 0 : err_set(err, ERR_IO, "cannot compare it with the disk: %s", said);
}

static int run_qemu_img(const struct commit *c, struct err *err)
{
    _cleanup_(give_back) struct borrowed overlay = {.fd = -1}, disk = {.fd = -1};
    _cleanup_(freep) char *chain = format_image(c, true);
    const char *const argv[] = {"qemu-img", "commit", "-q", "-d", chain, NULL};
    char said[256] = "";
    int status;
    if (borrow(c->record.path, &overlay, err) < 0 || borrow(c->record.copy, &disk, err) < 0)
        return -(int)err->code;
    if (check_header(c->record.path, "qcow2", err) < 0 ||
        check_header(c->record.copy, c->format, err) < 0)
        return -(int)err->code;
    if (c->record.is_merged && check_equal(c, err) < 0)
        return -(int)err->code;
    /* The record's seal has the modification time, which QEMU's flushes do not make durable. */
    if (fsync(overlay.fd) < 0)
        return err_set(err, ERR_IO, "cannot flush %s: %s", c->record.path, strerror(errno));
    if (command_run(argv, NULL, COMMIT_TIMEOUT_MS, said, sizeof said, &status, err) < 0)
        return -(int)err->code;
    if (status != 0)
        return err_set(err, ERR_IO, "cannot commit it: %s", said);
    if (fsync(disk.fd) < 0)
        return err_set(err, ERR_IO, "cannot flush %s: %s", c->record.copy, strerror(errno));
    return 0;
}

static void *run(void *arg)
{
    struct commit *c = arg;
    run_qemu_img(c, &c->err);
    pthread_mutex_lock(&lock);
    c->has_ended = true;
    pthread_mutex_unlock(&lock);
    return NULL;
}

/* ---- steps ---- */

static int begin(const struct file_record *record, const char *format, struct err *err)
{
    pthread_t thread;
    struct commit *c = xmalloc(sizeof *c);
    *c = (struct commit){.next = commits, .record = *record};
    snprintf(c->format, sizeof c->format, "%s", format);
    file_record_seal(&c->record);
    if (pthread_create(&thread, NULL, run, c) != 0) {
        free(c);
        return err_set(err, ERR_LIMIT, "cannot start a thread");
    }
    pthread_detach(thread);
    commits = c;
    return 1;
}

int overlay_offline_commit(struct file_record *record, const char *format, struct err *err)
{
    struct commit **at = &commits;
    while (*at != NULL && strcmp((*at)->record.path, record->path) != 0)
        at = &(*at)->next;
    if (*at == NULL)
        return begin(record, format, err);
    pthread_mutex_lock(&lock);
    bool has_ended = (*at)->has_ended;
    pthread_mutex_unlock(&lock);
    if (!has_ended)
        return 1;
    _cleanup_(freep) struct commit *c = *at;
    *at = c->next;
    if (c->err.code != ERR_OK) {
        *err = c->err;
        return -(int)err->code;
    }
    /* The VM has run on it since, or qemu-img has repaired its metadata after a crash. */
    if (file_record_state(&c->record, NULL) != FILE_INTACT)
        return begin(record, format, err);
    memcpy(record->version, c->record.version, sizeof record->version);
    return 0;
}

bool overlay_offline_is_current(const struct file_record *record)
{
    struct stat disk, overlay;
    if (stat(record->copy, &disk) < 0 || stat(record->path, &overlay) < 0)
        return false;
    if (disk.st_mtime < record->since / 1000 - FROZEN_WITHIN_S)
        return false;
    if (disk.st_mtime != overlay.st_mtime)
        return disk.st_mtime < overlay.st_mtime;
    return disk.st_mtim.tv_nsec <= overlay.st_mtim.tv_nsec;
}

/* ---- the definition ---- */

struct layer {
    const char *path, *format;
};

static void set_attribute(node_t n, const char *name, const char *value)
{
    REQUIRE(xmlSetProp((xmlNode *)n, (const xmlChar *)name, (const xmlChar *)value) != NULL);
}

static node_t add_child(node_t parent, const char *name, const char *attribute, const char *value)
{
    node_t child = xmlNewChild((xmlNode *)parent, NULL, (const xmlChar *)name, NULL);
    set_attribute(child, attribute, value);
    return child;
}

/* Gives the disk whose file is `old` this top layer, and the one below it unless that is NULL. */
static int replace_layers(virDomainPtr dom, const char *old, struct layer top,
                          const struct layer *below, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    _cleanup_(freep) char *text =
        virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE);
    if (text == NULL)
        return libvirt_error(err, "cannot read the VM's definition");
    if (xml_parse("the VM's definition", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc);
    bool is_found = false;
    foreach (disk, xml_child(root, "devices"), "disk") {
        node_t source = xml_child(disk, "source"), driver = xml_child(disk, "driver");
        if (driver == NULL || !xml_attr_is(source, "file", old))
            continue;
        is_found = true;
        set_attribute(source, "file", top.path);
        set_attribute(driver, "type", top.format);
        xmlNode *backing = (xmlNode *)xml_child(disk, "backingStore");
        xmlUnlinkNode(backing);
        xmlFreeNode(backing);
        if (below == NULL)
            continue;
        node_t added = add_child(disk, "backingStore", "type", "file");
        add_child(added, "format", "type", below->format);
        add_child(added, "source", "file", below->path);
    }
    if (!is_found)
        return err_set(err, ERR_CONFLICT, "the VM's definition does not name %s", old);
    _cleanup_(freep) char *changed = xml_dump(root);
    _cleanup_dom_ virDomainPtr defined = virDomainDefineXML(virDomainGetConnect(dom), changed);
    return defined != NULL ? 0 : libvirt_error(err, "cannot change the VM's definition");
}

int overlay_offline_redefine(virDomainPtr dom, const struct file_record *record, const char *format,
                             struct err *err)
{
    return replace_layers(dom, record->path, (struct layer){record->copy, format}, NULL, err);
}

static bool runs_without_overlay(virDomainPtr dom, const struct file_record *record)
{
    _cleanup_(disk_chains_done) struct disk_chains live = {0};
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL || disk_chains_parse(text, &live, &(struct err){0}) < 0)
        return false;
    for (size_t i = 0; i < live.n; i++)
        if (text_is(live.items[i].layers[0].path, record->copy))
            return true;
    return false;
}

int overlay_offline_restore(virDomainPtr dom, const struct file_record *record, const char *format,
                            struct err *err)
{
    const struct layer overlay = {record->path, "qcow2"}, disk = {record->copy, format};
    if (replace_layers(dom, disk.path, overlay, &disk, err) < 0)
        return -(int)err->code;
    /* Another tool has just started the VM, so the overlay would hide newer writes. */
    return runs_without_overlay(dom, record) ? replace_layers(dom, overlay.path, disk, NULL, err)
                                             : 0;
}
