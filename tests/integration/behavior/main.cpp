// Usage: behavior CASE. TEST_DIRECTORY names a scratch directory, and TEST_IN_PROCESS selects in_process().
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "cases.h"

namespace behavior {
namespace {

std::string gate_path(const std::string& name) {
  const char* directory = std::getenv("TEST_DIRECTORY");
  if (directory == nullptr) throw probe::Wrong("TEST_DIRECTORY is not set");
  return std::string(directory) + "/" + name;
}

int slow_child(int value) {
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  return value;
}
troupe::Future<int> forwarding_parent(int value) { return troupe::submit<&slow_child>(value); }

// Every future has finished once its runtime has been destroyed.
void end_with_unfinished_functions(int argc, char** argv) {
  for (int round = 0; round < 5; ++round) {
    std::vector<troupe::Future<int>> results;
    results.reserve(200);
    {
      troupe::Runtime runtime(argc, argv, {}, troupe::RuntimeOptions().in_process());
      for (int i = 0; i < 200; ++i) results.push_back(troupe::submit<&forwarding_parent>(i));
      results.back().wait_for(std::chrono::milliseconds(20 * round));
    }
    for (const auto& result : results) check(result.ready(), "no future is left pending");
  }
}

void run_case(int argc, char** argv) {
  std::string name = argc > 1 ? argv[1] : "";
  if (name == "unfinished_at_exit") return end_with_unfinished_functions(argc, argv);
  troupe::Runtime runtime(argc, argv, troupe::classes<Log>,
                          troupe::RuntimeOptions().in_process(std::getenv("TEST_IN_PROCESS") != nullptr));
  for (const Cases& cases : {lineage_cases(), nesting_cases(), order_cases(), pool_cases(), timer_cases()}) {
    if (cases.contains(name)) return cases.at(name)();
  }
  check(false, "there is a case named " + name);
}

}  // namespace

void open_gate(const std::string& name) { std::ofstream(gate_path(name)) << ""; }
bool is_open(const std::string& name) { return std::filesystem::exists(gate_path(name)); }
void await_gate(const std::string& name) {
  eventually([&] { return is_open(name); }, "the gate " + name + " opens");
}

}  // namespace behavior

int main(int argc, char** argv) try {
  behavior::run_case(argc, argv);
  return 0;
} catch (const std::exception& failure) {
  std::fprintf(stderr, "behavior: %s\n", failure.what());
  return 1;
}
