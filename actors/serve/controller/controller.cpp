#include "actors/serve/controller/controller.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <set>

#include "actors/serve/gateway/listening.h"
#include "actors/support/checked.h"
#include "troupe/context.h"
#include "troupe/nodes.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

const LibraryClasses<Controller> known;

constexpr auto kGatewayPollInterval = 100ms;
constexpr auto kDrainCheckInterval = 1s;
constexpr std::uint32_t kFormat = 1;

// Keys from a file can be replaced by set_keys(), but not turned on or off.
bool differ_only_in_keys(const GatewayOptions& open, GatewayOptions wanted) {
  if (!open.keys.text.empty() && !wanted.keys.file.empty()) wanted.keys = open.keys;
  wanted.is_movable = open.is_movable;
  return open == wanted;
}

bool can_move(const GatewayOptions& options) {
  return options.is_movable && options.certificate.empty() &&
         (is_loopback(options.host) || is_wildcard(options.host));
}

}  // namespace

Controller::Controller()
    : self_(context().self<Controller>()),
      timer_(every(kGatewayPollInterval, [this] { poll_gateways(); }, TimerAccess::read_only)) {}

void Controller::open_gateway(const std::string& node, const std::optional<GatewayOptions>& options) {
  auto found = gateways_.find(node);
  if (found == gateways_.end()) {
    // Gateways that are added later require the same key.
    GatewayOptions usual = gateways_.empty() ? GatewayOptions() : gateways_.begin()->second.options;
    gateways_[node] = {options.value_or(usual), ++openings_};
    gateways_[node].options.is_movable = false;
  } else if (options && !differ_only_in_keys(found->second.options, *options)) {
    throw_invalid(
        "node {} is already serving on {}:{} with different options; omit --host, --port, "
        "--grpc-port, --cors-origin, --key-file, --certificate and --access-log, or run "
        "`troupe serve stop` first",
        node, found->second.options.host, found->second.options.port);
  }
}

void Controller::close_gateway(const std::string& node) {
  if (!gateways_.contains(node)) return;
  closed_[name_of(node)] = node;
  gateways_.erase(node);
}

void Controller::forget_gateway(const std::string& actor) { closed_.erase(actor); }

void Controller::set_movable(const std::string& node, bool is_movable) {
  if (auto found = gateways_.find(node); found != gateways_.end())
    found->second.options.is_movable = is_movable;
}

void Controller::move_gateway(const std::string& from, std::uint64_t number, const std::string& to) {
  auto found = gateways_.find(from);
  if (found == gateways_.end() || found->second.number != number || gateways_.contains(to)) return;
  gateways_[to] = {found->second.options, ++openings_};
  close_gateway(from);
}

std::uint64_t Controller::deploy(const Deployment& what) { return state_.deploy(what); }

void Controller::remove(const std::string& name) {
  if (!state_.remove(name))
    throw_failure(Error(ErrorKind::not_found, fmt::format("no deployment is named {}", name)));
}

std::uint64_t Controller::roll_back(const std::string& name) {
  if (!state_.roll_back(name))
    throw_failure(
        Error(ErrorKind::not_found, fmt::format("{} has no previous deployment to roll back to", name)));
  return state_.generation();
}

void Controller::scale(const std::string& name, std::uint32_t replicas) {
  if (!state_.scale(name, replicas))
    throw_failure(Error(ErrorKind::not_found, fmt::format("no deployment is named {}", name)));
}

void Controller::confirm(const std::string& name, std::uint64_t generation) {
  state_.confirm(name, generation);
}

void Controller::give_up(const std::string& name, std::uint64_t generation, const std::string& why) {
  state_.give_up(name, generation, why);
}

void Controller::revert(const std::string& name, std::uint64_t generation, const std::string& why) {
  bool could_revert = state_.can_revert(name);
  state_.revert(name, generation, why);
  if (could_revert && !state_.can_revert(name) && !context().replaying())
    telemetry::tell_end("the update of " + name, why, true);
}

void Controller::set_keys(const std::string& node, const ApiKeys& keys) {
  auto found = gateways_.find(node);
  if (found != gateways_.end() && !found->second.options.keys.text.empty() && !keys.text.empty())
    found->second.options.keys = keys;
}

std::string Controller::name_of(const std::string& node) const {
  return std::string(kControllerName) + "/" + node + "." + std::to_string(gateways_.at(node).number);
}

// A gateway restarts without limit, so it is remembered until the head has confirmed its end.
void Controller::kill_closed_gateways() {
  std::erase_if(exits_, [this](const auto& exit) { return !closed_.contains(exit.first); });
  for (const auto& [actor, node] : closed_) {
    try {
      if (auto exit = exits_.find(actor); exit != exits_.end()) {
        if (exit->second.ready()) exits_.erase(exit);
        continue;
      }
      Handle<Gateway> gateway = find<Gateway>(actor);
      exits_[actor] = gateway.ended();
      (void)gateway.kill();
    } catch (const NotFound&) {
      (void)self_.call<&Controller::forget_gateway>(actor);
    } catch (const Failure&) {
      return;  // The head is unavailable, and a later poll tries again.
    }
  }
}

void Controller::poll_gateways() {
  kill_closed_gateways();
  std::erase_if(known_, [this](const auto& one) {
    auto wanted = gateways_.find(one.first);
    return wanted == gateways_.end() || wanted->second.number != one.second.number;
  });
  for (const auto& [node, opened] : gateways_) {
    Known& one = known_[node];
    one.number = opened.number;
    // A gateway's port is free only after its process has exited.
    if (std::ranges::find(closed_, node, &decltype(closed_)::value_type::second) != closed_.end()) continue;
    try {
      if (!one.gateway)
        one.gateway = spawn<Gateway>(
            ActorOptions().name(name_of(node)).get_or_create().detached().max_restarts(-1).node(node),
            opened.options);
      if (one.answer.valid()) {
        if (!one.answer.ready()) continue;
        handle_view(node, one, one.answer.get());
      }
      Wanted wanted = state_.wanted();
      wanted.keys = opened.options.keys;
      one.answer = one.gateway.with(CallOptions().timeout(10s)).call<&Gateway::apply>(wanted);
    } catch (const Failure& failure) {
      one.failure = failure.error().message;
      one.view = {};
      one.answer = {};
      // The next poll finds the gateway by its name, or recreates it.
      if (failure.error().kind == ErrorKind::actor_died || failure.error().kind == ErrorKind::actor_error)
        one.gateway = {};
    }
  }
  confirm_live_ones();
  move_drained_gateways();
}

// It asks the head only while a gateway is not listening.
void Controller::move_drained_gateways() try {
  auto now = std::chrono::steady_clock::now();
  if (now < next_drain_check_) return;
  std::vector<std::string> stopped;
  for (const auto& [node, opened] : gateways_) {
    const Known& one = known_.at(node);
    if (one.gateway && can_move(opened.options) && now - one.last_seen_listening > kDrainCheckInterval)
      stopped.push_back(node);
  }
  if (stopped.empty()) return;
  next_drain_check_ = now + kDrainCheckInterval;
  std::vector<NodeDescription> all = nodes();
  std::vector<NodeDescription> open = schedulable_nodes();
  auto is_alive_in = [](const std::vector<NodeDescription>& list, const std::string& name) {
    return std::ranges::any_of(list, [&](const auto& node) { return node.alive && node.name == name; });
  };
  for (const std::string& node : stopped) {
    // A gateway that has moved may find its port in use, and then tries the next node.
    bool has_failed_there = moved_to_.contains(node) && !known_.at(node).failure.empty();
    if (!is_alive_in(all, node) || (is_alive_in(open, node) && !has_failed_there)) continue;
    std::ranges::sort(open, {}, [&](const auto& other) { return std::pair(other.name < node, other.name); });
    auto target =
        std::ranges::find_if(open, [&](const auto& other) { return !gateways_.contains(other.name); });
    if (target == open.end()) continue;
    moved_to_.erase(node);
    moved_to_.insert(target->name);
    (void)self_.call<&Controller::move_gateway>(node, gateways_.at(node).number, target->name);
    return;
  }
} catch (const Failure&) {
  return;  // The head is unavailable, and a later poll asks again.
}

void Controller::confirm_live_ones() {
  for (const DeploymentStatus& one : view().deployments)
    if (one.is_live && !state_.is_proven(one.deployment.name))
      (void)self_.call<&Controller::confirm>(one.deployment.name, one.generation);
}

void Controller::handle_view(const std::string& node, Known& from, GatewayView view) {
  from.failure = view.failure;
  from.view = std::move(view);
  if (!from.view.address.empty()) from.last_seen_listening = std::chrono::steady_clock::now();
  for (const DeploymentState& state : from.view.deployments) {
    auto entry = state_.entries().find(state.name);
    bool is_old = entry == state_.entries().end() || from.view.generation < entry->second.generation;
    if (!is_old && !state.regression.empty() && state_.can_revert(state.name))
      (void)self_.call<&Controller::revert>(state.name, entry->second.generation, state.regression);
    if (state.failure.empty() || is_old || state_.is_proven(state.name)) continue;
    (void)self_.call<&Controller::give_up>(
        state.name, entry->second.generation,
        (gateways_.size() > 1 ? "on node " + node + ": " : "") + state.failure);
  }
}

namespace {

void add(std::vector<VersionCounts>& to, const VersionCounts& one) {
  auto same = std::find_if(to.begin(), to.end(), [&](const VersionCounts& known) {
    return known.number == one.number && known.is_shadow == one.is_shadow && known.member == one.member;
  });
  if (same == to.end()) {
    to.push_back(one);
    return;
  }
  same->replicas += one.replicas;
  same->answered += one.answered;
  same->failed += one.failed;
}

}  // namespace

ControllerView Controller::view() const {
  ControllerView out;
  out.failures = state_.failures();
  std::vector<const GatewayView*> views;
  for (const auto& [node, opened] : gateways_) {
    auto found = known_.find(node);
    if (found == known_.end() || found->second.number != opened.number ||
        found->second.view.generation == 0) {
      out.gateways.push_back({node, name_of(node), "", found != known_.end() ? found->second.failure : "", "",
                              !opened.options.keys.text.empty()});
      views.push_back(nullptr);
      continue;
    }
    const GatewayView& view = found->second.view;
    out.gateways.push_back({node, name_of(node), view.address, found->second.failure, view.grpc_address,
                            !opened.options.keys.text.empty(), view.keys == opened.options.keys});
    views.push_back(&view);
  }
  bool is_any_reached = std::any_of(views.begin(), views.end(), [](auto* view) { return view != nullptr; });
  for (const auto& [name, entry] : state_.entries()) {
    DeploymentStatus status{entry.now, entry.generation, is_any_reached, entry.note, {}};
    std::set<std::string> notes;
    for (std::size_t i = 0; i < views.size(); ++i) {
      const GatewayView* view = views[i];
      // An unreachable gateway does not block the update. It switches when it reconnects.
      bool is_live = view == nullptr && !out.gateways[i].failure.empty();
      if (view != nullptr) {
        for (const DeploymentState& one : view->deployments) {
          if (one.name != name || view->generation < entry.generation) continue;
          is_live = one.is_live;
          status.is_unavailable |= one.is_unavailable;
          if (!one.note.empty() && notes.insert(one.note).second) {
            status.gateway_note += status.gateway_note.empty() ? "" : "; ";
            status.gateway_note += (views.size() > 1 ? "node " + out.gateways[i].node + ": " : "") + one.note;
          }
          if (one.failure.empty() || !state_.is_proven(name)) continue;
          status.note += (status.note.empty() ? "node " : "; node ") + out.gateways[i].node +
                         " cannot load the model and is retrying: " + one.failure;
          out.failures[name] = status.note;
        }
        for (const VersionCounts& one : view->counts)
          if (one.deployment == name) add(status.counts, one);
      }
      status.is_live &= is_live;
    }
    out.deployments.push_back(std::move(status));
  }
  return out;
}

void Controller::save(Writer& to) const {
  encode(to, kFormat);
  encode(to, openings_);
  encode(to, gateways_);
  encode(to, state_);
  if (!closed_.empty()) encode(to, closed_);
}

void Controller::load(Reader& from) {
  std::uint32_t format = 0;
  decode(from, format);
  if (format != kFormat)
    throw_failure(Error(ErrorKind::mismatch, "the serving state was written by a newer version of Troupe"));
  decode(from, openings_);
  decode(from, gateways_);
  decode(from, state_);
  if (from.remaining() > 0) decode(from, closed_);
}

}  // namespace troupe::serve
