// A stored callback has only its method's key, which changes when a struct of that method gains a field. So a
// snapshot with callbacks also keeps the names behind such keys, and passes them on to later builds.
//
// Thread-safe once main has begun. The functions are in interface.cpp.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace troupe {

// It covers this program's methods whose types can evolve, those of the builds that it has called, and the
// added ones.
std::map<std::uint64_t, std::string> method_names_by_key();
void add_method_name(std::uint64_t key, std::string name);

}  // namespace troupe
