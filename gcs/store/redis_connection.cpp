#include "gcs/store/redis_connection.h"

#include <fmt/core.h>
#include <hiredis/async.h>
#include <hiredis/hiredis.h>

#include <algorithm>
#include <asio/ip/tcp.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <utility>

#include "gcs/store/tls_tunnel.h"

namespace troupe::gcs {

struct RedisConnection::State : std::enable_shared_from_this<State> {
  State(asio::io_context& io, End end) : io(io), fd(io), on_end(std::move(end)) {}

  asio::io_context& io;
  asio::posix::stream_descriptor fd;
  End on_end;
  redisAsyncContext* context = nullptr;  // none: hiredis has freed it
  bool want_read = false, reading = false;
  bool want_write = false, writing = false;
  bool ended_once = false;
  bool inside = false;   // hiredis' callbacks run; it must not be freed now
  bool dropped = false;  // by the owner: nobody is to be told of anything
  bool resolving = false;
  std::vector<std::pair<std::vector<std::string>, Reply>> early;  // commands until then

  std::string host_name;  // The certificate names the host as the URL does.
  std::unique_ptr<TlsTunnel> tunnel;

  void connect(const RedisAddress& address);
  void command(const std::vector<std::string>& words, Reply reply);

  void run(void (*work)(redisAsyncContext*)) {
    inside = true;
    work(context);
    inside = false;
    if (dropped && context != nullptr) redisAsyncFree(context);
  }

  void read() {
    if (reading || !want_read || context == nullptr) return;
    reading = true;
    fd.async_wait(asio::posix::stream_descriptor::wait_read,
                  [self = shared_from_this()](asio::error_code bad) {
                    self->reading = false;
                    if (bad || self->context == nullptr) return;
                    self->run(redisAsyncHandleRead);
                    self->read();
                  });
  }
  void write() {
    if (writing || !want_write || context == nullptr) return;
    writing = true;
    fd.async_wait(asio::posix::stream_descriptor::wait_write,
                  [self = shared_from_this()](asio::error_code bad) {
                    self->writing = false;
                    if (bad || self->context == nullptr) return;
                    self->run(redisAsyncHandleWrite);
                    self->write();
                  });
  }
  void ended(const std::string& why) {
    if (ended_once || dropped) return;
    ended_once = true;
    asio::post(io, [why, self = shared_from_this()] {
      if (!self->dropped) self->on_end(why);
    });
  }
};

namespace {

using StatePtr = void*;

std::string reason(const redisAsyncContext* context) {
  return context->errstr != nullptr && context->errstr[0] != 0 ? context->errstr
                                                               : "the connection was closed";
}

}  // namespace

// hiredis would wait for the name server, and the whole head with it.
RedisConnection::RedisConnection(asio::io_context& io, const RedisAddress& address, End on_end)
    : state_(std::make_shared<State>(io, std::move(on_end))) {
  state_->host_name = address.host;
  asio::error_code is_name;
  if (address.unix_path.empty()) asio::ip::make_address(address.host, is_name);
  if (!is_name) {
    state_->connect(address);
    return;
  }
  state_->resolving = true;
  auto resolver = std::make_shared<asio::ip::tcp::resolver>(io);
  resolver->async_resolve(
      address.host, std::to_string(address.port),
      [state = state_, resolver, address](asio::error_code bad, const auto& found) {
        state->resolving = false;
        if (state->dropped) return;
        if (bad) return state->ended(fmt::format("cannot resolve host {}: {}", address.host, bad.message()));
        auto first = std::find_if(found.begin(), found.end(),
                                  [](const auto& one) { return one.endpoint().address().is_v4(); });
        RedisAddress there = address;
        there.host = (first != found.end() ? first : found.begin())->endpoint().address().to_string();
        state->connect(there);
        for (auto& [words, reply] : std::exchange(state->early, {})) state->command(words, std::move(reply));
      });
}

void RedisConnection::State::connect(const RedisAddress& address) {
  context = address.unix_path.empty() ? redisAsyncConnect(address.host.c_str(), address.port)
                                      : redisAsyncConnectUnix(address.unix_path.c_str());
  if (context == nullptr) return ended("out of memory");
  if (context->err != 0) {
    std::string why = reason(context);
    redisAsyncFree(std::exchange(context, nullptr));
    return ended(why);
  }
  if (address.tls) {
    auto started = TlsTunnel::start(io, context->c.fd, *address.tls, host_name,
                                    [this](const std::string& why) { ended(why); });
    if (!started) {
      redisAsyncFree(std::exchange(context, nullptr));
      return ended(started.error().message);
    }
    tunnel = std::move(*started);
    context->c.flags |= REDIS_CONNECTED;
  }
  fd.assign(context->c.fd);
  fd.native_non_blocking(true);
  context->data = this;
  context->ev.data = this;
  context->ev.addRead = [](StatePtr p) {
    static_cast<State*>(p)->want_read = true;
    static_cast<State*>(p)->read();
  };
  context->ev.delRead = [](StatePtr p) { static_cast<State*>(p)->want_read = false; };
  context->ev.addWrite = [](StatePtr p) {
    static_cast<State*>(p)->want_write = true;
    static_cast<State*>(p)->write();
  };
  context->ev.delWrite = [](StatePtr p) { static_cast<State*>(p)->want_write = false; };
  // hiredis closes the descriptor itself after this.
  context->ev.cleanup = [](StatePtr p) {
    auto* state = static_cast<State*>(p);
    state->context = nullptr;
    if (state->fd.is_open()) state->fd.release();
  };
  redisAsyncSetConnectCallback(context, [](const redisAsyncContext* c, int status) {
    if (status != REDIS_OK) static_cast<State*>(c->data)->ended(reason(c));
  });
  redisAsyncSetDisconnectCallback(
      context, [](const redisAsyncContext* c, int) { static_cast<State*>(c->data)->ended(reason(c)); });
}

RedisConnection::~RedisConnection() {
  state_->dropped = true;
  state_->tunnel = nullptr;
  if (!state_->inside && state_->context != nullptr) redisAsyncFree(state_->context);
}

void RedisConnection::command(const std::vector<std::string>& words, Reply reply) {
  if (state_->resolving)
    state_->early.emplace_back(words, std::move(reply));
  else
    state_->command(words, std::move(reply));
}

void RedisConnection::State::command(const std::vector<std::string>& words, Reply reply) {
  if (context == nullptr) return;
  std::vector<const char*> text;
  std::vector<std::size_t> sizes;
  text.reserve(words.size());
  sizes.reserve(words.size());
  for (const std::string& word : words) {
    text.push_back(word.data());
    sizes.push_back(word.size());
  }
  struct Waiting {
    std::shared_ptr<State> state;
    Reply reply;
  };
  auto* waiting = new Waiting{shared_from_this(), std::move(reply)};
  auto arrived = [](redisAsyncContext*, void* answer, void* data) {
    std::unique_ptr<Waiting> waiting(static_cast<Waiting*>(data));
    if (answer != nullptr && !waiting->state->dropped) waiting->reply(*static_cast<redisReply*>(answer));
  };
  int status = redisAsyncCommandArgv(context, arrived, waiting, static_cast<int>(words.size()), text.data(),
                                     sizes.data());
  if (status != REDIS_OK) delete waiting;
}

}  // namespace troupe::gcs
