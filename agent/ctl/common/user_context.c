#include "agent/ctl/common/user_context.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "proto/canon.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"

#define FILE_MAX (1 << 20)

static bool is_of(const struct context *c, const struct authority *a)
{
    return c != NULL && strcmp(context_text(c, "cluster_uuid"), a->cluster.uuid) == 0;
}

struct admin_request user_make_admin_signer_args(const char *name, const char *key,
                                                 const char *certificate,
                                                 const char *passphrase_file)
{
    return (struct admin_request){.name = name,
                                  .key = key,
                                  .certificate = certificate,
                                  .ask = args_ask_passphrase,
                                  .user = (void *)(uintptr_t)passphrase_file};
}

void user_context_signer(const struct cli *cli, const struct authority *a, struct admin_request *by)
{
    if (by->key != NULL || by->name != NULL || !is_of(cli->context, a))
        return;
    const struct roster_person *p = roster_by_name(a->roster, context_text(cli->context, "user"));
    if (p == NULL || (p->roles & ROLE_ADMIN) == 0)
        return;
    by->key = cli->context->key;
    by->certificate = cli->context->certificate;
    if (by->user == NULL)
        by->user = (void *)(uintptr_t)cli_passphrase_file(cli, by->key);
}

void user_context_servers(struct context *c, const struct cli *cli, const struct authority *a)
{
    _cleanup_(freep) char *path = xasprintf("%s/fleet.json", a->directory);
    _cleanup_json_ json_t *notes = json_load_file(path, 0, NULL);
    const json_t *known = cli != NULL && is_of(cli->context, a)
                              ? json_object_get(cli->context->doc, "servers")
                              : NULL;
    if (cli != NULL && cli->url != NULL && !cli->fails_over)
        context_add_server(c, NULL, cli->url);
    JSON_EACH (item, known)
        context_add_server(c, text_at(item, "host"), text_or(item, "url", ""));
    JSON_EACH_MEMBER (name, address, json_object_get(notes, "hosts")) {
        const char *ip = json_is_string(address) ? json_string_value(address) : name;
        _cleanup_(freep) char *url = strchr(ip, ':') != NULL ? xasprintf("https://[%s]:7443", ip)
                                                             : xasprintf("https://%s:7443", ip);
        context_add_server(c, name, url);
    }
}

static char *people_path(const struct context *c, const struct authority *a, const char *end)
{
    return xasprintf("%s/people/%s.%s", a->directory, context_text(c, "user"), end);
}

int user_context_copy(struct context *c, const struct authority *a, struct err *err)
{
    _cleanup_(freep) char *key_path = people_path(c, a, "key"), *path = people_path(c, a, "pem");
    _cleanup_(freep) char *certificate = NULL;
    _cleanup_(args_wipep) char *key = NULL;
    int rc;
    if ((rc = file_read(key_path, FILE_MAX, &key, NULL, err)) < 0 ||
        (rc = file_read(path, FILE_MAX, &certificate, NULL, err)) < 0)
        return rc;
    context_set_path(c, "identity_directory", a->directory);
    return context_save(c, a->machines_document, certificate, key, err);
}

int user_context_link_key(const struct context *c, const struct authority *a, struct err *err)
{
    _cleanup_(freep) char *path = people_path(c, a, "key"), *target = realpath(c->key, NULL);
    _cleanup_(freep) char *link = xasprintf("%s.link", path);
    _cleanup_(args_wipep) char *key = NULL;
    struct stat st;
    int rc = file_read(c->key, FILE_MAX, &key, NULL, err);
    if (rc < 0 || (lstat(path, &st) == 0 && S_ISREG(st.st_mode) &&
                   (rc = file_write_key(path, key, FILE_KEY_MODE, FILE_ANY_GROUP, err)) < 0))
        return rc;
    unlink(link);
    if (target != NULL && symlink(target, link) == 0)
        return rename(link, path) == 0 ? 0 : err_set(err, ERR_IO, "%s: %m", path);
    unlink(path); /* a file system without links, such as that of a USB stick */
    return 0;
}

struct validity {
    char key[HASH_HEX_SIZE];
    time_t from, to;
};

static bool read_validity(const char *pem, struct validity *ret)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct err err;
    if (chain_read(pem, &chain, &err) < 0 || spki_digest(chain.crts[0], ret->key, &err) < 0)
        return false;
    ret->from = gnutls_x509_crt_get_activation_time(chain.crts[0]);
    ret->to = gnutls_x509_crt_get_expiration_time(chain.crts[0]);
    return true;
}

bool user_same_key(const char *a, const char *b)
{
    struct validity x, y;
    return read_validity(a, &x) && read_validity(b, &y) && strcmp(x.key, y.key) == 0;
}

static bool is_renewal(const char *old, const char *new)
{
    struct validity x, y;
    return read_validity(old, &x) && read_validity(new, &y) && strcmp(x.key, y.key) == 0 &&
           (y.from >= x.from || y.to > x.to);
}

int user_context_refresh(const struct authority *a, struct err *err)
{
    _cleanup_json_ json_t *names = context_names();
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < json_array_size(names); i++) {
        _cleanup_(context_freep) struct context *c = NULL;
        _cleanup_(freep) char *old = NULL, *new = NULL;
        struct err ignored;
        if (context_open(json_string_value(json_array_get(names, i)), &c, &ignored) < 0 ||
            !is_of(c, a))
            continue;
        _cleanup_(freep) char *path = people_path(c, a, "pem");
        bool renewed = file_read(c->certificate, FILE_MAX, &old, NULL, &ignored) == 0 &&
                       file_read(path, FILE_MAX, &new, NULL, &ignored) == 0 && is_renewal(old, new);
        rc = context_save(c, a->machines_document, renewed ? new : NULL, NULL, err);
    }
    return rc;
}
