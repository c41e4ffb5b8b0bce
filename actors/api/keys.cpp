// Finds the actor of a key (troupe/runtime.h).
#include <fmt/core.h>

#include "actors/api/answered.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/keyed_arguments.h"
#include "runtime/process/process.h"
#include "troupe/runtime.h"

namespace troupe::detail {
namespace {

FoundActor ask_head_for_service(const char* class_name, const std::string& name) {
  return answered<FoundActor>(
             [&](Answer<FoundActor> answer) { Process::get().find(name, class_name, std::move(answer)); })
      .get();
}

// With get_or_create(), a stopped service would resume with the default options instead of its own.
void start_service(const ClassTable& table, const std::string& name, const Writer& arguments) {
  try {
    spawn(table, ActorOptions().name(name).detached().durable(Durable().by_key()), arguments, ActorId());
  } catch (const AlreadyExists&) {
    return;  // Another program has just started it, or it is stopped.
  }
}

FoundActor find_service(const char* class_name, const std::string& name, Writer (*default_arguments)()) {
  auto is_wanted = [&](std::string_view actual) { return *class_name == '\0' || actual == class_name; };
  // A key finds its own service without the head, which may be away during a replay.
  if (const ActorCell* cell = current().cell; cell != nullptr && is_wanted(cell->table().name)) {
    const KeyPartitioning& own = cell->identity().partitioning;
    if (own.count > 0 && own.service == name) return {own.first(cell->identity().id), own.count, {}};
  }
  if (auto known = Process::get().known_services().find(name); known && is_wanted(known->class_name))
    return *known;
  try {
    return ask_head_for_service(class_name, name);
  } catch (const NotFound&) {
    const ClassTable* table = default_arguments != nullptr ? find_class(class_name) : nullptr;
    bool is_of_another_user = name.starts_with('~');
    if (table == nullptr || is_of_another_user) throw;
    start_service(*table, name, default_arguments());
    return ask_head_for_service(class_name, name);
  }
}

}  // namespace

std::shared_ptr<ActorRef> find_key(const char* class_name, const std::string& name, std::string key,
                                   Writer (*default_arguments)()) {
  if (key.empty() || key.size() > kMaxKeyBytes) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("a key must have from 1 to {} bytes, got {}", kMaxKeyBytes, key.size())));
  }
  FoundActor service = find_service(class_name, name, default_arguments);
  if (service.partitions == 0) {
    throw_failure(Error(
        ErrorKind::invalid_argument,
        fmt::format("the actor {} has no keys, because it was spawned without Durable::by_key()", name)));
  }
  ActorId partition{service.id.value + partition_of(key, service.partitions)};
  return std::make_shared<ActorRef>(partition, nullptr, std::move(key));
}

}  // namespace troupe::detail
