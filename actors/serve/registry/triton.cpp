#include "actors/serve/registry/triton.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/triton_config.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

struct TritonBackend {
  std::string_view name, platform, file;
};
constexpr TritonBackend kTritonBackends[] = {{"onnxruntime", "onnxruntime_onnx", "model.onnx"},
                                             {"pytorch", "pytorch_libtorch", "model.pt"},
                                             {"python", "", "model.py"},
                                             {"", "ensemble", ""}};

// Returns 0 unless the name is that of a version's directory.
std::uint32_t version_named(const std::string& name) {
  constexpr std::size_t kMaxDigits = 9;
  return text::is_digits(name) && name[0] != '0' && name.size() <= kMaxDigits
             ? static_cast<std::uint32_t>(std::stoul(name))
             : 0;
}

// Returns the directories of the models.
std::set<std::string> triton_directories(const std::vector<ModelFile>& files) {
  std::set<std::string> out;
  bool has_top_version = false;
  for (const ModelFile& file : files) {
    std::vector<std::string> parts = text::split(file.path, '/');
    bool is_model = text::is_one_of(parts.back(), {"model.onnx", "model.py"});
    has_top_version |= parts.size() > 1 && version_named(parts[0]) > 0;
    if (parts.size() == 2 && version_named(parts[0]) > 0 && is_model) out.insert(".");
    if (parts.size() == 2 && parts[1] == "config.pbtxt") out.insert(parts[0]);
    if (parts.size() == 3 && version_named(parts[1]) > 0 && is_model) out.insert(parts[0]);
  }
  // The directory of an ensemble has only an empty version, which is not pushed.
  bool has_top_config = find_file(files, ".", "config.pbtxt") != nullptr;
  if (out.contains(".") || (has_top_config && (has_top_version || files.size() == 1))) return {"."};
  return out;
}

// Reads one model, and records the files that it uses.
class TritonModelReader {
 public:
  TritonModelReader(const std::vector<ModelFile>& files, const std::string& directory, Blobs& blobs,
                    TritonRepository& into)
      : files_(files),
        blobs_(blobs),
        into_(into),
        prefix_(directory == "." ? "" : directory + "/"),
        config_file_(prefix_ + "config.pbtxt") {
    model_.directory = directory;
    const ModelFile* config = find_file(files, ".", config_file_);
    config_ =
        read_triton_config(config != nullptr ? blobs.read(config->blob) : "", config_file_, into.skipped);
    use(config_file_);
  }

  TritonModel read(const std::string& default_name) && {
    choose_name(default_name);
    choose_versions();
    choose_backend();
    read_scheduling();
    for (const auto& output : config_["output"])
      if (std::string labels = output.value("label_filename", ""); !labels.empty()) require(prefix_ + labels);
    model_.config = text::dump_json(config_);
    return std::move(model_);
  }

 private:
  // A path that is empty or ends with a slash stands for a directory.
  void use(const std::string& path) {
    bool is_directory = path.empty() || path.ends_with('/');
    std::erase_if(into_.unused_files, [&](const std::string& file) {
      return is_directory ? file.starts_with(path) : file == path;
    });
  }

  const ModelFile& require(const std::string& path) {
    const ModelFile* file = find_file(files_, ".", path);
    if (file == nullptr) throw_invalid("the model {} needs {}, which is missing", model_.name, path);
    use(file->path);
    return *file;
  }

  std::string version_prefix(std::uint32_t version) const { return fmt::format("{}{}/", prefix_, version); }

  void choose_name(const std::string& default_name) {
    std::string configured = config_["name"];
    model_.name = !prefix_.empty() ? model_.directory : configured.empty() ? default_name : configured;
    if (!configured.empty() && configured != model_.name)
      throw_invalid("{}: name must be that of the directory, {}, got \"{}\"", config_file_, model_.name,
                    configured);
    config_["name"] = model_.name;
  }

  void choose_versions() {
    std::set<std::uint32_t> present;
    for (const ModelFile& file : files_) {
      std::size_t end = file.path.starts_with(prefix_) ? file.path.find('/', prefix_.size()) : file.path.npos;
      if (end != file.path.npos)
        present.insert(version_named(file.path.substr(prefix_.size(), end - prefix_.size())));
    }
    present.erase(0);
    if (present.empty()) present.insert(1);
    nlohmann::json policy = config_.value("version_policy", nlohmann::json::object());
    std::set<std::uint32_t> chosen = present;
    if (policy.contains("specific")) {
      chosen = policy["specific"].value("versions", std::set<std::uint32_t>());
    } else if (!policy.contains("all")) {
      auto count = policy.value("latest", nlohmann::json::object()).value("num_versions", std::int64_t{1});
      while (!chosen.empty() && std::ssize(chosen) > count) chosen.erase(chosen.begin());
    }
    if (chosen.empty() || chosen.contains(0))
      throw_invalid("{}: version_policy must select versions from 1 on", config_file_);
    model_.versions.assign(chosen.begin(), chosen.end());
    for (std::uint32_t version : present)
      if (!chosen.contains(version)) use(version_prefix(version));
  }

  void choose_backend() {
    std::string name = config_.value("backend", "");
    std::string platform = config_.value("platform", "");
    std::string file = config_.value("default_model_filename", "");
    const TritonBackend* backend = std::ranges::find_if(kTritonBackends, [&](const TritonBackend& known) {
      if (!name.empty()) return known.name == name;
      if (!platform.empty()) return known.platform == platform;
      return !known.file.empty() &&
             find_file(files_, version_prefix(model_.versions.back()), std::string(known.file)) != nullptr;
    });
    if (backend == std::end(kTritonBackends)) {
      throw UnsupportedByTroupe(fmt::format(
          "{}: the backend must be onnxruntime, pytorch, python or the platform ensemble, got \"{}\"",
          config_file_, name.empty() ? platform : name));
    }
    if (file.empty()) file = backend->file;
    config_.update(
        {{"backend", backend->name}, {"platform", backend->platform}, {"default_model_filename", file}});
    for (std::uint32_t version : model_.versions) use_version(*backend, version_prefix(version), file);
    model_.is_python = backend->name == "python";
    if (model_.is_python) use(prefix_);  // Its code may read any file.
    if (config_["parameters"].contains("EXECUTION_ENV_PATH")) {
      throw UnsupportedByTroupe(config_file_ +
                                ": EXECUTION_ENV_PATH is not supported; set `python` in the deployment file, "
                                "or add a requirements.txt");
    }
    if (backend->name != "python" && !config_["parameters"].empty() &&
        std::ranges::count(into_.skipped, "parameters") == 0)
      into_.skipped.emplace_back("parameters");
  }

  void use_version(const TritonBackend& backend, const std::string& prefix, const std::string& name) {
    if (backend.file.empty()) return use(prefix);
    // An ONNX model with external data may be a directory.
    bool is_directory = find_file(files_, prefix + name, "model.onnx") != nullptr;
    const ModelFile& file = require(prefix + name + (is_directory ? "/model.onnx" : ""));
    if (backend.name != "onnxruntime") return;
    for (const std::string& data : external_data_of(blobs_.path(file.blob)))
      require(std::filesystem::path(file.path).parent_path() / data);
  }

  void read_scheduling() {
    for (const auto& step : config_.value("ensemble_scheduling", nlohmann::json::object())
                                .value("step", nlohmann::json::array()))
      model_.steps.push_back(step.value("model_name", ""));
    if (model_.steps.empty() == (config_["platform"] == "ensemble"))
      throw_invalid("{}: the platform ensemble and the steps of ensemble_scheduling require each other",
                    config_file_);
    std::int64_t instances = 0;
    model_.is_only_on_cpus = !config_["instance_group"].empty();
    for (const auto& group : config_["instance_group"]) {
      instances += std::max(group.value("count", 1), 1);
      into_.wants_gpu |= group.value("kind", "") != "KIND_CPU";
      model_.is_only_on_cpus &= group.value("kind", "") == "KIND_CPU";
    }
    into_.wants_gpu |= instances == 0 && model_.steps.empty();  // Triton's default is a GPU, if there is one.
    constexpr std::int64_t kMaxReplicas = 1000;
    model_.instances = static_cast<std::uint32_t>(std::clamp<std::int64_t>(instances, 1, kMaxReplicas));
    if (!config_.contains("dynamic_batching") || config_["max_batch_size"] <= 0) return;
    model_.batch_rows = config_["max_batch_size"];
    model_.batch_delay_us =
        config_["dynamic_batching"].value("max_queue_delay_microseconds", std::int64_t{0});
  }

  const std::vector<ModelFile>& files_;
  Blobs& blobs_;
  TritonRepository& into_;
  const std::string prefix_;
  const std::string config_file_;
  nlohmann::json config_;
  TritonModel model_;
};

// Returns why a model cannot be served because of one of its steps, or an empty string. `users` are the
// ensembles that contain it.
std::string check_steps(const TritonRepository& repository, const TritonModel& model,
                        std::set<std::string> users) {
  if (!users.insert(model.name).second) throw_invalid("the ensemble {} contains itself", model.name);
  for (const std::string& step : model.steps) {
    if (repository.unsupported.contains(step)) return fmt::format("its step {} is not served", step);
    auto found = std::ranges::find(repository.models, step, &TritonModel::name);
    if (found == repository.models.end()) {
      throw_invalid(
          "the ensemble {} needs the model \"{}\"; push the whole repository, so that both are updated "
          "together",
          model.name, step);
    }
    if (std::string why = check_steps(repository, *found, users); !why.empty()) return why;
  }
  return "";
}

}  // namespace

bool is_triton_repository(const std::vector<ModelFile>& files) { return !triton_directories(files).empty(); }

TritonRepository TritonRepository::read(const std::vector<ModelFile>& files, const std::string& default_name,
                                        Blobs& blobs) {
  TritonRepository out;
  for (const ModelFile& file : files) out.unused_files.push_back(file.path);
  auto leave_out = [&](const std::string& name, const std::string& why) {
    out.unsupported[name] = fmt::format("the model {} is not served: {}", name, why);
  };
  const std::set<std::string> directories = triton_directories(files);
  for (const std::string& directory : directories) {
    try {
      out.models.push_back(TritonModelReader(files, directory, blobs, out).read(default_name));
    } catch (const UnsupportedByTroupe& unsupported) {
      if (out.unsupported.size() + 1 == directories.size()) throw;
      leave_out(directory, unsupported.error().message);
      std::erase_if(out.unused_files,
                    [&](const std::string& file) { return file.starts_with(directory + "/"); });
    }
  }
  for (const TritonModel& model : out.models)
    if (std::string why = check_steps(out, model, {}); !why.empty()) leave_out(model.name, why);
  std::erase_if(out.models, [&](const TritonModel& model) { return out.unsupported.contains(model.name); });
  if (out.models.empty() && !out.unsupported.empty()) {
    std::vector<std::string> reasons;
    for (const auto& [name, why] : out.unsupported) reasons.push_back(why);
    throw_invalid("{}", fmt::format("{}", fmt::join(reasons, "; ")));
  }
  return out;
}

std::string TritonRepository::main_model(const std::string& deployment, const std::string& file) const {
  if (std::ranges::find(models, deployment, &TritonModel::name) != models.end()) return deployment;
  if (auto named = std::ranges::find(models, file, &TritonModel::directory); named != models.end())
    return named->name;
  std::set<std::string> roots;
  for (const TritonModel& model : models) roots.insert(model.name);
  for (const TritonModel& model : models)
    for (const std::string& step : model.steps) roots.erase(step);
  return roots.size() == 1 && unsupported.empty() ? *roots.begin() : "";
}

std::string TritonRepository::to_json() const {
  nlohmann::json out = {{"skipped", skipped}};
  for (const TritonModel& model : models) {
    out["models"].push_back({{"directory", model.directory},
                             {"versions", model.versions},
                             {"config", nlohmann::json::parse(model.config)}});
  }
  return text::dump_json(out);
}

}  // namespace troupe::serve
