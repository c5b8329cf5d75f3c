# Finds the libraries with pkg-config, and defines a target lib_NAME for each.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
add_library(lib_sockets INTERFACE) # Part of libc, but only some modules may use it.

# library(NAME MODULE) - MODULE is a name of pkg-config, with an optional version.
function(library name module)
  pkg_check_modules(${name} QUIET IMPORTED_TARGET ${module})
  if(${name}_FOUND)
    add_library(lib_${name} ALIAS PkgConfig::${name})
  else()
    set(missing ${missing} ${module} PARENT_SCOPE)
  endif()
endfunction()

# The C module needs only Lua's headers, because its host provides the functions. LUA_VERSIONS lists those found.
set(SUPPORTED_LUAS 5.1 5.3 5.4 5.5)
foreach(lua ${SUPPORTED_LUAS})
  string(REPLACE . "" digits ${lua})
  set(names lua${lua} lua-${lua} lua${digits})
  if(lua STREQUAL 5.1)
    list(APPEND names luajit)
  endif()
  pkg_check_modules(any_lua QUIET lua) # This name can stand for any version.
  if(any_lua_VERSION MATCHES "^${lua}")
    list(APPEND names lua)
  endif()
  pkg_search_module(lua_${lua} QUIET IMPORTED_TARGET ${names})
  if(lua_${lua}_FOUND)
    list(APPEND LUA_VERSIONS ${lua})
    message(STATUS "Lua ${lua}: building the C module with the headers of ${lua_${lua}_MODULE_NAME}")
  else()
    message(STATUS "Lua ${lua}: no headers found, so the Lua client will use 'holdfast bridge' in this version")
  endif()
endforeach()

library(ssl openssl>=3)
library(jansson jansson>=2.14)
library(sqlite sqlite3)
library(xxhash libxxhash>=0.8)
if(NOT HOLDFAST_CLIENT_ONLY)
  library(raft raft=0.22.1)
  library(uv libuv)
  library(isal libisal)
  library(gnutls gnutls)
  library(microhttpd libmicrohttpd)
  if(lua_5.4_FOUND)
    add_library(lib_lua ALIAS PkgConfig::lua_5.4)
  else()
    list(APPEND missing lua5.4)
  endif()
endif()
if(HOLDFAST_TESTS)
  library(cmocka cmocka)
  library(fuse fuse3)
endif()
set(SEE_LIBRARIES "See docs/operating/installing.md#install-from-source")
if(missing)
  list(JOIN missing " " missing)
  message(FATAL_ERROR "pkg-config does not find these libraries, or finds another version:\n  ${missing}\n"
    "Install them with their headers, or set PKG_CONFIG_PATH. On Debian, 'deploy/install build' installs them, "
    "and 'deploy/install test' those of the tests. The preset 'client' needs fewer libraries. ${SEE_LIBRARIES}")
endif()

# The main branch of libraft also calls itself 0.22.1, so only the check that a node makes at startup can detect it.
if(TARGET lib_raft AND NOT CMAKE_CROSSCOMPILING)
  try_run(raft_status raft_compiles SOURCES ${CMAKE_SOURCE_DIR}/raft/guard.c ${CMAKE_SOURCE_DIR}/raft/core_writes.c
    SOURCE_FROM_CONTENT main.c "#include \"raft/guard.h\"\nint main(void) { return guard_library(); }\n" NO_CACHE
    CMAKE_FLAGS -DINCLUDE_DIRECTORIES=${CMAKE_SOURCE_DIR} LINK_LIBRARIES PkgConfig::raft
    COMPILE_OUTPUT_VARIABLE raft_log)
  string(CONCAT advice "Holdfast needs libraft's tag v0.22.1, not its main branch. After you have replaced the library, "
    "configure with --fresh. ${SEE_LIBRARIES}")
  if(NOT raft_compiles)
    message(FATAL_ERROR "${raft_log}Cannot build a program with ${raft_LINK_LIBRARIES}. ${advice}")
  elseif(NOT raft_status EQUAL 0)
    message(FATAL_ERROR "A node would not start with ${raft_LINK_LIBRARIES}. ${advice}")
  endif()
endif()
