room_part(codec)
