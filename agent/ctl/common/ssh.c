#include "agent/ctl/common/ssh.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <wordexp.h>

#include "agent/ctl/common/run.h"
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
    if (ssh->folder != NULL)
        run_succeeds((const char *const[]){"rm", "-rf", "--", ssh->folder, NULL});
    free(ssh->folder);
    ssh->folder = NULL;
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

static void start(const struct ssh *ssh, const char *remote, bool quiet, struct ssh_task *t,
                  struct run *run)
{
    const struct inventory_host *h = t->host;
    const char *address = h->address != NULL ? h->address : h->name;
    _cleanup_(freep) char *control = xasprintf("ControlPath=%s/%%C", ssh->folder);
    _cleanup_(freep) char *to =
        h->user != NULL ? xasprintf("%s@%s", h->user, address) : xstrdup(address);
    struct arguments a = {.n = 0};
    wordexp_t words = {0};
    struct err err = {0};
    const char *const first[] = {"ssh",
                                 "-o",
                                 "ControlMaster=auto",
                                 "-o",
                                 control,
                                 "-o",
                                 "ControlPersist=60",
                                 "-o",
                                 "ConnectTimeout=15"};
    for (size_t i = 0; i < ARRAY_SIZE(first); i++)
        add(&a, first[i]);
    if (quiet) {
        add(&a, "-o");
        add(&a, "BatchMode=yes");
    }
    if (h->port != NULL) {
        add(&a, "-p");
        add(&a, h->port);
    }
    if (h->key != NULL) {
        add(&a, "-i");
        add(&a, h->key);
    }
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
    const char *answer = strstr(t->out, BEGINS "\n");
    if (answer != NULL)
        memmove(t->out, answer + sizeof BEGINS, strlen(answer + sizeof BEGINS) + 1);
}

/* `before`, and the text as one word of a shell. To be freed. */
static char *with_word(const char *before, const char *text)
{
    struct buf to = {0};
    buf_adds(&to, before);
    shell_append_quoted_printf(&to, " %s", text);
    return buf_take(&to);
}

void ssh_task_done(struct ssh_task *task)
{
    free(task->out);
    free(task->errors);
    task->out = task->errors = NULL;
    task->status = 0;
}

/* First all at once, without questions; then, one after the other, those that have some. */
void ssh_all(const struct ssh *ssh, const char *command, struct ssh_task *tasks, size_t n)
{
    _cleanup_(freep) char *as_root =
        with_word("echo " BEGINS "; sudo=; [ \"$(id -u)\" = 0 ] || sudo=\"sudo -n\"; "
                  "exec $sudo env SKEIN_REACHED=\"$SSH_CONNECTION\" sh -c",
                  command);
    _cleanup_(freep) char *remote = with_word("exec sh -c", as_root); /* whatever the login shell */
    struct run runs[AT_ONCE];
    for (size_t from = 0; from < n; from += AT_ONCE) {
        size_t some = MIN(n - from, (size_t)AT_ONCE);
        for (size_t i = 0; i < some; i++) {
            ssh_task_done(&tasks[from + i]);
            start(ssh, remote, true, &tasks[from + i], &runs[i]);
        }
        for (size_t i = 0; i < some; i++)
            end(&tasks[from + i], &runs[i]);
    }
    for (size_t i = 0; i < n && isatty(STDIN_FILENO); i++)
        if (tasks[i].status == 255) {
            ssh_task_done(&tasks[i]);
            start(ssh, remote, false, &tasks[i], &runs[0]);
            end(&tasks[i], &runs[0]);
        }
}

const char *ssh_complaint(struct ssh_task *task)
{
    char *text = is_nonempty(task->errors) ? task->errors : task->out != NULL ? task->out : NULL;
    size_t n = text != NULL ? strlen(text) : 0;
    while (n > 0 && strchr("\r\n ", text[n - 1]) != NULL)
        text[--n] = '\0';
    if (n == 0)
        return "the command failed without an error message";
    const char *line = strrchr(text, '\n');
    line = line != NULL ? line + 1 : text;
    return starts_with(line, "error: ") ? line + 7 : line; /* of a skein there */
}
