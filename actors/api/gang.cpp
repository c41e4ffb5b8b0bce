#include "troupe/gang.h"

#include <fmt/core.h>

#include <atomic>

#include "actors/api/answered.h"
#include "actors/api/internal/reservation.h"
#include "actors/api/internal/target_state.h"
#include "core/base/log.h"
#include "runtime/call/actor_cell.h"
#include "runtime/lane/user_code_scope.h"
#include "runtime/process/preemption_warning.h"
#include "runtime/process/process.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe {
namespace {

void refuse_gang(const std::string& why) { throw_failure(Error(ErrorKind::invalid_argument, why)); }

}  // namespace

Bundle& Bundle::resource(const std::string& name, double amount) {
  detail::set_resource(resources_, name, amount);
  return *this;
}

// The state that the copies of a PlacementGroup share. In the creating process, the last copy removes the
// gang.
struct PlacementGroup::Held {
  GangId id;
  bool ends = false;  // Whether the destructor removes the gang.
  // The head's reason for rejecting the gang. Only the control thread accesses it.
  std::shared_ptr<std::optional<Error>> refused = std::make_shared<std::optional<Error>>();
  // For each bundle, its number in the job's reservation. It is empty if the gang has its own resources.
  std::vector<std::uint32_t> seats;

  Held() = default;
  Held(const Held&) = delete;
  ~Held() {
    leave_reservation();
    if (ends && Process::running()) Process::get().remove_gang(id);
  }
  // Only one gang at a time may use the job's reservation.
  static std::atomic<bool> reservation_is_used;
  mutable std::atomic<bool> uses_reservation = false;
  bool take_reservation() { return uses_reservation = !reservation_is_used.exchange(true); }
  void leave_reservation() const {
    if (uses_reservation.exchange(false)) reservation_is_used = false;
  }
};
std::atomic<bool> PlacementGroup::Held::reservation_is_used{false};

PlacementGroup::PlacementGroup(int count, const Bundle& bundle, const PlacementGroupOptions& options)
    : PlacementGroup(options.request(),
                     {{bundle.resources(), static_cast<std::uint32_t>(std::max(count, 0))}}) {}

PlacementGroup::PlacementGroup(const std::vector<Bundle>& bundles, const PlacementGroupOptions& options)
    : PlacementGroup(options.request(), [&] {
        std::vector<std::pair<Resources, std::uint32_t>> all;
        all.reserve(bundles.size());
        for (const Bundle& one : bundles) all.emplace_back(one.resources(), 1);
        return all;
      }()) {}

PlacementGroup::PlacementGroup(GangRequest request,
                               std::vector<std::pair<Resources, std::uint32_t>> bundles) {
  for (const auto& [resources, count] : bundles) size_ += static_cast<int>(count);
  if (size_ == 0) refuse_gang("a gang needs at least one bundle");
  request.bundles = std::move(bundles);
  request.owner = detail::running_actor();
  auto held = std::make_shared<Held>();
  if (auto reserved = detail::reservation()) {
    auto seats = detail::places_in(*reserved, request);
    if (!seats.empty() && held->take_reservation()) {
      held->id = reserved->gang;
      held->seats = std::move(seats);
      held_ = std::move(held);
      return;
    }
  }
  held->ends = !request.detached;
  if (request.name.empty()) {
    held->id =
        Process::get().create_gang(std::move(request), [refused = held->refused](Result<GangUpdate> made) {
          if (made) return;
          log(Level::warning, "a gang was refused: " + made.error().message);
          *refused = made.error();
        });
  } else {
    GangId asked;
    held->id = detail::answered<GangUpdate>([&](Answer<GangUpdate> answer) {
                 asked = Process::get().create_gang(std::move(request), std::move(answer));
               })
                   .get()
                   .gang;
    held->ends = held->ends && held->id == asked;  // An existing gang is not removed.
  }
  held_ = std::move(held);
}

void PlacementGroup::adopt(GangId id) {
  if (!id) return;
  auto held = std::make_shared<Held>();
  held->id = id;
  held_ = std::move(held);
}

GangId PlacementGroup::id() const { return held_ ? held_->id : GangId{}; }

ActorOptions PlacementGroup::bundle(int index) const {
  if (index < 0 || index >= size_)
    refuse_gang(fmt::format("the bundle index must be 0 to {}, got {}", size_ - 1, index));
  ActorOptions options;
  auto place = static_cast<std::uint32_t>(index) + 1;
  if (!held_->seats.empty()) {
    place = held_->seats[static_cast<std::size_t>(index)];
  } else if (auto reserved = detail::reservation();
             reserved && reserved->gang == id() && place > reserved->places) {
    place = 0;  // A deserialized copy has lost its mapping, so it uses any bundle.
  }
  options.seat_ = {id(), place, false};
  return options;
}

ActorOptions PlacementGroup::bundle() const {
  if (size_ == 0) refuse_gang("this gang has no bundles");
  ActorOptions options;
  options.seat_ = {id(), 0, false};
  return options;
}

Future<GangUpdate> PlacementGroup::next_update(std::optional<std::uint32_t> after) const {
  if (!held_) refuse_gang("this gang has no bundles");
  auto ask = [&](Answer<GangUpdate> answer) {
    auto on_update = [refused = held_->refused, answer = std::move(answer)](Result<GangUpdate> found) {
      answer(!found && *refused ? Result<GangUpdate>(**refused) : std::move(found));
    };
    Process::get().await_gang(id(), after, std::move(on_update));
  };
  if (!after) return detail::answered<GangUpdate>(ask);
  WaitTarget placement{WaitTarget::Kind::gang, id().value};
  return detail::answered<GangUpdate>(ask,
                                      new detail::TargetState<GangUpdate>(detail::default_lane(), placement));
}

Future<std::vector<std::string>> PlacementGroup::placed() const {
  return next_update(0).then([held = held_](const GangUpdate& found) {
    if (found.failure) throw_failure(*found.failure);
    if (held->seats.empty()) return found.nodes;
    std::vector<std::string> nodes;
    for (std::uint32_t place : held->seats) nodes.push_back(found.nodes.at(place - 1));
    return nodes;
  });
}

Future<std::string> PlacementGroup::waiting() const {
  return next_update(std::nullopt).then([](const GangUpdate& found) { return found.waiting; });
}

void PlacementGroup::remove() {
  if (!held_) return;
  if (held_->seats.empty())
    Process::get().remove_gang(id());
  else
    held_->leave_reservation();
}

void on_preempt(std::function<void(std::chrono::milliseconds left)> handler) {
  add_warning_handler(std::move(handler), Process::get().program().value != 0);
}

}  // namespace troupe
