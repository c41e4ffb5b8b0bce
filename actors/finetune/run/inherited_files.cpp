#include "actors/finetune/run/inherited_files.h"

#include <fnmatch.h>

#include <algorithm>
#include <fstream>

#include "actors/finetune/model/families.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

// The files of a Hub cache are read-only links.
void copy_writable(const fs::path& from, const fs::path& to) {
  if (fs::is_directory(from)) {
    fs::create_directory(to);
    for (const auto& entry : fs::directory_iterator(from))
      copy_writable(entry.path(), to / entry.path().filename());
  } else if (fs::is_regular_file(from)) {
    fs::copy_file(from, to, fs::copy_options::overwrite_existing);
    fs::permissions(to, fs::perms::owner_write, fs::perm_options::add);
  }
}

// The output of a run counts too, because it can lie inside the base model's directory.
bool has_weights(const fs::path& path) {
  if (!fs::is_directory(path))
    return std::ranges::any_of(kWeightFiles, [&](const char* pattern) {
      return ::fnmatch(pattern, path.filename().c_str(), 0) == 0;
    });
  return fs::exists(path / "run.json") ||
         std::any_of(fs::directory_iterator(path), fs::directory_iterator(),
                     [](const auto& entry) { return has_weights(entry.path()); });
}

void change_json_file(const fs::path& file, const std::function<void(Json&)>& change) {
  if (!fs::exists(file)) return;
  Json settings = read_json_object(file);
  change(settings);
  write_json_file(file, settings);
}

// Returns the texts of the stop tokens that are special.
std::vector<std::string> special_stop_tokens(const ExportSource& source, Json settings,
                                             const fs::path& directory) {
  Json added = settings["added_tokens_decoder"];
  // This file can exceed the limit of read_json_object().
  if (std::ifstream file(directory / "tokenizer.json"); file) {
    nlohmann::json definition = nlohmann::json::parse(file);
    for (const nlohmann::json& token : definition["added_tokens"]) added[token.at("id").dump()] = Json(token);
  }
  std::vector<std::string> texts;
  for (std::int64_t id : source.stop_tokens)
    if (Json token = added[std::to_string(id)]; token["special"] == true)
      texts.push_back(token.at("content"));
  return texts;
}

// Converters and some servers stop only at the tokenizer's EOS token.
void replace_eos_token(const ExportSource& source, const fs::path& to) {
  if (source.stop_tokens.empty() || !fs::exists(to / "tokenizer_config.json")) return;
  Json settings = read_json_object(to / "tokenizer_config.json");
  std::vector<std::string> stops = special_stop_tokens(source, settings, to);
  const Json earlier =
      settings["eos_token"].is_object() ? settings["eos_token"]["content"] : settings["eos_token"];
  if (stops.empty() || (earlier.is_string() && std::ranges::count(stops, earlier.get<std::string>()) > 0))
    return;
  // A template that prints eos_token must keep printing the token with which the model was trained.
  auto pin = [&](const std::string& text) {
    bool prints_eos = earlier.is_string() && text.find("eos_token") != std::string::npos;
    return prints_eos ? "{% set eos_token = " + earlier.dump() + " %}{{ '' }}" + text : text;
  };
  if (fs::path file = to / "chat_template.jinja"; fs::exists(file))
    write_text_file(file, pin(read_text_file(file)));
  if (settings.value("chat_template", Json()).is_string())
    settings["chat_template"] = pin(settings["chat_template"]);
  settings["eos_token"] = stops.front();
  write_json_file(to / "tokenizer_config.json", settings);
  change_json_file(to / "special_tokens_map.json",
                   [&](Json& tokens) { tokens["eos_token"] = stops.front(); });
}

}  // namespace

void copy_unchanged_files(const ExportSource& source, const fs::path& to) {
  bool has_lost_vision = false;
  read_text_config(source.base.directory, &has_lost_vision);
  for (const auto& entry : fs::directory_iterator(source.base.directory)) {
    std::string name = entry.path().filename();
    if (name.starts_with('.') || fs::exists(to / name) || has_weights(entry.path())) continue;
    if (!has_lost_vision || !name.ends_with("processor_config.json")) copy_writable(entry.path(), to / name);
  }
}

void copy_tokenizer(const ExportSource& source, const fs::path& to) {
  const fs::path tokenizer = source.base.tokenizer;
  for (const char* name : kInheritedFiles) copy_writable(tokenizer / name, to / name);
  copy_writable(tokenizer / "additional_chat_templates", to / "additional_chat_templates");
  if (const std::string& text = source.config.data.chat_template; !text.empty()) {
    write_text_file(to / "chat_template.jinja", text);
    fs::remove(to / "chat_template.json");
    change_json_file(to / "tokenizer_config.json", [&](Json& settings) { settings["chat_template"] = text; });
  }
  replace_eos_token(source, to);
}

}  // namespace troupe::finetune
