// troupe model push, list, show, promote, delete, pull
#include <fmt/core.h>

#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/registry.h"
#include "actors/serve/registry/unused_files.h"
#include "core/text/strings.h"
#include "core/text/units.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/metadata.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"
#include "tools/troupe/serve/lineage.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;

struct ModelOptions {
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

void print(const ordered_json& json) { std::printf("%s\n", text::dump_json(json).c_str()); }

// Returns the reasons why the version cannot be deployed as it is.
std::vector<std::string> problems_of(const serve::ModelVersion& version, const serve::Recognition& found,
                                     Blobs& blobs) {
  if (found.is_adapter) return {};
  if (found.candidates.size() == 1) {
    std::vector<std::string> problems = serve::missing_companions(found.candidates[0], version.files, blobs);
    try {
      if (auto unused = serve::unused_files(version, found.candidates[0], false, {}, blobs);
          !unused.weights.empty())
        problems.push_back(unused.refusal());
    } catch (const InvalidArgument& invalid) {
      problems.push_back(invalid.error().message);
    }
    return problems;
  }
  if (found.candidates.size() > 1)
    return {"several files could be the model: " + serve::list_files(found.candidates)};
  return {found.hint.empty() ? "no file has a format that can be served; see the serving guide" : found.hint};
}

void print_recognition(const serve::ModelVersion& version, const serve::Recognition& found, Blobs& blobs) {
  const serve::ModelChoice& choice = found.candidates.front();
  std::string parts;
  if (choice.format == "onnx") {
    for (const std::string& name :
         serve::external_data_of(blobs.path(serve::find_file(version.files, ".", choice.file)->blob)))
      parts += (parts.empty() ? ", with the external data in " : ", ") + name;
  }
  std::printf("recognized %s as %s%s\n",
              choice.file == "." ? "the directory" : one_line(choice.file, 1000).c_str(),
              choice.format.c_str(), one_line(parts).c_str());
  if (!found.alternatives.empty())
    std::printf("--file selects another model: %s\n",
                one_line(serve::list_files(found.alternatives), 1000).c_str());
  if (choice.format != "dense" && choice.format != "program" && choice.format != "gguf" &&
      serve::find_file(version.files, ".", "requirements.txt") != nullptr)
    std::printf("requirements.txt is installed when the model is deployed\n");
}

int push(const ModelOptions& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  auto version = registry.push(options.model, options.path, parse_metadata(options.facts));
  for (const std::string& label : options.labels) registry.label(version, label);
  std::string exact = version.model + "@" + std::to_string(version.number);
  serve::Recognition found = serve::recognize(version.files, blobs);
  std::vector<std::string> problems = problems_of(version, found, blobs);
  if (options.json) {
    ordered_json out = to_json(registry.find(exact));
    out["candidates"] = ordered_json::array();
    for (const auto& choice : found.candidates)
      out["candidates"].push_back({{"file", choice.file}, {"format", choice.format}});
    out["warnings"] = problems;
    print(out);
  } else {
    std::printf("%s (%s, %s)\n", version.name().c_str(), version.format.c_str(), version.id.c_str());
    if (found.candidates.size() == 1) print_recognition(version, found, blobs);
    std::vector<std::string> command = {"troupe", "serve", "deploy", version.model};
    if (registry.versions(version.model).back().number != version.number) {
      std::printf("these files were pushed before, so the name %s refers to this version again\n",
                  version.model.c_str());
      command.back() = exact;
    }
    if (found.is_adapter)
      std::printf("%s\n", found.hint.c_str());
    else if (problems.empty())
      std::printf("serve it with: %s\n", text::quoted_command(command).c_str());
    if (found.candidates.size() > 1)
      std::printf("serve one of its files with: %s --file FILE\n", text::quoted_command(command).c_str());
  }
  std::fflush(stdout);
  for (const std::string& problem : problems)
    std::fprintf(stderr, "warning: %s\n", one_line(problem, 2000).c_str());
  return kOk;
}

int list(const ModelOptions& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  Table table({"MODEL", "VERSION", "ID", "FORMAT", "BYTES", "AGE", "LABELS", "METADATA"});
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

int show(const ModelOptions& options) {
  Blobs blobs;
  auto version = serve::Registry(blobs).find(options.model);
  ordered_json lineage = read_lineage(version, blobs);
  if (options.json) {
    ordered_json out = to_json(version);
    if (!lineage.is_null()) out["lineage"] = lineage;
    print(out);
    return kOk;
  }
  std::printf("%s\nid      %s\nformat  %s\nlabels  %s\n", version.name().c_str(), version.id.c_str(),
              version.format.c_str(), joined(version.labels).c_str());
  for (const auto& [name, value] : version.facts) std::printf("%s = %s\n", name.c_str(), value.c_str());
  for (const auto& file : version.files)
    std::printf("%12llu  %s\n", static_cast<unsigned long long>(file.size), file.path.c_str());
  if (!lineage.is_null()) std::printf("lineage\n%s", describe_lineage(lineage).c_str());
  return kOk;
}

int promote(const ModelOptions& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  auto version = registry.find(options.model);
  registry.label(version, options.label);
  std::printf("%s now has the label %s\n", version.name().c_str(), options.label.c_str());
  return kOk;
}

int remove(const ModelOptions& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  if (options.model.find('@') == options.model.npos)
    throw UsageError(fmt::format(
        "MODEL: expected NAME@VERSION, NAME@LABEL or NAME@ID, got \"{}\"; see `troupe model list`",
        options.model));
  auto version = registry.find(options.model);
  std::uint64_t bytes = registry.remove(version);
  std::printf("deleted %s and freed %s\n", version.name().c_str(),
              text::format_size(static_cast<double>(bytes)).c_str());
  return kOk;
}

int pull(const ModelOptions& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  auto version = registry.find(options.model);
  registry.pull(version, options.path);
  std::printf("copied %s to %s\n", version.name().c_str(), options.path.c_str());
  return kOk;
}

constexpr const char* kWhich =
    "model version: NAME (the last one pushed), NAME@VERSION, NAME@LABEL or NAME@ID";

Run add_push(App& app) {
  auto options = std::make_shared<ModelOptions>();
  app.add_option("NAME", options->model, "name of the model")->required();
  app.add_option("PATH", options->path, "model file, or directory with all of the model's files")->required();
  add_repeated(app, options->facts, {"--metadata", "KEY=VALUE", "metadata to store with the version"});
  add_repeated(app, options->labels, {"--label", "LABEL", "label for the new version, such as stable"});
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe model push digits model.onnx --metadata accuracy=0.98"}});
  return [options] { return push(*options); };
}

Run add_listing(App& app) {
  auto options = std::make_shared<ModelOptions>();
  add_value(app, options->model, {"NAME", "", "model to list", "all models"});
  app.add_flag("--json", options->json, "print one JSON object per version");
  set_help(app, {.examples = {"troupe model list", "troupe model list digits"}});
  return [options] { return list(*options); };
}

Run add_show(App& app) {
  auto options = std::make_shared<ModelOptions>();
  app.add_option("MODEL", options->model, kWhich)->required();
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe model show digits@3"}});
  return [options] { return show(*options); };
}

Run add_promote(App& app) {
  auto options = std::make_shared<ModelOptions>();
  app.add_option("MODEL", options->model, kWhich)->required();
  app.add_option("LABEL", options->label,
                 "label, such as stable or canary; it is removed from any other version")
      ->required();
  set_help(app, {.examples = {"troupe model promote digits@3 stable"}});
  return [options] { return promote(*options); };
}

Run add_delete(App& app) {
  auto options = std::make_shared<ModelOptions>();
  app.add_option("MODEL", options->model, "model version: NAME@VERSION, NAME@LABEL or NAME@ID")->required();
  set_help(app, {.examples = {"troupe model delete digits@1"}});
  return [options] { return remove(*options); };
}

Run add_pull(App& app) {
  auto options = std::make_shared<ModelOptions>();
  app.add_option("MODEL", options->model, kWhich)->required();
  app.add_option("DIR", options->path, "destination directory")->required();
  set_help(app, {.examples = {"troupe model pull digits@stable ./digits"}});
  return [options] { return pull(*options); };
}

}  // namespace

Run add_model(App& app) {
  constexpr Command kCommands[] = {
      {"push", "register a file or directory as a new version of a model", add_push},
      {"list", "list models and their versions", add_listing},
      {"show", "show the metadata, files and lineage of a model version", add_show},
      {"promote", "assign a label to a model version", add_promote},
      {"delete", "delete a model version", add_delete},
      {"pull", "copy the files of a model version to a directory", add_pull},
  };
  set_help(app, {.notes = {"The registry is stored in $TROUPE_BLOBS, or else in $TROUPE_HOME/blobs.",
                           "These commands do not contact a cluster.",
                           "`troupe serve deploy` uploads a model from the registry to the cluster."},
                 .examples = {"troupe model push digits model.onnx", "troupe model list"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
