/* tag_key.h - the syntax of a signed tag, and the name of the cluster setting that stores it:
 * "tag.host.NAME/KEY" or "tag.vm.UUID/KEY". The command line and the voters share it. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_TAG_KEY_H
#define SKEIN_PLANNER_CORE_MODEL_TAG_KEY_H

#include <stdbool.h>

#include "proto/base/err.h"

#define TAG_KEY_MAX 63    /* bytes */
#define TAG_VALUE_MAX 255 /* bytes, as for a tag in a VM's metadata */

/* The VM tag that names the only policy that may shut the VM down and start it. */
#define TAG_POWER_POLICY "power_policy"

/* Host tags that replace the keys of the same name in agent.conf. */
#define TAG_FAILURE_DOMAIN "failure_domain"
#define TAG_SENSOR_CPU "sensors.cpu"
#define TAG_SENSOR_INLET "sensors.inlet"
#define TAG_SENSOR_OUTLET "sensors.outlet"
#define TAG_SENSOR_WATTS "sensors.watts"
#define TAG_NO_SENSOR "none" /* a value of these four tags */
/* The host tag that lists the sensors, fans and power supplies that do not count. */
#define TAG_SENSORS_IGNORE "sensors.ignore"

enum tag_kind { TAG_HOST, TAG_VM };

struct tag_key {
    enum tag_kind kind;
    char id[256];    /* the host's name, or the VM's UUID */
    const char *key; /* borrowed from the setting's name */
};

const char *tag_kind_name(enum tag_kind kind);                          /* "host" or "vm" */
char *tag_setting(enum tag_kind kind, const char *id, const char *key); /* to be freed */
bool tag_setting_parse(const char *setting, struct tag_key *ret);

/* ERR_INVALID says what is wrong with the key or the value. */
int tag_check(const char *key, const char *value, struct err *err);

#endif
