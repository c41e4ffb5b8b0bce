#include "tools/troupe/cluster/resource_options.h"

#include <fmt/core.h>

#include <cmath>

#include "core/config/amounts.h"
#include "runtime/agent/machine.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

void set(Resources& out, const std::string& name, double amount) {
  if (auto done = out.set(name, amount); !done) throw UsageError(done.error());
}

double amount_of(const char* option, const std::string& text) {
  auto amount = parse_amount(text);
  if (!amount) throw UsageError(std::string(option) + ": " + amount.error().message);
  return *amount;
}

}  // namespace

void ResourceOptions::add_to(App& app) {
  add_value(app, cpus, {"--cpus", "N", "number of CPUs of the node", "the CPUs available to this process"});
  add_value(app, gpus,
            {"--gpus", "N", "number of GPUs of the node; for tests, it may exceed the real number",
             "the detected GPUs"});
  add_value(app, memory, {"--memory", "SIZE", "memory of the node, such as 8GiB", "the machine's memory"});
  add_repeated(app, others, {"--resource", "NAME=AMOUNT", "custom resource of the node"})
      ->expected(1)
      ->take_all();
  add_value(app, object_memory,
            {"--object-memory", "SIZE", "shared memory for the object store; 0 disables the store",
             "30% of the machine's memory"});
  add_value(app, object_disk,
            {"--object-disk", "SIZE", "disk space for objects that are spilled from memory", "64GiB"});
}

Resources ResourceOptions::resources() const {
  Resources out = detect_resources();
  if (cpus) set(out, "cpu", amount_of("--cpus", *cpus));
  if (gpus) {
    double count = amount_of("--gpus", *gpus);
    if (count != std::floor(count) || count > 1024)
      throw UsageError(fmt::format("--gpus: expected an integer from 0 to 1024, got \"{}\"", *gpus));
    set(out, "gpu", count);
  }
  if (memory) set(out, "memory", static_cast<double>(parse_size_option("--memory", *memory)));
  if (object_memory) (void)parse_size_option("--object-memory", *object_memory);
  if (object_disk) (void)parse_size_option("--object-disk", *object_disk);
  for (const auto& text : others) {
    auto one = parse_resource(text);
    if (!one) throw UsageError("--resource: " + one.error().message);
    if (out.units(one->first) != 0) throw UsageError("--resource: " + one->first + " was given twice");
    set(out, one->first, one->second);
  }
  return out;
}

std::vector<std::string> ResourceOptions::arguments() const {
  std::vector<std::string> out;
  auto add = [&](const char* name, const std::string& value) {
    out.push_back(name);
    out.push_back(value);
  };
  if (cpus) add("--cpus", *cpus);
  if (gpus) add("--gpus", *gpus);
  if (memory) add("--memory", *memory);
  if (object_memory) add("--object-memory", *object_memory);
  if (object_disk) add("--object-disk", *object_disk);
  for (const auto& one : others) add("--resource", one);
  return out;
}

}  // namespace troupe::tools
