import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.camel.CamelContext;
import org.apache.camel.ExchangePattern;
import org.apache.camel.ProducerTemplate;
import org.apache.camel.builder.RouteBuilder;
import org.apache.camel.component.rocketmq.RocketMQComponent;
import org.apache.camel.component.rocketmq.RocketMQConstants;
import org.apache.camel.impl.DefaultCamelContext;

/** Sends, receives and asks through Apache Camel's RocketMQ component, and checks the results. */
public class Shop extends RouteBuilder {
    static final String NAMESRV = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
    static final BlockingQueue<String> SHIPPED = new LinkedBlockingQueue<>();

    @Override
    public void configure() {
        from("direct:order")
            .setHeader(RocketMQConstants.OVERRIDE_TAG, header("state"))
            .setHeader(RocketMQConstants.OVERRIDE_MESSAGE_KEY, body())
            .to("rocketmq:ShopOrders?producerGroup=shop&waitForSendResult=true");

        from("rocketmq:ShopOrders?consumerGroup=shop-shipping&subscribeTags=paid")
            .process(exchange -> SHIPPED.add(exchange.getIn().getBody(String.class)));

        from("direct:price")
            .to(ExchangePattern.InOut, "rocketmq:PriceRequests?producerGroup=shop-asking"
                + "&replyToTopic=PriceReplies&replyToConsumerGroup=shop-replies"
                + "&requestTimeoutMillis=60000");

        from("rocketmq:PriceRequests?consumerGroup=shop-pricing")
            .delay(500)
            .setBody(simple("${bodyAs(String)} costs 5"))
            .setHeader(RocketMQConstants.OVERRIDE_MESSAGE_KEY, header(RocketMQConstants.KEY))
            .to("rocketmq:PriceReplies?producerGroup=shop-answering&waitForSendResult=true");
    }

    static void expect(Object found, Object expected) {
        if (!expected.equals(found)) throw new AssertionError(found + " instead of " + expected);
        System.out.println(found);
    }

    static void onlyPaidOrdersAreShipped(ProducerTemplate template) throws InterruptedException {
        List<String> paid = new ArrayList<>();
        for (int i = 10; i < 30; i++) {
            String order = "order-" + i;
            template.sendBodyAndHeader("direct:order", order, "state", i % 2 == 1 ? "paid" : "new");
            if (i % 2 == 1) paid.add(order);
        }
        List<String> shipped = new ArrayList<>();
        while (shipped.size() < paid.size()) {
            String order = SHIPPED.poll(60, TimeUnit.SECONDS);
            if (order == null) break;
            shipped.add(order);
        }
        expect(shipped.stream().sorted().toList(), paid);
    }

    static void eachRequestGetsItsReply(ProducerTemplate template) {
        for (String article : List.of("tea", "coffee", "cocoa")) {
            String reply = template.requestBody("direct:price", article, String.class);
            expect(reply, article + " costs 5");
        }
    }

    public static void main(String[] args) throws Exception {
        try (CamelContext camel = new DefaultCamelContext()) {
            camel.getComponent("rocketmq", RocketMQComponent.class).setNamesrvAddr(NAMESRV);
            camel.addRoutes(new Shop());
            camel.start();
            ProducerTemplate template = camel.createProducerTemplate();
            onlyPaidOrdersAreShipped(template);
            eachRequestGetsItsReply(template);
            expect(List.copyOf(SHIPPED), List.of());
        }
    }
}
