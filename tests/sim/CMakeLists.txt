# The simulator: a whole cluster in one process, on virtual time, from one seed (docs/internals/simulator.md).
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
list(FILTER sources EXCLUDE REGEX "/main\\.c$")
if(HOLDFAST_SANITIZE OR HOLDFAST_FUZZ)
  list(FILTER sources EXCLUDE REGEX "/heap\\.c$")
endif()
# The functions whose calls go to the simulator.
set(wrapped
  open close fsync fdatasync rename unlink access stat sync_file_range pread pwrite opendir readdir closedir # disks.c
  store_apply family_run batch_stamp # checks.c
  store_poll flusher_start flusher_take flusher_discard flusher_close lag_is_long # flushes.c
  replica_read requests_read_ready replica_send # read_checks.c
  job_names_count # scenarios_jobs.c
  script_guard_receive # long_scripts.c
  heap_resize # work_script.c
  cluster_open cluster_close levels_limit commands_counts commands_family exit_now execve spool_get # daemons.c
  openat renameat unlinkat faccessat fdopendir mkdir flock fstat statvfs fstatvfs ftruncate posix_fallocate pwritev write
  statx fcntl mmap fopen fdopen # os/files.c
  clock_gettime time getrandom getentropy RAND_bytes getpid gethostname getaddrinfo getenv getrlimit sysconf sigaction
  timer_create resolver_is_numeric # os/machine.c
  socket bind connect getsockname getsockopt setsockopt send recv shutdown ioctl poll # os/sockets.c
  pthread_create pthread_join pthread_detach pthread_mutex_lock pthread_mutex_unlock pthread_cond_wait
  pthread_cond_clockwait pthread_cond_signal pthread_cond_broadcast sem_wait sem_post nanosleep clock_nanosleep
  setpriority # os/threads.c
  store_on_progress) # neighbors.c
list(TRANSFORM wrapped PREPEND LINKER:--wrap=)
add_library(simulator OBJECT ${sources} ../support/fakedisk.c ../support/version_model.c ../support/version_steps.c)
target_link_libraries(simulator PUBLIC hf_store_salvage hf_node_server)
target_link_options(simulator PUBLIC ${wrapped})

add_executable(sim main.c)
target_link_libraries(sim simulator)
add_dependencies(ctest_programs sim)

# The test NAME runs the first GATE seeds, or SANITIZED of them under AddressSanitizer. NAME_full, with the label "full",
# runs the others up to FULL.
function(sim_test name gate sanitized full)
  if(HOLDFAST_SANITIZE)
    set(gate ${sanitized})
  endif()
  math(EXPR next "${gate} + 1")
  math(EXPR rest "${full} - ${gate}")
  add_test(NAME ${name} COMMAND sim ${ARGN} 1 ${gate})
  add_test(NAME ${name}_full COMMAND sim ${ARGN} ${next} ${rest})
  set_tests_properties(${name} PROPERTIES COST 100)
  set_tests_properties(${name}_full PROPERTIES LABELS full)
endfunction()
sim_test(sim 12 3 40)
sim_test(sim_twice 1 1 3 --twice)
sim_test(sim_operators 2 1 4 --twice --operators)
sim_test(sim_lose_pages 2 1 6 --lose-pages)
sim_test(sim_lose_logs 2 1 8 --lose-logs)
sim_test(sim_strangers 1 1 6 --strangers)
sim_test(sim_revoke 2 1 9 --revoke)
sim_test(sim_types 3 1 6 --types)
sim_test(sim_jobs 6 2 12 --jobs)
sim_test(sim_scenarios 2 1 4 --scenarios)
sim_test(sim_crowd 2 1 12 --crowd)
sim_test(sim_anything 2 1 4 --twice --anything)
sim_test(sim_versions 3 1 12 --workload versions)
sim_test(sim_whole 14 7 70 --whole)
sim_test(sim_whole_twice 1 1 7 --twice --whole)
sim_test(sim_neighbors 8 4 60 --neighbors)
sim_test(sim_workflows 2 1 12 --program workflows)
add_test(NAME sim_seeds COMMAND sim --seeds ${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt)
add_test(NAME sim_fresh COMMAND sim fresh 10)
set_tests_properties(sim_seeds sim_fresh PROPERTIES LABELS full)
add_test(NAME sim_campaign COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/campaign_test.sh)
set_tests_properties(sim sim_anything sim_campaign sim_jobs sim_operators sim_types sim_versions sim_whole sim_workflows
  PROPERTIES LABELS costly)

# The same with the bugs of plants.txt, to see that it finds them: planted.sh. Not part of `all`. A test checks that the
# replacements still apply, and `deploy/test planted` runs them.
set(PLANT ${CMAKE_CURRENT_SOURCE_DIR}/plant.py)
set(PLANTS ${CMAKE_CURRENT_SOURCE_DIR}/plants.txt)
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
add_test(NAME sim_plants COMMAND ${PLANT} ${PLANTS} ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR}/plants_fit)
# The linker prefers these objects to their originals in the libraries.
add_executable(sim_planted EXCLUDE_FROM_ALL main.c ${PLANTED_OUT})
target_compile_definitions(sim_planted PRIVATE HOLDFAST_PLANT)
target_include_directories(sim_planted PRIVATE ${PLANTED_DIR})
target_link_libraries(sim_planted simulator)
set_target_properties(sim_planted PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # Linters would miss planted.h until it is built.
