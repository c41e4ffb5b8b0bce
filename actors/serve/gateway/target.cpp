#include "actors/serve/gateway/target.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/serve/gateway/call.h"
#include "actors/serve/registry/registry.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

[[noreturn]] void refuse_unknown(const ModelPath& path, const std::string& advice = "") {
  throw BadRequest(fmt::format("Request for unknown model: '{}'{} is not found{}", path.model,
                               path.version.empty() ? "" : " version " + path.version, advice),
                   404);
}

// A model of a Triton repository answers as MODEL and as DEPLOYMENT/MODEL. Returns its name, or an empty one
// for the main model.
std::string find_deployment(const Table& table, Target& target) {
  auto finds = [&](const std::string& name) {
    target.deployment = name;
    target.served = find_served(table, name);
    return target.served != nullptr;
  };
  if (finds(target.model)) return "";
  if (auto alias = table.aliases.find(target.model); alias != table.aliases.end() && finds(alias->second))
    return target.model;
  // An update that removes the model may be in progress.
  for (const auto& [name, served] : table.served)
    if (std::ranges::count(served.versions.front().host->deployment().models, target.model) > 0 &&
        finds(name))
      return target.model;
  std::size_t slash = target.model.rfind('/');
  if (slash == std::string::npos || !finds(target.model.substr(0, slash))) refuse_unknown(target);
  return target.model.substr(slash + 1);
}

}  // namespace

std::string next_part(std::string_view& path) {
  path.remove_prefix(std::min<std::size_t>(path.empty() ? 0 : 1, path.size()));
  std::string_view part = path.substr(0, path.find('/'));
  path.remove_prefix(part.size());
  return part.find('%') == part.npos ? std::string(part) : decode_url(part);
}

ModelPath ModelPath::parse(std::string_view path) {
  ModelPath out;
  out.model = next_part(path);
  for (out.action = next_part(path); !out.action.empty() && !is_route_word(out.action);
       out.action = next_part(path))
    out.model += "/" + out.action;
  if (out.action == "versions") {
    out.version = next_part(path);
    out.action = next_part(path);
  }
  out.has_more = !path.empty() && path != "/";
  return out;
}

Target find_target(const Table& table, const ModelPath& path) {
  if (path.has_more) throw BadRequest("no such route", 404);
  Target out;
  static_cast<ModelPath&>(out) = path;
  std::string name = find_deployment(table, out);
  out.chosen = &out.served->any();
  // During an update, only some of the versions may have the model.
  if (!name.empty() && out.chosen->host->group().find_model(name) == nullptr)
    out.chosen = &out.served->versions.front();
  if (const ModelGroup& group = out.chosen->host->group(); !group.models().empty()) {
    const std::vector<RepositoryModel>& models = group.models();
    const RepositoryModel* model = group.find_model(name);
    out.number = model != nullptr ? model->find_version(path.version) : 0;
    if (out.number != 0) {
      out.host = group.find(model->name, out.number)->host.get();
      out.triton = &out.host->description().model.value();
      return out;
    }
    if (path.action == "ready") refuse_unknown(path);  // That route needs no API key.
    if (auto reason = group.unsupported().find(name); reason != group.unsupported().end())
      throw BadRequest(reason->second, 404);
    std::vector<std::string> names;
    names.reserve(models.size());
    for (const RepositoryModel& model : models)
      names.push_back(fmt::format("{} (versions {})", model.name, fmt::join(model.versions, ", ")));
    refuse_unknown(path, fmt::format("; the repository has {}", fmt::join(names, ", ")));
  }
  if (name == path.model) refuse_unknown(path);
  if (!name.empty()) throw BadRequest(fmt::format("unknown model endpoint '{}'", name), 404);
  if (!path.version.empty()) out.chosen = out.served->numbered(path.version);
  if (out.chosen == nullptr) refuse_unknown(path);
  out.host = out.chosen->host.get();
  out.number = out.chosen->number;
  return out;
}

}  // namespace troupe::serve
