// The program in docs/guides/workflows.md.
#include <troupe/workflow.h>

#include <cstdio>

int main() {
  namespace workflow = troupe::workflow;
  workflow::Definition definition;
  definition.steps.push_back(
      {.name = "prepare", .shell = "seq 100 > numbers.txt", .outputs = {"numbers.txt"}});
  for (std::string lines : {"10", "20"}) {
    definition.steps.push_back({.name = "split_" + lines,
                                .command = {"split", "-l", lines, "numbers.txt", "parts_" + lines + "_"},
                                .inputs = {"numbers.txt"},
                                .job = {.cpus = 1, .retries = 2}});
  }
  workflow::save(definition, "splits/workflow.yaml");
  for (const workflow::StepReport& step : workflow::run("splits/workflow.yaml"))
    std::printf("%s %s\n", step.name.c_str(), name_of(step.state));
}
