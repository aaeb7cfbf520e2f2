/* docs/openapi.json has the schemas that follow from the table of signed commands.
 * With --write, this program updates the document. */
#include <ctype.h>

#include "agent/core/orders/command_schema.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "tests/lib/signed_samples.h"
#include "tests/lib/test.h"

#define DOCUMENT SKEIN_SOURCE_DIR "/docs/openapi.json"
#define PRINTABLE "[^\\x00-\\x1f\\x7f]"
#define SCHEMAS "#/components/schemas/"

static void add_members(json_t *schema, const struct command_member *members);

static void add_text_checks(json_t *schema, const struct command_member *m)
{
    if (m->choices != NULL)
        json_object_set_new(schema, "enum", names_split(m->choices, " "));
    else if (m->format == NULL)
        json_put_string(schema, "pattern",
                        m->required || m->type == MEMBER_TEXTS ? "^" PRINTABLE "+$"
                                                               : "^" PRINTABLE "*$");
    else if (m->format->pattern != NULL)
        json_put_string(schema, "pattern", m->format->pattern);
    else if (m->format->name != NULL)
        json_put_string(schema, "format", m->format->name);
    else
        json_put_integer(schema, "minLength", 1);
    if (m->item_max > 0)
        json_put_integer(schema, "maxLength", m->item_max);
}

static void add_reader_checks(json_t *schema, const char *checks)
{
    _cleanup_(freep) char *text = xasprintf("{%s}", checks);
    for (char *c = text; *c != '\0'; c++) {
        if (*c == '\'')
            *c = '"';
        if (starts_with(c, ", ]")) /* the end of a list from a macro */
            *c = ' ';
    }
    _cleanup_json_ json_t *keywords = json_loads(text, 0, NULL);
    REQUIRE(json_object_update_recursive(schema, keywords) == 0);
}

static json_t *member_schema(const struct command_member *m)
{
    static const struct {
        const char *type, *item_type, *limit;
    } types[] = {
        [MEMBER_TEXT] = {"string", NULL, "maxLength"},
        [MEMBER_FLAG] = {"boolean", NULL, NULL},
        [MEMBER_COUNT] = {"integer", NULL, "maximum"},
        [MEMBER_NUMBER] = {"number", NULL, NULL},
        [MEMBER_OBJECT] = {"object", NULL, NULL},
        [MEMBER_TEXTS] = {"array", "string", "maxItems"},
        [MEMBER_OBJECTS] = {"array", "object", "maxItems"},
        [MEMBER_ANY] = {NULL, NULL, NULL},
    };

    json_t *schema =
        json_pack("{s:s*, s:s}", "type", types[m->type].type, "description", m->description);
    json_t *item = schema;
    if (m->type == MEMBER_COUNT)
        json_object_set_new(schema, "minimum", json_integer(m->min));
    else if (m->min > 0)
        json_put_integer(schema, "minItems", m->min);
    if (m->max > 0)
        json_object_set_new(schema, types[m->type].limit, json_integer(m->max));
    if (types[m->type].item_type != NULL) {
        item = json_pack("{s:s}", "type", types[m->type].item_type);
        json_object_set_new(schema, "items", item);
    }
    if (m->type == MEMBER_TEXT || m->type == MEMBER_TEXTS)
        add_text_checks(item, m);
    if (m->members != NULL)
        add_members(item, m->members);
    if (m->reader_checks != NULL)
        add_reader_checks(schema, m->reader_checks);
    return schema;
}

static void add_members(json_t *schema, const struct command_member *members)
{
    json_object_update_missing_new(schema, json_pack("{s:{}, s:[], s:b}", "properties", "required",
                                                     "additionalProperties", false));
    for (const struct command_member *m = members; m->name != NULL; m++) {
        json_object_set_new(json_at(schema, "properties"), m->name, member_schema(m));
        if (m->required)
            json_array_append_new(json_at(schema, "required"), json_string(m->name));
    }
}

static json_t *command_schema(const struct command_row *row)
{
    json_t *schema = json_pack(
        "{s:s, s:o}", "type", "object", "description",
        json_sprintf("Roles: %s%sadmin.", (row->roles & TRUST_OPERATOR) != 0 ? "operator, " : "",
                     (row->roles & TRUST_APPROVER) != 0 ? "approver, " : ""));
    add_members(schema, command_common_members);
    add_members(schema, row->members);
    json_object_set_new(json_at(schema, "properties"), "type",
                        json_pack("{s:s, s:s}", "type", "string", "const", row->type));
    return schema;
}

/* "rule-add" gives "RuleAddCommand". */
static char *schema_name(const char *type)
{
    struct buf name = {0};
    for (const char *c = type; *c != '\0'; c++)
        if (*c != '-')
            buf_addf(&name, "%c", c == type || c[-1] == '-' ? toupper(*c) : *c);
    buf_adds(&name, "Command");
    return buf_take(&name);
}

static json_t *request_body(const char *route)
{
    const struct command_row *row;
    json_t *commands = json_array();
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        _cleanup_(freep) char *name = schema_name(row->type);
        bool is_tested = text_is(route, "/v1/config/test") && text_is(row->type, "config-set");
        if (text_is(row->route, route) || is_tested)
            json_array_append_new(commands, json_pack("{s:s+}", "$ref", SCHEMAS, name));
    }
    json_t *schema =
        json_pack("{s:[{s:s}, {s:{s:{s:{s:{s:o}}}}}]}", "allOf", "$ref", SCHEMAS "Envelope",
                  "properties", "payload", "properties", "command", "oneOf", commands);
    return json_pack("{s:b, s:{s:{s:o}}}", "required", true, "content", "application/json",
                     "schema", schema);
}

static json_t *updated_document(void)
{
    const struct command_row *row;
    json_t *document = json_load_file(DOCUMENT, 0, NULL);
    REQUIRE(document != NULL);
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        _cleanup_(freep) char *name = schema_name(row->type);
        _cleanup_(freep) char *path = signed_path(row->route, "{id}");
        json_object_set_new(json_at(document, "components.schemas"), name, command_schema(row));
        json_object_set_new(json_at(json_object_get(json_at(document, "paths"), path), "post"),
                            "requestBody", request_body(row->route));
    }
    return document;
}

static void the_document_matches_the_table(void **state _unused_)
{
    _cleanup_json_ json_t *stored = json_load_file(DOCUMENT, 0, NULL), *wanted = updated_document();
    if (!json_equal(stored, wanted))
        fail_msg("docs/openapi.json is outdated; run: build/tests/test_agent_core_openapi --write");
}

static int write_document(void)
{
    _cleanup_json_ json_t *document = updated_document();
    FILE *file = fopen(DOCUMENT, "w");
    REQUIRE(file != NULL);
    json_dumpf(document, file, JSON_INDENT(2) | JSON_REAL_PRECISION(12));
    fputc('\n', file);
    return fclose(file) != 0;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_document_matches_the_table)};
    if (argc == 2 && strcmp(argv[1], "--write") == 0)
        return write_document();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
