#include "broker/disk/send_pacer.h"

enum {
    STARVED_PERCENT = 50,
    /* A request arrives during one iteration and is answered at the end of the next. A large reply
     * can take a third to leave. Further iterations between two reads are the consumer's own time.
     */
    WAITED_TURNS = 3,
    /* After this long, the request may be gone or the disk stuck; no pause would help. */
    DISK_WAIT_MAX_MS = 1000,
    /* A slow consumer that fills its cache looks starved for a moment. */
    SCORE_TO_PACE = 2,
    SCORE_MAX = 4,
    GROWTH_MS = 2,
};

/* What one window shows, in rising order of need. */
enum verdict { SERVED, KEEPS_UP, FALLS_SHORT };

static void forget_reader(struct send_pacer *pacer, struct pacer_reader *reader)
{
    reader->key = 0;
    if (!--pacer->reader_count) pacer->pause_ms = 0;
}

static void follow_reader(struct send_pacer *pacer, struct pacer_reader *reader,
                          const struct pacer_clock *now, const struct pacer_read *read)
{
    if (!pacer->reader_count++) pacer->window_ms = now->mono_ms;
    *reader = (struct pacer_reader){
        .key = read->key,
        .conn_id = read->conn_id,
        .start = *now,
        .last = *now,
        .last_write_turn = pacer->write_turns,
        .start_position = now->log_end - read->lag_bytes,
        .position = now->log_end - read->lag_bytes,
    };
}

static void count_disk_wait(struct pacer_reader *reader, int64_t mono_ms)
{
    int64_t from_ms = reader->last.mono_ms;
    if (from_ms < reader->start.mono_ms) from_ms = reader->start.mono_ms;
    int64_t to_ms = mono_ms < reader->cold_until_ms ? mono_ms : reader->cold_until_ms;
    if (to_ms > from_ms) reader->disk_wait_ms += to_ms - from_ms;
}

/* The clock has whole milliseconds, so a single term can be negative; the errors cancel. */
static void count_loop_wait(const struct send_pacer *pacer, struct pacer_reader *reader,
                            const struct pacer_clock *now)
{
    int64_t turns = (int64_t)(pacer->write_turns - reader->last_write_turn);
    if (!turns) return;
    int64_t busy_us =
        (now->mono_ms - reader->last.mono_ms) * 1000 - (now->idle_us - reader->last.idle_us);
    reader->loop_wait_us += turns > WAITED_TURNS ? busy_us * WAITED_TURNS / turns : busy_us;
}

void send_pacer_note_read(struct send_pacer *pacer, const struct pacer_clock *now,
                          const struct pacer_read *read, int64_t min_lag_bytes)
{
    struct pacer_reader *reader = &pacer->readers[read->key % PACER_READERS];
    if (reader->key != read->key) {
        bool is_behind = read->outcome == PACER_ADVANCED && read->lag_bytes >= min_lag_bytes;
        if (!reader->key && is_behind) follow_reader(pacer, reader, now, read);
        return;
    }
    if (read->outcome == PACER_AT_END) {
        forget_reader(pacer, reader);
        return;
    }
    if (reader->cold_until_ms) {
        count_disk_wait(reader, now->mono_ms);
    } else if (!read->is_shared) {
        count_loop_wait(pacer, reader, now);
    }
    reader->conn_id = read->conn_id;
    reader->last = *now;
    reader->last_write_turn = pacer->write_turns;
    reader->cold_until_ms = read->outcome == PACER_COLD ? now->mono_ms + DISK_WAIT_MAX_MS : 0;
    if (read->outcome == PACER_ADVANCED) reader->position = now->log_end - read->lag_bytes;
}

/* Waits for the loop are set against the time without pauses, or a pause would end its own cause.
 */
static bool is_starved(const struct send_pacer *pacer, const struct pacer_reader *reader,
                       int64_t span_ms)
{
    int64_t open_us = span_ms * 1000 * (PACER_PERIOD_MS - pacer->pause_ms) / PACER_PERIOD_MS;
    return reader->disk_wait_ms * 100 / span_ms + reader->loop_wait_us * 100 / open_us >=
           STARVED_PERCENT;
}

static enum verdict judge_reader(struct send_pacer *pacer, struct pacer_reader *reader,
                                 const struct pacer_clock *now, int32_t read_percent)
{
    int64_t span_ms = now->mono_ms - reader->start.mono_ms;
    if (span_ms < PACER_WINDOW_MS / 2) return SERVED;
    count_disk_wait(reader, now->mono_ms);
    bool is_gone =
        reader->last.mono_ms < reader->start.mono_ms && reader->cold_until_ms <= now->mono_ms;
    int64_t advanced = reader->position - reader->start_position;
    /* A reader that repeats an offset, or whose filter hides its position, earns no pause. */
    bool starved = (advanced > 0 || reader->cold_until_ms) && is_starved(pacer, reader, span_ms);
    bool is_short = advanced * 100 < (now->log_end - reader->start.log_end) * read_percent;

    reader->start = *now;
    reader->start_position = reader->position;
    reader->disk_wait_ms = reader->loop_wait_us = 0;
    if (!starved) reader->score--;
    if (starved && reader->score < SCORE_MAX) reader->score++;
    if (is_gone || reader->score <= 0 || !read_percent) {
        forget_reader(pacer, reader);
        return SERVED;
    }
    if (!starved) return SERVED;
    return is_short && reader->score >= SCORE_TO_PACE ? FALLS_SHORT : KEEPS_UP;
}

static bool is_exempt(const struct send_pacer *pacer, uint64_t conn_id)
{
    for (size_t i = 0; i < pacer->exempt_count; i++) {
        if (pacer->exempt[i] == conn_id) return true;
    }
    return false;
}

static void end_window(struct send_pacer *pacer, const struct pacer_clock *now,
                       int32_t read_percent)
{
    enum verdict worst = SERVED;
    pacer->window_ms = now->mono_ms;
    pacer->exempt_count = 0;
    for (size_t i = 0; i < PACER_READERS; i++) {
        struct pacer_reader *reader = &pacer->readers[i];
        if (!reader->key) continue;
        enum verdict verdict = judge_reader(pacer, reader, now, read_percent);
        if (verdict > worst) worst = verdict;
        if (verdict == FALLS_SHORT) pacer->paced_for = reader->key;
        /* A pause of its connection would stop the reader's requests too. */
        if (reader->key && reader->score > 0 && pacer->exempt_count < PACER_EXEMPT_MAX &&
            !is_exempt(pacer, reader->conn_id)) {
            pacer->exempt[pacer->exempt_count++] = reader->conn_id;
        }
    }
    if (worst == FALLS_SHORT) pacer->pause_ms += GROWTH_MS;
    if (worst == KEEPS_UP && pacer->pause_ms) pacer->pause_ms--;
    if (worst == SERVED) pacer->pause_ms /= 2;
    if (pacer->pause_ms > PACER_PAUSE_MAX_MS) pacer->pause_ms = PACER_PAUSE_MAX_MS;
}

void send_pacer_end_turn(struct send_pacer *pacer, const struct pacer_clock *now,
                         int32_t read_percent)
{
    if (now->log_end != pacer->log_end) pacer->write_turns++;
    pacer->log_end = now->log_end;
    if (now->mono_ms - pacer->window_ms >= PACER_WINDOW_MS) end_window(pacer, now, read_percent);
}

int32_t send_pacer_pause_ms(const struct send_pacer *pacer, int64_t mono_ms)
{
    /* No timer ends a window, so the result of an old one can remain on an idle loop. */
    return mono_ms - pacer->window_ms < (int64_t)2 * PACER_WINDOW_MS ? pacer->pause_ms : 0;
}

int64_t send_pacer_wait_ms(const struct send_pacer *pacer, int64_t mono_ms, uint64_t conn_id)
{
    int64_t left_ms = send_pacer_pause_ms(pacer, mono_ms) - mono_ms % PACER_PERIOD_MS;
    return left_ms > 0 && !is_exempt(pacer, conn_id) ? left_ms : 0;
}
