#include "runtime/durable/unnamed_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>

#include "runtime/call/invocation.h"

namespace troupe::unnamed_calls {
namespace {

// Removes the text up to the next separator from `text` and returns it.
std::string_view take_until(std::string_view& text, char separator) {
  std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

bool accepts(const MethodEntry& method, const CallRecord& call) {
  try {
    Reader reader(call.args);
    std::unique_ptr<Invocation> decoded(method.decode(reader));
    return reader.remaining() == 0;
  } catch (...) {
    return false;
  }
}

// The methods that accept all of these calls. Only methods that may change the actor are ever journaled.
std::vector<std::size_t> candidates_for(const std::vector<CallRecord>& calls, const ClassTable& table,
                                        std::size_t method_count) {
  std::vector<std::size_t> found;
  for (std::size_t number = 0; number < method_count; ++number) {
    const MethodEntry& method = table.methods[number];
    auto fits = [&](const CallRecord& call) { return accepts(method, call); };
    if (method.writes && std::all_of(calls.begin(), calls.end(), fits)) found.push_back(number);
  }
  return found;
}

Error refusal(const ClassInterface& current, std::size_t number, const std::vector<std::size_t>& candidates) {
  std::vector<std::string> fitting;
  fitting.reserve(candidates.size());
  for (std::size_t candidate : candidates) fitting.push_back(current.methods[candidate].name);
  std::vector<std::string> all;
  all.reserve(current.methods.size());
  for (const MethodSignature& method : current.methods) all.push_back(method.name);
  return {
      ErrorKind::mismatch,
      fmt::format("it was written by release 0.1, which stored no method names, and the arguments of "
                  "method number {} fit {}. Nothing was changed. Set {} to the methods in the order of the "
                  "old build's description, then restart the node or call take_over() from a program that "
                  "has the variable; if the order is unchanged, use {}='{}={}'",
                  number, fitting.empty() ? "no method" : fmt::format("{}", fmt::join(fitting, " and ")),
                  kOrderVariable, kOrderVariable, current.name, fmt::join(all, ","))};
}

}  // namespace

std::optional<ClassInterface> stated_order(std::string_view setting, const ClassInterface& current) {
  while (!setting.empty()) {
    std::string_view methods = take_until(setting, ';');
    if (take_until(methods, '=') != current.name) continue;
    ClassInterface old{current.name, {}};
    std::vector<MethodSignature> unused = current.methods;  // so that overloads are taken in their order
    while (!methods.empty()) {
      std::string name(take_until(methods, ','));
      auto same = std::find_if(unused.begin(), unused.end(),
                               [&](const MethodSignature& method) { return method.name == name; });
      if (same == unused.end()) {
        old.methods.push_back({name, "unknown", "unknown"});  // an error only if the journal calls it
        continue;
      }
      old.methods.push_back(*same);
      unused.erase(same);
    }
    return old;
  }
  return std::nullopt;
}

Result<void> check(const std::vector<CallRecord>& calls, const ClassTable& table) {
  const ClassInterface& current = table.face->interface->get();
  std::map<std::size_t, std::vector<CallRecord>> by_number;
  for (const CallRecord& call : calls) by_number[call.method].push_back(call);
  for (const auto& [number, same_method] : by_number) {
    auto candidates = candidates_for(same_method, table, current.methods.size());
    if (candidates != std::vector{number}) return refusal(current, number, candidates);
  }
  return {};
}

}  // namespace troupe::unnamed_calls
