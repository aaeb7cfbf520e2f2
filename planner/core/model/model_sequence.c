#include "planner/core/model/model_sequence.h"

#include "planner/core/model/json_scan.h"

#define LIST_START "\"vms\":["
#define NUMBERS_MAX 24 /* of one VM; further ones must stay the same */
#define DIGITS_MAX 7   /* on each side of the point, so that a double holds the number exactly */
/* Replaced VMs stay in the arena. The sequence starts again at this multiple of the text's size. */
#define GROWTH_MAX 8
#define ARENA_BYTES_MIN ((size_t)1 << 20)

/* A number in a VM's text that may change. */
struct number {
    size_t at, len;
    const struct field *field;
};

struct known_vm {
    const char *text; /* in the arena, or in the present snapshot while is_new */
    size_t len;
    bool is_new; /* the parser has to read it */
    struct number numbers[NUMBERS_MAX];
    size_t n_numbers;
    struct model_vm vm; /* with the newest numbers */
};

struct model_sequence {
    struct arena arena;
    struct intern strings;
    struct known_vm *vms; /* in the order of the text */
    size_t n_vms, cap_vms;
    bool is_unsuitable; /* only the parser can word this sequence's errors or warnings */
};

static void forget(struct model_sequence *s)
{
    intern_done(&s->strings);
    arena_done(&s->arena);
    s->strings.arena = &s->arena;
    s->n_vms = 0;
}

struct model_sequence *model_sequence_new(void)
{
    struct model_sequence *s = xcalloc(1, sizeof *s);
    forget(s);
    return s;
}

void model_sequence_free(struct model_sequence *s)
{
    if (s == NULL)
        return;
    forget(s);
    free(s->vms);
    free(s);
}

struct intern *model_sequence_get_strings(struct model_sequence *s)
{
    return &s->strings;
}

/* ---- recognising a VM, in text that may be malformed ---- */

/* Appends the digits to *value, and returns their number. */
static size_t read_digits(const char *at, const char *end, int64_t *value)
{
    size_t n = 0;
    for (; n < DIGITS_MAX && at + n < end && at[n] >= '0' && at[n] <= '9'; n++)
        *value = *value * 10 + (at[n] - '0');
    return n;
}

/* Reads a number without a sign or an exponent. Returns its end, or NULL. */
static const char *read_number(const char *at, const char *end, struct jnode *ret)
{
    int64_t digits = 0;
    size_t n = read_digits(at, end, &digits);
    if (n == 0 || (n > 1 && at[0] == '0'))
        return NULL;
    *ret = (struct jnode){.type = J_INTEGER, .integer = digits, .real = (double)digits};
    at += n;
    if (at == end || *at != '.')
        return at;
    n = read_digits(++at, end, &digits);
    double scale = 1;
    for (size_t i = 0; i < n; i++)
        scale *= 10;
    *ret = (struct jnode){.type = J_REAL, .real = (double)digits / scale};
    return n > 0 ? at + n : NULL;
}

static bool store_number(struct fields_ctx *c, const struct field *field, struct jnode *number,
                         struct model_vm *vm)
{
    number->key = field->key;
    number->key_len = strlen(field->key);
    const struct jnode object = {.type = J_OBJECT, .items = &number, .n = 1};
    return fields_read(c, field, &object, NULL, vm) == 0;
}

/* Returns the end of the VM at `at` if it is the known one, or else NULL. */
static const char *update_vm(struct fields_ctx *c, struct known_vm *known, const char *at,
                             const char *end)
{
    size_t done = 0;
    for (size_t i = 0;; i++) {
        size_t same = (i < known->n_numbers ? known->numbers[i].at : known->len) - done;
        if ((size_t)(end - at) < same || memcmp(at, known->text + done, same) != 0)
            return NULL;
        at += same;
        if (i == known->n_numbers)
            return at;
        struct jnode number;
        at = read_number(at, end, &number);
        if (at == NULL || !store_number(c, known->numbers[i].field, &number, &known->vm))
            return NULL;
        done += same + known->numbers[i].len;
    }
}

/* Returns the end of the object at `at`, or NULL. The parser checks the rest of its syntax. */
static const char *skip_object(const char *at, const char *end)
{
    bool is_quoted = false;
    if (at == end || *at != '{')
        return NULL;
    for (int depth = 0; at < end; at++) {
        if (is_quoted && *at == '\\' && at + 1 < end)
            at++;
        else if (*at == '"')
            is_quoted = !is_quoted;
        else if (!is_quoted && *at == '{')
            depth++;
        else if (!is_quoted && *at == '}' && --depth == 0)
            return at + 1;
    }
    return NULL;
}

/* Writes the snapshot without its known VMs. Returns false if the list of VMs is not compact. */
static bool omit_known_vms(struct model_sequence *s, const char *text, size_t len, struct buf *out)
{
    const char *end = text + len, *at = memmem(text, len, LIST_START "{", strlen(LIST_START "{"));
    const char *separator = "";
    struct fields_ctx c = {.err = &(struct err){0}};
    if (at == NULL)
        return false;
    at += strlen(LIST_START);
    buf_add(out, text, (size_t)(at - text));
    for (size_t i = 0;; i++) {
        const char *next = i < s->n_vms ? update_vm(&c, &s->vms[i], at, end) : NULL;
        if (next == NULL) {
            next = skip_object(at, end);
            if (next == NULL)
                return false;
            ARRAY_RESERVE(s->vms, s->cap_vms, i + 1);
            s->vms[i] = (struct known_vm){.text = at, .len = (size_t)(next - at), .is_new = true};
            buf_adds(out, separator);
            buf_add(out, at, s->vms[i].len);
            separator = ",";
        }
        if (next == end || *next != ',') {
            s->n_vms = i + 1;
            buf_add(out, next, (size_t)(end - next));
            return next < end && *next == ']';
        }
        at = next + 1;
    }
}

/* ---- learning a VM, whose text the parser has accepted ---- */

static const struct field *find_field(const struct field *table, const struct json_scan_member *m)
{
    for (const struct field *f = table; f->key != NULL; f++)
        if (strncmp(f->key, m->key, m->key_len) == 0 && f->key[m->key_len] == '\0')
            return f;
    return NULL;
}

static void find_numbers(struct known_vm *known, const struct field *table, const char *object)
{
    struct json_scan_member m;
    for (const char *at = object; json_scan_member(at, &m); at = json_scan_skip(m.value)) {
        const struct field *f = find_field(table, &m);
        if (f == NULL || known->n_numbers == NUMBERS_MAX || m.value[-1] != ':')
            return;
        if (f->type == FIELD_GROUP && f->offset == 0 && m.value[0] == '{')
            find_numbers(known, f->shape->fields, m.value);
        if ((f->type != FIELD_MILLI && f->type != FIELD_CEIL) || f->shape != NULL)
            continue;
        const char *end = read_number(m.value, known->text + known->len, &(struct jnode){0});
        if (end != NULL && end == json_scan_skip(m.value))
            known->numbers[known->n_numbers++] =
                (struct number){(size_t)(m.value - known->text), (size_t)(end - m.value), f};
    }
}

int model_sequence_complete(struct model_sequence *s, struct parser *p)
{
    size_t n_new = 0;
    for (size_t i = 0; i < s->n_vms; i++)
        n_new += s->vms[i].is_new;
    /* A warning would have the wrong index. Another count means that the list was a nested one. */
    if (p->c.n_warnings > 0 || p->n_vms != n_new)
        return err_set(p->c.err, ERR_INVALID, "the snapshot must be parsed as a whole");
    const struct raw_vm *read = p->vms;
    for (struct known_vm *known = s->vms; known < s->vms + s->n_vms; known++) {
        if (!known->is_new)
            continue;
        known->is_new = false;
        known->text = arena_copy(&s->arena, known->text, known->len);
        known->vm = (read++)->vm;
        find_numbers(known, model_vm_shape.fields, known->text);
    }
    ARRAY_RESERVE(p->vms, p->cap_vms, s->n_vms);
    for (p->n_vms = 0; p->n_vms < s->n_vms; p->n_vms++) {
        p->vms[p->n_vms].vm = s->vms[p->n_vms].vm;
        p->vms[p->n_vms].index = (int)p->n_vms;
    }
    return 0;
}

int model_sequence_parse(struct model_sequence *s, const struct model_source *source,
                         struct model **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    struct model_source whole = *source;
    whole.needs_no_digest = true;
    if (arena_size(&s->arena) > MAX(GROWTH_MAX * source->len, ARENA_BYTES_MIN))
        forget(s);
    if (!s->is_unsuitable && omit_known_vms(s, source->text, source->len, &text)) {
        struct model_source rest = whole;
        rest.text = text.data;
        rest.len = text.len;
        rest.sequence = s;
        if (model_parse_shared(&rest, NULL, ret, NULL) == 0)
            return 0;
        s->is_unsuitable = true;
    }
    forget(s);
    return model_parse_shared(&whole, NULL, ret, err);
}
