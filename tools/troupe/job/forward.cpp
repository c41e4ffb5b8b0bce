// troupe job forward
#include <fmt/core.h>
#include <sys/socket.h>

#include <cerrno>
#include <memory>

#include "actors/jobs/session.h"
#include "actors/support/checked.h"
#include "core/control/readiness.h"
#include "tools/client/node_location.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

constexpr std::chrono::seconds kJobEndWait{10};
constexpr auto kAcceptRetryDelay = 100 * kj::MILLISECONDS;

struct ForwardOptions {
  std::optional<std::string> head;
  std::string job;
  std::uint16_t port = 0;
  std::uint16_t local_port = 0;
  std::uint32_t rank = 0;
};

// Checks the permission and the job, and returns the connection. Its calls fail if nothing listens.
auto request_connection(HeadClient& client, std::uint64_t job, const ForwardOptions& options) {
  auto request = jobs::jobs_admin(client).execInJobRequest();
  request.setJob(job);
  request.setRank(options.rank);
  request.getRequest().setPort(options.port);
  request.getRequest().initCommand(1).set(0, data_of("false"));  // The node ignores the command.
  return request;
}

// Its promises refer to it, so it must outlive them.
class ForwardedConnection {
 public:
  ForwardedConnection(asio::io_context& io, UniqueFd socket, wire::AttachedProcess::Client remote)
      : local_(io, std::move(socket)), remote_(kj::mv(remote)) {}
  ~ForwardedConnection() {
    if (!is_complete_) local_.reset_on_close();
  }
  ForwardedConnection(const ForwardedConnection&) = delete;
  ForwardedConnection& operator=(const ForwardedConnection&) = delete;

  kj::Promise<void> run() {
    return remote_.keepAliveRequest().send().ignoreResult().then([this] {
      // A server may respond and close its socket before it has read the whole request.
      kj::Promise<void> sent = send().eagerlyEvaluate([](kj::Exception&&) {});
      return receive().then([sent = kj::mv(sent)]() mutable { return kj::mv(sent); },
                            [](kj::Exception&&) -> kj::Promise<void> { return kj::READY_NOW; });
    });
  }

 private:
  kj::Promise<void> send() {
    auto bytes = local_.read().catch_([](kj::Exception&&) { return std::string(); });
    return bytes.then([this](const std::string& part) -> kj::Promise<void> {
      if (part.empty()) return remote_.closeInputRequest().send().ignoreResult();
      auto request = remote_.writeRequest();
      request.setBytes(data_of(part));
      return request.send().ignoreResult().then([this] { return send(); });
    });
  }

  kj::Promise<void> receive() {
    return remote_.readRequest().send().then(
        [this](capnp::Response<wire::AttachedProcess::ReadResults>&& response) -> kj::Promise<void> {
          if (response.getStatus() >= 0) {
            is_complete_ = true;
            local_.shut_down_writing();
            return kj::READY_NOW;
          }
          received_ = bytes_of(response.getBytes());
          return local_.write(received_).then([this] { return receive(); });
        });
  }

  RelaySocket local_;
  wire::AttachedProcess::Client remote_;
  std::string received_;
  bool is_complete_ = false;
};

// Forwards the accepted connections through one connection to the head, and closes them when it is destroyed.
class PortForwarder final : private kj::TaskSet::ErrorHandler {
 public:
  PortForwarder(HeadClient& client, int listener, std::uint64_t job, const ForwardOptions& options)
      : client_(client), listener_(client.loop().io(), ::dup(listener)), job_(job), options_(options) {
    tasks_.add(accept());
  }

 private:
  kj::Promise<void> accept() {
    for (;;) {
      UniqueFd socket(::accept4(listener_.native_handle(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (!socket) break;
      auto remote = request_connection(client_, job_, options_).send().then([](auto&& response) {
        return response.getProcess();
      });
      auto connection = kj::heap<ForwardedConnection>(client_.loop().io(), std::move(socket), kj::mv(remote));
      kj::Promise<void> done = connection->run();
      tasks_.add(done.attach(kj::mv(connection)));
    }
    kj::Promise<void> ready = errno == EAGAIN ? when_ready(listener_, asio::posix::descriptor_base::wait_read)
                                              : client_.loop().timer().afterDelay(kAcceptRetryDelay);
    return ready.then([this] { return accept(); });
  }

  void taskFailed(kj::Exception&& failure) override {
    std::string reason = error_of(failure).message;
    if (reason != std::exchange(last_failure_, reason))
      fmt::print(stderr, "cannot forward a connection: {}\n", one_line(reason, std::string::npos));
  }

  HeadClient& client_;
  asio::posix::stream_descriptor listener_;
  std::uint64_t job_;
  const ForwardOptions& options_;
  std::string last_failure_;
  kj::TaskSet tasks_{*this};  // It is last, because its tasks use the other members.
};

// Returns the name of the node. Throws if the caller may not connect to the job.
std::string check_forwarding(HeadClient& client, std::uint64_t id, const ForwardOptions& options) {
  auto request = request_connection(client, id, options);
  wire::AttachedProcess::Client remote = client.wait(request.send()).getProcess();
  std::string node = jobs::get_batch_job(client, id).history.back().nodes.at(options.rank);
  try {
    client.wait(remote.keepAliveRequest().send());
  } catch (const HeadFailed& failure) {
    if (failure.kind() != ErrorKind::not_found) throw;
    fmt::print(stderr, "warning: {} yet\n", failure.what());
  }
  std::optional<NodeLocation> location = locate_node(client, node);
  if (options.local_port == options.port && location && location->shares_loopback)
    throw Failed(fmt::format("--local-port must differ from {}, because node {} is on this machine",
                             options.port, node));
  return node;
}

int run_forward(const ForwardOptions& options) {
  jobs::JobName name = jobs::parse_job_names({options.job}).front();
  jobs::JobSession session(options.head);
  std::uint64_t id = jobs::resolve_job(session.client(), name);
  std::string node = check_forwarding(session.client(), id, options);
  Address local;
  UniqueFd listener = checked(listen_on({"127.0.0.1", options.local_port, ""}, local));
  fmt::print("forwarding http://{} to port {} of job {} on node {}\n", local.text(), options.port, id,
             one_line(node));
  std::fflush(stdout);
  // An outage ends the open connections. New ones wait in the listener's backlog.
  for (std::unique_ptr<PortForwarder> forwarder;;) {
    bool has_finished = session.retry([&](HeadClient& client) {
      KJ_ON_SCOPE_FAILURE(forwarder.reset());
      if (!forwarder) forwarder = std::make_unique<PortForwarder>(client, listener.get(), id, options);
      return jobs::await_jobs(client, {id}, kJobEndWait);
    });
    if (has_finished) break;
  }
  fmt::print(stderr, "job {} has ended\n", id);
  return kOk;
}

}  // namespace

Run add_job_forward(App& app) {
  auto options = std::make_shared<ForwardOptions>();
  app.add_option("JOB", options->job, "job number, or ARRAY_INDEX for one job of an array")->required();
  add_integer(app, options->port, {"PORT", "", "port of the server on the job's node"}, 1, 65535)->required();
  add_head_option(app, options->head);
  add_integer(app, options->local_port,
              {"--local-port", "PORT", "port to listen on at 127.0.0.1; 0 selects a free port"}, 0, 65535);
  add_integer(app, options->rank, {"--rank", "N", "rank of the node to connect to"}, 0, INT32_MAX);
  set_help(app, {.notes = {"It runs until the job ends. Other users of this machine can connect to the local "
                           "port too."},
                 .examples = {"troupe job forward 7 8888", "troupe job forward 7 6006 --local-port 6006"}});
  return [options] { return run_forward(*options); };
}

}  // namespace troupe::tools
