// -DTROUPE_API_LEVEL=N compiles a program that was written for release 0.N; see docs/operations/upgrading.md.
//
// A level changes only name lookup and structured bindings. It changes no layout, symbol or encoding, so all
// levels link with the same libraries.
#pragma once

#include "troupe/detail/library_abi.h"

#ifndef TROUPE_API_LEVEL
#define TROUPE_API_LEVEL 3  // No later release has needed a level of its own.
#elif TROUPE_API_LEVEL < 1
#error "TROUPE_API_LEVEL must be the minor number of a release, such as 2 for release 0.2"
#endif
