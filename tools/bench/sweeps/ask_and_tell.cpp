// Runs the search of a sweep for studies.py, without a cluster. The argument is the text of a sweep file.
//
// The input line `0` asks for a trial, and is answered by `[NUMBER, PARAMETERS]`, where the number is 0 if no
// trial can start. `NUMBER LOSS...` tells a trial's result, or without losses its failure.
#include <iostream>
#include <sstream>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {
namespace {

void ask(const Plan& plan, SweepState& state) {
  Record start = state.next().value_or(Record());
  state.apply(start);
  std::string parameters = start.trial == 0 ? "{}" : to_json(plan.parameters(start.trial, start.at));
  std::cout << "[" << start.trial << ", " << parameters << "]\n" << std::flush;
}

void tell(SweepState& state, std::uint32_t trial, std::istream& losses) {
  Metrics metrics;
  for (double loss = 0; losses >> loss;) metrics.emplace_back("loss" + std::to_string(metrics.size()), loss);
  Record end;
  end.kind = Record::Kind::end;
  end.trial = trial;
  end.attempt = 1;
  end.ending = metrics.empty() ? Ending::failed : Ending::complete;
  state.judge(trial, 1, {1, std::move(metrics)}, 0);
  state.apply(end);
}

}  // namespace
}  // namespace troupe::sweep

int main(int argc, char** argv) {
  using namespace troupe::sweep;
  if (argc != 2) return 2;
  Plan plan = read_plan({"the argument", argv[1], ".", {}});
  SweepState state(plan);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::uint32_t trial = 0;
    words >> trial;
    if (trial == 0) {
      ask(plan, state);
    } else {
      tell(state, trial, words);
    }
  }
}
