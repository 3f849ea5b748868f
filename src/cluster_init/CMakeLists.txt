# A project that only uses the library may lack deploy/.
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

# The files of a host's directory become the table of templates.h.
file(GLOB templates CONFIGURE_DEPENDS host/*)
list(APPEND templates ${PROJECT_SOURCE_DIR}/deploy/tarball/skylark.service)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${templates})
set(rows "")
foreach(template ${templates})
  get_filename_component(name ${template} NAME)
  file(READ ${template} bytes HEX)
  string(REGEX REPLACE "(..)" "0x\\1," bytes ${bytes})
  string(APPEND rows "    {\"${name}\", (const char[]){${bytes}0}},\n")
endforeach()
file(GENERATE OUTPUT templates.c CONTENT "#include \"cluster_init/templates.h\"
const struct host_template host_templates[] = {\n${rows}    {0},\n};\n")

room(cluster_init
  SOURCES
    authority.c
    backup.c
    command.c
    directory.c
    host_list.c
    instructions.c
    plan.c
    render.c
    ${CMAKE_CURRENT_BINARY_DIR}/templates.c
  LIBS OpenSSL::Crypto
  USES os object_store)
