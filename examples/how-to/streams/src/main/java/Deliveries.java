import java.util.ArrayList;
import java.util.List;

/** Records the messages that the job received from one topic. */
class Deliveries {
    private final List<String> received = new ArrayList<>();

    synchronized String record(String message) {
        received.add(message);
        notifyAll();
        return message;
    }

    /** Returns false if a message is still missing after the timeout. */
    synchronized boolean await(List<String> sent, long timeoutMs) throws InterruptedException {
        long deadline = System.currentTimeMillis() + timeoutMs;
        while (!received.containsAll(sent)) {
            long leftMs = deadline - System.currentTimeMillis();
            if (leftMs <= 0) return false;
            wait(leftMs);
        }
        return true;
    }

    synchronized String describe(List<String> sent) {
        long count = received.stream().filter(sent::contains).count();
        List<String> missing = sent.stream().filter(m -> !received.contains(m)).toList();
        return count + " of " + sent.size() + ", missing " + missing;
    }
}
