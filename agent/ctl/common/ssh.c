#include "agent/ctl/common/ssh.h"

#include <stdlib.h>
#include <unistd.h>
#include <wordexp.h>

#include "agent/ctl/common/run.h"
#include "proto/base/process.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

#define ARGUMENTS_MAX 64
#define BEGINS "-- skein --" /* what a login prints before this line is no part of the answer */
#define AT_ONCE 32           /* hosts; sshd's own limit is of one host's connections */

int ssh_open(struct ssh *ret, struct err *err)
{
    char folder[] = "/tmp/skein-ssh-XXXXXX"; /* a socket's path is short */
    if (mkdtemp(folder) == NULL)
        return err_set(err, ERR_IO, "%s: %m", folder);
    ret->folder = xstrdup(folder);
    return 0;
}

void ssh_close(struct ssh *ssh)
{
    /* A master connection would outlive its socket, and keep a root session open. */
    static const char script[] =
        "for s in \"$0\"/*; do ssh -F none -S \"$s\" -O exit any; done; rm -rf \"$0\"";
    if (ssh->folder != NULL)
        run_succeeds((const char *const[]){"sh", "-c", script, ssh->folder, NULL});
    free(TAKE_PTR(ssh->folder));
}

struct arguments {
    const char *list[ARGUMENTS_MAX + 1];
    size_t n;
};

static void add(struct arguments *a, const char *word)
{
    if (a->n < ARGUMENTS_MAX)
        a->list[a->n++] = word;
}

static void add_option(struct arguments *a, const char *option, const char *value)
{
    if (value != NULL) {
        add(a, option);
        add(a, value);
    }
}

static void start(const struct ssh *ssh, const char *remote, bool quiet, struct ssh_task *t,
                  struct run *run)
{
    const struct inventory_host *h = t->host;
    const char *address = h->address != NULL ? h->address : h->name;
    _cleanup_(freep) char *control = xasprintf("ControlPath=%s/%%C", ssh->folder);
    _cleanup_(freep) char *to =
        h->user != NULL ? xasprintf("%s@%s", h->user, address) : xstrdup(address);
    struct arguments a = {.list = {"ssh"}, .n = 1};
    wordexp_t words = {0};
    struct err err = {0};
    add_option(&a, "-o", "ControlMaster=auto");
    add_option(&a, "-o", control);
    add_option(&a, "-o", "ControlPersist=60");
    add_option(&a, "-o", "ConnectTimeout=15");
    add_option(&a, "-o", quiet ? "BatchMode=yes" : NULL);
    add_option(&a, "-p", h->port);
    add_option(&a, "-i", h->key);
    bool split = h->options != NULL && wordexp(h->options, &words, WRDE_NOCMD) == 0;
    for (size_t i = 0; split && i < words.we_wordc; i++)
        add(&a, words.we_wordv[i]);
    add(&a, to);
    add(&a, remote);
    if (run_start(a.list, t->input, t->len, run, &err) < 0) {
        t->status = 255;
        t->errors = xstrdup(err.msg);
        *run = (struct run){.pid = -1};
    }
    if (split)
        wordfree(&words);
}

static void end(struct ssh_task *t, struct run *run)
{
    if (run->pid <= 0)
        return;
    t->status = run_end(run, &t->out, &t->errors);
    if (t->status == 255 && t->host->is_local) {
        char *explained = xasprintf("%s (this command ignores ansible_connection=local, and needs "
                                    "an SSH login on every host)",
                                    ssh_complaint(t));
        free(t->errors);
        t->errors = explained;
    }
    const char *answer = strstr(t->out, BEGINS "\n");
    if (answer != NULL)
        memmove(t->out, answer + sizeof BEGINS, strlen(answer + sizeof BEGINS) + 1);
}

void ssh_task_done(struct ssh_task *task)
{
    free(TAKE_PTR(task->out));
    free(TAKE_PTR(task->errors));
    task->status = 0;
}

/* First all at once, without questions; then, one after the other, those that have some. */
void ssh_all(const struct ssh *ssh, const char *command, struct ssh_task *tasks, size_t n)
{
    _cleanup_(buf_done) struct buf as_root = {0}, line = {0};
    buf_adds(&as_root, "echo " BEGINS "; sudo=; [ \"$(id -u)\" = 0 ] || sudo=\"sudo -n\"; "
                       "exec $sudo env SKEIN_REACHED=\"$SSH_CONNECTION\" sh -c");
    shell_append_quoted_printf(&as_root, " %s", command);
    shell_append_quoted_printf(&line, "exec sh -c %s", as_root.data); /* whatever the login shell */
    struct run runs[AT_ONCE];
    for (size_t from = 0; from < n; from += AT_ONCE) {
        size_t some = MIN(n - from, (size_t)AT_ONCE);
        for (size_t i = 0; i < some; i++) {
            ssh_task_done(&tasks[from + i]);
            start(ssh, line.data, true, &tasks[from + i], &runs[i]);
        }
        for (size_t i = 0; i < some; i++)
            end(&tasks[from + i], &runs[i]);
    }
    for (size_t i = 0; i < n && isatty(STDIN_FILENO); i++)
        if (tasks[i].status == 255) {
            ssh_task_done(&tasks[i]);
            start(ssh, line.data, false, &tasks[i], &runs[0]);
            end(&tasks[i], &runs[0]);
        }
}

const char *ssh_complaint(struct ssh_task *task)
{
    char *text = is_nonempty(task->errors) ? task->errors : task->out;
    const char *line = text != NULL ? process_last_line(text) : "";
    if (line[0] == '\0')
        return "the command failed without an error message";
    return starts_with(line, "error: ") ? line + 7 : line; /* of a skein there */
}
