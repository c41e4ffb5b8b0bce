#include "actors/serve/engine/engine.h"

#include <future>
#include <thread>

namespace troupe::serve {
namespace {

constexpr auto kEnginePollInterval = std::chrono::milliseconds(20);

}  // namespace

std::unique_ptr<EngineCall> Engine::start(const EngineRequest& request) {
  std::unique_ptr<EngineCall> call = open(request);
  call->in_progress_ = calls_;
  return call;
}

void Engine::drain(std::chrono::milliseconds limit, const std::function<bool()>& has_ended) {
  auto end = std::chrono::steady_clock::now() + limit;
  set_ready(false);
  while ((calls_.use_count() > 1 || lingering_ > 0) && std::chrono::steady_clock::now() < end && !has_ended())
    std::this_thread::sleep_for(kEnginePollInterval);
}

std::optional<EnginePart> read_part(EngineCall& call, std::chrono::steady_clock::time_point end,
                                    const std::function<bool()>& gives_up) {
  auto promise = std::make_shared<std::promise<EnginePart>>();
  std::future<EnginePart> next = promise->get_future();
  call.read([promise](EnginePart part) { promise->set_value(std::move(part)); });
  do {
    if (std::chrono::steady_clock::now() > end || gives_up()) return std::nullopt;
  } while (next.wait_for(kEnginePollInterval) != std::future_status::ready);
  return next.get();
}

EnginePart read_complete_response(EngineCall& call, std::chrono::milliseconds limit,
                                  const std::function<bool()>& gives_up) {
  auto end = std::chrono::steady_clock::now() + limit;
  EnginePart response;
  while (response.state == EnginePart::State::more) {
    std::optional<EnginePart> part = read_part(call, end, gives_up);
    if (!part) break;
    part->data = std::move(response.data) + part->data;
    response = std::move(*part);
  }
  return response;
}

}  // namespace troupe::serve
