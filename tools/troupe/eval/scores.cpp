#include "tools/troupe/eval/scores.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "actors/serve/registry/registry.h"
#include "core/text/strings.h"
#include "tools/client/table.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

using finetune::Json;

double error_of(const Json& score) {
  return score.at("stderr").is_number() ? score.at("stderr").get<double>() : 0;
}

// Returns null if the task does not say which direction is better.
Json has_regressed(const Json& score, const Json& baseline, double tolerance) {
  if (!score.at("higher_is_better").is_boolean()) return {};
  if (!baseline.at("value").is_number()) return false;
  if (!score.at("value").is_number()) return true;
  double gain = score.at("value").get<double>() - baseline.at("value").get<double>();
  if (score.at("higher_is_better") == false) gain = -gain;
  // The same scores in another order may have another sum.
  double rounding = 1e-12 * std::abs(baseline.at("value").get<double>());
  return gain < -tolerance * std::hypot(error_of(score), error_of(baseline)) - rounding;
}

std::string show_number(const Json& number) {
  return number.is_number() ? fmt::format("{:.4f}", number.get<double>()) : "-";
}

}  // namespace

void compare_scores(Json& evaluation, const Json& baseline, double tolerance) {
  int regressions = 0;
  int compared = 0;
  for (const auto& [task, scores] : evaluation.at("scores").items()) {
    for (const auto& [metric, score] : scores.items()) {
      score["regressed"] = has_regressed(score, baseline.at("scores").at(task).at(metric), tolerance);
      regressions += score["regressed"] == true ? 1 : 0;
      compared += score["regressed"].is_null() ? 0 : 1;
    }
  }
  evaluation["baseline"] = {{"model", baseline.at("model")},
                            {"settings", baseline.at("settings")},
                            {"scores", baseline.at("scores")}};
  evaluation["tolerance"] = tolerance;
  // Without any comparison, a gate must not open.
  evaluation["regressions"] = compared > 0 ? Json(regressions) : Json();
}

std::string describe_scores(const Json& evaluation) {
  bool has_baseline = evaluation.contains("baseline");
  std::vector<std::string> titles = {"TASK", "METRIC", "SCORE", "STDERR"};
  if (has_baseline) titles.insert(titles.end(), {"BASELINE", "STDERR", "REGRESSED"});
  Table table(titles);
  for (const auto& [task, scores] : evaluation.at("scores").items()) {
    for (const auto& [metric, score] : scores.items()) {
      std::vector row = {task, metric, show_number(score.at("value")), show_number(score.at("stderr"))};
      if (has_baseline) {
        const Json& before = evaluation.at("baseline").at("scores").at(task).at(metric);
        const char* verdict = score.at("regressed") == true ? "yes" : "no";
        row.insert(row.end(), {show_number(before.at("value")), show_number(before.at("stderr")),
                               score.at("regressed").is_null() ? "unknown direction" : verdict});
      }
      table.add(row);
    }
  }
  std::string title = evaluation.at("model");
  if (has_baseline) title += ", against " + evaluation.at("baseline").at("model").get<std::string>();
  return fmt::format("{} ({})\n{}", one_line(title, 1000), evaluation.at("created").get<std::string>(),
                     table.text());
}

bool store_evaluation(Blobs& blobs, const serve::ModelVersion& version, Json evaluation,
                      const std::filesystem::path& samples) {
  serve::Registry registry(blobs);
  if (std::ranges::count(registry.versions(version.model), version.record, &serve::ModelVersion::record) == 0)
    return false;
  std::string blob = blobs.add_file(samples);
  evaluation["samples"] = blob;
  registry.add_evaluation(version, text::dump_json(evaluation), blob);
  return true;
}

std::vector<Json> stored_evaluations(Blobs& blobs, const serve::ModelVersion& version) {
  std::vector<Json> all;
  for (const std::string& blob : serve::Registry(blobs).evaluations(version)) {
    all.push_back(Json::parse(blobs.read(blob)));
    if (all.back()["troupe_evaluation"] != kEvaluationFormat)
      throw Failed(fmt::format("an evaluation of {} has the format {}, and this release reads format {}",
                               version.name(), all.back()["troupe_evaluation"].dump(), kEvaluationFormat));
  }
  std::ranges::sort(all, {}, [](const Json& one) { return one.at("created").get<std::string>(); });
  return all;
}

}  // namespace troupe::tools
