room(mirror
  SOURCES
    copy.c
    finder.c
    mirror.c
    signing.c
    source.c
    watch_body.c
  USES auth rpc)
