// fmt, for the precompiled headers. In a build without optimization, fmt turns optimization on for its own
// functions. g++ then defines __OPTIMIZE__ in every file that uses the precompiled header, and the SSE
// intrinsics, which Eigen includes, do not compile.
#pragma once

#define FMT_GCC_PRAGMA(argument)
#include <fmt/format.h>
