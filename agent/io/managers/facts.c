#include "agent/io/managers/facts.h"

#include "proto/base/util.h"
#include "proto/codec.h"

/* Lists of messages know no capacity: they double whenever their length is a power of two. */
static void *grown(void *items, size_t n)
{
    return (n & (n - 1)) == 0 ? xrealloc(items, MAX(2 * n, (size_t)1), sizeof(void *)) : items;
}

static char *format_text(const char *fmt, va_list ap)
{
    struct err line; /* makes it one line of UTF-8 */
    err_setv(&line, ERR_UNKNOWN, fmt, ap);
    size_t len = strnlen(line.msg, CODEC_NAME_MAX);
    while (len > 0 && ((unsigned char)line.msg[len] & 0xc0) == 0x80) /* not within a character */
        len--;
    line.msg[len] = '\0';
    return xstrdup(line.msg);
}

char *facts_text(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    char *text = format_text(fmt, ap);
    va_end(ap);
    return text;
}

void facts_add_text(char ***items, size_t *n, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    *items = grown(*items, *n);
    (*items)[(*n)++] = format_text(fmt, ap);
    va_end(ap);
}

void facts_add_tag(Skein__Tag ***tags, size_t *n, const char *key, const char *value)
{
    Skein__Tag *tag = codec_new_message(&skein__tag__descriptor);
    tag->key = facts_text("%s", key);
    tag->value = facts_text("%s", value);
    *tags = grown(*tags, *n);
    (*tags)[(*n)++] = tag;
}

Skein__ManagerFacts *facts_new(void)
{
    return codec_new_message(&skein__manager_facts__descriptor);
}

Skein__ManagerHost *facts_add_host(Skein__ManagerFacts *facts, const char *name)
{
    Skein__ManagerHost *host = codec_new_message(&skein__manager_host__descriptor);
    host->name = facts_text("%s", name);
    facts->hosts = grown(facts->hosts, facts->n_hosts);
    return facts->hosts[facts->n_hosts++] = host;
}

Skein__ManagerVm *facts_add_vm(Skein__ManagerFacts *facts, const char *uuid, const char *host)
{
    Skein__ManagerVm *vm = codec_new_message(&skein__manager_vm__descriptor);
    vm->vm = codec_new_message(&skein__vm_detail__descriptor);
    vm->vm->uuid = facts_text("%s", uuid);
    vm->host = facts_text("%s", host);
    facts->vms = grown(facts->vms, facts->n_vms);
    return facts->vms[facts->n_vms++] = vm;
}

Skein__ManagerRule *facts_add_rule(Skein__ManagerFacts *facts, const char *name, const char *type,
                                   bool must)
{
    Skein__ManagerRule *rule = codec_new_message(&skein__manager_rule__descriptor);
    rule->name = facts_text("%s", name);
    rule->type = xstrdup(type);
    CODEC_SET(rule, must, must);
    facts->rules = grown(facts->rules, facts->n_rules);
    return facts->rules[facts->n_rules++] = rule;
}
