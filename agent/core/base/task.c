#include "agent/core/base/task.h"

size_t task_get_turn_budget(const struct step *s)
{
    return s->conf->tasks != NULL ? s->conf->tasks->turn_budget : SIZE_MAX;
}

bool task_was_lost(const struct err *err)
{
    return err->code != ERR_OK && strcmp(err->cause, TASK_LOST) == 0;
}

bool task_should_yield(const struct step *s)
{
    const struct task_runner *runner = s->conf->tasks;
    return runner != NULL && runner->should_yield != NULL && runner->should_yield(runner->arg);
}

void task_run(struct step *s, enum task_kind kind, size_t n_vms, task_work *work, void *input,
              const struct task *task)
{
    const struct task_runner *runner = s->conf->tasks;
    if (runner != NULL && runner->start(runner->arg, kind, n_vms, work, input, task))
        return;
    _cleanup_(buf_done) struct buf result = {0};
    struct err err = {0};
    if (work(input, &result, &err) == 0)
        err = (struct err){0};
    task->finish(task->context, s, &err, &result);
    task->release(task->context);
}

/* The text is followed by its length, so that the bytes before it need not be moved. */
void task_push_json(struct buf *result, const json_t *value)
{
    _cleanup_(freep) char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    REQUIRE(text != NULL);
    size_t len = strlen(text);
    buf_add(result, text, len);
    buf_add(result, &len, sizeof len);
}

char *task_pop_json_text(struct buf *result)
{
    size_t len;
    REQUIRE(result->len >= sizeof len);
    result->len -= sizeof len;
    memcpy(&len, result->data + result->len, sizeof len);
    REQUIRE(result->len >= len);
    result->len -= len;
    result->data[result->len + len] = '\0';
    char *text = xstrdup(result->data + result->len);
    result->data[result->len] = '\0';
    return text;
}

json_t *task_pop_json(struct buf *result)
{
    _cleanup_(freep) char *text = task_pop_json_text(result);
    return json_loads(text, JSON_DECODE_ANY, NULL);
}
