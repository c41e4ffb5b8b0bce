#include <algorithm>
#include <deque>

#include "actors/sweep/stopping/ranks.h"
#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {

std::vector<Bracket> hyperband_brackets(const HyperbandOptions& options) {
  std::int64_t eta = std::max<std::int64_t>(options.eta, 2);
  std::int64_t min = std::max<std::int64_t>(options.min, 1), max = std::max(options.max, min);
  std::vector<std::int64_t> powers{1};
  while (powers.back() <= max / min / eta) powers.push_back(powers.back() * eta);
  auto brackets = static_cast<std::int64_t>(powers.size());
  std::vector<Bracket> found;
  for (std::int64_t s = brackets; s-- > 0;) {
    std::int64_t trials = (brackets * powers[s] + s) / (s + 1);  // Rounded up.
    Bracket& bracket = found.emplace_back();
    for (std::int64_t i = 0; i <= s; ++i) {
      bracket.push_back({static_cast<std::uint32_t>(trials / powers[i]), max / powers[s - i]});
    }
  }
  return found;
}

namespace {

class HyperbandRule final : public Rule {
 public:
  explicit HyperbandRule(const HyperbandOptions& options) : brackets_(hyperband_brackets(options)) {}

  void set_trial_limit(std::uint64_t trials) override {
    limit_ = trials;
    std::uint64_t begun = trials_.empty() ? 0 : trials_.size() - 1;
    for (; limit_ != 0 && vacancies_ > 0 && begun + vacancies_ > limit_; --vacancies_)
      count_arrival(runs_.back());
  }

  bool wants_more() const override {
    return vacancies_ > 0 || limit_ != 0 || runs_.size() < brackets_.size();
  }

  // A surplus trial runs to completion, and belongs to no bracket.
  std::int64_t begins(std::uint32_t number) override {
    if (!wants_more()) return 0;
    if (vacancies_ == 0) open_bracket(number);
    --vacancies_;
    if (number >= trials_.size()) trials_.resize(number + 1);
    trials_[number] = {static_cast<std::uint32_t>(runs_.size() - 1), true};
    return runs_.back().bracket.front().steps;
  }

  Verdict reported(std::uint32_t number, std::int64_t step, double loss) override {
    if (number >= trials_.size() || !trials_[number].runs) return Verdict::go_on;
    Run& run = runs_[trials_[number].bracket];
    if (step < run.bracket[run.rung].steps) return Verdict::go_on;
    bool last = run.rung + 1 == run.bracket.size();
    if (!last) run.paused.emplace_back(loss_or_worst(loss), number);
    leave(number);
    return last ? Verdict::stop : Verdict::pause;
  }

  void ended(std::uint32_t number) override {
    if (number < trials_.size() && trials_[number].runs) leave(number);
  }

  std::optional<Again> next() override {
    if (again_.empty()) return {};
    Again again = again_.front();
    again_.pop_front();
    return again;
  }

 private:
  struct Trial {
    std::uint32_t bracket = 0;
    bool runs = false;
  };
  struct Run {
    Bracket bracket;
    std::size_t missing;  // The number of trials that have not completed the rung.
    std::size_t rung = 0;
    std::vector<Placed> paused = {};
  };

  // The last bracket shrinks to the trials that are left, or its first rung would wait forever.
  void open_bracket(std::uint64_t first_trial) {
    Bracket bracket = brackets_[runs_.size() % brackets_.size()];
    std::uint64_t planned = bracket.front().trials;
    std::uint64_t actual =
        limit_ != 0 && limit_ >= first_trial ? std::min(planned, limit_ - first_trial + 1) : planned;
    for (Rung& rung : bracket)
      rung.trials = static_cast<std::uint32_t>(std::max<std::uint64_t>(rung.trials * actual / planned, 1));
    vacancies_ = bracket.front().trials;
    runs_.push_back({std::move(bracket), vacancies_});
  }

  // When the last trial completes a rung, the best ones are promoted. There are fewer if trials have failed.
  void leave(std::uint32_t number) {
    trials_[number].runs = false;
    count_arrival(runs_[trials_[number].bracket]);
  }

  void count_arrival(Run& run) {
    const Bracket& bracket = run.bracket;
    if (--run.missing > 0 || run.rung + 1 == bracket.size()) return;
    const Rung& rung = bracket[++run.rung];
    std::sort(run.paused.begin(), run.paused.end());
    run.missing = std::min<std::size_t>(rung.trials, run.paused.size());
    for (std::size_t i = 0; i < run.missing; ++i) {
      trials_[run.paused[i].second].runs = true;
      again_.push_back({run.paused[i].second, rung.steps});
    }
    run.paused.clear();
  }

  std::vector<Bracket> brackets_;
  std::vector<Run> runs_;
  std::uint32_t vacancies_ = 0;  // New trials that the last bracket still takes.
  std::uint64_t limit_ = 0;
  std::vector<Trial> trials_;
  std::deque<Again> again_;
};

}  // namespace

std::unique_ptr<Rule> hyperband_rule(const HyperbandOptions& options) {
  return std::make_unique<HyperbandRule>(options);
}

}  // namespace troupe::sweep
