// Usage: workflow_probe ACTION FILE [ARGUMENT]. Calls <troupe/workflow.h> for workflow_api_test.py.
#include <troupe/runtime.h>
#include <troupe/workflow.h>

#include <cstdio>
#include <functional>

namespace {

namespace workflow = troupe::workflow;
using namespace std::chrono_literals;

void print(const std::vector<workflow::StepReport>& steps) {
  for (const workflow::StepReport& step : steps)
    std::printf("report %s %s job=%d log=%s\n", step.name.c_str(), name_of(step.state), step.job ? 1 : 0,
                step.log.c_str());
}

workflow::Definition gated(const std::string& loss) {
  return {.steps = {{.name = "deploy", .shell = "echo deploy >> starts", .after = {"good"}},
                    {.name = "train",
                     .shell = "echo train >> starts; echo \"{\\\"loss\\\": $((LOSS))}\" > result.json",
                     .outputs = {"result.json"}}},
          .gates = {{.name = "good", .file = "result.json", .condition = "loss < 5"}},
          .env = {{"LOSS", loss}}};
}

workflow::Definition with_text(const std::string& text) {
  return {.steps = {{.name = "null",
                     .command = {"sh", "-c", R"(printf %s "$1" > argument; printf %s "$TEXT" > variable)",
                                 "sh", text},
                     .env = {{"TEXT", text}}}}};
}

workflow::Definition with_all_settings(const std::string& memory) {
  workflow::JobSettings job{.cpus = 0.5,
                            .gpus = 1,
                            .memory = memory,
                            .resources = {{"license", 2}},
                            .nodes = 1,
                            .launch = "gpu",
                            .node = "a",
                            .labels = {{"zone", "1"}},
                            .queue = "default",
                            .priority = -3,
                            .retries = 4,
                            .estimate = 2min,
                            .time_limit = 1h,
                            .grace_period = 0s,
                            .preemptible = true};
  return {.steps = {{.name = "all", .shell = "true", .job = job}}};
}

void save_with_extras(const std::string& file) {
  workflow::save(
      {.steps = {{.name = "fit", .shell = "echo $item$rate | tee -a starts > $item", .outputs = {"$item"}},
                 {.name = "other", .shell = "false"}}},
      file,
      {.parameters = {{"rate", "1"}},
       .list_parameters = {{"names", {"a", "b"}}},
       .steps = {{"fit", {.foreach = {{"$names"}}, .resume = {"$item"}, .restore = true}}},
       .untracked = {"starts"},
       .keep_versions = 2,
       .keep_size = "1MiB"});
}

void perform(int argc, char** argv) {
  const std::string file = argv[2];
  const std::string argument = argc > 3 ? argv[3] : "";
  const std::map<std::string, std::function<void()>> actions = {
      {"gated", [&] { workflow::save(gated(argument), file); }},
      {"text", [&] { workflow::save(with_text(argument), file); }},
      {"settings", [&] { workflow::save(with_all_settings(argument), file); }},
      {"shell", [&] { workflow::save({.steps = {{.name = "a", .shell = argument}}}, file); }},
      {"after",
       [&] { workflow::save({.steps = {{.name = "a", .shell = "true", .after = {argument}}}}, file); }},
      {"twice", [&] { workflow::save({.steps = {2, {.name = "a", .shell = "true"}}}, file); }},
      {"run", [&] { print(workflow::run(file, {argument})); }},
      {"extras", [&] { save_with_extras(file); }},
      {"request",
       [&] {
         print(workflow::run(file, {},
                             {.parameters = {{"rate", argument}}, .targets = {"fit"}, .force = {"fit@a"}}));
       }},
      {"submit", [&] { workflow::submit(file); }},
      {"submit_in_runtime",
       [&] {
         troupe::Runtime runtime(argc, argv);
         workflow::submit(file);
         std::getchar();
       }},
      {"status", [&] { print(workflow::status(file)); }},
      {"stop", [&] { workflow::stop(file); }}};
  actions.at(argv[1])();
}

}  // namespace

int main(int argc, char** argv) {
  try {
    perform(argc, argv);
    return 0;
  } catch (const workflow::WorkflowFailed& failure) {
    print(failure.steps);
    std::printf("WorkflowFailed: %s\n", failure.what());
  } catch (const std::exception& failure) {
    std::printf("exception: %s\n", failure.what());
  }
  return 1;
}
