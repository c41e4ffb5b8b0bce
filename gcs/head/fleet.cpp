#include "gcs/head/fleet.h"

#include <algorithm>
#include <set>
#include <utility>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/fleet_sight.h"
#include "gcs/head/head_state.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr Time kNotice = 10'000;  // for who is woken elsewhere
constexpr auto kCountObjects = 1 * kj::SECONDS;
constexpr auto kLastPatience = 12 * kj::SECONDS;  // less than `troupe down` has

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
    // One that another head has replaced must not touch what is that one's.
    if (head_.sure()) turn();
    return watch();
  });
}

void Fleet::turn() {
  for (auto& [name, provider] : options_.engines) {
    if (needs(name)) ask(name, *provider);
  }
  ask_for_objects();
  Orders out;
  scaler_.decide(look_at(head_.core(), held_), head_.now(), out);
  carry_out(out);
}

// It has nodes, or may have.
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
    engines_[name].trouble.clear();
    Orders out;
    scaler_.listed(name, machines, asked, out);
    carry_out(out);
  };
  auto failed = [this, name](kj::Exception&& failure) {
    std::string why = error_of(failure).message;
    if (engines_[name].trouble != why) log(Level::warning, "engine " + name + ": " + why);
    engines_[name].trouble = std::move(why);
  };
  head_.background(
      provider.list().then(kj::mv(listed), kj::mv(failed)).then([this, name, pause = provider.pause()] {
        engines_[name].is_asked = false;
        engines_[name].next = head_.timer().now() + pause;
      }));
}

// Of nodes that are about to go: what is only there and held by somebody keeps them until it has moved.
void Fleet::ask_for_objects() {
  if (head_.timer().now() < next_count_) return;
  next_count_ = head_.timer().now() + kCountObjects;
  std::set<std::string> leaving;
  for (const Instance* instance : scaler_.instances()) {
    if (instance->phase != InstancePhase::leaving) continue;
    NodeId id = head_.core().node_named(instance->name);
    const NodeRecord* node = head_.core().node(id);
    // Who is still there may put more.
    if (node == nullptr || !node->draining || head_.core().placement().live(id) != 0) continue;
    leaving.insert(instance->name);
    if (!options_.vacate || node->info.objects_port == 0) {
      held_[instance->name] = 0;
      continue;
    }
    head_.background(options_.vacate(node->info)
                         .then([this, name = instance->name](std::uint64_t count) { held_[name] = count; },
                               [](kj::Exception&&) {}));  // it is asked again, or lost
  }
  std::erase_if(held_, [&](const auto& one) { return leaving.count(one.first) == 0; });
}

void Fleet::carry_out(const Orders& orders) {
  std::map<std::uint64_t, kj::Promise<void>> written;
  for (std::uint64_t number : orders.write) {
    const Instance* instance = scaler_.instance(number);
    if (instance != nullptr) {
      log(Level::info, "node " + instance->name + " is " + to_string(instance->phase) + ": " + instance->why);
    }
    auto record = instance == nullptr ? std::nullopt : std::optional(*instance);
    auto make = [&](RequestId request) { return SetInstance{request, number, record}; };
    written.emplace(number, head_.ask(make).ignoreResult());
  }
  for (std::uint64_t number : orders.launch) {
    auto launched = kj::mv(written.at(number)).then([this, number] { return launch(number); });
    written.erase(number);
    head_.background(launched.catch_([this, number](kj::Exception&&) { scaler_.unsure(number); }));
  }
  // A record that was not written is written with the next batch (Turns).
  for (auto& [number, done] : written) head_.background(done.catch_([](kj::Exception&&) {}));
  for (const Orders::Close& close : orders.close) {
    held_.erase(close.node);
    head_.apply(NodeDrain{0, close.node, true, close.moves ? kNotice : -1});
  }
  for (const std::string& node : orders.reopen) head_.apply(NodeDrain{0, node, false});
  for (const std::string& node : orders.remove) head_.apply(NodeRemove{0, node});
  for (const Orders::End& end : orders.end) end_machine(end);
}

kj::Promise<void> Fleet::launch(std::uint64_t number) {
  const Instance* instance = scaler_.instance(number);
  const NodeType* type = instance == nullptr ? nullptr : scaler_.type(instance->type);
  if (type == nullptr) return kj::READY_NOW;
  auto taken = [this, number] {
    Orders out;
    scaler_.launched(number, head_.now(), out);
    carry_out(out);
  };
  auto refused = [this, number](kj::Exception&& failure) {
    Error why = error_of(failure);
    if (why.kind == ErrorKind::unavailable) return scaler_.unsure(number);
    Orders out;
    scaler_.refused(number, why.message, head_.now(), out);
    carry_out(out);
  };
  return options_.engines.at(type->engine)
      ->launch(instance->name, *type)
      .then(kj::mv(taken), kj::mv(refused));
}

void Fleet::end_machine(const Orders::End& end) {
  auto engine = options_.engines.find(end.engine);
  if (engine == options_.engines.end()) return;
  head_.background(engine->second->end(end.name).catch_([name = end.name](kj::Exception&& failure) {
    log(Level::warning, "cannot end " + name + ": " + error_of(failure).message);  // it is told again
  }));
}

kj::Promise<void> Fleet::end() {
  scaler_.end();
  return when_gone(head_.timer().now() + kLastPatience);
}

kj::Promise<void> Fleet::when_gone(kj::TimePoint limit) {
  if (scaler_.has_ended()) return kj::READY_NOW;
  if (head_.timer().now() >= limit) {
    log(Level::warning, "not all nodes have ended; the next head on this state ends them");
    return kj::READY_NOW;
  }
  return head_.timer().afterDelay(50 * kj::MILLISECONDS).then([this, limit] { return when_gone(limit); });
}

void Fleet::view(wire::FleetView::Builder to) const {
  std::map<std::string, std::uint32_t> there;
  auto known = scaler_.instances();
  auto instances = to.initInstances(static_cast<unsigned>(known.size()));
  for (unsigned i = 0; i < instances.size(); ++i) {
    const Instance& from = *known[i];
    instances[i].setName(text(from.name));
    instances[i].setType(text(from.type));
    instances[i].setEngine(text(from.engine));
    bool comes = from.phase < InstancePhase::joined;
    bool is_there = comes && head_.core().node_named(from.name);  // since the last look
    instances[i].setPhase(to_string(is_there ? InstancePhase::joined : from.phase));
    instances[i].setSinceUnix(from.since / 1000);
    std::string note = scaler_.describe(from);
    if (auto at = held_.find(from.name);
        at != held_.end() && at->second != 0 && from.phase == InstancePhase::leaving)
      note += "; keeps " + std::to_string(at->second) + " objects that somebody holds";
    instances[i].setNote(text(note));
    if (const NodeType* type = scaler_.type(from.type))
      write_amounts([&](unsigned n) { return instances[i].initTotal(n); }, type->resources);
    there[from.type] += from.phase != InstancePhase::gone;
  }
  auto types = to.initTypes(static_cast<unsigned>(scaler_.types().size()));
  for (unsigned i = 0; i < types.size(); ++i) {
    const NodeType& from = scaler_.types()[i];
    types[i].setName(text(from.name));
    types[i].setEngine(text(from.engine));
    write_amounts([&](unsigned n) { return types[i].initResources(n); }, from.resources);
    types[i].setLeast(from.least);
    types[i].setMost(from.most);
    types[i].setNodes(there[from.name]);
  }
  std::vector<std::string> notes = scaler_.notes(head_.now());
  for (const auto& [name, engine] : engines_) {
    if (!engine.trouble.empty()) notes.push_back("engine " + name + " does not answer: " + engine.trouble);
  }
  auto list = to.initNotes(static_cast<unsigned>(notes.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, text(notes[i]));
}

}  // namespace troupe::gcs
