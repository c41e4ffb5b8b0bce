// The rank actors of a training: their resources, their groups, and the calls that go to all of them.
//
// Owner: the run. The destructor kills the ranks. Thread: the run's. A lost rank is reported in a `problem`
// string. Exceptions of the model, and resources that the cluster could never provide, are thrown.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/train/driver/driver_copy.h"
#include "actors/train/policy/hang_detector.h"
#include "actors/train/rank/call_result.h"
#include "actors/train/rank/rank.h"
#include "core/base/clock.h"
#include "troupe/gang.h"

namespace troupe::train {

class RankGroup {
 public:
  RankGroup(const detail::Recipe& recipe, const Settings& settings);
  ~RankGroup();
  RankGroup(const RankGroup&) = delete;
  RankGroup& operator=(const RankGroup&) = delete;

  // Waits until the required ranks have constructed their models, and joins them and the available elastic
  // ranks into groups. Returns the problem, if any.
  // `must_keep_state` says that a rank may be restarted only after its state has been copied.
  std::string form(bool must_keep_state);
  bool has_more();  // Whether elastic ranks have become ready since.

  // These are valid after form().
  const std::vector<Handle<Rank>>& ranks() const { return ranks_; }
  const std::vector<RankView>& views() const { return views_; }
  const std::vector<StateTensor>& tensors() const { return tensors_; }
  std::uint64_t samples() const { return samples_; }
  const std::string& job_id() const { return job_id_; }

  // Calls `start(rank, index)` for every rank, and returns the results. That of a lost rank is
  // default-constructed. `problem` keeps the first problem.
  template <class Start>
  auto call_all(Start start, std::string& problem) {
    std::vector<decltype(start(ranks_[0], std::size_t{0}))> calls;
    calls.reserve(ranks_.size());
    for (std::size_t i = 0; i < ranks_.size(); ++i) calls.push_back(start(ranks_[i], i));
    return collect(calls, HangDetector::Call::other, problem);
  }
  void begin_training(const StepRequest& request);
  std::vector<Report> end_training(std::string& problem);

  // Starts a spare for this rank on another node, and returns whether it is ready. A replacement is not
  // replaced again, because the slowness may come from its samples.
  bool prepare_replacement(std::size_t rank);
  void cancel_replacement() { spare_.reset(); }
  void replace_straggler(bool is_saved);  // It requires a ready spare, and must be followed by form().

  // Releases preempted ranks. Unless the state has a checkpoint, it is first copied into the driver.
  void release(bool is_saved);
  const std::optional<DriverCopy>& copy() const { return copy_; }
  void drop_copy() { copy_.reset(); }
  // The states of ranks that do not meet this rule are obsolete.
  SourceRule& source_rule() { return source_rule_; }

 private:
  // An elastic rank, whose resources other jobs may take.
  struct Extra {
    PlacementGroup gang;
    Handle<Rank> rank;
    Future<Prepared> prepared;  // When it is ready, the rank can join.
    bool has_joined = false;
  };
  struct Spare {
    std::size_t index = 0;
    PlacementGroup gang;
    Handle<Rank> rank;
    Future<Prepared> prepared;
  };
  enum class Answer : std::uint8_t { pending, arrived, timed_out };
  // Waits up to the given time for a rank's response.
  using Poll = std::function<Answer(std::size_t rank, std::chrono::milliseconds wait)>;

  template <class R>
  std::vector<R> collect(std::vector<Future<R>>& calls, HangDetector::Call kind, std::string& problem) {
    std::vector<R> results(calls.size());
    auto poll = [&](std::size_t rank, std::chrono::milliseconds wait) {
      if (!calls[rank].wait_for(wait)) return Answer::pending;
      std::string lost;
      results[rank] = result_of(calls[rank], lost).value_or(R());
      if (problem.empty()) problem = lost;
      if constexpr (std::is_same_v<R, Report>) return note_report(results[rank], problem);
      return Answer::arrived;
    };
    if (std::string silence = wait_for_answers(poll, kind); !silence.empty())
      problem = problem.empty() ? silence : silence + "; " + problem;
    return results;
  }
  Answer note_report(const Report& report, std::string& problem);
  std::string wait_for_answers(const Poll& poll, HangDetector::Call kind);
  std::string wait_for_model(std::size_t rank, Future<Prepared>& call) const;
  std::string restart_hung_ranks(const std::vector<std::size_t>& hung, std::int64_t waited_ms);
  std::string describe_rank(std::size_t rank) const;
  void warn_once(const std::string& warning);

  static void prepare(Extra& extra);
  void add_rank(const Handle<Rank>& rank, const Prepared& prepared);
  void add_required(std::string& problem);
  void add_extras();
  bool restart_ranks_that_miss_a_gpu(bool must_keep_state, std::string& problem);
  bool announce_wait() const;
  void wait_for_resources() const;
  void relieve_extras();
  Formation make_formation();

  const detail::Recipe& recipe_;
  Settings settings_;
  PlacementGroup gang_;
  std::vector<Handle<Rank>> required_;
  std::vector<Extra> extras_;
  std::optional<Spare> spare_;
  std::map<std::size_t, PlacementGroup> replacements_;  // By rank.
  std::chrono::steady_clock::time_point next_spare_request_;
  std::vector<Handle<Rank>> ranks_;  // The current group: the required ranks, then elastic ranks.
  std::vector<RankView> views_;
  std::vector<GpuReach> gpus_;  // By rank.
  std::vector<StateTensor> tensors_;
  std::uint64_t samples_ = 0;
  std::string job_id_;
  bool is_on_gpu_ = false, has_relieved_ = false, has_failed_to_copy_ = false;
  std::vector<Future<Report>> running_;
  HangDetector::Call running_kind_ = HangDetector::Call::steps;
  std::optional<DriverCopy> copy_;
  SourceRule source_rule_;
  std::set<std::string> warnings_;
};

}  // namespace troupe::train
