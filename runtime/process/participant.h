// What drivers and workers have in common: lanes, the control plane and the supervisor, each told of the
// others. Knows neither threads nor sockets, so that a simulated process is one as well.
//
// Owner: Process, or a simulated process. Thread: the control thread, but for the members that say "any".
// Lifetime: lanes are added before start and stopped before stop; what is posted after stop is dropped,
// though the executor still runs it.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "core/control/executor.h"
#include "runtime/process/control_plane.h"
#include "runtime/process/supervisor.h"

namespace troupe {

class WorkerServant;

class Participant final : public Directory {
 public:
  struct Outside {
    std::function<kj::Promise<kj::Own<OpenedLink>>(const Endpoint&, const LinkIdentity& self, Lane&)> connect;
    // A failure of this program's own actors that nobody dealt with: a driver ends.
    std::function<void(const Error&)> fail;
  };

  void start(Executor& loop, LinkIdentity self, Outside outside);
  void stop();
  // The head has given the job and the process their numbers.
  void identify(JobId job, ProcessId process);
  ControlPlane& plane() { return *plane_; }
  Supervisor& supervisor() { return *supervisor_; }
  std::vector<std::unique_ptr<Lane>>& lanes() { return lanes_; }
  void host_on(WorkerServant* host) { host_ = host; }  // a worker's

  // ---- any thread, once started ----
  const LinkIdentity& identity() const { return self_; }
  ActorId spawn(SpawnRequest request);
  ActorId spawn_named(SpawnRequest request, Answer<ActorId> answer);  // the number it asks for
  void find(const std::string& name, const std::string& class_name, Answer<FoundActor> answer);
  const KnownServices& known_services() const { return services_; }
  void kill(ActorId actor, bool no_restart, Answer<bool> answer);
  void take_over(const TakeOverRequest& request, Answer<bool> answer);
  // As Session.endsWithJob. The answer is false if the head cannot tell.
  void ask_if_ending(ActorId actor, const std::function<void(bool)>& answer);
  // An actor that has failed before does not count, because it may do so forever.
  void ask_if_starting(ActorId actor, const std::function<void(bool)>& answer);
  // As Session.pendingMessages. Nothing is pending if the head cannot tell.
  void ask_for_messages_of_workers(const std::function<void(PendingMessages)>& answer);
  void lend_cpus(ActorId actor, bool on);
  void should_give_way(ActorId worker, bool with_gang, Answer<WantedWorkers> answer);
  void nodes(Answer<std::vector<NodeSummary>> answer);
  GangId create_gang(GangRequest request, Answer<GangUpdate> answer);
  void await_gang(GangId gang, std::optional<std::uint32_t> after, Answer<GangUpdate> answer);
  void remove_gang(GangId gang);
  // The program ends: waits, for so long at most, until its actors have ended in order and their output is
  // shown.
  void leave(std::chrono::milliseconds limit);
  void on_failure(ActorId owner, FailureHandler handler);
  std::uint64_t new_group();
  void join_group(GroupJoinRequest request, GroupJoined joined, GroupBroken broken);
  void post_to_group(GroupPostRequest request, GroupPosted posted);
  void leave_group(std::uint64_t group, ActorId actor, std::uint32_t incarnation);
  void resolve(ActorId actor, std::uint32_t after, Lane& lane) override;
  void connect(std::shared_ptr<const Endpoint> place, Lane& lane) override;
  void ask_if_durable(ActorId actor, const std::function<void(Result<bool>)>& answer) override;
  void observed(ActorId actor, std::uint32_t incarnation) override;
  void lost(ActorId sender, ActorId target, std::uint64_t count, const Error& why) override;
  void check_incarnation(ActorId actor, std::uint32_t incarnation) override;
  void keeps_messages(ActorId actor, std::uint32_t incarnation, std::uint64_t count,
                      const std::string& why) override;
  ProcessId self() const override { return self_.process; }
  Lane* lane_at(std::uint16_t index) override;

 private:
  template <class F>
  void post(F f) {
    loop_->post([this, f = std::move(f)]() mutable {
      if (plane_) f();
    });
  }
  struct Wanted {
    SpawnRequest actor;
    std::function<void()> make_gang;  // instead
  };
  void want(Wanted one);
  void flush_spawns();
  void flush_losses();
  void supervise(SpawnRequest& request);
  ActorId next_number(std::atomic<std::uint64_t>& counter, std::uint64_t count = 1);  // Returns the first.
  ControlPlane::Hooks hooks();
  Supervisor::Hooks supervision();
  void fail_owner(ActorId owner, Error why);

  Executor* loop_ = nullptr;
  Outside outside_;
  LinkIdentity self_;
  std::unique_ptr<Supervisor> supervisor_;
  std::unique_ptr<ControlPlane> plane_;
  WorkerServant* host_ = nullptr;
  std::vector<std::unique_ptr<Lane>> lanes_;
  std::atomic<std::uint64_t> spawned_{0}, groups_{0};
  KnownServices services_;
  std::set<ActorId> checked_actors_;  // check_incarnation() awaits the head for these.

  std::mutex mutex_;            // guards what follows
  std::vector<Wanted> wanted_;  // in the order in which it was asked for
  bool spawn_posted_ = false;
  std::map<std::pair<ActorId, ActorId>, std::pair<std::uint64_t, Error>> losses_;  // by sender and target
};

}  // namespace troupe
