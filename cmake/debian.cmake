# The Debian packages: skylark (the server), libskylark0 and libskylark-dev.
file(STRINGS ${PROJECT_SOURCE_DIR}/src/base/version.h version REGEX "define SKYLARK_VERSION")
string(REGEX REPLACE ".*\"(.*)\".*" "\\1" CPACK_PACKAGE_VERSION "${version}")
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME skylark)
set(CPACK_PACKAGE_CONTACT
  "Skylark maintainers <maintainers@users.noreply.skylark.example>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "messaging that speaks Apache RocketMQ's protocols")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL server runtime development)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/debian_files.cmake)

# Debian 12 has only mimalloc 2, and Debian 13 only mimalloc 3, so the package has a private copy.
set(CPACK_SKYLARK_PRIVATE_LIBDIR /usr/lib/skylark)
get_directory_property(CPACK_SKYLARK_MIMALLOC DIRECTORY src/app DEFINITION MIMALLOC_FILE)
set_target_properties(skylark PROPERTIES BUILD_WITH_INSTALL_RPATH ON)
set_property(TARGET skylark APPEND PROPERTY INSTALL_RPATH ${CPACK_SKYLARK_PRIVATE_LIBDIR})

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME skylark)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION net)
# The units reload with /bin/kill. libcurl is loaded at run time, so dpkg-shlibdeps does not see it.
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS
  "adduser, procps, ca-certificates, libcurl4 (>= 7.87) | libcurl4t64")
set(CPACK_DEBIAN_SERVER_DESCRIPTION
  "Name server, broker and proxy in one small program. Official RocketMQ clients work
with it as they are, and it opens the store of a Java broker.")
foreach(script postinst prerm postrm)
  list(APPEND CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
    ${PROJECT_SOURCE_DIR}/deploy/debian/${script})
endforeach()

set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME libskylark0)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION "The shared C client library for RocketMQ and Skylark.")
# CPack's own shlibs files would also announce the server's private library.
file(WRITE ${PROJECT_BINARY_DIR}/shlibs "libskylark 0 libskylark0 (>= ${CPACK_PACKAGE_VERSION})\n")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA ${PROJECT_BINARY_DIR}/shlibs)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libskylark-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SHLIBDEPS OFF)
# pkg-config needs the files of the libraries in Requires.private, also for shared linking.
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "libskylark0 (= ${CPACK_PACKAGE_VERSION}), \
libuv1-dev, libssl-dev, libnghttp2-dev, libdeflate-dev, libisal-dev, liblz4-dev, libzstd-dev")
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION
  "Headers, static library, pkg-config file and CMake package of the C client library.")
include(CPack)
