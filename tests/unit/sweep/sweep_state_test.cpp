// The decisions of a sweep, and their recovery from the journal.
#include "actors/sweep/state/sweep_state.h"

#include <gtest/gtest.h>

#include <cmath>
#include <map>

#include "actors/sweep/search/random.h"

namespace troupe::sweep {
namespace {

Plan plan(const std::string& more) {
  return read_plan(
      {"sweep.yaml",
       "program: a\nmetric: {name: loss}\nparameters:\n  x: {min: 0.0, max: 1.0}\n  n: {min: 1, max: 9}\n" +
           more,
       "/",
       {}});
}

// Runs concurrent trials of 9 steps. `kill` selects when the state is lost and restored from the journal.
class SimulatedSweep {
 public:
  SimulatedSweep(const Plan& plan, std::uint64_t seed, double kill)
      : plan_(plan), random_(seed), kills_(seed + 1), kill_(kill) {}

  std::string run() {
    restart();
    while (!state_->over()) {
      if (kills_.uniform() < kill_) restart();
      if (running_.size() < 3) {
        if (auto record = state_->next()) {
          write(*record);
          state_->apply(*record);
          running_[record->trial] = {record->attempt, record->until};
          continue;
        }
      }
      if (!running_.empty()) step();
    }
    return decisions_;
  }

 private:
  struct Job {
    std::uint32_t attempt = 0;
    std::int64_t until = 0, at = 0;
  };
  void restart() {
    state_ = std::make_unique<SweepState>(plan_);
    for (const std::string& one : journal_) state_->apply(decode_record(one));
    running_.clear();
    for (std::size_t i = 0; i < state_->trials().size(); ++i) {
      const TrialState& trial = state_->trials()[i];
      if (trial.status == TrialStatus::running) end(trial.number, trial.attempt, Ending::interrupted);
    }
  }
  void write(const Record& record) {
    journal_.push_back(encode_record(record));
    // Records the trial, its parameters and its outcome, but not its number of attempts.
    if (record.kind == Record::Kind::start && record.attempt == 1) {
      decisions_ += "start " + std::to_string(record.trial);
      for (double one : record.at) decisions_ += " " + show_number(one);
      decisions_ += "\n";
    }
    if (record.kind == Record::Kind::report && record.verdict != Verdict::go_on)
      decisions_ += "stop " + std::to_string(record.trial) + " at " + std::to_string(record.step) + "\n";
  }
  void end(std::uint32_t trial, std::uint32_t attempt, Ending ending) {
    Record record;
    record.kind = Record::Kind::end;
    record.trial = trial, record.attempt = attempt, record.ending = ending;
    write(record);
    state_->apply(record);
  }
  // Advances the trial that is furthest behind, so that the order of reports does not depend on crashes.
  void step() {
    auto next = running_.begin();
    for (auto one = running_.begin(); one != running_.end(); ++one)
      if (known(one->first) < known(next->first)) next = one;
    auto& [trial, job] = *next;
    ++job.at;
    double x = std::get<double>(plan_.space.values(state_->trials()[trial - 1].at)[0].second);
    auto judged =
        state_->judge(trial, job.attempt, {job.at, {{"loss", x + 1.0 / static_cast<double>(job.at)}}}, 0);
    if (judged) write(*judged);
    furthest_[trial] = std::max(furthest_[trial], job.at);
    Directive::Kind kind = state_->directive(trial, job.attempt).kind;
    if (kind == Directive::Kind::proceed && job.at < 9) return;
    end(trial, job.attempt, kind == Directive::Kind::stop ? Ending::stopped : Ending::complete);
    running_.erase(next);
  }
  std::int64_t known(std::uint32_t trial) { return furthest_[trial] * 1000 + trial; }

  const Plan& plan_;
  Random random_, kills_;
  double kill_;
  std::vector<std::string> journal_;
  std::unique_ptr<SweepState> state_;
  std::map<std::uint32_t, Job> running_;
  std::map<std::uint32_t, std::int64_t> furthest_;
  std::string decisions_;
};

#ifdef __SANITIZE_THREAD__
constexpr std::uint64_t kSeeds = 4;  // The test has one thread, and is very slow under ThreadSanitizer.
#else
constexpr std::uint64_t kSeeds = 40;
#endif

class ResumedSweep : public testing::TestWithParam<const char*> {};

TEST_P(ResumedSweep, DecidesLikeAnUninterruptedSweep) {
  Plan of = plan(GetParam());
  std::string undisturbed = SimulatedSweep(of, 1, 0).run();
  EXPECT_NE(undisturbed.find("start 30 "), undisturbed.npos);
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed)
    ASSERT_EQ(SimulatedSweep(of, seed, 0.05).run(), undisturbed) << seed;
}

INSTANTIATE_TEST_SUITE_P(
    Sweeps, ResumedSweep,
    testing::Values(
        "method: random\nrun_cap: 30\n", "method: random\nrun_cap: 30\ntroupe: {searcher: tpe}\n",
        "method: random\nrun_cap: 30\ntroupe: {searcher: cma-es}\n",
        "method: random\nrun_cap: 30\ntroupe: {searcher: sobol, stopping: median}\n",
        "method: random\nrun_cap: 30\ntroupe: {stopping: {type: asha, max: 9}}\n",
        "method: random\nrun_cap: 30\nearly_terminate: {type: hyperband, min_iter: 3}\n",
        "method: random\ntroupe: {pbt: {population_size: 16, perturbation_interval: 1, max_steps: 9}}\n"));

void apply(SweepState& state, Ending ending, const char* note = "") {
  auto record = state.next();
  ASSERT_TRUE(record);
  state.apply(*record);
  Record end;
  end.kind = Record::Kind::end;
  end.trial = record->trial, end.attempt = record->attempt, end.ending = ending, end.note = note;
  state.apply(end);
}

TEST(SweepState, StopsWhenAllTrialsFail) {
  Plan of = plan("method: random\n");
  SweepState state(of);
  for (int i = 0; i < 5; ++i) apply(state, Ending::failed);
  EXPECT_EQ(state.closed(), "the first 5 trials have all failed");
  EXPECT_TRUE(state.over());
}

TEST(SweepState, TheRepeatsOfAPointAreOneEarlyFailure) {
  Plan of = plan("method: random\ntroupe: {repeats: 6}\n");
  SweepState state(of);
  for (int i = 0; i < 5 * 6; ++i) apply(state, Ending::failed);
  EXPECT_EQ(state.closed(), "the first 5 points have all failed");
}

TEST(SweepState, AFailedTrialIsRetriedAsConfigured) {
  Plan of = plan("method: random\nrun_cap: 1\ntroupe: {retries: 2}\n");
  SweepState state(of);
  for (int i = 0; i < 3; ++i) apply(state, Ending::failed);
  EXPECT_FALSE(state.next());
  EXPECT_TRUE(state.over());
  EXPECT_EQ(state.trials()[0].attempt, 3U);
  EXPECT_EQ(state.trials()[0].status, TrialStatus::failed);
}

TEST(SweepState, FinishesWithItsLastTrialWithoutAnotherRequest) {
  Plan of = plan("method: random\nrun_cap: 2\n");
  SweepState state(of);
  apply(state, Ending::failed);
  EXPECT_FALSE(state.over());
  apply(state, Ending::failed);
  EXPECT_TRUE(state.over());
}

TEST(SweepState, ATrialThatFailsIsNotTheBest) {
  Plan of = plan("method: random\nrun_cap: 3\n");
  SweepState state(of);
  for (std::uint32_t i = 1; i <= 3; ++i) {
    state.apply(*state.next());
    state.judge(i, 1, {1, {{"loss", i == 3 ? -HUGE_VAL : i}}}, 0);
  }
  EXPECT_EQ(state.best()->number, 1U);
  Record end;
  end.kind = Record::Kind::end;
  end.trial = end.attempt = 1;
  end.ending = Ending::failed;
  state.apply(end);
  EXPECT_EQ(state.best()->number, 2U);
}

TEST(SweepState, ATrialWithoutItsMetricHasFailed) {
  Plan of = plan("method: random\nrun_cap: 1\n");
  SweepState state(of);
  apply(state, Ending::complete);
  EXPECT_EQ(
      state.trials()[0].note,
      "the trial finished without reporting loss; for another output format, set troupe.metric_pattern");
}

TEST(SweepState, StopsAtTheTarget) {
  Plan of = read_plan({"s",
                       "program: a\nmethod: random\nmetric: {name: acc, goal: maximize, target: "
                       "0.9}\nparameters: {x: [1, 2]}\n",
                       "/",
                       {}});
  SweepState state(of);
  auto record = state.next();
  ASSERT_TRUE(record);
  state.apply(*record);
  EXPECT_EQ(state.judge(1, 1, {1, {{"acc", 0.5}}}, 0)->verdict, Verdict::go_on);
  EXPECT_EQ(state.judge(1, 1, {2, {{"acc", std::nan("")}}}, 0)->verdict, Verdict::go_on);
  state.judge(1, 1, {3, {{"acc", 0.95}}}, 0);
  EXPECT_EQ(state.closed(), "acc has reached its target, 0.9");
  EXPECT_EQ(state.best()->best, 0.95);
}

TEST(SweepRecord, ReadsChangesFromEarlierJournals) {
  auto changes = [](const std::string& text) {
    return decode_record(R"({"kind":"plan","time":0,"file":"f","folder":"/","text":"x","changes":)" + text +
                         "}")
        .source.changes;
  };
  std::vector<std::string> expected = {"a=1", "b=2"};
  EXPECT_EQ(changes(R"("a=1\nb=2\n")"), expected);
  EXPECT_EQ(changes(R"(["a=1","b=2"])"), expected);
}

}  // namespace
}  // namespace troupe::sweep
