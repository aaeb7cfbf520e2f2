#include "agent/ctl/survey/survey_hosts.h"

#include <string.h>

#include "agent/survey/target.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

static void add(struct survey_hosts *to, char *word, char *name)
{
    to->words = xrealloc(to->words, to->n + 1, sizeof *to->words);
    to->names = xrealloc(to->names, to->n + 1, sizeof *to->names);
    to->words[to->n] = word;
    to->names[to->n++] = name;
}

void survey_hosts_add(struct survey_hosts *to, const char *word)
{
    add(to, xstrdup(word), NULL);
}

static char *uri_of(const struct inventory_host *h)
{
    struct buf uri = {0};
    const char *address = h->address != NULL ? h->address : h->name;
    if (h->is_local)
        return xstrdup("qemu:///system");
    if (strstr(address, "://") != NULL)
        return xstrdup(address);
    bool v6 = strchr(address, ':') != NULL && address[0] != '[';
    buf_adds(&uri, "qemu+ssh://");
    if (h->user != NULL)
        buf_addf(&uri, "%s@", h->user);
    buf_addf(&uri, v6 ? "[%s]" : "%s", address);
    if (h->port != NULL)
        buf_addf(&uri, ":%s", h->port);
    buf_adds(&uri, "/system");
    if (h->key != NULL) {
        buf_adds(&uri, "?keyfile=");
        buf_add_url_encoded(&uri, h->key, "/._-~");
    }
    return buf_take(&uri);
}

int survey_hosts_add_all(struct survey_hosts *to, const struct inventory *from, struct err *err)
{
    const char *local = NULL;
    for (size_t i = 0; i < from->n; i++) {
        const struct inventory_host *h = &from->hosts[i];
        if (h->is_local && local != NULL)
            return err_set(err, ERR_INVALID,
                           "both %s and %s have ansible_connection=local, but only one host can be "
                           "this machine; remove the variable, or select hosts with --limit",
                           local, h->name);
        if (h->is_local)
            local = h->name;
        else if (h->options != NULL && h->options[0] != '\0')
            return err_set(err, ERR_INVALID,
                           "%s: libvirt takes no ssh options from an inventory (%.80s): write them "
                           "into ~/.ssh/config, and name the host itself",
                           h->name, h->options);
        add(to, uri_of(h), xstrdup(h->name));
    }
    return 0;
}

json_t *survey_hosts_uris(const struct survey_hosts *hosts)
{
    json_t *uris = json_object();
    for (size_t i = 0; i < hosts->n; i++) {
        _cleanup_(target_done) struct target t = {0};
        struct err unused = {0};
        if (target_read(hosts->words[i], &t, &unused) < 0)
            continue;
        const char *name = hosts->names[i] != NULL ? hosts->names[i] : t.name;
        char *own = strstr(t.uri, "no_tty=1"); /* people may be asked for a password */
        if (own != NULL && strcmp(own, "no_tty=1") == 0)
            own[-1] = '\0';
        if (name != NULL && json_object_get(uris, name) == NULL)
            json_object_set_new(uris, name, json_string(t.uri));
    }
    return uris;
}

void survey_hosts_done(struct survey_hosts *hosts)
{
    texts_free(hosts->words, hosts->n);
    texts_free(hosts->names, hosts->n);
    *hosts = (struct survey_hosts){0};
}
