/* fleet_context.c - the client configuration that skein setup leaves on the workstation. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/user_context.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/base/shell.h"

const char *fleet_find_admin_with_private_key(const struct fleet *f)
{
    const struct roster *roster = f->authority.roster;
    const char *found = NULL;
    for (size_t i = 0; i < roster->n_people; i++) {
        const struct roster_person *p = &roster->people[i];
        _cleanup_(freep) char *key = xasprintf("%s/people/%s.key", f->options->directory, p->name);
        if ((p->roles & ROLE_ADMIN) != 0 && access(key, R_OK) == 0 &&
            (found == NULL || strcmp(p->name, f->options->admin) == 0))
            found = p->name;
    }
    return found;
}

static int create(const struct fleet *f, const char *admin, struct err *err)
{
    const struct fleet_options *o = f->options;
    _cleanup_(context_freep) struct context *c = NULL;
    int rc = context_new(NULL, &f->authority.cluster, admin, &c, err);
    if (rc < 0)
        return rc;
    bool remembers = o->passphrase_file != NULL && args_is_regular_file(o->passphrase_file);
    if (remembers)
        context_set_path(c, "passphrase_file", o->passphrase_file);
    user_context_servers(c, NULL, &f->authority);
    if ((rc = user_context_copy(c, &f->authority, err)) < 0 ||
        (rc = context_use(c->name, err)) < 0 ||
        (f->is_new && (rc = user_context_link_key(c, &f->authority, err)) < 0))
        return rc;
    printf("\nThe current context is now %s, so skein commands on this machine use this cluster.\n"
           "Your admin key is %s.\n",
           c->name, c->key);
    if (remembers)
        printf("Commands read its passphrase from %s, or prompt if that file is gone.\n",
               o->passphrase_file);
    else if (f->is_new && o->passphrase_file == NULL)
        puts("The key has no passphrase.");
    printf("Back up %s and keep it offline. You need it only to manage hosts and users,\n"
           "and to recover from a lost admin key.\n",
           o->directory);
    return 0;
}

static void show_variables(const struct fleet *f, const char *admin)
{
    const char *directory = f->options->directory;
    _cleanup_(freep) char *api = fleet_with_port(f->hosts[0].address, "7443");
    printf("\nTo work with the cluster from here:\n  %s\n  %s\n",
           SHELL("export SKEIN_URL=https://%s SKEIN_TLS_CA=%s/machines.pem", api, directory),
           SHELL("export SKEIN_KEY=%s/people/%s.key SKEIN_TLS_CERT=%s/people/%s.pem", directory,
                 admin, directory, admin));
    if (f->options->passphrase_file != NULL)
        printf("  %s\n", SHELL("export SKEIN_PASSPHRASE_FILE=%s", f->options->passphrase_file));
}

void fleet_write_context(const struct fleet *f)
{
    _cleanup_(context_freep) struct context *c = context_find(f->authority.cluster.uuid, NULL);
    struct err err = {0};
    if (c != NULL) {
        user_context_servers(c, NULL, &f->authority);
        context_set_path(c, "identity_directory", f->options->directory);
        if (context_save(c, f->authority.machines_document, NULL, NULL, &err) < 0)
            fprintf(stderr, "warning: cannot update context %s: %s\n", c->name, err.msg);
        return;
    }
    const char *admin = f->options->leaving == NULL ? fleet_find_admin_with_private_key(f) : NULL;
    if (admin == NULL || (context_home() != NULL && create(f, admin, &err) == 0))
        return;
    if (err.code != ERR_OK)
        fprintf(stderr, "warning: cannot write the client configuration: %s\n", err.msg);
    if (f->is_new)
        show_variables(f, admin);
}
