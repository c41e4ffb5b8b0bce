// The actor that runs remote functions. docs/design/functions.md explains lending, stand-ins and retirement.
//
// Its ActorCell owns it. Non-static methods require the lock of the cell's lane.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/api/workers/argument_loader.h"
#include "core/base/resources.h"
#include "runtime/call/actor_cell.h"
#include "troupe/function.h"

namespace troupe::detail {

class FunctionPools;

// Returns a phrase such as "the function hits". functions.cpp defines both.
std::string name_of_function(std::uint16_t method);
std::uint16_t function_count();

class FunctionWorker final : private CallGate {
 public:
  // The entries of the class table. The two methods follow the program's functions.
  static void* construct(Reader& args);
  static Invocation* decode_retire(Reader& args);
  static Invocation* decode_stand_in_report(Reader& args);
  // A worker replies to this method when it can be killed without losing any effect of its functions.
  static std::uint16_t retire_method() { return function_count(); }

  // Throws Failure if the worker cannot be requested.
  static ActorId spawn(const Resources& resources, const std::string& node, const GangSeat& seat,
                       ActorId owner, const std::vector<std::string>& variables);
  // Spawns a worker that runs on the CPUs of an actor that is not a function worker.
  static ActorId spawn_stand_in_for(const ActorIdentity& actor, const Resources& resources);
  static bool is_in_this_process();  // It is false with in_process().
  // Returns null if the cell is null or runs no functions.
  static FunctionWorker* of(const ActorCell* cell);

  // Returns the GPU slots of this process's worker. Those of a stand-in are its parent's. Thread-safe.
  static std::vector<std::uint16_t> gpus_of_this_process();

  FunctionWorker(Resources resources, GangSeat seat, ActorId parent, int depth, bool is_owned);
  ~FunctionWorker();
  FunctionWorker(const FunctionWorker&) = delete;

  ActorId id() const { return cell_.identity().id; }
  FunctionPools& pools() { return *pools_; }

  // Takes the piece of a nested function, which is canceled if the running function is.
  void submit(const FunctionOptions& options, Piece* piece);
  // Returns whether a nested function can use this worker's resources while its parent waits.
  bool can_host(const FunctionOptions& options) const;
  // Returns whether such a function runs in this process, rather than in a stand-in.
  bool runs_inline(const Piece& piece, const Resources& resources) const;
  // Spawns a worker on this node that reserves nothing, because it runs on this worker's resources.
  ActorId spawn_stand_in(const Resources& resources) const;

  ArgumentLoader& argument_loader() { return argument_loader_; }
  void on_wait(bool begins, bool has_timeout);
  void keep_while_alive(ActorId actor);
  void take_no_more_functions() {
    is_spent_ = true;
  }  // They are returned unstarted, which retires the worker.

 private:
  class Retire;
  class StandInReport;

  std::optional<Error> refusal_of(const Invocation& call) override;
  void on_start(const Invocation& call) override;
  void on_finish(const Invocation* call) override;
  bool gives_way();  // Call it before each submitted function.
  bool is_submitted_function(const Invocation& call) const;
  bool runs_function() const;
  bool holds_only_cpus() const;
  void update_local_slots();

  template <class F>
  Ref<FutureState<void>> after(std::int64_t nanoseconds, F f);
  void check_wait_later(std::int64_t nanoseconds);
  void check_wait();
  void on_stand_in_report(bool is_idle);
  void set_lending(bool lends);
  void check_retirement(std::int64_t waited);
  bool has_obligations();
  void check_orphaned(std::uint32_t turns);

  ActorCell& cell_;
  const Resources resources_;
  const GangSeat seat_;
  const ActorId parent_;  // It is empty unless this worker is a stand-in.
  const int depth_;       // The number of stand-ins from the worker with the reservation to this one.
  const bool is_owned_;   // The worker is terminated when its submitter exits.
  const bool is_in_process_;
  // The functions of an interpreter run one at a time on the main thread, and never share their process.
  const bool is_exclusive_;
  bool is_spent_ = false;
  std::shared_ptr<FunctionPools> pools_;

  std::vector<const Invocation*>
      submitted_;  // The running functions that are not this worker's own children.
  std::unordered_map<const Invocation*, std::vector<Ref<CallState>>> children_;  // By running function.
  ArgumentLoader argument_loader_;
  std::int64_t started_at_ = 0;   // When the last of submitted_ started.
  std::int64_t reported_at_ = 0;  // When the head was last told of a boundary.
  int waiting_ = 0;
  int timed_waits_ = 0;
  bool has_new_waits_ = false;  // A wait has begun or finished since the last check was scheduled.
  bool is_checking_waits_ = false;
  bool is_lending_ = false;
  std::int64_t lent_at_ = 0;
  std::int64_t stand_in_idle_until_ = 0;

  Invocation* retire_call_ = nullptr;
  std::size_t live_actors_ = 0;
  std::shared_ptr<std::atomic<bool>> is_thread_lane_idle_ = std::make_shared<std::atomic<bool>>(false);
  Ref<FutureState<void>> orphan_timer_;
};

}  // namespace troupe::detail
