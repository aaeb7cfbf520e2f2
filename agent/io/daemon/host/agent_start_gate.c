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

struct gate_caller {
    uv_pipe_t pipe;
    struct gate_socket *socket;
    struct gate_caller *next;
    uint64_t token; /* 0: the line is incomplete */
    char line[96 + DISK_KEYS_MAX * DISK_KEY_TEXT_LEN];
    size_t len;
    char departed[UUID_SIZE]; /* the VM of START_GATE_ASK_GONE or START_GATE_ASK_FREE, or "" */
    const char *name;         /* of START_GATE_ASK_GONE: that VM's name, in `line` */
    bool only_running;        /* of START_GATE_ASK_FREE */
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
        c->only_running = strcmp(listed, START_GATE_ONLY_RUNNING) == 0;
        memcpy(c->departed, uuid, sizeof c->departed);
        call.method = (char *)"GET";
        call.path = (char *)"/v1/ha";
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
        return xstrdup("the leader is not available to say where it is");
    if (json_array_size(json_object_get(answer, "unlisted_hosts")) > 0)
        return xstrdup("may be on a host that does not report its VMs");
    return NULL;
}

static bool may_have_failed(const json_t *inventory, const char *name)
{
    JSON_EACH (host, json_object_get(inventory, "hosts"))
        if (json_path_equals(host, "host", name))
            return !json_path_is_true(host, "reachable") && !json_path_is_true(host, "in_standby");
    return true;
}

/* Returns NULL unless the answer to GET /v1/ha shows the VM on another host. A VM that is down or
 * whose host has failed may need a restore. Unlike the list of VMs, the inventory does not
 * follow a second definition. */
static char *describe_other_copy(const struct gate_caller *c, const json_t *inventory)
{
    JSON_EACH (vm, json_object_get(inventory, "vms")) {
        if (!json_path_equals(vm, "uuid", c->departed))
            continue;
        const char *host = text_of(vm, "host");
        if (strcmp(host, c->socket->agent->config->host) == 0 || may_have_failed(inventory, host))
            return NULL;
        if (json_path_equals(vm, "availability", "down") ||
            json_path_equals(vm, "availability", "unknown"))
            return NULL;
        if (c->only_running && json_path_equals(vm, "availability", "stopped"))
            return NULL;
        return xasprintf("is now on %s", host);
    }
    return NULL;
}

static char *find_refusal(const struct gate_caller *c, const json_t *answer)
{
    if (c->name != NULL)
        return describe_departed_vm(c, answer);
    if (c->departed[0] != '\0')
        return describe_other_copy(c, answer);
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
