/* driver.c - KubeVirt as a manager: lists its cluster, and makes, follows and deletes migrations.
 *
 * A move's mark is its instance's "namespace/name", and its migration is named by its key: the API
 * server stores one object of a name, so a request that arrives twice moves nothing twice. */
#include <pthread.h>
#include <stdio.h>

#include "agent/io/managers/kubevirt/api.h"
#include "agent/io/managers/kubevirt/cluster.h"
#include "agent/io/managers/kubevirt/kubevirt.h"
#include "agent/io/managers/kubevirt/vmim.h"
#include "proto/base/clock.h"

#define NODES "/api/v1/nodes"
#define GROUP "/apis/kubevirt.io/v1"
#define INSTANCES "/virtualmachineinstances"
#define MIGRATIONS "/virtualmachineinstancemigrations"
/* An unknown field is refused, not dropped; what the server has not stored in time it never will.
 */
#define CREATE "?fieldValidation=Strict&timeout=10s"
#define LOOK_MS 60000 /* in which a look may ask for pages */
#define TRACES 256    /* more moves than any cluster makes at once */

/* That a migration existed. Once it has vanished, that tells its abort from a request that is still
 * on its way; a restarted agent has to wait that out. */
struct trace {
    char key[sizeof(((struct manager_move *)NULL)->key)];
    bool strayed;
};

struct kubevirt {
    struct manager_driver base;
    struct kube_api api;
    pthread_mutex_t lock; /* of what follows */
    json_t *names;        /* UUID: "namespace/name", as of the last look */
    struct trace traces[TRACES];
    size_t n_traces; /* ever */
};

static int kubevirt_open(const struct manager_conf *conf, struct manager_driver **ret,
                         struct err *err)
{
    struct kube_api api;
    int rc = kube_api_init(&api, conf, err);
    if (rc < 0)
        return rc;
    struct kubevirt *k = xcalloc(1, sizeof *k);
    k->base.ops = &manager_kubevirt_ops;
    k->api = api;
    pthread_mutex_init(&k->lock, NULL);
    *ret = &k->base;
    return 0;
}

static void kubevirt_close(struct manager_driver *m)
{
    struct kubevirt *k = (struct kubevirt *)m;
    kube_api_done(&k->api);
    json_decref(k->names);
    pthread_mutex_destroy(&k->lock);
    free(k);
}

/* What is known of the move's migration, after noting that it exists or strays. Its key is "" where
 * it was never seen. */
static struct trace trace(struct kubevirt *k, const struct manager_move *move, bool exists,
                          bool strays)
{
    struct trace none = {0}, *t = &none;
    pthread_mutex_lock(&k->lock);
    for (size_t i = 0; i < TRACES; i++)
        if (strcmp(k->traces[i].key, move->key) == 0)
            t = &k->traces[i];
    if (t == &none && exists) {
        t = &k->traces[k->n_traces++ % TRACES];
        memcpy(t->key, move->key, sizeof t->key);
        t->strayed = false;
    }
    t->strayed |= strays;
    struct trace copy = *t;
    pthread_mutex_unlock(&k->lock);
    return copy;
}

/* ---- the cluster ---- */

static int list_cluster(const struct kubevirt *k, msec deadline, Skein__ManagerFacts **ret,
                        struct err *err)
{
    _cleanup_(kube_cluster_freep) struct kube_cluster *cluster = kube_cluster_new();
    struct kube_list lists[] = {
        {.path = NODES, .each = kube_cluster_add_node},
        {.path = GROUP MIGRATIONS, .each = kube_cluster_add_migration, .metadata = true},
        {.path = GROUP INSTANCES, .each = kube_cluster_add_instance}};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        lists[i].arg = cluster;
        lists[i].deadline_mono = deadline;
        int rc = kube_list(&k->api, &lists[i], err);
        if (rc < 0)
            return rc;
    }
    *ret = kube_cluster_take_facts(cluster);
    return 0;
}

static int kubevirt_look(struct manager_driver *m, Skein__ManagerFacts **ret, struct err *err)
{
    struct kubevirt *k = (struct kubevirt *)m;
    struct err own;
    msec deadline = clock_mono() + LOOK_MS;
    int rc = list_cluster(k, deadline, ret, &own);
    if (rc == -(int)ERR_EXPIRED)
        rc = list_cluster(k, deadline, ret, &own);
    if (rc < 0)
        return err_set(err, own.code, "%s", own.msg);
    json_t *names = json_object();
    for (size_t i = 0; i < (*ret)->n_vms; i++)
        json_object_set_new(names, (*ret)->vms[i]->vm->uuid, json_string((*ret)->vms[i]->vm->name));
    pthread_mutex_lock(&k->lock);
    json_decref(k->names);
    k->names = names;
    pthread_mutex_unlock(&k->lock);
    return 0;
}

/* ---- one move ---- */

/* The paths of a move's objects. */
struct paths {
    char *instance, *migrations, *migration;
    const char *name; /* of the instance; borrowed from the mark */
};

static void paths_done(struct paths *p)
{
    free(p->instance);
    free(p->migrations);
    free(p->migration);
}

static int paths_init(struct paths *p, const struct manager_move *move, const char *mark,
                      struct err *err)
{
    size_t n = strcspn(mark, "/");
    _cleanup_(freep) char *space = xasprintf("%.*s", (int)n, mark);
    p->name = mark + n + (mark[n] == '/');
    if (!kube_is_name(space) || !kube_is_name(p->name) || !kube_is_name(move->key) ||
        !kube_is_name(move->from) || !kube_is_name(move->to))
        return err_set(err, ERR_INVALID,
                       "cannot migrate \"%s\" from %s to %s with KubeVirt: a name is not a valid "
                       "Kubernetes name",
                       mark, move->from, move->to);
    p->instance = xasprintf(GROUP "/namespaces/%s" INSTANCES "/%s", space, p->name);
    p->migrations = xasprintf(GROUP "/namespaces/%s" MIGRATIONS, space);
    p->migration = xasprintf("%s/" VMIM_PREFIX "%s", p->migrations, move->key);
    return 0;
}

static int get_node(const struct kubevirt *k, const char *name, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf(NODES "/%s", name);
    return kube_call(&k->api, "GET", path, NULL, ret, err);
}

static void count_all(void *n, const json_t *item)
{
    *(size_t *)n += item != NULL;
}

static void count_open(void *n, const json_t *migration)
{
    *(size_t *)n += vmim_is_open(migration);
}

static int count(const struct kubevirt *k, struct kube_list list, size_t *ret, struct err *err)
{
    list.metadata = true;
    list.deadline_mono = clock_mono() + 1000;
    list.arg = ret;
    return kube_list(&k->api, &list, err);
}

/* A migration names its node by a label, which is anybody's to set. */
static int check_hostname(const struct kubevirt *k, const json_t *node, struct err *err)
{
    const char *hostname = kube_label(node, KUBE_HOSTNAME);
    struct kube_list list = {
        .path = NODES, .label = KUBE_HOSTNAME, .value = hostname, .each = count_all};
    size_t n = 0;
    int rc = hostname != NULL ? count(k, list, &n, err) : 0;
    if (rc < 0 || n == 1)
        return rc;
    return err_set(err, ERR_INCOMPATIBLE,
                   "KubeVirt cannot target node %s: the node needs a unique " KUBE_HOSTNAME
                   " label",
                   text_of(node, "metadata.name"));
}

static int too_old(struct err *err)
{
    return err_set(err, ERR_INCOMPATIBLE,
                   "this version of KubeVirt cannot migrate to a chosen node: addedNodeSelector "
                   "requires KubeVirt 1.6 or later");
}

/* With the codes of prepare(). */
static int create(const struct kubevirt *k, const struct manager_move *move, const struct paths *p,
                  const json_t *to, bool dry, json_t **ret, struct err *err)
{
    const char *hostname = kube_label(to, KUBE_HOSTNAME);
    if (hostname == NULL)
        return check_hostname(k, to, err);
    json_auto_t *migration = vmim_new(move, p->name, hostname);
    _cleanup_(freep) char *path =
        xasprintf("%s" CREATE "%s", p->migrations, dry ? "&dryRun=All" : "");
    int rc = kube_call(&k->api, "POST", path, migration, ret, err);
    if (dry && rc == -(int)ERR_UNKNOWN)
        err->code = ERR_UNAVAILABLE;
    else if (rc == -(int)ERR_INVALID && strstr(err->msg, "addedNodeSelector") != NULL)
        return too_old(err);
    else if (rc == -(int)ERR_INVALID)
        err->code =
            strstr(err->msg, "in-flight migration") != NULL ? ERR_CONFLICT : ERR_INCOMPATIBLE;
    return rc < 0 ? -(int)err->code : 0;
}

static int check(const struct kubevirt *k, const struct manager_move *move, const struct paths *p,
                 struct err *err)
{
    json_auto_t *vmi = NULL, *from = NULL, *to = NULL, *tried = NULL;
    struct kube_list others = {
        .path = p->migrations, .label = VMIM_VMI_LABEL, .value = p->name, .each = count_open};
    size_t open = 0;
    int rc = kube_find(&k->api, p->instance, &vmi, err);
    if (rc == 0 && vmi == NULL)
        return err_set(err, ERR_CONFLICT, "the VM is no longer running in KubeVirt");
    if (rc < 0 || count(k, others, &open, err) < 0 || get_node(k, move->from, &from, err) < 0 ||
        get_node(k, move->to, &to, err) < 0 || vmim_check(move, vmi, open > 0, from, to, err) < 0 ||
        check_hostname(k, to, err) < 0 || create(k, move, p, to, true, &tried, err) < 0)
        return -(int)err->code;
    return vmim_is_aimed(tried) ? 0 : too_old(err);
}

static int kubevirt_prepare(struct manager_driver *m, const struct manager_move *move,
                            char ret_mark[MANAGER_TEXT_MAX], struct err *err)
{
    struct kubevirt *k = (struct kubevirt *)m;
    _cleanup_(paths_done) struct paths p = {0};
    pthread_mutex_lock(&k->lock);
    snprintf(ret_mark, MANAGER_TEXT_MAX, "%s", text_of(k->names, move->uuid));
    pthread_mutex_unlock(&k->lock);
    if (ret_mark[0] == '\0')
        return err_set(err, ERR_CONFLICT, "the VM is not in KubeVirt's list of VMs");
    int rc = paths_init(&p, move, ret_mark, err);
    return rc < 0 ? rc : check(k, move, &p, err);
}

static int kubevirt_begin(struct manager_driver *m, const struct manager_move *move,
                          struct err *err)
{
    struct kubevirt *k = (struct kubevirt *)m;
    _cleanup_(paths_done) struct paths p = {0};
    json_auto_t *to = NULL, *ours = NULL;
    struct err why = {0};
    if (paths_init(&p, move, move->mark, err) < 0 || get_node(k, move->to, &to, err) < 0)
        return -(int)err->code;
    create(k, move, &p, to, false, NULL, &why);
    /* KubeVirt's admission comes before the store: a repeated request is refused as a second
     * migration of the VM while the first is open, and as AlreadyExists otherwise. */
    if (why.code == ERR_CONFLICT && kube_find(&k->api, p.migration, &ours, NULL) < 0)
        why.code = ERR_UNKNOWN;
    if (why.code != ERR_OK && why.code != ERR_EXISTS && ours == NULL)
        return err_set(err, why.code, "%s", why.msg);
    trace(k, move, true, false);
    return 0;
}

static int kubevirt_abort(struct manager_driver *m, const struct manager_move *move,
                          struct err *err)
{
    struct kubevirt *k = (struct kubevirt *)m;
    _cleanup_(paths_done) struct paths p = {0};
    json_auto_t *migration = NULL;
    if (paths_init(&p, move, move->mark, err) < 0 ||
        kube_find(&k->api, p.migration, &migration, err) < 0)
        return -(int)err->code;
    if (!vmim_is_open(migration)) /* one that has ended stays, and says how */
        return 0;
    trace(k, move, true, false);
    return kube_call(&k->api, "DELETE", p.migration, NULL, NULL, err);
}

static int kubevirt_follow(struct manager_driver *m, const struct manager_move *move,
                           struct manager_progress *ret, struct err *err)
{
    struct kubevirt *k = (struct kubevirt *)m;
    _cleanup_(paths_done) struct paths p = {0};
    json_auto_t *migration = NULL, *vmi = NULL;
    if (paths_init(&p, move, move->mark, err) < 0 ||
        kube_find(&k->api, p.migration, &migration, err) < 0 ||
        kube_find(&k->api, p.instance, &vmi, err) < 0)
        return -(int)err->code;
    bool strays = vmim_is_open(migration) && vmim_strays(move, migration, vmi);
    struct trace known = trace(k, move, migration != NULL, strays);
    if (strays && kubevirt_abort(m, move, err) < 0)
        return -(int)err->code;
    vmim_progress(move, migration, vmi, known.key[0] != '\0', ret);
    if (known.strayed && ret->cancelled) {
        ret->cancelled = false;
        snprintf(ret->text, sizeof ret->text,
                 "the migration was aborted because it targeted another node instead of %.100s",
                 move->to);
    }
    return 0;
}

const struct manager_ops manager_kubevirt_ops = {
    .open = kubevirt_open,
    .close = kubevirt_close,
    .look = kubevirt_look,
    .prepare = kubevirt_prepare,
    .begin = kubevirt_begin,
    .follow = kubevirt_follow,
    .abort = kubevirt_abort,
};
