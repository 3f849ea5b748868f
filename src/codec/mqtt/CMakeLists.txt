room_part(codec
  SOURCES mapping_read.c mapping_write.c packet_decode.c packet_encode.c property.c reason.c topic.c)
