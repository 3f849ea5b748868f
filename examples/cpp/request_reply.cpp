// Request and reply, observed by hooks and the log: ./request_reply_cpp [NAME_SERVERS [TOPIC]]
#include <skylark/skylark.hpp>

#include <cstdio>

int main(int argc, char **argv)
{
    const std::string topic = argc > 2 ? argv[2] : "Hello";
    skylark::client_options options(argc > 1 ? argv[1] : "127.0.0.1:9876");
    skylark::client client(options.log(SKY_LOG_INFO, [](sky_log_level, const char *line) { std::printf("log: %s\n", line); }));

    auto observe_send = [](sky_message *m) -> skylark::producer_options::after_send {
        std::string text = skylark::body(m);
        return [text](const sky_error *e, const sky_receipt *) { std::printf("sent %s: %s\n", text.c_str(), sky_error_text(e)); };
    };
    skylark::producer producer(client, skylark::producer_options("hello_producer").send_timeout_ms(60000).hook(observe_send));

    skylark::push_consumer_options group("hello_responder");
    skylark::check(sky_push_consumer_options_set_start(group.get(), SKY_START_FIRST, 0));
    group.hook([](const sky_message *const *, size_t count) -> skylark::push_consumer_options::after_consume {
        return [count](sky_consumed result) { std::printf("%s %zu\n", result == SKY_CONSUMED ? "consumed" : "failed", count); };
    });
    skylark::push_consumer responder(client, group, [&](sky_consume_context *, const sky_message *const *batch, size_t) {
        if (sky_message_is_request(batch[0])) producer.reply(batch[0], skylark::message("", "pong"));
        return SKY_CONSUMED;
    });
    responder.subscribe(topic);

    skylark::message reply = producer.request(skylark::message(topic, "ping"));
    std::printf("reply: %s\n", skylark::body(reply.get()).c_str());
}
