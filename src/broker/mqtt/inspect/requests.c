#include "broker/handlers.h"

void handle_get_mqtt_state(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_AVAILABLE, "MQTT is not running"));
}

void handle_mqtt_kick(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_AVAILABLE, "MQTT is not running"));
}
