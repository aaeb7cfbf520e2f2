#include "agent/ctl/common/run.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/process.h"
#include "proto/base/util.h"

/* In memory: nothing of it, which may be a key, comes to a disk. */
static int memory_of(const char *bytes, size_t len)
{
    int fd = memfd_create("skein", MFD_CLOEXEC);
    if (fd >= 0) {
        write_all(fd, bytes, len);
        lseek(fd, 0, SEEK_SET);
    }
    return fd;
}

static char *all_of(int fd, size_t *ret_len)
{
    struct buf text = {0};
    char bytes[16384];
    lseek(fd, 0, SEEK_SET);
    for (ssize_t n; (n = read(fd, bytes, sizeof bytes)) > 0;)
        buf_add(&text, bytes, (size_t)n);
    close(fd);
    if (ret_len != NULL)
        *ret_len = text.len;
    return buf_take(&text);
}

int run_start(const char *const argv[], const char *input, size_t len, struct run *ret,
              struct err *err)
{
    int in = memory_of(input, input != NULL ? len : 0);
    *ret = (struct run){.out = memory_of(NULL, 0), .errors = memory_of(NULL, 0)};
    const int files[] = {in, ret->out, ret->errors};
    const struct process_conf conf = {.argv = argv, .files = files, .n_files = ARRAY_SIZE(files)};
    int rc = in < 0 || ret->out < 0 || ret->errors < 0 ? errno : process_spawn(&conf, &ret->pid);
    close(in);
    if (rc == 0)
        return 0;
    close(ret->out);
    close(ret->errors);
    return err_set(err, ERR_IO, "%s: %s", argv[0], strerror(rc));
}

int run_end_bytes(struct run *run, char **ret_out, size_t *ret_len)
{
    int status = process_exit_code(process_wait(run->pid));
    *ret_out = all_of(run->out, ret_len);
    close(run->errors);
    return status;
}

int run_end(struct run *run, char **ret_out, char **ret_errors)
{
    int status = process_exit_code(process_wait(run->pid));
    _cleanup_(freep) char *out = all_of(run->out, NULL), *errors = all_of(run->errors, NULL);
    if (ret_out != NULL)
        *ret_out = TAKE_PTR(out);
    if (ret_errors != NULL)
        *ret_errors = TAKE_PTR(errors);
    return status;
}

char *run_read_output(const char *const argv[])
{
    char *output = NULL;
    struct run run;
    if (run_start(argv, NULL, 0, &run, &(struct err){0}) == 0)
        run_end(&run, &output, NULL);
    return output;
}

int run_program(const char *const argv[], const char *input, char **ret_out, struct err *err)
{
    struct run run;
    _cleanup_(freep) char *out = NULL, *errors = NULL;
    int rc = run_start(argv, input, input != NULL ? strlen(input) : 0, &run, err);
    if (rc < 0)
        return rc;
    int status = run_end(&run, &out, &errors);
    if (status != 0)
        return err_set(err, ERR_IO, "%s%s%s failed with exit status %d: %s", argv[0],
                       argv[1] != NULL ? " " : "", argv[1] != NULL ? argv[1] : "", status,
                       process_last_line(errors[0] != '\0' ? errors : out));
    if (ret_out != NULL)
        *ret_out = TAKE_PTR(out);
    return 0;
}

bool run_succeeds(const char *const argv[])
{
    return run_program(argv, NULL, NULL, &(struct err){0}) == 0;
}
