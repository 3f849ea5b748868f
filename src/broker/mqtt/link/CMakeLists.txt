room_part(broker
  SOURCES
    connections.c
    link.c)
