#include "actors/serve/registry/registry.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/format.h"
#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "core/text/strings.h"
#include "troupe/program.h"
#include "troupe/serve.h"

namespace troupe::serve {
namespace {

namespace fs = std::filesystem;
using nlohmann::ordered_json;

constexpr int kRecordFormat = 1;
constexpr std::size_t kIdDigits = 12;
constexpr std::size_t kMaxFiles = 100'000;
constexpr int kTries = 100;

void check_characters(const std::string& name, const char* what, const char* forbidden) {
  bool is_plain = !name.empty() && name.size() <= kMaxNameBytes &&
                  name.find_first_of(forbidden) == name.npos &&
                  std::ranges::none_of(name, [](char c) { return static_cast<unsigned char>(c) < 0x20; });
  if (!is_plain) {
    throw_invalid("{} must be 1 to 100 bytes long, without control characters or any of \"{}\", got \"{}\"",
                  what, forbidden, name);
  }
}

std::string model_prefix(const std::string& model) { return "models/" + stored_name(model); }
std::string version_name(const std::string& model, std::uint32_t number) {
  return model_prefix(model) + "/versions/" + std::to_string(number);
}
std::string label_name(const std::string& model, const std::string& label) {
  return model_prefix(model) + "/labels/" + label;
}
std::string evaluations_of(const ModelVersion& version) {
  return fmt::format("evaluations/{}/{}", stored_name(version.model), version.number);
}

// It exists for the highest number that was deleted.
std::string deleted_numbers_of(const std::string& model) { return "deleted-models/" + stored_name(model); }
// Its content is "1 CURRENT HIGHEST": the format, the version pushed last, and the highest version then.
std::string current_name(const std::string& model) { return "current-models/" + stored_name(model); }

std::uint32_t highest_deleted(Blobs& blobs, const std::string& model) {
  std::uint32_t highest = 0;
  for (const auto& [name, blob] : blobs.list(deleted_numbers_of(model)))
    highest = std::max(highest, static_cast<std::uint32_t>(std::atoll(name.c_str() + name.rfind('/') + 1)));
  return highest;
}

void remember_deleted(Blobs& blobs, const ModelVersion& version) {
  std::uint32_t before = highest_deleted(blobs, version.model);
  if (before >= version.number) return;
  std::string prefix = deleted_numbers_of(version.model) + "/";
  blobs.bind(prefix + std::to_string(version.number), blobs.add("troupe deleted model version 1\n"));
  try {
    blobs.unbind(prefix + std::to_string(before));
  } catch (const NotFound&) {
    // No version was deleted before, or another process has removed the name.
  }
}

void set_current(Blobs& blobs, const ModelVersion& version, std::uint32_t highest) {
  blobs.bind(current_name(version.model), blobs.add(fmt::format("1 {} {}\n", version.number, highest)));
}

// Returns the version that was pushed last. `all` is sorted and not empty.
const ModelVersion& current_of(Blobs& blobs, const std::vector<ModelVersion>& all) {
  int format = 0;
  std::uint32_t current = 0;
  std::uint32_t highest = 0;
  try {
    std::istringstream(blobs.read(blobs.find(current_name(all.back().model)))) >> format >> current >>
        highest;
  } catch (const NotFound&) {
    return all.back();
  }
  auto found = std::ranges::find(all, current, &ModelVersion::number);
  return format == 1 && found != all.end() && all.back().number <= highest ? *found : all.back();
}

bool names(Blobs& blobs, const std::string& name, const std::string& blob) {
  try {
    return blobs.find(name) == blob;
  } catch (const NotFound&) {
    return false;
  }
}

[[noreturn]] void fail_without(const std::string& record, const std::string& model) {
  throw_failure(
      Error(ErrorKind::mismatch, fmt::format("the registry record {} of {} is missing", record, model)));
}

}  // namespace

bool is_route_word(std::string_view word) {
  return text::is_one_of(word,
                         {"versions", "infer", "generate", "generate_stream", "ready", "config", "stats"});
}

// No name has these two characters.
std::string stored_name(std::string name) {
  std::ranges::replace(name, '/', '@');
  std::ranges::replace(name, ':', '#');
  return name;
}

void check_name(const std::string& name, const char* what) {
  check_characters(name, what, "@%?#");
  if (name.find('/') == name.npos) return;
  std::vector<std::string> parts = text::split(name + "/", '/');
  for (const std::string& part : parts) {
    if (text::is_one_of(part, {"", ".", ".."}) || (&part != &parts.front() && is_route_word(part)))
      throw_invalid("{} must not have the part \"{}\" beside a slash, got \"{}\"", what, part, name);
  }
}

std::string model_file_path(const std::string& directory, const ModelFile& file) {
  fs::path path(file.path);
  if (path.empty() || path.is_absolute() || std::find(path.begin(), path.end(), "..") != path.end())
    throw_invalid("the model file \"{}\" is outside the model's directory; push the model again", file.path);
  return (directory / path).string();
}

namespace {

std::vector<ModelFile> add_files(Blobs& blobs, const std::string& path, bool is_application) {
  std::vector<ModelFile> out;
  auto add = [&](const fs::path& file, const std::string& name) {
    if (out.size() == kMaxFiles)
      throw_invalid(path + " has more than " + std::to_string(kMaxFiles) + " files");
    out.push_back({name, blobs.add_file(file.string()), fs::file_size(file)});
  };
  std::error_code none;
  if (!fs::is_directory(path, none)) {
    if (!fs::exists(path, none))
      throw_failure(Error(ErrorKind::not_found, fmt::format("{} does not exist", path)));
    add(path, fs::path(path).filename().string());
    // torch.onnx.export writes the weights to a second file.
    for (const std::string& name :
         path.ends_with(".onnx") ? external_data_of(path) : std::set<std::string>()) {
      fs::path relative = fs::path(name).lexically_normal();
      fs::path file = fs::path(path).parent_path() / relative;
      if (relative.is_relative() && !relative.string().starts_with("..") && fs::is_regular_file(file, none))
        add(file, relative);
    }
  } else {
    std::set<fs::path> empty;
    for (fs::recursive_directory_iterator at(path), end; at != end; ++at) {
      // The files that editors, Git and Python keep beside a model are not part of it.
      std::string name = at->path().filename().string();
      bool is_hidden = name[0] == '.' && !(is_application && name == ".well-known");
      bool is_ignored = is_hidden || name == "__pycache__" || fs::exists(at->path() / "pyvenv.cfg", none);
      if (is_ignored && at->is_directory()) at.disable_recursion_pending();
      if (is_ignored) continue;
      fs::path relative = at->path().lexically_relative(path);
      if (at->is_regular_file())
        add(at->path(), relative.generic_string());
      else if (is_application && at->is_directory() && !at->is_symlink())
        empty.insert(relative);
      else
        continue;
      empty.erase(relative.parent_path());
    }
    if (out.empty()) throw_invalid(path + " has no files");
    for (const fs::path& directory : empty) out.push_back({directory / kDirectoryMarker, blobs.add(""), 0});
  }
  std::sort(out.begin(), out.end(), [](const ModelFile& a, const ModelFile& b) { return a.path < b.path; });
  if (format_of(out, blobs) != "program") return out;
  fs::path program = fs::is_directory(path, none) ? path / fs::path(program_of(out).path) : fs::path(path);
  for (const std::string& library : private_libraries_of(program))
    add(library, std::string(kLibraryPrefix) + library);
  return out;
}

ordered_json to_json(const ModelVersion& version) {
  ordered_json out = {{"troupe_model", kRecordFormat},  {"model", version.model},
                      {"number", version.number},       {"id", version.id},
                      {"format", version.format},       {"created", version.created},
                      {"files", ordered_json::array()}, {"facts", ordered_json::array()}};
  for (const ModelFile& file : version.files)
    out["files"].push_back({{"path", file.path}, {"blob", file.blob}, {"size", file.size}});
  for (const auto& [name, value] : version.facts) out["facts"].push_back({name, value});
  return out;
}

}  // namespace

ModelVersion Registry::read(const std::string& record) const {
  ModelVersion out;
  try {
    auto json = ordered_json::parse(blobs_.read(record));
    if (json.at("troupe_model") != kRecordFormat)
      throw_failure(Error(ErrorKind::mismatch, "the model was pushed by a newer version of Troupe"));
    out = {json.at("model"),
           json.at("number"),
           record,
           json.at("id"),
           json.at("format"),
           json.at("created"),
           {},
           {},
           {}};
    for (const auto& file : json.at("files"))
      out.files.push_back({file.at("path"), file.at("blob"), file.at("size")});
    for (const auto& fact : json.at("facts")) out.facts.emplace_back(fact.at(0), fact.at(1));
  } catch (const nlohmann::json::exception& error) {
    throw_failure(Error(ErrorKind::mismatch,
                        fmt::format("cannot parse the registry record {}: {}", record, error.what())));
  }
  return out;
}

ModelVersion Registry::push(const std::string& model, const std::string& path,
                            const std::vector<std::pair<std::string, std::string>>& facts,
                            bool is_application) {
  check_name(model, "a model name");
  for (int tries = 0;; ++tries) {
    try {
      return add_version(model, add_files(blobs_, path, is_application), facts);
    } catch (const NotFound&) {
      // Some blobs were shared with a version that was deleted before this push could bind them.
      if (tries == kTries) throw;
    }
  }
}

ModelVersion Registry::add_version(const std::string& model, std::vector<ModelFile> files,
                                   const std::vector<std::pair<std::string, std::string>>& facts) {
  ModelVersion next;
  next.model = model;
  next.files = std::move(files);
  next.format = format_of(next.files, blobs_);
  next.facts = facts;
  auto is_job = [](const auto& fact) { return fact.first == "job"; };
  bool names_job = std::any_of(facts.begin(), facts.end(), is_job);
  if (const char* job = std::getenv("TROUPE_JOB"); job != nullptr && !names_job)
    next.facts.emplace_back("job", job);
  next.created = std::time(nullptr);
  std::string all;
  for (const ModelFile& file : next.files) all += file.path + "\n" + file.blob + "\n";
  next.id = blobs_.add(all).substr(0, kIdDigits);
  for (int tries = 0;; ++tries) {
    std::vector<ModelVersion> existing = versions(model);
    // remove() records the number first, so a version that is deleted meanwhile is in one of the two.
    std::uint32_t highest =
        std::max(existing.empty() ? 0 : existing.back().number, highest_deleted(blobs_, model));
    for (const ModelVersion& before : existing) {
      auto given = before.facts;
      if (!names_job) std::erase_if(given, is_job);
      if (before.id != next.id || (!facts.empty() && given != facts)) continue;
      if (&current_of(blobs_, existing) != &before) set_current(blobs_, before, highest);
      return before;
    }
    next.number = highest + 1;
    next.record = blobs_.add(to_json(next).dump());
    try {
      blobs_.bind(version_name(model, next.number), next.record, "", next.blobs());
      return next;
    } catch (const AlreadyExists&) {  // Another process has taken this number.
      if (tries == kTries) throw;
    }
  }
}

std::vector<std::string> Registry::models() const {
  std::set<std::string> names;
  for (const auto& [name, blob] : blobs_.list("models")) {
    std::string rest = name.substr(std::string("models/").size());
    rest.erase(std::min(rest.find('/'), rest.size()));
    std::ranges::replace(rest, '@', '/');
    std::ranges::replace(rest, '#', ':');
    names.insert(rest);
  }
  return {names.begin(), names.end()};
}

std::vector<ModelVersion> Registry::versions(const std::string& model) const {
  std::vector<ModelVersion> out;
  auto labels = blobs_.list(model_prefix(model) + "/labels");
  for (const auto& [name, blob] : blobs_.list(model_prefix(model) + "/versions")) {
    try {
      out.push_back(read(blob));
    } catch (const NotFound&) {
      if (!names(blobs_, name, blob)) continue;  // It was deleted meanwhile.
      fail_without(blob, model);
    }
    for (const auto& [label, labeled] : labels)
      if (labeled == blob) out.back().labels.push_back(label.substr(label.rfind('/') + 1));
  }
  std::sort(out.begin(), out.end(),
            [](const ModelVersion& a, const ModelVersion& b) { return a.number < b.number; });
  return out;
}

ModelVersion Registry::find(const std::string& which) const {
  auto at = which.find('@');
  std::string model = which.substr(0, at);
  auto all = versions(model);
  if (all.empty()) {
    std::string known;
    auto names = models();
    for (const std::string& name : names) known += (known.empty() ? "" : ", ") + name;
    throw_failure(Error(
        ErrorKind::not_found,
        fmt::format("unknown model {} ({}){}", model,
                    known.empty() ? "push one with `troupe model push NAME FILE`" : "available: " + known,
                    settings::suggestion(model, names))));
  }
  if (at == which.npos) return current_of(blobs_, all);
  std::string wanted = which.substr(at + 1);
  for (const ModelVersion& one : all)
    if (std::find(one.labels.begin(), one.labels.end(), wanted) != one.labels.end()) return one;
  for (const ModelVersion& one : all) {
    bool is_id = wanted.size() >= 4 && one.id.compare(0, wanted.size(), wanted) == 0;
    if (std::to_string(one.number) == wanted || is_id) return one;
  }
  throw_failure(Error(
      ErrorKind::not_found,
      fmt::format("{0} has no version or label {1}; list them with `troupe model list {0}`", model, wanted)));
}

void Registry::label(const ModelVersion& version, const std::string& label) {
  check_characters(label, "a label", "/@%?#:");
  if (label.find_first_not_of("0123456789") == label.npos)
    throw_invalid("a label must not be a number, because numbers identify versions, got \"{}\"", label);
  blobs_.bind(label_name(version.model, label), version.record);
}

std::uint64_t Registry::remove(const ModelVersion& version) {
  remember_deleted(blobs_, version);
  for (const auto& [label, record] : blobs_.list(model_prefix(version.model) + "/labels"))
    if (record == version.record) blobs_.unbind(label);
  blobs_.unbind(version_name(version.model, version.number));
  std::vector<std::string> all = version.blobs();
  all.push_back(version.record);
  for (const auto& [name, record] : blobs_.list(evaluations_of(version))) blobs_.unbind(name);
  return blobs_.collect(all);
}

void Registry::add_evaluation(const ModelVersion& version, std::string_view record,
                              const std::string& samples) {
  std::string blob = blobs_.add(record);
  blobs_.bind(evaluations_of(version) + "/" + blob, blob, std::nullopt, {samples});
}

std::vector<std::string> Registry::evaluations(const ModelVersion& version) const {
  std::vector<std::string> records;
  for (const auto& [name, record] : blobs_.list(evaluations_of(version))) records.push_back(record);
  return records;
}

void Registry::pull(const ModelVersion& version, const std::string& directory) const {
  for (const ModelFile& file : version.files) {
    fs::path to = model_file_path(directory, file);
    fs::create_directories(to.parent_path());
    fs::copy_file(blobs_.path(file.blob), to, fs::copy_options::overwrite_existing);
    fs::permissions(
        to, fs::perms::owner_read | fs::perms::owner_write | fs::perms::group_read | fs::perms::others_read);
  }
}

std::uint32_t push(const std::string& model, const std::string& path,
                   const std::vector<std::pair<std::string, std::string>>& facts) {
  Blobs blobs;
  return Registry(blobs).push(model, path, facts).number;
}

}  // namespace troupe::serve
