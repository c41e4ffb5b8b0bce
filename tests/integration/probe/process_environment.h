// Cases with forks, programs that actors start, and cluster restarts.
#pragma once

#include <functional>
#include <map>
#include <string>

#include <troupe/troupe.h>

namespace probe {

class Shell {
 public:
  std::string run(const std::string& command);  // Returns its output.
  int answer() { return 42; }
  int fork_and_ask();     // Returns the status of a child that uses its parent's runtime.
  int fork_and_return();  // Returns the status of a child that returns from this method.
};

std::map<std::string, std::function<void()>> process_environment_cases();

}  // namespace probe

template <>
inline constexpr auto troupe::actor<probe::Shell> =
    troupe::describe<probe::Shell>("probe.Shell")
        .methods<&probe::Shell::run, &probe::Shell::answer, &probe::Shell::fork_and_ask,
                 &probe::Shell::fork_and_return>();
