#include "runtime/call/running_code.h"

#include <fmt/core.h>

#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"

namespace troupe {
namespace {

const char* unnamed_part(const Current& running) {
  if (running.result != nullptr) return "a continuation";
  if (running.call == nullptr) return "the constructor or destructor";
  return running.call->is_timer ? "a timer" : "the start hook";
}

}  // namespace

std::array<char, 512> describe_running(const Current& running) {
  std::array<char, 512> text{};
  std::size_t limit = text.size() - 1;
  if (running.cell == nullptr) {
    fmt::format_to_n(text.data(), limit, "code outside of any method or task");
    return text;
  }
  const ClassTable& table = running.cell->table();
  const MethodEntry* method = running.call != nullptr ? find_method(table, running.call->method) : nullptr;
  std::string_view name = method != nullptr ? method->name : "";
  ActorId id = running.cell->identity().id;
  std::uint64_t process = spawner_of(id).value;
  std::uint64_t serial = id.value & kActorsPerProcess;
  if (name.empty())
    fmt::format_to_n(text.data(), limit, "{} of actor {}.{} ({})", unnamed_part(running), process, serial,
                     table.name);
  else if (table.face == nullptr)  // Only the workers of functions have no described class.
    fmt::format_to_n(text.data(), limit, "the function {}", name);
  else
    fmt::format_to_n(text.data(), limit, "{}::{} of actor {}.{}", table.name, name, process, serial);
  return text;
}

}  // namespace troupe
