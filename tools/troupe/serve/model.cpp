// troupe model push, list, show, promote, delete, pull
#include <cstdio>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/serve/registry/registry.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/command.h"
#include "tools/troupe/serve/facts.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;

struct Options {
  std::string model, path, label;
  std::vector<std::string> facts, labels;
  bool json = false;
};

std::string joined(const std::vector<std::string>& all) {
  std::string out;
  for (const std::string& one : all) out += (out.empty() ? "" : ", ") + one;
  return out.empty() ? "-" : out;
}

std::uint64_t bytes_of(const serve::ModelVersion& version) {
  std::uint64_t sum = 0;
  for (const auto& file : version.files) sum += file.size;
  return sum;
}

ordered_json to_json(const serve::ModelVersion& version) {
  ordered_json facts = ordered_json::object();
  for (const auto& [name, value] : version.facts) facts[name] = value;
  ordered_json files = ordered_json::array();
  for (const auto& file : version.files)
    files.push_back({{"path", file.path}, {"size", file.size}, {"blob", file.blob}});
  return {{"model", version.model},
          {"version", version.number},
          {"id", version.id},
          {"format", version.format},
          {"created", version.created},
          {"labels", version.labels},
          {"facts", facts},
          {"files", files}};
}

void print(const ordered_json& json) {
  std::printf("%s\n", json.dump(-1, ' ', false, ordered_json::error_handler_t::replace).c_str());
}

int push(const Options& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  auto version = registry.push(options.model, options.path, read_facts(options.facts));
  for (const std::string& label : options.labels) registry.label(version, label);
  if (options.json) {
    print(to_json(registry.find(version.model + "@" + std::to_string(version.number))));
    return kOk;
  }
  std::printf("%s (%s, %s)\nserve it with: troupe serve deploy %s\n", version.name().c_str(),
              version.format.c_str(), version.id.c_str(), version.model.c_str());
  return kOk;
}

int list(const Options& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  Table table({"MODEL", "VERSION", "ID", "FORMAT", "BYTES", "AGE", "LABELS", "FACTS"});
  auto names = options.model.empty() ? registry.models() : std::vector{registry.find(options.model).model};
  for (const std::string& name : names) {
    for (const auto& version : registry.versions(name)) {
      if (options.json) {
        print(to_json(version));
        continue;
      }
      std::vector<std::string> facts;
      for (const auto& [fact, value] : version.facts) (facts.emplace_back(fact) += "=") += value;
      table.add({name, std::to_string(version.number), version.id, version.format,
                 std::to_string(bytes_of(version)), show_age(version.created), joined(version.labels),
                 joined(facts)});
    }
  }
  if (!options.json) std::fputs(table.text().c_str(), stdout);
  return kOk;
}

int show(const Options& options) {
  Blobs blobs;
  auto version = serve::Registry(blobs).find(options.model);
  if (options.json) {
    print(to_json(version));
    return kOk;
  }
  std::printf("%s\nid      %s\nformat  %s\nlabels  %s\n", version.name().c_str(), version.id.c_str(),
              version.format.c_str(), joined(version.labels).c_str());
  for (const auto& [name, value] : version.facts) std::printf("%s = %s\n", name.c_str(), value.c_str());
  for (const auto& file : version.files)
    std::printf("%12llu  %s\n", static_cast<unsigned long long>(file.size), file.path.c_str());
  return kOk;
}

int promote(const Options& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  auto version = registry.find(options.model);
  registry.label(version, options.label);
  std::printf("%s is %s now\n", version.name().c_str(), options.label.c_str());
  return kOk;
}

int remove(const Options& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  if (options.model.find('@') == options.model.npos)
    throw UsageError("which version? write NAME@VERSION, as `troupe model list` shows it");
  auto version = registry.find(options.model);
  std::uint64_t bytes = registry.remove(version);
  std::printf("%s is no longer kept: %llu bytes are free\n", version.name().c_str(),
              static_cast<unsigned long long>(bytes));
  return kOk;
}

int pull(const Options& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  auto version = registry.find(options.model);
  registry.pull(version, options.path);
  std::printf("%s is in %s\n", version.name().c_str(), options.path.c_str());
  return kOk;
}

constexpr const char* kWhich = "NAME, NAME@VERSION, NAME@LABEL or NAME@ID";

Run add_push(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("NAME", options->model, "of the model")->required();
  app.add_option("PATH", options->path, "a file, or a folder with all that the model needs")->required();
  app.add_option("--fact", options->facts, "name=value: where it comes from, how good it is")
      ->allow_extra_args(false);
  app.add_option("--label", options->labels, "a label that it gets, such as stable")->allow_extra_args(false);
  app.add_flag("--json", options->json, "as JSON");
  return [options] { return push(*options); };
}

Run add_listing(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("NAME", options->model, "only this model");
  app.add_flag("--json", options->json, "a line of JSON for each version");
  return [options] { return list(*options); };
}

Run add_show(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("MODEL", options->model, kWhich)->required();
  app.add_flag("--json", options->json, "as JSON");
  return [options] { return show(*options); };
}

Run add_promote(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("MODEL", options->model, kWhich)->required();
  app.add_option("LABEL", options->label, "such as stable or canary; it leaves the version that had it")
      ->required();
  return [options] { return promote(*options); };
}

Run add_delete(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("MODEL", options->model, "NAME@VERSION, NAME@LABEL or NAME@ID")->required();
  return [options] { return remove(*options); };
}

Run add_pull(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("MODEL", options->model, kWhich)->required();
  app.add_option("FOLDER", options->path, "where its files are written")->required();
  return [options] { return pull(*options); };
}

}  // namespace

Run add_model(CLI::App& app) {
  constexpr Command kCommands[] = {
      {"push", "keep a file or folder as the next version of a model", add_push},
      {"list", "list models and their versions", add_listing},
      {"show", "show all that is known of a version", add_show},
      {"promote", "give a version a label", add_promote},
      {"delete", "forget a version", add_delete},
      {"pull", "write a version's files into a folder", add_pull},
  };
  return add_family(app, kCommands);
}

}  // namespace troupe::tools
