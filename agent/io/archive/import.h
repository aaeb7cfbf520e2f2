/* import.h - copies the measurements of versions before 0.5.0 into the archive. Those versions had
 * only the snapshots that are recorded for backtests (agent/io/effects/recorder.h). */
#ifndef SKEIN_AGENT_IO_ARCHIVE_IMPORT_H
#define SKEIN_AGENT_IO_ARCHIVE_IMPORT_H

#include "agent/io/archive/archive.h"
#include "planner/trace/ring.h"

struct archive_import {
    char *directory; /* owned */
    msec started_at; /* the agent's start; later files contain nothing new */
    msec interval;   /* between two recorded snapshots */
    bool is_finished;

    char *file; /* the content of the current file, or NULL */
    msec file_time;
    struct ring_reader reader;
};

void archive_import_done(struct archive_import *import);
/* Imports snapshots for about `budget`. The progress survives a restart. */
void archive_import_continue(struct archive *archive, struct archive_import *import,
                             milli standby_watts, msec budget);

#endif
