// Runs a training loop that the user has written, on ranks in any language. After a failure, a preemption or
// a change of the resources, it starts all ranks again from the latest checkpoint.
//
// The caller owns the run, and uses it from one thread. The destructor ends the ranks. Errors: Failure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/train/driver/preemption_notice.h"
#include "actors/train/driver/status_publisher.h"
#include "actors/train/loops/attempt_state.h"
#include "actors/train/loops/checkpoint_index.h"
#include "actors/train/loops/rank_gangs.h"
#include "actors/train/loops/rank_mailbox.h"
#include "actors/train/loops/run_storage.h"
#include "actors/train/policy/straggler_detector.h"

namespace troupe::train {

// The actor of a rank. The destructor kills it.
class RankProcess {
 public:
  virtual ~RankProcess() = default;
  virtual Future<RankPlace> place() = 0;
  // The call ends only if the process does.
  virtual Future<void> run(const Handle<RankMailbox>& mailbox, const RankAssignment& assignment) = 0;
};

class RankLauncher {
 public:
  virtual ~RankLauncher() = default;
  virtual std::unique_ptr<RankProcess> start(ActorOptions options) = 0;
  virtual void begin_attempt(std::size_t ranks) = 0;  // It precedes the calls of run().
};

struct LoopOptions {
  std::string storage;
  std::uint32_t min_ranks = 1, max_ranks = 1;
  std::map<std::string, double> resources;  // Of each rank.
  PlacementGroupOptions gang;
  std::int64_t max_failures = 0;  // -1 is no limit.
  std::int64_t timeout_ms = 0;    // The longest that ranks wait for another.
  std::size_t kept_checkpoints = SIZE_MAX;
};

// A report of all ranks, or the failure of an attempt.
struct LoopEvent {
  std::vector<std::string> metrics;
  std::string checkpoint;  // Its name, or empty.
  std::vector<RankFailure> failures = {};
  std::string description = {};  // Of the failures.
  bool is_final = false;         // No attempt follows them.
};

class LoopRun {
 public:
  LoopRun(LoopOptions options, RankLauncher& launcher);  // The launcher must outlive the run.
  ~LoopRun();

  std::optional<LoopEvent> next();  // Returns nothing once the loop has returned or has finally failed.
  ObjectRef<std::string> returned_value() const { return returned_value_; }  // Of rank 0.

 private:
  struct Member {
    std::unique_ptr<RankProcess> process;
    std::size_t bundle = 0;
    RankPlace place = {};
    Future<void> running = {};
  };

  void check_is_only_driver() const;
  void start();
  void start_ranks();
  void stop();
  void receive();
  LoopEvent complete(std::vector<RankReport> parts);
  std::string commit(const std::vector<RankReport>& parts);
  LoopEvent fail(std::vector<RankFailure> failures);
  void watch();
  void direct();
  bool is_preempted() const;
  std::string describe(const std::vector<RankFailure>& failures) const;

  LoopOptions options_;
  RankLauncher& launcher_;
  std::unique_ptr<RunStorage> storage_;
  std::optional<std::string> index_text_;  // As the storage has it.
  CheckpointIndex index_;
  StatusPublisher status_;
  RankGangs gangs_;
  std::shared_ptr<PreemptionNotice> notice_ = std::make_shared<PreemptionNotice>();
  Progress progress_;
  std::int64_t failures_ = 0;
  ObjectRef<std::string> returned_value_;
  bool is_over_ = false;

  // These belong to the current attempt.
  std::optional<AttemptState> state_;
  std::string attempt_;
  std::vector<Member> members_;  // By rank.
  Handle<RankMailbox> mailbox_;
  Future<std::vector<RankUpdate>> delivery_;
  StragglerDetector straggler_detector_;
  std::int64_t listened_at_ = 0, reported_at_ = 0;
  bool wants_checkpoint_ = false, must_restart_ = false, has_announced_wait_ = false;
};

}  // namespace troupe::train
