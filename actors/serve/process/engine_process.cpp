#include "actors/serve/process/engine_process.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/serve/openai/errors.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/plain.h"
#include "troupe/errors.h"
#include "troupe/metrics.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr auto kStartupCheckInterval = 50ms;
constexpr auto kWatchInterval = 100ms;
constexpr std::chrono::milliseconds kHealthInterval = 5s;
constexpr std::chrono::milliseconds kHealthTimeout = 10s;

bool is_success(const EnginePart& response) {
  return response.state == EnginePart::State::complete && response.status / 100 == 2;
}

std::string describe_response(const EnginePart& response) {
  if (response.state == EnginePart::State::unreachable) return "the connection was refused";
  if (response.state != EnginePart::State::complete) return "no response";
  return fmt::format("status {}: {}", response.status,
                     read_engine_error(response.status, response.data).message);
}

}  // namespace

EngineProcess::EngineProcess(const EngineLaunch& launch, const ProcessOptions& process,
                             std::string health_path, std::unique_ptr<EnginePort> port,
                             const std::stop_token& unwanted)
    : name_(launch.name),
      title_(process.title),
      health_path_(std::move(health_path)),
      limits_(process.limits),
      port_(std::move(port)),
      engine_(std::make_shared<LocalEngine>(EngineAddress{port_->number()}, launch.dialect,
                                            launch.max_concurrency)),
      program_(process) {
  wait_until_healthy(unwanted);
  if (!launch.warmup.path.empty()) warm_up(launch.warmup, unwanted);
  watcher_ = std::jthread([this](const std::stop_token& stop) { watch(stop); });
}

EngineProcess::~EngineProcess() {
  engine_->drain(limits_.drain, [this] { return has_ended(); });
}

void EngineProcess::fail_to_start(const std::string& why) {
  const std::string& output = program_.last_output();
  throw_failure(Error(ErrorKind::actor_died,
                      fmt::format("the engine {} {}{}{}", name_, why, output.empty() ? "" : ":\n", output)));
}

EnginePart EngineProcess::check_health(const std::function<bool()>& gives_up) {
  return read_complete_response(*start_http_call(engine_->address(), {health_path_}), kHealthTimeout,
                                gives_up);
}

void EngineProcess::wait_until_healthy(const std::stop_token& unwanted) {
  for (const auto begin = Clock::now();;) {
    EnginePart health = check_health([&] { return !program_.runs() || unwanted.stop_requested(); });
    if (health.state != EnginePart::State::unreachable && port_->is_exposed()) {
      fail_to_start(
          "listens on an address that other machines can reach, which bypasses the gateway's API keys; make "
          "it listen on 127.0.0.1");
    }
    if (is_success(health)) return;
    for (auto next = Clock::now() + kStartupCheckInterval; Clock::now() < next;)
      if (!program_.runs(kStartupCheckInterval)) fail_to_start(program_.ending());
    if (unwanted.stop_requested()) fail_to_start("is no longer needed");
    auto counts_from = std::min(program_.last_output_time(), begin + (kMaxLoadExtension - 1) * limits_.load);
    if (Clock::now() > (limits_.extends_load ? counts_from : begin) + limits_.load) {
      fail_to_start(fmt::format("was not healthy at http://127.0.0.1:{}{} within {} (load_timeout); {}",
                                port_->number(), health_path_, text::format_limit(limits_.load),
                                describe_response(health)));
    }
  }
}

void EngineProcess::warm_up(const EngineRequest& request, const std::stop_token& unwanted) {
  EnginePart response = read_complete_response(*engine_->start(request), limits_.warmup,
                                               [&] { return !program_.runs() || unwanted.stop_requested(); });
  if (is_success(response)) return;
  if (!program_.runs(kWatchInterval)) fail_to_start(program_.ending());
  fail_to_start(fmt::format("failed its warm-up request to {} (`warmup: false` skips it); {}", request.path,
                            describe_response(response)));
}

void EngineProcess::watch(const std::stop_token& stop) {
  HangWatch hangs(limits_.engine_hang);
  const auto interval = std::min(kHealthInterval, limits_.engine_hang.unhealthy / 4);
  auto next_check = Clock::now() + interval;
  bool is_healthy = true;
  std::string hang;
  auto keeps_running = [&](std::chrono::milliseconds wait) {
    if (hang.empty()) hang = hangs.update(Clock::now(), engine_->activity(), is_healthy);
    return hang.empty() && !stop.stop_requested() && program_.runs(wait);
  };
  while (keeps_running(kWatchInterval)) {
    if (Clock::now() < next_check) continue;
    is_healthy = false;  // Until the response has arrived.
    is_healthy = is_success(check_health([&] { return !keeps_running(0ms); }));
    next_check = Clock::now() + interval;
  }
  if (stop.stop_requested()) return;
  engine_->set_ready(false);
  std::string why = fmt::format("the engine {} {}", name_, hang.empty() ? program_.ending() : hang);
  std::printf("%s: %s\n", title_.c_str(), why.c_str());
  telemetry::tell_end("a replica of " + title_, why, true);
  program_.stop();  // Its GPU memory must be free before the next one starts.
  has_ended_ = true;
}

Values EngineProcess::predict(const Values& inputs) {
  if (!is_plain(inputs)) throw BadRequest(std::string(kOnlyOpenAiRoutes));
  Request request = to_request(inputs);
  EnginePart response = read_complete_response(*engine_->start({request.path, request.body}), limits_.warmup,
                                               [this] { return has_ended(); });
  if (response.state != EnginePart::State::complete)
    throw_failure(Error(ErrorKind::actor_died, fmt::format("the engine {} sent no response", name_)));
  return to_values(Response{std::move(response.data), "application/json", response.status});
}

void EngineProcess::generate(const std::string& /*request*/, const OnChunk& /*on_piece*/) {
  throw BadRequest(std::string(kOnlyOpenAiRoutes));
}

}  // namespace troupe::serve
