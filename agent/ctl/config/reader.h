/* reader.h - converts the values of a configuration file. Every YAML scalar arrives as a string,
 * and its field decides the type, so "no" and "22:00" need no quotes. */
#ifndef SKEIN_AGENT_CTL_CONFIG_READER_H
#define SKEIN_AGENT_CTL_CONFIG_READER_H

#include "agent/ctl/config/configuration.h"
#include "planner/core/model/tag_key.h"

struct config_reader {
    const struct live_cluster *live;
    struct configuration *config;
    bool prunes;
    const json_t *lines; /* see yaml_json.h */
    size_t line;         /* of the value that is being read; any error is reported there */
    json_t *field_lines; /* of the current item; borrowed */
    struct err *err;
};

/* Returns a member, or NULL if it is absent or empty, and makes its line the current one. */
json_t *reader_enter(struct config_reader *r, const json_t *mapping, const char *key);
/* Records the current line for an item, and refuses an item that the file already has. */
int reader_begin_item(struct config_reader *r, enum config_kind kind, const char *name);
/* Returns the cluster's item, whose fields stay if the file omits them. Returns NULL if there is
 * none, and with --prune. */
json_t *reader_find_kept(const struct config_reader *r, enum config_kind kind, const char *name);
/* Returns a path relative to the file's directory, to be freed. */
char *reader_resolve_path(const struct config_reader *r, const char *path);

/* Accepts a mapping or an empty value. keys lists the permitted keys, or is NULL for any. */
int reader_check_mapping(struct config_reader *r, const json_t *value, const char *what,
                         const char *const *keys);
/* Leaves *ret unchanged if the member is absent. */
int reader_get_text(struct config_reader *r, const json_t *mapping, const char *key,
                    const char **ret);
/* Joins a list of scalars, or copies a scalar. */
int reader_join(struct config_reader *r, const json_t *value, const char *what, char **ret);
int reader_find_subject(struct config_reader *r, enum tag_kind kind, const char *name,
                        const char **ret_id);
/* Reads a mapping of tags, or a text or list with KEY=VALUE, into the object `tags`. */
int reader_read_tags(struct config_reader *r, const json_t *value, const char *what, json_t *tags);
/* Adds the converted members of a mapping to the object `to`. */
int reader_read_fields(struct config_reader *r, const json_t *mapping, const char *what,
                       const struct config_field *fields, json_t *to);

/* read_policy.c */
int reader_read_policy(struct config_reader *r, const char *name, const json_t *mapping);

#endif
