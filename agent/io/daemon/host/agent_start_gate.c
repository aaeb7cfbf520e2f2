#include "agent/io/daemon/host/agent_start_gate.h"

#include <stdio.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/core/execution/start_gate.h"
#include "agent/io/base/background.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/hypervisor/start_gate.h"
#include "proto/base/log.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define BACKLOG 128
#define NO_LEADER "the leader is not available to say where it is"

/* What this host's own records say about the VM of START_GATE_ASK_FREE. */
enum purpose {
    FOR_DEPARTED, /* it has left, so it starts only if the inventory allows that */
    FOR_RETURN,   /* it has left and come back, so only a running copy stops it */
    FOR_BOOT,     /* it was here before the boot, and may have been restored elsewhere */
};

struct gate_caller {
    uv_pipe_t pipe;
    struct gate_socket *socket;
    struct gate_caller *next;
    uint64_t token; /* 0: the line is incomplete */
    char line[96 + DISK_KEYS_MAX * DISK_KEY_TEXT_LEN];
    size_t len;
    char departed[UUID_SIZE]; /* the VM of START_GATE_ASK_GONE or START_GATE_ASK_FREE, or "" */
    const char *name;         /* of START_GATE_ASK_GONE: that VM's name, in `line` */
    enum purpose purpose;     /* of START_GATE_ASK_FREE */
};

struct gate_socket {
    uv_pipe_t pipe;
    struct agent *agent;
    struct gate_caller *callers;
    uint64_t asked;
    bool has_hook_files; /* skein-hostd did not respond when the hook announced them */
};

static void hang_up(struct gate_caller *c)
{
    struct gate_caller **at = &c->socket->callers;
    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    uv_close((uv_handle_t *)&c->pipe, background_free_handle_data);
}

/* Reads the files that libvirt's hook has left, to audit overrides and handle deferred starts. */
static void take_hook_files(struct gate_socket *g)
{
    struct agent *a = g->agent;
    _cleanup_json_ json_t *files = hostd_is_connected()
                                       ? hostd_take_start_gate_events()
                                       : start_gate_take_events(a->config->host_dir);
    g->has_hook_files = files == NULL;
    JSON_EACH (fields, json_object_get(files, "overrides"))
        agent_record(a, "ha.gate_overridden", "O", fields);
    JSON_EACH (uuid, json_object_get(files, "deferred")) {
        Skein__ApiCall call = SKEIN__API_CALL__INIT;
        call.method = (char *)"deferred";
        call.path = (char *)json_string_value(uuid);
        agent_step(a, &(struct event){.kind = EVENT_API, .token = START_GATE_TOKEN, .call = &call});
    }
}

void gate_socket_take_files_again(struct gate_socket *g)
{
    if (g != NULL && g->has_hook_files)
        take_hook_files(g);
}

/* Any line that is not a question says that the hook has left files for the agent. */
static void line_received(struct gate_caller *c)
{
    struct gate_socket *g = c->socket;
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    char kind[16], listed[16], uuid[UUID_SIZE];
    _cleanup_(freep) char *query = NULL;
    int keys_at = 0;
    if (sscanf(c->line, "%15s %15s %36s%n", kind, listed, uuid, &keys_at) != 3 ||
        !uuid_is_valid(uuid)) {
        take_hook_files(g);
        hang_up(c);
        return;
    }
    if (strcmp(kind, START_GATE_ASK_GONE) == 0) {
        char *name = c->line + keys_at + (c->line[keys_at] == ' ');
        name[strcspn(name, "\n")] = '\0';
        c->name = name;
        memcpy(c->departed, uuid, sizeof c->departed);
        call.method = (char *)"GET";
        call.path = (char *)"/v1/vms";
        call.query = (char *)"fields=uuid,name,host";
    } else if (strcmp(kind, START_GATE_ASK_FREE) == 0) {
        if (strcmp(listed, START_GATE_ONLY_RUNNING) == 0)
            c->purpose = FOR_RETURN;
        else if (strcmp(listed, START_GATE_AT_BOOT) == 0)
            c->purpose = FOR_BOOT;
        memcpy(c->departed, uuid, sizeof c->departed);
        call.method = (char *)"GET";
        call.path = (char *)"/v1/ha";
        call.query = query = xasprintf("uuid=%s", uuid);
    } else {
        call.method = kind;
        call.query = listed;
        call.path = uuid;
        call.has_body = 1;
        call.body = (ProtobufCBinaryData){c->len - (size_t)keys_at, (uint8_t *)c->line + keys_at};
    }
    c->token = START_GATE_TOKEN | ++g->asked;
    agent_step(g->agent, &(struct event){.kind = EVENT_API, .token = c->token, .call = &call});
}

static void give_buffer(uv_handle_t *handle, size_t suggested _unused_, uv_buf_t *ret)
{
    struct gate_caller *c = handle->data;
    *ret = uv_buf_init(c->line + c->len, (unsigned)(sizeof c->line - 1 - c->len));
}

static void bytes_received(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer _unused_)
{
    struct gate_caller *c = stream->data;
    if (n < 0) {
        hang_up(c);
        return;
    }
    c->len += (size_t)n;
    if (c->token == 0 && strchr(c->line, '\n') != NULL)
        line_received(c);
}

static void connected(uv_stream_t *stream, int status)
{
    struct gate_socket *g = stream->data;
    if (status < 0)
        return;
    struct gate_caller *c = xcalloc(1, sizeof *c);
    uv_pipe_init(stream->loop, &c->pipe, 0);
    c->pipe.data = c;
    c->socket = g;
    c->next = g->callers;
    g->callers = c;
    if (uv_accept(stream, (uv_stream_t *)&c->pipe) < 0 ||
        uv_read_start((uv_stream_t *)&c->pipe, give_buffer, bytes_received) < 0)
        hang_up(c);
}

struct gate_socket *gate_socket_open(struct agent *a)
{
    _cleanup_(freep) char *path = xasprintf("%s/" START_GATE_SOCKET, a->config->state_dir);
    struct gate_socket *g = xcalloc(1, sizeof *g);
    uv_pipe_init(&a->loop, &g->pipe, 0);
    g->pipe.data = g;
    g->agent = a;
    unlink(path);
    int rc = strlen(path) < sizeof((struct sockaddr_un){0}).sun_path ? uv_pipe_bind(&g->pipe, path)
                                                                     : UV_ENAMETOOLONG;
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&g->pipe, BACKLOG, connected);
    take_hook_files(g);
    if (rc == 0)
        return g;
    log_warn("the start gate cannot listen on %s: %s", path, uv_strerror(rc));
    gate_socket_close(g);
    return NULL;
}

void gate_socket_close(struct gate_socket *g)
{
    if (g == NULL)
        return;
    while (g->callers != NULL)
        hang_up(g->callers);
    uv_close((uv_handle_t *)&g->pipe, background_free_handle_data);
}

/* Returns NULL if the answer to GET /v1/vms proves that the VM was deleted or renamed. */
static char *describe_departed_vm(const struct gate_caller *c, const json_t *answer)
{
    JSON_EACH (vm, json_object_get(answer, "vms")) {
        if (!json_path_equals(vm, "uuid", c->departed))
            continue;
        if (!json_path_equals(vm, "name", c->name))
            return NULL;
        return xasprintf("is now on %s", text_of(vm, "host"));
    }
    if (!json_is_false(json_object_get(answer, "partial")))
        return xstrdup(NO_LEADER);
    if (json_array_size(json_object_get(answer, "unlisted_hosts")) > 0)
        return xstrdup("may be on a host that does not report its VMs");
    return NULL;
}

/* Returns NULL if the answer to GET /v1/ha lets a VM start whose record is on another host. Unlike
 * the list of VMs, the inventory does not follow a second definition. */
static char *describe_other_copy(const struct gate_caller *c, const json_t *inventory,
                                 const json_t *vm)
{
    const char *name = text_of(vm, "host");
    const json_t *host = json_find_object_by_string(json_at(inventory, "hosts"), "host", name);
    bool is_silent =
        !json_path_is_true(host, "reachable") && !json_path_is_true(host, "in_standby");
    bool is_down = json_path_equals(vm, "availability", "down");
    switch (c->purpose) {
    case FOR_BOOT:
        /* Otherwise this host may have the only copy. */
        if (!json_path_is_true(vm, "host_confirmed"))
            return NULL;
        break;
    case FOR_RETURN:
        if (is_silent || is_down || json_path_equals(vm, "availability", "stopped") ||
            json_path_equals(vm, "availability", "unknown"))
            return NULL;
        break;
    case FOR_DEPARTED:
        /* A VM needs a restore if its host is proven to be off, or has lost it. */
        if (is_silent && json_path_is_true(host, "proven"))
            return NULL;
        if (!is_silent && is_down && !json_path_is_true(vm, "host_confirmed"))
            return NULL;
        break;
    }
    return xasprintf("is now on %s%s", name, is_silent ? ", which is unreachable" : "");
}

static char *judge_inventory(const struct gate_caller *c, const json_t *inventory)
{
    const json_t *vms = json_at(inventory, "vms");
    if (!json_is_array(vms) && c->purpose == FOR_BOOT)
        return xstrdup(START_GATE_UNKNOWN);
    if (!json_is_array(vms) && c->purpose == FOR_DEPARTED)
        return xstrdup(NO_LEADER);
    const json_t *vm = json_find_object_by_string(vms, "uuid", c->departed);
    if (vm == NULL || json_path_equals(vm, "host", c->socket->agent->config->host))
        return NULL;
    return describe_other_copy(c, inventory, vm);
}

static char *find_refusal(const struct gate_caller *c, const json_t *answer)
{
    if (c->name != NULL)
        return describe_departed_vm(c, answer);
    if (c->departed[0] != '\0')
        return judge_inventory(c, answer);
    return copy_or_null(text_at(answer, "refusal"));
}

bool gate_socket_answered(struct gate_socket *g, uint64_t token, const void *text, size_t len)
{
    struct gate_caller *c = g != NULL ? g->callers : NULL;
    if (!start_gate_is_token(token))
        return false;
    while (c != NULL && c->token != token)
        c = c->next;
    if (c == NULL)
        return true;
    _cleanup_json_ json_t *answer = json_loadb(text, len, 0, NULL);
    _cleanup_(freep) char *refusal = find_refusal(c, answer);
    const char *line = refusal != NULL ? refusal : START_GATE_YES;
    uv_buf_t buffer = uv_buf_init((char *)(uintptr_t)line, (unsigned)strlen(line));
    if (answer != NULL)
        uv_try_write((uv_stream_t *)&c->pipe, &buffer, 1);
    hang_up(c);
    return true;
}
