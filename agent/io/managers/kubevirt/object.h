/* object.h - how the objects of Kubernetes are read. Pure. They are outside input: what is absent
 * or of another type than expected reads as NULL, "" or unknown. */
#ifndef SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_OBJECT_H
#define SKEIN_AGENT_IO_MANAGERS_KUBEVIRT_OBJECT_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/units.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

#define KUBE_HOSTNAME "kubernetes.io/hostname" /* the label by which a node is selected */

const char *kube_label(const json_t *object, const char *key); /* NULL: it has none */
json_t *kube_condition(const json_t *object, const char *type);

/* May this stand in a URL's path as it is, as all names of objects and UIDs can? */
bool kube_is_name(const char *text);

/* "1.5Gi", "100m", "12e6", in thousandths, rounded up and saturated. QUANTITY_UNKNOWN: it is no
 * quantity, or negative. */
milli kube_quantity_parse(const char *text);
milli kube_quantity(const json_t *value); /* a string or a number */

#endif
