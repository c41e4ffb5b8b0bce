// troupe logs TARGET
#include <cstdio>
#include <map>
#include <sstream>

#include "actors/jobs/queries.h"
#include "tools/client/job_output.h"
#include "tools/client/log_follower.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  std::string target;
  std::uint32_t lines = 100;
  bool follows = false;
};

std::string read_log(HeadClient& client, const Options& options, std::uint32_t lines) {
  auto request = client.admin().logsRequest();
  request.setTarget(options.target);
  request.setLines(lines);
  return client.wait(request.send()).getText();
}

// Logs of several nodes come one after the other, each below its title.
std::map<std::string, std::string> by_node(const std::string& text) {
  std::map<std::string, std::string> out;
  std::string title;
  std::istringstream all(text);
  for (std::string line; std::getline(all, line);) {
    if (line.rfind("== node ", 0) == 0)
      title = line + "\n";
    else
      (out[title] += line) += '\n';
  }
  return out;
}

bool has_ended(HeadClient& client, const std::string& target) {
  if (target.rfind("job:", 0) != 0) return false;
  auto answer = client.wait(client.admin().jobsRequest().send());
  for (auto job : answer.getJobs())
    if (target == "job:" + std::to_string(job.getJob())) return job.getEndedUnix() != 0;
  return true;
}

int follow(HeadClient& client, const Options& options) {
  std::map<std::string, LogFollower> nodes;
  std::string shown;  // the node whose lines came last
  for (bool ends = false; !ends;) {
    Pause pause;
    ends = has_ended(client, options.target);
    for (auto& [title, text] : by_node(read_log(client, options, kAllLines))) {
      std::string news = nodes.try_emplace(title, options.lines).first->second.of(std::move(text));
      if (news.empty()) continue;
      if (shown != title) std::fputs((shown = title).c_str(), stdout);
      std::fputs(news.c_str(), stdout);
    }
    std::fflush(stdout);
    if (!ends) pause.wait();
  }
  return kOk;
}

// Returns false if the target is not a batch job.
bool print_batch_job_log(const Options& options) {
  if (!options.target.starts_with("job:")) return false;
  std::optional<jobs::JobName> name = jobs::try_parse_job_name(options.target);
  if (!name) return false;
  jobs::JobSession session(options.head);
  if (!jobs::is_batch_job(session.client(), name->id)) return false;
  print_job_log(session, jobs::resolve_job(session.client(), *name),
                {.lines = options.lines, .follows = options.follows});
  return true;
}

int logs(const Options& options) {
  if (print_batch_job_log(options)) return kOk;
  HeadClient client(options.head);
  if (options.follows) return follow(client, options);
  std::fputs(read_log(client, options, options.lines).c_str(), stdout);
  return kOk;
}

}  // namespace

Run add_logs(App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("TARGET", options->target, "actor ID, actor name or job:NUMBER")->required();
  add_integer(app, options->lines, {"-n,--lines", "N", "number of recent lines to show per node"}, 1,
              1'000'000'000);
  app.add_flag("-f,--follow", options->follows, "stream new output; for a job, until it finishes");
  set_help(app, {.examples = {"troupe logs counter -n 20", "troupe logs --follow job:7"}});
  add_head_option(app, options->head);
  return [options] { return logs(*options); };
}

}  // namespace troupe::tools
