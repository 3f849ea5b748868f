room_part(codec
  SOURCES
    link.c)
