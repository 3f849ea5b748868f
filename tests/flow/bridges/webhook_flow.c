/* The tokens with which webhooks publish. */
#include "broker/webhooks/hook.h"
#include "flow/security/access_kit.h"

#include <stdio.h>

static int32_t put_hook(struct flow *f, const char *action, const char *name, const char *token)
{
    uint8_t hash[HOOK_HASH_CHARS + 1] = {0};
    char spec[128];
    hook_hash_token(slice_text(token), hash);
    snprintf(spec, sizeof spec, "{\"topic\":\"T\",\"tokenHash\":\"%s\"}", (const char *)hash);
    return access_ask(f, NULL, REQUEST_PUT_BRIDGE, spec, "kind=webhook&action=%s&name=%s", action,
                      name)
        ->code;
}

static int32_t publish(struct flow *f, const char *token)
{
    return access_ask(f, NULL, REQUEST_SEND_BY_TOKEN, "body",
                      "topic=T&queueId=0&request={}&messageId=%032d&token=%s", 1, token)
        ->code;
}

TEST(webhook, a_replaced_token_is_refused_and_is_free_for_another_webhook)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    EXPECT_EQ(put_hook(f, "create", "w", "old"), RESPONSE_SUCCESS);
    EXPECT_EQ(put_hook(f, "create", "other", "old"), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(publish(f, "old"), RESPONSE_SUCCESS);
    EXPECT_EQ(put_hook(f, "update", "w", "new"), RESPONSE_SUCCESS);
    EXPECT_EQ(publish(f, "old"), REFUSED);
    EXPECT_EQ(publish(f, "new"), RESPONSE_SUCCESS);
    EXPECT_EQ(put_hook(f, "create", "other", "old"), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 2);
    flow_stop(f);
}
