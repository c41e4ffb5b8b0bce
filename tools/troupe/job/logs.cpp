// troupe job logs
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <sstream>
#include <thread>

#include "actors/jobs/job_runner.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/client/head_client.h"
#include "tools/troupe/client/log_news.h"
#include "tools/troupe/job/visit.h"

namespace troupe::tools {
namespace {

using jobs::JobOutput;
using jobs::JobPhase;
using jobs::JobState;

struct Options {
  std::optional<std::string> head;
  std::string job;
  std::uint32_t lines = 100;
  bool follows = false;
};

// A node's log has what other actors of the job have written too, each line behind its process and actor.
void read_from_nodes(const JobVisit& visit, std::uint64_t number, std::uint64_t log, JobOutput& to) {
  HeadClient client(visit.head());
  auto request = client.admin().logsRequest();
  request.setTarget("job:" + std::to_string(log));
  request.setLines(kAllLines);
  std::istringstream all(client.wait(request.send()).getText().cStr());
  const std::string mark = " " + jobs::runner_name(number) + ": ";
  JobOutput found;
  for (std::string line; std::getline(all, line);) {
    auto at = line.find(mark);
    if (at == line.npos || at != line.find(' ')) continue;
    found[std::strtoull(line.c_str(), nullptr, 10)].append(line, at + mark.size()).push_back('\n');
  }
  for (auto& [process, text] : found) to[process] = std::move(text);
}

// As a node's log has it: of a progress bar its last state, and a line when it is whole.
std::string as_logged(const std::string& written, bool goes_on) {
  std::string text;
  std::istringstream all(written);
  for (std::string line; std::getline(all, line) && !(goes_on && all.eof());) {
    line.erase(line.find_last_not_of('\r') + 1);
    text.append(line, line.rfind('\r') + 1).push_back('\n');
  }
  return text;
}

// `seen` keeps what earlier looks have found, whose nodes may be gone. The state that the log was read in.
JobState print_news(const JobVisit& visit, std::uint64_t number, LogNews& news, JobOutput& seen) {
  JobState job = visit.job(number);
  if (job.log == 0) return job;
  JobOutput kept = visit.output(number);
  read_from_nodes(visit, number, job.log, seen);
  for (const auto& [process, written] : kept) {
    bool goes_on = job.phase == JobPhase::running && process == kept.rbegin()->first;
    if (seen[process].empty()) seen[process] = as_logged(written, goes_on);
  }
  std::string text;
  for (const auto& [process, lines] : seen) text += lines;
  std::fputs(news.of(std::move(text)).c_str(), stdout);
  std::fflush(stdout);
  return job;
}

int logs(const Options& options) {
  std::uint64_t number = job_number(options.job);
  JobVisit visit(options.head);
  LogNews news(options.lines);
  JobState job;
  JobOutput seen;
  bool is_known = false;
  for (;;) {
    Pause pause;
    try {
      job = print_news(visit, number, news, seen);
      is_known = true;
    } catch (const std::exception&) {
      if (!options.follows || !is_known) throw;
      // The head begins anew.
    }
    if (job.has_ended() || !options.follows) break;
    pause.wait();
  }
  auto n = static_cast<unsigned long long>(number);
  if (!job.note.empty() && job.phase != JobPhase::succeeded)
    std::fprintf(stderr, "job %llu %s: %s\n", n, to_string(job.phase),
                 one_line(job.note, std::string::npos).c_str());
  else if (job.phase == JobPhase::waiting)
    std::fprintf(stderr, "job %llu has not started; `troupe job list` shows the reason\n", n);
  if (job.has_ended() && job.log != 0 && seen.empty())
    std::fprintf(stderr, "job %llu produced no output, or node %s no longer has its log\n", n,
                 one_line(job.node).c_str());
  return kOk;
}

}  // namespace

Run add_job_logs(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("JOB", options->job, "job number")->required();
  add_head_option(app, options->head);
  add_integer(app, options->lines, {"-n,--lines", "N", "number of recent lines to show"}, 0, UINT32_MAX);
  app.add_flag("-f,--follow", options->follows, "stream new output until the job finishes");
  set_help(app, {.examples = {"troupe job logs 7", "troupe job logs --follow 7"}});
  return [options] { return logs(*options); };
}

}  // namespace troupe::tools
