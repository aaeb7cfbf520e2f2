#include "agent/core/archive/block.h"

#include "proto/base/order.h"

#define VARINT_MAX 10
#define SECONDS_MAX ((int64_t)1 << 31)
#define VALUE_MAX ((int64_t)1 << 50) /* above all plausible values; differences cannot overflow */

/* ---- cells ---- */

static int64_t divide_rounded(int64_t value, int64_t divisor)
{
    return sat_add(value, value < 0 ? -(divisor / 2) : divisor / 2) / divisor;
}

static int64_t clamp_value(int64_t value)
{
    if (value < -VALUE_MAX)
        return -VALUE_MAX;
    return MIN(value, VALUE_MAX);
}

struct archive_cell archive_row_cell(const struct archive_row *row, size_t metric)
{
    return metric < row->n_cells ? row->cells[metric] : (struct archive_cell){0};
}

void archive_cell_add(struct archive_cell *total, struct archive_cell cell)
{
    if (cell.seconds == 0)
        return;
    if (total->seconds == 0 || cell.max > total->max)
        total->max = cell.max;
    total->seconds += cell.seconds;
    total->sum = sat_add(total->sum, cell.sum);
}

static struct archive_cell merge_cells(struct archive_cell a, struct archive_cell b)
{
    bool b_wins = b.seconds > a.seconds || (b.seconds == a.seconds && b.sum > a.sum);
    struct archive_cell merged = b_wins ? b : a;
    if (a.seconds > 0 && b.seconds > 0)
        merged.max = MAX(a.max, b.max);
    if (merged.seconds > 0)
        merged.sum = sat_mul(divide_rounded(merged.sum, merged.seconds), merged.seconds);
    return merged;
}

milli archive_cell_mean(struct archive_cell cell, const struct archive_metric *metric)
{
    if (cell.seconds == 0)
        return QUANTITY_UNKNOWN;
    return sat_mul(divide_rounded(cell.sum, cell.seconds), metric->precision);
}

milli archive_cell_max(struct archive_cell cell, const struct archive_metric *metric)
{
    return cell.seconds > 0 ? sat_mul(cell.max, metric->precision) : QUANTITY_UNKNOWN;
}

milli archive_cell_hours(struct archive_cell cell, const struct archive_metric *metric)
{
    if (cell.seconds == 0)
        return QUANTITY_UNKNOWN;
    return divide_rounded(sat_mul(cell.sum, metric->precision), 3600);
}

/* ---- encoding ---- */

static uint8_t *put_unsigned(uint8_t *at, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        *at++ = (uint8_t)(value | 0x80);
    *at++ = (uint8_t)value;
    return at;
}

static uint8_t *put_signed(uint8_t *at, int64_t value)
{
    uint64_t doubled = (uint64_t)value << 1;
    return put_unsigned(at, value < 0 ? ~doubled : doubled);
}

static uint8_t *put_cell(uint8_t *at, const struct archive_cell *cell)
{
    if (cell->seconds == 0)
        return put_unsigned(at, 0);
    int64_t mean = clamp_value(divide_rounded(cell->sum, cell->seconds));
    int64_t remainder = sat_sub(cell->sum, sat_mul(mean, cell->seconds));
    at = put_unsigned(at, 2 * (uint64_t)cell->seconds + (remainder != 0));
    at = put_signed(at, mean);
    at = put_signed(at, cell->max - mean);
    return remainder != 0 ? put_signed(at, remainder) : at;
}

static void put_row(struct buf *block, const struct archive_row *row)
{
    uint8_t cells[ARCHIVE_CELLS_MAX * 4 * VARINT_MAX], length[VARINT_MAX], *end = cells;
    if (row->n_cells == 0)
        return;
    for (size_t i = 0; i < row->n_cells; i++)
        end = put_cell(end, &row->cells[i]);
    buf_add(block, row->key, strlen(row->key) + 1);
    buf_add(block, length, (size_t)(put_unsigned(length, (uint64_t)(end - cells)) - length));
    buf_add(block, cells, (size_t)(end - cells));
}

void archive_block_append(struct buf *block, const char *key, const milli *values,
                          const struct archive_metric *metrics, size_t n)
{
    struct archive_row row = {.key = key};
    for (size_t i = 0; i < n; i++) {
        if (values[i] == QUANTITY_UNKNOWN)
            continue;
        int64_t value = clamp_value(divide_rounded(values[i], metrics[i].precision));
        row.cells[i] = (struct archive_cell){.seconds = 1, .sum = value, .max = value};
        row.n_cells = i + 1;
    }
    put_row(block, &row);
}

/* ---- decoding ---- */

struct reader {
    const uint8_t *at, *end;
    bool failed;
};

static uint64_t get_unsigned(struct reader *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && r->at < r->end; shift += 7) {
        uint8_t byte = *r->at++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return value;
    }
    r->failed = true;
    return 0;
}

static int64_t get_signed(struct reader *r)
{
    uint64_t value = get_unsigned(r);
    return (int64_t)((value & 1) != 0 ? ~(value >> 1) : value >> 1);
}

static struct archive_cell get_cell(struct reader *r)
{
    uint64_t head = get_unsigned(r);
    struct archive_cell cell = {.seconds = MIN((int64_t)(head / 2), SECONDS_MAX)};
    if (cell.seconds == 0)
        return cell;
    int64_t mean = clamp_value(get_signed(r));
    cell.max = clamp_value(sat_add(mean, get_signed(r)));
    cell.sum = sat_mul(mean, cell.seconds);
    if ((head & 1) != 0)
        cell.sum = sat_add(cell.sum, get_signed(r));
    return cell;
}

/* A row whose cells are not decoded. */
struct raw_row {
    const char *key; /* also the row's first byte */
    size_t len;
    struct reader cells;
};

static bool next_raw_row(const struct buf *block, size_t *offset, struct raw_row *ret)
{
    if (*offset >= block->len)
        return false;
    const uint8_t *start = (const uint8_t *)block->data + *offset;
    const uint8_t *key_end = memchr(start, '\0', block->len - *offset);
    if (key_end == NULL)
        return false;
    struct reader r = {.at = key_end + 1, .end = (const uint8_t *)block->data + block->len};
    uint64_t len = get_unsigned(&r);
    if (r.failed || len > (uint64_t)(r.end - r.at))
        return false;
    r.end = r.at + len;
    *ret = (struct raw_row){(const char *)start, (size_t)(r.end - start), r};
    *offset += ret->len;
    return true;
}

bool archive_block_next(const struct buf *block, size_t *offset, struct archive_row *ret)
{
    struct raw_row raw;
    if (!next_raw_row(block, offset, &raw))
        return false;
    ret->key = raw.key;
    ret->n_cells = 0;
    while (raw.cells.at < raw.cells.end && ret->n_cells < ARCHIVE_CELLS_MAX)
        ret->cells[ret->n_cells++] = get_cell(&raw.cells);
    return !raw.cells.failed;
}

bool archive_block_is_valid(const struct buf *block)
{
    const char *previous = NULL;
    struct archive_row row;
    for (size_t offset = 0; offset < block->len; previous = row.key) {
        if (!archive_block_next(block, &offset, &row))
            return false;
        if (previous != NULL && strcmp(previous, row.key) >= 0)
            return false;
    }
    return true;
}

/* ---- whole blocks ---- */

DEFINE_TEXT_ORDER(by_key, struct raw_row, .key)

void archive_block_sort(struct buf *block)
{
    struct raw_row *rows = NULL, row;
    size_t n = 0, cap = 0;
    struct buf sorted = {0};
    for (size_t offset = 0; next_raw_row(block, &offset, &row);)
        ARRAY_APPEND(rows, n, cap, row);
    ARRAY_SORT(rows, n, by_key);
    for (size_t i = 0; i < n; i++)
        if (i == 0 || strcmp(rows[i - 1].key, rows[i].key) != 0)
            buf_add(&sorted, rows[i].key, rows[i].len);
    free(rows);
    buf_done(block);
    *block = sorted;
}

void archive_block_filter(struct buf *block, const char *key)
{
    struct raw_row row;
    for (size_t offset = 0; next_raw_row(block, &offset, &row);) {
        if (strcmp(row.key, key) == 0) {
            memmove(block->data, row.key, row.len);
            block->len = row.len;
            return;
        }
    }
    block->len = 0;
}

enum operation { ADD, MERGE };

static void put_combined_row(struct buf *out, const struct archive_row *a,
                             const struct archive_row *b, enum operation operation, int64_t times)
{
    struct archive_row row;
    row.key = a->n_cells > 0 ? a->key : b->key;
    row.n_cells = MAX(a->n_cells, b->n_cells);
    for (size_t i = 0; i < row.n_cells; i++) {
        struct archive_cell cell = archive_row_cell(a, i), other = archive_row_cell(b, i);
        other.seconds *= times;
        other.sum = sat_mul(other.sum, times);
        if (operation == ADD)
            archive_cell_add(&cell, other);
        else
            cell = merge_cells(cell, other);
        row.cells[i] = cell;
    }
    put_row(out, &row);
}

/* A merge join of the two blocks, whose result replaces the first. Returns true if it differs. */
static bool combine(struct buf *block, const struct buf *other, enum operation operation,
                    int64_t times)
{
    static const struct archive_row absent = {.key = ""};
    struct archive_row a = absent, b = absent;
    struct buf out = {0};
    size_t a_offset = 0, b_offset = 0;
    bool has_a = archive_block_next(block, &a_offset, &a);
    bool has_b = archive_block_next(other, &b_offset, &b);
    while (has_a || has_b) {
        int order = has_a ? -1 : 1;
        if (has_a && has_b)
            order = strcmp(a.key, b.key);
        put_combined_row(&out, order <= 0 ? &a : &absent, order >= 0 ? &b : &absent, operation,
                         times);
        if (order <= 0)
            has_a = archive_block_next(block, &a_offset, &a);
        if (order >= 0)
            has_b = archive_block_next(other, &b_offset, &b);
    }
    bool changed =
        out.len != block->len || (out.len > 0 && memcmp(out.data, block->data, out.len) != 0);
    buf_done(block);
    *block = out;
    return changed;
}

void archive_block_add(struct buf *total, const struct buf *other, int64_t times)
{
    if (other->len > 0)
        combine(total, other, ADD, times);
}

bool archive_block_merge(struct buf *block, const struct buf *other)
{
    return other->len > 0 && combine(block, other, MERGE, 1);
}
