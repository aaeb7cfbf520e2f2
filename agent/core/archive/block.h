/* block.h - the measurements of many subjects in one interval, as bytes. Pure.
 *
 * A block is a sequence of rows, sorted by key. A row is its key, a NUL, the length of its cells,
 * and one cell for each metric. Numbers are base-128 varints, and signed ones are zigzag-encoded.
 * A cell is 0 if nothing was measured. Otherwise it is 2 * seconds + R, the mean, the maximum
 * minus the mean, and if R is 1, the part of the sum that the rounded mean omits.
 *
 * Blocks come from other hosts, so every function accepts any bytes, and stops at a damaged row. */
#ifndef SKEIN_AGENT_CORE_ARCHIVE_BLOCK_H
#define SKEIN_AGENT_CORE_ARCHIVE_BLOCK_H

#include "agent/core/archive/layout.h"
#include "proto/base/util.h"

#define ARCHIVE_CELLS_MAX 32 /* leaves room for the metrics of later versions */

/* Values are in units of the metric's precision. */
struct archive_cell {
    int64_t seconds; /* for which the metric was measured; 0 is a gap */
    int64_t sum;     /* of the values of all these seconds */
    int64_t max;
};

struct archive_row {
    const char *key; /* borrowed from the block */
    size_t n_cells;
    struct archive_cell cells[ARCHIVE_CELLS_MAX];
};

/* Returns an empty cell if the row does not have the metric. */
struct archive_cell archive_row_cell(const struct archive_row *row, size_t metric);
void archive_cell_add(struct archive_cell *total, struct archive_cell cell);
/* These return thousandths of the metric's unit, or QUANTITY_UNKNOWN for a gap. */
milli archive_cell_mean(struct archive_cell cell, const struct archive_metric *metric);
milli archive_cell_max(struct archive_cell cell, const struct archive_metric *metric);
/* The integral over time in hours: watts give watt-hours, and a state gives its duration. */
milli archive_cell_hours(struct archive_cell cell, const struct archive_metric *metric);

/* Appends a row for one second. Values can be QUANTITY_UNKNOWN. Sort the block afterwards. */
void archive_block_append(struct buf *block, const char *key, const milli *values,
                          const struct archive_metric *metrics, size_t n);
/* Sorts the rows, and keeps only one row for each key. */
void archive_block_sort(struct buf *block);
/* Reads the row at *offset, and advances *offset. Returns false at the end. */
bool archive_block_next(const struct buf *block, size_t *offset, struct archive_row *ret);
/* Removes all rows except the one with this key. */
void archive_block_filter(struct buf *block, const char *key);
bool archive_block_is_valid(const struct buf *block);

/* Adds the measurements of another interval, `times` times. The sums stay exact. */
void archive_block_add(struct buf *total, const struct buf *other, int64_t times);
/* Merges another record of the same interval, and rounds the means. For each cell, the mean that
 * covers more time wins, as does the higher maximum. The result depends neither on the order nor on
 * repetitions, so all copies of the archive converge. Returns true if the block has changed. */
bool archive_block_merge(struct buf *block, const struct buf *other);

#endif
