#include "agent/io/host/swtpm.h"

#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define TIMEOUT_MS 3000
#define OUTPUT_MAX 2048 /* the features come first */

const char *swtpm_find(void)
{
    static const char *const paths[] = {"/usr/local/bin/swtpm", "/usr/bin/swtpm"}; /* as in PATH */
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
        if (access(paths[i], X_OK) == 0)
            return paths[i];
    return NULL;
}

char *swtpm_read_capabilities(const char *program)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct stat known; /* the file that has printed `output` */
    static char output[OUTPUT_MAX];

    struct stat st;
    if (stat(program, &st) < 0)
        return xstrdup("");
    pthread_mutex_lock(&lock);
    if (output[0] == '\0' || st.st_ino != known.st_ino || st.st_ctime != known.st_ctime) {
        const char *const argv[] = {program, "socket", "--print-capabilities", NULL};
        struct err ignored; /* the host then reports no feature */
        int status;
        if (command_run(argv, NULL, TIMEOUT_MS, output, sizeof output, &status, &ignored) < 0 ||
            status != 0)
            output[0] = '\0';
        known = st;
    }
    char *copy = xstrdup(output);
    pthread_mutex_unlock(&lock);
    return copy;
}

bool swtpm_has_feature(const char *capabilities, const char *feature)
{
    _cleanup_(freep) char *quoted = xasprintf("\"%s\"", feature);
    /* Versions before 0.7 emulate both TPM versions, and list neither. */
    bool lists_versions =
        strstr(capabilities, "\"tpm-1.2\"") != NULL || strstr(capabilities, "\"tpm-2.0\"") != NULL;
    if (starts_with(feature, "tpm-") && !lists_versions)
        return capabilities[0] != '\0';
    return strstr(capabilities, quoted) != NULL;
}
