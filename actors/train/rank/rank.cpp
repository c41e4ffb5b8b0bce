#include "actors/train/rank/rank.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cmath>
#include <thread>

#include "actors/train/answers.h"
#include "actors/train/plan/schedule.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/metrics.h"
#include "troupe/order.h"
#include "troupe/runtime.h"

namespace troupe::train {
namespace {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

const LibraryClasses<Rank> known;

// A step that is no step of all, since one of them has computed something else.
struct Disagreement : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// Nothing good comes of this batch: all ranks find so in the same step.
struct BadLoss : std::runtime_error {
  BadLoss() : std::runtime_error("the loss spiked, or the loss or gradient was NaN or infinite") {}
};

constexpr auto kLeaving = 60s;
constexpr int kMostInARow = 10;  // batches without a step
constexpr double kUsual = 50;    // steps that the usual loss is the mean of

// For the job that bears the cost: the submitted one, where there is one.
void count_epochs(double epochs) {
  const char* submitted = std::getenv("TROUPE_JOB");
  counter("troupe_train_epochs_total", "Training epochs completed by ranks.",
          {{"job_id", submitted != nullptr ? submitted : to_string(context().job())}})
      .add(epochs);
}

}  // namespace

Rank::Rank(const detail::Recipe& recipe, const Settings& settings) : recipe_(recipe), settings_(settings) {
  on_preempt([leaving = leaving_](std::chrono::milliseconds left) {
    leaving->is_asked = true;
    for (auto end = Clock::now() + left; leaving->is_needed && Clock::now() < end;)
      std::this_thread::sleep_for(10ms);
  });
}

Rank::~Rank() { release(); }

void Rank::release() { leaving_->is_needed = false; }

std::uint64_t Rank::prepare() {
  // One that is about to end takes up nothing new: the next incarnation answers.
  for (auto end = Clock::now() + kLeaving; leaving_->is_asked && !leaving_->is_needed && Clock::now() < end;)
    std::this_thread::sleep_for(10ms);
  leaving_->is_needed = true;
  if (!model_) {
    told_.reset();
    auto model = recipe_.make(settings_.seed);
    state_ = std::make_unique<State>(model->parameters(), settings_);
    model_ = std::move(model);
    is_whole_ = true;
    if (!settings_.folder.empty()) saver_ = std::make_unique<Saver>(settings_.folder);
  }
  if (model_->samples() == 0)
    throw_failure(Error(ErrorKind::invalid_argument, "the model has no samples to train on"));
  return model_->samples();
}

void Rank::expect_state() const {
  if (!model_) throw BegunAnew();
}

Model& Rank::current_model() {
  expect_state();
  if (told_ != state_->digest()) model_->parameters_changed();
  told_ = state_->digest();
  return *model_;
}

Numbers Rank::evaluate() { return current_model().evaluate(); }

Snapshot Rank::parameters() const {
  expect_state();
  return snapshot_of(state_->parameters());
}

RankView Rank::view() const {
  return {context().node_name(), ::getpid(), context().incarnation(),
          std::chrono::duration<double>(busy_).count(), 0};
}

double Rank::compute(Sums::Part part, const std::vector<Tensor>& sums) {
  std::uint64_t batch = settings_.batch;
  Batch own{order::samples_between(settings_.seed, state_->position + part.piece * batch / part.pieces,
                                   state_->position + (part.piece + std::uint64_t{1}) * batch / part.pieces,
                                   model_->samples()),
            order::mix(order::mix(settings_.seed, state_->steps), part.piece)};
  if (own.samples.empty()) return 0;
  auto begin = Clock::now();
  model_has_thrown_ = true;
  double loss = current_model().gradients(own, sums);
  model_has_thrown_ = false;
  busy_ += Clock::now() - begin;
  samples_ += own.samples.size();
  return loss;
}

void Rank::step(const Orders& orders) {
  telemetry::Span stepping("step", "train");
  Said said =
      sums_->run([this](Sums::Part part, const std::vector<Tensor>& sums) { return compute(part, sums); },
                 {0, wants_to_stop_ || leaving_->is_asked, state_->digest(), true});
  if (!said.all_agree)
    throw Disagreement(fmt::format("the parameters diverged between ranks after step {}", state_->steps));
  double loss = said.loss / settings_.batch;
  all_stop_ = said.wants_to_stop;
  if (!std::isfinite(loss)) return pass_over();
  if (settings_.spike > 0 && usual_loss_ > 0 && loss > settings_.spike * usual_loss_) throw BadLoss();
  usual_loss_ = usual_loss_ > 0 ? usual_loss_ + (loss - usual_loss_) / kUsual : loss;
  double rate = rate_at(settings_, state_->steps, orders.steps);
  bool is_done = settings_.averaging == Averaging::server
                     ? step_at_first(rate)
                     : state_->step(sums_->gradients(), settings_.batch, rate);
  if (!is_done) return pass_over();
  state_->loss = loss;
  passed_over_ = 0;
}

// The others get the parameters, and hear whether there was a step at all.
bool Rank::step_at_first(double rate) {
  auto done = Tensor::zeros(DType::f32, {1});
  if (rank_ == 0 && state_->step(sums_->gradients(), settings_.batch, rate)) done.span<float>()[0] = 1;
  if (ranks_ > 1) group_.broadcast(done, 0).get();
  if (done.span<float>()[0] == 0) return false;
  if (rank_ != 0) {
    is_whole_ = false;
    ++state_->steps;
    state_->position += settings_.batch;
  }
  if (ranks_ > 1)
    for (const Parameter& part : state_->parameters()) group_.broadcast(part.value, 0).get();
  state_->changed();
  return true;
}

// No step is taken: nothing has been harmed by the batch. Many in a row are the parameters' fault.
void Rank::pass_over() {
  if (++passed_over_ >= kMostInARow) throw BadLoss();
  state_->position += settings_.batch;
}

// What the last step has come to is known to be the same everywhere before anybody hears of it.
void Rank::vote() {
  if (ranks_ == 1) return;
  auto digest = static_cast<std::int64_t>(state_->digest());
  auto least = Tensor::from(std::vector<std::int64_t>{digest, ~digest});  // and the greatest
  group_.all_reduce(least, ReduceOp::min).get();
  auto found = least.span<std::int64_t>();
  if (found[0] != digest || found[1] != ~digest)
    throw Disagreement(fmt::format("the parameters diverged between ranks after step {}", state_->steps));
}

Report Rank::train(const Orders& orders) {
  Report report;
  if (!state_) return report.problem = "the rank was restarted", report;
  auto begin = Clock::now();
  leaving_->is_needed = true;
  busy_ = {};
  samples_ = 0;
  wants_to_stop_ = all_stop_ = model_has_thrown_ = false;
  try {
    if (!sums_) throw Disagreement("the rank was restarted");
    bool at_first = settings_.averaging == Averaging::server;  // who alone has all
    if (orders.saves && (!at_first || rank_ == 0)) {
      saver_->begin(*state_, rank_, at_first ? 1 : ranks_);
      report.held_up_ms = std::chrono::ceil<std::chrono::milliseconds>(Clock::now() - begin).count();
    }
    while (state_->steps < orders.until && !all_stop_) {
      step(orders);
      wants_to_stop_ = rank_ == 0 && Clock::now() - begin >= std::chrono::milliseconds(orders.most_ms);
    }
    vote();
    count_epochs(static_cast<double>(samples_) / static_cast<double>(model_->samples()));
  } catch (const std::exception& error) {
    report.is_bad = dynamic_cast<const BadLoss*>(&error) != nullptr;
    report.position = state_->position + settings_.batch;
    sums_.reset();
    if (ranks_ > 1) group_.leave();
    if (model_has_thrown_) throw;
    report.problem = error.what();
  } catch (...) {  // the model's, and the others need not wait
    if (ranks_ > 1) group_.leave();
    throw;
  }
  if (saver_) report.written = saver_->take(orders.waits_for_saved);
  report.step = state_->steps;
  report.loss = state_->loss;
  report.busy = std::chrono::duration<double>(busy_).count();
  report.samples = samples_;
  report.is_sound = passed_over_ == 0;
  report.must_leave = leaving_->is_asked;
  return report;
}

}  // namespace troupe::train
