#include "tools/troupe/eval/models.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/serve/controller/controller.h"
#include "actors/serve/gateway/listening.h"
#include "actors/serve/registry/registry.h"
#include "actors/train/loops/checkpoint_index.h"
#include "actors/train/loops/run_storage.h"
#include "core/control/address.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "tools/client/node_location.h"
#include "tools/troupe/command.h"
#include "tools/troupe/eval/harness.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using finetune::Json;

constexpr std::string_view kDeploymentPrefix = "deployment:";
constexpr std::string_view kServedPrefix = "served:";

// Connects to the cluster, from which files that this machine lacks are fetched while the object exists.
class ServedModel {
 public:
  ServedModel(const std::string& name, const std::optional<std::string>& head)
      : runtime_(program_arguments().count, program_arguments().values, {},
                 RuntimeOptions().head(head.value_or("")).own_cluster(false)) {
    try {
      view = troupe::find<serve::Controller>(serve::kControllerName).call<&serve::Controller::view>().get();
    } catch (const NotFound&) {
      // Nothing has been served yet.
    }
    auto found =
        std::ranges::find(view.deployments, name, [](const auto& one) { return one.deployment.name; });
    if (found == view.deployments.end())
      throw Failed(fmt::format("deployment {} not found; see `troupe serve status`", name));
    std::vector<serve::VersionShare> shares = found->deployment.versions;
    std::erase_if(shares, [](const auto& share) { return share.percent == 0; });
    if (shares.size() != 1)
      throw Failed(fmt::format("the deployment {} must serve one version, got {}; name one as MODEL@VERSION",
                               name, shares.size()));
    is_live = found->is_live;
    Blobs blobs;
    version = serve::Registry(blobs).read(shares[0].record);
  }

  serve::ControllerView view;
  serve::ModelVersion version;
  bool is_live = false;

 private:
  Runtime runtime_;
};

std::string reachable_gateway(const serve::ControllerView& view, const std::optional<std::string>& head) {
  HeadClient client(head);
  for (const serve::GatewayStatus& gateway : view.gateways) {
    const std::string& url = gateway.address;
    std::optional<NodeLocation> node = url.empty() ? std::nullopt : locate_node(client, gateway.node);
    if (!node) continue;
    std::size_t begin = url.find("//") + 2;
    std::size_t end = url.rfind(':');
    std::string host = url.substr(begin, end - begin);
    bool is_wildcard = serve::is_wildcard(host);
    if (serve::is_loopback(is_wildcard ? node->address : host) && !node->shares_loopback) continue;
    auto port = static_cast<std::uint16_t>(std::stoi(url.substr(end + 1)));
    return is_wildcard ? url.substr(0, begin) + Address{node->address, port, ""}.text() : url;
  }
  throw Failed("this machine can reach no gateway; see `troupe serve status`");
}

std::string exact_name(const serve::ModelVersion& version) {
  return fmt::format("{}@{}", version.model, version.number);
}

bool is_registered(const std::string& which) {
  Blobs blobs;
  return std::ranges::count(serve::Registry(blobs).models(), which.substr(0, which.find('@'))) > 0;
}

bool has_model_files(const fs::path& directory) {
  return fs::exists(directory / "config.json") || fs::exists(directory / "adapter_config.json");
}

// The lineage knows a base model in the registry by its name, and peft only by the path of a copy.
Json recorded_base(const fs::path& directory) {
  if (fs::exists(directory / "lineage.json")) {
    Json base = finetune::read_json_object(directory / "lineage.json")["base_model"];
    if (base.is_object() && base["name"].is_string())
      return {{"name", base["name"]}, {"revision", base["revision"]}};
  }
  if (!fs::exists(directory / "adapter_config.json")) return {};
  Json config = finetune::read_json_object(directory / "adapter_config.json");
  if (!config["base_model_name_or_path"].is_string()) return {};
  return {{"name", config["base_model_name_or_path"]}, {"revision", config["revision"]}};
}

}  // namespace

ModelFinder::ModelFinder(fs::path directory, std::optional<std::string> head, std::string base,
                         std::string base_option)
    : directory_(std::move(directory)),
      head_(std::move(head)),
      base_(std::move(base)),
      base_option_(std::move(base_option)) {}

fs::path ModelFinder::new_directory() {
  return directory_ / fmt::format("files{}-{}", base_option_, ++directories_);
}

EvaluatedModel ModelFinder::from_directory(fs::path directory, std::string name) const {
  // The callback for transformers writes to this subdirectory of a checkpoint.
  if (!has_model_files(directory)) directory /= "checkpoint";
  if (!has_model_files(directory))
    throw Failed(
        fmt::format("{} must have the config.json of transformers or the adapter_config.json of peft; "
                    "to evaluate another format, deploy it and pass deployment:NAME",
                    name));
  const char* key = fs::exists(directory / "adapter_config.json") ? "peft" : "pretrained";
  return {std::move(name), {{key, fs::absolute(directory).string()}}, {}, recorded_base(directory)};
}

EvaluatedModel ModelFinder::from_version(const serve::ModelVersion& version) {
  Blobs blobs;
  fs::path directory = new_directory();
  serve::Registry(blobs).pull(version, directory);
  EvaluatedModel model = from_directory(directory, exact_name(version));
  model.version = version;
  return model;
}

// The place is a directory or a URL. A run of troupe.train stands for its latest checkpoint.
EvaluatedModel ModelFinder::from_place(std::string place) {
  if (auto index = train::RunStorage::open(place)->read_index()) {
    std::vector<std::string> names = train::CheckpointIndex::parse(*index, place).names();
    if (names.empty()) throw Failed(place + " has no checkpoint yet");
    place = fs::path(place) / names.back();
  }
  if (!place.starts_with("s3://")) return from_directory(place, place);
  fs::path directory = new_directory();
  train::RunStorage::open(place)->download(directory);
  return from_directory(directory, place);
}

EvaluatedModel ModelFinder::from_run(const fs::path& run, std::optional<std::int64_t> step) {
  if (!step && fs::exists(run / "result.json"))
    return from_place(run / (fs::exists(run / "model") ? "model" : "adapter"));
  fs::path directory = new_directory();
  std::vector<std::string> command = {own_executable(), "checkpoint", "export", fs::absolute(run),
                                      directory,        "--as",       "model"};
  if (step) command.insert(command.end(), {"--step", std::to_string(*step)});
  if (!base_.empty() && fs::is_directory(base_) && !is_registered(base_))
    command.insert(command.end(), {"--model", base_});
  if (run_to_end(command) != 0) throw Failed("cannot export a checkpoint of " + run.string());
  Json results = finetune::read_json_object(directory / "lineage.json")["results"];
  return from_directory(directory, fmt::format("{} at step {}", run.string(), results["step"].dump()));
}

EvaluatedModel ModelFinder::from_deployment(const std::string& name, bool loads_files) {
  ServedModel served(name, head_);
  if (loads_files) return from_version(served.version);
  if (!served.is_live)
    throw Failed(fmt::format("the deployment {} is not live; see `troupe serve status`", name));
  serve::ModelVersion without_weights = served.version;
  std::erase_if(without_weights.files, [](const serve::ModelFile& file) {
    return !text::is_one_of(fs::path(file.path).extension().string(), {".json", ".jinja", ".model", ".txt"});
  });
  Blobs blobs;
  fs::path directory = new_directory();
  serve::Registry(blobs).pull(without_weights, directory);
  Json source = {{"deployment", name}, {"url", reachable_gateway(served.view, head_)}};
  if (fs::exists(directory / "tokenizer_config.json")) source["tokenizer"] = directory.string();
  return {fmt::format("{}{} ({})", kDeploymentPrefix, name, exact_name(served.version)), source,
          served.version, recorded_base(directory)};
}

EvaluatedModel ModelFinder::locate(const std::string& which, std::optional<std::int64_t> step) {
  if (fs::exists(fs::path(which) / "run.json")) return from_run(which, step);
  if (step) throw UsageError("--step requires the output directory of `troupe train`, got " + which);
  if (which.starts_with("s3://") || fs::is_directory(which)) return from_place(which);
  for (std::string_view prefix : {kDeploymentPrefix, kServedPrefix})
    if (which.starts_with(prefix))
      return from_deployment(which.substr(prefix.size()), prefix == kServedPrefix);
  if (which.find_first_of("./") == 0 || fs::exists(which)) throw Failed(which + " is not a directory");
  Blobs blobs;
  serve::Registry registry(blobs);
  bool is_on_hub = std::ranges::count(which, '/') == 1 && which.find('@') == std::string::npos &&
                   registry.versions(which).empty();
  if (is_on_hub) return {which, {{"pretrained", which}}, {}, {}};
  return from_version(registry.find(which));
}

// As in `troupe serve deploy`, a registered name means that model, so a gate judges what is deployed.
EvaluatedModel ModelFinder::locate_argument(const std::string& which, std::optional<std::int64_t> step) {
  if (step || !fs::exists(which) || !is_registered(which)) return locate(which, step);
  Blobs blobs;
  serve::ModelVersion version = serve::Registry(blobs).find(which);
  if (fs::is_directory(which))
    fmt::print(stderr, "warning: {0} means {1} in the registry; pass ./{0} for the directory\n", which,
               exact_name(version));
  return from_version(version);
}

EvaluatedModel ModelFinder::find(const std::string& which, std::optional<std::int64_t> step) {
  EvaluatedModel model = locate_argument(which, step);
  if (model.source.contains("peft")) model.source.update(find_base(model).source);
  return model;
}

EvaluatedModel ModelFinder::find_base(const EvaluatedModel& model) {
  if (base_.empty() && model.base.is_null())
    throw Failed(
        fmt::format("the files of {} do not name its base model; pass {} MODEL", model.name, base_option_));
  std::string name = base_.empty() ? model.base.at("name").get<std::string>() : base_;
  try {
    EvaluatedModel base = base_.empty() ? locate(name, {}) : locate_argument(name, {});
    if (!base.source.contains("pretrained")) throw Failed("it must be a whole model");
    if (base_.empty() && model.base.at("revision").is_string())
      base.source["revision"] = model.base.at("revision");
    return base;
  } catch (const std::exception& error) {
    throw Failed(fmt::format("cannot use {} as the base model of {}: {}; {} MODEL names another", name,
                             model.name, error.what(), base_option_));
  }
}

void ModelFinder::check_unchanged(const EvaluatedModel& model) const {
  if (!model.source.contains("deployment") || !model.version) return;
  if (ServedModel(model.source.at("deployment"), head_).version.record != model.version->record)
    throw Failed(model.name + " was updated during the evaluation; run it again");
}

}  // namespace troupe::tools
