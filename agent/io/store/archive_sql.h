/* archive_sql.h - SQL helpers for the files that implement archive_db.h. */
#ifndef SKEIN_AGENT_IO_STORE_ARCHIVE_SQL_H
#define SKEIN_AGENT_IO_STORE_ARCHIVE_SQL_H

#include <sqlite3.h>

#include "agent/io/store/archive_db.h"

/* Returns a cached statement whose first n parameters are bound, or NULL after a failure. SQLite's
 * bind functions and the functions below accept NULL. */
sqlite3_stmt *archive_sql_prepare(struct archive_db *db, const char *sql, const int64_t *numbers,
                                  size_t n);
#define ARCHIVE_SQL(db, sql, ...)                                                                  \
    archive_sql_prepare(db, sql, (const int64_t[]){__VA_ARGS__},                                   \
                        sizeof((const int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

/* Runs the statement until its next row, and returns false if there is none. */
bool archive_sql_step(struct archive_db *db, sqlite3_stmt *statement);
/* Returns the first column of the first row, or 0. */
int64_t archive_sql_number(struct archive_db *db, sqlite3_stmt *statement);
/* Returns the sequence number for a new row. */
int64_t archive_sql_next_sequence(struct archive_db *db);

#endif
