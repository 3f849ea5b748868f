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
  TESTS
    cloudevents_test.c
    event_test.c
    jansson_kit.c
    json_value_test.c
    pattern_test.c
    template_test.c
  USES codec compress
  LIBS m
  TEST_LIBS PkgConfig::JANSSON)
