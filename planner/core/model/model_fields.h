/* model_fields.h - the fields of a host, a VM and a rule in a snapshot. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_MODEL_FIELDS_H
#define SKEIN_PLANNER_CORE_MODEL_MODEL_FIELDS_H

#include "planner/core/model/fields.h"

/* Each describes the struct of the same name. */
extern const struct field_shape model_host_shape, model_alert_shape, model_hugepages_shape,
    model_network_shape, model_numa_shape, model_storage_shape;
extern const struct field_shape model_vm_shape, model_device_shape, model_file_shape;

/* An element with what is needed only until names are resolved. */
struct piece_text {
    size_t at, len; /* canonical bytes, in parser.canon */
};

struct raw_host {
    struct model_host host;
    int index; /* in the document */
    struct piece_text text;
};

struct raw_vm {
    struct model_vm vm;
    int index;
    struct piece_text text;
};

struct raw_rule {
    struct model_rule rule;
    struct model_strings vm_names, host_names;
    struct model_tags select, select_hosts; /* .items is NULL if the rule has no such selector */
    bool has_select, has_select_hosts;      /* also if there is only a list of missing tags */
    struct model_strings without_tags, hosts_without_tags;
    struct model_tags apart_from;
    const char *each; /* "owner", "tag:KEY" or NULL */
    int index;
    struct piece_text text;
};

/* w.index is the element's number. Names are not resolved yet; text is the caller's to fill. */
int model_read_rule(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                    struct raw_rule *ret);

#endif
