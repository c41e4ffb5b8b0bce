// The control thread's half of a process: the session with the head, spawns, questions about actors, links
// being set up. Everything here runs on the control thread; Process posts to it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>
#include <vector>

#include "core/cluster/pending_messages.h"
#include "core/control/executor.h"
#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/process/gang_client.h"
#include "runtime/process/group_client.h"
#include "runtime/process/head_session.h"
#include "runtime/process/link_setup.h"
#include "runtime/process/output.h"
#include "runtime/process/process.h"
#include "runtime/process/spawn_queue.h"
#include "runtime/process/unwanted_actors.h"
#include "runtime/process/waiting_notices.h"

namespace troupe {

class WorkerServant;

class ControlPlane {
 public:
  // How long a lane waits, at least, for the head's word on calls whose link broke: longer than a silent node
  // or a dead head takes to be noticed. A head that is more patient with its nodes says so.
  static constexpr auto kVerdict = 4 * kj::SECONDS, kNewsOfLoss = 1 * kj::SECONDS;
  static constexpr std::size_t kMostLost = 4096;

  struct Hooks {
    // Incarnations that must not be listened to any more: all of a node, or this one and all before it.
    std::function<void(NodeId)> node_lost;
    std::function<void(ActorId, std::uint32_t, std::shared_ptr<const Error> cause, bool final)>
        incarnation_over;
    std::function<void(const ActorNews&)> died;  // an actor spawned here is dead for good
    // Sets a link up from one of our lanes to a place; link_setup.h in the product.
    std::function<kj::Promise<kj::Own<OpenedLink>>(const Endpoint&, const LinkIdentity& self, Lane&)> connect;
    std::function<WorkerServant*()> host;  // It returns null in a process that hosts no actors.
    const std::vector<std::unique_ptr<Lane>>* lanes = nullptr;  // Without them, it reports no waits.
  };

  ControlPlane(Executor& loop, LinkIdentity self, Hooks hooks);
  ~ControlPlane() noexcept(false);

  // The job and process number, once the head has given them.
  void identify(const LinkIdentity& self) { self_ = self; }
  void use_session(wire::Session::Client session);
  kj::Maybe<wire::Session::Client>& session() { return session_.current(); }  // none while the head is away
  std::uint64_t sessions() const { return session_.number(); }                // so far
  // What the head is given to tell news through.
  wire::JobClient::Client client();
  // The head cannot be reached: requests wait, with a bound, for the next session.
  void session_lost() { session_.lost(); }
  // There will be none: requests fail from now on.
  void end_session(const Error& why) { session_.end(why); }

  void spawn(std::vector<SpawnRequest> requests);
  void spawn_named(SpawnRequest request, std::function<void(ActorId)> resumed, Answer<ActorId> answer);
  void find(const std::string& name, const std::string& class_name, Answer<FoundActor> answer);
  void kill(ActorId actor, bool no_restart, Answer<bool> answer);
  // These four are in service_requests.cpp.
  void take_over(const TakeOverRequest& request, const Answer<bool>& answer);
  void report_kept_messages(ActorId actor, std::uint32_t incarnation, std::uint64_t count,
                            const std::string& why);
  void report_lost_messages(const ActorFailure& loss);
  void ask_for_messages_of_workers(const std::function<void(PendingMessages)>& answer);
  void ask_if_ending(ActorId actor, const std::function<void(bool)>& answer);
  void lend_cpus(ActorId actor, bool on);
  void should_give_way(ActorId worker, bool with_gang, Answer<WantedWorkers> answer);
  void nodes(Answer<std::vector<NodeSummary>> answer);
  // `done` runs when all that the job's workers have written until now was shown here, or cannot be.
  void flush_output(std::function<void()> done);
  void leave(std::function<void()> done);  // a driver's last request: ends its actors, in order
  // Asks the head for the actor's state once an incarnation later than `after` is alive, or without it, at
  // once.
  void describe(ActorId actor, std::optional<std::uint32_t> after, Answer<ActorNews> answer);
  void resolve(ActorId actor, std::uint32_t after, Lane& lane);
  void connect(std::shared_ptr<const Endpoint> place, Lane& lane);
  GroupClient& groups() { return groups_; }
  GangClient& gangs() { return gangs_; }
  // Of an actor that was spawned here; else empty.
  std::string class_of(ActorId actor) const;

  const LinkIdentity& self() const { return self_; }

 private:
  class Client;
  struct TakeOvers;
  struct Waiter {
    Lane* lane;
    std::uint32_t after;
    std::uint64_t number;
  };
  struct Known {
    ActorNews news;
    bool ours = false;    // the head tells its changes
    bool unsent = false;  // the head has not been told of it
    bool asked = false;   // a question is with the head
    std::uint32_t asked_after = 0;
    std::uint64_t question = 0;  // its number
    std::uint32_t over = 0;      // the head has told that this incarnation has ended
    std::vector<Waiter> waiters;
  };

  void told(ActorNews news);                                 // by the head, unasked: of an actor spawned here
  void changed(ActorNews news, std::uint64_t question = 0);  // 0: it was told unasked
  void continue_take_over(const std::shared_ptr<TakeOvers>& all);
  void answer_waiters(Known& known);
  void ask(ActorId actor, Known& known);
  void ask_failed(ActorId actor, std::uint64_t question, const Error& why);
  void give_up(const Error& why);
  void ask_for_limits();
  void drop_links_to_lost_nodes();
  void lost(NodeId node);
  bool is_lost(const ActorNews& news) const;
  void send_spawns(std::vector<SpawnRequest> requests);
  kj::Promise<void> send_spawns(wire::Session::Client& session, const std::vector<SpawnRequest>& part);
  static bool answers(const ActorNews& news, std::uint32_t after);
  void spawn_failed(ActorId actor, const std::string& class_name, const Error& why);
  void forget_if_unused(ActorId actor);
  void forget_old_places();
  bool runs_functions(const std::string& class_name) const;  // and has actors that do

  Executor& loop_;
  LinkIdentity self_;
  Hooks hooks_;
  HeadSession session_;
  kj::Duration verdict_ = kVerdict;
  GroupClient groups_;
  GangClient gangs_;
  UnwantedActors unwanted_;
  WaitingNotices notices_;
  SpawnQueue spawns_;
  Screen screen_;
  std::set<ActorId> unreported_losses_;  // The receivers, until the head knows of the loss.
  std::unordered_map<ActorId, Known> known_;
  // The latest get_or_create request for each detached actor that it has returned. take_over() applies its
  // options.
  std::unordered_map<ActorId, std::shared_ptr<const SpawnRequest>> asked_for_;
  std::map<std::pair<ProcessId, std::uint16_t>, std::weak_ptr<const Endpoint>>
      places_;  // one copy for all actors there
  std::size_t sweep_places_at_ = 64;
  // Nodes that the head has declared lost, and the number of the last question before: what it says of actors
  // there in answer to later ones is true, whatever became of the node since. The last kMostLost.
  std::map<NodeId, std::uint64_t> lost_;
  std::uint64_t question_ = 0;
  std::uint64_t waiter_number_ = 0;
  kj::Own<kj::TaskSet::ErrorHandler> on_failure_;
  kj::Own<kj::TaskSet> tasks_;
};

}  // namespace troupe
