# Holdfast.
cmake_minimum_required(VERSION 4.4)
file(STRINGS lua/state/version.lua version REGEX "^return")
string(REGEX MATCH "[0-9.]+" version "${version}")
project(holdfast VERSION ${version} LANGUAGES NONE)
set(SEE_SYSTEMS "See docs/operating/installing.md#supported-systems")
if(NOT CMAKE_SYSTEM_NAME STREQUAL Linux)
  string(REPLACE Darwin macOS system ${CMAKE_SYSTEM_NAME})
  message(FATAL_ERROR "Holdfast runs only on Linux, but this system is ${system}. "
    "Use a container or a Linux virtual machine. ${SEE_SYSTEMS}")
endif()
enable_language(C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
option(HOLDFAST_CLIENT_ONLY "Build only the CLI and the Lua module, without the libraries of the server" OFF)
option(HOLDFAST_SANITIZE "Build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(HOLDFAST_SANITIZE_THREADS "Build with ThreadSanitizer" OFF)
option(HOLDFAST_COVERAGE "Count the executed lines, for gcov" OFF)
option(HOLDFAST_TESTS "Build the tests, which needs cmocka" OFF)
option(HOLDFAST_STRICT "Warnings are errors, as in the project's own checks" ${HOLDFAST_TESTS})
option(HOLDFAST_FUZZ "Build the fuzzers of tests/fuzz (needs Clang)" OFF)
if(HOLDFAST_CLIENT_ONLY AND HOLDFAST_TESTS)
  message(FATAL_ERROR "The tests need the server. Turn off HOLDFAST_CLIENT_ONLY or HOLDFAST_TESTS.")
endif()
if(NOT HOLDFAST_CLIENT_ONLY AND NOT CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|aarch64|arm64)$")
  message(WARNING "The Holdfast server is supported only on x86-64 and arm64, but this CPU is ${CMAKE_SYSTEM_PROCESSOR}. "
    "To build only the clients, configure with -DHOLDFAST_CLIENT_ONLY=ON. ${SEE_SYSTEMS}")
endif()

include(deploy/compiler.cmake)
include(deploy/libraries.cmake)

# A module is the static library hf_DIRECTORY, made of all its C files except main.c. It is compiled only if a
# program links it, so a client-only build never reaches the modules whose libraries it lacks.
function(module directory)
  if(directory STREQUAL lua/native) # Built below, once for each Lua version.
    return()
  endif()
  set(uses ${ARGN})
  if(NOT directory MATCHES "^(raft|store/base)")
    list(APPEND uses store/base)
  endif()
  list(TRANSFORM uses PREPEND hf_ REGEX "^(store|raft|node)")
  list(TRANSFORM uses REPLACE / _)
  string(REPLACE / _ name hf_${directory})
  file(GLOB sources CONFIGURE_DEPENDS ${directory}/*.c)
  # The subdirectories of this module call each other, so they are no modules of their own.
  if(directory STREQUAL store/script)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${directory}/*.c)
  endif()
  list(FILTER sources EXCLUDE REGEX "/main\\.c$")
  add_library(${name} STATIC EXCLUDE_FROM_ALL ${sources})
  target_link_libraries(${name} PUBLIC ${uses} Threads::Threads m)
endfunction()
include(deploy/modules.cmake)
if(HOLDFAST_SANITIZE OR HOLDFAST_FUZZ)
  target_compile_definitions(hf_store_script PRIVATE HOLDFAST_SANITIZE)
endif()

# The names of the ops, for messages.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS store/codec/command.h)
file(READ store/codec/command.h op_names)
string(REGEX MATCHALL "\n    OP_[A-Z0-9_]+" op_names "${op_names}")
list(TRANSFORM op_names REPLACE "\n    OP_(.+)" "OP_NAME(\\1)")
list(JOIN op_names "" op_names)
set_source_files_properties(store/apply_mark.c PROPERTIES COMPILE_DEFINITIONS "OP_NAMES=${op_names}")

# The alert rules, which `holdfast setup` writes into a cluster's directory.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS deploy/monitoring/alerts.yml)
file(READ deploy/monitoring/alerts.yml alert_rules HEX)
string(REGEX REPLACE "(..)" "'\\\\x\\1'," alert_rules "${alert_rules}00")
file(GENERATE OUTPUT alert_rules.c
  CONTENT "#include \"node/cli/setup/prometheus.h\"\nconst char prometheus_alert_rules[] = {${alert_rules}};\n")
target_sources(hf_node_cli_setup PRIVATE ${CMAKE_BINARY_DIR}/alert_rules.c)

file(GLOB_RECURSE SITE_FILES CONFIGURE_DEPENDS node/server/web/site/*)
add_custom_command(OUTPUT site_files.c DEPENDS ${SITE_FILES} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DOUT=site_files.c -P ${CMAKE_SOURCE_DIR}/node/server/web/site/embed.cmake)
target_sources(hf_node_server_web PRIVATE ${CMAKE_BINARY_DIR}/site_files.c)

# An installed program must find libraries that are under another prefix.
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)
function(cli target main module directory)
  add_executable(${target} ${main})
  target_link_libraries(${target} -Wl,--as-needed ${module})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME holdfast RUNTIME_OUTPUT_DIRECTORY ${directory})
endfunction()
if(HOLDFAST_CLIENT_ONLY)
  cli(holdfast node/cli/main.c hf_node_cli ${CMAKE_BINARY_DIR})
else()
  add_executable(holdfastd node/server/main.c)
  target_link_libraries(holdfastd hf_node_server)
  cli(holdfast node/cli/full/main.c hf_node_cli_full ${CMAKE_BINARY_DIR})
  cli(holdfast_client node/cli/main.c hf_node_cli ${CMAKE_BINARY_DIR}/client) # For the package holdfast-client.
endif()

# The Lua client, in lua/ of the build directory. The target state_core builds the C module for every Lua version whose
# headers are installed: lua/state/core.so for 5.4, and lua/VERSION/state/core.so for the others. LuaJIT loads 5.1's.
file(GLOB LUA_SOURCES CONFIGURE_DEPENDS lua/native/*.c)
set(LUA_EXPORTS ${CMAKE_SOURCE_DIR}/lua/exports.map)
add_custom_target(state_core)
foreach(lua ${LUA_VERSIONS})
  string(REPLACE /5.4 "" directory lua/${lua}/state)
  add_library(state_core_${lua} MODULE ${LUA_SOURCES})
  target_include_directories(state_core_${lua} SYSTEM PRIVATE ${lua_${lua}_INCLUDE_DIRS})
  target_link_libraries(state_core_${lua} hf_node_client lib_jansson m)
  target_link_options(state_core_${lua} PRIVATE LINKER:--version-script=${LUA_EXPORTS})
  set_target_properties(state_core_${lua} PROPERTIES PREFIX "" OUTPUT_NAME core LINK_DEPENDS ${LUA_EXPORTS}
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/${directory})
  add_dependencies(state_core state_core_${lua})
endforeach()
file(GLOB_RECURSE LUA_FILES CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} lua/*.lua)
list(FILTER LUA_FILES EXCLUDE REGEX "^lua/examples/")
foreach(file ${LUA_FILES})
  configure_file(${file} ${CMAKE_BINARY_DIR}/${file} COPYONLY)
endforeach()

add_subdirectory(deploy)

if(HOLDFAST_TESTS)
  enable_testing()
  # tests/unit/*/test_MODULE_X.c is one cmocka program, linked with its module (store, raft, resp, client, node).
  file(GLOB_RECURSE UNIT_TESTS CONFIGURE_DEPENDS tests/unit/test_*.c)
  add_custom_target(ctest_programs) # All that ctest runs.
  add_custom_target(usual_programs) # All that the usual steps of deploy/test run. They omit the tests labeled costly.
  add_custom_target(threaded_tests) # The tests of code with threads: deploy/test runs them with ThreadSanitizer.
  add_custom_target(portable_tests) # The tests of replicated and stored data: deploy/test also runs them on arm64.
  foreach(source ${UNIT_TESTS})
    get_filename_component(name ${source} NAME_WE)
    string(REGEX REPLACE "^test_([a-z]+)_.*" "\\1" room_name ${name})
    if(TARGET hf_node_${room_name})
      set(room_name node_${room_name})
    elseif(room_name STREQUAL node)
      set(room_name node_server)
    endif()
    add_executable(${name} ${source})
    # Optimizing takes more time than it saves.
    set_source_files_properties(${source} PROPERTIES COMPILE_OPTIONS "-O0;-U_FORTIFY_SOURCE")
    target_link_libraries(${name} hf_${room_name} lib_cmocka)
    add_dependencies(ctest_programs ${name})
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES TIMEOUT 1800)
    if(name MATCHES "^test_(store_(disk_faults|float80|merge|queues|recovery|script|store|work))$" OR
        name MATCHES "^test_(raft_(log_recovery|replica|state_fetch)|node_(footprint|queue|queue_flow|stream|versions))$" OR
        name STREQUAL test_node_work_rates)
      set_property(TEST ${name} APPEND PROPERTY LABELS costly)
    else()
      add_dependencies(usual_programs ${name})
    endif()
    if(name MATCHES "^test_(store_(due|merge|recall|rows|scrub|snapshot|store|thread)|raft_io_uv|client_thread)$")
      add_dependencies(threaded_tests ${name})
      set_property(TEST ${name} APPEND PROPERTY LABELS threaded)
    endif()
    if(name MATCHES "^test_(store_.*|resp_.*|raft_(crc32c|frames|log|meta)|node_(reference|zset))$")
      add_dependencies(portable_tests ${name})
      set_property(TEST ${name} APPEND PROPERTY LABELS portable)
    endif()
  endforeach()
  add_subdirectory(tests)
endif()
