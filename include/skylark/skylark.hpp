// skylark.hpp - libskylark for C++11 and later: handles that end by themselves, and errors that are thrown. What the functions mean, their
// threads and units: skylark.h.
#ifndef SKYLARK_SKYLARK_HPP
#define SKYLARK_SKYLARK_HPP

#include <skylark/skylark.h>

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace skylark {

// What a function of skylark.h returned: thrown.
class error : public std::runtime_error {
public:
    explicit error(const sky_error *e) : std::runtime_error(sky_error_text(e)), code_(sky_error_code(e)), response_(sky_error_response(e)) {}
    sky_code code() const noexcept { return code_; }
    // Of the server's answer; 0 when no server answered.
    int32_t response() const noexcept { return response_; }

private:
    sky_code code_;
    int32_t response_;
};

// Throws unless e is NULL; frees it.
inline void check(sky_error *e)
{
    if (!e) return;
    error thrown(e);
    sky_error_free(e);
    throw thrown;
}

namespace detail {
template <typename T, void (*Free)(T *)> struct freer {
    void operator()(T *p) const noexcept { Free(p); }
};
template <typename T, void (*Free)(T *)> using handle = std::unique_ptr<T, freer<T, Free>>;
}

class message {
public:
    message(const std::string &topic, const void *body, size_t bytes) : h_(sky_message_new(topic.c_str(), body, bytes)) {}
    message(const std::string &topic, const std::string &body) : message(topic, body.data(), body.size()) {}
    message &tag(const std::string &v) { check(sky_message_set_tag(h_.get(), v.c_str())); return *this; }
    message &keys(const std::string &v) { check(sky_message_set_keys(h_.get(), v.c_str())); return *this; }
    message &property(const std::string &name, const std::string &v) { check(sky_message_set_property(h_.get(), name.c_str(), v.c_str())); return *this; }
    message &delay_level(int32_t level) { check(sky_message_set_delay_level(h_.get(), level)); return *this; }
    message &delay_ms(int64_t ms) { check(sky_message_set_delay_ms(h_.get(), ms)); return *this; }
    message &deliver_at_ms(int64_t time_ms) { check(sky_message_set_deliver_at_ms(h_.get(), time_ms)); return *this; }
    const sky_message *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_message, sky_message_free> h_;
};

class receipt {
public:
    explicit receipt(sky_receipt *r) : h_(r) {}
    sky_stored stored() const noexcept { return sky_receipt_stored(h_.get()); }
    std::string message_id() const { return sky_receipt_message_id(h_.get()); }
    std::string broker() const { return sky_receipt_broker(h_.get()); }
    int32_t queue_id() const noexcept { return sky_receipt_queue_id(h_.get()); }
    int64_t queue_offset() const noexcept { return sky_receipt_queue_offset(h_.get()); }
    const sky_receipt *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_receipt, sky_receipt_free> h_;
};

class client_options {
public:
    explicit client_options(const std::string &name_servers) : h_(sky_client_options_new())
    {
        check(sky_client_options_set_name_servers(h_.get(), name_servers.c_str()));
    }
    sky_client_options *get() const noexcept { return h_.get(); }   // for the setters of skylark.h

private:
    detail::handle<sky_client_options, sky_client_options_free> h_;
};

class client {
public:
    explicit client(const client_options &o)
    {
        sky_client *c;
        check(sky_client_open(o.get(), &c));
        h_.reset(c);
    }
    explicit client(const std::string &name_servers) : client(client_options(name_servers)) {}
    std::string id() const { return sky_client_id(h_.get()); }
    void shutdown() { check(sky_client_shutdown(h_.get())); }
    sky_client *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_client, sky_client_free> h_;
};

class producer_options {
public:
    explicit producer_options(const std::string &group) : h_(sky_producer_options_new(group.c_str())) {}
    sky_producer_options *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_producer_options, sky_producer_options_free> h_;
};

class producer {
public:
    // How an asynchronous send ended; error NULL: well. Runs on a callback thread; must not throw.
    using sent = std::function<void(const sky_error *error, const sky_receipt *receipt)>;

    producer(const client &c, const producer_options &o)
    {
        sky_producer *p;
        check(sky_producer_open(c.get(), o.get(), &p));
        h_.reset(p);
    }
    producer(const client &c, const std::string &group) : producer(c, producer_options(group)) {}

    receipt send(const message &m, const sky_send_options *o = nullptr)
    {
        sky_receipt *r;
        check(sky_producer_send(h_.get(), m.get(), o, &r));
        return receipt(r);
    }
    receipt send(const std::vector<message> &batch, const sky_send_options *o = nullptr)
    {
        std::vector<const sky_message *> all;
        for (const message &m : batch) all.push_back(m.get());
        sky_receipt *r;
        check(sky_producer_send_batch(h_.get(), all.data(), all.size(), o, &r));
        return receipt(r);
    }
    void send_async(const message &m, sent done, const sky_send_options *o = nullptr)
    {
        std::unique_ptr<sent> own(new sent(std::move(done)));
        check(sky_producer_send_async(h_.get(), m.get(), o, on_sent, own.get()));
        own.release();   // on_sent has it now
    }
    void send_oneway(const message &m, const sky_send_options *o = nullptr) { check(sky_producer_send_oneway(h_.get(), m.get(), o)); }
    void shutdown() { check(sky_producer_shutdown(h_.get())); }
    sky_producer *get() const noexcept { return h_.get(); }

private:
    static void on_sent(void *user, const sky_error *e, const sky_receipt *r)
    {
        std::unique_ptr<sent> own(static_cast<sent *>(user));
        (*own)(e, r);
    }
    detail::handle<sky_producer, sky_producer_free> h_;
};

// Messages that were received together.
class messages {
public:
    explicit messages(sky_messages *list) : h_(list)
    {
        for (size_t i = 0; i < sky_messages_count(list); i++) items_.push_back(sky_messages_at(list, i));
    }
    size_t size() const noexcept { return items_.size(); }
    sky_message *operator[](size_t i) const noexcept { return items_[i]; }
    std::vector<sky_message *>::const_iterator begin() const noexcept { return items_.begin(); }
    std::vector<sky_message *>::const_iterator end() const noexcept { return items_.end(); }

private:
    detail::handle<sky_messages, sky_messages_free> h_;
    std::vector<sky_message *> items_;
};

// Queues of a topic. The names of their brokers live as long as the list.
class queue_list {
public:
    explicit queue_list(sky_queues *list) : h_(list), count_(0), items_(list ? sky_queues_items(list, &count_) : nullptr) {}
    size_t size() const noexcept { return count_; }
    const sky_queue *begin() const noexcept { return items_; }
    const sky_queue *end() const noexcept { return items_ + count_; }

private:
    detail::handle<sky_queues, sky_queues_free> h_;
    size_t count_;
    const sky_queue *items_;
};

// How an asynchronous call of a consumer ended; error NULL: well. They run on a callback thread, and must not throw.
using on_done = std::function<void(const sky_error *error)>;
using on_received = std::function<void(const sky_error *error, messages received)>;
using on_queues = std::function<void(const sky_error *error, queue_list queues)>;
using on_offset = std::function<void(const sky_error *error, int64_t offset)>;

namespace detail {
// A function that belongs to the library from the moment its call is accepted until it has run.
template <typename F> class once {
public:
    explicit once(F f) : f_(new F(std::move(f))) {}
    void *user() const noexcept { return f_.get(); }
    void begun(sky_error *refusal)
    {
        check(refusal);
        f_.release();
    }
    template <typename... Results> static void run(void *user, Results... results)
    {
        std::unique_ptr<F> f(static_cast<F *>(user));
        if (*f) (*f)(std::move(results)...);
    }

private:
    std::unique_ptr<F> f_;
};
inline void tell(void *user, const sky_error *e) { once<on_done>::run(user, e); }
inline void tell(void *user, const sky_error *e, sky_messages *list) { once<on_received>::run(user, e, messages(list)); }
inline void tell(void *user, const sky_error *e, sky_queues *list) { once<on_queues>::run(user, e, queue_list(list)); }
inline void tell(void *user, const sky_error *e, int64_t offset) { once<on_offset>::run(user, e, offset); }
}

class strategy {
public:
    explicit strategy(sky_allocation how) : h_(sky_strategy_new()) { check(sky_strategy_set_allocation(h_.get(), how)); }
    sky_strategy *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_strategy, sky_strategy_free> h_;
};

class push_consumer_options {
public:
    explicit push_consumer_options(const std::string &group) : h_(sky_push_consumer_options_new(group.c_str())) {}
    sky_push_consumer_options *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_push_consumer_options, sky_push_consumer_options_free> h_;
};

class push_consumer {
public:
    // Runs on the consumer's threads; what it throws counts as SKY_CONSUME_LATER.
    using consume = std::function<sky_consumed(sky_consume_context *x, const sky_message *const *messages, size_t count)>;

    push_consumer(const client &c, const push_consumer_options &o, consume f) : f_(new consume(std::move(f)))
    {
        sky_push_consumer *p;
        check(sky_push_consumer_open(c.get(), o.get(), on_messages, f_.get(), &p));
        h_.reset(p);
    }
    void subscribe(const std::string &topic, const std::string &tags = "*") { check(sky_push_consumer_subscribe(h_.get(), topic.c_str(), tags.c_str())); }
    void subscribe_sql(const std::string &topic, const std::string &expression)
    {
        check(sky_push_consumer_subscribe_sql(h_.get(), topic.c_str(), expression.c_str()));
    }
    void unsubscribe(const std::string &topic) { check(sky_push_consumer_unsubscribe(h_.get(), topic.c_str())); }
    void suspend(bool suspended) { check(sky_push_consumer_suspend(h_.get(), suspended)); }
    void shutdown() { check(sky_push_consumer_shutdown(h_.get())); }
    void shutdown_async(on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_push_consumer_shutdown_async(h_.get(), detail::tell, call.user()));
    }
    void check_sql(const std::string &topic, const std::string &expression)
    {
        check(sky_push_consumer_check_sql(h_.get(), topic.c_str(), expression.c_str()));
    }
    void check_sql_async(const std::string &topic, const std::string &expression, on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_push_consumer_check_sql_async(h_.get(), topic.c_str(), expression.c_str(), detail::tell, call.user()));
    }
    sky_push_consumer *get() const noexcept { return h_.get(); }

private:
    static sky_consumed on_messages(void *user, sky_consume_context *x, const sky_message *const *messages, size_t count)
    {
        try {
            return (*static_cast<consume *>(user))(x, messages, count);
        } catch (...) {
            return SKY_CONSUME_LATER;
        }
    }
    std::unique_ptr<consume> f_;   // outlives the handle below
    detail::handle<sky_push_consumer, sky_push_consumer_free> h_;
};

class pull_consumer_options {
public:
    explicit pull_consumer_options(const std::string &group) : h_(sky_pull_consumer_options_new(group.c_str())) {}
    sky_pull_consumer_options *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_pull_consumer_options, sky_pull_consumer_options_free> h_;
};

class pull_consumer {
public:
    pull_consumer(const client &c, const pull_consumer_options &o)
    {
        sky_pull_consumer *opened;
        check(sky_pull_consumer_open(c.get(), o.get(), &opened));
        h_.reset(opened);
    }
    void subscribe(const std::string &topic, const std::string &tags = "*")
    {
        check(sky_pull_consumer_subscribe(h_.get(), topic.c_str(), tags.c_str()));
    }
    void subscribe_sql(const std::string &topic, const std::string &expression)
    {
        check(sky_pull_consumer_subscribe_sql(h_.get(), topic.c_str(), expression.c_str()));
    }
    void unsubscribe(const std::string &topic) { check(sky_pull_consumer_unsubscribe(h_.get(), topic.c_str())); }
    void assign(const std::string &topic, const std::vector<sky_queue> &chosen, const std::string &tags = "*")
    {
        check(sky_pull_consumer_assign(h_.get(), topic.c_str(), tags.c_str(), chosen.data(), chosen.size()));
    }
    messages poll(int32_t max_messages, int64_t wait_ms)
    {
        sky_messages *out;
        check(sky_pull_consumer_poll(h_.get(), max_messages, wait_ms, &out));
        return messages(out);
    }
    void poll_async(int32_t max_messages, int64_t wait_ms, on_received f)
    {
        detail::once<on_received> call(std::move(f));
        call.begun(sky_pull_consumer_poll_async(h_.get(), max_messages, wait_ms, detail::tell, call.user()));
    }
    queue_list queues(const std::string &topic)
    {
        sky_queues *out;
        check(sky_pull_consumer_queues(h_.get(), topic.c_str(), &out));
        return queue_list(out);
    }
    void queues_async(const std::string &topic, on_queues f)
    {
        detail::once<on_queues> call(std::move(f));
        call.begun(sky_pull_consumer_queues_async(h_.get(), topic.c_str(), detail::tell, call.user()));
    }
    int64_t offset(const std::string &topic, const sky_queue &queue, sky_offset which, int64_t time_ms = 0)
    {
        int64_t out;
        check(sky_pull_consumer_offset(h_.get(), topic.c_str(), &queue, which, time_ms, &out));
        return out;
    }
    void offset_async(const std::string &topic, const sky_queue &queue, sky_offset which, int64_t time_ms, on_offset f)
    {
        detail::once<on_offset> call(std::move(f));
        call.begun(sky_pull_consumer_offset_async(h_.get(), topic.c_str(), &queue, which, time_ms, detail::tell, call.user()));
    }
    void seek(const std::string &topic, const sky_queue &queue, int64_t to)
    {
        check(sky_pull_consumer_seek(h_.get(), topic.c_str(), &queue, to));
    }
    void seek_async(const std::string &topic, const sky_queue &queue, int64_t to, on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_pull_consumer_seek_async(h_.get(), topic.c_str(), &queue, to, detail::tell, call.user()));
    }
    void pause(const std::string &topic, const sky_queue &queue, bool paused)
    {
        check(sky_pull_consumer_pause(h_.get(), topic.c_str(), &queue, paused));
    }
    void pause_async(const std::string &topic, const sky_queue &queue, bool paused, on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_pull_consumer_pause_async(h_.get(), topic.c_str(), &queue, paused, detail::tell, call.user()));
    }
    void commit() { check(sky_pull_consumer_commit(h_.get())); }
    void commit_async(on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_pull_consumer_commit_async(h_.get(), detail::tell, call.user()));
    }
    void commit_offset(const std::string &topic, const sky_queue &queue, int64_t next)
    {
        check(sky_pull_consumer_commit_offset(h_.get(), topic.c_str(), &queue, next));
    }
    void commit_offset_async(const std::string &topic, const sky_queue &queue, int64_t next, on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_pull_consumer_commit_offset_async(h_.get(), topic.c_str(), &queue, next, detail::tell, call.user()));
    }
    void shutdown() { check(sky_pull_consumer_shutdown(h_.get())); }
    void shutdown_async(on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_pull_consumer_shutdown_async(h_.get(), detail::tell, call.user()));
    }
    sky_pull_consumer *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_pull_consumer, sky_pull_consumer_free> h_;
};

class simple_consumer_options {
public:
    explicit simple_consumer_options(const std::string &group) : h_(sky_simple_consumer_options_new(group.c_str())) {}
    sky_simple_consumer_options *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_simple_consumer_options, sky_simple_consumer_options_free> h_;
};

class simple_consumer {
public:
    simple_consumer(const client &c, const simple_consumer_options &o)
    {
        sky_simple_consumer *opened;
        check(sky_simple_consumer_open(c.get(), o.get(), &opened));
        h_.reset(opened);
    }
    void subscribe(const std::string &topic, const std::string &tags = "*")
    {
        check(sky_simple_consumer_subscribe(h_.get(), topic.c_str(), tags.c_str()));
    }
    void subscribe_sql(const std::string &topic, const std::string &expression)
    {
        check(sky_simple_consumer_subscribe_sql(h_.get(), topic.c_str(), expression.c_str()));
    }
    void unsubscribe(const std::string &topic) { check(sky_simple_consumer_unsubscribe(h_.get(), topic.c_str())); }
    messages receive(int32_t max_messages, int64_t invisible_ms, int64_t wait_ms)
    {
        sky_messages *out;
        check(sky_simple_consumer_receive(h_.get(), max_messages, invisible_ms, wait_ms, &out));
        return messages(out);
    }
    void receive_async(int32_t max_messages, int64_t invisible_ms, int64_t wait_ms, on_received f)
    {
        detail::once<on_received> call(std::move(f));
        call.begun(sky_simple_consumer_receive_async(h_.get(), max_messages, invisible_ms, wait_ms, detail::tell, call.user()));
    }
    void ack(const sky_message *m) { check(sky_simple_consumer_ack(h_.get(), m)); }
    void ack_async(const sky_message *m, on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_simple_consumer_ack_async(h_.get(), m, detail::tell, call.user()));
    }
    void change_invisible(sky_message *m, int64_t invisible_ms)
    {
        check(sky_simple_consumer_change_invisible(h_.get(), m, invisible_ms));
    }
    void change_invisible_async(sky_message *m, int64_t invisible_ms, on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_simple_consumer_change_invisible_async(h_.get(), m, invisible_ms, detail::tell, call.user()));
    }
    void shutdown() { check(sky_simple_consumer_shutdown(h_.get())); }
    void shutdown_async(on_done f)
    {
        detail::once<on_done> call(std::move(f));
        call.begun(sky_simple_consumer_shutdown_async(h_.get(), detail::tell, call.user()));
    }
    sky_simple_consumer *get() const noexcept { return h_.get(); }

private:
    detail::handle<sky_simple_consumer, sky_simple_consumer_free> h_;
};

// The bytes of a message that came.
inline std::string body(const sky_message *m)
{
    size_t bytes;
    const void *p = sky_message_body(m, &bytes);
    return std::string(static_cast<const char *>(p), bytes);
}

}

#endif
