// The actor that knows all jobs which were submitted: who submitted them may go.
//
// Owner: the cluster: detached and durable, one of its name. Jobs that run do not need it until they end.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "actors/jobs/job_outputs.h"
#include "actors/jobs/job_runner.h"
#include "actors/jobs/job_table.h"
#include "troupe/durable.h"
#include "troupe/future.h"
#include "troupe/timer.h"

namespace troupe::jobs {

inline constexpr const char* kKeeperName = "troupe.jobs";

class JobKeeper {
 public:
  JobKeeper();

  // Calls say what time it is, as they may run again.
  void submit(std::uint64_t number, const JobPlan& plan, std::int64_t now);
  void stop(std::uint64_t number);  // NotFound; one that has ended stays as it is
  std::map<std::uint64_t, JobState> jobs() const { return table_.all(); }
  JobOutput output(std::uint64_t number) const { return outputs_.of(number); }

  // For runners.
  bool begin(std::uint64_t number, const std::string& node, std::uint64_t log, std::int64_t now);
  bool end(std::uint64_t number, std::int32_t status, const std::string& how, std::int64_t now);
  void lose(std::uint64_t number, const std::string& why, std::int64_t now);
  void yield(std::uint64_t number, std::int64_t now);
  void lose_node(std::uint64_t number, std::int64_t now);
  void wrote(std::uint64_t number, std::uint64_t process, std::uint64_t end, const std::string& text);

  void forget(std::uint64_t number);  // one that was refused

  void save(Writer& to) const;
  void load(Reader& from);

 private:
  struct Known {
    Handle<JobRunner> runner;
    Future<Error> end;
    bool is_told = false;  // to stop
  };
  void look_after();
  void look_after(std::uint64_t number, const JobState& job, Known& known);
  void show();
  void look_for_nodes();

  JobTable table_;
  std::map<std::uint64_t, std::optional<JobPhase>> shown_;
  JobOutputs outputs_;
  // Not kept: found out again.
  std::map<std::uint64_t, Known> known_;
  std::map<std::string, std::int64_t> gone_;  // nodes with jobs, and since when
  int looks_ = 0;
  Handle<JobKeeper> self_;
  RepeatingTimer timer_;
};

}  // namespace troupe::jobs

template <>
inline constexpr auto troupe::actor<troupe::jobs::JobKeeper> =
    troupe::describe<troupe::jobs::JobKeeper>("troupe::jobs::JobKeeper")
        .methods<&troupe::jobs::JobKeeper::submit, &troupe::jobs::JobKeeper::stop,
                 &troupe::jobs::JobKeeper::jobs, &troupe::jobs::JobKeeper::begin,
                 &troupe::jobs::JobKeeper::end, &troupe::jobs::JobKeeper::lose,
                 &troupe::jobs::JobKeeper::yield, &troupe::jobs::JobKeeper::lose_node,
                 &troupe::jobs::JobKeeper::forget, &troupe::jobs::JobKeeper::wrote,
                 &troupe::jobs::JobKeeper::output>();
