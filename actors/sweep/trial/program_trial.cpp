#include "actors/sweep/trial/program_trial.h"

#include <fmt/core.h>

#include <filesystem>
#include <fstream>

#include "actors/sweep/folder.h"
#include "actors/sweep/trial/bounded_log.h"
#include "actors/sweep/trial/command_line.h"
#include "actors/sweep/trial/leaving.h"
#include "actors/sweep/trial/report_reader.h"
#include "actors/sweep/trial/wandb_module.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/program.h"

namespace troupe::sweep {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::size_t kLastLines = 8;

// What has come to the results file since the last look.
class ResultsFile {
 public:
  explicit ResultsFile(std::string path) : path_(std::move(path)) {}
  void read(ReportReader& to) {
    std::ifstream in(path_, std::ios::binary);
    if (!in) return;
    in.seekg(static_cast<std::streamoff>(at_));
    char bytes[1 << 16];
    while (in.read(bytes, sizeof bytes), in.gcount() > 0) {
      at_ += static_cast<std::uint64_t>(in.gcount());
      to.results({bytes, static_cast<std::size_t>(in.gcount())});
    }
  }

 private:
  std::string path_;
  std::uint64_t at_ = 0;
};

// Of very many reports some are enough; which ones depends on their number alone.
bool counts(std::int64_t nth) { return nth <= 1000 || (nth <= 100'000 ? nth % 100 == 0 : nth % 10'000 == 0); }

void write_file(const std::string& path, const std::string& text) {
  std::ofstream out(path, std::ios::binary);
  out << text;
  out.close();
  if (!out) throw_failure(system_error(errno, "cannot write " + path));
}

ProgramOptions program_of(const Plan& plan, const std::string& folder, const Assignment& trial,
                          const std::string& own) {
  Parameters parameters = plan.space.values(trial.at);
  std::string json = to_json(parameters), json_file = own + "/parameters.json";
  write_file(json_file, json + "\n");
  ProgramOptions out;
  out.command = command_line(plan, parameters, json_file);
  // A program is named as seen from its folder, also where that is not in PATH.
  std::string& first = out.command.front();
  if (first.find('/') == first.npos && std::filesystem::is_regular_file(plan.folder + "/" + first))
    first = "./" + first;
  out.folder = plan.folder;
  out.environment = {"TROUPE_TRIAL=" + std::to_string(trial.trial),
                     "TROUPE_TRIAL_DIR=" + own + "/files",
                     "TROUPE_RESULTS_PATH=" + own + "/results.jsonl",
                     "TROUPE_PARAMETERS=" + json,
                     "TROUPE_PARAMETERS_PATH=" + json_file,
                     "TROUPE_UNTIL=" + std::to_string(trial.until),
                     "PYTHONUNBUFFERED=1"};
  if (plan.answers_wandb) {
    const char* before = std::getenv("PYTHONPATH");
    std::string path = wandb_module(folder);
    if (before != nullptr && *before != '\0') path += std::string(":") + before;
    out.environment.push_back("PYTHONPATH=" + path);
  }
  return out;
}

}  // namespace

void run_program(const Plan& plan, const std::string& folder, const Assignment& trial, Link& link) {
  std::string own = folder_of(folder, trial.trial);
  std::filesystem::create_directories(own + "/files");
  std::filesystem::remove(own + "/results.jsonl");
  BoundedLog log(own + "/log");
  bool goes_on = true;
  std::int64_t reports = 0;
  ReportReader reader(plan, [&](std::int64_t step, Metrics metrics) {
    if (goes_on && counts(++reports)) goes_on = link.report(step, std::move(metrics));
  });
  ResultsFile results(own + "/results.jsonl");
  std::string why, silence;
  bool cancelled = false;
  try {
    ChildProgram program(program_of(plan, folder, trial, own));
    auto limit = Clock::now() + plan.trial_time;
    auto output = [&](std::string_view text) {
      log.write(text);
      reader.output(text);
    };
    while (program.runs(50ms, output)) {
      results.read(reader);
      goes_on = link.flush() && goes_on;
      if (plan.trial_time.count() > 0 && Clock::now() > limit && why.empty())
        why = fmt::format("the trial exceeded trial_time ({}s)", plan.trial_time.count());
      cancelled = cancelled || must_end();
      if (!goes_on || !why.empty() || cancelled) program.end();
    }
    results.read(reader);
    reader.end();
    std::string last = log.last_lines(kLastLines);
    if (goes_on && why.empty() && program.status() != 0)
      why = fmt::format("the program {}{}", program.ending(), last.empty() ? "" : ":\n" + last);
    if (reports == 0) silence = last;  // says why, if there should have been some
  } catch (const Failure& failure) {
    if (link.is_broken()) throw;    // the conductor is gone
    why = failure.error().message;  // the program cannot be started
  }
  log.close();
  if (!why.empty() && !std::filesystem::exists(journal_of(folder)))
    why += fmt::format(
        "\nthe trial ran on {} in a copy of the program's directory, which omits files listed in .gitignore "
        "and files outside that directory",
        context().node_name());
  if (cancelled)
    link.ended(Ending::interrupted,
               context().cancelled() ? "the trial was interrupted" : "its node is draining");
  else
    link.ended(why.empty() ? Ending::complete : Ending::failed, why.empty() ? silence : why);
}

}  // namespace troupe::sweep
