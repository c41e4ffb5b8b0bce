// Reads and sets CPU affinity. Thread-safe.
#pragma once

#include <string>
#include <vector>

namespace troupe {

std::vector<int> own_cpus();  // Returns the calling thread's CPUs, sorted.

// Converts to and from the form "0,1,5", in which workers receive CPUs. Invalid entries are skipped.
std::string cpu_list(const std::vector<int>& cpus);
std::vector<int> parse_cpu_list(const std::string& text);

// Pins the calling thread, and threads that it starts later. Returns false if none of the CPUs is available.
bool run_on_cpus(const std::vector<int>& cpus);

}  // namespace troupe
