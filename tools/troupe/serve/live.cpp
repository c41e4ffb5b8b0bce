#include "tools/troupe/serve/live.h"

#include <fmt/core.h>

#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <ranges>
#include <set>
#include <thread>

#include "actors/serve/registry/format.h"
#include "tools/client/table.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;

constexpr auto kQuietPeriod = 5s;
// A gateway retries a version without replicas within this time.
constexpr auto kRecoveryTimeout = 30s;

bool is_lost(const serve::GatewayStatus& gateway) { return gateway.address.empty(); }

void print_lost(const serve::GatewayStatus& gateway) {
  std::string node = one_line(gateway.node);
  std::fprintf(
      stderr,
      "node %s is not responding and will be updated when it reconnects; `troupe serve stop --node %s` "
      "removes its gateway\n",
      node.c_str(), node.c_str());
}

template <class T>
T await_controller(Future<T> result) {
  if (!result.wait_for(kGatewayTimeout)) {
    result.cancel();
    throw Failed(
        fmt::format("the serving controller (actor {}) did not respond within 60s; see `troupe list actors`",
                    serve::kControllerName));
  }
  return result.get();
}

// The controller starts it again, with its own release.
void restart_gateway(const Handle<serve::Controller>& controller, const serve::GatewayStatus& gateway) {
  kill_gateway(gateway);
  for (auto end = std::chrono::steady_clock::now() + kGatewayTimeout;
       std::chrono::steady_clock::now() < end;) {
    serve::ControllerView view = await_controller(controller.call<&serve::Controller::view>());
    auto now = std::ranges::find(view.gateways, gateway.node, &serve::GatewayStatus::node);
    if (now == view.gateways.end()) return;
    if (!is_lost(*now) && std::ranges::all_of(view.deployments, &serve::DeploymentStatus::is_live)) return;
    std::this_thread::sleep_for(20ms);
  }
  std::fprintf(stderr, "the gateway on node %s is not ready after 60s\n", one_line(gateway.node).c_str());
}

}  // namespace

void kill_gateway(const serve::GatewayStatus& gateway) {
  try {
    await_controller(find<serve::Gateway>(gateway.actor).kill());
  } catch (const NotFound&) {
    // It has not been started yet, or has already ended.
  }
}

void connect_to(const Handle<serve::Controller>& controller) {
  try {
    await_controller(controller.call<&serve::Controller::view>());
    return;
  } catch (const Failure& failure) {
    if (failure.error().kind != ErrorKind::mismatch) throw;
  }
  std::fprintf(stderr, "serving runs another release of Troupe; restarting its gateways with this one\n");
  await_controller(controller.take_over(TakeOverOptions().replay_journal()));
  serve::ControllerView view = await_controller(controller.call<&serve::Controller::view>());
  for (const serve::GatewayStatus& gateway : view.gateways) restart_gateway(controller, gateway);
}

void refuse_to_leave_files(const serve::ControllerView& view, const serve::Deployment& update) {
  constexpr std::size_t kMaxNamedFiles = 10;
  auto is_replaced_application = [&](const auto& one) {
    return one.deployment.name == update.name &&
           std::ranges::contains(one.deployment.versions, serve::kApplicationFormat,
                                 &serve::VersionShare::format);
  };
  if (std::ranges::none_of(view.deployments, is_replaced_application)) return;
  std::set<std::string> files;
  for (const serve::GatewayStatus& gateway : view.gateways) {
    if (is_lost(gateway)) continue;
    try {
      auto actor = find<serve::Gateway>(gateway.actor).with(CallOptions().timeout(kGatewayTimeout));
      files.merge(actor.call<&serve::Gateway::files_left_by>(update).get());
    } catch (const Failure& failure) {
      throw Failed(
          fmt::format("{} was not updated, because the gateway on node {} cannot report the files that it "
                      "has written: {}. "
                      "Pass --leave-files to update it without them",
                      update.name, gateway.node, failure.what()));
    }
  }
  if (files.empty()) return;
  throw Failed(fmt::format(
      "{0} was not updated, because the new version would start without the files that it has written to its "
      "directory: {1}{2}. To move them out of the way, pass --leave-files, or run `troupe serve delete {0}` "
      "first; `troupe files fetch` then copies them. Data at an absolute path stays across updates",
      update.name,
      one_line(fmt::format("{}", fmt::join(files | std::views::take(kMaxNamedFiles), ", ")), 2000),
      files.size() > kMaxNamedFiles ? fmt::format(" and {} more", files.size() - kMaxNamedFiles) : ""));
}

serve::ControllerView wait_until_live(const Handle<serve::Controller>& controller, const std::string& name,
                                      std::uint64_t generation) {
  using Clock = std::chrono::steady_clock;
  const auto begun = Clock::now();
  auto last_response = begun;
  std::string progress;
  for (;; std::this_thread::sleep_for(20ms)) {
    serve::ControllerView view = controller.call<&serve::Controller::view>().get();
    if (auto failed = view.failures.find(name); failed != view.failures.end()) throw Failed(failed->second);
    if (view.gateways.empty()) throw Failed("the gateways were stopped during the deployment");
    auto lost = std::stable_partition(view.gateways.begin(), view.gateways.end(), std::not_fn(is_lost));
    if (lost != view.gateways.begin()) last_response = Clock::now();
    if (Clock::now() - last_response > kGatewayTimeout)
      throw Failed(fmt::format("node {} is not responding and will be updated when it reconnects: {}",
                               lost->node, lost->describe_failure()));
    auto status =
        std::ranges::find_if(view.deployments, [&](const auto& one) { return one.deployment.name == name; });
    if (status == view.deployments.end())
      throw Failed(fmt::format("{} was deleted during the deployment", name));
    if (status->is_live && lost != view.gateways.begin()) {
      // The previous deployment is serving again.
      if (status->generation > generation && !status->note.empty()) throw Failed(status->note);
      if (!status->is_unavailable) {
        std::for_each(lost, view.gateways.end(), print_lost);
        if (!status->gateway_note.empty())
          std::fprintf(stderr, "warning: %s\n", one_line(status->gateway_note, 2000).c_str());
        return view;
      }
      if (Clock::now() - begun > kRecoveryTimeout) throw Failed(status->gateway_note);
    } else if (Clock::now() - begun > kQuietPeriod && !status->gateway_note.empty() &&
               status->gateway_note != progress) {
      progress = status->gateway_note;
      std::fprintf(stderr, "%s: %s\n", name.c_str(), one_line(progress, 1000).c_str());
    }
  }
}

std::string model_address(const std::string& gateway, const std::string& name) {
  return gateway + "/v2/models/" + encode_url(name);
}

}  // namespace troupe::tools
