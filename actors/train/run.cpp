#include "actors/train/run.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "actors/train/crew.h"
#include "actors/train/notice.h"
#include "actors/train/plan/course.h"
#include "actors/train/plan/slowest.h"
#include "actors/train/saves.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kStretch = 500;  // ms between two looks
constexpr auto kAgain = 100ms;
constexpr int kMostSetbacks = 10;
constexpr auto kEndOfProgram = 60s;  // it ends once its notice has been dealt with

Course::Time now() {
  auto time = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

class Run {
 public:
  Run(const detail::Recipe& recipe, const Settings& settings,
      const std::function<void(const Progress&)>& on_progress, const OnReport& on_report);
  ~Run() {
    notice_->is_over = notice_->may_go = true;
    raise_alarm("slow_rank", "");
  }
  Outcome go();

 private:
  void form();
  void train();
  void report();
  bool end_stretch();
  void failed(const std::string& problem);
  void go_back(const Report& report);
  bool save();
  void make_room();
  void note_evaluation(Numbers found, std::uint64_t step);
  void note();
  void show();
  bool finish(Outcome& out);

  Settings settings_;
  const std::function<void(const Progress&)>& on_progress_;
  const OnReport& on_report_;
  Saves saves_;  // before the ranks wait for places: they may be in vain
  Course course_;
  Crew crew_;
  Progress progress_;
  Formation formation_;
  int setbacks_ = 0;
  std::shared_ptr<Notice> notice_ = std::make_shared<Notice>();
  std::uint64_t first_step_ = 0, evaluated_ = 0, went_back_at_ = 0;
  Slowest slowest_;
  bool is_sound_ = true;  // the last batch had a loss
  bool is_formed_ = false, has_begun_ = false, is_shown_ = true, must_leave_ = false;
};

Run::Run(const detail::Recipe& recipe, const Settings& settings,
         const std::function<void(const Progress&)>& on_progress, const OnReport& on_report)
    : settings_(settings),
      on_progress_(on_progress),
      on_report_(on_report),
      saves_(settings),
      course_(settings, now()),
      crew_(recipe, settings) {
  if (!saves_.has_folder()) return;
  on_preempt([notice = notice_](std::chrono::milliseconds left) { notice->wait(left); });
}

void Run::failed(const std::string& problem) {
  is_formed_ = false;
  notice_->may_go = true;
  saves_.forget_parts();
  if (!course_.failed())
    throw_failure(Error(ErrorKind::unavailable,
                        fmt::format("training failed repeatedly without making progress: {}", problem)));
  std::this_thread::sleep_for(kAgain);
}

void Run::form() {
  Crew::State state = crew_.form(formation_);
  if (!state.problem.empty()) return failed(state.problem);
  formation_.goes_back = false;
  if (state.step < course_.step())
    std::fprintf(stderr, "training rolled back from step %llu to %llu\n",
                 static_cast<unsigned long long>(course_.step()),
                 static_cast<unsigned long long>(state.step));
  progress_.loss = state.loss;
  course_.formed(state.step, state.samples);
  if (!std::exchange(has_begun_, true)) first_step_ = state.step;
  is_formed_ = true;
}

// The stretch that has ended; false: somebody was lost in it.
bool Run::end_stretch() {
  std::string problem;
  Course::Time held_up = 0;
  is_sound_ = true;
  for (Report& report : crew_.end()) {
    if (!report.problem.empty()) problem = report.problem;
    if (report.written) saves_.add(std::move(*report.written));
    held_up = std::max<Course::Time>(held_up, report.held_up_ms);
    must_leave_ |= report.must_leave;
    is_sound_ &= report.is_sound;
    if (report.is_bad) go_back(report);
    progress_.loss = report.loss;
    progress_.step = report.step;
  }
  if (!problem.empty()) return failed(problem), false;
  if (progress_.step > went_back_at_) setbacks_ = 0;
  notice_->step = progress_.step;
  course_.reached(progress_.step, held_up);
  if (saves_.commit()) course_.saved();
  return true;
}

void Run::go_back(const Report& report) {
  if (!std::exchange(formation_.goes_back, true) && ++setbacks_ >= kMostSetbacks)
    throw_failure(Error(
        ErrorKind::unavailable,
        fmt::format("training rolled back {} times because {}; try a lower learning rate or clip_grad_norm()",
                    kMostSetbacks, report.problem)));
  formation_.position = std::max(formation_.position, report.position);
  went_back_at_ = std::max(went_back_at_, report.step);
}

// Where all stand now; returns when it is written.
bool Run::save() {
  if (!saves_.has_folder()) return true;
  saves_.forget_parts();
  crew_.begin({course_.step(), course_.steps(), 0, true, true});
  if (!end_stretch()) return false;
  notice_->may_go = true;
  return true;
}

std::string in_words(const Slow& slow, const RankView& rank) {
  return fmt::format(
      "rank {} on {} (process {}) is a straggler: it takes {:.1f} times as long as the other ranks",
      slow.rank, rank.node, rank.pid, slow.times);
}

void Run::note() {
  progress_.steps = course_.is_over() ? course_.step() : course_.steps();
  progress_.samples = (std::max(progress_.step, first_step_) - first_step_) * settings_.batch;
  progress_.ranks = crew_.views();
  std::vector<double> seconds;
  for (const RankView& rank : progress_.ranks) seconds.push_back(rank.per_sample);
  auto slow = slowest_.look(seconds);
  progress_.slow = slow ? in_words(*slow, progress_.ranks[slow->rank]) : std::string();
  raise_alarm("slow_rank", progress_.slow);
  is_shown_ = false;
}

void Run::note_evaluation(Numbers found, std::uint64_t step) {
  progress_.evaluation = std::move(found);
  progress_.evaluated = step;
}

void Run::show() {
  if (std::exchange(is_shown_, true)) return;
  if (auto found = crew_.evaluation()) note_evaluation(std::move(*found), evaluated_);
  on_progress_(progress_);
}

void Run::train() {
  if (must_leave_ || notice_->is_given) return make_room();
  Course::Stretch stretch = course_.next(now(), is_sound_);
  notice_->may_go = false;
  crew_.begin({stretch.until, course_.steps(), kStretch, stretch.saves, false});
  show();
  if (!end_stretch()) return;
  note();
  if (course_.evaluates() && !course_.reports() && !course_.is_over() && !crew_.is_evaluating()) {
    crew_.evaluate();
    evaluated_ = course_.step();
  }
  if (crew_.has_more()) is_formed_ = false;
}

void Run::report() {
  auto found = crew_.evaluate_now();
  if (!found) return failed("rank 0 was lost");
  note_evaluation(*found, course_.step());
  if (std::none_of(found->begin(), found->end(), [](const auto& one) { return one.first == "loss"; }))
    found->emplace(found->begin(), "loss", progress_.loss);
  course_.reported(on_report_(static_cast<std::int64_t>(course_.step()), *found));
}

// Whoever must go may, once the work is saved.
void Run::make_room() {
  if (!save()) return;
  if (notice_->is_given) {
    std::this_thread::sleep_for(kEndOfProgram);
    throw_failure(Error(ErrorKind::cancelled, "training was preempted"));
  }
  must_leave_ = is_formed_ = false;
  saves_.forget_parts();
  course_.saved();
  crew_.release(saves_.has_folder());
}

// False: somebody was lost, and all agree on the result again.
bool Run::finish(Outcome& out) {
  if (!save()) return false;
  if (settings_.evaluate_every > 0) {
    auto found = crew_.evaluate_now();
    if (!found) return failed("rank 0 was lost"), false;
    note_evaluation(std::move(*found), course_.step());
  }
  auto parameters = crew_.parameters();
  if (!parameters) return failed("rank 0 was lost"), false;
  progress_.step = course_.step();
  note();
  show();
  out = {course_.step(), progress_.loss, progress_.evaluation, 0, std::move(*parameters)};
  for (const RankView& rank : crew_.views()) out.restarts += rank.incarnation - 1;
  return true;
}

Outcome Run::go() {
  Outcome out;
  for (bool is_done = false; !is_done;) {
    if (!is_formed_)
      form();
    else if (course_.reports())
      report();
    else if (!course_.is_over())
      train();
    else
      is_done = finish(out);
  }
  return out;
}

}  // namespace

Outcome run(const detail::Recipe& recipe, const Settings& settings,
            const std::function<void(const Progress&)>& on_progress, const OnReport& on_report) {
  return Run(recipe, settings, on_progress, on_report).go();
}

}  // namespace troupe::train
