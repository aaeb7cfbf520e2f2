#include "agent/ctl/report/bundle_qemu_log.h"

#include <fnmatch.h>

#include "proto/base/texts.h"
#include "proto/base/util.h"

#define COMMAND_BEGINS ": starting up libvirt version"
#define LAST_OPTION "-msg timestamp=on" /* libvirt puts it after the user's own arguments */

static bool begins_with_time(const char *line)
{
    return fnmatch("[12][0-9][0-9][0-9]-[01][0-9]-[0-3][0-9][ T][0-2][0-9]:*", line, 0) == 0;
}

static bool describes_hardware(const char *line)
{
    static const char *const options[] = {"-machine ", "-accel ",  "-cpu ",    "-m ",       "-smp ",
                                          "-numa ",    "-device ", "-global ", "-incoming "};
    for (size_t i = 0; i < ARRAY_SIZE(options); i++)
        if (starts_with(line, options[i]))
            return true;
    return false;
}

void bundle_copy_qemu_log(FILE *in, FILE *out)
{
    _cleanup_(freep) char *line = NULL;
    size_t size = 0;
    bool is_in_command = true, was_hidden = false;
    while (getline(&line, &size, in) > 0) {
        bool has_time = begins_with_time(line);
        bool is_hidden = is_in_command && !has_time && !describes_hardware(line);
        if (!is_hidden)
            fputs(line, out);
        else if (!was_hidden)
            fputs("(hidden)\n", out);
        was_hidden = is_hidden;
        if (has_time)
            is_in_command = strstr(line, COMMAND_BEGINS) != NULL;
        else if (starts_with(line, LAST_OPTION))
            is_in_command = false;
    }
}
