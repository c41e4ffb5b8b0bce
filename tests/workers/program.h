// The main function of the programs in this directory. Usage: PROGRAM CASE [ARGUMENT]. TEST_IN_PROCESS
// selects in_process(). A case throws if its guarantee does not hold.
#pragma once

#include <troupe/troupe.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <string>

#include "../integration/probe/check.h"

namespace workers {

using namespace std::chrono_literals;
using probe::check;
using probe::eventually;
using probe::failure_of;
using Cases = std::map<std::string, std::function<void()>>;

// All processes of a test share its working directory.
inline void mark(const std::string& name) { std::ofstream(name) << ""; }
inline void await_mark(const std::string& name) {
  eventually([&] { return std::filesystem::exists(name); }, "the file " + name + " exists");
}

inline int run_case(int argc, char** argv, std::span<const troupe::ClassTable* const> classes,
                    const Cases& cases, troupe::RuntimeOptions options = {}) try {
  troupe::Runtime runtime(argc, argv, classes, options.in_process(std::getenv("TEST_IN_PROCESS") != nullptr));
  cases.at(argc > 1 ? argv[1] : "")();
  return 0;
} catch (const std::exception& failure) {
  std::fprintf(stderr, "failed: %s\n", failure.what());
  return 1;
}

}  // namespace workers
