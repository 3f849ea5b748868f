// A simple consumer, with asynchronous calls: ./receive_cpp [NAME_SERVERS [TOPIC [COUNT]]]
#include <skylark/skylark.hpp>

#include <future>
#include <iostream>

int main(int argc, char **argv)
try {
    skylark::client client(argc > 1 ? argv[1] : "127.0.0.1:9876");
    std::string topic = argc > 2 ? argv[2] : "Hello";
    size_t count = argc > 3 ? std::stoul(argv[3]) : 10;

    skylark::simple_consumer_options how("hello_simple_cpp");
    skylark::check(sky_simple_consumer_options_set_start(how.get(), SKY_START_FIRST));
    skylark::simple_consumer consumer(client, how);
    consumer.subscribe(topic);

    for (size_t done = 0; done < count;) {
        auto next = std::make_shared<std::promise<skylark::messages>>();
        auto arrival = next->get_future();
        consumer.receive_async(16, 30000, 10000, [next](const sky_error *e, skylark::messages received) {
            if (e) next->set_exception(std::make_exception_ptr(skylark::error(e)));
            else next->set_value(std::move(received));
        });
        for (const sky_message *m : arrival.get()) {
            std::cout << skylark::body(m) << "\n";
            consumer.ack_async(m, [](const sky_error *e) {
                if (e) std::cerr << "it will come again: " << sky_error_text(e) << "\n";
            });
            done++;
        }
    }
    consumer.shutdown(); // waits for the acknowledgements
} catch (const skylark::error &e) {
    std::cerr << sky_code_name(e.code()) << ": " << e.what() << "\n";
    return 1;
}
