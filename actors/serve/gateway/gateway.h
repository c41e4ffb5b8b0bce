// The actor that serves HTTP on a node. It loads the deployments that the controller requests, and switches
// to them when they are ready.
//
// Owner: the cluster (detached). It keeps serving if the controller or the driver exits. Threads: those of
// the HTTP server, the loaders and the models.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "actors/serve/deployment/messages.h"
#include "actors/serve/gateway/listeners.h"
#include "actors/serve/gateway/status_publisher.h"
#include "actors/serve/scheduler/table.h"
#include "core/base/backoff.h"
#include "troupe/actor.h"
#include "troupe/stream.h"

namespace troupe::serve {

// One frame of the response to a handle (engine/frame.h).
struct HandleReply {
  FrameKind kind = FrameKind::end;
  std::string head;
  std::vector<std::byte> body;
};

class Gateway {
 public:
  // Only an actor handles preemption and publishes its status.
  explicit Gateway(const GatewayOptions& options, bool is_actor = true);
  ~Gateway();
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  // Starts switching to these deployments, and returns the progress.
  GatewayView apply(const Wanted& wanted);
  GatewayView view() const;
  // Returns the files that the applications have written which this update would replace.
  std::set<std::string> files_left_by(const Deployment& update) const;
  // Serves a handle of a Python program (scheduler/peers.h). Dropping the stream cancels the call.
  Generator<HandleReply> call(std::string head, std::vector<std::byte> body);

 private:
  struct Loading {
    Deployment deployment;
    std::uint64_t generation;
    std::stop_source unwanted;  // It is stopped when a later change supersedes this one.
    Backoff<std::chrono::seconds> backoff{std::chrono::seconds(1), std::chrono::seconds(30)};
    std::chrono::steady_clock::time_point not_before{};
  };
  struct Watch {
    std::shared_ptr<Host> host;
    ErrorWatch errors;
  };
  struct Eviction;

  void leave_node(std::chrono::milliseconds left);
  void abort_dispatched();
  void add_loader();
  void load_all();
  // Runs a step that may take long on a loader. Both require the lock.
  void occupy_loader(const std::function<void()>& step);
  std::string roll_out(const Loading& next);  // Returns why it has failed, or an empty string.
  bool is_latest(const Loading& loading) const;
  void watch_errors(const Deployment& deployment, const Served& previous, const Served& next);
  std::string find_regression(const std::string& name) const;
  void publish(std::shared_ptr<Table> table);
  void schedule_load(const Deployment& deployment);
  void keep_files(const Loading& done, const Served* served);
  void change(const Loading& next, std::unique_lock<std::mutex>& lock);
  void show(const std::string& name, const Served* served);  // Null removes the deployment.
  std::shared_ptr<const Table> table() const;
  std::vector<std::shared_ptr<Host>> take_unused_hosts();  // Destroying a model can take a while.

  const std::shared_ptr<CurrentTable> current_table_ = std::make_shared<CurrentTable>();
  const Router router_{[this] { return table(); }};
  std::optional<StatusPublisher> status_publisher_;
  std::set<std::shared_ptr<Host>> retired_;  // Guarded by the lock.
  GatewayOptions options_;
  mutable std::mutex mutex_;
  std::condition_variable has_update_;
  std::uint64_t generation_ = 0;
  std::map<std::string, Deployment> wanted_;
  std::map<std::string, DeploymentState> states_;
  std::deque<Loading> loading_;
  std::map<std::string, std::stop_source> latest_;  // Cancels the current load of each deployment.
  std::shared_ptr<const Table> table_ = std::make_shared<Table>();
  std::vector<std::shared_ptr<const Table>> old_;  // Requests may still use these tables.
  bool ends_ = false;
  std::set<std::string> busy_;  // The deployments that are being changed.
  // These are by deployment too.
  std::map<std::string, std::shared_ptr<SpareReservations>> spare_;
  mutable std::multimap<std::string, Watch> watches_;
  std::shared_ptr<Eviction> eviction_;
  std::vector<std::thread> loaders_;  // One is always idle, so that no change waits for another.
  std::size_t idle_loaders_ = 0;
  Listeners listeners_;  // It is last, because its threads use the other members.
};

}  // namespace troupe::serve

template <>
inline constexpr bool troupe::detail::is_cluster_service<troupe::serve::Gateway> = true;
template <>
inline constexpr auto troupe::actor<troupe::serve::Gateway> =
    troupe::describe<troupe::serve::Gateway>("troupe::serve::Gateway")
        .constructor<troupe::serve::GatewayOptions>()
        .concurrent(1 << 20)  // The queues of the deployments limit the calls of handles.
        .methods<&troupe::serve::Gateway::apply, &troupe::serve::Gateway::view, &troupe::serve::Gateway::call,
                 &troupe::serve::Gateway::files_left_by>();
