#include "gcs/store/redis_dialer.h"

#include <fmt/core.h>
#include <hiredis/hiredis.h>

#include <charconv>

#include "gcs/store/redis_condition.h"

namespace troupe::gcs {
namespace {

std::string text_of(const redisReply& reply) { return reply.str ? std::string(reply.str, reply.len) : ""; }

bool is_array(const redisReply& reply, std::size_t least) {
  return reply.type == REDIS_REPLY_ARRAY && reply.elements >= least;
}

}  // namespace

RedisDialer::RedisDialer(asio::io_context& io, RedisAddress address, std::chrono::milliseconds patience)
    : io_(io),
      address_(std::move(address)),
      patience_(patience),
      sentinels_(io, address_, patience),
      timer_(io) {}

void RedisDialer::dial(Events events) {
  drop();
  events_ = std::make_shared<Events>(std::move(events));
  if (!address_.sentinels.empty()) {
    sentinels_.find_master([this](const Result<Sentinels::Master>& master) {
      has_found_master_ = static_cast<bool>(master);
      if (!master) return fail(master.error().message);
      try_master(master->first, master->second);
    });
    return;
  }
  auto connection = std::make_unique<RedisConnection>(
      io_, address_, [events = events_](const std::string& why) { events->ended(why); });
  greet(*connection);
  events_->connected(std::move(connection));
}

void RedisDialer::drop() {
  sentinels_.drop();
  trying_.reset();
  timer_.cancel();
}

void RedisDialer::greet(RedisConnection& connection) {
  auto accepted = [events = events_](const char* step) {
    return [events, step](const redisReply& reply) {
      if (reply.type != REDIS_REPLY_ERROR) return;
      if (is_transient_error(text_of(reply))) return events->ended(text_of(reply));
      events->refused(std::string(step) + " was refused: " + text_of(reply));
    };
  };
  if (auto words = address_.greeting(); !words.empty()) connection.command(words, accepted("the password"));
  if (address_.db != 0) connection.command({"SELECT", std::to_string(address_.db)}, accepted("the database"));
}

void RedisDialer::fail(const std::string& why) {
  drop();
  auto events = events_;
  events->ended(why);
}

void RedisDialer::try_master(const std::string& host, const std::string& port) {
  RedisAddress at = address_;
  at.host = host;
  std::from_chars(port.data(), port.data() + port.size(), at.port);
  std::string name = "the master " + host + ":" + port;
  auto connected = std::make_shared<bool>(false);
  trying_ = std::make_unique<RedisConnection>(
      io_, at, [this, name, connected, events = events_](const std::string& why) {
        if (*connected)
          events->ended(name + ": " + why);
        else
          fail(name + ": " + why);
      });
  arm([this, name] { fail(fmt::format("{} is not responding", name)); });
  greet(*trying_);
  trying_->command({"ROLE"}, [this, name, connected](const redisReply& reply) {
    std::string role = is_array(reply, 1) ? text_of(*reply.element[0]) : text_of(reply);
    if (role != "master") return fail(fmt::format("{} is not a master; its role is {}", name, role));
    timer_.cancel();
    *connected = true;
    auto events = events_;
    sentinels_.check_priorities(events->warned);
    events->connected(std::move(trying_));
  });
}

void RedisDialer::arm(std::function<void()> late) {
  timer_.expires_after(patience_);
  timer_.async_wait([this, alive = std::weak_ptr(alive_), late = std::move(late)](asio::error_code bad) {
    if (!bad && !alive.expired() && trying_ && timer_.expiry() <= asio::steady_timer::clock_type::now())
      late();
  });
}

}  // namespace troupe::gcs
