#include "actors/serve/registry/format.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <filesystem>

#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/language_model.h"
#include "actors/serve/registry/triton.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kProgram = "model";
constexpr std::size_t kHeadBytes = 256;
constexpr std::uint64_t kZipDirectoryBytes = std::uint64_t{8} << 20;
constexpr std::size_t kMaxListed = 20;

bool contains(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

// The files of PyTorch are ZIP archives, which end with the names of their entries.
std::string pytorch_format(const ModelFile& file, Blobs& blobs) {
  std::uint64_t size = std::min(file.size, kZipDirectoryBytes);
  std::string entries = read_part(file, blobs, file.size - size, size);
  if (contains(entries, "/constants.pkl")) return "torchscript";
  if (contains(entries, "archive_format") || contains(entries, "serialized_exported_program")) return "pt2";
  return contains(entries, "/data.pkl") ? "checkpoint" : "";
}

// In JSON and in UBJSON, the first key of a model is "learner", and its first member is "attributes".
bool is_xgboost(std::string_view head) {
  constexpr std::size_t kKeyBytes = 32;
  return head.starts_with('{') && contains(head.substr(0, kKeyBytes), "learner") &&
         contains(head, "attributes");
}

// A pickle begins with the module of its class. Labels, arrays and scalers are often saved beside a model.
bool may_be_estimator(std::string_view head) {
  constexpr std::size_t kModuleBytes = 56;
  constexpr std::string_view kOtherModules[] = {"numpy",
                                                "pandas",
                                                "builtins",
                                                "collections",
                                                "sklearn.preprocessing",
                                                "sklearn.feature_",
                                                "sklearn.impute",
                                                "sklearn.decomposition",
                                                "sklearn.compose._column"};
  if (!head.starts_with('\x80')) return true;  // It is compressed.
  std::string_view module = head.substr(0, kModuleBytes);
  return !is_pickled_container(module) &&
         std::ranges::none_of(kOtherModules, [&](auto name) { return contains(module, name); });
}

struct FileKind {
  std::string format{};
  bool is_certain = true;    // If it is false, only the name suggests the format.
  bool is_fallback = false;  // Any other model takes precedence.
};

FileKind classify_file(const ModelFile& file, Blobs& blobs) {
  std::string extension = fs::path(file.path).extension();
  if (extension == ".onnx") return {"onnx"};
  if (extension == ".pt2") return {"pt2"};
  if (extension == ".gguf") return {gguf_kind(file, blobs) == GgufKind::model ? "gguf" : ""};
  if (text::is_one_of(extension, {".pt", ".pth", ".ts"})) {
    std::string format = pytorch_format(file, blobs);
    return format.empty() ? FileKind{"torchscript", false} : FileKind{format};
  }
  std::string head = read_part(file, blobs, 0, kHeadBytes);
  if (text::is_one_of(extension, {".joblib", ".pkl", ".pickle"})) return {"python", may_be_estimator(head)};
  if (extension == ".skops" || head.starts_with("tree\nversion=v"))
    return {"python", true, true};  // LightGBM
  if (head.starts_with(kDenseMagic)) return {"dense"};
  return {is_xgboost(head) ? "xgboost" : ""};
}

std::string directory_of(const std::string& path) {
  std::string directory = fs::path(path).parent_path();
  return directory.empty() ? "." : directory;
}

bool is_below_any(const std::vector<ModelChoice>& directories, const std::string& path) {
  return std::ranges::any_of(directories, [&](const ModelChoice& directory) {
    return directory.file == "." || path.starts_with(directory.file + "/");
  });
}

// Returns the directories that have a modules.json, or a config.json and weights that are not one of its
// modules.
std::vector<std::string> hugging_face_directories(const std::vector<ModelFile>& files, Blobs& blobs) {
  std::vector<std::string> out;
  std::vector<std::string> modules;
  for (const ModelFile& file : files) {
    if (fs::path(file.path).filename() != "modules.json") continue;
    std::size_t before = modules.size();
    for (const SentenceModule& module : sentence_modules(files, directory_of(file.path), blobs))
      modules.push_back(module.directory);
    if (modules.size() > before) out.push_back(directory_of(file.path));
  }
  for (const ModelFile& file : files) {
    std::string name = fs::path(file.path).filename();
    bool is_weights = (name.starts_with("model") && contains(name, ".safetensors")) ||
                      (name.starts_with("pytorch_model") && contains(name, ".bin"));
    std::string directory = directory_of(file.path);
    if (is_weights && std::ranges::count(out, directory) + std::ranges::count(modules, directory) == 0 &&
        find_file(files, directory, "config.json") != nullptr)
      out.push_back(directory);
  }
  return out;
}

// Returns the outermost directories that MLflow has saved.
std::vector<ModelChoice> mlflow_directories(const std::vector<ModelFile>& files) {
  if (find_file(files, ".", kMlflowDescription) != nullptr) return {{"mlflow", "."}};
  std::vector<ModelChoice> out;
  for (const ModelFile& file : files)
    if (fs::path(file.path).filename() == kMlflowDescription)
      out.push_back({"mlflow", directory_of(file.path)});
  std::erase_if(out, [all = out](const ModelChoice& one) { return is_below_any(all, one.file); });
  return out;
}

std::vector<ModelChoice> own_code(const std::vector<ModelFile>& files, Blobs& blobs) {
  const ModelFile& program = program_of(files);
  if (is_library(files.back())) return {{"program", program.path}};
  const ModelFile* mlflow = find_file(files, ".", kMlflowDescription);
  if (mlflow != nullptr && mentions_file(blobs.read(mlflow->blob), "model.py")) return {};
  if (find_file(files, ".", "model.py") != nullptr) return {{"python", "model.py"}};
  if (files.size() == 1 && program.path.ends_with(".py")) {
    if (is_triton_repository(files) && contains(blobs.read(program.blob), "TritonPythonModel")) return {};
    return {{"python", program.path}};
  }
  if ((files.size() == 1 || program.path == kProgram) && read_part(program, blobs, 0, 4) == "\177ELF")
    return {{"program", program.path}};
  return {};
}

std::string hint_for(const ModelFile& file, const FileKind& kind) {
  if (kind.format == "checkpoint") {
    return fmt::format(
        "{} was written by torch.save, so it cannot run without the model's code; export the model with "
        "torch.export.save, or add a model.py that loads it",
        file.path);
  }
  if (file.path.ends_with(".safetensors"))
    return fmt::format("{} has no config.json beside it; push the whole model directory", file.path);
  return "";
}

[[noreturn]] void refuse_version(const ModelVersion& version, const std::string& why) {
  throw_invalid("{} cannot be served: {}", version.name(), why);
}

ModelChoice choose_named(const ModelVersion& version, const std::string& file, Recognition found) {
  std::string wanted = (fs::path(file) / "").lexically_normal().parent_path();
  if (wanted.empty()) wanted = ".";
  found.candidates.insert(found.candidates.end(), found.alternatives.begin(), found.alternatives.end());
  for (const ModelChoice& choice : found.candidates) {
    bool is_part =
        choice.format == "huggingface" && directory_of(wanted) == choice.file &&
        text::is_one_of(fs::path(wanted).filename().string(), {"config.json", "model.safetensors"});
    if (choice.file == wanted || is_part) return choice;
  }
  auto is_inside = [&](const ModelFile& one) { return one.path.starts_with(wanted + "/"); };
  if (!found.candidates.empty() && found.candidates.front().format == kTritonFormat &&
      !contains(wanted, "/") && std::ranges::any_of(version.files, is_inside))
    return {std::string(kTritonFormat), wanted};
  if (wanted.ends_with(".py") && find_file(version.files, ".", wanted) != nullptr) return {"python", wanted};
  refuse_version(version,
                 fmt::format("file must be a model among its files ({}), got \"{}\"",
                             found.candidates.empty() ? "none" : list_files(found.candidates), file));
}

}  // namespace

const ModelFile& program_of(const std::vector<ModelFile>& files) {
  for (const ModelFile& file : files)
    if (file.path == kProgram) return file;
  return files.front();
}

Recognition recognize(const std::vector<ModelFile>& files, Blobs& blobs) {
  Recognition out;
  out.candidates = own_code(files, blobs);
  std::vector<ModelChoice> certain;
  std::vector<ModelChoice> possible;
  std::vector<ModelChoice> fallbacks;
  for (const std::string& directory : hugging_face_directories(files, blobs))
    certain.push_back({"huggingface", directory});
  // Without weights, a directory only describes the exports in it.
  if (std::ranges::none_of(files, [](const ModelFile& file) {
        return contains(file.path, ".safetensors") || file.path.ends_with(".bin");
      }))
    certain.clear();
  auto is_at_top = [&](const ModelFile& file) {
    return !contains(file.path, "/") &&
           (file.path == kMlflowDescription || !classify_file(file, blobs).format.empty());
  };
  if (out.candidates.empty() && is_triton_repository(files) &&
      std::ranges::find(certain, ".", &ModelChoice::file) == certain.end() &&
      std::ranges::none_of(files, is_at_top))
    out.candidates.push_back({std::string(kTritonFormat), "."});
  bool is_repository = std::ranges::find(certain, ".", &ModelChoice::file) != certain.end();
  for (const ModelFile& file : files) {
    if (is_library(file)) continue;
    FileKind kind = classify_file(file, blobs);
    if (out.hint.empty()) out.hint = hint_for(file, kind);
    if (kind.format.empty() || kind.format == "checkpoint") continue;
    std::vector<ModelChoice>& list = kind.is_certain ? certain : possible;
    (kind.is_fallback ? fallbacks : list).push_back({kind.format, file.path});
  }
  // Code takes precedence over the weights beside it, an MLflow model over its own files, and a Hugging Face
  // repository over the exports and checkpoints in its subdirectories.
  bool has_code = !out.candidates.empty();
  const std::vector<ModelChoice> packages = mlflow_directories(files);
  for (const ModelChoice& choice : packages)
    (has_code || (is_repository && choice.file != ".") ? out.alternatives : out.candidates).push_back(choice);
  for (const ModelChoice& choice : certain) {
    bool is_below = choice.format == "huggingface" ? choice.file != "." : contains(choice.file, "/");
    bool is_part = (is_repository && is_below) || is_below_any(packages, choice.file);
    (has_code || is_part ? out.alternatives : out.candidates).push_back(choice);
  }
  std::ranges::copy(fallbacks,
                    std::back_inserter(out.candidates.empty() ? out.candidates : out.alternatives));
  // A scaler beside other files belongs to a model that was not recognized.
  bool has_nothing_else = out.candidates.empty() && out.hint.empty();
  for (const ModelChoice& choice : possible) {
    bool is_candidate = has_nothing_else && (choice.format != "python" || files.size() == 1);
    (is_candidate ? out.candidates : out.alternatives).push_back(choice);
  }
  if (auto adapters = adapters_in(files, blobs); out.candidates.empty() && !adapters.empty()) {
    out.is_adapter = true;
    out.hint =
        adapts_other_task(files, adapters.front(), blobs)
            ? kMergeAdapter
            : "it is a LoRA adapter; list it under `adapters` in the deployment file of its base model";
  }
  if (out.candidates.empty() && out.hint.empty() && !out.alternatives.empty()) {
    out.hint = fmt::format(
        "no file is a model of a supported format; to serve a preprocessor ({}), name it with --file",
        list_files(out.alternatives));
  }
  return out;
}

std::string format_of(const std::vector<ModelFile>& files, Blobs& blobs) {
  Recognition found = recognize(files, blobs);
  if (found.is_adapter) return "lora";
  return found.candidates.empty() ? "files" : found.candidates.front().format;
}

std::string list_files(const std::vector<ModelChoice>& choices) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::min(choices.size(), kMaxListed); ++i) names.push_back(choices[i].file);
  if (choices.size() > kMaxListed) names.push_back(fmt::format("and {} more", choices.size() - kMaxListed));
  return fmt::format("{}", fmt::join(names, ", "));
}

std::vector<std::string> application_modules(std::string_view text) {
  auto is_dotted_name = [](std::string_view name) {
    return !name.empty() && std::ranges::all_of(name, [](unsigned char c) {
      return std::isalnum(c) != 0 || c >= 0x80 || c == '_' || c == '-' || c == '.';
    });
  };
  std::size_t colon = text.find(':');
  if (colon == text.npos || !is_dotted_name(text.substr(0, colon)) || !is_dotted_name(text.substr(colon + 1)))
    return {};
  std::string module(text.substr(0, colon));
  std::ranges::replace(module, '.', '/');
  return {module + ".py", module + "/__init__.py"};
}

ModelChoice choose_model(const ModelVersion& version, const std::string& file, Blobs& blobs) {
  // The module may also be in an installed package, or in a directory of PYTHONPATH.
  if (!application_modules(file).empty() && find_file(version.files, ".", file) == nullptr)
    return {std::string(kApplicationFormat), file};
  Recognition found = recognize(version.files, blobs);
  if (file.empty() && found.candidates.empty()) {
    refuse_version(
        version,
        !found.hint.empty()
            ? found.hint
            : "no file has a supported format (model.py, .onnx, .pt2, .gguf, TorchScript, a "
              "Hugging Face or MLflow directory, a Triton repository, XGBoost, LightGBM, scikit-learn, a "
              "dense network, or a program that calls troupe::serve::run_model)");
  }
  if (file.empty() && found.candidates.size() > 1) {
    refuse_version(version, fmt::format("several files could be the model ({}); choose one with the key "
                                        "`file` or the option --file",
                                        list_files(found.candidates)));
  }
  ModelChoice choice = file.empty() ? found.candidates.front() : choose_named(version, file, found);
  if (auto problems = missing_companions(choice, version.files, blobs); !problems.empty())
    refuse_version(version, fmt::format("{}", fmt::join(problems, "; ")));
  return choice;
}

bool may_define(const ModelVersion& version, const ModelChoice& choice, std::string_view function,
                Blobs& blobs) {
  if (choice.format != "python" || !choice.file.ends_with(".py")) return choice.format == "program";
  const ModelFile* file = find_file(version.files, ".", choice.file);
  std::string code = file == nullptr ? "" : blobs.read(file->blob);
  auto is_in_name = [&](std::size_t at) {
    return at < code.size() &&
           (std::isalnum(static_cast<unsigned char>(code[at])) != 0 || code[at] == '_' || code[at] == '.');
  };
  for (std::size_t at = 0; (at = code.find(function, at)) != code.npos; ++at)
    if (!is_in_name(at - 1) && !is_in_name(at + function.size())) return true;
  return contains(code, "import *");
}

ModelChoice first_of_format(const ModelVersion& version) {
  if (version.format == "program") return {version.format, program_of(version.files).path};
  for (const ModelFile& file : version.files) {
    std::string extension = fs::path(file.path).extension();
    if ((version.format == "python" && file.path == "model.py") ||
        (version.format == "onnx" && extension == ".onnx") ||
        (version.format == "torchscript" && text::is_one_of(extension, {".pt", ".pth", ".ts"})))
      return {version.format, file.path};
  }
  return {version.format, version.files.front().path};
}

}  // namespace troupe::serve
