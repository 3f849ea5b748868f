room_part(broker
  SOURCES
    access.c)
