// A pull consumer that reads a topic from its beginning: ./pull_cpp [NAME_SERVERS [TOPIC [COUNT]]]
#include <skylark/skylark.hpp>

#include <iostream>

int main(int argc, char **argv)
try {
    skylark::client client(argc > 1 ? argv[1] : "127.0.0.1:9876");
    std::string topic = argc > 2 ? argv[2] : "Hello";
    size_t count = argc > 3 ? std::stoul(argv[3]) : 10;

    skylark::pull_consumer consumer(client, skylark::pull_consumer_options("hello_pull_cpp"));
    skylark::queue_list queues = consumer.queues(topic);
    consumer.assign(topic, std::vector<sky_queue>(queues.begin(), queues.end()));
    for (const sky_queue &queue : queues) consumer.seek(topic, queue, consumer.offset(topic, queue, SKY_OFFSET_FIRST));

    for (size_t done = 0; done < count;) {
        skylark::messages polled = consumer.poll(32, 10000);
        for (const sky_message *m : polled) std::cout << skylark::body(m) << "\n";
        done += polled.size();
    }
    consumer.commit();
} catch (const skylark::error &e) {
    std::cerr << sky_code_name(e.code()) << ": " << e.what() << "\n";
    return 1;
}
