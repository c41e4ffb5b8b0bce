// The running head behind its servers: applies events to the pure core and carries out what that decides.
//
// Its parts: Turns keeps the order between the store and the world, Connections knows the agents and clients,
// Asks those who await an answer, Groups the groups of actors, HeadEnd how all of it ends.
//
// Owner: HeadServer (shared, so that servers that outlive it see that it is gone). Thread: the control
// thread.
#pragma once

#include <kj/async.h>
#include <kj/function.h>
#include <kj/timer.h>

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gcs/control_store/control_store.h"
#include "gcs/head/access_control.h"
#include "gcs/head/connections.h"
#include "gcs/head/damage.h"
#include "gcs/head/deadlock_watch.h"
#include "gcs/head/fleet.h"
#include "gcs/head/groups.h"
#include "gcs/head/head_server.h"
#include "gcs/head/head_shutdown.h"
#include "gcs/head/journal_mover.h"
#include "gcs/head/journal_writes.h"
#include "gcs/head/message_reports.h"
#include "gcs/head/pending_requests.h"
#include "gcs/head/program_files.h"
#include "gcs/head/turns.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class NodeFiles;
class Observer;
class ServiceRestore;

class HeadState : public std::enable_shared_from_this<HeadState>, public kj::TaskSet::ErrorHandler {
 public:
  HeadState(kj::Timer& timer, Store& store, HeadServer::Options options);

  kj::Promise<void> start();
  void close();  // nothing is sent or written any more
  bool closed() const { return closed_; }

  // Applies now; actions that need no durability are carried out at the end of this turn of the loop.
  void apply(Event event);
  void apply_later(Event event);  // safe anywhere, also in destructors

  // An event with an answer. `make` gets the number to put into the event. The answer to a change comes when
  // it is durable. `at_once` runs with the answer, before anything that follows from it is sent. Rejected
  // with the Error.
  template <class Make>
  kj::Promise<kj::Own<Answer>> ask(Make&& make, kj::Function<void(const Answer&)> at_once) {
    PendingRequests::Begun begun = asks_.begin(kj::mv(at_once));
    apply(make(begun.request));
    return kj::mv(begun.answer);
  }
  template <class Make>
  kj::Promise<kj::Own<Answer>> ask(Make&& make) {
    return ask(std::forward<Make>(make), [](const Answer&) {});
  }
  void refuse_if_overloaded() const;  // throws
  // Throws if this is a temporary cluster that could not get the durable state of TROUPE_HOME.
  void require_durable_state() const;

  // Peers, as in Connections.
  void add_node(NodeId id, wire::Agent::Client agent) { peers_.add_node(id, kj::mv(agent)); }
  void node_gone(NodeId id, const NodeOutbox* peer, const std::string& why) {
    peers_.node_gone(id, peer, why);
  }
  void seen(NodeId id) { peers_.seen(id); }
  NodeOutbox* node(NodeId id) { return peers_.node(id); }
  std::uint64_t add_client(ProcessId process, wire::JobClient::Client client) {
    return peers_.add_client(process, kj::mv(client));
  }
  void client_gone(ProcessId process, std::uint64_t generation) { peers_.client_gone(process, generation); }
  ClientOutbox* client(ProcessId process) { return peers_.client(process); }
  void flush_client(ProcessId process) { peers_.flush_client(process); }

  void background(kj::Promise<void> task) { tasks_.add(kj::mv(task)); }
  const ControlStore& core() const { return core_; }
  const Store& store() const { return store_; }
  Store& writable_store() { return store_; }  // for journals, which the core knows nothing of
  const HeadServer::Options& options() const { return options_; }
  kj::Timer& timer() { return timer_; }
  Groups& groups() { return groups_; }
  ProgramFiles& program_files(JobId job);  // Those of the job's owner.
  std::map<ActorId, std::shared_ptr<ServiceRestore>>& restores() { return restores_; }
  JournalMover& journal_mover() { return journal_mover_; }
  JournalBlobs& journal_blobs() { return journal_blobs_; }
  JournalWrites& journal_writes() { return journal_writes_; }
  NodeFiles* node_files() { return node_files_.get(); }  // It is null without Options::log_archive.
  // It is random, and stays with the store. It tells clusters apart in what outlives them.
  const std::string& cluster_id() const { return cluster_id_; }
  MessageReports& message_reports() { return message_reports_; }
  const MessageReports& message_reports() const { return message_reports_; }
  AccessControl& access() { return access_; }
  const AccessControl& access() const { return access_; }
  DeadlockWatch& deadlocks() { return deadlocks_; }
  const DeadlockWatch& deadlocks() const { return deadlocks_; }
  HeadShutdown& end() { return end_; }
  Fleet* fleet() { return fleet_.get(); }           // null: nodes come and go by hand
  Observer* observer() { return observer_.get(); }  // null: none was asked for
  Time now() const { return options_.now(); }
  bool sure() const { return turns_.sure(); }
  Time started() const { return started_; }
  std::uint64_t number() const { return options_.number; }  // > 0
  const Damage& damage() const { return damage_; }
  void set_address(std::string address) { options_.address = std::move(address); }

  // For its parts.
  void schedule();  // a turn's end
  void carry_out(Action action);
  void tell_groups();  // while this head is sure to be the head
  void refuse(Reply reply, const Error& error) { asks_.refuse(std::move(reply), error); }
  const Turns& turns() const { return turns_; }
  Connections& peers() { return peers_; }

  void taskFailed(kj::Exception&& failure) override;

 private:
  void restore(Result<Tables> loaded, kj::PromiseFulfiller<void>& done);
  void take(Actions& actions);
  void end_turn();
  void arm_tick();
  kj::Promise<void> tick_observer();

  kj::Timer& timer_;
  Store& store_;
  HeadServer::Options options_;
  ControlStore core_;
  std::string cluster_id_;
  Time started_ = 0;
  bool closed_ = false;
  bool scheduled_ = false;
  std::deque<Event> later_;
  std::vector<IncarnationOver> unsure_;  // of which groups hear when this head is sure to be the head
  Time tick_at_ = 0;
  Damage damage_;

  PendingRequests asks_;
  Turns turns_;
  Connections peers_;
  Groups groups_;
  HeadShutdown end_;
  AccessControl access_{*this};
  DeadlockWatch deadlocks_{*this, options_.deadlock_timeout.value_or(0)};
  std::map<std::string, ProgramFiles> program_files_;  // By owner.
  std::map<ActorId, std::shared_ptr<ServiceRestore>> restores_;
  JournalMover journal_mover_{*this};
  JournalBlobs journal_blobs_{*this};
  JournalWrites journal_writes_{*this};
  std::shared_ptr<NodeFiles> node_files_;
  MessageReports message_reports_{core_};
  std::unique_ptr<Fleet> fleet_;
  std::shared_ptr<Observer> observer_;
  kj::TaskSet tasks_;  // uses all of the above
};

}  // namespace troupe::gcs
