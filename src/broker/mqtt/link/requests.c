#include "broker/handlers.h"

void handle_mqtt_attach(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_AVAILABLE, "MQTT is not running"));
}

void handle_mqtt_data(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_AVAILABLE, "MQTT is not running"));
}
