/* definition/xml_metadata.c - what a definition says of the VM's owner and limits, and who runs it.
 */
#include <stdio.h>
#include <strings.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/network/reach.h"
#include "planner/core/model/manager.h"
#include "planner/core/model/way.h"
#include "proto/base/endpoint.h"
#include "proto/base/order.h"
#include "proto/base/quantity.h"
#include "proto/base/tidy.h"
#include "proto/base/units.h"
#include "proto/codec.h"
#include "proto/local_hold.h"

#define TAGS_MAX 64

/* Appends a metadata problem to d->warning, or "and more" if the buffer is full. */
static void warn(struct domain_xml *d, const char *element, const char *why)
{
    static const char more[] = "; and more";
    _cleanup_(freep) char *problem = xasprintf("metadata <%s>: %s", element, why);
    size_t used = strlen(d->warning), left = sizeof d->warning - used;
    if (strstr(d->warning, problem) != NULL || strstr(d->warning, more) != NULL)
        return;
    if (used == 0)
        snprintf(d->warning, left, "%s", problem);
    else if (2 + strlen(problem) + sizeof more <= left)
        snprintf(d->warning + used, left, "; %s", problem);
    else if (sizeof more <= left)
        memcpy(d->warning + used, more, sizeof more);
    replace_copy(&d->vm->metadata_warning, d->warning);
}

/* Without the white space around it, and fit for messages. NULL stays NULL. To be freed. */
static char *trimmed(const char *text)
{
    _cleanup_(freep) char *copy = text != NULL ? text_trim(xstrdup(text)) : NULL;
    return copy != NULL ? text_label(copy, CODEC_NAME_MAX) : NULL;
}

static void metadata_tag(struct domain_xml *d, node_t n)
{
    _xml_text_ raw_name = xml_attr(n, "name");
    _xml_text_ raw_value = xml_attr(n, "value");
    _cleanup_(freep) char *name = trimmed(raw_name), *value = trimmed(raw_value);
    if (name == NULL || name[0] == '\0' || value == NULL) {
        warn(d, "tag", "a tag needs the attributes name and value; it is ignored");
        return;
    }
    Skein__VmDetail *vm = d->vm;
    if (FIND_POINTER_BY_TEXT(vm->tags, vm->n_tags, key, name) != NULL) {
        warn(d, "tag", "two tags have the same name; the second is ignored");
        return;
    }
    if (vm->n_tags >= TAGS_MAX) {
        warn(d, "tag", "tags after the 64th are ignored");
        return;
    }
    struct err err;
    if (strcmp(name, WAY_TAG) == 0 && way_check_tag(name, value, &err) < 0)
        warn(d, "tag", err.msg);
    ARRAY_PUSH(vm->tags, vm->n_tags, codec_new_tag(name, value));
}

static void metadata_answers(struct domain_xml *d, const char *text)
{
    if (!endpoint_is_valid(text))
        warn(d, "answers", "not an address and port like 192.0.2.7:22");
    else if (d->n_answers == REACH_MAX)
        warn(d, "answers", "addresses after the 8th are ignored");
    else
        strings_add(&d->answers, &d->n_answers, text);
    if (d->n_answers > d->vm->n_answers)
        strings_add(&d->vm->answers, &d->vm->n_answers, text);
}

static bool yes_or_no(const char *text, protobuf_c_boolean *ret)
{
    bool yes = strcasecmp(text, "yes") == 0 || strcasecmp(text, "true") == 0;
    *ret = yes;
    return yes || strcasecmp(text, "no") == 0 || strcasecmp(text, "false") == 0;
}

static bool read_milliseconds(const char *text, uint64_t *ret)
{
    int64_t value = 0;
    int rc = quantity_parse_whole(text, UNIT_MILLISECONDS, 0, 3600000, &value, NULL);
    *ret = (uint64_t)value;
    return rc == 0;
}

/* The owner wanted the VM held, so a hold that cannot be understood does not end. */
static void hold_indefinitely(struct domain_xml *d, const char *element, const char *why)
{
    CODEC_SET(d->vm, hold_until_ms, (uint64_t)TIME_MAX / 1000 * 1000);
    warn(d, element, why);
}

static void metadata_hold(struct domain_xml *d, const char *text)
{
    msec at;
    if (quantity_parse_time(text, (struct time_rules){.date_means_end = true}, &at, NULL) < 0 ||
        at < 0) {
        hold_indefinitely(d, "hold_until",
                          "not a time like 2030-12-24T22:00:00Z; the VM is held until this is "
                          "corrected");
        return;
    }
    CODEC_SET(d->vm, hold_until_ms, MAX(d->vm->hold_until_ms, (uint64_t)MIN(at, TIME_MAX)));
}

static bool is_hold(const xmlChar *name)
{
    return strncasecmp((const char *)name, "hold", 4) == 0;
}

static void metadata_unknown(struct domain_xml *d, const char *name)
{
    const char *shown = codec_text_ok(name, 64) ? name : "?";
    if (is_hold((const xmlChar *)name))
        hold_indefinitely(d, shown,
                          "unknown element, did you mean <hold_until>? The VM is held until this "
                          "is corrected");
    else
        warn(d, shown, "unknown element; it is ignored");
}

static void metadata_element(struct domain_xml *d, node_t n)
{
    Skein__VmDetail *vm = d->vm;
    _xml_text_ content = xml_content(n);
    _cleanup_(freep) char *text = trimmed(or_empty(content));
    uint64_t value;
    if (xml_is(n, "tag")) {
        metadata_tag(d, n);
    } else if (xml_is(n, "answers")) {
        metadata_answers(d, text);
    } else if (xml_is(n, "owner")) {
        free(vm->owner);
        vm->owner = xml_clean(text);
        if (vm->owner == NULL)
            warn(d, "owner", "the name is empty");
    } else if (xml_is(n, "priority")) {
        vm->has_priority = xml_parse_number(text, 1000, &value);
        vm->priority = vm->has_priority ? (uint32_t)value : 0;
        if (!vm->has_priority)
            warn(d, "priority", "not a whole number from 0 to 1000; it is ignored");
    } else if (xml_is(n, "max_downtime_ms")) {
        vm->has_max_downtime_ms = read_milliseconds(text, &value);
        vm->max_downtime_ms =
            vm->has_max_downtime_ms ? (uint32_t)MIN(value, (uint64_t)MIGRATION_PAUSE_MAX_MS) : 0;
        if (!vm->has_max_downtime_ms)
            warn(d, "max_downtime_ms", "not a whole number of milliseconds; it is ignored");
    } else if (xml_is(n, "postcopy_allowed")) {
        vm->has_postcopy_allowed = yes_or_no(text, &vm->postcopy_allowed);
        if (!vm->has_postcopy_allowed)
            warn(d, "postcopy_allowed", "neither yes nor no; post-copy is not allowed");
    } else if (xml_is(n, "hold_until")) {
        metadata_hold(d, text);
    } else {
        metadata_unknown(d, (const char *)n->name);
    }
}

/* ---- slightly malformed metadata ---- */

/* Reads a hold from a misplaced attribute, because ignoring the hold could let the VM migrate. */
static void read_hold_attributes(struct domain_xml *d, node_t n)
{
    for (const xmlAttr *a = n->properties; a != NULL; a = a->next) {
        _xml_text_ value = xml_content((node_t)a);
        if (is_hold(a->name))
            metadata_hold(d, or_empty(value));
    }
}

static void read_misplaced_holds(struct domain_xml *d, node_t n)
{
    read_hold_attributes(d, n);
    if (is_hold(n->name))
        metadata_element(d, n);
    foreach (e, n, ANY_ELEMENT)
        read_misplaced_holds(d, e);
}

/* Returns true if a metadata element looks intended for Skein, even without the right namespace. */
static bool is_meant_for_skein(node_t n)
{
    if (n->ns != NULL && (text_is((const char *)n->ns->href, LOCAL_HOLD_URI) ||
                          text_is((const char *)n->ns->href, LOCAL_OVERLAYS_URI)))
        return false; /* xml_backup.c reads these */
    if (n->ns != NULL && text_is((const char *)n->ns->href, XML_AUTOSTART_URI))
        return false;
    if (n->ns != NULL)
        return strcasestr((const char *)n->ns->href, "skein.dev") != NULL ||
               strcasecmp((const char *)n->ns->href, "skein") == 0;
    return xml_is(n, "vm") || xml_is(n, "skein") || xml_is(n, "tag") || is_hold(n->name) ||
           starts_with((const char *)n->name, "skein:");
}

/* Returns what is wrong with the structure of the metadata element n, or NULL if nothing is. */
static const char *find_wrong_form(node_t n)
{
    if (n->ns == NULL || strcmp((const char *)n->ns->href, LIBVIRT_METADATA_URI) != 0)
        return "the namespace must be " LIBVIRT_METADATA_URI "; only a hold applies";
    bool has_text = false;
    for (node_t e = n->children; e != NULL; e = e->next)
        has_text |= e->type == XML_TEXT_NODE && !xmlIsBlankNode(e);
    if (has_text || n->properties != NULL)
        return "each setting must be an element within <vm>; only a hold applies elsewhere";
    return NULL;
}

static void read_skein_element(struct domain_xml *d, node_t n)
{
    const char *wrong = find_wrong_form(n), *name = (const char *)n->name;
    if (n->ns != NULL && strcmp((const char *)n->ns->href, LIBVIRT_METADATA_URI) == 0)
        foreach (e, n, ANY_ELEMENT)
            metadata_element(d, e);
    if (wrong != NULL)
        warn(d, codec_text_ok(name, 64) ? name : "?", wrong);
    read_misplaced_holds(d, n);
}

DEFINE_TEXT_ORDER(compare_tags, Skein__Tag *, ->key)

/* CloudStack names itself to the guest. */
static bool is_of_cloudstack(node_t root)
{
    foreach (entry, xml_child(xml_child(root, "sysinfo"), "system"), "entry") {
        _xml_text_ text = xml_content(entry);
        if (text_is(text, "CloudStack KVM Hypervisor"))
            return true;
    }
    return false;
}

void xml_read_metadata(struct domain_xml *d, node_t root)
{
    foreach (n, xml_child(root, "metadata"), ANY_ELEMENT) {
        const char *manager = n->ns != NULL ? manager_of_space((const char *)n->ns->href) : NULL;
        if (manager != NULL && d->vm->manager == NULL)
            d->vm->manager = xstrdup(manager);
        if (is_meant_for_skein(n))
            read_skein_element(d, n);
    }
    d->of_cloudstack = is_of_cloudstack(root);
    ARRAY_SORT(d->vm->tags, d->vm->n_tags, compare_tags);
}
