#include "troupe/options.h"

#include <fmt/core.h>

#include "runtime/worker/actor_variables.h"
#include "troupe/errors.h"

namespace troupe {

void detail::set_resource(Resources& of, const std::string& name, double amount) {
  if (auto set = of.set(name, amount); !set) throw_failure(set.error());
  if (name == "gpu" && amount > 1 && of.units("gpu") % Resources::kOne != 0) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("gpus must be a fraction below 1 or a whole number, got {}", amount)));
  }
}

ActorOptions& ActorOptions::resource(const std::string& name, double amount) {
  detail::set_resource(resources_, name, amount);
  return *this;
}

void detail::set_variable(std::vector<std::string>& variables, const std::string& name,
                          const std::string& value) {
  if (auto set = set_actor_variable(variables, name, value); !set) throw_failure(set.error());
}

ActorOptions& ActorOptions::env(const std::string& name, const std::string& value) {
  detail::set_variable(variables_, name, value);
  return *this;
}

// Not in the header, where every program would compile them.
ActorOptions::ActorOptions() = default;
ActorOptions::ActorOptions(const ActorOptions&) = default;
ActorOptions::ActorOptions(ActorOptions&&) noexcept = default;
ActorOptions& ActorOptions::operator=(const ActorOptions&) = default;
ActorOptions& ActorOptions::operator=(ActorOptions&&) noexcept = default;
ActorOptions::~ActorOptions() = default;

ActorOptions& ActorOptions::max_restarts(int value) { return max_restarts_ = value, *this; }

ActorOptions& ActorOptions::on_failure(FailureHandler handler) {
  return on_failure_ = std::move(handler), *this;
}

int ActorOptions::max_restarts() const { return max_restarts_.value_or(durability_ ? -1 : 0); }

DurableActorOptions ActorOptions::durable(Durable value) const {
  DurableActorOptions out(*this);
  out.durability_ = value.plan();
  out.partitioning_ = value.partitioning();
  return out;
}

Durable& Durable::by_key(int partitions) {
  if (partitions < 1 || partitions > kMaxKeyPartitions) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("by_key() takes from 1 to {} partitions, got {}", kMaxKeyPartitions, partitions)));
  }
  partitioning_.count = static_cast<std::uint16_t>(partitions);
  return *this;
}

Durable& Durable::unload_after(std::chrono::milliseconds idle_time) {
  constexpr std::chrono::milliseconds kNever = std::chrono::years(100);  // Longer times would overflow.
  if (idle_time.count() <= 0) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("unload_after() takes a time > 0, got {}ms", idle_time.count())));
  }
  partitioning_.unload_ms = static_cast<std::uint64_t>(std::min(idle_time, kNever).count());
  return *this;
}

DurableActorOptions& DurableActorOptions::on_failure(FailureHandler handler) {
  return ActorOptions::on_failure(std::move(handler)), *this;
}

}  // namespace troupe
