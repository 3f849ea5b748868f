/* What GET_MQTT_STATE tells an operator. */
#include "flow/mqtt/mqtt_kit.h"

static const char *view_after_retaining(struct site *site, struct slice payload, const char *view)
{
    struct device *device = device_new(site, "d", NULL);
    device_send(device, (struct mqtt_publish){SLICE("t/1"), payload, 1, .retain = true});
    managed_do(site->cluster, A, REQUEST_GET_MQTT_STATE, view, NULL);
    return site->cluster->body;
}

TEST(mqtt_inspect, a_limit_shows_its_settings_and_the_use_of_the_fullest)
{
    static const char *const settings[] = {"mqttMaxRetainedMessages=4", NULL};
    struct site *site = site_new(managed_new(1, 1, settings));
    const char *status = view_after_retaining(site, SLICE("x"), "view=status");
    EXPECT(strstr(status, "\"mqttMaxRetainedMessages=4 mqttMaxRetainedBytes="));
    EXPECT(strstr(status, "\"usedPercent\":25"));
    site_free(site);
}

TEST(mqtt_inspect, a_retained_text_stays_a_text_if_the_list_cuts_it_inside_a_character)
{
    struct site *site = site_new(managed_new(1, 1, NULL));
    struct buf payload = BUF_EMPTY;
    for (int i = 0; i < 100; i++)
        buf_put_text(&payload, "€");
    EXPECT(strstr(view_after_retaining(site, buf_slice(&payload), "view=retained"), "€€\""));
    buf_done(&payload);
    site_free(site);
}

TEST(mqtt_inspect, a_whole_payload_that_ends_inside_a_character_is_listed_in_base64)
{
    struct site *site = site_new(managed_new(1, 1, NULL));
    const char *list = view_after_retaining(site, SLICE("ab\xE2"), "view=retained");
    EXPECT(strstr(list, "\"payloadBase64\":\"YWLi\""));
    site_free(site);
}
