#include "agent/ctl/completion/help_text.h"

#include <ctype.h>

#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyz-"
#define USAGE_INDENT 7 /* the width of "usage: " */
#define NESTING_MAX 8  /* of the brackets in a usage line */

/* Returns the length of the text up to the end of the line, or up to a gap of two spaces. */
static size_t length_before_gap(const char *text)
{
    size_t n = 0;
    while (text[n] != '\0' && text[n] != '\n' && !starts_with(text + n, "  "))
        n++;
    return n;
}

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line[0] == '\n' ? line + 1 : line;
}

/* Returns a new array with each usage, without "skein" and with its continuation lines. */
static json_t *list_usages(const char *help)
{
    json_t *usages = json_array();
    for (const char *line = help; strcspn(line, "\n") > USAGE_INDENT; line = next_line(line)) {
        const char *text = line + USAGE_INDENT;
        text += strspn(text, " ");
        if (starts_with(text, "skein ")) {
            text += strlen("skein ");
            json_array_append_new(usages, json_stringn(text, length_before_gap(text)));
            continue;
        }
        json_t *last = json_array_get(usages, json_array_size(usages) - 1);
        _cleanup_(freep) char *joined = xasprintf("%s %.*s", or_empty(json_string_value(last)),
                                                  (int)length_before_gap(text), text);
        json_string_set(last, joined);
    }
    return usages;
}

/* Returns the rest of a usage after the path, or NULL if it is the usage of another command. */
static const char *skip_path(const char *usage, const char *path)
{
    size_t n = strlen(path);
    if (!starts_with(usage, path))
        return NULL;
    if (n == 0 || usage[n] == '\0')
        return usage + n;
    return usage[n] == ' ' ? usage + n + 1 : NULL;
}

/* Returns the length of the command name with which the text starts, or 0. */
static size_t name_length(const char *text)
{
    size_t n = islower((unsigned char)text[0]) ? strspn(text, NAME_CHARS) : 0;
    return text[n] == ' ' || text[n] == '\0' ? n : 0;
}

char *help_text_read_path(const char *help)
{
    _cleanup_json_ json_t *usages = list_usages(help);
    const char *usage = or_empty(json_string_value(json_array_get(usages, 0))), *end = usage;
    for (const char *word = usage; name_length(word) > 0; word = end + strspn(end, " "))
        end = word + name_length(word);
    return xasprintf("%.*s", (int)(end - usage), usage);
}

/* ---- commands ---- */

static void add_listed_commands(const char *help, const char *end, json_t *commands)
{
    for (const char *line = help; line < end; line = next_line(line)) {
        size_t n = starts_with(line, "  ") ? name_length(line + 2) : 0;
        if (n == 0)
            continue;
        const char *summary = line + 2 + n + strspn(line + 2 + n, " ");
        json_object_setn_new(commands, line + 2, n, json_stringn(summary, strcspn(summary, "\n")));
    }
}

json_t *help_text_list_commands(const char *help, const char *path)
{
    json_t *commands = json_object();
    /* A group either lists its commands above this sentence, or has a usage line for each. */
    const char *end_of_list = strstr(help, " COMMAND --help\"");
    if (end_of_list != NULL) {
        add_listed_commands(help, end_of_list, commands);
        return commands;
    }
    _cleanup_json_ json_t *usages = list_usages(help);
    JSON_EACH (usage, usages) {
        const char *rest = skip_path(json_string_value(usage), path);
        if (rest != NULL && name_length(rest) > 0)
            json_object_setn_new(commands, rest, name_length(rest), json_string(""));
    }
    return commands;
}

/* ---- options ---- */

/* Splits a usage or a label into words, brackets, "|" and "...". "VM|HOST" is one word. */
static json_t *split_tokens(const char *text)
{
    json_t *tokens = json_array();
    for (text += strspn(text, " "); text[0] != '\0'; text += strspn(text, " ")) {
        size_t n = strcspn(text, " []()");
        const char *dots = strstr(text, "...");
        if (dots == text)
            n = strlen("...");
        else if (dots != NULL)
            n = MIN(n, (size_t)(dots - text));
        n = MAX(n, (size_t)1);
        json_array_append_new(tokens, json_stringn(text, n));
        text += n;
    }
    return tokens;
}

static const char *token_at(const json_t *tokens, size_t i)
{
    return or_empty(json_string_value(json_array_get(tokens, i)));
}

static bool is_option(const char *token)
{
    return token[0] == '-' && isalpha((unsigned char)token[strspn(token, "-")]);
}

static void add_option(json_t *options, const char *token, const char *value, const char *summary)
{
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(token, ",="), token);
    json_t *known = json_object_get(options, name);
    if (known == NULL) {
        json_object_set_new(
            options, name,
            json_pack("{s:s, s:s%}", "value", value, "summary", summary, strcspn(summary, "\n")));
        return;
    }
    /* A flag stays a flag. Other options can have several entries, as -o has for its formats. */
    if (text_of(known, "value")[0] != '\0' && value[0] != '\0')
        json_object_set_new(known, "value", json_sprintf("%s|%s", text_of(known, "value"), value));
}

/* Reads an entry such as "-n, --limit N  show at most N plans", which starts at its label. */
static void add_entry(json_t *options, const char *entry)
{
    size_t n = length_before_gap(entry);
    _cleanup_(freep) char *label = xasprintf("%.*s", (int)n, entry);
    _cleanup_json_ json_t *tokens = split_tokens(label);
    const char *summary = entry + n + strspn(entry + n, " \n");
    for (size_t i = 0; i < json_array_size(tokens); i++) {
        size_t last = i; /* the short form shares the value of the long form */
        while (ends_with(token_at(tokens, last), ",") && is_option(token_at(tokens, last + 1)))
            last++;
        const char *value = token_at(tokens, last + 1);
        if (is_option(token_at(tokens, i)))
            add_option(options, token_at(tokens, i), isalpha((unsigned char)value[0]) ? value : "",
                       summary);
    }
}

json_t *help_text_list_options(const char *help)
{
    json_t *options = json_object();
    for (const char *line = help; line[0] != '\0'; line = next_line(line))
        if (starts_with(line, "  ") && is_option(line + 2))
            add_entry(options, line + 2);
    /* The entries come first, because a usage does not show whether "--follow HOST" has a value. */
    _cleanup_json_ json_t *usages = list_usages(help);
    JSON_EACH (usage, usages) {
        _cleanup_json_ json_t *tokens = split_tokens(json_string_value(usage));
        for (size_t i = 0; i < json_array_size(tokens); i++) {
            const char *value = token_at(tokens, i + 1);
            if (is_option(token_at(tokens, i)))
                add_option(options, token_at(tokens, i),
                           isalpha((unsigned char)value[0]) ? value : "", "");
        }
    }
    return options;
}

/* ---- operands ---- */

/* Returns true for a word that stands for options, such as OPTION or WHAT-IF. */
static bool stands_for_options(const char *token)
{
    static const char *const words[] = {"OPTION",  "options", "CONNECTION",
                                        "WHAT-IF", "SIGNER",  NULL};
    return texts_contain(words, token);
}

struct operand_search {
    int wanted;              /* the index of the operand that is being typed */
    int next;                /* the index of the usage's next operand */
    int last_start;          /* the index at which the latest word or pair of brackets began */
    int starts[NESTING_MAX]; /* the same for each open bracket; [0] is for the whole usage */
    int depth;
    json_t *seen;  /* borrowed; the usage's operands so far, as [index, placeholder] */
    json_t *found; /* borrowed */
};

static void take_operand(struct operand_search *s, const char *placeholder)
{
    if (s->next == s->wanted)
        json_array_append_new(s->found, json_string(placeholder));
    json_array_append_new(s->seen, json_pack("[i, s]", s->next, placeholder));
    s->last_start = s->next++;
}

/* Handles "...", which repeats the latest word or pair of brackets. */
static void repeat_operands(struct operand_search *s)
{
    int period = s->next - s->last_start;
    if (period <= 0 || s->wanted < s->next)
        return;
    int index = s->last_start + (s->wanted - s->last_start) % period;
    JSON_EACH (operand, s->seen)
        if (json_integer_value(json_array_get(operand, 0)) == index)
            json_array_append(s->found, json_array_get(operand, 1));
}

static void search_usage(const char *usage, const json_t *options, int index, json_t *found)
{
    _cleanup_json_ json_t *tokens = split_tokens(usage), *seen = json_array();
    struct operand_search s = {.wanted = index, .seen = seen, .found = found};
    for (size_t i = 0; i < json_array_size(tokens); i++) {
        const char *token = token_at(tokens, i);
        if (is_option(token)) {
            i += text_of(json_object_get(options, token), "value")[0] != '\0';
            s.last_start = s.next;
        } else if (strchr("[(", token[0]) != NULL && s.depth + 1 < NESTING_MAX) {
            s.starts[++s.depth] = s.next;
        } else if (strchr("])", token[0]) != NULL && s.depth > 0) {
            s.last_start = s.starts[s.depth--];
        } else if (strcmp(token, "|") == 0) {
            s.next = s.starts[s.depth];
        } else if (strcmp(token, "...") == 0) {
            /* "[...]" stands for options. */
            if (strcmp(token_at(tokens, i - 1), "[") != 0)
                repeat_operands(&s);
        } else if (isalpha((unsigned char)token[0]) && !stands_for_options(token)) {
            take_operand(&s, token);
        }
    }
}

json_t *help_text_find_operand(const char *help, const char *path, const json_t *options, int index)
{
    json_t *found = json_array();
    _cleanup_json_ json_t *usages = list_usages(help);
    JSON_EACH (usage, usages) {
        const char *rest = skip_path(json_string_value(usage), path);
        if (rest != NULL)
            search_usage(rest, options, index, found);
    }
    return found;
}
