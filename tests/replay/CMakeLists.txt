# The logs that releases have written, replayed by today's code (docs/internals/testing.md).
add_executable(check_recording check_recording.c ../fuzz/temp_dir.c)
target_link_libraries(check_recording hf_node_server -Wl,--wrap=op_run)

# The archive logs/0.3/jobs.tar.xz is unpacked into logs/0.3/jobs, for the test recorded_0.3_jobs.
file(GLOB archives CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} logs/*/*.tar.xz)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS work.txt)
foreach(archive ${archives})
  string(REPLACE .tar.xz "" recording ${archive})
  string(REGEX REPLACE "logs/(.*)/" "recorded_\\1_" name ${recording})
  add_custom_command(OUTPUT ${recording}/hashes DEPENDS ${archive} VERBATIM
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${recording}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${recording}
    COMMAND ${CMAKE_COMMAND} -E chdir ${recording} ${CMAKE_COMMAND} -E tar xf ${CMAKE_CURRENT_SOURCE_DIR}/${archive} --touch)
  list(APPEND unpacked ${recording}/hashes)
  file(STRINGS work.txt line REGEX "^${recording} ")
  string(REGEX MATCH "[0-9]+$" work "0${line}")
  add_test(NAME ${name} COMMAND check_recording ${recording} "${work}")
  set_tests_properties(${name} PROPERTIES LABELS portable TIMEOUT 1800)
endforeach()
add_custom_target(recorded_logs DEPENDS ${unpacked})
add_dependencies(check_recording recorded_logs)
foreach(group ctest_programs usual_programs portable_tests)
  add_dependencies(${group} check_recording)
endforeach()

# The program of mutate.py. The linker prefers the copies to their originals in the libraries.
set(forced ${CMAKE_CURRENT_BINARY_DIR}/forced)
set(replay_code store/*.[ch] node/server/commands/*.[ch] node/server/dispatch/*.[ch])
list(TRANSFORM replay_code PREPEND ${CMAKE_SOURCE_DIR}/)
file(GLOB_RECURSE originals CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${replay_code})
list(TRANSFORM originals PREPEND ${forced}/ OUTPUT_VARIABLE copies)
list(TRANSFORM originals PREPEND ${CMAKE_SOURCE_DIR}/)
add_custom_command(OUTPUT ${copies} DEPENDS mutate.py ${originals} COMMENT "Copying the replay code"
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutate.py copy ${forced})
list(FILTER copies EXCLUDE REGEX "/store/(base|text|apply_mark)") # They have no level tests, and some need definitions.
add_executable(check_forced EXCLUDE_FROM_ALL check_recording.c forced_level.c ../fuzz/temp_dir.c ${copies})
target_include_directories(check_forced BEFORE PRIVATE ${forced})
# The header of Debian 12's xxHash does not compile with -Og unless its inlining is turned off.
target_compile_options(check_forced PRIVATE -Og -DXXH_NO_INLINE_HINTS -include tests/replay/forced_level.h)
target_link_libraries(check_forced hf_store_dump hf_store_salvage hf_node_server -Wl,--wrap=op_run)
set_target_properties(check_forced PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # The copies are not for linters.
add_dependencies(check_forced recorded_logs)
