# Failure sweeps: see sweep.h. --wrap leads the calls of everything linked here to tests/support/failing.c; the scenarios
# and what stands in for the world call the real functions, since only the code under test is to fail.
set(WRAP_MEMORY LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=strdup,--wrap=asprintf,--wrap=vasprintf
  LINKER:--wrap=__asprintf_chk,--wrap=__vasprintf_chk)
set(WRAP_FILES LINKER:--wrap=open,--wrap=fsync,--wrap=fdatasync,--wrap=rename,--wrap=unlink,--wrap=stat)
set(SWEEP_REAL malloc=__real_malloc calloc=__real_calloc realloc=__real_realloc strdup=__real_strdup)
add_library(failing_storage OBJECT ../support/failing_storage.c)
target_link_libraries(failing_storage PUBLIC lib_sqlite)
target_link_options(failing_storage PUBLIC ${WRAP_FILES})
function(sweep_program name) # The other arguments are libraries.
  add_executable(sweep_${name} sweep_${name}.c)
  target_link_libraries(sweep_${name} ${ARGN} lib_cmocka)
  add_dependencies(ctest_programs sweep_${name})
  add_test(NAME sweep_${name} COMMAND sweep_${name})
  set_tests_properties(sweep_${name} PROPERTIES TIMEOUT 1800 LABELS costly COST 1000) # They start first.
endfunction()
function(sweep name) # The same, and any allocation of the program can fail.
  sweep_program(${name} ${ARGN})
  target_sources(sweep_${name} PRIVATE ../support/failing.c)
  target_link_options(sweep_${name} PRIVATE ${WRAP_MEMORY})
endfunction()
sweep(store failing_storage hf_store)
sweep(words failing_storage hf_node_server)
# What stands in for the world, compiled so that it does not fail.
add_library(sweep_support STATIC ${CMAKE_SOURCE_DIR}/tests/support/fakedisk.c)
target_compile_definitions(sweep_support PRIVATE ${SWEEP_REAL})
target_link_libraries(sweep_support PUBLIC hf_raft)
sweep(log failing_storage sweep_support hf_raft)

# Only the allocations of raft/ are to fail, so --wrap applies to a partial link of its libraries. The program's link
# prefers that object to the libraries.
add_library(failing OBJECT ../support/failing.c)
string(REGEX MATCHALL "--wrap=[a-z_]+" wrap_flags "${WRAP_MEMORY}")
add_custom_command(OUTPUT failing_raft.o
  COMMAND ${CMAKE_LINKER} -r -o failing_raft.o ${wrap_flags} $<TARGET_OBJECTS:failing> --whole-archive
    $<TARGET_FILE:hf_raft> $<TARGET_FILE:hf_raft_log> $<TARGET_FILE:hf_raft_io>
  DEPENDS failing $<TARGET_OBJECTS:failing> hf_raft hf_raft_log hf_raft_io)
sweep_program(replica replica_fixture simulator)
target_sources(sweep_replica PRIVATE failing_raft.o)
target_link_options(sweep_replica PRIVATE LINKER:--wrap=replica_open)

sweep_program(settings simulator)

sweep(conn simulator)
target_compile_definitions(sweep_conn PRIVATE FAILING_IN_ALL_THREADS)
set(bounds conn_accept conn_tick conn_cron batch_answer uv_read_start requests_flush listeners_end
  proposer_flush node_keep_alive store_read_within handle_new uv_try_write uv_write world_in world_in_with)
list(TRANSFORM bounds PREPEND LINKER:--wrap=)
target_link_options(sweep_conn PRIVATE ${bounds})

add_library(served OBJECT served.c)
target_link_libraries(served PUBLIC hf_node_client)
target_compile_definitions(served PRIVATE HOLDFASTD="$<TARGET_FILE:holdfastd>")
sweep(client served)
add_dependencies(sweep_client holdfastd)
if(LUA_SOURCES)
  sweep(lua served lib_jansson lib_lua)
  target_sources(sweep_lua PRIVATE ${LUA_SOURCES})
  add_dependencies(sweep_lua holdfastd)
endif()
