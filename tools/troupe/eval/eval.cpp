// troupe eval
#include <fmt/core.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "actors/serve/registry/registry.h"
#include "core/config/find_cluster.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/request_options.h"
#include "tools/troupe/eval/commands.h"
#include "tools/troupe/eval/harness.h"
#include "tools/troupe/eval/models.h"
#include "tools/troupe/eval/scores.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using finetune::Json;

struct EvalOptions {
  std::string model, against, base, baseline_base, output;
  std::vector<std::string> tasks, include_paths, model_arguments, baseline_arguments, harness_arguments;
  std::optional<std::int64_t> step, fewshot, limit;
  std::int64_t batch_size = 1;
  double tolerance = 0;
  bool uses_chat_template = false, shows = false, json = false;
  std::optional<std::string> head;
  RequestOptions job;
};

// It has the copies of the models, the request and the harness's results.
class WorkDirectory {
 public:
  explicit WorkDirectory(const fs::path& parent) {
    std::string name = fs::absolute(parent) / ".troupe-eval-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr)
      throw Failed(fmt::format("cannot create a directory in {}: {}", parent.string(), std::strerror(errno)));
    path = name;
  }
  ~WorkDirectory() {
    std::error_code ignored;
    fs::remove_all(path, ignored);
  }
  WorkDirectory(const WorkDirectory&) = delete;
  WorkDirectory& operator=(const WorkDirectory&) = delete;

  fs::path path;
};

Json parse_keywords(const char* option, const std::vector<std::string>& words) {
  Json keywords = Json::object();
  for (const std::string& word : words) {
    std::size_t equals = word.find('=');
    if (equals == 0 || equals == std::string::npos)
      throw UsageError(fmt::format("{}: expected KEY=VALUE, got \"{}\"", option, word));
    std::string value = word.substr(equals + 1);
    // The harness's own command takes the spellings of Python.
    if (value == "True" || value == "False") value = value == "True" ? "true" : "false";
    keywords[word.substr(0, equals)] = Json::accept(value) ? Json::parse(value) : Json(value);
  }
  return keywords;
}

// The result names the model, so an argument must not replace it.
Json parse_model_arguments(const char* option, const std::vector<std::string>& words) {
  Json arguments = parse_keywords(option, words);
  for (const char* key : {"pretrained", "model", "base_url"})
    if (arguments.contains(key))
      throw UsageError(
          fmt::format("{} {} is not allowed; name the model as MODEL or in --against", option, key));
  return arguments;
}

// These apply to both models.
Json describe_settings(const EvalOptions& options) {
  Json harness = {{"batch_size", options.batch_size}, {"apply_chat_template", options.uses_chat_template}};
  if (options.fewshot) harness["num_fewshot"] = *options.fewshot;
  if (options.limit) harness["limit"] = *options.limit;
  harness.update(parse_keywords("--harness-arg", options.harness_arguments));
  for (const char* cache : {"use_cache", "cache_requests"})
    if (harness.contains(cache))
      throw UsageError(fmt::format(
          "--harness-arg {} is not allowed, because that cache may answer for another model or task", cache));
  if (harness.contains("metadata") && !harness["metadata"].is_object())
    throw UsageError("--harness-arg metadata must be a JSON object, got " + harness["metadata"].dump());
  Json tasks = Json::array();
  for (const std::string& list : options.tasks) {
    for (const std::string& task : split_option_list(list)) {
      if ((task.ends_with(".yaml") || task.ends_with(".yml")) && !fs::is_regular_file(task))
        throw Failed(fmt::format("the task file {} does not exist", task));
      tasks.push_back(task);
    }
  }
  for (const std::string& path : options.include_paths)
    if (!fs::is_directory(path)) throw Failed("--include-path must be a directory, got " + path);
  return {{"tasks", tasks}, {"include_paths", options.include_paths}, {"harness_arguments", harness}};
}

// Returns nothing if the harness is to run in this process's place: in a job or a trial, which has its
// resources already, or without a cluster.
std::optional<jobs::JobRequest> job_to_submit(const App& app, const EvalOptions& options) {
  jobs::JobRequest request = parsed_request(app, options.job);
  if (request.nodes != 1) throw UsageError(fmt::format("--nodes must be 1, got {}", request.nodes));
  if (request.uploads || !request.workdir.empty())
    throw UsageError("an evaluation runs in the current directory; omit --workdir and --upload-workdir");
  bool has_job_options = std::ranges::any_of(jobs::job_options(), [&](const jobs::JobOption& option) {
    return option.scope == jobs::JobOption::Scope::allocation && app.count(option.flag()) > 0;
  });
  if (options.head || has_job_options) return request;
  if (std::getenv("TROUPE_JOB") != nullptr || std::getenv("TROUPE_TRIAL_DIR") != nullptr) return {};
  bool has_cluster = find_cluster() || has_user_token() || !environment_value("TROUPE_HEAD").empty();
  return has_cluster ? std::optional(request) : std::nullopt;
}

bool is_on_loopback(const EvaluatedModel& model) {
  std::string url = model.source.value("url", "");
  return url.find("://127.") != std::string::npos || url.find("://[::1]") != std::string::npos;
}

void print_evaluation(const EvalOptions& options, const Json& evaluation) {
  fmt::print("{}", options.json ? text::dump_json(evaluation) + "\n" : describe_scores(evaluation));
}

// The result comes last, so its presence means that the directory is complete.
void write_output_files(const fs::path& output, const Json& evaluation,
                        const std::vector<fs::path>& samples) {
  if (output.empty()) return;
  for (std::size_t i = 0; i < samples.size(); ++i) {
    fs::path copy = output / (i == 0 ? "samples.jsonl" : "baseline_samples.jsonl");
    fs::copy_file(samples[i], copy);
    fs::permissions(copy, fs::perms::owner_write, fs::perm_options::add);
  }
  finetune::write_json_file(output / "result.json", evaluation);
}

// A gate must not see the result of an earlier evaluation after this one has failed.
void clear_output(const fs::path& output) {
  if (output.empty()) return;
  fs::create_directories(output);
  if (fs::exists(output / "result.json") &&
      !finetune::read_json_object(output / "result.json").contains("troupe_evaluation"))
    throw Failed((output / "result.json").string() + " is not from `troupe eval`; choose another --output");
  for (const char* name : {"result.json", "samples.jsonl", "baseline_samples.jsonl"})
    fs::remove(output / name);
}

int show_evaluations(const EvalOptions& options) {
  Blobs blobs;
  serve::ModelVersion version = serve::Registry(blobs).find(options.model);
  std::vector<Json> all = stored_evaluations(blobs, version);
  if (all.empty()) throw Failed(version.name() + " has no evaluation");
  for (const Json& evaluation : all) print_evaluation(options, evaluation);
  write_output_files(options.output, all.back(), {blobs.path(all.back().at("samples"))});
  return kOk;
}

int evaluate(const App& app, const EvalOptions& options) {
  clear_output(options.output);
  if (options.tasks.empty() != options.shows)
    throw UsageError("pass either a TASK or --show, as in `troupe eval chat@2 hellaswag`");
  if (options.shows) return show_evaluations(options);
  Json settings = describe_settings(options);
  std::vector<Json> arguments = {parse_model_arguments("--model-arg", options.model_arguments),
                                 parse_model_arguments("--baseline-arg", options.baseline_arguments)};
  if (!options.against.empty() && !arguments[0].empty() && arguments[1].empty())
    std::fputs("warning: --model-arg does not apply to the baseline, which takes --baseline-arg\n", stderr);
  if (options.against == "base" && !options.baseline_base.empty())
    throw UsageError("--baseline-base requires an adapter in --against, got base");
  std::optional<jobs::JobRequest> job = job_to_submit(app, options);
  WorkDirectory work(job ? fs::current_path() : fs::temp_directory_path());
  ModelFinder finder(work.path, options.head, options.base, "--base");
  ModelFinder baseline_finder(work.path, options.head, options.baseline_base, "--baseline-base");
  std::vector<EvaluatedModel> models = {finder.find(options.model, options.step)};
  if (!options.against.empty())
    models.push_back(options.against == "base" ? finder.find_base(models[0])
                                               : baseline_finder.find(options.against));
  if (job && std::ranges::any_of(models, is_on_loopback)) {
    std::fputs("the gateway listens on loopback, so the evaluation runs here instead of in a job\n", stderr);
    job.reset();
  }
  Json request = settings;
  for (std::size_t i = 0; i < models.size(); ++i) {
    if (models[i].source.contains("peft") && arguments[i].contains("peft"))
      throw UsageError(models[i].name + " is an adapter, which the argument peft would replace");
    request["models"].push_back({{"source", models[i].source}, {"arguments", arguments[i]}});
  }
  finetune::write_json_file(work.path / "request.json", request);
  run_harness(work.path, job, options.head);

  std::vector<Json> evaluations;
  std::vector<fs::path> samples;
  for (std::size_t i = 0; i < models.size(); ++i) {
    finder.check_unchanged(models[i]);
    for (const char* secret : {"token", "auth_token", "header"}) arguments[i].erase(secret);
    settings["model_arguments"] = arguments[i];
    evaluations.push_back(
        {{"troupe_evaluation", kEvaluationFormat}, {"model", models[i].name}, {"settings", settings}});
    evaluations.back().update(finetune::read_json_object(work.path / fmt::format("{}.json", i)));
    samples.push_back(work.path / fmt::format("{}.jsonl", i));
  }
  if (models.size() > 1) compare_scores(evaluations[0], evaluations[1], options.tolerance);
  print_evaluation(options, evaluations[0]);
  for (std::size_t i = 0; i < models.size(); ++i) {
    const std::optional<serve::ModelVersion>& version = models[i].version;
    if (!version) continue;
    Blobs blobs;
    if (!store_evaluation(blobs, *version, evaluations[i], samples[i]))
      fmt::print(stderr,
                 "warning: the scores of {} are not stored, because this machine's registry lacks it\n",
                 version->name());
  }
  write_output_files(options.output, evaluations[0], samples);
  return kOk;
}

}  // namespace

Run add_eval(App& app) {
  auto options = std::make_shared<EvalOptions>();
  app.add_option("MODEL", options->model, "model to evaluate")->required();
  app.add_option("TASK", options->tasks, "task or group of lm-evaluation-harness, or the YAML file of one");
  add_value(app, options->against,
            {"--against", "MODEL", "model to compare with, or base for the base model", "none"});
  add_amount(app, options->tolerance,
             {"--tolerance", "N", "standard errors by which a score may be worse without being a regression"})
      ->needs("--against");
  add_value(app, options->output, {"--output", "DIR", "directory for result.json and the samples", "none"});
  add_integer(app, options->fewshot, {"--num-fewshot", "N", "examples in each prompt", "the task's"}, 0);
  add_integer(app, options->limit, {"--limit", "N", "maximum number of documents of each task", "all"}, 1);
  add_integer(app, options->batch_size, {"--batch-size", "N", "requests in each batch"}, 1);
  app.add_flag("--apply-chat-template", options->uses_chat_template, "send the prompts as conversations");
  add_repeated(app, options->include_paths, {"--include-path", "DIR", "directory with further task files"});
  add_repeated(
      app, options->model_arguments,
      {"--model-arg", "KEY=VALUE", "argument of the harness's class for MODEL, such as dtype=float32"});
  add_repeated(app, options->baseline_arguments,
               {"--baseline-arg", "KEY=VALUE", "model argument for the model of --against"})
      ->needs("--against");
  add_repeated(app, options->harness_arguments,
               {"--harness-arg", "KEY=VALUE", "further argument of the harness's simple_evaluate()"});
  add_integer(app, options->step,
              {"--step", "N", "checkpoint of a run of `troupe train`", "its result, or else the latest"}, 0);
  add_value(app, options->base, {"--base", "MODEL", "base model of MODEL", "the one that its files name"});
  add_value(
      app, options->baseline_base,
      {"--baseline-base", "MODEL", "base model of the adapter in --against", "the one that its files name"})
      ->needs("--against");
  app.add_flag("--show", options->shows,
               "print the stored evaluations of a version; --output gets the latest");
  app.add_flag("--json", options->json, "print one JSON object per evaluation");
  add_head_option(app, options->head);
  add_job_options(app, options->job, jobs::JobOption::Scope::allocation);
  set_help(app,
           {.notes = {"A MODEL is a directory with a model, an adapter or a training run, NAME[@VERSION] "
                      "in the registry, or OWNER/NAME on the Hugging Face Hub.",
                      "deployment:NAME sends requests to a deployment, and served:NAME loads the version "
                      "that it serves.",
                      "If a cluster is running, the evaluation is a job, unless it is part of one already.",
                      "A regression does not change the exit status; result.json counts them for a gate."},
            .examples = {"troupe eval chat@2 hellaswag --num-fewshot 5 --against base --gpus 1",
                         "troupe eval runs/chat support.yaml --against served:chat --output scores",
                         "troupe eval chat@2 --show"}});
  return [options, &app] { return evaluate(app, *options); };
}

}  // namespace troupe::tools
