// The actor that holds one part of every parameter, with its optimizer state.
//
// Owner: the run. It does not restart, because its state exists nowhere else. A worker that restarts may
// repeat a push, which then counts once.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "actors/train/rank/state.h"
#include "troupe/actor.h"

namespace troupe::train {

struct Push {
  std::uint32_t worker = 0, samples = 0;
  std::uint64_t step = 0;
  Tensor gradient_sums;  // Flat, in the order of pull().
};

class ServerShard {
 public:
  explicit ServerShard(Settings settings) : settings_(std::move(settings)) {}

  void initialize(std::vector<Parameter> parts) { state_.emplace(std::move(parts), settings_); }
  Tensor pull() const;  // Returns the parts as one vector.
  // The synchronous mode: apply() makes one update from the last stage() of each worker, and returns the norm
  // of its part of the gradient.
  void stage(const Push& push) { staged_[push.worker] = push; }
  double apply(double lr);
  // The other modes: each push is an update.
  void update(const Push& push, double lr);

 private:
  Settings settings_;
  std::optional<State> state_;
  std::map<std::uint32_t, Push> staged_;
  std::map<std::uint32_t, std::uint64_t> next_steps_;  // By worker.
};

}  // namespace troupe::train

template <>
inline constexpr auto troupe::actor<troupe::train::ServerShard> =
    troupe::describe<troupe::train::ServerShard>("troupe::train::ServerShard")
        .constructor<troupe::train::Settings>()
        .methods<&troupe::train::ServerShard::initialize, &troupe::train::ServerShard::pull,
                 &troupe::train::ServerShard::stage, &troupe::train::ServerShard::apply,
                 &troupe::train::ServerShard::update>();
