import org.apache.rocketmq.client.ClientConfig;

/** Prepares the remoting clients of tests. java_client.py compiles it with each program. */
final class TestClients {
    private static final int API_TIMEOUT_MS = 60_000;

    private TestClients() {}

    /**
     * Lets a client wait for its routes. A cold JVM can miss the first one in the default 3 s, and
     * then the start of a consumer fails for good.
     *
     * <p>Not for tests that freeze a server or drop its replies: a heartbeat has the same timeout,
     * and no route is refreshed while it waits.
     */
    static <T extends ClientConfig> T patient(T client) {
        client.setMqClientApiTimeout(API_TIMEOUT_MS);
        return client;
    }
}
