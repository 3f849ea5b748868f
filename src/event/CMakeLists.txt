room(event
  SOURCES
    attributes.c
    cloudevents_decode.c
    cloudevents_encode.c
    event.c
    json_path.c
    json_value.c
    json_value_read.c
    pattern_compile.c
    pattern_match.c
    syntax.c
    template_compile.c
    template_place.c
    template_render.c
  USES codec
  LIBS m)
