// Passes the autoscaler's orders to the control store and the providers.
#include <fmt/core.h>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/fleet.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

constexpr Time kNotice = 10'000;  // The grace period of sleeping actors that are moved.

}  // namespace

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
  // A failed write is retried with the next batch (Turns).
  for (auto& [number, done] : written) head_.background(done.catch_([](kj::Exception&&) {}));
  for (const Orders::Close& close : orders.close) {
    held_.erase(close.node);
    rescues_.erase(close.node);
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
    log(Level::warning,
        fmt::format("cannot terminate {}: {}", name, error_of(failure).message));  // It is retried.
  }));
}

}  // namespace troupe::gcs
