#include "gcs/head/fleet.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/fleet_snapshot.h"
#include "gcs/head/head_state.h"
#include "gcs/head/node_files.h"

namespace troupe::gcs {
namespace {

constexpr auto kCountObjects = 1 * kj::SECONDS;
constexpr auto kLastTimeout = 12 * kj::SECONDS;  // `troupe down` waits longer.

// Returns nothing if no task of a batch job runs on the node.
std::optional<Time> longest_grace_on(const JobTable& batch, NodeId node) {
  auto runs_there = [node](const TaskPlace& place) { return place.node == node && !place.is_over(); };
  std::optional<Time> longest;
  for (const auto& [id, job] : batch.jobs()) {
    if (job.is_running() && std::ranges::any_of(job.places, runs_there))
      longest = std::max(longest.value_or(0), batch.spec(job).grace);
  }
  return longest;
}

}  // namespace

Fleet::Fleet(HeadState& head, FleetOptions options)
    : head_(head), options_(std::move(options)), scaler_(options_.types, options_.rules) {}

void Fleet::begin() {
  std::vector<Instance> known;
  for (const auto& [number, instance] : head_.core().instances()) known.push_back(instance);
  scaler_.restore(std::move(known));
  head_.background(watch());
}

kj::Promise<void> Fleet::watch() {
  return head_.timer().afterDelay(options_.look).then([this] {
    // A head that was replaced must not touch its successor's nodes.
    if (head_.sure() && !is_rescuing_all_) turn();
    return watch();
  });
}

void Fleet::turn() {
  for (auto& [name, provider] : options_.engines) {
    if (needs(name)) ask(name, *provider);
  }
  ask_for_objects();
  Orders out;
  // A provider may no longer be configured. Its nodes exit by themselves when they are removed.
  for (const Instance* one : scaler_.instances()) {
    if (one->phase != InstancePhase::gone && !options_.engines.contains(one->engine))
      scaler_.listed(one->engine, {}, head_.now(), out);
  }
  // Actors that were working when the cluster shut down need a node once, to resume their work.
  FleetSnapshot snapshot = take_fleet_snapshot(head_.core(), held_, !has_had_node_, head_.now());
  has_had_node_ |= !snapshot.nodes.empty();
  scaler_.decide(snapshot, head_.now(), out);
  carry_out(out);
}

// Returns whether the provider has nodes or may get some.
bool Fleet::needs(const std::string& engine) const {
  auto known = scaler_.instances();
  return std::any_of(options_.types.begin(), options_.types.end(),
                     [&](const NodeType& type) { return type.engine == engine; }) ||
         std::any_of(known.begin(), known.end(), [&](const Instance* one) {
           return one->engine == engine && one->phase != InstancePhase::gone;
         });
}

void Fleet::ask(const std::string& name, Provider& provider) {
  Engine& engine = engines_[name];
  if (engine.is_asked || head_.timer().now() < engine.next) return;
  engine.is_asked = true;
  Time asked = head_.now();
  auto listed = [this, name, asked](const std::vector<Machine>& machines) {
    engines_[name].problem.clear();
    Orders out;
    scaler_.listed(name, machines, asked, out);
    carry_out(out);
  };
  auto failed = [this, name](kj::Exception&& failure) {
    std::string why = error_of(failure).message;
    if (engines_[name].problem != why) log(Level::warning, fmt::format("provider {}: {}", name, why));
    engines_[name].problem = std::move(why);
  };
  head_.background(
      provider.list().then(kj::mv(listed), kj::mv(failed)).then([this, name, pause = provider.pause()] {
        engines_[name].is_asked = false;
        engines_[name].next = head_.timer().now() + pause;
      }));
}

// Referenced objects that exist only on a draining node keep it running until they have moved.
void Fleet::ask_for_objects() {
  if (head_.timer().now() < next_count_) return;
  next_count_ = head_.timer().now() + kCountObjects;
  std::set<std::string> leaving;
  for (const Instance* instance : scaler_.instances()) {
    if (instance->phase != InstancePhase::leaving) continue;
    NodeId id = head_.core().node_named(instance->name);
    const NodeRecord* node = head_.core().node(id);
    // Remaining actors may create more objects.
    if (node == nullptr || !node->draining || head_.core().placement().live(id) != 0) continue;
    const NodeSlots* slots = head_.core().placement().node(id);
    if (slots == nullptr || slots->free() != slots->total()) continue;
    leaving.insert(instance->name);
    if (!rescue(*node, id)) continue;
    if (!head_.options().vacate) {
      held_[instance->name] = 0;
      continue;
    }
    head_.background(head_.options()
                         .vacate(node->info, false)
                         .then([this, name = instance->name](Vacancy vacancy) { held_[name] = vacancy.left; },
                               [](kj::Exception&&) {}));  // The request is retried unless the node is lost.
  }
  std::erase_if(held_, [&](const auto& one) { return leaving.count(one.first) == 0; });
  std::erase_if(rescues_, [&](const auto& one) { return !leaving.contains(one.first); });
}

bool Fleet::rescue(const NodeRecord& node, NodeId id) {
  const std::vector<const ActorRecord*> journals = head_.core().journals_on(node.info.name);
  for (const ActorRecord* actor : journals) head_.journal_mover().add(actor->spec->actor);
  if (head_.node_files() == nullptr) return journals.empty();
  Rescue& rescue = rescues_[node.info.name];
  if (rescue.is_done || rescue.is_running || head_.timer().now() < rescue.next)
    return rescue.is_done && journals.empty();
  rescue.is_running = true;
  auto succeeded = [this, &rescue] {
    rescue.is_done = true;
    next_count_ = head_.timer().now();
  };
  auto failed = [this, &rescue, name = node.info.name](kj::Exception&& failure) {
    std::string why = error_of(failure).message;
    if (std::exchange(rescue.problem, why) != why)
      log(Level::warning,
          fmt::format(
              "node {0} stays until its logs and kept files are copied, or until `troupe kill node:{0}`: {1}",
              name, why));
    rescue.is_running = false;
    rescue.next = head_.timer().now() + kCountObjects;
  };
  rescue.work = kj::evalNow([&] { return head_.node_files()->rescue(id); })
                    .then(kj::mv(succeeded), kj::mv(failed))
                    .eagerlyEvaluate(nullptr);
  return false;
}

kj::Promise<void> Fleet::rescue_all() {
  is_rescuing_all_ = true;
  return when_rescued().then([this] { is_rescuing_all_ = false; });
}

kj::Promise<void> Fleet::when_rescued() {
  bool has_all = true;
  for (const Instance* instance : scaler_.instances()) {
    NodeId id = head_.core().node_named(instance->name);
    if (head_.node(id) == nullptr) continue;
    const NodeRecord& node = *head_.core().node(id);
    // The files that a batch job has written are kept only when its task has ended.
    if (std::optional<Time> grace = longest_grace_on(head_.core().batch(), id)) {
      constexpr Time kTimeToEnd = 2'000;
      if (node.leave_by == 0) head_.apply(NodeDrain{0, instance->name, true, *grace + kTimeToEnd});
      has_all = false;
      continue;
    }
    // A journal can move only when its actor has no process.
    auto is_running = [](const ActorRecord* actor) { return actor->node && !actor->ending; };
    auto journals = head_.core().journals_on(instance->name);
    if (!journals.empty() && (!node.draining || std::ranges::any_of(journals, is_running)))
      head_.apply(NodeDrain{0, instance->name, true, 0});
    has_all = rescue(node, id) && has_all;
  }
  if (has_all) return kj::READY_NOW;
  return head_.timer().afterDelay(20 * kj::MILLISECONDS).then([this] { return when_rescued(); });
}

kj::Promise<void> Fleet::end() {
  scaler_.end();
  return when_gone(head_.timer().now() + kLastTimeout);
}

kj::Promise<void> Fleet::when_gone(kj::TimePoint limit) {
  if (scaler_.has_ended()) return kj::READY_NOW;
  if (head_.timer().now() >= limit) {
    log(Level::warning,
        "some nodes are still running; the next head that uses this state will terminate them");
    return kj::READY_NOW;
  }
  return head_.timer().afterDelay(50 * kj::MILLISECONDS).then([this, limit] { return when_gone(limit); });
}

}  // namespace troupe::gcs
