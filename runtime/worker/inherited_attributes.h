// What a process hands down to its children besides environment and folder. Workers are children of their
// node, and take it from their program instead: umask, nice level, the limits of stack and core files, and
// which signals are not ignored. It travels in the job's environment. What the node's own limits forbid is
// left as it is. It also carries a hash of the program's seeds (entropy.h).
#pragma once

#include <string>

namespace troupe {

// A program in whose environment it is empty hands nothing down.
inline constexpr const char* kAttributesVariable = "TROUPE_HERITAGE";
inline constexpr const char* kCalledAs = "TROUPE_CALLED_AS=";  // the program's argv[0], for the agent

std::string own_attributes();  // any thread
void adopt_attributes();       // out of the environment; before threads are started

}  // namespace troupe
