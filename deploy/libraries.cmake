# Finds the libraries, and defines a target lib_NAME for each. If any are missing, it fails with a list of all of them.
#
# A library is searched where pkg-config reports it, in CMAKE_PREFIX_PATH, and then in the compiler's own directories.
# Other directories are left out, because their libraries may belong to another toolchain. The cache variables
# lib_NAME_INCLUDE and lib_NAME_LIBRARY override the search.
find_package(PkgConfig QUIET)
set(SYSTEMS "Debian, Ubuntu" Fedora Arch openSUSE Nix conda-forge) # The order of PACKAGES below.

string(CONCAT RAFT_ADVICE "Holdfast works only with libraft 0.22.1: older versions can lose committed entries, and a "
  "node does not start with later ones. On Debian 12 and 13, 'deploy/install build' installs it. Elsewhere, build the "
  "tag v0.22.1, not the main branch:\n  git clone --branch v0.22.1 https://github.com/cowsql/raft")

# The validator of find_path(). It reads the arguments of search().
function(has_suitable_version result directory)
  cmake_path(APPEND directory ${arg_HEADER} OUTPUT_VARIABLE header)
  if(NOT EXISTS ${header})
    set(${result} FALSE PARENT_SCOPE)
    return()
  endif()
  set(version "")
  foreach(macro ${arg_VERSION_MACROS})
    file(STRINGS ${header} line REGEX "define[ \t]+${macro}[ \t]" LIMIT_COUNT 1)
    string(REGEX MATCH "[ \t\"]([0-9][0-9.]*)\"?[ \t]*$" line "${line}")
    list(APPEND version ${CMAKE_MATCH_1})
  endforeach()
  list(JOIN version . version)
  if((arg_MIN AND version VERSION_LESS arg_MIN) OR (arg_BELOW AND NOT version VERSION_LESS arg_BELOW))
    set_property(GLOBAL APPEND PROPERTY ${target}_UNSUITABLE ${header})
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()

# search(TARGET PKG_CONFIG name... HEADER file [SUBDIRECTORIES name...] [LIBRARY name...]
#        [VERSION_MACROS macro... MIN version [BELOW version]])
# Defines TARGET if the header is found in a suitable version, and the library too if one is named.
function(search target)
  cmake_parse_arguments(arg "" "HEADER;MIN;BELOW" "PKG_CONFIG;SUBDIRECTORIES;LIBRARY;VERSION_MACROS" ${ARGN})
  set(is_valid TRUE)
  if(${target}_INCLUDE)
    has_suitable_version(is_valid ${${target}_INCLUDE})
  endif()
  if(NOT is_valid) # The library has been replaced since the last run.
    unset(${target}_INCLUDE CACHE)
    unset(${target}_LIBRARY CACHE)
  endif()
  foreach(name ${arg_PKG_CONFIG})
    if(PKG_CONFIG_FOUND AND NOT ${target}_INCLUDE)
      pkg_check_modules(pc_${name} QUIET ${name})
      set(pc pc_${name})
      find_path(${target}_INCLUDE ${arg_HEADER} HINTS ${${pc}_INCLUDE_DIRS} ${${pc}_INCLUDEDIR} NO_DEFAULT_PATH
        VALIDATOR has_suitable_version)
      if(${target}_INCLUDE AND arg_LIBRARY)
        find_library(${target}_LIBRARY NAMES ${arg_LIBRARY} HINTS ${${pc}_LIBRARY_DIRS} ${${pc}_LIBDIR} NO_DEFAULT_PATH)
      endif()
    endif()
  endforeach()
  find_path(${target}_INCLUDE ${arg_HEADER} PATHS ${CMAKE_C_IMPLICIT_INCLUDE_DIRECTORIES}
    PATH_SUFFIXES ${arg_SUBDIRECTORIES} NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH VALIDATOR has_suitable_version)
  if(${target}_INCLUDE AND arg_LIBRARY)
    string(REGEX REPLACE "/include(/[^/]*)?/?$" "" prefix ${${target}_INCLUDE})
    find_library(${target}_LIBRARY NAMES ${arg_LIBRARY} PATHS ${prefix}/lib ${CMAKE_C_IMPLICIT_LINK_DIRECTORIES}
      NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH)
  endif()
  if(${target}_INCLUDE AND (${target}_LIBRARY OR NOT arg_LIBRARY))
    add_library(${target} INTERFACE IMPORTED)
    target_include_directories(${target} SYSTEM INTERFACE ${${target}_INCLUDE})
    target_link_libraries(${target} INTERFACE ${${target}_LIBRARY})
  endif()
endfunction()

# need(TARGET DESCRIPTION PACKAGES name... ARGUMENTS_OF_SEARCH...). PACKAGES has a name for each system, or "-".
function(need target description)
  cmake_parse_arguments(arg "" "HEADER;MIN;BELOW" "PKG_CONFIG;SUBDIRECTORIES;LIBRARY;VERSION_MACROS;PACKAGES" ${ARGN})
  search(${target} ${ARGN})
  if(TARGET ${target})
    return()
  endif()
  list(JOIN arg_PKG_CONFIG ", " names)
  list(GET arg_LIBRARY 0 library)
  string(APPEND missing "  * ${description}\n      pkg-config: ${names}; files: ${arg_HEADER}, lib${library}\n")
  get_property(unsuitable GLOBAL PROPERTY ${target}_UNSUITABLE)
  list(REMOVE_DUPLICATES unsuitable)
  foreach(header ${unsuitable})
    string(APPEND missing "      another version is installed: ${header}\n")
  endforeach()
  foreach(system package IN ZIP_LISTS SYSTEMS arg_PACKAGES)
    if(NOT package STREQUAL -)
      set_property(GLOBAL APPEND_STRING PROPERTY "packages of ${system}" " ${package}")
    endif()
  endforeach()
  return(PROPAGATE missing)
endfunction()

function(fail_with_missing_libraries)
  set(text "Holdfast needs these libraries, with their headers:\n${missing}")
  set(heading "The packages are usually named:\n")
  foreach(system ${SYSTEMS})
    get_property(packages GLOBAL PROPERTY "packages of ${system}")
    if(packages)
      string(APPEND text "${heading}  ${system}:${packages}\n")
      set(heading "")
    endif()
  endforeach()
  if(NOT PKG_CONFIG_FOUND)
    string(APPEND text "pkg-config was not found. Install it too; its package is named pkgconf or pkg-config.\n")
  endif()
  string(APPEND text "For a library under another prefix, set PKG_CONFIG_PATH or CMAKE_PREFIX_PATH.\n")
  if(NOT HOLDFAST_CLIENT_ONLY AND NOT TARGET lib_raft)
    string(APPEND text "${RAFT_ADVICE}\n")
  endif()
  if(server_lacks)
    string(APPEND text "To build only the CLI and the Lua module, configure with -DHOLDFAST_CLIENT_ONLY=ON. "
      "That build needs none of the libraries marked 'server'.\n")
  endif()
  message(FATAL_ERROR "${text}")
endfunction()

# lua_search_arguments(VARIABLE MINOR). The name "lua" can stand for any version, so the header decides.
function(lua_search_arguments variable minor)
  set(names lua5.${minor} lua-5.${minor} lua5${minor} lua)
  if(minor EQUAL 1)
    list(APPEND names luajit luajit-2.1)
  endif()
  math(EXPR next "${minor} + 1")
  set(${variable} PKG_CONFIG ${names} HEADER lua.h SUBDIRECTORIES ${names}
    VERSION_MACROS LUA_VERSION_NUM MIN 50${minor} BELOW 50${next} PARENT_SCOPE)
endfunction()

set(missing "")
set(server_lacks FALSE)
include(CheckCSourceCompiles)
check_c_source_compiles([[
  #include <features.h>
  _Static_assert(__GLIBC_PREREQ(2, 34), "");
  int main(void) { return 0; }]] HAS_GLIBC)
if(NOT HAS_GLIBC)
  string(APPEND missing "  * glibc 2.34 or later\n      other C libraries, such as Alpine's musl, are not supported\n")
endif()
need(lib_ssl "OpenSSL 3.0 or later" PKG_CONFIG libssl openssl HEADER openssl/opensslv.h LIBRARY ssl
  VERSION_MACROS OPENSSL_VERSION_MAJOR MIN 3
  PACKAGES libssl-dev openssl-devel openssl libopenssl-devel openssl openssl)
if(TARGET lib_ssl)
  cmake_path(GET lib_ssl_LIBRARY PARENT_PATH directory)
  find_library(lib_crypto_LIBRARY crypto HINTS ${directory} NO_DEFAULT_PATH REQUIRED)
  target_link_libraries(lib_ssl INTERFACE ${lib_crypto_LIBRARY})
endif()
need(lib_jansson "Jansson 2.14 or later" PKG_CONFIG jansson HEADER jansson.h LIBRARY jansson
  VERSION_MACROS JANSSON_VERSION MIN 2.14
  PACKAGES libjansson-dev jansson-devel jansson libjansson-devel jansson jansson)
need(lib_sqlite "SQLite 3" PKG_CONFIG sqlite3 HEADER sqlite3.h LIBRARY sqlite3
  PACKAGES libsqlite3-dev sqlite-devel sqlite sqlite3-devel sqlite libsqlite)
need(lib_xxhash "xxHash 0.8 or later" PKG_CONFIG libxxhash xxhash HEADER xxhash.h LIBRARY xxhash
  VERSION_MACROS XXH_VERSION_MAJOR XXH_VERSION_MINOR MIN 0.8
  PACKAGES libxxhash-dev xxhash-devel xxhash xxhash-devel xxHash xxhash)

if(NOT HOLDFAST_CLIENT_ONLY)
  set(missing_for_client "${missing}")
  need(lib_raft "libraft 0.22.1 (server)" PKG_CONFIG raft libraft HEADER raft.h LIBRARY raft
    VERSION_MACROS RAFT_VERSION_MAJOR RAFT_VERSION_MINOR RAFT_VERSION_RELEASE MIN 0.22.1 BELOW 0.22.2
    PACKAGES libraft-dev raft-devel raft raft-devel raft-cowsql -)
  need(lib_uv "libuv (server)" PKG_CONFIG libuv HEADER uv.h LIBRARY uv
    PACKAGES libuv1-dev libuv-devel libuv libuv-devel libuv libuv)
  need(lib_gnutls "GnuTLS (server)" PKG_CONFIG gnutls HEADER gnutls/abstract.h LIBRARY gnutls
    PACKAGES libgnutls28-dev gnutls-devel gnutls libgnutls-devel gnutls gnutls)
  need(lib_microhttpd "GNU libmicrohttpd (server)" PKG_CONFIG libmicrohttpd HEADER microhttpd.h LIBRARY microhttpd
    PACKAGES libmicrohttpd-dev libmicrohttpd-devel libmicrohttpd libmicrohttpd-devel libmicrohttpd libmicrohttpd)
  lua_search_arguments(lua 4)
  need(lib_lua "Lua 5.4 (server)" ${lua} LIBRARY lua5.4 lua-5.4 lua54 lua
    PACKAGES liblua5.4-dev lua-devel lua54 lua54-devel lua5_4 lua=5.4)
  if(NOT missing STREQUAL missing_for_client)
    set(server_lacks TRUE)
  endif()
endif()
if(HOLDFAST_TESTS)
  need(lib_cmocka "cmocka (tests)" PKG_CONFIG cmocka HEADER cmocka.h LIBRARY cmocka
    PACKAGES libcmocka-dev libcmocka-devel cmocka libcmocka-devel cmocka cmocka)
  need(lib_fuse "libfuse 3 (tests)" PKG_CONFIG fuse3 HEADER fuse3/fuse.h LIBRARY fuse3
    PACKAGES libfuse3-dev fuse3-devel fuse3 fuse3-devel fuse3 libfuse3)
endif()
if(NOT missing STREQUAL "")
  fail_with_missing_libraries()
endif()
# The main branch of libraft also calls itself 0.22.1, so only the check that a node makes at startup can detect it.
if(TARGET lib_raft AND NOT CMAKE_CROSSCOMPILING)
  try_run(raft_status raft_compiles SOURCES ${CMAKE_SOURCE_DIR}/raft/guard.c ${CMAKE_SOURCE_DIR}/raft/core_writes.c
    SOURCE_FROM_CONTENT main.c "#include \"raft/guard.h\"\nint main(void) { return guard_library(); }\n" NO_CACHE
    CMAKE_FLAGS -DINCLUDE_DIRECTORIES=${CMAKE_SOURCE_DIR} LINK_LIBRARIES lib_raft COMPILE_OUTPUT_VARIABLE raft_log)
  if(NOT raft_compiles)
    message(FATAL_ERROR "${raft_log}Cannot build a program with ${lib_raft_LIBRARY}. ${RAFT_ADVICE}")
  elseif(NOT raft_status EQUAL 0)
    message(FATAL_ERROR "A node would not start with ${lib_raft_LIBRARY}. ${RAFT_ADVICE}")
  endif()
endif()
add_library(lib_sockets INTERFACE) # Part of libc, but only some modules may use it.
find_package(Threads REQUIRED)

# The C module needs only Lua's headers, because its host provides the functions. LUA_VERSIONS lists those found.
set(LUA_VERSIONS "")
foreach(minor 1 3 4)
  lua_search_arguments(lua ${minor})
  search(lua_headers_5.${minor} ${lua})
  if(TARGET lua_headers_5.${minor})
    list(APPEND LUA_VERSIONS 5.${minor})
    message(STATUS "Lua 5.${minor}: building the C module with the headers in ${lua_headers_5.${minor}_INCLUDE}")
  else()
    message(STATUS "Lua 5.${minor}: no headers found, so the Lua client will use 'holdfast bridge' in this version")
  endif()
endforeach()
if(NOT LUA_VERSIONS)
  message(WARNING "The C module of the Lua client is not built, because the headers of Lua 5.1, 5.3, 5.4 and LuaJIT "
    "were not found. Other versions of Lua are not supported.")
endif()
