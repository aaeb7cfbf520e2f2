#include "agent/io/hypervisor/pods/cgroup.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

#define TEXT_MAX 8192 /* memory.stat has 2 KB, and a launcher's pod a dozen processes */
#define POD_DEPTH 3   /* container, and what runtime and KubeVirt make below it */

bool cgroup_pod_uid(const char *folder, char ret[UUID_SIZE])
{
    const char *pod = strstr(folder, "-pod");
    const char *uid = strncmp(folder, "pod", 3) == 0 ? folder + 3 : pod != NULL ? pod + 4 : "";
    if (strcspn(uid, ".") != UUID_SIZE - 1)
        return false;
    for (size_t i = 0; i < UUID_SIZE - 1; i++)
        ret[i] = (char)(uid[i] == '_' ? '-' : uid[i]);
    ret[UUID_SIZE - 1] = '\0';
    return uuid_is_valid(ret);
}

int64_t cgroup_number(const char *text, const char *key)
{
    size_t n = strlen(key);
    while (n > 0 && (strncmp(text, key, n) != 0 || text[n] != ' ')) {
        if ((text = strchr(text, '\n')) == NULL)
            return QUANTITY_UNKNOWN;
        text++;
    }
    text += n + (n > 0);
    return isdigit((unsigned char)*text) ? strtoll(text, NULL, 10) : QUANTITY_UNKNOWN;
}

int64_t cgroup_count_cpus(const char *list)
{
    int64_t n = 0;
    while (isdigit((unsigned char)*list)) {
        char *end;
        int64_t first = strtoll(list, &end, 10), last = first;
        if (*end == '-')
            last = strtoll(end + 1, &end, 10);
        if (last < first)
            return QUANTITY_UNKNOWN;
        n = sat_add(sat_add(n, last - first), 1);
        list = end + (*end == ',');
    }
    return n > 0 ? n : QUANTITY_UNKNOWN;
}

/* ---- reading ---- */

struct tree {
    bool v2;
    char *cpu, *memory, *pids; /* the hierarchies' roots: one and the same in v2 */
    const char *proc;
    bool blind;       /* a process has no number here: we are in a PID namespace of our own */
    int seen, hidden; /* pods that have processes: listed ones, or none that is */
    int trouble;      /* an errno: something is there, and could not be read */
    char text[TEXT_MAX];
};

static void tree_done(struct tree *t)
{
    free(t->cpu);
    free(t->memory);
    free(t->pids);
}

/* Pods and processes end at any time; anything else must not look as if they had. */
static void note_errno(struct tree *t)
{
    if (errno != ENOENT && errno != ENOTDIR && errno != ESRCH && errno != ENODEV)
        t->trouble = errno;
}

/* Valid until the next; "": there is no such file. */
static const char *read_text(struct tree *t, const char *root, const char *folder, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s/%s", root, folder, name);
    _cleanup_(fclosep) FILE *file = fopen(path, "re");
    t->text[0] = '\0';
    if (file == NULL) {
        note_errno(t);
        return t->text;
    }
    t->text[fread(t->text, 1, TEXT_MAX - 1, file)] = '\0';
    return t->text;
}

static struct cgroup_use read_use(struct tree *t, const char *folder)
{
    const char *current = t->v2 ? "memory.current" : "memory.usage_in_bytes";
    int64_t cpu = t->v2 ? cgroup_number(read_text(t, t->cpu, folder, "cpu.stat"), "usage_usec")
                        : cgroup_number(read_text(t, t->cpu, folder, "cpuacct.usage"), "");
    int64_t bytes = cgroup_number(read_text(t, t->memory, folder, current), "");
    int64_t idle = cgroup_number(read_text(t, t->memory, folder, "memory.stat"),
                                 t->v2 ? "inactive_file" : "total_inactive_file");
    return (struct cgroup_use){
        .cpu_us = t->v2 || cpu < 0 ? cpu : cpu / 1000,
        .memory_mib = bytes < 0 ? bytes : MAX(bytes - MAX(idle, 0), 0) >> 20,
    };
}

/* The folders in one, as paths from the root, then NULL. */
static char **list_folders(struct tree *t, const char *folder)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", t->cpu, folder);
    char **folders = NULL;
    size_t n = 0, cap = 0;
    _cleanup_(closedirp) DIR *dir = opendir(path);
    if (dir == NULL)
        note_errno(t);
    for (struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
        if ((e->d_type == DT_DIR || e->d_type == DT_UNKNOWN) && e->d_name[0] != '.')
            ARRAY_APPEND(folders, n, cap, xasprintf("%s/%s", folder, e->d_name));
    ARRAY_RESERVE(folders, cap, n + 1);
    folders[n] = NULL;
    return folders;
}

static void folders_free(char ***folders)
{
    for (char **each = *folders; *each != NULL; each++)
        free(*each);
    free(*folders);
}

enum { HAS_LAUNCHER = 1, HAS_QEMU = 2, HAS_ANY = 4 };

/* A pod alone proves nothing: it is there before its VM arrives, and after it has left. */
static unsigned find_programs(struct tree *t, const char *folder, int depth)
{
    _cleanup_(freep) char *pids = xstrdup(read_text(t, t->cpu, folder, "cgroup.procs"));
    unsigned found = 0;
    char *rest = NULL;
    for (char *pid = strtok_r(pids, "\n", &rest); pid != NULL; pid = strtok_r(NULL, "\n", &rest)) {
        const char *name = read_text(t, t->proc, pid, "comm");
        t->blind |= strcmp(pid, "0") == 0;
        found |= HAS_ANY;
        if (strncmp(name, "virt-launcher", 13) == 0)
            found |= HAS_LAUNCHER;
        if (strncmp(name, "qemu-kvm", 8) == 0 || strncmp(name, "qemu-system", 11) == 0)
            found |= HAS_QEMU;
    }
    _cleanup_(folders_free) char **below = list_folders(t, folder);
    for (char **each = below; *each != NULL && depth > 0; each++)
        found |= find_programs(t, *each, depth - 1);
    return found;
}

static bool runs_a_vm(struct tree *t, const char *pod)
{
    unsigned found = find_programs(t, pod, POD_DEPTH);
    t->seen += found != 0;
    t->hidden += found == 0 && cgroup_number(read_text(t, t->pids, pod, "pids.current"), "") > 0;
    return found == (HAS_LAUNCHER | HAS_QEMU | HAS_ANY);
}

/* Guaranteed pods are right below the top, the others in a folder of their class. */
static void find_pods(struct tree *t, const char *folder, bool top, struct cgroup_node *node)
{
    _cleanup_(folders_free) char **below = list_folders(t, folder);
    for (char **each = below; *each != NULL; each++) {
        struct cgroup_pod pod;
        if (!cgroup_pod_uid(strrchr(*each, '/') + 1, pod.uid)) {
            if (top)
                find_pods(t, *each, false, node);
        } else if (runs_a_vm(t, *each)) {
            pod.use = read_use(t, *each);
            ARRAY_APPEND(node->pods, node->n_pods, node->cap_pods, pod);
        }
    }
}

static bool exists(const char *root, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", root, name);
    return access(path, F_OK) == 0;
}

/* The kubelet limits all pods to what it has not reserved for the system. */
static void read_machine(struct tree *t, const char *root, const char *top,
                         struct cgroup_node *node)
{
    int64_t machine = sat_mul(sysconf(_SC_PHYS_PAGES), sysconf(_SC_PAGESIZE));
    int64_t limit = cgroup_number(
        read_text(t, t->memory, top, t->v2 ? "memory.max" : "memory.limit_in_bytes"), "");
    node->memory_mib = (limit > 0 ? MIN(limit, machine) : machine) >> 20;
    node->cores = cgroup_count_cpus(t->v2 ? read_text(t, root, ".", "cpuset.cpus.effective")
                                          : read_text(t, root, "cpuset", "cpuset.cpus"));
    if (node->cores == QUANTITY_UNKNOWN)
        node->cores = sysconf(_SC_NPROCESSORS_ONLN);
    node->pressure_cpu = probe_psi_parse(read_text(t, root, ".", "cpu.pressure"));
    node->pressure_memory = probe_psi_parse(read_text(t, root, ".", "memory.pressure"));
    node->pressure_io = probe_psi_parse(read_text(t, root, ".", "io.pressure"));
    node->use = read_use(t, top);
}

int cgroup_read(const char *root, const char *proc, struct cgroup_node *ret, struct err *err)
{
    _cleanup_(tree_done) struct tree t = {.v2 = exists(root, "cgroup.controllers"), .proc = proc};
    struct cgroup_node node = {0};
    t.cpu = xasprintf("%s%s", root, t.v2 ? "" : "/cpu,cpuacct");
    t.memory = xasprintf("%s%s", root, t.v2 ? "" : "/memory");
    t.pids = xasprintf("%s%s", root, t.v2 ? "" : "/pids");
    const char *top = exists(t.cpu, "kubepods.slice") ? "kubepods.slice" : "kubepods";
    if (!exists(t.cpu, top))
        return err_set(err, ERR_UNAVAILABLE,
                       "%s has no cgroup kubepods or kubepods.slice: either no kubelet runs on "
                       "this node, or this path is not the node's own cgroup tree",
                       root);
    read_machine(&t, root, top, &node);
    find_pods(&t, top, true, &node);
    /* v1 leaves out what has no number here. The one pod that is seen may be our own. */
    t.blind |= !t.v2 && t.hidden > 0 && t.seen <= 1;
    if (t.blind || t.trouble != 0) {
        cgroup_node_done(&node);
        return err_set(err, ERR_UNAVAILABLE, "cannot inspect the pods in %s: %s", root,
                       t.blind ? "run the agent in the node's PID namespace (hostPID)"
                               : strerror(t.trouble));
    }
    *ret = node;
    return 0;
}

void cgroup_node_done(struct cgroup_node *node)
{
    free(node->pods);
    *node = (struct cgroup_node){0};
}
