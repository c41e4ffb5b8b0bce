#include "runtime/agent/tasks/forwarded_port.h"

#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <memory>

#include "core/cluster/job_spec.h"
#include "core/control/address.h"
#include "core/control/kj_error.h"
#include "runtime/agent/tasks/cancellation.h"

namespace troupe::node_tasks {
namespace {

class ForwardServant final : public wire::AttachedProcess::Server {
 public:
  ForwardServant(kj::Own<RelaySocket> socket, std::function<bool()> is_job_running)
      : socket_(kj::mv(socket)), is_job_running_(std::move(is_job_running)) {}

  kj::Promise<void> write(WriteContext context) override {
    allow_cancellation(context);
    auto bytes = context.getParams().getBytes().asChars();
    return alone(is_writing_, [&] { return socket_->write({bytes.begin(), bytes.size()}); });
  }

  kj::Promise<void> closeInput(CloseInputContext) override {
    socket_->shut_down_writing();
    return kj::READY_NOW;
  }

  kj::Promise<void> read(ReadContext context) override {
    allow_cancellation(context);
    return alone(is_reading_, [&] {
      return socket_->read().then([context](const std::string& bytes) mutable {
        context.getResults().setBytes(data_of(bytes));
        if (bytes.empty()) context.getResults().setStatus(0);
      });
    });
  }

  kj::Promise<void> keepAlive(KeepAliveContext) override { return kj::READY_NOW; }

 private:
  // Two waits for the same descriptor would wake each other without end.
  template <class Begin>
  kj::Promise<void> alone(bool& is_busy, const Begin& begin) {
    if (!is_job_running_()) return kj_exception(Error(ErrorKind::not_found, "the job has ended"));
    if (is_busy) return kj_exception(Error(ErrorKind::invalid_argument, "another such call is in flight"));
    is_busy = true;
    return begin().attach(kj::defer([&is_busy] { is_busy = false; }));
  }

  kj::Own<RelaySocket> socket_;
  std::function<bool()> is_job_running_;
  bool is_reading_ = false;
  bool is_writing_ = false;
};

kj::Promise<wire::AttachedProcess::Client> connect_to_port(asio::io_context& io, ForwardedPort target,
                                                           std::size_t attempt) {
  std::array<std::string, 3> hosts = {"127.0.0.1", "::1", target.node_host};
  if (attempt == hosts.size())
    return kj_exception(Error(ErrorKind::not_found,
                              fmt::format("nothing listens on port {} of the job's node", target.port)));
  Address address{hosts.at(attempt), target.port, ""};
  auto started = [&] {
    FileAccessAs as_owner(target.account);
    return start_connect(address);
  }();
  if (!started) return connect_to_port(io, std::move(target), attempt + 1);
  unsigned no_timeout = 0;  // A server may stop reading for any time.
  ::setsockopt(started->get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &no_timeout, sizeof no_timeout);
  auto socket = kj::heap<RelaySocket>(io, std::move(*started));
  auto connected = socket->when_connected();
  return connected.then([&io, target = std::move(target), attempt, address,
                         socket = kj::mv(socket)]() mutable -> kj::Promise<wire::AttachedProcess::Client> {
    if (!connect_result(socket->descriptor(), address))
      return connect_to_port(io, std::move(target), attempt + 1);
    return wire::AttachedProcess::Client(
        kj::heap<ForwardServant>(kj::mv(socket), std::move(target.is_job_running)));
  });
}

}  // namespace

wire::AttachedProcess::Client forward_port(asio::io_context& io, ForwardedPort target) {
  return connect_to_port(io, std::move(target), 0);
}

}  // namespace troupe::node_tasks
