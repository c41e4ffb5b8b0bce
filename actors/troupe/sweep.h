// Hyperparameter sweeps that run a function of the program as trials on all nodes. Link troupe::sweep.
//
//   void train(troupe::sweep::Trial& trial) {
//     Model model(trial.get<double>("lr"), trial.get<int>("layers"));
//     for (int epoch = 1; epoch <= 50; ++epoch)
//       if (!trial.report(epoch, {{"loss", model.train()}})) return;
//   }
//
//   troupe::sweep::Sweep sweep;
//   sweep.log_uniform("lr", 1e-5, 0.1).integers("layers", 1, 4).minimize("loss").searcher("tpe").trials(200);
//   auto best = sweep.run<&train>().best;
//
// The sweep's state is stored in a directory, from which run() resumes. `troupe sweep` inspects it.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "troupe/function.h"
#include "troupe/future.h"

namespace troupe::sweep {

class Link;
class SweepController;
struct Plan;
struct PlanSource;
struct Assignment;

using Metrics = std::vector<std::pair<std::string, double>>;

// One trial. The sweep owns it while the function runs, and only the function's thread may use it.
class Trial {
 public:
  std::uint32_t number() const;  // Trial numbers start at 1.
  // Returns a hyperparameter as double, int, std::int64_t, bool or std::string. Throws NotFound for an
  // unknown name and InvalidArgument for another type.
  template <class T>
  T get(const std::string& name) const;
  bool has(const std::string& name) const;  // Returns false for a conditional parameter that is inactive.
  // Reports the metrics of a step, including the sweep's metric. Steps normally start at 1; a negative step
  // throws InvalidArgument. If it returns false, the trial must save its files and return.
  bool report(std::int64_t step, const Metrics& values);
  // Returns the step after which report() will return false, or 0 if that is not known.
  std::int64_t until() const;
  // Returns the step at which the trial, or the trial whose checkpoint it got, was last paused, or 0.
  std::int64_t resumed_step() const;
  // Returns the directory for the trial's checkpoints, and creates it on first use. A retried or resumed
  // trial gets the same directory. The directories of the best trials are kept.
  std::string directory() const;

  // Only the library constructs trials.
  Trial(const Plan& plan, const Assignment& assignment, std::string sweep, Link& link)
      : plan_(plan), assignment_(assignment), sweep_(std::move(sweep)), link_(link) {}

 private:
  double real(const std::string& name) const;
  std::int64_t whole(const std::string& name) const;
  bool truth(const std::string& name) const;
  std::string text(const std::string& name) const;

  const Plan& plan_;
  const Assignment& assignment_;
  std::string sweep_;
  Link& link_;
};

struct Best {
  std::uint32_t trial = 0;  // It is 0 if no trial has reported the metric.
  double value = 0;
  std::string parameters;        // The hyperparameters as JSON.
  std::vector<double> values{};  // The value of each metric.
};
struct Result {
  Best best;
  std::uint32_t trials = 0, complete = 0, stopped = 0, failed = 0;
  std::int64_t steps = 0;                     // The total over all trials.
  std::string path;                           // See directory().
  std::uint32_t timed_out = 0, diverged = 0;  // `failed` includes them.
  std::vector<Best>
      pareto_front{};  // In a sweep with several metrics, the trials that no other trial dominates.

  // Returns the sweep's directory, which contains trials.csv.
  const std::string& directory() const { return path; }
};

namespace detail {

using Launch =
    std::function<Future<void>(const FunctionOptions&, const Handle<SweepController>&, std::uint32_t worker,
                               const std::string& source, const std::string& directory)>;
Result run(const std::string& text, const std::string& directory, const Launch& launch);
// Runs the sweep for which `troupe sweep run` started this program. Returns false if there is none.
bool run_asked(const Launch& launch);
void run_functions(const Handle<SweepController>& conductor, std::uint32_t worker, const std::string& source,
                   const std::string& directory, void (*function)(Trial&));

template <auto F>
void work(const Handle<SweepController>& conductor, std::uint32_t worker, const std::string& source,
          const std::string& directory) {
  run_functions(conductor, worker, source, directory, F);
}
template <auto F>
Future<void> launch(const FunctionOptions& options, const Handle<SweepController>& conductor,
                    std::uint32_t worker, const std::string& source, const std::string& directory) {
  return submit<&work<F>>(options, conductor, worker, source, directory);
}

}  // namespace detail

// Configures and runs a sweep. The defaults are those of sweep files (docs/guides/sweeps.md).
class Sweep {
 public:
  Sweep& uniform(const std::string& name, double min, double max);
  Sweep& log_uniform(const std::string& name, double min, double max);
  Sweep& integers(const std::string& name, std::int64_t min, std::int64_t max);
  Sweep& values(const std::string& name, std::initializer_list<double> values);
  Sweep& values(const std::string& name, std::initializer_list<const char*> values);
  Sweep& minimize(const std::string& metric);
  Sweep& maximize(const std::string& metric);
  Sweep& searcher(const std::string& name);  // random (default), grid, sobol, tpe, bayes, cma-es
  Sweep& trials(std::uint32_t max);
  // Sets any other key of a sweep file to a YAML value: set("troupe.stopping", "{type: asha, max: 81}").
  // The key "parameters.NAME" adds a parameter, such as a conditional one.
  Sweep& set(const std::string& key, const std::string& value);
  // Sets the directory for the sweep's state (default: sweeps/PROGRAM).
  Sweep& directory(std::string path) {
    directory_ = std::move(path);
    return *this;
  }

  // Returns when all trials have finished. It resumes an unfinished sweep in the directory, and returns the
  // stored result of a finished sweep. Throws InvalidArgument for invalid settings.
  template <auto F>
  Result run() const {
    return detail::run(text(), directory_, detail::launch<F>);
  }

 private:
  std::string text() const;
  Sweep& parameter(const std::string& name, const std::string& yaml);

  std::string directory_;
  std::vector<std::pair<std::string, std::string>> parameters_, keys_;
};

// If `troupe sweep run FILE` started this program and the file sets `functions: true`, runs the sweep and
// returns true. Otherwise, returns false immediately.
template <auto F>
bool run_when_asked() {
  return detail::run_asked(detail::launch<F>);
}

template <class T>
T Trial::get(const std::string& name) const {
  if constexpr (std::is_same_v<T, bool>)
    return truth(name);
  else if constexpr (std::is_integral_v<T>)
    return static_cast<T>(whole(name));
  else if constexpr (std::is_floating_point_v<T>)
    return static_cast<T>(real(name));
  else
    return text(name);
}

}  // namespace troupe::sweep
