/* wrap.h - functions that the linker replaces with --wrap. tests/sim/CMakeLists.txt lists them. */
#pragma once

/* Declares the replacement __wrap_NAME() and the original __real_NAME(). */
#define WRAPPED(name) typeof(name) __real_##name, __wrap_##name
