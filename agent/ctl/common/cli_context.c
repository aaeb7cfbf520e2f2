#include "agent/ctl/common/cli_context.h"

#include <pthread.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "proto/canon.h"

#define LEARN_EVERY_MS ((msec)10 * 60000) /* the list of hosts costs an additional request */
#define LOCAL_CLUSTER "/etc/pki/skein/cluster.json"

/* A struct cli has no destructor, and borrows from here until the process ends. */
static struct loaded {
    struct context *context;
    char *url, *certificate;
    struct loaded *next;
} * all_loaded;

static struct err failure; /* why the context could not be read */
static bool learned;
static pthread_mutex_t servers_lock = PTHREAD_MUTEX_INITIALIZER; /* the console has threads */

/* On one of the cluster's own hosts, commands are about that host and use its socket. */
static bool is_local(const struct context *c)
{
    struct cluster cluster;
    struct err err;
    return access(CLI_SOCKET, W_OK) == 0 && cluster_load(LOCAL_CLUSTER, &cluster, &err) == 0 &&
           strcmp(cluster.uuid, context_text(c, "cluster_uuid")) == 0;
}

void cli_context_apply(struct cli *cli)
{
    struct context *c = NULL;
    bool socket = cli->socket != NULL && cli->url == NULL;
    bool complete = cli->url != NULL && cli->tls_certificate != NULL && cli->tls_key != NULL &&
                    cli->tls_ca != NULL;
    failure = (struct err){0};
    learned = false;
    if (cli->local || (socket && cli->context_name == NULL))
        return;
    if (context_open(cli->context_name, &c, complete ? &(struct err){0} : &failure) < 0 ||
        c == NULL)
        return;
    struct loaded *l = xcalloc(1, sizeof *l);
    *l = (struct loaded){.context = c, .next = all_loaded};
    all_loaded = l;
    cli->context = c;
    if (cli->tls_ca == NULL)
        cli->tls_ca = c->ca;
    if (cli->tls_certificate == NULL && cli->tls_key != NULL)
        cli->tls_certificate = l->certificate = args_certificate(cli->tls_key);
    if (cli->tls_certificate == NULL)
        cli->tls_certificate = c->certificate;
    if (cli->tls_key == NULL)
        cli->tls_key = c->key;
    const char *first = text_at(json_array_get(json_object_get(c->doc, "servers"), 0), "url");
    if (socket || cli->url != NULL || first == NULL || is_local(c))
        return;
    cli->url = l->url = xstrdup(first);
    cli->fails_over = true;
}

int cli_context_check(struct err *err)
{
    return failure.code == ERR_OK ? 0 : err_set(err, failure.code, "%s", failure.msg);
}

json_t *cli_context_servers(const struct cli *cli)
{
    if (cli->url == NULL || !cli->fails_over)
        return json_pack("[{s:s*}]", "url", cli->url);
    pthread_mutex_lock(&servers_lock);
    json_t *servers = json_deep_copy(json_object_get(cli->context->doc, "servers"));
    pthread_mutex_unlock(&servers_lock);
    for (size_t i = json_array_size(servers); cli->avoid != NULL && i-- > 0;)
        if (json_array_size(servers) > 1 &&
            strcmp(text_or(json_array_get(servers, i), "host", ""), cli->avoid) == 0)
            json_array_remove(servers, i);
    return servers;
}

/* Stores only the servers, because another command may have changed the rest in the meantime. A
 * read-only configuration is not an error. */
static void store_servers(const struct context *c)
{
    _cleanup_(context_freep) struct context *stored = NULL;
    struct err err;
    if (context_read(c->directory, &stored, &err) < 0)
        return;
    json_object_set(stored->doc, "servers", json_object_get(c->doc, "servers"));
    json_object_set_new(stored->doc, "learned_ms",
                        json_integer(json_integer_at_path(c->doc, "learned_ms")));
    context_save(stored, NULL, NULL, NULL, &err);
}

void cli_context_prefer(const struct cli *cli, const char *url)
{
    pthread_mutex_lock(&servers_lock);
    json_t *servers = json_object_get(cli->context->doc, "servers");
    /* The servers that did not answer move to the end. */
    for (size_t i = json_array_size(servers);
         i > 0 && strcmp(text_or(json_array_get(servers, 0), "url", ""), url) != 0; i--) {
        json_array_append(servers, json_array_get(servers, 0));
        json_array_remove(servers, 0);
    }
    json_object_del(cli->context->doc, "learned_ms");
    store_servers(cli->context);
    pthread_mutex_unlock(&servers_lock);
}

bool cli_context_should_learn(const struct cli *cli)
{
    if (cli->url == NULL || !cli->fails_over)
        return false;
    pthread_mutex_lock(&servers_lock);
    msec age = args_now() - json_integer_value(json_object_get(cli->context->doc, "learned_ms"));
    bool due = !learned && (age < 0 || age > LEARN_EVERY_MS);
    learned = learned || due;
    pthread_mutex_unlock(&servers_lock);
    return due;
}

void cli_context_learn(const struct cli *cli, const json_t *hosts)
{
    if (cli->url == NULL || !cli->fails_over)
        return;
    pthread_mutex_lock(&servers_lock);
    json_t *doc = cli->context->doc;
    _cleanup_json_ json_t *before = json_deep_copy(json_object_get(doc, "servers"));
    msec age = args_now() - json_integer_value(json_object_get(doc, "learned_ms"));
    context_learn(cli->context, hosts);
    if (age < 0 || age > LEARN_EVERY_MS || !json_equal(before, json_object_get(doc, "servers"))) {
        json_object_set_new(doc, "learned_ms", json_integer(args_now()));
        store_servers(cli->context);
    }
    pthread_mutex_unlock(&servers_lock);
}

const char *cli_passphrase_file(const struct cli *cli, const char *key)
{
    const char *file = getenv("SKEIN_PASSPHRASE_FILE");
    if (file != NULL && file[0] != '\0')
        return file;
    if (cli->context == NULL || key == NULL || strcmp(key, cli->context->key) != 0)
        return NULL;
    file = context_text(cli->context, "passphrase_file");
    return access(file, R_OK) == 0 ? file : NULL;
}

int cli_identity_directory(const struct cli *cli, const char **directory)
{
    if (*directory == NULL && cli->context != NULL)
        *directory = text_at(cli->context->doc, "identity_directory");
    if (*directory != NULL)
        return 0;
    if (failure.code != ERR_OK)
        return cli_usage(cli, "%s", failure.msg);
    return cli_usage(cli, "--directory is missing: this command requires the cluster's identity "
                          "directory");
}
