# Checks the compiler, and sets the flags of every target.
set(SEE_TOOLS "See docs/operating/installing.md#build-tools")
if(NOT (CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 16) AND
    NOT (CMAKE_C_COMPILER_ID STREQUAL Clang AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 22))
  string(REPLACE GNU GCC compiler "${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}")
  message(FATAL_ERROR "Holdfast needs GCC 16 or Clang 22, but ${CMAKE_C_COMPILER} is ${compiler}. Name a newer compiler "
    "in the variable CC, and delete ${CMAKE_BINARY_DIR}/CMakeCache.txt. ${SEE_TOOLS}")
endif()
include(CheckSourceCompiles)
check_source_compiles(C "#include <features.h>\n_Static_assert(__GLIBC_PREREQ(2, 34));\nint main(void) {}" HAS_GLIBC)
if(NOT HAS_GLIBC)
  message(FATAL_ERROR "Holdfast needs glibc 2.34 or later, with its headers. Other C libraries, such as Alpine's musl, "
    "are not supported. ${SEE_SYSTEMS}")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
add_compile_definitions(_GNU_SOURCE HOLDFAST_VERSION="${PROJECT_VERSION}")
include_directories(${CMAKE_SOURCE_DIR})
# Asserts guard our own invariants and stay on in every build, whatever the flags before say.
add_compile_options(-UNDEBUG)
add_compile_options(-Wall -Wextra -Wshadow -Wvla -Wstrict-prototypes -Wmissing-prototypes -Wformat=2
  -Wno-missing-field-initializers -fno-strict-aliasing)
if(HOLDFAST_STRICT)
  add_compile_options(-Werror)
endif()
# A fused multiply-add rounds differently, and all nodes must compute the same scores.
add_compile_options(-ffp-contract=off)
# Plain char is signed on x86-64, and unsigned by default on arm64.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fsigned-char)
endif()

# The flags of GCC's -fhardened, which Clang lacks. Its zeroing of variables is left out, because it would clear large
# buffers on every request.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
include(CheckPIESupported)
check_pie_supported()
add_compile_options(-fstack-protector-strong -fstack-clash-protection)
add_link_options(LINKER:-z,relro,-z,now)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fcf-protection=full)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  add_compile_options(-mbranch-protection=standard)
endif()
# The checked functions of glibc need an optimized build, and would bypass the checks of the sanitizers.
if(NOT (CMAKE_BUILD_TYPE STREQUAL Debug OR HOLDFAST_SANITIZE OR HOLDFAST_SANITIZE_THREADS OR HOLDFAST_FUZZ))
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
endif()

# The tests replace functions with the linker's --wrap, which link-time optimization bypasses.
if(NOT (DEFINED CMAKE_INTERPROCEDURAL_OPTIMIZATION OR CMAKE_BUILD_TYPE STREQUAL Debug OR HOLDFAST_TESTS))
  include(CheckIPOSupported)
  check_ipo_supported(RESULT CMAKE_INTERPROCEDURAL_OPTIMIZATION OUTPUT lto_log)
  if(NOT CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    message(FATAL_ERROR "${lto_log}\nLink-time optimization does not work with ${CMAKE_C_COMPILER}. It needs gcc-ar or "
      "llvm-ar. To build without it, configure with -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF. ${SEE_TOOLS}")
  endif()
endif()

if(HOLDFAST_SANITIZE)
  add_compile_options(-fsanitize=address,undefined -fno-omit-frame-pointer -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=address,undefined)
endif()
if(HOLDFAST_SANITIZE_THREADS)
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
endif()
if(HOLDFAST_COVERAGE)
  add_compile_options(--coverage)
  add_link_options(--coverage)
endif()
if(HOLDFAST_FUZZ)
  if(NOT CMAKE_C_COMPILER_ID STREQUAL Clang)
    message(FATAL_ERROR "HOLDFAST_FUZZ needs Clang: run 'deploy/install clang fuzz', and use the preset 'fuzz'.")
  endif()
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-omit-frame-pointer -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=address,undefined)
endif()
