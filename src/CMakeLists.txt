# From the ground up; a room uses only rooms above it (tools/check-rooms proves it).
foreach(name base os codec allocate net rpc grpc http telemetry webhook meta filter event mqtt auth store replication etcd timer tools mirror broker failover namesrv client
    proxy gateway server admin console bench app)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/CMakeLists.txt)
    add_subdirectory(${name})
  endif()
endforeach()
