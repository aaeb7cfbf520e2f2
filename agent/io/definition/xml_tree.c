/* definition/xml_tree.c - a text of libvirt's as a tree: what is common to all of them. */
#include <ctype.h>
#include <strings.h>

#include "agent/io/definition/xml_priv.h"
#include "proto/base/format.h"
#include "proto/base/sorted.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

#define ATTRIBUTES_MAX 256 /* libxml2 needs quadratic time for the attributes of an element */
#define DEPTH_MAX 256      /* libxml2's limit */

/* tag: the text after "<". Each attribute has one quoted value, which cannot contain "<". */
static int count_attributes(const char *tag)
{
    int n = 0;
    char quote = '\0';
    for (; *tag != '\0' && *tag != '<' && (*tag != '>' || quote != '\0'); tag++) {
        if (*tag == quote) {
            quote = '\0';
            n++;
        } else if (quote == '\0' && (*tag == '"' || *tag == '\'')) {
            quote = *tag;
        }
    }
    return n;
}

/* Only for the message about a text that libxml2 has refused. */
static bool is_too_deep(const char *text)
{
    long depth = 0;
    for (const char *at = text; *at != '\0' && depth <= DEPTH_MAX; at++)
        if ((at[0] == '<' && at[1] == '/') || (at[0] == '/' && at[1] == '>'))
            depth--;
        else if (at[0] == '<' && at[1] != '!' && at[1] != '?')
            depth++;
    return depth > DEPTH_MAX;
}

/* An error callback that keeps only libxml2's first error, from which the later ones follow. */
static void keep_first_error(void *parser, const xmlError *error)
{
    struct err *first = ((xmlParserCtxt *)parser)->_private;
    if (first->code != ERR_OK || error->level != XML_ERR_FATAL || error->message == NULL)
        return;
    _cleanup_(freep) char *line = strndup(error->message, strcspn(error->message, "\n"));
    _cleanup_(freep) char *escaped = text_escape(line);
    const char *cause = escaped;
    if (error->code == XML_ERR_DOCUMENT_END)
        cause = "a second definition or other text follows; if virt-install --print-xml printed "
                "two definitions, select the installed VM with --print-xml 2";
    else if (error->code == XML_ERR_ENTITYREF_SEMICOL_MISSING || strstr(line, "EntityRef") != NULL)
        cause = "write the character & as &amp;";
    err_set(first, ERR_INVALID, "not well-formed XML in line %d: %s", error->line, cause);
}

static xmlDoc *read_document(const char *text, size_t len, struct err *ret_why)
{
    xmlDoc *doc = NULL;
    xmlParserCtxt *parser = xmlNewParserCtxt();
    if (parser != NULL) {
        parser->_private = ret_why;
        parser->sax->serror = (xmlStructuredErrorFunc)keep_first_error;
        doc = xmlCtxtReadMemory(parser, text, (int)len, NULL, NULL,
                                XML_PARSE_NONET | XML_PARSE_NOCDATA);
        xmlFreeParserCtxt(parser);
    }
    if (doc == NULL && ret_why->code == ERR_OK)
        err_set(ret_why, ERR_INVALID, "not well-formed XML");
    return doc;
}

int xml_parse(const char *what, const char *text, const char *root, xmlDoc **ret, struct err *err)
{
    size_t len = strlen(text);
    if (len > LIBVIRT_XML_MAX)
        return err_set(err, ERR_LIMIT, "%s: the XML document is too large (%zu bytes)", what, len);
    for (const char *at = strchr(text, '<'); at != NULL; at = strchr(at + 1, '<'))
        if (at[1] != '!' && count_attributes(at + 1) > ATTRIBUTES_MAX)
            return err_set(err, ERR_LIMIT, "%s: an element has more than %d attributes", what,
                           ATTRIBUTES_MAX);
    struct err why = {0};
    _cleanup_(xmlFreeDocp) xmlDoc *doc = read_document(text, len, &why);
    if (doc == NULL && is_too_deep(text))
        return err_set(err, ERR_INVALID, "%s: the XML is nested more than %d levels deep", what,
                       DEPTH_MAX);
    if (doc == NULL)
        return err_set(err, ERR_INVALID, "%s: %s", what, why.msg);
    if (doc->intSubset != NULL)
        return err_set(err, ERR_INVALID,
                       "%s: the XML must not contain a document type declaration (DOCTYPE)", what);
    const xmlNode *top = xmlDocGetRootElement(doc);
    if (top == NULL || strcmp((const char *)top->name, root) != 0)
        return err_set(err, ERR_INVALID, "%s: <%s> expected", what, root);
    *ret = TAKE_PTR(doc);
    return 0;
}

bool xml_is(node_t n, const char *name)
{
    return n->type == XML_ELEMENT_NODE &&
           (name == ANY_ELEMENT || strcmp((const char *)n->name, name) == 0);
}

node_t xml_next(node_t n, const char *name)
{
    while (n != NULL && !xml_is(n, name))
        n = n->next;
    return n;
}

node_t xml_child(node_t n, const char *name)
{
    return n != NULL ? xml_next(n->children, name) : NULL;
}

char *xml_attr(node_t n, const char *name)
{
    return n != NULL ? (char *)xmlGetNoNsProp(n, (const xmlChar *)name) : NULL;
}

char *xml_content(node_t n)
{
    return n != NULL ? (char *)xmlNodeGetContent(n) : NULL;
}

bool xml_attr_is(node_t n, const char *name, const char *want)
{
    _xml_text_ value = xml_attr(n, name);
    return text_is(value, want);
}

bool xml_parse_number(const char *text, uint64_t limit, uint64_t *ret)
{
    uint64_t v = 0;
    if (text == NULL)
        return false;
    text += strspn(text, " \t\r\n"); /* libvirt accepts leading white space */
    text += *text == '+';
    if (*text == '\0')
        return false;
    for (; *text >= '0' && *text <= '9'; text++) {
        if (v > limit / 10)
            return false;
        v = v * 10 + (uint64_t)(*text - '0');
    }
    if (*text != '\0' || v > limit)
        return false;
    *ret = v;
    return true;
}

uint32_t xml_attr_number(node_t n, const char *name)
{
    uint64_t number;
    _xml_text_ text = xml_attr(n, name);
    return xml_parse_number(text, UINT32_MAX, &number) ? (uint32_t)number : 0;
}

/* Returns the unit's size in bytes, or 0 if it is invalid, as libvirt's virScaleInteger() does. */
static uint64_t unit_to_bytes(const char *unit)
{
    static const char prefixes[] = "kmgtpe";
    if (strcasecmp(unit, "b") == 0 || strcasecmp(unit, "byte") == 0 ||
        strcasecmp(unit, "bytes") == 0)
        return 1;
    if (unit[0] == '\0')
        return 1024;
    const char *prefix = strchr(prefixes, tolower((unsigned char)unit[0]));
    bool is_decimal = strcasecmp(unit + 1, "B") == 0;
    if (prefix == NULL || (unit[1] != '\0' && !is_decimal && strcasecmp(unit + 1, "iB") != 0))
        return 0;
    uint64_t bytes = 1;
    for (const char *p = prefixes; p <= prefix; p++)
        bytes *= is_decimal ? 1000 : 1024;
    return bytes;
}

bool xml_bytes(node_t n, const char *attribute, uint64_t *ret)
{
    _xml_text_ unit = xml_attr(n, "unit");
    _xml_text_ text = attribute != NULL ? xml_attr(n, attribute) : xml_content(n);
    uint64_t value, scale = unit_to_bytes(unit != NULL ? unit : "KiB");
    if (scale == 0 || !xml_parse_number(text, XML_BYTES_MAX / scale, &value))
        return false;
    *ret = value * scale;
    return true;
}

bool xml_kib(node_t n, uint64_t *ret)
{
    uint64_t bytes;
    if (!xml_bytes(n, NULL, &bytes))
        return false;
    *ret = (bytes + 1023) / 1024;
    return true;
}

char *xml_clean(const char *text)
{
    return text != NULL && *text != '\0' && codec_text_ok(text, CODEC_NAME_MAX) ? xstrdup(text)
                                                                                : NULL;
}

char *xml_clean_attr(node_t n, const char *name)
{
    _xml_text_ text = xml_attr(n, name);
    return xml_clean(text);
}

char *xml_clean_content(node_t n)
{
    _xml_text_ text = xml_content(n);
    return xml_clean(text);
}

char *xml_empty_if_null(char *text)
{
    return text != NULL ? text : xstrdup("");
}

void strings_add(char ***items, size_t *n, const char *text)
{
    if (*n >= XML_ITEMS_MAX || texts_contain_n(*items, *n, text))
        return;
    ARRAY_PUSH(*items, *n, xstrdup(text));
}

void strings_remove(char **items, size_t *n, size_t at)
{
    free(items[at]);
    --*n;
    memmove(&items[at], &items[at + 1], (*n - at) * sizeof *items);
}

void strings_sort(char **items, size_t n)
{
    ARRAY_SORT(items, n, compare_texts);
}

void xml_add_attr(char ***items, size_t *n, node_t node, const char *name)
{
    _cleanup_(freep) char *text = xml_clean_attr(node, name);
    if (text != NULL)
        strings_add(items, n, text);
}

void xml_add_content(char ***items, size_t *n, node_t node)
{
    _cleanup_(freep) char *text = xml_clean_content(node);
    if (text != NULL)
        strings_add(items, n, text);
}

bool xml_string_list_append_printf(char ***items, size_t *n, const char *fmt, ...)
{
    char line[CODEC_NAME_MAX + 2]; /* one spare byte, so that truncation is detected */
    FORMAT_ARGS(line, sizeof line, fmt);
    bool fits = codec_text_ok(line, CODEC_NAME_MAX);
    if (fits)
        strings_add(items, n, line);
    return fits;
}

void xml_add_host_feature(Skein__HostCapability *cap, const char *kind, const char *value)
{
    xml_string_list_append_printf(&cap->offers, &cap->n_offers, "%s:%s", kind, or_empty(value));
}

void xml_add_features(char ***items, size_t *n, node_t cpu)
{
    foreach (f, cpu, "feature") {
        _xml_text_ policy = xml_attr(f, "policy");
        if (policy == NULL || strcmp(policy, "require") == 0 || strcmp(policy, "force") == 0)
            xml_add_attr(items, n, f, "name");
    }
    strings_sort(*items, *n);
}

char *xml_dump(node_t node)
{
    xmlBuffer *out = xmlBufferCreate();
    xmlNodeDump(out, node->doc, (xmlNode *)node, 0, 0);
    char *text = xstrdup((const char *)xmlBufferContent(out));
    xmlBufferFree(out);
    return text;
}
