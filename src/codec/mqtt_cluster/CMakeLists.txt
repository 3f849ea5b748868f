room_part(codec
  SOURCES
    locate.c)
