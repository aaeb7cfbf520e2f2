/* keys.h - the table of configuration keys, for the files of this directory. */
#ifndef SKEIN_AGENT_IO_CONFIG_KEYS_H
#define SKEIN_AGENT_IO_CONFIG_KEYS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/quantity.h"

enum key_type { KEY_STRING, KEY_INT, KEY_NUMBER, KEY_STRINGS };

/* group ("" is the top level), name, type, field, needed, default, least and most for numbers */
struct key {
    const char *group, *name;
    enum key_type type;
    size_t offset, count_offset;
    bool needed;
    const char *text;        /* default of strings */
    double number, min, max; /* default and bounds of numbers */
};

/* name is "group.name", or a key of the top level. NULL if there is no such key. */
const struct key *config_key(const char *name);
/* The unit that the name of a key ends with. Returns false for a plain number. */
bool config_key_unit(const struct key *key, enum quantity_unit *ret);

#endif
