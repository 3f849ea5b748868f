# `make install`: the program, its man pages, units of systemd, a configuration file that is left alone when it is there.
include(GNUInstallDirs)

# Paths in units are those of the installation, which may be told only then (cmake --install --prefix, cpack).
set(FIND_DIRECTORIES "
  if(CMAKE_INSTALL_PREFIX STREQUAL \"/usr\")
    set(CMAKE_INSTALL_FULL_SYSCONFDIR /etc)
  else()
    set(CMAKE_INSTALL_FULL_SYSCONFDIR \"\${CMAKE_INSTALL_PREFIX}/etc\")
  endif()
  set(CMAKE_INSTALL_FULL_BINDIR \"\${CMAKE_INSTALL_PREFIX}/bin\")")
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME server)
install(CODE "${FIND_DIRECTORIES}
  foreach(unit skylark.service skylark@.service)
    configure_file(\"${PROJECT_SOURCE_DIR}/deploy/systemd/\${unit}.in\" \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/systemd/system/\${unit}\" @ONLY)
  endforeach()")
install(TARGETS skylark RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${PROJECT_SOURCE_DIR}/deploy/man/skylark.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${PROJECT_SOURCE_DIR}/deploy/man/skylark.conf.5 DESTINATION ${CMAKE_INSTALL_MANDIR}/man5)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE ${PROJECT_SOURCE_DIR}/NOTICE ${PROJECT_SOURCE_DIR}/deploy/grafana/skylark.json DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${PROJECT_SOURCE_DIR}/deploy/helm/skylark/files/alerts.yaml DESTINATION share/skylark)
# The alert rules link to their remedies in the manual.
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${PROJECT_SOURCE_DIR}/CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})

# RocketMQ's command names, and share/skylark/rocketmq with the bin and conf of its distribution.
set(ROCKETMQ_COMMANDS mqadmin mqbroker mqnamesrv mqproxy mqshutdown)
foreach(name ${ROCKETMQ_COMMANDS})
  install(PROGRAMS ${PROJECT_SOURCE_DIR}/deploy/rocketmq/launcher
    DESTINATION ${CMAKE_INSTALL_BINDIR} RENAME ${name})
  install(FILES ${PROJECT_SOURCE_DIR}/deploy/man/mqbroker.1
    DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 RENAME ${name}.1)
endforeach()
install(CODE "${FIND_DIRECTORIES}
  set(home \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/skylark/rocketmq\")
  file(MAKE_DIRECTORY \"\${home}/bin\")
  foreach(name ${ROCKETMQ_COMMANDS})
    file(CREATE_LINK ../../../../${CMAKE_INSTALL_BINDIR}/\${name} \"\${home}/bin/\${name}\" SYMBOLIC)
  endforeach()
  file(CREATE_LINK \"\${CMAKE_INSTALL_FULL_SYSCONFDIR}/skylark/rocketmq\" \"\${home}/conf\" SYMBOLIC)")

# Configuration files are created from these defaults only where they are missing: by the component
# `configuration`, or by the postinst script of the Debian package.
install(FILES ${PROJECT_SOURCE_DIR}/deploy/skylark.conf DESTINATION share/skylark/defaults)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/deploy/rocketmq/conf/
  DESTINATION share/skylark/defaults/rocketmq)
install(CODE "${FIND_DIRECTORIES}
  set(defaults \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/skylark/defaults\")
  foreach(file skylark.conf rocketmq/broker.conf rocketmq/rmq-proxy.json)
    set(conf \"\$ENV{DESTDIR}\${CMAKE_INSTALL_FULL_SYSCONFDIR}/skylark/\${file}\")
    if(NOT EXISTS \"\${conf}\")
      configure_file(\"\${defaults}/\${file}\" \"\${conf}\" COPYONLY)
    endif()
  endforeach()" COMPONENT configuration)
