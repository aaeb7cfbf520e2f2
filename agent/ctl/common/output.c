#include "agent/ctl/common/output.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/texts.h"
#include "tls/pki/file.h"

/* An option name has the same meaning in all commands. */
static const char *const output_files[] = {"page", "save", "save-snapshot", "svg", NULL};
static const char *const named_paths[] = {
    "approver-cert", "approver-key", "cert", "certificates", "config",   "directory",
    "from",          "kept",         "key",  "out",          "packages", "recorded",
    "root",          "root-keys",    "to",   "trace",        NULL};

static int reserved_output = STDOUT_FILENO;

static bool is_dash(const char *text)
{
    return text != NULL && strcmp(text, "-") == 0;
}

static int reserve_output(void)
{
    struct err err;
    fflush(stdout);
    reserved_output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (reserved_output >= 0 && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0)
        return CLI_GO;
    err_set(&err, ERR_IO, "cannot write to standard output: %m");
    return cli_failed(&err);
}

/* Returns true for a private key or a cluster backup, which no report may replace. */
static bool is_irreplaceable(const char *path)
{
    _cleanup_(freep) char *text = NULL;
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
           file_read(path, (size_t)st.st_size, &text, NULL, &(struct err){0}) == 0 &&
           (strstr(text, "PRIVATE KEY-----") != NULL || strstr(text, "\"skein.backup/") != NULL);
}

int output_check_options(const struct cli *cli, const char *const *names, const char *const *values,
                         size_t n)
{
    const char *writer = NULL;
    for (size_t i = 0; i < n; i++) {
        if (is_dash(values[i]) && texts_contain(named_paths, names[i]))
            return cli_usage(cli, "--%s cannot be \"-\" (standard input or output)", names[i]);
        if (values[i] == NULL || !texts_contain(output_files, names[i]))
            continue;
        if (!is_dash(values[i]) && is_irreplaceable(values[i]))
            return cli_usage(cli, "--%s would overwrite the private key or backup in %s", names[i],
                             values[i]);
        if (is_dash(values[i]) && writer != NULL)
            return cli_usage(cli, "--%s and --%s cannot both write to standard output", writer,
                             names[i]);
        writer = is_dash(values[i]) ? names[i] : writer;
    }
    if (writer != NULL && cli->format != CLI_TABLE)
        return cli_usage(cli, "--%s and -o cannot both write to standard output", writer);
    return writer != NULL ? reserve_output() : CLI_GO;
}

FILE *output_open(const char *path)
{
    if (!is_dash(path))
        return fopen(path, "we");
    int fd = fcntl(reserved_output, F_DUPFD_CLOEXEC, 0);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (file == NULL && fd >= 0)
        close(fd);
    return file;
}

int output_close(FILE *file, const char *path, struct err *err)
{
    bool is_whole = file != NULL && ferror(file) == 0;
    if (file == NULL || fclose(file) != 0 || !is_whole)
        return err_set(err, ERR_IO, "cannot write %s: %m", path);
    return 0;
}

int output_write(const char *path, const char *text, size_t len, struct err *err)
{
    struct stat st;
    if (!is_dash(path) && (lstat(path, &st) < 0 || S_ISREG(st.st_mode)))
        return file_write(path, text, len, FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
    FILE *file = output_open(path);
    if (file != NULL)
        fwrite(text, 1, len, file);
    return output_close(file, path, err);
}

void output_make_private(void)
{
    struct stat st;
    if (fstat(STDOUT_FILENO, &st) < 0 || !S_ISREG(st.st_mode) || (st.st_mode & 077) == 0)
        return;
    if (fchmod(STDOUT_FILENO, FILE_KEY_MODE) < 0)
        fprintf(stderr, "warning: other users can read the secret in the output file: %m\n");
}
