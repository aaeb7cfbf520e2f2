/* start_gate_hook.c - what runs when libvirt is about to start a VM or to receive a migration.
 * libvirt passes the domain XML on the standard input, and shows the standard error to the user. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/base/module.h"
#include "agent/io/base/state_file.h"
#include "agent/io/host/boot.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/hypervisor/start_gate.h"
#include "planner/core/model/manager.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/base/units.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define XML_MAX (16u << 20)
#define AFTER_BOOT_S 600 /* libvirt-guests may restore many large VMs in turn */
#define OVERRIDE_S 600
#define INCOMING_S 60
#define GRANT_TIMEOUT_S 20 /* longer than the agent waits for the voters */
#define OTHER_TIMEOUT_S 5
#define DELETION_TRIES 5    /* a second apart; a VM that was just deleted may still be listed */
#define WRITER_TIMEOUT_S 10 /* longer than the agent waits for another writer to stop */
#define BOOT_WAIT_MS 10000  /* for the network, the agent and its first contact with the leader */
#define BOOT_RETRY_US 200000

struct gate_vm {
    const char *state_dir, *name;
    char uuid[UUID_SIZE];
    bool has_manager; /* another manager owns the VM, so Skein never protects it */
    char *xml;
    struct disk_keys disks;
};

/* Returns true if <metadata> has another manager's namespace. The hook has no XML parser, so it
 * relies on libvirt's indentation. For any other layout it returns false, the safe answer. */
static bool has_manager_metadata(const char *xml)
{
    char prefix[32], declared[32], space[64];
    for (const char *line = xml; (line = strstr(line + 1, "\n    <")) != NULL;) {
        int n =
            sscanf(line, " <%31[^: >]:%*[^ >] xmlns:%31[^=]=\"%63[^\"]", prefix, declared, space);
        if (n == 3 && strcmp(prefix, declared) == 0 && manager_of_space(space) != NULL)
            return true;
    }
    return false;
}

/* libvirt writes the domain's own <uuid> before any other element with that name. */
static bool read_domain(struct gate_vm *vm)
{
    _cleanup_(freep) char *xml = NULL;
    if (file_read_text("-", XML_MAX, &xml, NULL, NULL) < 0 || strstr(xml, "<uuid>") == NULL)
        return false;
    snprintf(vm->uuid, UUID_SIZE, "%s", strstr(xml, "<uuid>") + strlen("<uuid>"));
    vm->has_manager = has_manager_metadata(xml);
    vm->xml = TAKE_PTR(xml);
    return uuid_is_valid(vm->uuid);
}

/* Removes the marker file. True if it existed and was at most that old. */
static bool take_marker(const char *path, time_t max_age_s, struct stat *ret)
{
    return stat(path, ret) == 0 && unlink(path) == 0 && time(NULL) - ret->st_mtime <= max_age_s;
}

static void put_marker(const struct gate_vm *vm, const char *prefix)
{
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, prefix, vm->uuid);
    unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0)
        close(fd);
}

static void note_migration(const struct gate_vm *vm)
{
    put_marker(vm, "incoming-");
    start_gate_note_return(vm->state_dir, vm->name, vm->uuid);
}

/* "prepare" looks the same for a start and for an incoming migration, which only "migrate"
 * precedes. An offline migration also calls "migrate", but then writes the definition instead of
 * starting. */
static bool is_incoming(const struct gate_vm *vm)
{
    struct stat marker, definition;
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "incoming-", vm->uuid);
    _cleanup_(freep) char *defined = xasprintf("/etc/libvirt/qemu/%s.xml", vm->name);
    if (!take_marker(path, INCOMING_S, &marker))
        return false;
    if (stat(defined, &definition) != 0)
        return true;
    if (definition.st_mtim.tv_sec != marker.st_mtim.tv_sec)
        return definition.st_mtim.tv_sec < marker.st_mtim.tv_sec;
    return definition.st_mtim.tv_nsec < marker.st_mtim.tv_nsec;
}

/* Fills vm->disks. Returns false if a VM on this host writes to one of them. */
static bool check_disks(struct gate_vm *vm)
{
    struct err err;
    void *check = NULL;
    int rc = module_symbol(LIBVIRT_MODULE, "writers_check_start", &check, &err);
    if (rc == 0)
        rc = ((start_gate_disk_check *)check)(vm->xml, &vm->disks, &err);
    if (rc == -ERR_EXISTS) {
        fprintf(stderr,
                "Skein's start gate refuses VM %s: %s. Stop that VM, or mark the disk as "
                "<shareable/> if the guests coordinate their writes\n",
                vm->name, err.msg);
        return false;
    }
    /* A broken installation must not keep all VMs from starting. */
    if (rc < 0)
        syslog(LOG_WARNING, "Skein's start gate checks only the UUID of VM %s: %s", vm->name,
               err.msg);
    return true;
}

/* Returns true if the VM is protected, or has a disk of a protected VM. */
static bool is_listed(const struct gate_vm *vm)
{
    struct err err;
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "", START_GATE_PROTECTED),
                          *list = NULL;
    if (file_read(path, START_GATE_LIST_MAX, &list, NULL, &err) < 0)
        return err.code != ERR_NOT_FOUND;
    for (size_t i = 0; i < vm->disks.n; i++) {
        _cleanup_(buf_done) struct buf line = {0};
        disk_key_append(&line, vm->disks.items[i], '\n');
        if (strstr(list, line.data) != NULL)
            return true;
    }
    return strstr(list, vm->uuid) != NULL;
}

static bool is_in_file(const struct gate_vm *vm, const char *name)
{
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "", name), *list = NULL;
    return file_read(path, START_GATE_LIST_MAX, &list, NULL, NULL) == 0 &&
           strstr(list, vm->uuid) != NULL;
}

static bool is_guarded_after_boot(const struct gate_vm *vm)
{
    struct stat list;
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "", START_GATE_WERE_GUARDED);
    if (stat(path, &list) != 0 || llabs(time(NULL) - list.st_mtime) > AFTER_BOOT_S)
        return false;
    return is_in_file(vm, START_GATE_WERE_GUARDED) && is_in_file(vm, START_GATE_GUARDED);
}

static bool has_high_availability(const struct gate_vm *vm)
{
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "", START_GATE_PROTECTED);
    return file_exists(path);
}

/* Returns a connected socket, or -1. */
static int connect_to_agent(const char *state_dir, time_t timeout_s)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct timeval timeout = {.tv_sec = timeout_s};
    _cleanup_(freep) char *directory = state_file_get_agent_dir(state_dir);
    snprintf(address.sun_path, sizeof address.sun_path, "%s/" START_GATE_SOCKET, directory);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) == 0)
        return fd;
    close(fd);
    return -1;
}

/* Returns false if the agent does not answer. */
static bool ask_agent(const char *state_dir, const char *line, time_t timeout_s, char *ret,
                      size_t size)
{
    size_t len = 0;
    int fd = connect_to_agent(state_dir, timeout_s);
    if (fd < 0)
        return false;
    if (send(fd, line, strlen(line), MSG_NOSIGNAL) > 0)
        for (ssize_t n; len + 1 < size && (n = read(fd, ret + len, size - 1 - len)) > 0;)
            len += (size_t)n;
    close(fd);
    ret[len] = '\0';
    return len > 0;
}

/* The agent moves the record to its audit log now, or when it next starts. */
static bool use_override(const struct gate_vm *vm, const char *name_or_uuid)
{
    struct stat marker;
    char at[TIME_TEXT_SIZE], answer[8];
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "override-", name_or_uuid);
    _cleanup_(freep) char *user = NULL;
    if (file_read(path, 1024, &user, NULL, NULL) < 0 || !take_marker(path, OVERRIDE_S, &marker))
        return false;
    time_format((msec)time(NULL) * 1000, at);
    _cleanup_json_ json_t *fields =
        json_pack("{s:o?, s:s, s:o?, s:s}", "vm", json_string(vm->name), "uuid", vm->uuid, "who",
                  json_string(user), "started_at", at);
    _cleanup_(freep) char *text = json_dumps(fields, JSON_COMPACT);
    _cleanup_(freep) char *name = xasprintf("%s-%s", at, vm->uuid);
    _cleanup_(freep) char *record = start_gate_path(vm->state_dir, START_GATE_USED, name);
    syslog(LOG_AUTH | LOG_WARNING, "%s overrode Skein's start gate for VM %s", user, vm->name);
    if (text != NULL)
        file_write(record, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, NULL);
    ask_agent(vm->state_dir, "files\n", 1, answer, sizeof answer);
    return true;
}

static char *format_question(const struct gate_vm *vm, bool incoming, bool listed, bool at_boot)
{
    struct buf line = {0};
    const char *status = "unlisted";
    if (listed)
        status = "listed";
    else if (at_boot)
        status = "boot";
    else if (vm->has_manager)
        status = "managed";
    buf_addf(&line, "%s %s %s ", incoming ? "incoming" : "start", status, vm->uuid);
    for (size_t i = 0; i < vm->disks.n; i++)
        disk_key_append(&line, vm->disks.items[i], ' ');
    buf_adds(&line, "\n");
    return buf_take(&line);
}

static time_t choose_timeout_s(const struct gate_vm *vm, bool needs_grant)
{
    if (needs_grant)
        return GRANT_TIMEOUT_S;
    return vm->disks.n > 0 ? WRITER_TIMEOUT_S : OTHER_TIMEOUT_S;
}

/* Returns true if the agent will repeat the start, which it does for those of a boot. */
static bool defer_start(const struct gate_vm *vm)
{
    char ignored[8];
    if (!start_gate_is_booting(vm->state_dir))
        return false;
    put_marker(vm, START_GATE_DEFERRED);
    ask_agent(vm->state_dir, "files\n", 1, ignored, sizeof ignored);
    return true;
}

/* `answer` is the agent's refusal, or NULL if the agent has not answered. */
static int refuse(const struct gate_vm *vm, bool incoming, const char *answer, const char *fallback)
{
    bool deferred = !incoming && defer_start(vm);
    fprintf(stderr, "Skein's start gate refuses VM %s: %s. ", vm->name,
            answer != NULL ? answer : fallback);
    if (deferred)
        fputs("Skein will start the VM when it reaches the voters, if the VM still belongs to this "
              "host. ",
              stderr);
    if (answer != NULL)
        fputs("To see where the VM runs, run: skein ha status\n", stderr);
    else
        fprintf(stderr, "If you are certain that the VM runs on no other host, run as root: %s\n",
                SHELL("skein-agent --override-start-gate %s", vm->uuid));
    return 1;
}

/* The name now belongs to this VM. The departed VM itself may still fail to migrate back. */
static void forget_departed_namesake(const struct gate_vm *vm, bool incoming)
{
    _cleanup_(freep) char *name = xasprintf(START_GATE_DEPARTED "%s", vm->name);
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, "", name);
    if (!incoming || !is_in_file(vm, name))
        unlink(path);
}

/* Like ask_agent(), but repeats the question for some seconds while the agent refuses. */
static bool ask_until_yes(const struct gate_vm *vm, const char *line, char *ret, size_t size)
{
    for (unsigned i = 0; i < DELETION_TRIES; i++) {
        sleep(i > 0);
        if (!ask_agent(vm->state_dir, line, OTHER_TIMEOUT_S, ret, size))
            return false;
        if (strcmp(ret, START_GATE_YES) == 0)
            break;
    }
    return true;
}

/* Returns false if the departed VM of this name, which has another UUID, may still exist. */
static bool check_namesake_is_gone(const struct gate_vm *vm, const char *uuid)
{
    char answer[ERR_MSG_MAX];
    _cleanup_(freep) char *line = xasprintf(START_GATE_ASK_GONE " - %.36s %s\n", uuid, vm->name);
    bool answered = ask_until_yes(vm, line, answer, sizeof answer);
    if (answered && strcmp(answer, START_GATE_YES) == 0)
        return true;
    fprintf(stderr,
            "Skein's start gate refuses VM %s: another VM of that name has moved from this host "
            "with its disks, and %s. A tool may have created the VM again. If you want both VMs, "
            "use another name, or run as root: %s\n",
            vm->name, answered ? answer : "skein-agent is not responding on this host",
            SHELL("skein-agent --override-start-gate %s", vm->uuid));
    return false;
}

static void refuse_old_copy(const struct gate_vm *vm, const char *where)
{
    fprintf(stderr,
            "Skein's start gate refuses VM %s: it has left this host with its disks, and %s. "
            "This copy is outdated, or a tool has created the VM again. If you want this copy "
            "instead, shut down and undefine the other one, or make sure that it is off and run as "
            "root: %s\n",
            vm->name, where, SHELL("skein-agent --override-start-gate %s", vm->uuid));
}

/* Returns false if another host may have this departed VM. */
static bool check_not_elsewhere(const struct gate_vm *vm, bool is_returning)
{
    char answer[ERR_MSG_MAX];
    _cleanup_(freep) char *line =
        xasprintf(START_GATE_ASK_FREE " %s %s\n",
                  is_returning ? START_GATE_ONLY_RUNNING : "defined", vm->uuid);
    bool answered = ask_until_yes(vm, line, answer, sizeof answer);
    if (answered && strcmp(answer, START_GATE_YES) == 0)
        return true;
    /* A VM that has returned must start with this host, which can precede the agent. */
    if (!answered && is_returning)
        return true;
    refuse_old_copy(vm, answered ? answer
                                 : "skein-agent is not running on this host, or gets no answer");
    return false;
}

/* Returns false if no answer comes in time. Only the first such VM of a boot waits for it. */
static bool ask_during_boot(const struct gate_vm *vm, char *ret, size_t size)
{
    _cleanup_(freep) char *boot = xasprintf("%llu", (unsigned long long)boot_identity());
    _cleanup_(freep) char *marker = start_gate_path(vm->state_dir, START_GATE_UNANSWERED, boot);
    _cleanup_(freep) char *line =
        xasprintf(START_GATE_ASK_FREE " " START_GATE_AT_BOOT " %s\n", vm->uuid);
    msec deadline = clock_mono() + (file_exists(marker) ? 0 : BOOT_WAIT_MS);
    while (!ask_agent(vm->state_dir, line, 1, ret, size) || strcmp(ret, START_GATE_UNKNOWN) == 0) {
        if (clock_mono() >= deadline) {
            file_write(marker, "", 0, FILE_KEY_MODE, FILE_ANY_GROUP, NULL);
            return false;
        }
        usleep(BOOT_RETRY_US);
    }
    return true;
}

/* Returns false if the VM was restored on another host while this one was down. Without an answer,
 * the VM starts, because its local disks must not depend on a quorum or on the agent. */
static bool check_not_restored(const struct gate_vm *vm)
{
    char answer[ERR_MSG_MAX];
    struct err err;
    if (!start_gate_is_booting(vm->state_dir) || !is_in_file(vm, START_GATE_CHECKED))
        return true;
    if (!ask_during_boot(vm, answer, sizeof answer) || strcmp(answer, START_GATE_YES) == 0)
        return true;
    /* The record also holds at a later boot without a network. */
    if (start_gate_record_departure(vm->state_dir, vm->name, vm->uuid, &err) < 0)
        syslog(LOG_WARNING, "cannot record that VM %s has left: %s", vm->name, err.msg);
    refuse_old_copy(vm, answer);
    return false;
}

/* Returns false if the VM has the name of a VM that has left, and would be a second one. */
static bool check_not_created_again(const struct gate_vm *vm)
{
    _cleanup_(freep) char *path = start_gate_path(vm->state_dir, START_GATE_DEPARTED, vm->name);
    _cleanup_(freep) char *record = NULL;
    if (file_read(path, UUID_SIZE + strlen(START_GATE_RETURNING), &record, NULL, NULL) < 0)
        return true;
    if (!starts_with(record, vm->uuid))
        return check_namesake_is_gone(vm, record);
    return check_not_elsewhere(vm, strstr(record, START_GATE_RETURNING) != NULL);
}

/* Returns false if the VM would lose writes because of an overlay. An override is meant for a
 * second copy, so it lifts only a refusal that a broken installation causes. */
static bool check_overlays(const struct gate_vm *vm, bool is_overridden)
{
    struct err err;
    void *check = NULL;
    file_records_open(vm->state_dir);
    if (!file_records_has_overlay(NULL))
        return true;
    int rc = module_symbol(LIBVIRT_MODULE, "overlay_check_for_gate", &check, &err);
    if (rc == 0)
        rc = ((start_gate_overlay_check *)check)(vm->state_dir, vm->xml, &err);
    if (rc == 0)
        return true;
    if (rc == -ERR_CONFLICT) {
        fprintf(stderr,
                "Skein's start gate refuses VM %s: %s. Skein merges it if the disk has not changed "
                "since, and %s. Otherwise skein status says what remains\n",
                vm->name, err.msg,
                defer_start(vm) ? "then starts the VM" : "you can then start the VM");
        return false;
    }
    if (is_overridden || !file_records_has_overlay(vm->uuid))
        return true;
    defer_start(vm);
    fprintf(stderr,
            "Skein's start gate refuses VM %s: an interrupted move has left an overlay, which "
            "cannot be checked: %s. If the VM's definition names the overlay, run as root: %s\n",
            vm->name, err.msg, SHELL("skein-agent --override-start-gate %s", vm->uuid));
    return false;
}

static int prepare(struct gate_vm *vm)
{
    char answer[ERR_MSG_MAX];
    bool incoming = is_incoming(vm);
    bool is_overridden = use_override(vm, vm->name) || use_override(vm, vm->uuid);
    if (!incoming && !check_overlays(vm, is_overridden))
        return 1;
    if (!is_overridden && !incoming && !check_not_created_again(vm))
        return 1;
    forget_departed_namesake(vm, incoming);
    if (is_overridden)
        return 0;
    if (!incoming && !check_not_restored(vm))
        return 1;
    if (!incoming && start_gate_is_booting(vm->state_dir) && is_in_file(vm, START_GATE_GUARDED))
        return refuse(vm, incoming, NULL,
                      "this host has just booted, and no lock on the VM's shared disks would stop "
                      "a second copy");
    bool at_boot = !incoming && is_guarded_after_boot(vm);
    if (!at_boot && !has_high_availability(vm))
        return 0;
    /* A migration adds no writer, and another manager guards its own disks. */
    bool may_add_writer = !incoming && !vm->has_manager;
    if (may_add_writer && !check_disks(vm))
        return 1;
    bool listed = is_listed(vm);
    /* An incoming VM may be protected even if it is not in this host's list. */
    bool needs_grant = listed || (incoming && !vm->has_manager);
    _cleanup_(freep) char *line = format_question(vm, incoming, listed, at_boot);
    bool answered = ask_agent(vm->state_dir, line, choose_timeout_s(vm, needs_grant || at_boot),
                              answer, sizeof answer);
    if (answered ? strcmp(answer, START_GATE_YES) == 0 : !needs_grant)
        return 0;
    return refuse(vm, incoming, answered ? answer : NULL,
                  "the VM may be protected, and skein-agent is not responding on this host");
}

/* Does what a real start needs, and refuses the VM in any case. */
static int answer_probe(const struct gate_vm *vm)
{
    struct err err = {0};
    _cleanup_(freep) char *marker = start_gate_path(vm->state_dir, "", START_GATE_PROBED);
    int fd = connect_to_agent(vm->state_dir, OTHER_TIMEOUT_S);
    if (fd < 0) {
        fprintf(stderr, "cannot connect to skein-agent: %m\n");
        return 1;
    }
    close(fd);
    if (file_write(marker, "", 0, FILE_KEY_MODE, FILE_ANY_GROUP, &err) < 0)
        fprintf(stderr, "%s\n", err.msg);
    else
        fputs("Skein has tested its start gate, which works. This refusal is expected\n", stderr);
    return 1;
}

void start_gate_main_if_asked(int argc, char **argv)
{
    if (argc != 5 || strcmp(argv[1], START_GATE_ARGUMENT) != 0)
        return;
    struct gate_vm vm = {.state_dir = argv[2], .name = argv[3]};
    if (!read_domain(&vm)) {
        fprintf(stderr, "Skein's start gate cannot read the UUID of VM %s\n", vm.name);
        exit(1);
    }
    int status = 0;
    if (strcmp(vm.uuid, START_GATE_PROBE_UUID) == 0)
        status = answer_probe(&vm);
    else if (strcmp(argv[4], "prepare") == 0)
        status = prepare(&vm);
    else
        note_migration(&vm);
    free(vm.xml);
    disk_keys_done(&vm.disks);
    exit(status);
}
