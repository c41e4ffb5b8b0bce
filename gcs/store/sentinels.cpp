#include "gcs/store/sentinels.h"

#include <fmt/core.h>
#include <hiredis/hiredis.h>

#include <algorithm>
#include <cstdlib>
#include <map>

namespace troupe::gcs {
namespace {

std::string words_in(const redisReply& reply) { return reply.str ? std::string(reply.str, reply.len) : ""; }

// Returns how many replicas must confirm a write to include one that would be promoted first. Sentinels
// choose by lowest nonzero priority, and then by most data. `replicas` is the reply to SENTINEL REPLICAS.
std::size_t confirmations_needed(const redisReply& replicas) {
  std::map<long, std::size_t> by_priority;
  std::size_t all = 0;
  for (std::size_t i = 0; i < replicas.elements; ++i) {
    const redisReply& replica = *replicas.element[i];
    std::map<std::string, std::string> fields;
    for (std::size_t at = 0; at + 1 < replica.elements; at += 2)
      fields[words_in(*replica.element[at])] = words_in(*replica.element[at + 1]);
    if (fields["flags"].find("s_down") != std::string::npos) continue;
    ++all;
    if (long priority = std::atol(fields["slave-priority"].c_str()); priority > 0) ++by_priority[priority];
  }
  return by_priority.empty() ? 0 : all - by_priority.begin()->second + 1;
}

}  // namespace

void Sentinels::find_master(Found found) {
  drop();
  found_ = std::move(found);
  awaited_ = address_.sentinels.size();
  asked_.resize(awaited_);
  for (std::size_t i = 0; i < asked_.size(); ++i) ask(i);
  decide_in(timeout_);
}

void Sentinels::drop() {
  found_ = nullptr;
  asked_.clear();
  believed_.reset();
  timer_.cancel();
}

void Sentinels::ask(std::size_t index) {
  RedisAddress at;
  at.host = address_.sentinels[index].host;
  at.port = address_.sentinels[index].port;
  at.user = address_.sentinel_user;
  at.password = address_.sentinel_password;
  at.tls = address_.tls;
  auto& connection = asked_[index].connection;
  connection = std::make_unique<RedisConnection>(
      io_, at, [this, index](const std::string& why) { on_reply(index, {}, ": " + why); });
  // A sentinel without a password rejects AUTH, but still answers the query.
  auto refusal = std::make_shared<std::string>();
  if (!at.password.empty()) {
    connection->command(at.greeting(), [refusal](const redisReply& reply) {
      if (reply.type == REDIS_REPLY_ERROR) *refusal = words_in(reply);
    });
  }
  connection->command({"SENTINEL", "get-master-addr-by-name", address_.master},
                      [this, index, refusal](const redisReply& reply) {
                        if (reply.type == REDIS_REPLY_ERROR)
                          return on_reply(index, {}, ": " + (refusal->empty() ? words_in(reply) : *refusal));
                        if (reply.elements < 2)
                          return on_reply(index, {}, " does not know a master " + address_.master);
                        on_reply(index, Master(words_in(*reply.element[0]), words_in(*reply.element[1])), "");
                      });
}

void Sentinels::on_reply(std::size_t index, std::optional<Master> master, const std::string& problem) {
  if (!found_) return;
  Asked& one = asked_[index];
  if (one.master || !one.problem.empty()) return;  // Its connection closes after its reply.
  one.master = std::move(master);
  one.problem = problem;
  if (--awaited_ == 0 || votes(one) * 2 > asked_.size()) return decide();
  if (one.master) decide_in(timeout_ / 5);  // Live sentinels reply at about the same time.
}

std::size_t Sentinels::votes(const Asked& one) const {
  return std::count_if(asked_.begin(), asked_.end(),
                       [&](const Asked& other) { return one.master && other.master == one.master; });
}

void Sentinels::decide_in(std::chrono::milliseconds time) {
  timer_.expires_after(time);
  timer_.async_wait([this, alive = std::weak_ptr(alive_)](asio::error_code bad) {
    if (!bad && !alive.expired() && found_ && timer_.expiry() <= asio::steady_timer::clock_type::now())
      decide();
  });
}

void Sentinels::decide() {
  Asked* best = &asked_[round_++ % asked_.size()];
  std::string why = "no sentinel reported a master";
  for (std::size_t i = 0; i < asked_.size(); ++i) {
    if (votes(asked_[i]) > votes(*best)) best = &asked_[i];
    why += "; sentinel " + address_.sentinels[i].host + ":" + std::to_string(address_.sentinels[i].port);
    why += asked_[i].problem.empty() ? " is not responding" : asked_[i].problem;
  }
  Asked chosen = std::move(*best);
  Found found = std::exchange(found_, nullptr);
  drop();
  if (!chosen.master) return found(Error(ErrorKind::unavailable, why));
  believed_ = std::move(chosen.connection);
  found(*chosen.master);
}

void Sentinels::check_priorities(std::function<void(const std::string&)> warn) {
  if (!believed_ || !warn || address_.replicas == 0) return drop();
  believed_->command(
      {"SENTINEL", "replicas", address_.master}, [this, warn = std::move(warn)](const redisReply& reply) {
        std::size_t needed = confirmations_needed(reply);
        drop();
        if (std::exchange(warned_replicas_, needed) == needed ||
            needed <= static_cast<std::size_t>(address_.replicas))
          return;
        warn(fmt::format(
            "its replicas differ in replica-priority, so a failover may promote a replica that lacks "
            "confirmed writes: give all replicas the same priority, or start the head with ?replicas={}",
            needed));
      });
}

}  // namespace troupe::gcs
