# What some tests need besides their room.
function(support target)
  if(TARGET ${target})
    target_sources(${target} PRIVATE ${ARGN})
  endif()
endfunction()
set(LOG_SUPPORT ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/logmodel.c)
support(test_raft_meta ${LOG_SUPPORT})
support(test_raft_log ${LOG_SUPPORT})
support(test_raft_log_recovery ${LOG_SUPPORT})
support(test_raft_replica ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_state_fetch ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_peer_dirs ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c)
support(test_raft_membership ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_rejections ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)

# The simulator: a whole cluster in one process, on virtual time, from one seed. The calls to files that store/ makes
# itself are led to the simulated disks.
file(GLOB SIM_SOURCES CONFIGURE_DEPENDS sim/*.c)
if(HOLDFAST_SANITIZE OR HOLDFAST_FUZZ)
  list(FILTER SIM_SOURCES EXCLUDE REGEX "sim/heap\\.c$")
endif()
set(SIM_WRAP -Wl,--wrap=open,--wrap=close,--wrap=fsync,--wrap=fdatasync,--wrap=rename,--wrap=unlink,--wrap=access,--wrap=stat)
list(APPEND SIM_WRAP -Wl,--wrap=sync_file_range)
list(APPEND SIM_WRAP -Wl,--wrap=pread,--wrap=pwrite,--wrap=opendir,--wrap=readdir,--wrap=closedir)
list(APPEND SIM_WRAP -Wl,--wrap=store_apply,--wrap=batch_stamp,--wrap=store_poll) # checks.c, flushes.c
list(APPEND SIM_WRAP -Wl,--wrap=flusher_start,--wrap=flusher_take,--wrap=flusher_discard,--wrap=flusher_close,--wrap=lag_is_long)
add_executable(sim ${SIM_SOURCES} support/fakedisk.c)
target_link_libraries(sim hf_node ${SIM_WRAP})
if(HOLDFAST_SANITIZE) # Four times as slow.
  add_test(NAME sim COMMAND sim 1 15)
else()
  add_test(NAME sim COMMAND sim --seeds ${CMAKE_CURRENT_SOURCE_DIR}/sim/seeds.txt 1 40)
endif()
add_test(NAME sim_fresh COMMAND sim fresh 10)
add_test(NAME sim_campaign COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/sim/campaign_test.sh)
add_test(NAME sim_twice COMMAND sim --twice 1 3)
add_test(NAME sim_operators COMMAND sim --twice --operators 1 2)
add_test(NAME sim_lose_pages COMMAND sim --lose-pages 1 6)
add_test(NAME sim_strangers COMMAND sim --strangers 1 6)
add_test(NAME sim_anything COMMAND sim --twice --anything 1 4)
set_tests_properties(sim sim_fresh sim_twice sim_operators sim_lose_pages sim_strangers sim_anything PROPERTIES TIMEOUT 1800)

# The same with bugs planted in it (sim/plants.txt), to see that it finds them: sim/planted.sh. Not part of `all`, but a test
# sees that it can be built.
set(PLANT ${CMAKE_CURRENT_SOURCE_DIR}/sim/plant.py)
set(PLANTS ${CMAKE_CURRENT_SOURCE_DIR}/sim/plants.txt)
set(PLANTED_DIR ${CMAKE_CURRENT_BINARY_DIR}/planted)
file(STRINGS ${PLANTS} PLANTED_IN REGEX "^in ")
list(TRANSFORM PLANTED_IN REPLACE "^in " "")
list(REMOVE_DUPLICATES PLANTED_IN)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PLANTS})
set(PLANTED_OUT ${PLANTED_IN})
list(TRANSFORM PLANTED_IN PREPEND ${CMAKE_SOURCE_DIR}/)
list(TRANSFORM PLANTED_OUT PREPEND ${PLANTED_DIR}/)
add_custom_command(OUTPUT ${PLANTED_OUT} ${PLANTED_DIR}/planted.h
  COMMAND ${PLANT} ${PLANTS} ${CMAKE_SOURCE_DIR} ${PLANTED_DIR} DEPENDS ${PLANT} ${PLANTS} ${PLANTED_IN})
if(HOLDFAST_SANITIZE)
  add_test(NAME sim_plants COMMAND ${PLANT} ${PLANTS} ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR}/plants_fit)
else()
  add_test(NAME sim_plants COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target sim_planted)
endif()
# What is linked first wins over its sound twin in the libraries.
add_executable(sim_planted EXCLUDE_FROM_ALL ${SIM_SOURCES} support/fakedisk.c ${PLANTED_OUT})
target_compile_definitions(sim_planted PRIVATE HOLDFAST_PLANT)
target_include_directories(sim_planted PRIVATE ${PLANTED_DIR})
target_link_libraries(sim_planted hf_node ${SIM_WRAP})
set_target_properties(sim_planted PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # Linters would miss planted.h until it is built.

# These stand in for the cluster side (node.c, requests.c) with a store alone: what is linked first wins.
set(NODE_SUPPORT ${CMAKE_CURRENT_SOURCE_DIR}/support/localnode.c ${CMAKE_CURRENT_SOURCE_DIR}/support/nodeharness.c)
support(test_node_reference ${NODE_SUPPORT})
support(test_node_conn ${NODE_SUPPORT})
support(test_node_facade ${NODE_SUPPORT})
support(test_node_tx ${NODE_SUPPORT})
support(test_node_pubsub ${NODE_SUPPORT})
support(test_node_slow ${NODE_SUPPORT})
support(test_node_admin ${NODE_SUPPORT})
if(TARGET test_node_reference)
  target_compile_definitions(test_node_reference PRIVATE REFERENCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}/reference")
endif()

# Measurements: built with the tests, run by hand.
add_executable(bench_log bench/bench_log.c)
target_link_libraries(bench_log hf_raft)
add_executable(bench_store bench/bench_store.c)
target_link_libraries(bench_store hf_store)
if(TARGET test_node_config)
  target_compile_definitions(test_node_config PRIVATE CONFIG_FILE="${CMAKE_SOURCE_DIR}/deploy/holdfast.conf")
endif()

# The disk that the tests of real nodes put under them: cluster/disks.py.
need(lib_fuse fuse3/fuse.h fuse3 libfuse3-dev)
add_executable(faultdisk cluster/disk/main.c cluster/disk/unsynced.c)
target_compile_definitions(faultdisk PRIVATE _FILE_OFFSET_BITS=64)
target_link_libraries(faultdisk lib_fuse Threads::Threads)

add_subdirectory(fuzz)
add_subdirectory(sweep)
