room_part(broker
  SOURCES
    requests.c)
