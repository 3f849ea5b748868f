# From the ground up; a room uses only rooms above it (tools/check-rooms proves it).
foreach(name base os codec allocate net rpc grpc http telemetry meta filter auth store timer tools broker namesrv client proxy admin bench app)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/CMakeLists.txt)
    add_subdirectory(${name})
  endif()
endforeach()
