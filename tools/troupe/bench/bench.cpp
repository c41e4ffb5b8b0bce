// troupe bench CASE…: runs the benchmark program, which lies beside this one, on a local cluster of its own.
// Cases between hosts run between network namespaces. Scripts run the cases of batch jobs, language
// models and libtorch.
#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/own_program.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

// Returns the script that runs the case, or an empty string.
std::string script_of_case(const std::string& name) {
  if (name.starts_with("job_") && name != "job_usage") return "jobs";  // That one needs no cluster.
  if (name.starts_with("workflow_")) return "workflows";
  if (name == "train_ddp" || name == "train_memory" || name.starts_with("train_zero3")) return "train_torch";
  if (name.starts_with("finetune_")) return "finetune";
  if (name.starts_with("parallel_")) return "parallel";
  if (name.starts_with("cluster_")) return "cluster";
  if (name.starts_with("python_") || name == "sweep_python" || name.starts_with("train_python"))
    return "python_calls";
  if (name.starts_with("serve_asgi") || name == "serve_composed") return "serve_python";
  if (name.starts_with("shuffle_")) return "shuffle";
  if (name == "sweep_quality" || name == "serve_embeddings") return name;
  for (const char* prefix :
       {"data_parquet", "data_chat", "data_shuffle", "data_images", "data_batches", "data_driver"})
    if (name.starts_with(prefix)) return "data_pipelines";
  return name.starts_with("serve_llm") ? "serve_llm" : "";
}

}  // namespace

Run add_bench(App& app) {
  struct Options {
    std::vector<std::string> cases;
    bool json = false, list = false;
    int runs = 0;
  };
  auto options = std::make_shared<Options>();
  app.add_option("CASE", options->cases, "benchmark cases to run");
  app.add_flag("--json", options->json, "print one JSON object per case");
  app.add_flag("--list", options->list, "list the available cases");
  add_integer(app, options->runs,
              {"--runs", "N", "number of runs per case; the median is reported", "5 for most cases"}, 1,
              1'000'000);
  set_help(app, {.examples = {"troupe bench --list", "troupe bench actor_sync --runs 3"}});
  return [options]() -> int {
    namespace fs = std::filesystem;
    fs::path folder = fs::read_symlink("/proc/self/exe").parent_path();
    std::string troupe = folder / "troupe", bench = folder / "troupe-bench", hosts = folder / "hosts";
    if (!fs::exists(bench))
      throw Failed("the benchmark is not built: cmake --build build/release --target troupe-bench");
    if (options->list)
      replace_process({"/bin/sh", "-c", R"(for program in "$0" "$@"; do "$program" --list || exit; done)",
                       bench, folder / "jobs", folder / "workflows", folder / "serve_llm",
                       folder / "train_torch", folder / "data_pipelines", folder / "finetune",
                       folder / "parallel", folder / "sweep_quality", folder / "shuffle",
                       folder / "serve_embeddings", folder / "cluster", folder / "python_calls",
                       folder / "serve_python"});
    if (options->cases.empty()) throw UsageError("CASE is required; --list shows the available cases");
    std::string script = script_of_case(options->cases.front());
    if (std::ranges::any_of(options->cases, [&](const auto& name) { return script_of_case(name) != script; }))
      throw UsageError("these cases need different clusters; run them in separate commands");
    // How many far hosts a case needs, and the rate of each host's link.
    static const std::map<std::string, std::string> remote = {
        {"actor_remote_sync", "1"}, {"actor_remote_async", "1"},     {"silent_host", "1"},
        {"object_pull", "1"},       {"object_broadcast", "8@1gbit"}, {"object_broadcast_unlimited", "8"},
        {"actor_fanout", "8"},      {"actor_fanout_shared", "8"}};
    std::set<std::string> places;  // "": this host alone
    for (auto& name : options->cases) {
      auto at = remote.find(name);
      places.insert(at == remote.end() ? "" : at->second);
    }
    if (places.size() > 1)
      throw UsageError("these cases need different hosts or network links; run them separately");
    const std::string& far = *places.begin();
    // Polling is set for a whole cluster: a case that needs it otherwise comes alone.
    std::vector<std::string> line;
    if (!script.empty())
      line = {folder / script};
    else if (!far.empty())
      line = {hosts, far, troupe, bench, bench};
    else
      line = {troupe, "run", "--local", "--forget", bench};
    for (auto& name : options->cases) line.push_back(name);
    if (options->json) line.push_back("--json");
    if (options->runs > 0) line.insert(line.end(), {"--runs", std::to_string(options->runs)});
    replace_process(std::move(line));
  };
}

}  // namespace troupe::tools
