#include "agent/setup/yaml_write.h"

#include <yaml.h>

#include "proto/base/tidy.h"
#include "proto/canon.h"

/* Returns true if some YAML tool would change the text when it reads and writes it again, such as
 * "no", "22:00" or "1.10". libyaml itself quotes only what the syntax requires. */
static bool needs_quotes(const char *text)
{
    static const char *const words[] = {"",   "~",   "null", "true", "false", "yes", "no",
                                        "on", "off", "y",    "n",    "<<",    "="};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcasecmp(text, words[i]) == 0)
            return true;
    if (consists_of(text, DIGITS, SIZE_MAX))
        return text[0] == '0' && text[1] != '\0';
    return strspn(text, DIGITS "+-.") > 0 &&
           consists_of(text, DIGITS "+-.:_abcdefoxABCDEF", SIZE_MAX);
}

static int add_text(yaml_document_t *document, const char *text)
{
    yaml_scalar_style_t style = YAML_ANY_SCALAR_STYLE;
    if (strchr(text, '\n') != NULL)
        style = YAML_LITERAL_SCALAR_STYLE;
    else if (needs_quotes(text))
        style = YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    return yaml_document_add_scalar(document, NULL, (const yaml_char_t *)text, -1, style);
}

static int add_value(yaml_document_t *document, const json_t *value)
{
    if (json_is_string(value))
        return add_text(document, json_string_value(value));
    if (json_is_array(value)) {
        int list = yaml_document_add_sequence(document, NULL, YAML_FLOW_SEQUENCE_STYLE);
        JSON_EACH (item, value)
            yaml_document_append_sequence_item(document, list, add_value(document, item));
        return list;
    }
    if (json_is_object(value)) {
        int mapping = yaml_document_add_mapping(document, NULL, YAML_BLOCK_MAPPING_STYLE);
        JSON_EACH_MEMBER (key, member, value)
            yaml_document_append_mapping_pair(document, mapping, add_text(document, key),
                                              add_value(document, member));
        return mapping;
    }
    _cleanup_(freep) char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    return yaml_document_add_scalar(document, NULL, (yaml_char_t *)text, -1,
                                    YAML_PLAIN_SCALAR_STYLE);
}

static int append_output(void *text, unsigned char *bytes, size_t len)
{
    buf_add(text, bytes, len);
    return 1;
}

static char *emit(const json_t *value, bool keeps_unicode)
{
    yaml_emitter_t emitter;
    yaml_document_t document;
    struct buf text = {0};
    REQUIRE(yaml_emitter_initialize(&emitter));
    REQUIRE(yaml_document_initialize(&document, NULL, NULL, NULL, true, true));
    yaml_emitter_set_output(&emitter, append_output, &text);
    yaml_emitter_set_unicode(&emitter, keeps_unicode);
    yaml_emitter_set_width(&emitter, -1);
    add_value(&document, value);
    REQUIRE(yaml_emitter_dump(&emitter, &document)); /* also frees the document */
    yaml_emitter_delete(&emitter);
    return buf_take(&text);
}

/* libyaml escapes either all characters beyond ASCII, or none of those that a terminal obeys or
 * hides, such as a direction override. */
char *yaml_write(const json_t *value)
{
    _cleanup_(freep) char *text = emit(value, true), *visible = text_escape_lines(text);
    return strcmp(text, visible) == 0 ? TAKE_PTR(text) : emit(value, false);
}
