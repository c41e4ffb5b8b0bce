// troupe sweep preview: what a sweep file would do, without doing it.
#include <cstdio>
#include <fstream>
#include <memory>
#include <sstream>

#include "actors/sweep/stopping/rules.h"
#include "actors/sweep/view.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/sweep/sweep.h"

namespace troupe::tools {
namespace {

void print_steps(const char* what, const std::vector<std::int64_t>& steps) {
  std::printf("%s", what);
  for (std::size_t i = 0; i < steps.size() && i < 12; ++i)
    std::printf("%s %lld", i == 0 ? "" : ",", static_cast<long long>(steps[i]));
  std::printf("%s\n", steps.size() > 12 ? ", …" : "");
}

void print_brackets(const sweep::HyperbandOptions& options) {
  Table table({"BRACKET", "TRIALS", "STEPS", "ALL STEPS"});
  std::int64_t sum = 0;
  auto brackets = sweep::hyperband_brackets(options);
  for (std::size_t b = 0; b < brackets.size(); ++b) {
    std::int64_t before = 0;
    for (const sweep::Rung& rung : brackets[b]) {
      std::int64_t steps = rung.trials * (rung.steps - before);
      table.add({std::to_string(b + 1), std::to_string(rung.trials), std::to_string(rung.steps),
                 std::to_string(steps)});
      before = rung.steps;
      sum += steps;
    }
  }
  std::printf("%sin all %lld steps, where paused trials go on from what they have saved\n",
              table.text().c_str(), static_cast<long long>(sum));
}

int preview(const std::string& file, const std::vector<std::string>& changes) {
  using Kind = sweep::Stopping::Kind;
  std::ifstream in(file, std::ios::binary);
  std::ostringstream text;
  text << in.rdbuf();
  if (!in) throw Failed("cannot read " + file + ": is it there?");
  sweep::Plan plan = sweep::read_plan({file, text.str(), "", changes});
  std::printf("searcher: %s\n", plan.searcher.c_str());
  if (plan.space.places() != 0)
    std::printf("places on the grid: %llu\n", static_cast<unsigned long long>(plan.space.places()));
  if (plan.trials != 0) std::printf("trials: at most %u\n", plan.trials);
  const sweep::Stopping& stopping = plan.stopping;
  if (stopping.kind == Kind::bands)
    print_steps("the worse trials end at the steps",
                sweep::band_steps({stopping.min, stopping.max, stopping.brackets,
                                   static_cast<double>(stopping.eta), false}));
  if (stopping.kind == Kind::asha)
    print_steps(stopping.promote ? "trials pause at the steps" : "the worse trials end at the steps",
                sweep::rung_steps({stopping.min, stopping.max, stopping.eta}));
  if (stopping.kind == Kind::median)
    std::printf("trials end when they are worse than half of those before\n");
  if (stopping.kind == Kind::hyperband) print_brackets({stopping.min, stopping.max, stopping.eta});
  std::printf("the first three:\n");
  for (std::uint32_t number = 1; number <= 3; ++number) {
    sweep::SweepState state(plan);
    for (std::uint32_t i = 1; i < number; ++i)
      if (auto record = state.next()) state.apply(*record);
    if (auto record = state.next()) std::printf("  %s\n", sweep::show(plan.space.values(record->at)).c_str());
  }
  return kOk;
}

}  // namespace

Run add_sweep_preview(CLI::App& app) {
  auto file = std::make_shared<std::string>();
  auto changes = std::make_shared<std::vector<std::string>>();
  app.add_option("FILE", *file, "the sweep file")->required();
  app.add_option("--set", *changes, "another value of the file: --set troupe.retries=2");
  return [file, changes] { return preview(*file, *changes); };
}

}  // namespace troupe::tools
