#include "agent/io/definition/xml_backup.h"

#include "agent/io/definition/xml_disk.h"
#include "agent/io/definition/xml_priv.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/local_hold.h"

#define REASON_MAX 60 /* maximum bytes of a hold's reason that a blocker shows */

static node_t find_metadata(node_t root, const char *uri)
{
    foreach (n, xml_child(root, "metadata"), ANY_ELEMENT)
        if (n->ns != NULL && text_is((const char *)n->ns->href, uri))
            return n;
    return NULL;
}

static bool read_until(node_t element, msec *ret)
{
    _xml_text_ text = xml_attr(element, "until");
    return text != NULL &&
           quantity_parse_time(text, (struct time_rules){.date_means_end = true}, ret, NULL) == 0;
}

/* Reads the local hold. If its expiry time cannot be parsed, it lasts until it is released. */
static void read_hold(node_t root, msec now, struct backup_xml *ret)
{
    node_t hold = find_metadata(root, LOCAL_HOLD_URI);
    if (hold == NULL)
        return;
    if (!read_until(hold, &ret->hold_until))
        ret->hold_until = TIME_MAX;
    ret->is_held = ret->hold_until > now;
    _xml_text_ reason = xml_attr(hold, "reason");
    if (reason == NULL || reason[0] == '\0')
        return;
    ret->hold_reason = text_label(reason, REASON_MAX);
    for (char *c = ret->hold_reason; (c = strchr(c, ';')) != NULL;)
        *c = ','; /* in a blocker's text, a semicolon starts the remedy */
}

static uint64_t last_ignored_index(node_t root, msec now)
{
    msec until;
    node_t ignore = find_metadata(root, LOCAL_OVERLAYS_URI);
    if (!read_until(ignore, &until) || until <= now)
        return 0;
    return xml_attr_number(ignore, "last_index");
}

/* Returns libvirt's index of the image in `layer`, which is a <disk> or a <backingStore>.
 * The indexes start at 1, and 0 means that there is none. */
static uint64_t index_of(node_t layer)
{
    if (xml_is(layer, "disk"))
        return xml_attr_number(xml_child(layer, "source"), "index");
    return xml_attr_number(layer, "index");
}

static bool has_added_overlay(node_t disk, uint64_t last_ignored, backup_xml_filter is_exempt)
{
    /* Skip read-only disks, and transient disks, to which libvirt itself adds an overlay. */
    if (xml_child(disk, "readonly") != NULL || xml_child(disk, "transient") != NULL)
        return false;
    for (node_t layer = disk, below; (below = xml_child(layer, "backingStore")) != NULL;
         layer = below) {
        uint64_t index = index_of(layer), backing_index = index_of(below);
        _xml_text_ path = xml_attr(xml_child(layer, "source"), "file");
        if (is_exempt != NULL && is_exempt(path))
            continue;
        if (backing_index != 0 && index >= backing_index && index > last_ignored)
            return true;
    }
    return false;
}

/* Returns the name of the image to which the disk writes, or NULL. */
static char *read_source(node_t disk)
{
    static const char *const attributes[] = {"file", "dev", "volume", "name"};
    for (size_t i = 0; i < ARRAY_SIZE(attributes); i++) {
        _xml_text_ name = xml_attr(xml_child(disk, "source"), attributes[i]);
        if (name != NULL)
            return xstrdup(name);
    }
    return NULL;
}

static bool is_recorded(node_t record, node_t disk)
{
    _cleanup_(freep) char *source = read_source(disk);
    foreach (overlay, record, "overlay") {
        _xml_text_ recorded = xml_attr(overlay, "source");
        if (source != NULL && text_is(recorded, source))
            return true;
    }
    return false;
}

/* libvirt ends a chain with an empty element. A shut-off VM's definition may omit the chain. */
static bool is_known_to_have_no_backing_file(node_t disk)
{
    node_t backing = xml_child(disk, "backingStore");
    return backing != NULL && xml_child(backing, "source") == NULL;
}

static bool is_backed_up(node_t root, node_t disk, msec now, backup_xml_filter is_exempt)
{
    if (has_added_overlay(disk, last_ignored_index(root, now), is_exempt))
        return true;
    /* After virsh blockpull, the overlay keeps its name, but has become the whole disk. */
    return is_recorded(find_metadata(root, LOCAL_OVERLAYS_URI), disk) &&
           !is_known_to_have_no_backing_file(disk);
}

int backup_xml_parse_hold_and_overlays(const char *text, msec now, backup_xml_filter is_exempt,
                                       struct backup_xml *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc);
    *ret = (struct backup_xml){0};
    read_hold(root, now, ret);
    foreach (disk, xml_child(root, "devices"), "disk")
        if (ret->overlaid_disk == NULL && is_backed_up(root, disk, now, is_exempt))
            ret->overlaid_disk = xml_clean_attr(xml_child(disk, "target"), "dev");
    return 0;
}

void backup_xml_done(struct backup_xml *b)
{
    free(b->overlaid_disk);
    free(b->hold_reason);
    *b = (struct backup_xml){0};
}

bool backup_xml_update_record(const char *live, const char *persistent, msec now,
                              backup_xml_filter is_exempt, char **ret)
{
    _cleanup_(xmlFreeDocp) xmlDoc *live_doc = NULL, *persistent_doc = NULL;
    _cleanup_(buf_done) struct buf overlays = {0};
    struct err ignored; /* an unparsable definition already blocks the migration */
    if (xml_parse("domain", live, "domain", &live_doc, &ignored) < 0 ||
        xml_parse("domain", persistent, "domain", &persistent_doc, &ignored) < 0)
        return false;
    node_t root = xmlDocGetRootElement(live_doc);
    node_t record = find_metadata(xmlDocGetRootElement(persistent_doc), LOCAL_OVERLAYS_URI);
    bool is_complete = true;
    foreach (disk, xml_child(root, "devices"), "disk") {
        _cleanup_(freep) char *source = read_source(disk);
        if (source == NULL || !is_backed_up(root, disk, now, is_exempt))
            continue;
        _cleanup_(freep) char *escaped = disk_xml_escape(source);
        buf_addf(&overlays, "<overlay source='%s'/>", escaped);
        is_complete = is_complete && is_recorded(record, disk);
    }
    *ret = NULL;
    if (overlays.len == 0)
        return record != NULL;
    if (is_complete)
        return false;
    *ret = xasprintf("<backup>%s</backup>", overlays.data);
    return true;
}
