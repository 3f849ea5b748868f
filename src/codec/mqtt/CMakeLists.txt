room_part(codec
  SOURCES packet_decode.c packet_encode.c property.c reason.c topic.c)
