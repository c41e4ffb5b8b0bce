#include "actors/api/workers/argument_loader.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "actors/api/internal/finish_on_lane.h"
#include "actors/api/workers/function_worker.h"
#include "core/base/thread_sanitizer.h"
#include "runtime/objects/object_client.h"
#include "troupe/detail/keep_resources.h"

namespace troupe::detail {
namespace {

constexpr std::uint64_t kBytesWorthAdmission = 1 << 20;

std::atomic<std::uint64_t> running_ticket{0};  // It is 0 while no admitted function runs.

// Objects with slices are left out, because slices are read without loading them.
ObjectList distinct_objects_of(const Invocation& function) {
  ObjectCollector collector;
  Writer survey = Writer::survey();
  function.encode_arguments(survey);
  ObjectList objects = std::move(collector.objects);
  std::erase_if(objects, [&](const auto& object) { return collector.slice_bytes.contains(object.get()); });
  auto id_of = [](const Ref<ObjectHandle>& object) { return object->id(); };
  std::ranges::sort(objects, {}, id_of);
  auto is_same = [](const auto& one, const auto& other) { return one->id() == other->id(); };
  objects.erase(std::unique(objects.begin(), objects.end(), is_same), objects.end());
  return objects;
}

}  // namespace

ArgumentLoader::~ArgumentLoader() {
  for (const auto& [function, ticket] : tickets_) ObjectClient::get().give_up(ticket);
}

void ArgumentLoader::load(Invocation& function) {
  ObjectList objects = distinct_objects_of(function);
  tsan::LibraryScope hidden;
  ObjectClient& client = ObjectClient::get();
  std::uint64_t bytes = 0;
  std::vector<ObjectId> ids;
  for (const Ref<ObjectHandle>& object : objects) {
    bytes += object->size();
    ids.push_back(object->id());
  }
  // Arguments that exceed the store can only be meant for other functions, or to be read one by one.
  if (bytes > client.capacity().memory) return;
  auto loaded = Ref<FutureState<void>>::adopt(new FutureState<void>(function.cell->lane()));
  std::uint64_t ticket = 0;
  {
    Inside inside;
    // Many short functions often share one large argument, and a request would take longer than they do.
    bool is_cheap = ids == std::exchange(previous_, ids) || bytes < kBytesWorthAdmission;
    auto is_here = [&](const Ref<ObjectHandle>& object) { return client.try_open(*object).has_value(); };
    if (is_cheap && std::ranges::all_of(objects, is_here)) return;
    ticket = tickets_[&function] =
        client.prepare_task(function.dynamic_name().empty() ? name_of_function(function.method)
                                                            : std::string(function.dynamic_name()),
                            std::move(objects), [loaded] { finish_on_lane<void>(loaded, {}); });
  }
  KeepResources keep;
  Future<void>(loaded).get();
  running_ticket = ticket;
}

void ArgumentLoader::release_while_waiting() {
  if (running_ticket.load(std::memory_order_relaxed) == 0) return;
  if (std::uint64_t ticket = running_ticket.exchange(0)) ObjectClient::get().give_up(ticket);
}

void ArgumentLoader::release(const Invocation* function) {
  auto ticket = tickets_.extract(function);
  if (!ticket) return;
  std::uint64_t running = ticket.mapped();
  running_ticket.compare_exchange_strong(running, 0);
  ObjectClient::get().give_up(ticket.mapped());
}

}  // namespace troupe::detail
