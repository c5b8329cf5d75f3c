# support(FILE TEST...) compiles support/FILE.c into each of the programs test_TEST.
function(support file)
  foreach(name ${ARGN})
    target_sources(test_${name} PRIVATE support/${file}.c)
  endforeach()
endfunction()
if(TARGET test_store_json_text)
  target_link_libraries(test_store_json_text lib_jansson)
endif()
target_link_libraries(test_node_workflow_random hf_store_dump)
target_link_libraries(test_node_salvage hf_store_salvage)
target_link_libraries(test_node_work_rates fuzz_driver fuzz_support)
set(log_tests raft_log raft_log_recovery raft_log_repair)
support(fakedisk raft_meta raft_peer_dirs ${log_tests})
support(logmodel ${log_tests})
support(scripted_node client_client client_thread)
support(requests_fixture node_reads node_requests)
support(version_model node_versions)
support(version_steps node_versions)

if(HOLDFAST_COVERAGE)
  target_sources(holdfastd PRIVATE support/coverage_dump.c)
endif()

# The programs with commands that crash or hang (support/buggy_ops.c).
add_executable(buggy_holdfastd ../node/server/main.c support/buggy_ops.c)
target_link_libraries(buggy_holdfastd hf_node_server -Wl,--wrap=op_run)
add_executable(buggy_holdfast ../node/cli/full/main.c support/buggy_ops.c)
target_link_libraries(buggy_holdfast hf_node_cli_full -Wl,--wrap=op_run)
set_target_properties(buggy_holdfastd buggy_holdfast PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# The node of harness/workflow_trials/, which has a manual clock in a cluster of any size.
add_library(trial_node INTERFACE)
target_sources(trial_node INTERFACE ../node/server/main.c harness/workflow_trials/cluster_clock.c)
target_link_libraries(trial_node INTERFACE hf_node_server -Wl,--wrap=node_open_clock)
add_executable(trial_holdfastd)
target_link_libraries(trial_holdfastd trial_node)
add_dependencies(usual_programs trial_holdfastd)

add_subdirectory(sim simulator) # The program is tests/sim in the build directory.
add_subdirectory(transcripts)

# These run on virtual time.
foreach(name client_client node_conn node_idle_waiters node_reference)
  target_link_libraries(test_${name} simulator)
endforeach()
add_library(replica_fixture OBJECT support/replica_fixture.c)
target_link_libraries(replica_fixture PUBLIC simulator lib_cmocka)
foreach(name raft_compact raft_membership raft_rejections raft_replica raft_state_fetch)
  target_link_libraries(test_${name} replica_fixture simulator)
endforeach()
target_link_options(test_client_client PRIVATE LINKER:--wrap=listen,--wrap=accept)
target_link_options(test_node_conn PRIVATE LINKER:--wrap=server_open)
target_link_options(test_node_idle_waiters PRIVATE LINKER:--wrap=conn_check_blocked,--wrap=glob_match,--wrap=store_read_again)
target_link_options(test_node_no_hash_seed PRIVATE LINKER:--wrap=hash_seed_set)
target_link_options(test_node_open PRIVATE LINKER:--wrap=cluster_open)
target_link_options(test_node_scrubber PRIVATE LINKER:--wrap=scrub_start,--wrap=scrub_set_pace,--wrap=scrub_report)
target_link_options(test_node_work_rates PRIVATE LINKER:--wrap=op_run)
target_link_options(test_store_base PRIVATE LINKER:--wrap=fsync)
target_link_options(test_store_queues PRIVATE LINKER:--wrap=rows_get_in,--wrap=rows_walk_in)
target_link_options(test_store_pacing PRIVATE LINKER:--wrap=pacer_set,--wrap=merger_take,--wrap=worker_rest
  LINKER:--wrap=thread_start,--wrap=clock_monotonic_ms,--wrap=thread_wait_until)
target_compile_definitions(test_node_reference PRIVATE REFERENCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}/compat/transcripts")

# Measurements: built with the tests, run by hand.
add_executable(bench_log bench/bench_log.c)
target_link_libraries(bench_log hf_raft)
add_executable(bench_relay bench/relay.c)
add_executable(bench_store bench/bench_store.c)
target_link_libraries(bench_store hf_store)
target_compile_definitions(test_node_config PRIVATE CONFIG_FILE="${CMAKE_SOURCE_DIR}/deploy/holdfast.conf")

# The disk that the tests of real nodes put under them: harness/faults/disks.py.
add_executable(faultdisk harness/faults/disk/main.c harness/faults/disk/unsynced.c)
target_compile_definitions(faultdisk PRIVATE _FILE_OFFSET_BITS=64)
target_link_libraries(faultdisk lib_fuse Threads::Threads)

add_dependencies(usual_programs holdfastd holdfast holdfast_client state_core buggy_holdfastd buggy_holdfast faultdisk sim
  transcript)

add_subdirectory(fuzz)
add_subdirectory(replay)
add_subdirectory(sweep)
