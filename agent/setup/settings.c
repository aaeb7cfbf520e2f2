#include "agent/setup/settings.h"

#include <string.h>

#include "agent/setup/virconf.h"
#include "proto/base/texts.h"

#define LISTEN_VARIABLE "LIBVIRTD_ARGS"

/* ---- libvirt's and QEMU's ---- */

/* [ "a", "b" ] and more, as it stands but for its end. */
static char *longer_list(const char *conf, const struct virconf_entry *list,
                         const struct settings_members *m)
{
    struct buf value = {0};
    _cleanup_(freep) char *text =
        list->type == VIRCONF_LIST /* libvirt takes a single name, too */
            ? xstrdup(list->text)
            : xasprintf("[ %.*s ]", (int)(list->to - list->from), conf + list->from);
    size_t end = strlen(text) - 1; /* its bracket */
    while (end > 1 && strchr(" \t\r\n,", text[end - 1]) != NULL)
        end--;
    buf_add(&value, text, end);
    for (size_t i = 0; i < m->n_names; i++)
        if (!texts_contain_n(list->items, list->n_items, m->names[i]))
            buf_addf(&value, "%s \"%s\"", value.len > 1 ? "," : "", m->names[i]);
    buf_adds(&value, " ]");
    return buf_take(&value);
}

static char *new_list(const char *const *items, size_t n)
{
    struct buf value = {0};
    buf_adds(&value, "[");
    for (size_t i = 0; i < n; i++)
        buf_addf(&value, "%s \"%s\"", i > 0 ? "," : "", items[i]);
    buf_adds(&value, " ]");
    return buf_take(&value);
}

int settings_serve(const char *conf, const struct settings_members *members, char **ret,
                   struct err *err)
{
    const char *text = conf != NULL ? conf : "";
    _cleanup_(virconf_done) struct virconf parsed = {0};
    if (virconf_parse(text, &parsed, err) < 0)
        return -(int)err->code;
    const struct virconf_entry *list = virconf_find(&parsed, "tls_allowed_dn_list");
    if (list == NULL && members->others && members->is_first_setup)
        return err_set(err, ERR_CONFLICT,
                       "libvirt trusts another CA and admits all certificates, so the keys of the "
                       "cluster's QEMU processes would control it too; list its present clients, "
                       "as in tls_allowed_dn_list = [ \"O=Backup,CN=*\" ], or set an empty list if "
                       "it has none, and repeat the setup");
    bool missing = list == NULL && !members->others && members->n_names > 0;
    for (size_t i = 0; list != NULL && i < members->n_names; i++)
        missing = missing || !texts_contain_n(list->items, list->n_items, members->names[i]);
    if (!missing) {
        *ret = xstrdup(text);
        return 0;
    }
    _cleanup_(freep) char *value = list != NULL ? longer_list(text, list, members)
                                                : new_list(members->names, members->n_names);
    *ret = virconf_set(text, "tls_allowed_dn_list", value);
    return 0;
}

static bool is_off(const struct virconf *conf, const char *name)
{
    const struct virconf_entry *e = virconf_find(conf, name);
    return e != NULL && strcmp(e->text, "0") == 0;
}

bool settings_lacks_lock_manager(const char *conf)
{
    _cleanup_(virconf_done) struct virconf parsed = {0};
    struct err err;
    if (virconf_parse(conf, &parsed, &err) < 0)
        return false;
    const struct virconf_entry *lock = virconf_find(&parsed, "lock_manager");
    return lock == NULL || lock->text[0] == '\0' || strcmp(lock->text, "nop") == 0;
}

int settings_qemu(const char *conf, char **ret, struct err *err)
{
    _cleanup_(virconf_done) struct virconf parsed = {0};
    if (virconf_parse(or_empty(conf), &parsed, err) < 0)
        return -(int)err->code;
    char *text = xstrdup(or_empty(conf));
    bool unverified = is_off(&parsed, "migrate_tls_x509_verify") ||
                      (virconf_find(&parsed, "migrate_tls_x509_verify") == NULL &&
                       is_off(&parsed, "default_tls_x509_verify"));
    if (settings_lacks_lock_manager(text)) {
        _cleanup_(freep) char *before = text;
        text = virconf_set(before, "lock_manager", "\"lockd\"");
    }
    if (unverified) {
        _cleanup_(freep) char *before = text;
        text = virconf_set(before, "migrate_tls_x509_verify", "1");
    }
    *ret = text;
    return 0;
}

/* ---- a shell's variables ---- */

/* The last line that sets the variable; NULL: none does. */
static const char *find_variable(const char *file, const char *name)
{
    const char *found = NULL;
    size_t n = strlen(name);
    for (const char *line = file; line != NULL && *line != '\0';) {
        if (strncmp(line, name, n) == 0 && line[n] == '=')
            found = line;
        line = strchr(line, '\n');
        line += line != NULL;
    }
    return found;
}

static bool listens(const char *value, size_t len)
{
    _cleanup_(freep) char *copy = strndup(value, len);
    char *rest = copy;
    for (char *word; (word = strsep(&rest, " \t\"'")) != NULL;)
        if (strcmp(word, "--listen") == 0 || strcmp(word, "-l") == 0)
            return true;
    return false;
}

char *settings_listen(const char *file)
{
    static const char name[] = LISTEN_VARIABLE;
    const char *text = file != NULL ? file : "", *line = find_variable(text, name);
    size_t n = strlen(text);
    if (line == NULL)
        return xasprintf("%s%s%s=\"--listen\"\n", text, n > 0 && text[n - 1] != '\n' ? "\n" : "",
                         name);
    const char *value = line + sizeof name; /* behind the equals sign */
    size_t len = strcspn(value, "\r\n");
    if (listens(value, len))
        return xstrdup(text);
    bool quoted = len > 1 && strchr("\"'", value[0]) != NULL && value[len - 1] == value[0];
    return xasprintf("%.*s\"--listen%s%.*s\"%s", (int)(value - text), text,
                     len > 2u * quoted ? " " : "", (int)len - 2 * quoted, value + quoted,
                     value + len);
}

/* ---- names ---- */

static bool knows_name(const char *file, const char *name)
{
    _cleanup_(freep) char *copy = xstrdup(file);
    char *lines = copy;
    for (char *line; (line = strsep(&lines, "\n")) != NULL;) {
        line[strcspn(line, "#")] = '\0';
        bool address = true;
        for (char *word; (word = strsep(&line, " \t\r")) != NULL;) {
            if (word[0] != '\0' && !address && strcasecmp(word, name) == 0)
                return true;
            address = address && word[0] == '\0';
        }
    }
    return false;
}

char *settings_hosts(const char *file, const struct settings_name *names, size_t n)
{
    struct buf text = {0};
    buf_adds(&text, file != NULL ? file : "");
    for (size_t i = 0; i < n; i++) {
        if (knows_name(text.data, names[i].name))
            continue;
        if (text.len > 0 && text.data[text.len - 1] != '\n')
            buf_adds(&text, "\n");
        buf_addf(&text, "%s %s\n", names[i].address, names[i].name);
    }
    return buf_take(&text);
}

/* ---- after an admin's edit ---- */

static bool has_listen_argument(const char *line)
{
    if (line == NULL)
        return false;
    const char *value = strchr(line, '=') + 1;
    return listens(value, strcspn(value, "\r\n"));
}

/* libvirtd does not start with --listen once its certificate is gone. */
static char *revert_listen(const char *edited, const char *original)
{
    const char *line = find_variable(edited, LISTEN_VARIABLE);
    if (line == NULL || has_listen_argument(find_variable(original, LISTEN_VARIABLE)))
        return xstrdup(edited);
    const char *word = memmem(line, strcspn(line, "\r\n"), "--listen", strlen("--listen"));
    if (word == NULL)
        return xstrdup(edited);
    const char *rest = word + strlen("--listen");
    return xasprintf("%.*s%s", (int)(word - edited), edited, rest + strspn(rest, " "));
}

char *settings_revert(const char *edited, const char *original)
{
    static const char *const keys[] = {"ca_file", "crl_file", "migrate_tls_x509_verify"};
    _cleanup_(virconf_done) struct virconf old = {0}, now = {0};
    struct err ignored; /* the other kinds of files have none of the keys */
    char *text = revert_listen(edited, or_empty(original));
    virconf_parse(or_empty(original), &old, &ignored);
    virconf_parse(edited, &now, &ignored);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct virconf_entry *e = virconf_find(&old, keys[i]);
        if (e == NULL || virconf_find(&now, keys[i]) == NULL)
            continue;
        _cleanup_(freep) char *before = text, *value = strndup(original + e->from, e->to - e->from);
        text = virconf_set(before, keys[i], value);
    }
    return text;
}

/* ---- the agent's ---- */

char *settings_agent(const struct settings_agent *a)
{
    struct buf text = {0};
    _cleanup_(freep) char *seeds = new_list(a->seeds, a->n_seeds);
    _cleanup_(freep) char *voters = new_list(a->voters, a->n_voters);
    bool six = strchr(a->address, ':') != NULL;
    const char *open = six ? "[" : "", *close = six ? "]" : "";
    buf_addf(&text,
             "# Written by skein setup; see skein-agent.conf(5) for all settings.\n"
             "cluster = \"%s\";\n"
             "host = \"%s\";\n\n"
             "mesh = {\n    listen = \"%s%s%s:" SETTINGS_MESH_PORT "\";\n    seeds = %s",
             a->cluster, a->host, open, a->address, close, seeds);
    buf_addf(&text,
             ";\n};\n\nmigration = { address = \"%s\"; };\n\n"
             "# HTTPS API for the users in the roster, who authenticate with certificates.\n"
             "api = { listen = \"%s%s%s:" SETTINGS_API_PORT "\"; };\n\n",
             a->address, open, a->address, close);
    buf_addf(
        &text,
        "# The voters elect the leader. Use the same list on every host.\nraft = { voters = %s",
        voters);
    buf_adds(&text, "; };\n\n# Initial policies of a new cluster. To change them later, use skein "
                    "policy.\n"
                    "policies = { active = [ \"enforce_rules\", \"thermal_relief\" ]; };\n");
    if (a->witness)
        buf_adds(&text, "\n# This host is a witness: it votes and fences, but runs no "
                        "VMs.\nhypervisor = \"none\";\n");
    if (a->issues || a->issuer != NULL)
        buf_adds(&text, "\n# Automatic certificate renewal.\nissuer = {");
    if (a->issues)
        buf_addf(&text, " listen = \"%s%s%s:" SETTINGS_ISSUER_PORT "\";", open, a->address, close);
    if (a->issuer != NULL)
        buf_addf(&text, " from = [ \"%s\" ];", a->issuer);
    if (a->issues || a->issuer != NULL)
        buf_adds(&text, " };\n");
    if (a->qemu != NULL)
        buf_addf(&text,
                 "\n# This host uses separate certificates for migrations.\n"
                 "tls = { qemu_crl = \"%s/ca-crl.pem\"; };\n",
                 a->qemu);
    return buf_take(&text);
}
