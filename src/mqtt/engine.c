#include "mqtt/mqtt.h"
