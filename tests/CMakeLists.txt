# What some tests need besides their room.
function(support target)
  if(TARGET ${target})
    target_sources(${target} PRIVATE ${ARGN})
  endif()
endfunction()
if(TARGET test_store_json_text)
  target_link_libraries(test_store_json_text lib_jansson)
endif()
target_link_libraries(test_node_workflow_random hf_store_dump)
set(LOG_SUPPORT ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/logmodel.c)
support(test_client_client ${CMAKE_CURRENT_SOURCE_DIR}/support/scripted_node.c)
support(test_client_thread ${CMAKE_CURRENT_SOURCE_DIR}/support/scripted_node.c)
support(test_raft_meta ${LOG_SUPPORT})
support(test_raft_log ${LOG_SUPPORT})
support(test_raft_log_recovery ${LOG_SUPPORT})
support(test_raft_log_repair ${LOG_SUPPORT})
support(test_raft_replica ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_compact ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_state_fetch ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_peer_dirs ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c)
support(test_raft_membership ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_raft_rejections ${CMAKE_CURRENT_SOURCE_DIR}/support/fakedisk.c ${CMAKE_CURRENT_SOURCE_DIR}/support/fakecluster.c)
support(test_node_reads ${CMAKE_CURRENT_SOURCE_DIR}/support/requests_fixture.c)
support(test_node_requests ${CMAKE_CURRENT_SOURCE_DIR}/support/requests_fixture.c)

if(HOLDFAST_COVERAGE)
  target_sources(holdfastd PRIVATE support/coverage_dump.c)
endif()

# The programs with commands that crash or hang (support/buggy_ops.c).
add_executable(buggy_holdfastd ../node/server/main.c support/buggy_ops.c)
target_link_libraries(buggy_holdfastd hf_node_server -Wl,--wrap=family_run)
add_executable(buggy_holdfast ../node/cli/full/main.c support/buggy_ops.c)
target_link_libraries(buggy_holdfast hf_node_cli_full -Wl,--wrap=family_run)
set_target_properties(buggy_holdfastd buggy_holdfast PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

add_subdirectory(sim simulator) # The program is tests/sim in the build directory.
add_subdirectory(transcripts)

# These run whole nodes (sim/testbed.h).
foreach(name conn idle_waiters reference)
  target_link_libraries(test_node_${name} simulator)
endforeach()
target_link_options(test_node_conn PRIVATE LINKER:--wrap=server_open,--wrap=pulse_observe)
target_link_options(test_node_idle_waiters PRIVATE LINKER:--wrap=conn_check_blocked,--wrap=glob_match,--wrap=store_read_again)
target_link_options(test_node_open PRIVATE LINKER:--wrap=cluster_open)
target_link_options(test_node_requests PRIVATE LINKER:--wrap=realloc)
target_link_options(test_node_scrubber PRIVATE LINKER:--wrap=scrub_start,--wrap=scrub_set_pace,--wrap=scrub_report)
target_link_options(test_store_base PRIVATE LINKER:--wrap=fsync)
target_link_options(test_store_queues PRIVATE LINKER:--wrap=rows_get_in,--wrap=rows_walk_in)
target_link_options(test_store_pacing PRIVATE LINKER:--wrap=pacer_set,--wrap=merger_take,--wrap=worker_rest
  LINKER:--wrap=thread_start,--wrap=clock_monotonic_ms,--wrap=thread_wait_until)
if(TARGET test_node_reference)
  target_compile_definitions(test_node_reference PRIVATE REFERENCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}/compat/transcripts")
endif()

# Measurements: built with the tests, run by hand.
add_executable(bench_log bench/bench_log.c)
target_link_libraries(bench_log hf_raft)
add_executable(bench_relay bench/relay.c)
add_executable(bench_store bench/bench_store.c)
target_link_libraries(bench_store hf_store)
if(TARGET test_node_config)
  target_compile_definitions(test_node_config PRIVATE CONFIG_FILE="${CMAKE_SOURCE_DIR}/deploy/holdfast.conf")
endif()

# The disk that the tests of real nodes put under them: harness/faults/disks.py.
add_executable(faultdisk harness/faults/disk/main.c harness/faults/disk/unsynced.c)
target_compile_definitions(faultdisk PRIVATE _FILE_OFFSET_BITS=64)
target_link_libraries(faultdisk lib_fuse Threads::Threads)

add_subdirectory(fuzz)
add_subdirectory(sweep)
