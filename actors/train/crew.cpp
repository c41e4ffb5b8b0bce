#include "actors/train/crew.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <utility>

#include "actors/train/answers.h"
#include "troupe/runtime.h"

namespace troupe::train {
namespace {

using namespace std::chrono_literals;

constexpr auto kLook = 2ms;
constexpr auto kPatience = 1s;  // with one that the others can do without
constexpr auto kAnswer = 60s;   // it may still be writing its part of a checkpoint
constexpr auto kLong = 5s;      // to wait without a word
constexpr auto kNotice = 10s;   // in which it leaves
constexpr int kLast = -1000;    // whoever wants the place comes before it
constexpr int kRetries = 3;     // of a call whose rank died, one after the other

ActorOptions asking(ActorOptions options, const Settings& settings) {
  if (settings.cpus > 0) options.cpus(settings.cpus);
  if (settings.gpus > 0) options.gpus(settings.gpus);
  return options.max_restarts(-1);
}

void tell_why_waiting(const Gang& gang) {
  std::string problem;
  auto asked = gang.waiting();
  std::string why = result_of(asked, problem).value_or("");
  if (!why.empty()) std::fprintf(stderr, "training is waiting for resources: %s\n", why.c_str());
}

}  // namespace

Crew::Crew(const detail::Recipe& recipe, const Settings& settings) {
  bool evaluates = settings.evaluate_every > 0;
  auto count = static_cast<int>(settings.ranks);
  if (!has_reserved_places()) {  // a gang would wait beside them
    Bundle bundle;
    bundle.cpus(settings.cpus).gpus(settings.gpus);
    GangOptions places;
    settings.spreads ? places.spread() : places.pack();
    gang_ = Gang(count + (evaluates ? 1 : 0), bundle, places);
  }
  auto seat = [&](int i) { return asking(gang_.size() > 0 ? gang_.seat(i) : ActorOptions(), settings); };
  for (int i = 0; i < count; ++i) least_.push_back(spawn<Rank>(seat(i), recipe, settings));
  if (evaluates) evaluator_ = spawn<Evaluator>(seat(count), recipe, settings.seed);
  wait_for_places();
  auto places = GangOptions().priority(kLast).preemptible(kNotice);
  for (std::uint32_t i = settings.ranks; i < settings.most_ranks; ++i) {
    Extra& extra = extras_.emplace_back();
    extra.gang = Gang(1, Bundle().cpus(settings.cpus).gpus(settings.gpus), places);
    extra.rank = spawn<Rank>(asking(extra.gang.seat(0), settings), recipe, settings);
    prepare(extra);
  }
}

// Infeasible, when no cluster like this one has them.
void Crew::wait_for_places() const {
  if (gang_.size() == 0) return;
  auto placed = gang_.placed();
  if (!placed.wait_for(kLong)) tell_why_waiting(gang_);
  placed.get();
}

Crew::~Crew() {
  for (auto& rank : least_) (void)rank.kill();
  for (auto& extra : extras_) (void)extra.rank.kill();
  if (evaluator_) (void)evaluator_.kill();
}

void Crew::prepare(Extra& extra) {
  extra.has_joined = false;
  extra.prepared = extra.rank.with(CallOptions().retries(kRetries)).call<&Rank::prepare>();
}

// Those that were with the others are asked anew, since one may be what was lost. They have a second
// together.
void Crew::add_extras() {
  for (Extra& extra : extras_)
    if (extra.has_joined) prepare(extra);
  auto end = std::chrono::steady_clock::now() + kPatience;
  for (Extra& extra : extras_) {
    if (!extra.prepared.wait_for(
            std::max<std::chrono::nanoseconds>(end - std::chrono::steady_clock::now(), 0ns)))
      continue;
    std::string problem;
    extra.has_joined = result_of(extra.prepared, problem).has_value();
    if (!extra.has_joined) prepare(extra);
    if (extra.has_joined) ranks_.push_back(extra.rank);
  }
}

bool Crew::has_more() {
  return std::any_of(extras_.begin(), extras_.end(),
                     [](const Extra& extra) { return !extra.has_joined && extra.prepared.ready(); });
}

// The least are away, perhaps for the very places of the others, who alone have the last steps.
void Crew::relieve_extras() {
  if (ranks_.size() <= least_.size() || std::exchange(has_relieved_, true)) return;
  auto others = std::span(ranks_).subspan(least_.size());
  refuge_.take_from_any(others);
  if (refuge_.is_empty()) return;
  for (auto& rank : others) rank.tell<&Rank::release>();
}

void Crew::prepare_least(State& out) {
  std::vector<Future<std::uint64_t>> prepared;
  for (auto& rank : least_)
    prepared.push_back(rank.with(CallOptions().retries(kRetries)).call<&Rank::prepare>());
  bool has_told = gang_.size() == 0;
  for (auto& one : prepared) {
    if (!one.wait_for(kPatience)) relieve_extras();
    if (!one.wait_for(kLong) && !std::exchange(has_told, true)) tell_why_waiting(gang_);
    out.samples = result_of(one, out.problem).value_or(out.samples);
  }
  if (!out.problem.empty() || has_resumed_) return;
  auto resumed = least_.front().call<&Rank::resume>();
  has_resumed_ = result_of(resumed, out.problem).has_value();
}

Crew::State Crew::form(Formation formation) {
  State out;
  prepare_least(out);
  if (formation.goes_back) refuge_.clear();
  if (out.problem.empty()) refuge_.offer_to(least_.front(), out.problem);
  if (!out.problem.empty()) return out;
  ranks_ = least_;
  add_extras();
  formation.ranks = static_cast<std::uint32_t>(ranks_.size());
  // Rank i is the i-th of them, wherever it runs.
  Group group = ranks_.size() > 1 ? make_group(ranks_, GroupOptions().keep_order()) : Group();
  std::vector<Future<Formed>> joined;
  std::vector<Future<RankView>> seen;
  for (auto& rank : ranks_) {
    joined.push_back(rank.call<&Rank::join>(group, formation));
    seen.push_back(rank.call<&Rank::view>());
  }
  views_.assign(ranks_.size(), {});
  for (std::size_t i = 0; i < ranks_.size(); ++i) {
    auto formed = answer_of(i, joined[i], out.problem);
    auto view = answer_of(i, seen[i], out.problem);
    if (!formed || !view) continue;
    views_[i] = *view;
    out.step = formed->step;
    out.loss = formed->loss;
    if (out.problem.empty()) out.problem = formed->problem;
  }
  return out;
}

// One beyond the least may have lost its place, and would answer when it has another: the others tell that it
// is gone.
template <class R>
std::optional<R> Crew::answer_of(std::size_t rank, Future<R>& future, std::string& problem) {
  if (rank >= least_.size() && !future.wait_for(kAnswer)) {
    if (problem.empty()) problem = "an elastic rank stopped responding";
    return std::nullopt;
  }
  std::string own;
  auto answer = result_of(future, own);
  if (problem.empty()) problem = own;
  return answer;
}

void Crew::begin(const Orders& orders) {
  refuge_.clear();  // all have it
  has_relieved_ = false;
  running_.clear();
  for (auto& rank : ranks_) running_.push_back(rank.call<&Rank::train>(orders));
}

std::vector<Report> Crew::end() {
  std::vector<Report> out;
  for (std::size_t i = 0; i < running_.size(); ++i) {
    std::string problem;
    // An order that had not reached a lost rank waits for its next place.
    while (i < least_.size() && !running_[i].wait_for(kPatience))
      if (running_.back().ready() && !running_[i].wait_for(kPatience)) relieve_extras();
    out.push_back(answer_of(i, running_[i], problem).value_or(Report()));
    if (!problem.empty()) out.back().problem = problem;
    views_[i].busy = out.back().busy;
    views_[i].per_sample =
        out.back().busy / static_cast<double>(std::max<std::uint64_t>(out.back().samples, 1));
  }
  running_.clear();
  return out;
}

void Crew::release(bool is_saved) {
  if (!is_saved) refuge_.take_from_any(ranks_);
  for (auto& rank : ranks_) rank.tell<&Rank::release>();
}

void Crew::evaluate() {
  evaluation_ = evaluator_.with(CallOptions().retries(kRetries))
                    .call<&Evaluator::evaluate>(ranks_.front().call<&Rank::parameters>());
}

std::optional<Numbers> Crew::evaluation() {
  if (!evaluation_.valid()) return std::nullopt;
  while (!evaluation_.wait_for(kLook))
    if (running_.empty() || running_.front().ready()) return std::nullopt;
  std::string problem;
  return result_of(evaluation_, problem);
}

std::optional<Numbers> Crew::evaluate_now() {
  evaluation_ = {};  // of earlier ones
  auto asked = ranks_.front().call<&Rank::evaluate>();
  std::string problem;
  return result_of(asked, problem);
}

std::optional<std::vector<Parameter>> Crew::parameters() {
  auto asked = ranks_.front().call<&Rank::parameters>();
  std::string problem;
  auto found = result_of(asked, problem);
  if (!found) return std::nullopt;
  return read(*found);
}

}  // namespace troupe::train
