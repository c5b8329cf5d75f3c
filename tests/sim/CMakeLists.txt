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
  store_apply op_run batch_stamp # checks.c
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
  __open_2 __openat_2 __pread_chk __recv_chk __poll_chk __gethostname_chk # os/fortified.c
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
sim_test(sim_priorities 2 1 8 --priorities)
sim_test(sim_revoke 2 1 9 --revoke)
sim_test(sim_types 3 1 6 --types)
sim_test(sim_jobs 6 2 12 --jobs)
sim_test(sim_scenarios 2 1 4 --scenarios)
sim_test(sim_crowd 2 1 12 --crowd)
sim_test(sim_anything 2 1 4 --twice --anything)
sim_test(sim_versions 3 1 12 --workload versions)
sim_test(sim_machines 3 1 12 --operators --workload machines)
sim_test(sim_whole 14 7 70 --whole)
sim_test(sim_whole_twice 1 1 7 --twice --whole)
sim_test(sim_neighbors 8 4 60 --neighbors)
sim_test(sim_workflows 2 1 12 --program workflows)
sim_test(sim_quotas 1 1 6 --program quotas)
sim_test(sim_settings 8 3 60 --program settings)
add_test(NAME sim_seeds COMMAND sim --seeds ${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt)
add_test(NAME sim_fresh COMMAND sim fresh 10)
set_tests_properties(sim_seeds sim_fresh PROPERTIES LABELS full)
add_test(NAME sim_campaign COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/campaign_test.sh)
set_tests_properties(sim sim_anything sim_campaign sim_jobs sim_operators sim_settings sim_types sim_versions sim_whole
  sim_workflows PROPERTIES LABELS costly)

# The program NAME has the bugs of the file PLANTS, and is not part of `all`. The test TEST checks that the replacements
# still apply, and `deploy/test planted` runs them.
function(planted_program name test plants)
  set(plant ${CMAKE_CURRENT_SOURCE_DIR}/plant.py)
  set(dir ${CMAKE_CURRENT_BINARY_DIR}/${name}_sources)
  file(STRINGS ${plants} originals REGEX "^in ")
  list(TRANSFORM originals REPLACE "^in " "")
  list(REMOVE_DUPLICATES originals)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${plants})
  list(TRANSFORM originals PREPEND ${dir}/ OUTPUT_VARIABLE copies)
  list(TRANSFORM originals PREPEND ${CMAKE_SOURCE_DIR}/)
  add_custom_command(OUTPUT ${copies} ${dir}/planted.h
    COMMAND ${plant} ${plants} ${CMAKE_SOURCE_DIR} ${dir} DEPENDS ${plant} ${plants} ${originals})
  add_test(NAME ${test} COMMAND ${plant} ${plants} ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR}/${test}_fit)
  # The linker prefers these objects to their originals in the libraries.
  add_executable(${name} EXCLUDE_FROM_ALL ${ARGN} ${copies})
  target_compile_definitions(${name} PRIVATE HOLDFAST_PLANT)
  target_include_directories(${name} PRIVATE ${dir})
  set_target_properties(${name} PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # Linters would miss planted.h until it is built.
endfunction()

# The simulator must find these bugs: planted.sh.
planted_program(sim_planted sim_plants ${CMAKE_CURRENT_SOURCE_DIR}/plants.txt main.c)
target_link_libraries(sim_planted simulator)

# The workflow trials must find these: tests/planted/.
planted_program(planted_holdfastd workflow_plants ${CMAKE_SOURCE_DIR}/tests/harness/workflow_trials/plants.txt
  ../support/planted_server.c)
target_link_libraries(planted_holdfastd trial_node)
