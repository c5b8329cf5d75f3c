# What `cmake --install` puts where. The components are the Debian packages. A full build installs holdfast-client only
# if that component is named, because its files have the same paths as those of holdfast.
include(GNUInstallDirs)
set(HOLDFAST_UNIT_DIR lib/systemd/system CACHE STRING "Where systemd's units go")
set(SETTINGS_DIR ${CMAKE_INSTALL_FULL_SYSCONFDIR}/holdfast)
set(made ${CMAKE_CURRENT_BINARY_DIR})

# `holdfast setup` must write the settings where the units read them.
set_property(SOURCE ${CMAKE_SOURCE_DIR}/node/cli/setup/layout.c TARGET_DIRECTORY hf_node_cli_setup PROPERTY
  COMPILE_DEFINITIONS HOLDFAST_BIN_DIR="${CMAKE_INSTALL_FULL_BINDIR}" HOLDFAST_SETTINGS_DIR="${SETTINGS_DIR}")

set(programs holdfast)
set(manuals holdfast.1 holdfast.bash _holdfast)
if(NOT HOLDFAST_CLIENT_ONLY)
  list(APPEND programs holdfastd)
  list(APPEND manuals holdfastd.8)
endif()
add_custom_command(OUTPUT ${manuals} DEPENDS ${programs} manuals VERBATIM
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/manuals $<TARGET_FILE_DIR:holdfast> ${SETTINGS_DIR} ${CMAKE_INSTALL_FULL_DOCDIR})
add_custom_target(man_pages ALL DEPENDS holdfast.1)

# install_cli(TARGET OPTION...) - the program, its man page and its completions.
function(install_cli target)
  install(TARGETS ${target} ${ARGN})
  install(FILES ${made}/holdfast.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 ${ARGN})
  install(FILES ${made}/holdfast.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME holdfast ${ARGN})
  if(CMAKE_INSTALL_PREFIX STREQUAL /usr AND EXISTS /etc/debian_version)
    install(FILES ${made}/_holdfast DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions ${ARGN})
  else()
    install(FILES ${made}/_holdfast DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions ${ARGN})
  endif()
endfunction()

# The annotations stand in the Lua files themselves.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME lua-holdfast)
foreach(lua ${SUPPORTED_LUAS}) # A version without the C module uses the bridge.
  if(TARGET state_core_${lua})
    install(TARGETS state_core_${lua} DESTINATION ${CMAKE_INSTALL_LIBDIR}/lua/${lua}/state)
  endif()
  install(FILES ../lua/holdfast.lua ../lua/state.lua DESTINATION ${CMAKE_INSTALL_DATADIR}/lua/${lua})
  install(DIRECTORY ../lua/state DESTINATION ${CMAKE_INSTALL_DATADIR}/lua/${lua})
endforeach()
install(DIRECTORY ../lua/examples DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/lua-holdfast)

if(HOLDFAST_CLIENT_ONLY)
  install_cli(holdfast COMPONENT holdfast-client)
  return()
endif()
install_cli(holdfast_client COMPONENT holdfast-client EXCLUDE_FROM_ALL)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME holdfast)
install_cli(holdfast)
install(TARGETS holdfastd)
install(FILES ${made}/holdfastd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)

# unit(NAME SOURCE NODE INSTANCE): NODE names the settings and the data directory.
function(unit name source NODE INSTANCE)
  configure_file(${source} ${name} @ONLY)
  install(FILES ${made}/${name} DESTINATION ${HOLDFAST_UNIT_DIR})
endfunction()
unit(holdfast.service holdfast.service.in holdfast "")
unit(holdfast@.service holdfast.service.in holdfast-%i " %i")
unit(holdfast-backup.service backup/holdfast-backup.service.in "" "")
unit(holdfast-backup-failed.service backup/holdfast-backup-failed.service.in "" "")
install(FILES backup/holdfast-backup.timer DESTINATION ${HOLDFAST_UNIT_DIR})
install(FILES holdfast.sysusers DESTINATION lib/sysusers.d RENAME holdfast.conf)

# Settings that are there are the operator's.
install(CODE "if(NOT EXISTS \"\$ENV{DESTDIR}${SETTINGS_DIR}/holdfast.conf\")
  file(INSTALL \"${CMAKE_CURRENT_SOURCE_DIR}/holdfast.conf\" DESTINATION \"${SETTINGS_DIR}\")
endif()")

install(DIRECTORY monitoring DESTINATION ${CMAKE_INSTALL_DATADIR}/holdfast)
install(FILES haproxy.cfg DESTINATION ${CMAKE_INSTALL_DATADIR}/holdfast)
install(PROGRAMS rolling-restart DESTINATION ${CMAKE_INSTALL_DATADIR}/holdfast)
install(DIRECTORY ../docs/ TYPE DOC)
install(FILES ../CHANGELOG.md TYPE DOC)
