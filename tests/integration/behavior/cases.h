// Checks of the actor API's guarantees. Each case throws if its guarantee does not hold.
#pragma once

#include <troupe/troupe.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "../probe/check.h"

namespace behavior {

using Cases = std::map<std::string, std::function<void()>>;
using probe::check;
using probe::eventually;
using probe::failure_of;

// Records values in the order of their arrival.
class Log {
 public:
  void add(int value) { values_.push_back(value); }
  std::vector<int> values() const { return values_; }

 private:
  std::vector<int> values_;
};

// A gate is a file in the test's directory, so it works across processes.
void open_gate(const std::string& name);
bool is_open(const std::string& name);
void await_gate(const std::string& name);

Cases lineage_cases();
Cases nesting_cases();
Cases order_cases();
Cases pool_cases();
Cases timer_cases();

}  // namespace behavior

template <>
inline constexpr auto troupe::actor<behavior::Log> =
    troupe::describe<behavior::Log>("behavior.Log").methods<&behavior::Log::add, &behavior::Log::values>();
